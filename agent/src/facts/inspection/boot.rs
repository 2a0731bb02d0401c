//! What earlier boots left unfinished, what waits for the next boot, and the host's names.

use serde::{Deserialize, Serialize};

use super::units;
use crate::facts::read::{names_in, those, value};
use crate::host::root_disk::SmallRoot;
use crate::host::{Host, consoles, systemd, text};
use crate::resource::wizard::{MARKER, autologins, preset_users};

/// Armbian's service for the first boot. It gives the host its own SSH host keys and addresses, and then disables
/// itself.
pub const FIRST_RUN: &str = "armbian-firstrun.service";

/// This file exists if something needs a reboot.
pub const REBOOT: &str = "/run/reboot-required";

/// Services that manage a host's network.
const NETWORKS: &[&str] =
    &["NetworkManager.service", "systemd-networkd.service", "dhcpcd.service", "connman.service"];

/// What earlier boots left unfinished, and what waits for the next one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Boot {
    /// Whether [`MARKER`] exists.
    pub first_login: bool,
    /// Whether [`FIRST_RUN`] has yet to run, is running, or has failed.
    pub first_run: bool,
    /// The root file system, if it still has the size of its image.
    pub small_root: Option<SmallRoot>,
    /// Settings that let a console log in without a password.
    pub autologin: Vec<String>,
    /// Consoles on which somebody is logged in without a password.
    pub consoles: Vec<String>,
    /// Users with sudo who may have the password of a preset.
    pub preset_users: Vec<String>,
    /// Whether [`REBOOT`] exists.
    pub reboot: bool,
    /// The packages that need the reboot.
    pub reboot_for: Vec<String>,
    /// Kernels whose modules are installed.
    pub kernels: Vec<String>,
    /// Whether the running kernel can load modules.
    pub modular: bool,
    /// The running services that manage networks.
    pub networks: Vec<String>,
    /// Units that wait for the network at boot.
    pub online: Vec<String>,
    /// The host's names for itself.
    pub names: Names,
}

/// The host's names for itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Names {
    /// The kernel's hostname, which is valid until the next boot.
    pub kernel: String,
    /// The line of `/etc/hosts` with the host's name. Empty if there is none.
    pub hosts: String,
    /// Where names are looked up: the line `hosts:` of `/etc/nsswitch.conf`.
    pub lookup: String,
}

impl Boot {
    /// Reads the state of the boot. What cannot be read is empty or false.
    pub fn read(host: &Host) -> Self {
        let exists = |path: &str| host.path(path).exists();
        Self {
            first_login: exists(MARKER),
            first_run: is_first_run_due(host),
            small_root: SmallRoot::read(host),
            autologin: autologins(host).iter().flatten().map(|path| path.display().to_string()).collect(),
            consoles: consoles::open(host),
            preset_users: preset_users(host),
            reboot: exists(REBOOT),
            reboot_for: text(host, "/run/reboot-required.pkgs").lines().map(str::to_owned).collect(),
            kernels: names_in(host, "/lib/modules"),
            modular: exists("/proc/modules"),
            networks: those(NETWORKS.iter().copied(), |unit| units::runs(host, unit)),
            online: units::wanted_by(host, "network-online.target"),
            names: Names::read(host),
        }
    }
}

/// The service also stays enabled to try a tuning profile or GRUB's fonts again at the next boot.
fn is_first_run_due(host: &Host) -> bool {
    let is_enabled = units::wanted_by(host, "multi-user.target").iter().any(|unit| unit == FIRST_RUN);
    is_enabled && !systemd::property(host, FIRST_RUN, "SubState").is_ok_and(|state| state == "exited")
}

impl Names {
    fn read(host: &Host) -> Self {
        let kernel = value(host, "/proc/sys/kernel/hostname");
        let hosts = text(host, "/etc/hosts");
        let lookup = text(host, "/etc/nsswitch.conf");
        let lookup =
            lookup.lines().find(|line| line.starts_with("hosts:")).unwrap_or_default().trim().to_owned();
        Self { hosts: line_with(&hosts, &kernel).unwrap_or_default().to_owned(), lookup, kernel }
    }
}

/// The line of hosts(5) that has this name.
fn line_with<'t>(hosts: &'t str, name: &str) -> Option<&'t str> {
    let words = |line: &'t str| line.split('#').next().unwrap_or_default().split_whitespace().skip(1);
    hosts.lines().find(|line| words(line).any(|word| word.eq_ignore_ascii_case(name)))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn write(root: &tempfile::TempDir, files: &[(&str, &str)]) {
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
            fs::write(path, text).expect("a file");
        }
    }

    #[test]
    fn a_board_that_was_never_logged_in_to() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        assert_eq!(Boot::read(&host), Boot::default());
        write(
            &root,
            &[
                ("root/.not_logged_in_yet", ""),
                ("etc/systemd/system/multi-user.target.wants/armbian-firstrun.service", ""),
                (
                    "etc/systemd/system/getty@.service.d/override.conf",
                    "[Service]\nExecStart=\nExecStart=-/sbin/agetty --noissue --autologin root %I $TERM\n",
                ),
                (
                    "etc/systemd/system/serial-getty@.service.d/slow.conf",
                    "[Service]\n#ExecStart=-/sbin/agetty --autologin root\n",
                ),
                (
                    "etc/systemd/system/serial-getty@.service.d/override.conf",
                    "[Service]\nExecStart=\nExecStart=-/usr/lib/armbian/armbian-autologin-agetty %I $TERM\n",
                ),
            ],
        );
        let boot = Boot::read(&host);
        assert!(boot.first_login && boot.first_run && !boot.reboot, "{boot:?}");
        let drop_in = |unit| format!("/etc/systemd/system/{unit}@.service.d/override.conf");
        assert_eq!(boot.autologin, ["getty", "serial-getty"].map(drop_in));
    }

    #[test]
    fn what_waits_for_the_next_start() {
        let root = tempfile::tempdir().expect("a temporary directory");
        write(
            &root,
            &[
                ("run/reboot-required", ""),
                ("run/reboot-required.pkgs", "linux-image-6.1.0-44-amd64\nlibc6\n"),
                ("lib/modules/6.1.0-44-amd64/modules.dep", ""),
                ("proc/modules", ""),
                ("sys/fs/cgroup/system.slice/NetworkManager.service/cgroup.procs", ""),
                ("usr/lib/systemd/system/network-online.target.wants/NetworkManager-wait-online.service", ""),
            ],
        );
        let boot = Boot::read(&Host::at(root.path()));
        assert!(boot.reboot && boot.modular);
        assert_eq!(boot.reboot_for, ["linux-image-6.1.0-44-amd64", "libc6"]);
        assert_eq!(boot.kernels, ["6.1.0-44-amd64"]);
        assert_eq!(boot.networks, ["NetworkManager.service"]);
        assert_eq!(boot.online, ["NetworkManager-wait-online.service"]);
    }

    #[test]
    fn names_in_hosts() {
        let hosts = "127.0.0.1 localhost\n# 127.0.1.1 n1\n127.0.1.1\tN1.home n1 # the board\n";
        assert_eq!(line_with(hosts, "n1"), Some("127.0.1.1\tN1.home n1 # the board"));
        for absent in ["n2", "127.0.0.1", "board"] {
            assert_eq!(line_with(hosts, absent), None, "{absent}");
        }
    }
}
