//! `skep audit --deep`: which user the agents write to the shares as, and what they report.

use std::collections::BTreeMap;
use std::path::PathBuf;

use skep_agent::facts::Inspection;
use skep_agent::resource::exports::options::{effective, is_on};
use skep_agent::wire::exercise::Exercised;
use skep_inventory::model::{NodeName, Share, ShareMount};
use skep_plan::cluster::{ClusterView, Finding, Severity};
use skep_plan::rules::InspectedHost;

use crate::nfs::used::{self, Obstacle, Outcome};

/// ID of a user that exists on no host, so that its files belong to no other user. Agents also write as this user if the
/// server maps all users to one (`all_squash`).
pub(super) const STRANGER: u32 = 64_999;

/// The result of writing to each share on each node, by mount point. An error says why this could not be tried.
pub type Deep = BTreeMap<(NodeName, PathBuf), Result<Vec<Exercised>, String>>;

/// The users as which to write to a share: none if it is read-only, and also [`STRANGER`] if its server maps all users
/// to one.
pub fn users(share: &Share, mount: &ShareMount) -> Vec<u32> {
    let export = effective(&share.options);
    let writes = is_on(&export, "rw") && !mount.options.iter().any(|option| option == "ro");
    match (writes, is_on(&export, "all_squash")) {
        (false, _) => vec![],
        (true, false) => vec![0],
        (true, true) => vec![0, STRANGER],
    }
}

/// What keeps users from the shares, by these results. The hosts need no inspection for that. A folder that denies a write is
/// only a warning, because services may write to the folders in it.
pub fn failures(view: &ClusterView<'_>, deep: &Deep) -> Vec<Finding> {
    let inspection = &Inspection::default();
    let mut failures = Vec::new();
    for (node, host) in view.seen() {
        let subject = InspectedHost { inventory: view.inventory, node, host, inspection };
        for Outcome { finding, obstacle } in used::of_node(view, &subject, deep) {
            if finding.severity == Severity::Error {
                let severity =
                    if obstacle == Some(Obstacle::Denied) { Severity::Warning } else { Severity::Error };
                failures.push(finding.about([node.name.clone()]).counted_as(severity));
            }
        }
    }
    failures
}
