//! What is in a tree, and its name in the cache.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::time::Duration;

use sha2::{Digest, Sha256};

use super::arch::Arch;
use super::command::short;
use super::error::{LabError, at};
use super::release::Release;
use super::{machine::image, sources};

/// The version of the customisation in `base.rs`. Increase it after a change, so that old trees are not used any more.
const RECIPE_VERSION: u32 = 3;
/// How long a build may take, even with a slow mirror and a slow disk.
const BUILD_LIMIT: Duration = Duration::from_mins(20);
/// The same for another processor. Its packages are set up under emulation, which takes two minutes on two idle
/// processors.
const EMULATED_BUILD_LIMIT: Duration = Duration::from_hours(1);

/// Packages that a freshly flashed board has, and that skep needs.
const BARE: [&str; 12] = [
    "systemd-sysv",
    "openssh-server",
    "iproute2",
    "ca-certificates",
    "udev",
    "dbus",
    "ifupdown",
    "kmod",
    "login",
    "procps",
    "netbase",
    "sudo",
];
/// Packages that skep installs for the engine.
const ENGINE: [&str; 2] = ["docker.io", "iptables"];
/// The engine's client, in releases that have it apart.
const CLIENT: &str = "docker-cli";

/// Everything that decides what is in a tree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Recipe {
    pub(super) release: String,
    engine: bool,
    /// The processor, for an image for machines. None for a tree for namespaces.
    pub(super) machine: Option<Arch>,
    pub(super) sources: Vec<String>,
    pub(super) apt_options: Vec<String>,
    /// Packages whose services stay off.
    pub(super) more: &'static [&'static str],
}

impl Recipe {
    /// The recipe for nodes of `release`, by code name or number. None means this computer's own release.
    pub(super) fn new(release: Option<&str>, engine: bool, machine: Option<Arch>) -> Result<Self, LabError> {
        let own = own_system()?;
        let dump = short("apt-config", &["dump"])?;
        // This computer's own release works even if it is not in the table of releases.
        let other = match release {
            Some(name) if name != own.code => {
                Some(Release::named(name)?).filter(|other| other.code != own.code)
            }
            _ => None,
        };
        let recipe = Self {
            release: own.code.clone(),
            engine,
            machine,
            sources: Vec::new(),
            apt_options: fetch_options(&dump),
            more: &[],
        };
        let family = other.as_ref().map_or(own.family.as_str(), |other| other.family);
        if machine.is_some() && family != "debian" {
            return Err(LabError::MachineRelease(family.to_owned()));
        }
        match other {
            None => Ok(Self { sources: sources::own(&own.code)?, ..recipe }),
            Some(other) => {
                let sources = sources::of_another(&own.family, &own.code, &other)?;
                Ok(Self { release: other.code.into(), sources, ..recipe })
            }
        }
    }

    /// The same recipe with more packages.
    pub(super) fn with(self, more: &'static [&'static str]) -> Self {
        Self { more, ..self }
    }

    /// The recipe whose tree only lacks some packages of this one. None if the tree is built from nothing.
    pub(super) fn smaller(&self) -> Option<Self> {
        let extends = self.machine.is_none() && (self.engine || !self.more.is_empty());
        extends.then(|| Self { engine: self.engine && !self.more.is_empty(), more: &[], ..self.clone() })
    }

    pub(super) fn packages(&self) -> Vec<&'static str> {
        let mut packages = [&BARE, self.more].concat();
        packages.extend(ENGINE.iter().filter(|_| self.engine));
        let client_apart = Release::named(&self.release).is_ok_and(|release| release.client_apart);
        packages.extend((self.engine && client_apart).then_some(CLIENT));
        if self.machine.is_some() {
            packages.extend(image::PACKAGES);
            packages.extend(image::ENGINE.iter().filter(|_| self.engine));
        }
        packages
    }

    /// The name of the tree in the cache.
    pub(super) fn hash(&self) -> String {
        let mut text = format!("{RECIPE_VERSION}\n{}\n{}\n", std::env::consts::ARCH, self.release);
        if let Some(arch) = self.machine {
            let _ = write!(text, "{arch} {}\n{}", arch.kernel_package(), image::RECIPE);
        }
        for part in self.packages().into_iter().chain(self.lines()) {
            let _ = writeln!(text, "{part}");
        }
        Sha256::digest(text).iter().take(8).fold(String::new(), |hex, byte| hex + &format!("{byte:02x}"))
    }

    pub(super) fn build_limit(&self) -> Duration {
        if self.machine.is_some_and(|arch| !arch.is_own()) { EMULATED_BUILD_LIMIT } else { BUILD_LIMIT }
    }

    fn lines(&self) -> impl Iterator<Item = &str> {
        self.sources.iter().chain(&self.apt_options).map(String::as_str)
    }

    /// The error for a failed build.
    pub(super) fn failed(&self, cause: LabError) -> LabError {
        let mut mirrors: Vec<String> = Vec::new();
        for word in self.lines().flat_map(str::split_whitespace).filter(|word| word.contains("://")) {
            if !mirrors.iter().any(|mirror| mirror == word) && !word.contains('"') {
                mirrors.push(word.to_owned());
            }
        }
        LabError::Tree { release: self.release.clone(), mirrors, cause: Box::new(cause) }
    }
}

#[derive(Debug, PartialEq, Eq)]
struct OwnSystem {
    family: String,
    code: String,
}

/// This computer's distribution and release, from os-release(5).
fn own_system() -> Result<OwnSystem, LabError> {
    let path = Path::new("/etc/os-release");
    let text = at(fs::read_to_string(path), "read", path)?;
    system(&text).ok_or_else(|| {
        LabError::Unavailable(
            "/etc/os-release has no VERSION_CODENAME, so the Debian release is unknown".into(),
        )
    })
}

fn system(os_release: &str) -> Option<OwnSystem> {
    let value = |name: &str| {
        let value = os_release.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))?;
        let value = value.trim().trim_matches(['"', '\'']);
        (!value.is_empty()).then(|| value.to_owned())
    };
    Some(OwnSystem { family: value("ID").unwrap_or_default(), code: value("VERSION_CODENAME")? })
}

/// The options of apt without which downloads from the archive may fail: proxies, the IP version, and tolerated dates.
fn fetch_options(apt_config_dump: &str) -> Vec<String> {
    let wanted = ["Acquire::http::Proxy", "Acquire::https::Proxy", "Acquire::Check-", "Acquire::ForceIPv"];
    apt_config_dump
        .lines()
        .filter(|line| wanted.iter().any(|prefix| line.starts_with(prefix)) && !line.ends_with(" \"\";"))
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recipe() -> Recipe {
        Recipe {
            more: &[],
            release: "bookworm".into(),
            engine: false,
            machine: None,
            sources: vec!["deb http://a/d bookworm main".into()],
            apt_options: vec![],
        }
    }

    #[test]
    fn each_part_of_the_recipe_names_another_tree() {
        let base = recipe();
        let others = [
            Recipe { release: "trixie".into(), ..base.clone() },
            Recipe { engine: true, ..base.clone() },
            base.clone().with(&["python3"]),
            Recipe { machine: Some(Arch::Amd64), ..base.clone() },
            Recipe { machine: Some(Arch::Arm64), ..base.clone() },
            Recipe { sources: vec!["deb http://b/d bookworm main".into()], ..base.clone() },
            Recipe { apt_options: vec!["Acquire::Check-Date \"false\";".into()], ..base.clone() },
        ];
        for other in others {
            assert_ne!(other.hash(), base.hash(), "{other:?}");
        }
        assert_eq!(base.hash(), recipe().hash());
        assert_eq!(base.hash().len(), 16);
    }

    #[test]
    fn only_the_engine_recipe_has_an_engine() {
        assert!(!recipe().packages().contains(&"docker.io"));
        let with_engine = Recipe { engine: true, ..recipe() };
        assert!(with_engine.packages().contains(&"docker.io") && !with_engine.packages().contains(&CLIENT));
        assert!(Recipe { release: "forky".into(), ..with_engine }.packages().contains(&CLIENT));
    }

    #[test]
    fn a_tree_extends_the_next_smaller_one() {
        let engine = Recipe { engine: true, ..recipe() };
        assert_eq!(engine.clone().with(&["python3"]).smaller(), Some(engine.clone()));
        assert_eq!(recipe().with(&["python3"]).smaller(), Some(recipe()));
        assert_eq!(engine.smaller(), Some(recipe()));
        assert_eq!(recipe().smaller(), None);
        assert_eq!(Recipe { machine: Some(Arch::Amd64), ..engine }.smaller(), None);
    }

    #[test]
    fn the_own_release_is_read() {
        let own = |family: &str, code: &str| Some(OwnSystem { family: family.into(), code: code.into() });
        let cases = [
            ("ID=debian\nVERSION_CODENAME=bookworm\n", own("debian", "bookworm")),
            ("VERSION_CODENAME=\"noble\"\nVERSION_ID=\"24.04\"\nID=ubuntu", own("ubuntu", "noble")),
            ("ID=debian\nVERSION_CODENAME=\n", None),
            ("ID=debian\n", None),
        ];
        for (text, expected) in cases {
            assert_eq!(system(text), expected, "{text:?}");
        }
    }

    #[test]
    fn a_failed_build_names_the_release_and_each_mirror_once() {
        let sources =
            ["deb http://a/d bookworm main", "deb http://a/d bookworm-updates main", "deb http://s/d x y"];
        let recipe = Recipe { sources: sources.map(str::to_owned).to_vec(), ..recipe() };
        let told = recipe.failed(LabError::Unavailable("404".into())).to_string();
        assert!(told.contains("bookworm from http://a/d and http://s/d;") && told.ends_with("404"), "{told}");
    }

    #[test]
    fn only_options_for_fetching_reach_the_nodes() {
        let dump = "APT::Architecture \"amd64\";\nAcquire::http::Proxy \"http://p:3142\";\n\
                    Acquire::https::Proxy \"\";\nAcquire::Check-Valid-Until \"false\";\nDPkg::Post-Invoke \"\";\n";
        assert_eq!(
            fetch_options(dump),
            ["Acquire::http::Proxy \"http://p:3142\";", "Acquire::Check-Valid-Until \"false\";"]
        );
    }
}
