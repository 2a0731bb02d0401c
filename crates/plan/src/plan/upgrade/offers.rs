//! What apt offers on a host.

use std::collections::BTreeMap;

use skep_agent::resource::packages::version::fits;

/// Fetches the package lists, then prints what apt would upgrade, and all versions of these packages. Only the lists on
/// the host change.
pub fn script(engines: impl IntoIterator<Item = String>) -> String {
    let engines: Vec<String> = engines.into_iter().collect();
    format!(
        "export LC_ALL=C DEBIAN_FRONTEND=noninteractive
limits='-o Acquire::http::Timeout=15 -o Acquire::https::Timeout=15 -o Acquire::Retries=1'
tried=0
until said=$(apt-get -q $limits -o APT::Update::Error-Mode=any update 2>&1); do
  case $said in *'Could not get lock'*) tried=$((tried + 1)); [ $tried -lt 300 ] && sleep 1 && continue;; esac
  echo \"{TROUBLE}$(echo \"$said\" | grep '^[EW]:' | head -n 1)\"
  break
done
apt-get -s -o Debug::NoLocking=1 --with-new-pkgs upgrade | grep '^Inst '
apt-cache policy {RELEASE} {}
exit 0",
        engines.join(" ")
    )
}

/// The package whose major version is that of the release, in Debian and in Ubuntu.
const RELEASE: &str = "base-files";

/// How a line begins that says why apt could not fetch its lists.
const TROUBLE: &str = "skep-trouble ";

/// An installed package, and the versions that the sources have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Package {
    installed: String,
    candidate: String,
    /// The newest first, with the installed one.
    versions: Vec<String>,
}

/// The old and the new version of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    /// The installed version.
    pub from: String,
    /// The version to install.
    pub to: String,
}

/// What apt offers on a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Offers {
    /// What apt would upgrade by itself. It leaves out packages that are held.
    pub upgrades: BTreeMap<String, Update>,
    /// The packages of the engine.
    engine: BTreeMap<String, Package>,
    /// Why the lists may be old.
    pub trouble: Option<String>,
    /// The versions of `base-files`, if the sources have that of a later release.
    pub(super) next_release: Option<Update>,
}

impl Offers {
    /// Reads the output of [`script`].
    pub fn read(output: &str) -> Self {
        let mut offers = Self::default();
        let mut package: Option<&mut Package> = None;
        for line in output.lines() {
            if let Some(trouble) = line.strip_prefix(TROUBLE) {
                offers.trouble = Some(trouble.trim().to_owned());
            } else if let Some(upgrade) = line.strip_prefix("Inst ") {
                offers.upgrades.extend(update(upgrade));
            } else if let Some(name) = line.strip_suffix(':').filter(|name| !name.starts_with(' ')) {
                package = Some(offers.engine.entry(name.to_owned()).or_default());
            } else if let Some(package) = &mut package {
                let line = line.trim_start_matches([' ', '*']);
                if let Some(version) = line.strip_prefix("Installed: ") {
                    package.installed = version.to_owned();
                } else if let Some(version) = line.strip_prefix("Candidate: ") {
                    package.candidate = version.to_owned();
                } else {
                    package.versions.extend(version(line));
                }
            }
        }
        offers.next_release = offers.engine.remove(RELEASE).and_then(next_release);
        offers.engine.retain(|_, package| !matches!(package.installed.as_str(), "" | "(none)"));
        offers
    }

    /// For a host that could not be asked, with the reason.
    pub fn unknown(trouble: String) -> Self {
        Self { trouble: Some(trouble), ..Self::default() }
    }

    /// The packages of the engine that have a newer version. `pinned` is the version in the inventory, for the packages
    /// that have the version of the engine.
    pub fn engine(
        &self,
        pinned: Option<&str>,
        is_versioned: impl Fn(&str) -> bool,
    ) -> BTreeMap<String, Update> {
        let newer = |(name, package): (&String, &Package)| {
            let place = |sought: &str| package.versions.iter().position(|version| version == sought);
            let to = match pinned.filter(|_| is_versioned(name)) {
                Some(pinned) => package.versions.iter().find(|version| fits(pinned, version))?,
                None => &package.candidate,
            };
            let is_newer = place(to)? < place(&package.installed)?;
            let update = Update { from: package.installed.clone(), to: to.clone() };
            is_newer.then(|| (name.clone(), update))
        };
        self.engine.iter().filter_map(newer).collect()
    }
}

fn next_release(Package { installed, candidate, .. }: Package) -> Option<Update> {
    // Armbian puts its own version and a dash before that of the distribution.
    let major = |version: &str| {
        let of_distribution = version.split_once('-').map_or(version, |(_, rest)| rest);
        of_distribution.split(|c: char| !c.is_ascii_digit()).next()?.parse::<u32>().ok()
    };
    let is_later = major(&candidate)? > major(&installed)?;
    is_later.then_some(Update { from: installed, to: candidate })
}

/// Reads `docker-ce [5:28.4.0] (5:28.5.2 Docker:bookworm [amd64])`. Packages that are new come with those that need
/// them. Packages of another architecture change with their twins.
fn update(line: &str) -> Option<(String, Update)> {
    let (name, rest) = line.split_once(" [")?;
    let (from, rest) = rest.split_once("] (")?;
    let to = rest.split([' ', ')']).next()?;
    let update = Update { from: from.to_owned(), to: to.to_owned() };
    (!name.contains([':', ' '])).then(|| (name.to_owned(), update))
}

/// Reads a version and its priority: `5:28.5.2-1~debian.12~bookworm 500`.
fn version(line: &str) -> Option<String> {
    let mut words = line.split_whitespace();
    let (version, priority) = (words.next()?, words.next()?);
    priority.parse::<i32>().ok().map(|_| version.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PRINTED: &str = "\
skep-trouble E: Failed to fetch http://deb.debian.org/debian/dists/bookworm/InRelease
Inst libc6 [2.36-9+deb12u9] (2.36-9+deb12u10 Debian:12.9/stable [amd64])
Inst libc6:i386 [2.36-9+deb12u9] (2.36-9+deb12u10 Debian:12.9/stable [i386])
Inst linux-image-6.1.0-30-amd64 (6.1.124-1 Debian:12.9/stable [amd64])
Inst linux-image-amd64 [6.1.119-1] (6.1.124-1 Debian:12.9/stable [amd64]) []
docker-ce:
  Installed: 5:28.4.0-1~debian.12~bookworm
  Candidate: 5:29.1.0-1~debian.12~bookworm
  Version table:
     5:29.1.0-1~debian.12~bookworm 500
        500 https://download.docker.com/linux/debian bookworm/stable amd64 Packages
     5:28.5.2-1~debian.12~bookworm 500
        500 https://download.docker.com/linux/debian bookworm/stable amd64 Packages
 *** 5:28.4.0-1~debian.12~bookworm 100
        100 /var/lib/dpkg/status
containerd.io:
  Installed: 1.7.28-1~debian.12~bookworm
  Candidate: 1.7.28-1~debian.12~bookworm
  Version table:
 *** 1.7.28-1~debian.12~bookworm 500
        500 https://download.docker.com/linux/debian bookworm/stable amd64 Packages
        100 /var/lib/dpkg/status
docker.io:
  Installed: (none)
  Candidate: 20.10.24+dfsg1-1+deb12u1
  Version table:
     20.10.24+dfsg1-1+deb12u1 500
        500 http://deb.debian.org/debian bookworm/main amd64 Packages
";

    #[test]
    fn newer_versions_are_found() {
        let offers = Offers::read(PRINTED);
        assert!(offers.trouble.as_ref().is_some_and(|trouble| trouble.starts_with("E: Failed to fetch")));
        let names: Vec<_> =
            offers.upgrades.iter().map(|(name, update)| format!("{name} {}", update.to)).collect();
        assert_eq!(names, ["libc6 2.36-9+deb12u10", "linux-image-amd64 6.1.124-1"]);
        let engine = |pinned| -> Vec<String> {
            let newer = offers.engine(pinned, |name| name == "docker-ce");
            newer.into_iter().map(|(name, Update { to, .. })| format!("{name} {to}")).collect()
        };
        assert_eq!(engine(None), ["docker-ce 5:29.1.0-1~debian.12~bookworm"]);
        assert_eq!(engine(Some("28.*")), ["docker-ce 5:28.5.2-1~debian.12~bookworm"]);
        assert_eq!(engine(Some("28.4.*")), [""; 0]);
        assert_eq!(engine(Some("27.*")), [""; 0]);
    }

    #[test]
    fn nothing_is_made_of_other_text() {
        for text in
            ["", "\n\n", "Inst", "Inst x", "Inst a [1", "x:\n", " : \n5 5", "x:\nInstalled: (none)\n1 2"]
        {
            assert_eq!(Offers::read(text), Offers::default(), "{text:?}");
        }
    }

    #[test]
    fn only_a_higher_major_version_of_base_files_is_a_new_release() {
        for (installed, candidate, expected) in [
            ("12.4+deb12u12", "13.8+deb13u1", true),
            ("12.4+deb12u11", "12.4+deb12u12", false),
            ("12ubuntu4.7", "13ubuntu10", true),
            ("24.11.1-12.4+deb12u8-bookworm", "25.2.1-12.4+deb12u9-bookworm", false),
            ("25.2.1-12.4+deb12u9-bookworm", "25.8.1-13.8-trixie", true),
        ] {
            let offers =
                Offers::read(&format!("base-files:\n  Installed: {installed}\n  Candidate: {candidate}\n"));
            assert_eq!(offers.next_release.is_some(), expected, "{installed} to {candidate}");
        }
    }
}
