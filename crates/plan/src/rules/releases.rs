//! What differs between the releases of Debian and Ubuntu. A new release needs one line here.

use jiff::civil::{Date, date};

/// The `docker.io` of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Packaging {
    /// Whether it is 20.10 or older, and contains the client. Debian has a package for the client since trixie.
    pub(crate) is_old: bool,
    /// Whether it is known to have `dockerd` in `/usr/sbin`.
    pub(crate) is_in_sbin: bool,
    /// Its major and minor version, if they are known.
    pub(crate) version: Option<(u32, u32)>,
}

/// A release.
#[derive(Debug)]
pub struct Release {
    /// Its code name.
    pub name: &'static str,
    /// The last day of free security updates, with long-term support: `eol-lts` of Debian and `eol` of Ubuntu in the
    /// package distro-info-data.
    pub end: Date,
    pub(crate) engine: Packaging,
    /// The distributions for which Docker builds packages of it (<https://docs.docker.com/engine/install/>).
    pub(crate) built_for: &'static [&'static str],
}

const OLD: Packaging = Packaging { is_old: true, is_in_sbin: true, version: Some((20, 10)) };
const NEW: Packaging = Packaging { is_old: false, is_in_sbin: true, version: Some((26, 1)) };
/// Ubuntu updates the package in each release.
const OTHER: Packaging = Packaging { is_old: false, is_in_sbin: false, version: None };

const fn release(
    name: &'static str,
    end: Date,
    engine: Packaging,
    built_for: &'static [&'static str],
) -> Release {
    Release { name, end, engine, built_for }
}

pub(crate) const RELEASES: &[Release] = &[
    release("stretch", date(2022, 6, 30), OTHER, &[]),
    release("buster", date(2024, 6, 30), Packaging { is_in_sbin: false, version: None, ..OLD }, &[]),
    release("bullseye", date(2026, 8, 31), OLD, &["debian", "raspbian"]),
    release("bookworm", date(2028, 6, 30), OLD, &["debian", "raspbian"]),
    release("trixie", date(2030, 6, 30), NEW, &["debian"]),
    release("bionic", date(2023, 5, 31), OTHER, &[]),
    release("focal", date(2025, 5, 29), OTHER, &[]),
    release("jammy", date(2027, 6, 1), OTHER, &["ubuntu"]),
    release("noble", date(2029, 5, 31), Packaging { version: Some((29, 1)), ..OTHER }, &["ubuntu"]),
    release("oracular", date(2025, 7, 10), OTHER, &[]),
    release("plucky", date(2026, 1, 15), OTHER, &[]),
    release("questing", date(2026, 7, 9), OTHER, &["ubuntu"]),
    release("resolute", date(2031, 5, 29), Packaging { version: Some((29, 1)), ..OTHER }, &["ubuntu"]),
];

impl Release {
    /// The release with this code name.
    pub fn named(name: &str) -> Option<&'static Self> {
        RELEASES.iter().find(|release| release.name == name)
    }
}

/// The `docker.io` of the release with this code name.
pub(crate) fn packaging(name: &str) -> Packaging {
    Release::named(name).map_or(OTHER, |release| release.engine)
}
