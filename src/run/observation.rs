//! What a run has seen of the hosts, and why it has not seen others.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::Sessions;
use crate::cluster::{Host, LocalHistory};
use crate::fleet::{self, SessionError};
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::wire::LockOwner;

/// Why the state of a host is not known.
pub(crate) enum Unobserved {
    /// It refuses the login like a freshly flashed host.
    Fresh(Fault),
    /// It does not answer, but may be booting.
    Away(Fault),
    /// It could not be reached for another reason, or its state could not be read.
    Failed(Fault),
    /// Another run is working there.
    Busy(LockOwner),
}

impl From<SessionError> for Unobserved {
    fn from(error: SessionError) -> Self {
        match error {
            SessionError::Held(owner) => Self::Busy(*owner),
            error => Self::Failed(error.into()),
        }
    }
}

impl Unobserved {
    pub(crate) fn fault(self, node: &NodeName) -> Fault {
        match self {
            Self::Fresh(fault) => {
                let help = format!(
                    "if it is freshly flashed, `skep up --limit {node}` does its `first_login`; if not: {}",
                    fault.help.as_deref().unwrap_or("check user and keys")
                );
                fault.help(help)
            }
            Self::Away(fault) | Self::Failed(fault) => fault,
            Self::Busy(owner) => fleet::busy(node, &owner),
        }
    }
}

/// The state of the hosts, and the sessions with their agents.
#[derive(Default)]
pub(crate) struct Observation {
    pub(crate) sessions: Sessions,
    pub(crate) hosts: BTreeMap<NodeName, Host>,
    pub(crate) unreachable: BTreeMap<NodeName, Fault>,
    /// Hosts that refuse the login like freshly flashed ones, and may get a first login.
    pub(crate) fresh: BTreeSet<NodeName>,
    /// Hosts that may still have the password of their image, because this run could not replace it, with the reason.
    pub(crate) owed: BTreeMap<NodeName, Fault>,
    /// Whether another run is working on any of the hosts.
    pub(crate) busy: bool,
    /// Hosts that join the swarm in this run.
    pub(crate) joined: BTreeSet<NodeName>,
    /// Members that did not answer at first, and may have been booting.
    pub(crate) missed_members: BTreeSet<NodeName>,
    pub(crate) history: LocalHistory,
}
