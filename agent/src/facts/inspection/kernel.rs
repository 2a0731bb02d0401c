//! What decides what a kernel can do, apart from its configuration: its command line, its boot files, its parameters
//! and its loaded modules.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde::{Deserialize, Serialize};

use super::super::kernel_options::module_of;
use crate::facts::read::{those, value};
use crate::host::{Host, text};
use crate::resource::boot;

/// What decides what the running kernel can do, apart from its configuration. The support of each option is in
/// [`crate::facts::Kernel::options`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Kernel {
    /// The file with its configuration. None if there is none.
    pub configuration: Option<String>,
    /// Whether the folder with its modules exists.
    pub modules_installed: bool,
    /// Which of the modules in question are loaded, or built in and visible in `/sys/module`.
    pub loaded: BTreeSet<String>,
    /// Parameters at run time, by their names in sysctl(8). Missing parameters are left out.
    pub parameters: BTreeMap<String, String>,
    /// Words of the command line that cgroups depend on.
    pub command_line: Vec<String>,
    /// The machine's name in the firmware: `Raspberry Pi 4 Model B Rev 1.4`.
    pub model: Option<String>,
    /// Files that set the next boot's command line.
    pub boot_files: Vec<BootFile>,
    /// The program that `iptables` finally links to: `/usr/sbin/xtables-nft-multi`. None if `iptables` is not installed.
    pub iptables: Option<String>,
    /// Whether AppArmor's parser is installed where the engine looks for it.
    pub apparmor_parser: bool,
    /// Whether the kernel has ZFS (`/dev/zfs`).
    pub zfs: bool,
    /// The size of its memory pages, in bytes. 0 if it is unknown.
    pub page_size: usize,
}

/// A file that sets the next boot's command line, or parts of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BootFile {
    /// The file.
    pub path: String,
    /// Its lines that cgroups depend on.
    pub lines: Vec<String>,
}

/// Parameters that containers and overlay networks depend on.
const PARAMETERS: [&str; 7] = [
    "net.ipv4.ip_forward",
    "net.ipv6.conf.all.forwarding",
    "net.ipv6.conf.default.forwarding",
    "net.bridge.bridge-nf-call-iptables",
    "net.bridge.bridge-nf-call-ip6tables",
    "kernel.keys.root_maxkeys",
    "kernel.modules_disabled",
];

/// Lines of boot files and words of command lines matter for cgroups if they contain one of these. The rest may be
/// private and is not kept.
const ABOUT_CGROUPS: [&str; 4] =
    ["cgroup", "docker_optimizations", "swapaccount", "systemd.unified_cgroup_hierarchy"];

/// How many lines to keep of a boot file. It repeats the same lines for each kernel.
const LINES: usize = 4;

impl Kernel {
    /// Reads what decides what the kernel can do. What cannot be read is empty.
    pub fn read(host: &Host, options: &[String]) -> Self {
        let release = value(host, "/proc/sys/kernel/osrelease");
        let there = |path: &str| host.path(path).exists();
        let modules = options.iter().filter_map(|option| module_of(option));
        let configurations = ["/proc/config.gz".to_owned(), format!("/boot/config-{release}")];
        let model = text(host, "/proc/device-tree/model").trim_end_matches('\0').trim().to_owned();
        Self {
            configuration: configurations.into_iter().find(|path| there(path)),
            modules_installed: there(&format!("/lib/modules/{release}")),
            loaded: those(modules, |module| there(&format!("/sys/module/{module}"))),
            parameters: PARAMETERS.into_iter().filter_map(|name| parameter(host, name)).collect(),
            command_line: cgroup_words(&text(host, "/proc/cmdline")),
            model: (!model.is_empty()).then_some(model),
            boot_files: boot::FILES.into_iter().filter_map(|(_, path)| boot_file(host, path)).collect(),
            iptables: iptables(host),
            apparmor_parser: there("/sbin/apparmor_parser") || there("/usr/sbin/apparmor_parser"),
            zfs: there("/dev/zfs"),
            page_size: rustix::param::page_size(),
        }
    }
}

fn parameter(host: &Host, name: &str) -> Option<(String, String)> {
    let path = format!("/proc/sys/{}", name.replace('.', "/"));
    let value = fs::read_to_string(host.path(path)).ok()?;
    Some((name.to_owned(), value.trim().to_owned()))
}

fn boot_file(host: &Host, path: &str) -> Option<BootFile> {
    let content = text(host, path);
    let lines = content.lines().filter(|line| !line.trim().starts_with('#'));
    let lines = lines.map(|line| cgroup_words(line).join(" ")).filter(|words| !words.is_empty());
    host.path(path).exists().then(|| BootFile { path: path.to_owned(), lines: lines.take(LINES).collect() })
}

/// The words of a line that matter for cgroups. The rest may be private.
fn cgroup_words(line: &str) -> Vec<String> {
    those(line.split_whitespace(), |word| ABOUT_CGROUPS.iter().any(|part| word.contains(part)))
}

/// The program that `iptables` finally links to, as a path on the host.
fn iptables(host: &Host) -> Option<String> {
    let mut path = ["/usr/sbin/iptables", "/sbin/iptables"]
        .map(str::to_owned)
        .into_iter()
        .find(|path| host.path(path).symlink_metadata().is_ok())?;
    // More links would be a circle.
    for _ in 0..8 {
        let Ok(target) = fs::read_link(host.path(&path)) else { break };
        let target = target.to_string_lossy();
        path = match target.starts_with('/') {
            true => target.into_owned(),
            false => format!("{}/{target}", path.rsplit_once('/').map_or("", |(folder, _)| folder)),
        };
    }
    Some(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::host::tests::host;

    #[test]
    fn a_board_is_read() {
        let (_empty, bare) = host(&[]);
        let (_root, host) = host(&[
            ("/proc/sys/kernel/osrelease", "6.6.31+rpt-rpi-v8\n"),
            ("/boot/config-6.6.31+rpt-rpi-v8", "CONFIG_VETH=m\n"),
            ("/lib/modules/6.6.31+rpt-rpi-v8/modules.dep", ""),
            ("/sys/module/vxlan/initstate", "live\n"),
            ("/proc/sys/net/ipv4/ip_forward", "1\n"),
            ("/proc/cmdline", "console=tty1 wifi_key=secret cgroup_disable=memory root=/dev/sda\n"),
            ("/proc/device-tree/model", "Raspberry Pi 4 Model B Rev 1.4\0"),
            ("/boot/firmware/cmdline.txt", "console=tty1 secret=x cgroup_enable=memory rootwait\n"),
            ("/boot/cmdline.txt", "DO NOT EDIT THIS FILE\n"),
            ("/sbin/apparmor_parser", ""),
        ]);
        let options = ["VXLAN", "VETH", "NAMESPACES"].map(str::to_owned);
        let read = Kernel::read(&host, &options);
        let boot_file = |path: &str, lines: &[&str]| BootFile {
            path: path.to_owned(),
            lines: lines.iter().map(|line| (*line).to_owned()).collect(),
        };
        let wanted = Kernel {
            configuration: Some("/boot/config-6.6.31+rpt-rpi-v8".to_owned()),
            modules_installed: true,
            loaded: BTreeSet::from(["vxlan".to_owned()]),
            parameters: BTreeMap::from([("net.ipv4.ip_forward".to_owned(), "1".to_owned())]),
            command_line: vec!["cgroup_disable=memory".to_owned()],
            model: Some("Raspberry Pi 4 Model B Rev 1.4".to_owned()),
            boot_files: vec![
                boot_file("/boot/firmware/cmdline.txt", &["cgroup_enable=memory"]),
                boot_file("/boot/cmdline.txt", &[]),
            ],
            iptables: None,
            apparmor_parser: true,
            zfs: false,
            page_size: rustix::param::page_size(),
        };
        assert_eq!(read, wanted);
        assert_eq!(
            Kernel::read(&bare, &options),
            Kernel { page_size: rustix::param::page_size(), ..Kernel::default() }
        );
    }

    #[test]
    fn the_links_of_iptables_are_followed_on_the_host() {
        let (root, host) = host(&[("/usr/sbin/xtables-nft-multi", ""), ("/etc/alternatives/x", "")]);
        let link = |target: &str, at: &str| symlink(target, root.path().join(at)).unwrap();
        link("/etc/alternatives/iptables", "usr/sbin/iptables");
        link("/usr/sbin/iptables-nft", "etc/alternatives/iptables");
        link("xtables-nft-multi", "usr/sbin/iptables-nft");
        assert_eq!(iptables(&host).as_deref(), Some("/usr/sbin/xtables-nft-multi"));
        fs::remove_file(root.path().join("usr/sbin/iptables-nft")).unwrap();
        link("iptables-nft", "usr/sbin/iptables-nft");
        assert!(iptables(&host).is_some(), "a circle ends");
    }
}
