//! The releases that nodes can run, and what each of them needs to run in a namespace. All of this is in this file.

use std::fs;
use std::path::Path;

use super::error::LabError;

/// A release of a distribution.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Release {
    /// Its code name, with which the names of its suites in the archive begin.
    pub(super) code: &'static str,
    /// Its version number.
    pub(super) number: &'static str,
    /// The distribution, as in os-release(5).
    pub(super) family: &'static str,
    /// Whether the archive has a separate component for firmware.
    pub(super) firmware_apart: bool,
    /// Whether the client of `docker.io` is a package of its own.
    pub(super) client_apart: bool,
    /// Whether its service manager refuses the hierarchies of cgroup v1. Then nodes only get that of v2. If this computer
    /// has its controllers in v1, engines there have no limits for containers.
    pub(super) only_cgroup_v2: bool,
}

const DEBIAN: Release = Release {
    code: "",
    number: "",
    family: "debian",
    firmware_apart: true,
    client_apart: false,
    only_cgroup_v2: false,
};
const UBUNTU: Release = Release { family: "ubuntu", firmware_apart: false, ..DEBIAN };

/// The releases that skep knows.
const ALL: [Release; 6] = [
    Release { code: "bullseye", number: "11", firmware_apart: false, ..DEBIAN },
    Release { code: "bookworm", number: "12", ..DEBIAN },
    Release { code: "trixie", number: "13", client_apart: true, ..DEBIAN },
    Release { code: "forky", number: "14", client_apart: true, only_cgroup_v2: true, ..DEBIAN },
    Release { code: "jammy", number: "22.04", ..UBUNTU },
    Release { code: "noble", number: "24.04", ..UBUNTU },
];

impl Release {
    /// The release with this code name or number.
    pub(super) fn named(name: &str) -> Result<Self, LabError> {
        let name = name.to_ascii_lowercase();
        ALL.into_iter().find(|release| [release.code, release.number].contains(&name.as_str())).ok_or_else(
            || LabError::UnknownRelease { wanted: name, known: ALL.iter().map(Self::title).collect() },
        )
    }

    /// The release of the tree of a node. None if skep does not know it.
    pub(super) fn of_tree(tree: &Path) -> Option<Self> {
        let text = fs::read_to_string(tree.join("etc/os-release")).ok()?;
        let code = text.lines().find_map(|line| line.strip_prefix("VERSION_CODENAME="))?;
        Self::named(code.trim_matches('"')).ok()
    }

    /// The titles of a distribution's releases.
    pub(super) fn titles_of(family: &str) -> Vec<String> {
        ALL.iter().filter(|release| release.family == family).map(Self::title).collect()
    }

    /// `Debian 12 (bookworm)`.
    pub(super) fn title(&self) -> String {
        let family = if self.family == "ubuntu" { "Ubuntu" } else { "Debian" };
        format!("{family} {} ({})", self.number, self.code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_found_by_code_name_and_by_number() {
        for (name, code) in [
            ("bullseye", "bullseye"),
            ("12", "bookworm"),
            ("Trixie", "trixie"),
            ("forky", "forky"),
            ("22.04", "jammy"),
            ("noble", "noble"),
        ] {
            assert_eq!(Release::named(name).unwrap().code, code);
        }
        let refused = Release::named("woody").unwrap_err().to_string();
        assert!(refused.contains("`woody`") && refused.contains("Debian 13 (trixie)"), "{refused}");
    }

    #[test]
    fn a_tree_names_its_release() {
        let tree = tempfile::tempdir().unwrap();
        assert_eq!(Release::of_tree(tree.path()), None);
        fs::create_dir(tree.path().join("etc")).unwrap();
        fs::write(tree.path().join("etc/os-release"), "ID=debian\nVERSION_CODENAME=forky\n").unwrap();
        assert_eq!(Release::of_tree(tree.path()).map(|release| release.only_cgroup_v2), Some(true));
    }

    #[test]
    fn names_and_numbers_are_unique() {
        for (place, release) in ALL.iter().enumerate() {
            let twin = |other: &Release| other.code == release.code || other.number == release.number;
            assert!(!ALL[place + 1..].iter().any(twin), "{release:?}");
        }
    }
}
