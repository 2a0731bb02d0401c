//! Becoming root on a host: how sudo and doas are called, and how sudo asks for a password.

use skep_inventory::model::Sudo;

/// What runs as root, and what a sudo rule has to allow. It has its full path, so that `secure_path` does not matter
/// and rules with the full path apply. Every Debian has it.
pub(super) const SHELL: &str = "/bin/sh";

/// The beginning of sudo's question. After it come the name of the user whose password sudo wants, and a colon.
const QUESTION: &str = "skep-password-of-";

/// Asks sudo whether the login may run [`SHELL`]. If it may not, sudo prints nothing and the command ends with
/// [`MAY_NOT`]. If sudo wants a password for the answer, nothing is known.
pub(super) const MAY_RUN: &str = "sh -c \'LC_ALL=C; export LC_ALL; if e=$(sudo -n -l /bin/sh 2>&1); then exit 0; fi; [ \"$e\" ] || exit 77\'";

/// See [`MAY_RUN`].
pub(super) const MAY_NOT: u32 = 77;

/// How a login becomes root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Elevation {
    /// Not at all: it is already root, or has to work without root's rights.
    None,
    /// Through sudo. If sudo is not installed, through doas.
    Auto,
    /// Through sudo.
    Sudo,
    /// Through doas.
    Doas,
}

impl Elevation {
    /// What the inventory's `sudo` means for a user.
    pub fn of(sudo: Sudo, user: &str) -> Self {
        match sudo {
            Sudo::Auto if user == "root" => Self::None,
            Sudo::Auto => Self::Auto,
            Sudo::Always => Self::Sudo,
            Sudo::Doas => Self::Doas,
            Sudo::Never => Self::None,
        }
    }

    /// The shell words that run the script in `$1` as root. None if nothing is needed for that. With `password`, sudo
    /// may ask for a password on standard error, and reads it from standard input.
    pub(super) fn shell_prefix(self, password: bool) -> Option<String> {
        let ask = if password { format!("-S -p {QUESTION}%p:") } else { "-n".to_owned() };
        let tools: &[Tool] = match self {
            Self::None => return None,
            Self::Auto => &[Tool::Sudo, Tool::Doas],
            Self::Sudo => &[Tool::Sudo],
            Self::Doas => &[Tool::Doas],
        };
        let mut words = String::new();
        for tool in tools {
            // doas reads a password from a terminal only.
            let options = if *tool == Tool::Sudo { &ask } else { "-n" };
            let run = format!("echo skep-by {tool}; exec {tool} {options} {SHELL} -c \"$1\"");
            words += &format!("if command -v {tool} >/dev/null; then {run}; fi; ");
        }
        let names: Vec<_> = tools.iter().map(Tool::to_string).collect();
        Some(format!("{words}echo skep-fail lacks {}", names.join(" ")))
    }
}

/// A program that makes a login root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tool {
    Sudo,
    Doas,
}

impl Tool {
    pub(super) fn named(name: &str) -> Option<Self> {
        [Self::Sudo, Self::Doas].into_iter().find(|tool| tool.to_string() == name)
    }
}

impl std::fmt::Display for Tool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Sudo => "sudo",
            Self::Doas => "doas",
        })
    }
}

/// Whose password sudo waits for, if `stderr` ends with its question. sudo-rs adds its own words around the question. A
/// shell that echoes commands prints the question unfilled (`%p`).
pub(super) fn asked_for(stderr: &str) -> Option<&str> {
    let (_, rest) = stderr.rsplit_once(QUESTION)?;
    let (owner, after) = rest.split_once(':')?;
    let is_name =
        !owner.is_empty() && !owner.contains(|c: char| c == '%' || c.is_whitespace() || c.is_control());
    (is_name && !after.contains('\n')).then_some(owner)
}

/// What sudo has printed after its last question, which has no line end.
pub(super) fn after_question(stderr: &str) -> &str {
    let after = stderr.rsplit_once(QUESTION).and_then(|(_, rest)| rest.split_once(':'));
    after.map_or(stderr, |(_, said)| said.trim_start_matches("] Password:"))
}

/// The text between the last two questions: a complaint about a password. Empty if the second question is a different
/// one.
pub(super) fn complaint(stderr: &str) -> Option<&str> {
    let (before, _) = stderr.rsplit_once(QUESTION)?;
    let (_, rest) = before.rsplit_once(QUESTION)?;
    rest.split_once(':').map(|(_, said)| said.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_of_either_sudo_is_not_a_part_of_its_error() {
        for question in ["", "skep-password-of-pi:", "[sudo: skep-password-of-pi:] Password: "] {
            assert_eq!(after_question(&format!("{question}sudo: timed out")).trim(), "sudo: timed out");
        }
    }

    #[test]
    fn a_question_is_known_only_at_the_end_and_filled_in() {
        for (stderr, owner) in [
            ("", None),
            ("skep-password-of-pi:", Some("pi")),
            ("We trust you have received the usual lecture.\n\nskep-password-of-root:", Some("root")),
            ("skep-password-of-pi:Sorry, try again.\nskep-password-of-pi:", Some("pi")),
            ("[sudo: skep-password-of-pi:] Password: ", Some("pi")),
            ("skep-password-of-pi", None),
            ("skep-password-of-pi:Sorry, try again.\n", None),
            ("+ exec sudo -S -p skep-password-of-%p: /bin/sh", None),
            ("skep-password-of-:", None),
            ("skep-password-of-\u{1b}[2Jpi:", None),
            ("Password: ", None),
        ] {
            assert_eq!(asked_for(stderr), owner, "{stderr:?}");
        }
    }

    #[test]
    fn a_complaint_stands_between_two_questions() {
        for (stderr, said) in [
            ("skep-password-of-pi:", None),
            ("skep-password-of-pi:Sorry, try again.\nskep-password-of-pi:", Some("Sorry, try again.")),
            ("skep-password-of-pi:skep-password-of-pi:", Some("")),
        ] {
            assert_eq!(complaint(stderr), said, "{stderr:?}");
        }
    }

    #[test]
    fn who_needs_what() {
        for (sudo, user, elevation) in [
            (Sudo::Auto, "root", Elevation::None),
            (Sudo::Auto, "pi", Elevation::Auto),
            (Sudo::Always, "root", Elevation::Sudo),
            (Sudo::Doas, "pi", Elevation::Doas),
            (Sudo::Never, "pi", Elevation::None),
        ] {
            assert_eq!(Elevation::of(sudo, user), elevation, "{sudo:?} {user}");
        }
    }
}
