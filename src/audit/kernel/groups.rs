//! Checks that judge a group of options each.

use super::group::{self, Group};
use super::item::{Item, Need};
use super::table;
use super::target::Target;
use crate::audit::{Check, Family};
use crate::cluster::Finding;

pub(super) const NECESSARY_OPTIONS: Group = Group { items: table::NECESSARY, otherwise: None };
pub(super) const OPTIONAL_OPTIONS: Group = Group { items: table::OPTIONAL, otherwise: None };
pub(super) const SWARM_OPTIONS: Group =
    Group { items: table::SWARM, otherwise: Some(crate::rules::kernel::WITHOUT_IP_VS) };
pub(super) const OVERLAY_OPTIONS: Group = Group { items: table::OVERLAY, otherwise: None };
pub(super) const ENCRYPTED_OPTIONS: Group = Group { items: table::ENCRYPTED, otherwise: None };
pub(super) const IPVLAN_OPTIONS: Group = Group { items: table::IPVLAN, otherwise: None };
pub(super) const MACVLAN_OPTIONS: Group = Group { items: table::MACVLAN, otherwise: None };
pub(super) const HELPER_OPTIONS: Group = Group { items: table::HELPERS, otherwise: None };
pub(super) const STORAGE_OPTIONS: Group = Group { items: table::STORAGE, otherwise: None };

pub(in crate::audit) const NECESSARY: Check = Check {
    id: "kernel-necessary",
    family: Family::Kernel,
    title: "what containers need",
    explanation: "\
Containers need these options of the kernel's configuration, which moby's contrib/check-config.sh calls \
generally necessary: namespaces, cgroups, bridges, packet filters, message queues. The check reads \
/proc/config.gz, else /boot/config-RELEASE, else what is in use according to /proc and /sys. A module counts \
if it is installed for the running kernel. A missing option is an error. Without MEMCG and CPUSETS the \
engine runs, but limits have no effect: a warning. The old tables of iptables (IP_NF_FILTER and similar) may \
be missing if nftables replaces them (NF_TABLES, NFT_COMPAT). An option that only the other version of \
cgroups uses is at most a note. To fix it, install the package with the missing modules, or another kernel. \
docs/audit.md lists all differences from the script.",
    examine: |case| case.each(|subject| necessary(&Target::of(subject))),
};

pub(in crate::audit) const OPTIONAL: Check = Check {
    id: "kernel-optional",
    family: Family::Kernel,
    title: "what containers may use",
    explanation: "\
Containers may use these options, which moby's contrib/check-config.sh calls optional. The options that \
every swarm needs are a check of their own (kernel-swarm). The check reads the same files as \
kernel-necessary. It is a warning if SECCOMP, SECCOMP_FILTER, CGROUP_PIDS or CFS_BANDWIDTH is missing, \
because many people rely on them. For example, a service with a processor limit does not start on a kernel \
without CFS_BANDWIDTH. Every other missing option is a note that says what does not work.",
    examine: |case| case.each(|subject| optional(&Target::of(subject))),
};

pub(in crate::audit) const SWARM: Check = Check {
    id: "kernel-swarm",
    family: Family::Kernel,
    title: "virtual IPs and the routing mesh",
    explanation: "\
A swarm gives each service a virtual address, and opens each published port on every node. Both need IPVS in \
the kernel (IP_VS, IP_VS_NFCT, IP_VS_PROTO_TCP, IP_VS_PROTO_UDP, IP_VS_RR, NETFILTER_XT_MATCH_IPVS) and \
redirections (IP_NF_TARGET_REDIRECT, or its replacement in nftables). moby's contrib/check-config.sh calls \
these options optional, because an engine without a swarm does not need them. Here each missing option is an \
error. Without them tasks start, but cannot be reached. The check reads the same files as kernel-necessary. \
To fix it, install a kernel that has the options, or use services with `endpoint_mode: dnsrr` and ports in \
`mode: host`, which do not need them.",
    examine: |case| case.each(|subject| swarm(&Target::of(subject))),
};

pub(in crate::audit) const OVERLAY: Check = Check {
    id: "kernel-overlay",
    family: Family::Kernel,
    title: "overlay networks",
    explanation: "\
Overlay networks, including the ingress network of every swarm, use VXLAN: a kernel without it is an error. \
On boards, Ubuntu has VXLAN in a separate package (linux-modules-extra). moby's contrib/check-config.sh also \
asks for BRIDGE_VLAN_FILTERING, but no current engine uses it on Linux: a note. The check reads the same \
files as kernel-necessary.",
    examine: |case| case.each(|subject| overlay(&Target::of(subject))),
};

pub(in crate::audit) const ENCRYPTED: Check = Check {
    id: "kernel-overlay-encrypted",
    family: Family::Kernel,
    title: "encrypted overlay networks",
    explanation: "\
Overlay networks with `--opt encrypted` send their packets in IPsec's ESP. The kernel needs INET_ESP, XFRM, \
AES-GCM and, to find the packets, NETFILTER_XT_MATCH_BPF. A missing option is only a note, because the \
inventory does not say whether there will be such networks. On a node without these options, the tasks of \
such a network do not start. The check reads the same files as kernel-necessary. IP protocol 50 must also \
pass between the nodes.",
    examine: |case| case.each(|subject| encrypted(&Target::of(subject))),
};

pub(in crate::audit) const IPVLAN: Check = Check {
    id: "kernel-ipvlan",
    family: Family::Kernel,
    title: "networks with the driver ipvlan",
    explanation: "\
Networks with the driver `ipvlan` need the option IPVLAN. A missing option is only a note, because a swarm \
has such networks only if you create them. The check reads the same files as kernel-necessary.",
    examine: |case| case.each(|subject| ipvlan(&Target::of(subject))),
};

pub(in crate::audit) const MACVLAN: Check = Check {
    id: "kernel-macvlan",
    family: Family::Kernel,
    title: "networks with the driver macvlan",
    explanation: "\
Networks with the driver `macvlan` need the option MACVLAN, and those without a parent interface need DUMMY. \
A missing option is only a note, because a swarm has such networks only if you create them. The check reads \
the same files as kernel-necessary.",
    examine: |case| case.each(|subject| macvlan(&Target::of(subject))),
};

pub(in crate::audit) const HELPERS: Check = Check {
    id: "kernel-ftp-tftp",
    family: Family::Kernel,
    title: "FTP and TFTP from containers",
    explanation: "\
FTP and TFTP clients in containers can be reached through address translation only with the kernel's helpers \
for these protocols (NF_NAT_FTP, NF_CONNTRACK_FTP, and the same for TFTP). A missing helper is only a note, \
because few people need it. The check reads the same files as kernel-necessary.",
    examine: |case| case.each(|subject| helpers(&Target::of(subject))),
};

pub(in crate::audit) const STORAGE: Check = Check {
    id: "kernel-storage",
    family: Family::Kernel,
    title: "storage drivers",
    explanation: "\
The engine's images consist of layers. The storage driver overlay2 combines them with OVERLAY_FS; btrfs and \
zfs have their own ways. Without any of them the engine uses `vfs`, which copies each layer as a whole and \
fills the disk: an error. If the kernel has only btrfs or zfs, /var/lib/docker must be on such a file \
system: a warning. The check reads the same files as kernel-necessary, and /dev/zfs for zfs, which is not \
part of Linux.",
    examine: |case| case.each(|subject| storage(&Target::of(subject))),
};

pub(super) fn necessary(target: &Target<'_>) -> Vec<Finding> {
    NECESSARY_OPTIONS.judge(target)
}

pub(super) fn optional(target: &Target<'_>) -> Vec<Finding> {
    OPTIONAL_OPTIONS.judge(target)
}

pub(super) fn swarm(target: &Target<'_>) -> Vec<Finding> {
    SWARM_OPTIONS.judge(target)
}

pub(super) fn overlay(target: &Target<'_>) -> Vec<Finding> {
    OVERLAY_OPTIONS.judge(target)
}

pub(super) fn encrypted(target: &Target<'_>) -> Vec<Finding> {
    ENCRYPTED_OPTIONS.judge(target)
}

pub(super) fn ipvlan(target: &Target<'_>) -> Vec<Finding> {
    IPVLAN_OPTIONS.judge(target)
}

pub(super) fn macvlan(target: &Target<'_>) -> Vec<Finding> {
    MACVLAN_OPTIONS.judge(target)
}

pub(super) fn helpers(target: &Target<'_>) -> Vec<Finding> {
    HELPER_OPTIONS.judge(target)
}

/// One storage driver is enough. Which one the engine uses is another check.
pub(super) fn storage(target: &Target<'_>) -> Vec<Finding> {
    let another = target.has("BTRFS_FS") || target.running.is_some_and(|running| running.kernel.zfs);
    let need = |item: &Item| match item.need {
        Need::Must if another => Need::Should,
        // With overlay2, btrfs is not needed. Without overlay2, the verdict about that is enough.
        Need::May => Need::Unneeded,
        need => need,
    };
    let items: Vec<_> = table::STORAGE.iter().map(|item| Item { need: need(item), ..*item }).collect();
    group::judge(target, &items, None)
}
