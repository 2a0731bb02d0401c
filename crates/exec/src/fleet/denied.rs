//! Why sudo or doas did not let a login become root, from their own messages, and what to do about it.
//!
//! These are the messages of sudo 1.8 and 1.9, sudo-rs and OpenDoas in the C locale.

use thiserror::Error;

use super::elevation::{SHELL, Tool, after_question};
use super::failure::{last_line, last_message};

/// Why a login did not become root.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{cause}")]
pub struct Denied {
    /// Whether another password could help.
    pub reason: DenialReason,
    /// What the user can do about it.
    pub help: String,
    cause: String,
}

/// What a denial has to do with the password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DenialReason {
    /// sudo wants a password, and there is none.
    NoPassword,
    /// sudo was given a wrong password for this user.
    WrongPassword(String),
    /// The user took longer to type the password than sudo waits.
    LatePassword,
    /// No password helps.
    Other,
}

impl Denied {
    fn new(cause: impl Into<String>, help: impl Into<String>) -> Self {
        Self { reason: DenialReason::Other, cause: cause.into(), help: help.into() }
    }

    /// What the last message of a tool means.
    pub(super) fn by(tool: Tool, user: &str, stderr: &str, code: Option<u32>) -> Self {
        let said = last_line(after_question(stderr));
        let has = |words: &[&str]| words.iter().any(|words| stderr.contains(words));
        let denied = match tool {
            Tool::Sudo => Self::by_sudo(user, &said, has),
            Tool::Doas => Self::by_doas(user, has),
        };
        let help = format!("log in there and try `{tool} {SHELL}`");
        denied.unwrap_or_else(|| Self::new(format!("{tool} failed: {}", last_message(&said, code)), help))
    }

    fn by_sudo(user: &str, said: &str, has: impl Fn(&[&str]) -> bool) -> Option<Self> {
        let forbidden =
            ["not in the sudoers file", "may not run sudo", "is not allowed to run sudo", "I'm sorry"];
        Some(if has(&["a password is required", "interactive authentication is required"]) {
            Self::password(user, user)
        } else if has(&["timed out reading password", "sudo: timed out", "sudo-rs: timed out"]) {
            let help = "run the same command again and type the password sooner";
            Self {
                reason: DenialReason::LatePassword,
                ..Self::new("sudo stopped waiting for the password", help)
            }
        } else if has(&["must have a tty", "a terminal is required to run sudo"]) {
            Self::new(
                "sudo wants a terminal (`requiretty`)",
                add_rule(&format!("Defaults:{user} !requiretty")),
            )
        } else if has(&["is not allowed to execute"]) {
            Self::restricted(user)
        } else if has(&forbidden) {
            let help = format!("as root there, run `usermod -aG sudo {user}`; {OR_ROOT}");
            Self::new(format!("sudo does not let {user} become root: {said}"), help)
        } else {
            return None;
        })
    }

    fn by_doas(user: &str, has: impl Fn(&[&str]) -> bool) -> Option<Self> {
        let cause = if has(&["Authentication required", "Authorization required"]) {
            "doas wants a password, which it reads from a terminal only"
        } else if has(&["Operation not permitted"]) {
            &format!("doas does not let {user} run {SHELL} as root")
        } else {
            has(&["doas is not enabled"]).then_some("doas has no rules: there is no /etc/doas.conf")?
        };
        let rule = format!("permit nopass {user} as root cmd {SHELL}");
        Some(Self::new(cause, format!("as root there, add `{rule}` at the end of /etc/doas.conf")))
    }

    /// sudo wants the password of `owner` from the login `user`, and there is none.
    pub(super) fn password(user: &str, owner: &str) -> Self {
        let help = format!(
            "run skep on a terminal to type the password, or name its source: \
             `sudo_password: {{command: \"pass show {user}\"}}` in the inventory; or {}",
            without_password(user)
        );
        Self { reason: DenialReason::NoPassword, help, cause: format!("sudo wants the password of {owner}") }
    }

    pub(super) fn wrong_password(owner: &str) -> Self {
        let help = format!(
            "correct the source of `sudo_password` in the inventory; to test the password of {owner}, \
             run `sudo -k true` there"
        );
        let cause = format!("sudo does not accept the password of {owner} that it was given");
        Self { reason: DenialReason::WrongPassword(owner.to_owned()), help, cause }
    }

    pub(super) fn second_question(user: &str) -> Self {
        Self::new("sudo asks for more than a password, such as a one-time code", without_password(user))
    }

    /// The login may use sudo, but not for what skep runs.
    pub(super) fn restricted(user: &str) -> Self {
        let help = format!("{}; this lets {user} do everything, which skep needs", allow_shell(user));
        Self::new(format!("sudo lets {user} run some commands as root, but not {SHELL}"), help)
    }

    /// None of the `tools` that could make the login root is installed.
    pub(super) fn missing(user: &str, tools: &[&str]) -> Self {
        let are = if tools.len() == 1 { "is" } else { "are" };
        let help =
            format!("as root there, run `apt-get install sudo` and `usermod -aG sudo {user}`; {OR_ROOT}");
        Self::new(format!("{user} is not root, and {} {are} not installed", tools.join(" and ")), help)
    }
}

const OR_ROOT: &str = "or set `user: root` for this node in the inventory";

fn add_rule(rule: &str) -> String {
    format!("as root there, run `visudo -f /etc/sudoers.d/skep` and add the line `{rule}`")
}

fn allow_shell(user: &str) -> String {
    add_rule(&format!("{user} ALL=(root) NOPASSWD: {SHELL}"))
}

fn without_password(user: &str) -> String {
    format!("let {user} use sudo without a password: {}", allow_shell(user))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_words_of_sudo_and_doas() {
        let (sudo, doas) = (Tool::Sudo, Tool::Doas);
        for (tool, stderr, expected, help) in [
            (sudo, "sudo: a password is required\n", "sudo wants the password of pi", "sudo_password"),
            (
                sudo,
                "sudo: interactive authentication is required\n",
                "sudo wants the password of pi",
                "NOPASSWD",
            ),
            (
                sudo,
                "sudo: sorry, you must have a tty to run sudo\n",
                "sudo wants a terminal (`requiretty`)",
                "!requiretty",
            ),
            (
                sudo,
                "pi is not in the sudoers file.\n",
                "sudo does not let pi become root: pi is not in the sudoers file.",
                "usermod -aG sudo pi",
            ),
            (
                sudo,
                "Sorry, user pi may not run sudo on n1.\n",
                "sudo does not let pi become root: Sorry, user pi may not run sudo on n1.",
                "user: root",
            ),
            (
                sudo,
                "Sorry, user pi is not allowed to execute '/bin/sh -c echo; echo skep-in; …' as root on n1.\n",
                "sudo lets pi run some commands as root, but not /bin/sh",
                "pi ALL=(root) NOPASSWD: /bin/sh",
            ),
            (
                sudo,
                "sudo: effective uid is not 0, is /usr/bin/sudo on a file system with the 'nosuid' option set?\n",
                "sudo failed: sudo: effective uid is not 0, is /usr/bin/sudo on a file system with the 'nosuid' option \
                 set?",
                "sudo /bin/sh",
            ),
            (sudo, "", "sudo failed: exit code 1", "sudo /bin/sh"),
            (
                sudo,
                "skep-password-of-pi:\nsudo: timed out reading password\n",
                "sudo stopped waiting for the password",
                "sooner",
            ),
            (
                doas,
                "doas: Authentication required\n",
                "doas wants a password, which it reads from a terminal only",
                "permit nopass pi",
            ),
            (
                doas,
                "doas: Operation not permitted\n",
                "doas does not let pi run /bin/sh as root",
                "cmd /bin/sh",
            ),
            (
                doas,
                "doas: doas is not enabled, /etc/doas.conf: No such file or directory\n",
                "doas has no rules: there is no /etc/doas.conf",
                "/etc/doas.conf",
            ),
        ] {
            let denied = Denied::by(tool, "pi", stderr, Some(1));
            assert_eq!(denied.to_string(), expected, "{stderr}");
            assert!(denied.help.contains(help), "{stderr}: {:?}", denied.help);
        }
        let missing = |tools: &[&str]| Denied::missing("pi", tools);
        assert_eq!(missing(&["sudo"]).to_string(), "pi is not root, and sudo is not installed");
        assert_eq!(
            missing(&["sudo", "doas"]).to_string(),
            "pi is not root, and sudo and doas are not installed"
        );
    }
}
