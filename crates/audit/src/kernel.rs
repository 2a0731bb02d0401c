//! The kernel: whether its configuration has what Docker, a swarm and NFS need, and its cgroups, iptables and
//! parameters at run time.
//!
//! [`table`] lists the options that are needed, in groups. Each group is one check. The same checks judge a running
//! host and a configuration file ([`file`]).

pub(super) mod apparmor;
mod boot;
pub(super) mod cgroup;
pub(super) mod configuration;
mod file;
mod group;
pub(super) mod groups;
pub(super) mod iptables;
mod item;

pub(super) mod parameters;
mod remedy;
mod table;
mod target;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

pub use file::{ConfigError, judge_file};

/// The options of a kernel's configuration that the checks read, without `CONFIG_`.
pub fn options() -> Vec<String> {
    let items = groups::GROUPS.iter().flat_map(|(_, items)| *items);
    let items = items.flat_map(|item| [item.option].into_iter().chain(item.instead.iter().copied()));
    let names: BTreeSet<&str> = items.chain(table::OF_IPTABLES.iter().copied()).collect();
    names.into_iter().map(str::to_owned).collect()
}
