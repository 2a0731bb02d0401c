//! Reads the options of NFS volumes, which Docker passes to the kernel as they are.

use std::net::IpAddr;

/// What only mount(8) and systemd understand. The kernel refuses it.
const NOT_FOR_THE_KERNEL: [&str; 7] = ["_netdev", "nofail", "noauto", "auto", "user", "users", "defaults"];

/// The single options.
pub fn options(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(',').filter(|option| !option.is_empty())
}

/// The address of the server; the last one counts.
pub fn address(text: &str) -> Option<&str> {
    options(text).rev().find_map(|option| option.strip_prefix("addr="))
}

/// Whether it is an IP address. A link-local one may name its interface: `fe80::1%eth0`.
pub fn is_ip(address: &str) -> bool {
    address.split('%').next().is_some_and(|address| address.parse::<IpAddr>().is_ok())
}

/// The version that a volume asks for; the last one counts.
pub fn version(text: &str) -> Option<&str> {
    options(text).rev().find_map(version_of)
}

/// `4.2` of `vers=4.2`, `nfsvers=4.2` or `v4.2`, as in nfs(5).
pub fn version_of(option: &str) -> Option<&str> {
    let mut versions = ["vers=", "nfsvers=", "v"].into_iter().filter_map(|name| option.strip_prefix(name));
    versions.find(|version| version.starts_with(|c: char| c.is_ascii_digit()))
}

/// Whether this is version 3.
pub fn is_3(version: &str) -> bool {
    version.starts_with('3')
}

/// Whether an option is for mount(8) or systemd, so that the kernel refuses it.
pub fn is_for_mount(option: &str) -> bool {
    NOT_FOR_THE_KERNEL.contains(&option) || option.starts_with("x-")
}
