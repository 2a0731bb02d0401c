//! Why there is no session on a host, with the cause as a type.

use skep_agent::host::Fault;
use skep_inventory::model::Node;
use skep_plan::cluster::Obstacle;
use skep_plan::cluster::open_hosts::FIRST_LOGIN;
use skep_ssh::{ConnectError, ConnectFailure};

use super::here;
use crate::fleet::Bootstrap;

/// Why there is no session on a host.
#[derive(Debug, Clone)]
pub enum NoSession {
    /// The host does not answer, but may be booting.
    Away(Fault),
    /// The host could not be reached for another reason, or skep could not work on it.
    Failed(Fault),
    /// The host refuses the login like a freshly flashed one, and the inventory has a `first_login` for it.
    Fresh(Fault),
}

impl From<Fault> for NoSession {
    fn from(fault: Fault) -> Self {
        Self::Failed(fault)
    }
}

impl From<NoSession> for Fault {
    fn from(none: NoSession) -> Self {
        let (NoSession::Away(fault) | NoSession::Failed(fault) | NoSession::Fresh(fault)) = none;
        fault
    }
}

/// Why there is no session on a host, and its obstacle.
#[derive(Debug, Clone)]
pub struct Missed {
    /// Why the host has no session.
    pub no_session: NoSession,
    /// None if the host does not answer.
    pub obstacle: Option<Obstacle>,
}

impl From<Fault> for Missed {
    fn from(fault: Fault) -> Self {
        Self { no_session: NoSession::Failed(fault), obstacle: Some(Obstacle::Other) }
    }
}

impl Missed {
    /// The host refuses the login like a freshly flashed one.
    pub(super) fn fresh(fault: Fault) -> Self {
        Self { no_session: NoSession::Fresh(fault), obstacle: Some(Obstacle::Login) }
    }

    /// The login has worked, but no agent runs.
    pub(super) fn without_agent(node: &Node, error: &Bootstrap) -> Self {
        Self { no_session: NoSession::Failed(error.fault(&node.name)), obstacle: error.obstacle() }
    }

    /// SSH has no connection to the host.
    pub(super) fn of(node: &Node, error: &ConnectError) -> Self {
        let help = match (&node.first_login, &*error.cause) {
            (None, _) if error.is_refused_login() => format!(
                "{}. If it is a freshly flashed Armbian board, add `{FIRST_LOGIN}` to the node in the inventory \
                 and run `skep up`, which logs in with the image's password and installs your key",
                error.help()
            ),
            (None, _) if error.hangs_up() => format!(
                "{}. A freshly flashed board does that while it makes its host keys; `--wait 120` waits for it",
                error.help()
            ),
            (Some(_), _) if takes_only_keys(error) => format!(
                "the host takes no passwords: use the key of its first login (`ssh-add FILE`, or `key` in the \
                 inventory), or add your public key to ~{}/.ssh/authorized_keys on its SD card",
                error.target.user
            ),
            (Some(_), ConnectFailure::HostKeyChanged { .. }) => {
                format!(
                    "{}. The same applies if you trusted the key before its first boot was over",
                    error.help()
                )
            }
            _ => error.help(),
        };
        let fault = error.fault().help(help);
        let no_session = if error.is_transient() { NoSession::Away } else { NoSession::Failed };
        Self { no_session: no_session(here::explained(node, fault)), obstacle: obstacle(error) }
    }
}

/// Whether a first login could open a host that has refused this login. It has the same keys, so it needs a password or
/// another user.
pub(super) fn may_be_fresh(node: &Node, error: &ConnectError) -> bool {
    let is_same_user = node.first_login.as_ref().is_some_and(|first| first.user == error.target.user);
    error.is_refused_login() && !(is_same_user && takes_only_keys(error))
}

fn takes_only_keys(error: &ConnectError) -> bool {
    let is_for_keys =
        matches!(&*error.cause, ConnectFailure::AuthFailed { offered, .. } if *offered == ["publickey"]);
    error.is_refused_login() && is_for_keys
}

fn obstacle(error: &ConnectError) -> Option<Obstacle> {
    match &*error.cause {
        _ if error.is_transient() => None,
        _ if error.is_refused_login() => Some(Obstacle::Login),
        ConnectFailure::HostKeyUnknown(_)
        | ConnectFailure::HostKeyChanged { .. }
        | ConnectFailure::HostKeyRevoked { .. }
        | ConnectFailure::HostKeyMismatch { .. }
        | ConnectFailure::HostCertificate(_) => Some(Obstacle::HostKey),
        _ => Some(Obstacle::Other),
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::sync::Arc;

    use skep_ssh::Unreachable;

    use super::*;

    #[test]
    fn only_a_host_that_may_be_off_has_no_obstacle() {
        let error = |cause| ConnectError { target: Box::default(), cause: Box::new(cause) };
        let refused =
            |cut| ConnectFailure::AuthFailed { tried: vec![], offered: vec![], server_said: None, cut };
        let off = || ConnectFailure::from(Unreachable::Connection(ErrorKind::HostUnreachable.into()));
        let jump = |cause| ConnectFailure::Jump { hop: "bastion".to_owned(), source: Arc::new(error(cause)) };
        for (cause, expected) in [
            (off(), None),
            (refused(true), None),
            (jump(off()), None),
            (refused(false), Some(Obstacle::Login)),
            (ConnectFailure::PasswordExpired { server_said: None }, Some(Obstacle::Login)),
            (
                ConnectFailure::HostKeyMismatch { pinned: String::new(), offered: vec![] },
                Some(Obstacle::HostKey),
            ),
            (jump(refused(false)), Some(Obstacle::Other)),
        ] {
            let error = error(cause);
            assert_eq!(obstacle(&error), expected, "{error}");
        }
    }
}
