//! The short answer of an audit: whether each node can run Docker, be in the swarm, and serve and mount NFS.

use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Severity};

use crate::Report;

/// Something that a node may have to do.
#[derive(Debug)]
pub struct Job {
    /// The heading of its column.
    pub title: &'static str,
    /// The checks whose errors keep a node from it.
    checks: &'static [&'static [&'static str]],
    /// A check that has no verdict for a node that does not need this job.
    needed_by: Option<&'static str>,
}

const DOCKER: &[&str] = &[
    "system",
    "architecture",
    "disk-space",
    "hardware",
    "packages-state",
    "apt-sources",
    "cgroup",
    "kernel-necessary",
    "kernel-storage",
    "iptables",
    "apparmor",
    "engine",
    "engine-packages",
    "engine-faults",
    "engine-options",
    "engine-networks",
    "engine-pools",
    "engine-firewall",
    "storage-driver",
    "storage-place",
];

const SWARM: &[&str] = &[
    "clock",
    "unique-address",
    "engine-id",
    "kernel-swarm",
    "kernel-overlay",
    "kernel-forwarding",
    "addresses",
    "ports",
    "port-holders",
    "mtu",
    "ip-forwarding",
    "network-manager",
    "swarm",
    "swarm-managers",
    "swarm-ingress",
    "swarm-node",
    "swarm-address",
    "swarm-settings",
    "overlay-ipv6",
    "swarm-pool",
    "swarm-lock",
    "swarm-certificate",
    "swarm-root",
];

const NFS_SERVER: &[&str] = &[
    "kernel-nfs-server",
    "nfs-server",
    "nfs-exports",
    "nfs-export-files",
    "nfs-root",
    "nfs-directories",
    "nfs-file-systems",
];

const NFS_CLIENT: &[&str] = &["kernel-nfs-client", "nfs-mounts", "nfs-used", "nfs-answers"];

/// The columns of the answer.
pub const JOBS: [Job; 4] = [
    Job { title: "Docker", checks: &[DOCKER], needed_by: None },
    Job { title: "swarm", checks: &[DOCKER, SWARM], needed_by: None },
    Job { title: "NFS server", checks: &[NFS_SERVER], needed_by: Some(NFS_SERVER[0]) },
    Job { title: "NFS client", checks: &[NFS_CLIENT], needed_by: Some(NFS_CLIENT[0]) },
];

/// Whether a node can do a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readiness {
    /// No error is in the way. `skep up` may still have to set it up.
    Ready,
    /// An error is in the way.
    NotReady,
    /// The node was not read, or a check could not be made.
    Unknown,
    /// The inventory does not give the node this job.
    NotNeeded,
}

impl Job {
    /// Whether this node can do it.
    pub fn readiness(&self, node: &NodeName, report: &Report) -> Readiness {
        if report.unreachable.contains_key(node) {
            return Readiness::Unknown;
        }
        let concerns = |finding: &&Finding| {
            let is_about_node = finding.nodes.is_empty() || finding.nodes.contains(node);
            is_about_node && self.checks.iter().any(|ids| ids.contains(&finding.check.as_str()))
        };
        let verdicts = Vec::from_iter(report.verdicts.iter().filter(concerns));
        let has = |severity| verdicts.iter().any(|finding| finding.severity == severity);
        if has(Severity::Error) {
            return Readiness::NotReady;
        }
        if self.needed_by.is_some_and(|id| verdicts.iter().all(|finding| finding.check != id)) {
            return Readiness::NotNeeded;
        }
        if has(Severity::Unknown) || verdicts.is_empty() { Readiness::Unknown } else { Readiness::Ready }
    }
}

#[cfg(test)]
mod tests {
    use super::Readiness::{NotNeeded, NotReady, Ready};
    use super::*;

    #[test]
    fn each_id_is_a_check() {
        for id in JOBS.iter().flat_map(|job| job.checks.concat()) {
            assert!(crate::check(id).is_some(), "{id}");
        }
    }

    #[test]
    fn an_error_counts_for_its_nodes_and_its_jobs() {
        let verdict = |check: &str, severity, node: &str| Finding {
            check: check.to_owned(),
            ..Finding::rated(severity, "").about([node.into()])
        };
        let verdicts = vec![
            verdict("engine", Severity::Error, "n1"),
            verdict("engine", Severity::Warning, "n2"),
            verdict("ports", Severity::Error, "n2"),
            verdict("kernel-nfs-client", Severity::Ok, "n2"),
        ];
        let report = Report::new("home".to_owned(), Vec::new(), verdicts);
        let row = |node: &str| JOBS.map(|job| job.readiness(&node.into(), &report));
        assert_eq!(row("n1"), [NotReady, NotReady, NotNeeded, NotNeeded]);
        assert_eq!(row("n2"), [Ready, NotReady, NotNeeded, Ready]);
    }
}
