//! The formats that can be imported, and files that have none of them.

use std::fmt;
use std::str::FromStr;

use super::guess::{content, is_for_skep};
use crate::Diagnostic;

/// The help for hosts that only Ansible can find.
pub(super) const LIST_HOSTS: &str =
    "run `ansible-inventory -i FILE --list --yaml > hosts.yml`, then import hosts.yml";

/// A format that can be imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Ansible's older format: sections with hosts.
    AnsibleIni,
    /// Ansible's YAML: `all`, `children`, `hosts`, `vars`.
    AnsibleYaml,
    /// The configuration of k0sctl.
    K0sctl,
    /// The configuration of Mirantis launchpad.
    Launchpad,
}

/// A word that is not the name of a format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a format: {names}", names = Format::NAMES.join(", "))]
pub struct UnknownFormat(String);

impl Format {
    /// The names of the formats on the command line, in the order of the variants.
    pub const NAMES: [&str; 4] = ["ansible-ini", "ansible-yaml", "k0sctl", "launchpad"];
    const ALL: [Self; 4] = [Self::AnsibleIni, Self::AnsibleYaml, Self::K0sctl, Self::Launchpad];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    pub(super) fn is_ansible(self) -> bool {
        matches!(self, Self::AnsibleIni | Self::AnsibleYaml)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::AnsibleIni => "an Ansible inventory, INI",
            Self::AnsibleYaml => "an Ansible inventory, YAML",
            Self::K0sctl => "a configuration of k0sctl",
            Self::Launchpad => "a configuration of launchpad",
        })
    }
}

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(name: &str) -> Result<Self, UnknownFormat> {
        let known = Self::ALL.into_iter().find(|format| format.name() == name);
        known.ok_or_else(|| UnknownFormat(name.to_owned()))
    }
}

/// Refuses files that have none of these formats, whatever their name is.
pub(super) fn refused(text: &str) -> Option<Diagnostic> {
    let first = 0..text.lines().next().map_or(0, str::len);
    let (at, message, help) = match () {
        () if is_for_skep(text) => (
            first,
            "this is already an inventory for skep",
            "`skep --inventory FILE plan` uses it; without `--inventory`, skep reads inventory/cluster.yml",
        ),
        () if text.starts_with("$ANSIBLE_VAULT") => (
            first,
            "the file is encrypted by ansible-vault",
            "`ansible-vault view FILE` prints the text; import that text",
        ),
        () if text.starts_with("#!") => (first, "this is a program that prints an inventory", LIST_HOSTS),
        () if content(text).next().is_none() => {
            (0..0, "the file is empty", "name the other tool's file with its hosts")
        }
        () => return None,
    };
    Some(Diagnostic::error(&at, message, help))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_go_there_and_back() {
        for (format, name) in Format::ALL.into_iter().zip(Format::NAMES) {
            assert_eq!((format.name(), name.parse()), (name, Ok(format)));
        }
        let unknown = "toml".parse::<Format>().expect_err("no format").to_string();
        assert_eq!(unknown, "`toml` is not a format: ansible-ini, ansible-yaml, k0sctl, launchpad");
    }
}
