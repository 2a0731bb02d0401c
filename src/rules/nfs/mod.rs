//! Rules for shares.

pub(crate) mod access;
pub(crate) mod containers;
pub(crate) mod directories;
pub(crate) mod export;
pub(crate) mod file_systems;
pub(crate) mod files;
pub(crate) mod root;

use super::{InspectedHost, kernel};
use crate::cluster::{Finding, Severity};
use crate::facts::inspection::nfs::Nfs;
use crate::host::Fault;
use crate::inventory::model::{Share, ShareMount};
use crate::inventory::sharing;
use crate::resource::{Key, Observed, exports as resource, mount};

/// The remedy for what `skep up` will do.
pub(crate) const SKEP_UP: &str = "skep up";

impl<'a> InspectedHost<'a> {
    pub(crate) fn nfs(&self) -> &'a Nfs {
        &self.inspection.nfs
    }

    /// The exports of the host, as plans see them.
    pub(crate) fn exports(&self) -> Result<&'a resource::Observed, Finding> {
        match self.host.observed.get(&Key::Exports(resource::FILE.into())) {
            Some(Ok(Observed::Exports(observed))) => Ok(observed),
            Some(Err(fault)) => Err(unseen(fault)),
            _ => Err(Finding::unknown("the host's exports are unknown")),
        }
    }

    /// A mount, as plans see it. `None` if it could not be read.
    pub(crate) fn mount(&self, mount: &ShareMount) -> Option<&'a mount::Observed> {
        match self.host.observed.get(&Key::Mount(mount.at.clone())) {
            Some(Ok(Observed::Mount(observed))) => Some(observed),
            _ => None,
        }
    }

    /// Whether the node needs one of these options and its kernel lacks it. A check of the kernel reports that.
    pub(crate) fn kernel_lacks(&self, options: [&str; 2]) -> bool {
        kernel::missing_nfs(self.inventory, self.node, self.facts())
            .iter()
            .any(|lacking| options.contains(lacking))
    }

    pub(crate) fn kernel_cannot_serve(&self) -> bool {
        self.kernel_lacks(kernel::NFS_SERVER)
    }

    pub(crate) fn kernel_cannot_mount(&self) -> bool {
        self.kernel_lacks(kernel::NFS_CLIENT)
    }

    /// Whether the host is a file server, according to the inventory or because it runs an NFS server.
    pub(crate) fn is_server(&self) -> bool {
        let nfs = self.nfs();
        self.serves().next().is_some()
            || nfs.threads.is_some_and(|threads| threads > 0)
            || nfs.etab.as_deref().is_some_and(|etab| !etab.trim().is_empty())
    }

    /// A share's place in the inventory: `cluster.yml:12, share shared`.
    pub(crate) fn at(&self, share: &Share) -> String {
        format!("{}:{}, share {}", self.inventory.path.display(), share.place.line, share.name)
    }

    /// The mounts that the inventory wants on this node.
    pub(crate) fn mounting(&self) -> impl Iterator<Item = (&'a Share, &'a ShareMount)> {
        sharing::mounts(self.inventory, &self.node.name).filter(|(share, _)| !share.is_smb())
    }
}

pub(crate) fn unseen(fault: &Fault) -> Finding {
    Finding::unknown(fault.to_string()).remedy(fault.help.clone().unwrap_or_default())
}

/// The findings, or `ok` if there are none.
pub(crate) fn or_ok(findings: Vec<Finding>, ok: impl FnOnce() -> Finding) -> Vec<Finding> {
    if findings.is_empty() { vec![ok()] } else { findings }
}

/// Why the shares of a node cannot be exported.
pub(crate) fn not_exportable(subject: &InspectedHost<'_>) -> Vec<Finding> {
    errors([directories::misplaced(subject), file_systems::unfit(subject)].concat())
}

/// What will not work, or puts data in danger. Who may use the exports is only judged if they are about to change, so
/// that not every plan repeats it.
pub(crate) fn dangers(subject: &InspectedHost<'_>, exports_change: bool) -> Vec<Finding> {
    let mut found = [root::judge(subject), containers::judge(subject)].concat();
    match (subject.is_server(), exports_change) {
        (false, _) => errors(found),
        (true, false) => errors([found, not_exportable(subject), directories::moved(subject)].concat()),
        (true, true) => {
            found.extend([directories::judge(subject), access::judge(subject)].concat());
            [errors(found), directories::of_others(subject)].concat()
        }
    }
}

/// Containers that use an old mount of a share, or the directory below its mount point.
pub(crate) fn stale_mounts(subject: &InspectedHost<'_>) -> Vec<Finding> {
    errors(containers::judge(subject))
}

fn errors(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.retain(|finding| finding.severity == Severity::Error);
    findings
}
