//! Why restic has failed, and what helps.

use crate::host::Fault;

/// What restic prints after the last try of an operation.
const GIVEN_UP: &str = ") failed: ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    Password,
    Full,
    Memory,
    Locked,
    Login,
    Name,
    NoAnswer,
    NoBucket,
    Certificate,
    Damage,
}

impl Cause {
    /// restic reports its causes only as text.
    fn of(words: &str) -> Option<Self> {
        const SIGNS: &[(Cause, &[&str])] = &[
            (Cause::Password, &["wrong password"]),
            (Cause::Certificate, &["signed by unknown authority"]),
            (Cause::NoBucket, &["bucket does not exist"]),
            (Cause::Full, &["no space left", "ssh_fx_failure", "quota exceeded"]),
            (Cause::Memory, &["lack memory"]),
            (Cause::Locked, &["already locked"]),
            (Cause::Name, &["could not resolve host", "dial tcp: lookup"]),
            (
                Cause::Login,
                &["permission denied (", "access denied", "access key", "signature we calculated"],
            ),
            (
                Cause::NoAnswer,
                &["dial tcp", "ssh: ", "connection lost", "timeout", "timed out", "sftp session"],
            ),
            (
                Cause::Damage,
                &[
                    "ciphertext verification",
                    "contains errors",
                    "invalid data",
                    "not found in repository",
                    "not found in index",
                    "unknown blob",
                ],
            ),
        ];
        let words = words.to_ascii_lowercase();
        SIGNS.iter().find(|(_, signs)| signs.iter().any(|sign| words.contains(sign))).map(|(cause, _)| *cause)
    }

    fn help(self) -> &'static str {
        match self {
            Self::Password => {
                "`backup.password` must be the password of this repository; nodes keep the last one that has worked in \
                 /etc/skep/backup/password; to change it, run `restic key passwd` for each repository first"
            }
            Self::Full => "check that the target and the node's own disk have room",
            Self::Memory => "restic needs some 250 MB; stop a service for this, or add swap",
            Self::Locked => "a lock of a killed run ends after 30 minutes",
            Self::Login => "the target refuses the login: check `backup.credentials`",
            Self::Certificate => {
                "name your own certificate authority (CA) with `ca: FILE` in the inventory, and run `skep up`"
            }
            Self::Name => {
                "check the name in `backup.to`; if only a DNS server in this swarm knows it, add it to /etc/hosts on each node"
            }
            Self::NoBucket => "make the bucket, or correct `backup.to`; then run `skep up`",
            Self::Damage => "the repository is damaged: run `skep volume repair`",
            Self::NoAnswer => "check that the target is on, and that `backup.to` has its address",
        }
    }
}

/// A fault with the words of restic. It has no help if their cause is not known.
pub fn restic_fault(what: impl ToString, words: &str) -> Fault {
    Fault { help: Cause::of(words).map(|cause| cause.help().to_owned()), ..Fault::new(what, words) }
}

/// The same for a repository on this other node.
pub(super) fn holder_fault(holder: &str, words: &str) -> Fault {
    let fault = restic_fault(format!("the holder {holder}"), words);
    match Cause::of(words) {
        Some(Cause::Full) => fault.help(format!(
            "make room on {holder}, or choose other `backup.holders` or another `backup.folder`"
        )),
        Some(Cause::Login | Cause::Name | Cause::NoAnswer) => {
            fault.help(format!("check that {holder} is on, and run `skep up` for all nodes"))
        }
        _ => fault,
    }
}

/// Whether restic has reached the repository, and found wrong data in it.
pub(super) fn is_damage(words: &str) -> bool {
    Cause::of(words) == Some(Cause::Damage)
}

/// Whether a folder at the target belongs to something else.
pub(super) fn is_foreign(words: &str) -> bool {
    Cause::of(words) == Some(Cause::Password) || words.contains("not a directory")
}

/// Whether these words of restic say that trying again cannot help. From 0.18 on, it would try for a quarter of an hour.
pub(super) fn is_final(words: &str) -> bool {
    matches!(Cause::of(words), Some(Cause::Login | Cause::NoBucket))
        || words.matches("retrying after").count() >= 4
}

/// Whether restic has found the target full, and a backup cannot succeed. restic 0.18 sometimes hangs after it has said so.
pub(super) fn stays_full(words: &str) -> bool {
    Cause::of(words) == Some(Cause::Full) && words.contains(GIVEN_UP)
}

/// Whether restic has given up a file with data, as when the target loses its power. restic 0.18 often hangs after that.
pub(super) fn has_given_up_data(words: &str) -> bool {
    words.lines().any(|line| line.starts_with("Save(<data/") && line.contains(GIVEN_UP))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_follows_from_the_cause_or_is_left_out() {
        for (words, cause) in [
            (
                "subprocess ssh: me@nas: Permission denied (publickey). unable to start the sftp session",
                Some(Cause::Login),
            ),
            ("subprocess ssh: ssh: connect to host nas port 22: Connection refused", Some(Cause::NoAnswer)),
            ("unable to open config file: Stat: Access Denied.", Some(Cause::Login)),
            ("pack 1a2b contains 1 errors: ciphertext verification failed", Some(Cause::Damage)),
            ("subprocess ssh: ssh: Could not resolve hostname nas.lan", Some(Cause::Name)),
            ("unknown flag: --sparse", None),
        ] {
            assert_eq!(Cause::of(words), cause, "{words}");
        }
    }

    #[test]
    fn a_command_ends_once_restic_has_given_up_data_for_any_reason() {
        let tries = "Save(<data/163dc088ac>) returned error, retrying after 714ms: OpenFile /repo/data/16: connection lost\n";
        assert!(!has_given_up_data(tries));
        assert!(!has_given_up_data(&format!("{tries}Save(<lock/7c53071e44>) failed: timeout\n")));
        let ended = format!("{tries}Save(<data/163dc088ac>) failed: ssh command exited: exit status 1\n");
        assert!(has_given_up_data(&ended));
        assert_eq!(Cause::of(&crate::backup::restic_cause(&ended)), Some(Cause::NoAnswer));
    }

    #[test]
    fn a_backup_ends_once_restic_has_given_up_a_file_for_lack_of_room() {
        assert!(stays_full("Save(<data/e88cf38f9c>) failed: sftp: no space left on device"));
        assert!(!stays_full(
            "Save(<data/e88cf38f9c>) returned error, retrying after 1s: no space left on device"
        ));
    }
}
