//! NFS: what the kernel needs to serve and to mount the inventory's shares.

use super::group::judge;
use super::item::Item;
use super::target::Target;
use crate::audit::{Check, Family};
use crate::cluster::Finding;
use crate::rules::kernel::{NFS_CLIENT, NFS_SERVER};

pub(in crate::audit) const SERVER: Check = Check {
    id: "kernel-nfs-server",
    family: Family::Kernel,
    title: "serving NFS",
    explanation: "\
A node that serves a share of the inventory needs the kernel's NFS server (NFSD, NFSD_V4, SUNRPC). Each \
missing option is an error, and `skep up` does not set up NFS there. Other nodes are not checked. Whether \
the server supports the NFS versions of its clients is a check of its own (nfs-server). The check reads the \
same files as kernel-necessary.",
    examine: |case| case.each(|subject| server(&Target::of(subject))),
};

pub(in crate::audit) const CLIENT: Check = Check {
    id: "kernel-nfs-client",
    family: Family::Kernel,
    title: "mounting NFS",
    explanation: "\
A node that mounts a share of the inventory needs the kernel's NFS client (NFS_FS, NFS_V4, SUNRPC) and the \
NFS version of the mount: NFS_V4_2 for `vers=4.2`, which skep uses unless the inventory names another \
version. Each missing option is an error, and `skep up` does not set up NFS there. Other nodes are not \
checked. The check reads the same files as kernel-necessary.",
    examine: |case| case.each(|subject| client(&Target::of(subject))),
};

/// Judges a node that serves shares. Returns nothing for other nodes.
pub(super) fn server(target: &Target<'_>) -> Vec<Finding> {
    if !target.serves {
        return Vec::new();
    }
    let named = NFS_SERVER.into_iter().chain(["SUNRPC"]);
    let items: Vec<_> = named.map(|option| Item::must(option, "shares cannot be served")).collect();
    judge(target, &items, None)
}

/// Judges a node that mounts shares. Returns nothing for other nodes.
pub(super) fn client(target: &Target<'_>) -> Vec<Finding> {
    const LOST: &str = "shares cannot be mounted";
    let Some(versions) = &target.mounted else { return Vec::new() };
    let needed = NFS_CLIENT.into_iter().chain(["SUNRPC"]).map(|option| Item::must(option, LOST));
    let mut items: Vec<_> = needed.collect();
    let by = |wanted: &dyn Fn(&str) -> bool| versions.iter().any(|version| wanted(version));
    if by(&|version| matches!(version, "4.1" | "4.2")) {
        // From Linux 7.0 on, NFS_V4_1 is part of NFS_V4. Before that, a kernel with NFS_V4_2 always has it.
        items.push(Item::must("NFS_V4_1", LOST).until(7, 0).or(&["NFS_V4_2"]));
    }
    if by(&|version| version == "4.2") {
        items.push(Item::must("NFS_V4_2", LOST));
    }
    judge(target, &items, None)
}
