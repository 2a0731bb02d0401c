//! Distribution, architecture, identity.

use std::collections::BTreeMap;
use std::fs;

use serde::{Deserialize, Serialize};

use super::inspection::space_and_memory::kib;
use crate::facts::read::value;
use crate::host::dpkg::Status;
use crate::host::space::Space;
use crate::host::{Host, text};

/// Distribution, architecture, identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct System {
    /// The first word of `/etc/hostname`, or else the kernel's hostname.
    pub hostname: String,
    /// `/etc/machine-id`. Empty if the host has none yet.
    pub machine_id: String,
    /// `/proc/sys/kernel/random/boot_id`: a new one after each boot.
    pub boot_id: String,
    /// os-release `ID`: `debian`, `ubuntu`.
    pub id: String,
    /// os-release `ID_LIKE`, split.
    pub id_like: Vec<String>,
    /// os-release `VERSION_CODENAME`: `bookworm`. Empty on sid.
    pub codename: String,
    /// os-release `UBUNTU_CODENAME`: the Ubuntu release that this system is based on.
    pub ubuntu_codename: Option<String>,
    /// os-release `DEBIAN_CODENAME`: the Debian release that this system is based on.
    pub debian_codename: Option<String>,
    /// os-release `PRETTY_NAME`.
    pub pretty_name: String,
    /// Board name in `/etc/armbian-release`, if the host runs Armbian.
    pub armbian_board: Option<String>,
    /// The system that is based on the distribution, if os-release does not name it: `Armbian`, `Raspberry Pi OS`,
    /// `DietPi`.
    pub variant: Option<String>,
    /// dpkg's architecture: `arm64`, `amd64`. The kernel's may differ (64-bit kernel, 32-bit userland).
    pub architecture: String,
    /// Whether systemd is process 1.
    pub systemd: bool,
    /// Memory in bytes.
    pub memory: u64,
    /// Number of processors.
    pub processors: u32,
    /// Free bytes of the file system that holds `/var/lib`.
    pub free_disk: u64,
}

impl System {
    /// Identifies this installation, for example in journals. It is a hash, because machine-id(5) says that the ID
    /// itself should not be published. Empty if the host has no ID.
    pub fn fingerprint(&self) -> String {
        if self.machine_id.is_empty() {
            return String::new();
        }
        crate::resource::file::sha256(format!("skep {}", self.machine_id).as_bytes())[..16].to_owned()
    }

    /// Reads the system's facts. What cannot be read is empty or 0.
    pub fn read(host: &Host) -> Self {
        let release = [text(host, "/etc/os-release"), text(host, "/usr/lib/os-release")];
        let release = assignments(release.iter().find(|text| !text.is_empty()).map_or("", String::as_str));
        let of = |key: &str| release.get(key).cloned().unwrap_or_default();
        let armbian = assignments(&text(host, "/etc/armbian-release"));
        Self {
            hostname: hostname(&text(host, "/etc/hostname"))
                .or_else(|| hostname(&text(host, "/proc/sys/kernel/hostname")))
                .unwrap_or_default(),
            machine_id: machine_id(&text(host, "/etc/machine-id")),
            boot_id: value(host, "/proc/sys/kernel/random/boot_id"),
            id: of("ID"),
            id_like: of("ID_LIKE").split_whitespace().map(str::to_owned).collect(),
            codename: of("VERSION_CODENAME"),
            ubuntu_codename: release.get("UBUNTU_CODENAME").cloned(),
            debian_codename: release.get("DEBIAN_CODENAME").cloned(),
            pretty_name: of("PRETTY_NAME"),
            armbian_board: armbian.get("BOARD_NAME").or_else(|| armbian.get("BOARD")).cloned(),
            variant: variant(host).map(str::to_owned),
            architecture: Status::seen(host).map(|status| status.architecture.clone()).unwrap_or_default(),
            // The test of sd_booted(3).
            systemd: host.path("/run/systemd/system").is_dir(),
            memory: kib(&text(host, "/proc/meminfo"), "MemTotal:"),
            processors: processors(&text(host, "/sys/devices/system/cpu/online")),
            free_disk: free_disk(host),
        }
    }
}

/// Files that only this system has. DietPi comes first, because it is based on others and keeps their files.
const VARIANTS: &[(&str, &str)] = &[
    ("/boot/dietpi/.version", "DietPi"),
    ("/etc/armbian-release", "Armbian"),
    ("/etc/rpi-issue", "Raspberry Pi OS"),
];

fn variant(host: &Host) -> Option<&'static str> {
    VARIANTS.iter().find(|(file, _)| host.path(file).is_file()).map(|(_, name)| *name)
}

/// The assignments in a file with the format of os-release(5): `NAME=value`, `NAME="value"`, `NAME='value'`.
pub fn assignments(text: &str) -> BTreeMap<String, String> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once('='))
        .map(|(name, value)| (name.trim().to_owned(), unquoted(value.trim())))
        .collect()
}

/// A shell word without its quotes and backslashes.
fn unquoted(value: &str) -> String {
    let inner = ['"', '\'']
        .into_iter()
        .find_map(|quote| value.strip_circumfix(quote, quote).map(|inner| (quote, inner)));
    match inner {
        Some(('\'', inner)) => inner.to_owned(),
        Some((_, inner)) => unescaped(inner),
        None => unescaped(value),
    }
}

fn unescaped(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(char) = chars.next() {
        match char {
            '\\' => plain.extend(chars.next()),
            other => plain.push(other),
        }
    }
    plain
}

/// The name in a hostname(5) file: the first word that is not in a comment.
fn hostname(text: &str) -> Option<String> {
    text.lines()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with('#'))
        .and_then(|line| line.split_whitespace().next())
        .map(str::to_owned)
}

/// The ID in a machine-id(5) file. Empty if there is none: the file says `uninitialized` until the first boot is
/// complete.
fn machine_id(text: &str) -> String {
    let id = text.trim();
    if id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        id.to_owned()
    } else {
        String::new()
    }
}

/// The number of processors in a kernel list: `0-3,5` are five.
fn processors(list: &str) -> u32 {
    list.trim()
        .split(',')
        .filter_map(|range| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last) = (first.parse::<u32>().ok()?, last.parse::<u32>().ok()?);
            last.checked_sub(first)?.checked_add(1)
        })
        .fold(0, u32::saturating_add)
}

/// Free bytes of the file system that holds `/var/lib`, without the blocks that are reserved for root.
fn free_disk(host: &Host) -> u64 {
    let directory = host.path("/var/lib");
    let directory = if fs::exists(&directory).unwrap_or(false) { directory } else { host.path("/") };
    Space::of(&directory).map_or(0, |space| space.available)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_of_a_shell_word() {
        for (value, plain) in [
            ("a", "a"),
            ("\"a b\"", "a b"),
            ("'a\\b'", "a\\b"),
            ("\"a\\\"b\"", "a\"b"),
            ("a\\$b", "a$b"),
            ("\"", "\""),
        ] {
            assert_eq!(unquoted(value), plain, "{value}");
        }
    }

    #[test]
    fn hostnames() {
        assert_eq!(hostname("n1\n").as_deref(), Some("n1"));
        assert_eq!(hostname("# set by the image\n\n  orangepi  # board\n").as_deref(), Some("orangepi"));
        assert_eq!(hostname("\n"), None);
    }

    #[test]
    fn machine_ids_before_and_after_the_first_boot() {
        assert_eq!(machine_id("4c4c4544004a3510804db8c04f4e3332\n"), "4c4c4544004a3510804db8c04f4e3332");
        for none in ["", "\n", "uninitialized\n", "4c4c"] {
            assert_eq!(machine_id(none), "", "{none:?}");
        }
    }

    #[test]
    fn memory_and_processors() {
        for (list, count) in [("0\n", 1), ("0-3\n", 4), ("0-3,5\n", 5), ("0,2,4-5", 4), ("", 0), ("3-0", 0)] {
            assert_eq!(processors(list), count, "{list:?}");
        }
    }

    #[test]
    fn an_empty_root_has_nothing_and_does_not_fail() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let system = System::read(&Host::at(root.path()));
        assert_eq!((system.hostname.as_str(), system.id.as_str(), system.systemd), ("", "", false));
        assert!(system.free_disk > 0);
    }
}
