//! Why a command was not run, or why its result is unknown.

use std::time::Duration;

use thiserror::Error;

use super::error::said;
use super::pump::BACKLOG_LIMIT;

/// A command that was not run, or whose result is unknown.
#[derive(Debug, Clone, Error)]
#[non_exhaustive]
pub enum ExecError {
    /// The connection was lost. It is unknown what the command did until then and whether it still runs.
    #[error("the connection was lost{}; run the same command again once the host answers", because(.0))]
    Lost(Option<String>),
    /// The server opens no further channel or runs no commands for this login. The text is its reason.
    #[error(
        "the SSH server refuses to run a command ({0}); look for MaxSessions, ForceCommand and PermitTTY in \
         its sshd_config and for `command=` in authorized_keys"
    )]
    Refused(String),
    /// The server did not run the command, because the login's password must be changed first.
    #[error("the password of this login has expired; log in with `ssh` to change it")]
    PasswordExpired,
    /// The command ended, but the server did not say how. The text is the end of its standard error.
    #[error("the SSH server reported no exit status{}; see `journalctl -u ssh` there", said(.0))]
    NoStatus(Option<String>),
    /// This command has not ended within this time. It may still be running.
    #[error(
        "{0} has not ended within {seconds} s; a worn SD card or a full disk can cause this: look at \
         `dmesg | tail` and `df -h` there",
        seconds = .1.as_secs()
    )]
    Unended(String, Duration),
    /// The command's output is incomplete, because its reader fell too far behind.
    #[error("skep fell {} MiB behind in reading the output of a command", BACKLOG_LIMIT >> 20)]
    Flooded,
    /// This computer is the host, and could not start the command. The text is the cause.
    #[error("cannot run a command on this computer: {0}; `connection: local` needs `setsid` and `/bin/sh`")]
    Local(String),
}

/// The reason in parentheses, if it is known.
pub fn because(text: &Option<String>) -> String {
    text.as_ref().map(|text| format!(" ({text})")).unwrap_or_default()
}
