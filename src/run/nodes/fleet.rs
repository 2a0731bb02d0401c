//! What a run has seen of the hosts, and why it has not seen others.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{join, join_all, ready};
use skep_agent::host::Fault;
use skep_agent::wire::LockOwner;
use skep_exec::apply::Sessions;
use skep_exec::fleet::{self, HostSession, Missed, NoSession, SessionError};
use skep_inventory::model::NodeName;
use skep_plan::cluster::open_hosts::PasswordLogin;
use skep_plan::cluster::{Host, LocalHistory, Obstacle, Obstacles};

/// Why the state of a host is not known.
pub(crate) enum Unobserved {
    /// It refuses the login like a freshly flashed host.
    Fresh(Fault),
    /// It does not answer, but may be booting.
    Away(Fault),
    /// The connection to it was lost.
    Failed(Fault),
    /// It is not switched off, but skep cannot read it.
    Blocked(Obstacle, Fault),
    /// Another run is working there.
    Busy(Box<LockOwner>),
}

impl From<SessionError> for Unobserved {
    fn from(error: SessionError) -> Self {
        match error {
            SessionError::Held(owner) => Self::Busy(owner),
            error @ SessionError::Gone { .. } => Self::Failed(error.into()),
            error @ SessionError::Passed(_) => Self::Blocked(Obstacle::Busy, error.into()),
            error => Self::Blocked(Obstacle::Other, error.into()),
        }
    }
}

impl From<Missed> for Unobserved {
    fn from(Missed { no_session, obstacle }: Missed) -> Self {
        match (no_session, obstacle) {
            (NoSession::Fresh(fault), _) => Self::Fresh(fault),
            (NoSession::Away(fault), _) => Self::Away(fault),
            (NoSession::Failed(fault), None) => Self::Failed(fault),
            (NoSession::Failed(fault), Some(obstacle)) => Self::Blocked(obstacle, fault),
        }
    }
}

impl Unobserved {
    /// None if the host does not answer.
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        match self {
            Self::Away(_) | Self::Failed(_) => None,
            Self::Fresh(_) => Some(Obstacle::Login),
            Self::Blocked(obstacle, _) => Some(*obstacle),
            Self::Busy(_) => Some(Obstacle::Busy),
        }
    }

    pub(crate) fn fault(self, node: &NodeName) -> Fault {
        match self {
            Self::Fresh(fault) => {
                let help = format!(
                    "if it is freshly flashed, `skep up --limit {node}` does its `first_login`; if not: {}",
                    fault.help.as_deref().unwrap_or("check user and keys")
                );
                fault.help(help)
            }
            Self::Away(fault) | Self::Failed(fault) | Self::Blocked(_, fault) => fault,
            Self::Busy(owner) => fleet::busy(node, &owner),
        }
    }
}

/// The state of the hosts, and the sessions with their agents.
#[derive(Default)]
pub(crate) struct Fleet {
    pub(crate) sessions: Sessions,
    pub(crate) hosts: BTreeMap<NodeName, Host>,
    pub(crate) unreachable: BTreeMap<NodeName, Fault>,
    /// The obstacles of the nodes that are not in `hosts`.
    pub(crate) obstacles: Obstacles,
    /// Hosts that a password has opened, and not a key.
    pub(crate) password_logins: BTreeMap<NodeName, PasswordLogin>,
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

impl Fleet {
    /// Notes a new session, and the state of its host.
    pub(crate) fn add(&mut self, node: &NodeName, session: HostSession, host: Host) {
        self.password_logins.remove(node);
        self.password_logins.extend(session.password_login().map(|login| (node.clone(), login)));
        self.obstacles.remove(node);
        self.sessions.insert(node.clone(), session);
        self.hosts.insert(node.clone(), host);
    }

    /// Notes that the state of a host is not known.
    pub(crate) fn miss(&mut self, node: &NodeName, obstacle: Option<Obstacle>) {
        self.hosts.remove(node);
        self.obstacles.remove(node);
        self.obstacles.extend(obstacle.map(|obstacle| (node.clone(), obstacle)));
    }

    /// Notes that a host needs its whole first login. Ends its session, if it has one.
    pub(crate) async fn add_fresh(&mut self, node: &NodeName) {
        self.disconnect(node).await;
        self.miss(node, Some(Obstacle::Login));
        self.fresh.insert(node.clone());
    }

    /// Ends the session with a host, if there is one.
    pub(crate) async fn disconnect(&mut self, node: &NodeName) {
        if let Some(session) = self.sessions.remove(node) {
            session.finish().await;
        }
    }

    /// Does `work` at once on those of these hosts that have a session.
    pub(crate) async fn on_sessions<T>(
        &self,
        which: impl Fn(&NodeName) -> bool,
        work: impl AsyncFn(&NodeName, &HostSession) -> T,
    ) -> Vec<(NodeName, T)> {
        let sessions = self.sessions.iter().filter(|(name, _)| which(name));
        join_all(sessions.map(|(name, session)| join(ready(name.clone()), work(name, session)))).await
    }
}
