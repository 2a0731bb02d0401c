//! The short answer of an audit: whether each node can run Docker, be in the swarm, and serve and mount NFS.

use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Severity};

use crate::Report;
use crate::open_steps::OPEN_STEPS;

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
    "packages-held",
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
    OPEN_STEPS.id,
    "clock",
    "hostname",
    "machine-id",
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

/// A member needs all that Docker needs.
pub(crate) const SWARM_JOB: Job = Job { title: "swarm", checks: &[DOCKER, SWARM], needed_by: None };

/// The columns of the answer.
pub const JOBS: [Job; 4] = [
    Job { title: "Docker", checks: &[DOCKER], needed_by: None },
    SWARM_JOB,
    Job { title: "NFS server", checks: &[NFS_SERVER], needed_by: Some(NFS_SERVER[0]) },
    Job { title: "NFS client", checks: &[NFS_CLIENT], needed_by: Some(NFS_CLIENT[0]) },
];

/// Whether a node can do a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readiness {
    /// No error is in the way, of the audit or of the plan. `skep up` may still have to set it up.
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
        if self.errors(node, &report.verdicts).next().is_some() {
            return Readiness::NotReady;
        }
        let own = Vec::from_iter(self.verdicts(node, &report.verdicts));
        if self.needed_by.is_some_and(|id| own.iter().all(|finding| finding.check != id)) {
            return Readiness::NotNeeded;
        }
        // An error that only the plan has for this node may be about any job.
        let of_plan =
            report.verdicts.iter().filter(|it| it.check == OPEN_STEPS.id && it.nodes.contains(node));
        let has =
            |severity| own.iter().copied().chain(of_plan.clone()).any(|finding| finding.severity == severity);
        if has(Severity::Error) {
            return Readiness::NotReady;
        }
        if has(Severity::Unknown) || own.is_empty() { Readiness::Unknown } else { Readiness::Ready }
    }

    /// The errors of its own checks that keep a node from this job.
    pub(crate) fn errors<'v>(
        &'v self,
        node: &'v NodeName,
        all: &'v [Finding],
    ) -> impl Iterator<Item = &'v Finding> {
        self.verdicts(node, all).filter(|finding| finding.severity == Severity::Error)
    }

    fn verdicts<'v>(&'v self, node: &'v NodeName, all: &'v [Finding]) -> impl Iterator<Item = &'v Finding> {
        all.iter().filter(move |finding| {
            let is_about_node = finding.nodes.is_empty() || finding.nodes.contains(node);
            is_about_node && self.checks.iter().any(|ids| ids.contains(&finding.check.as_str()))
        })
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
