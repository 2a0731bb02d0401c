//! `skep audit --deep`: which user the agents write to the shares as, and what they report.

use std::collections::BTreeMap;
use std::path::PathBuf;

use skep_agent::facts::Inspection;
use skep_agent::resource::exports::options::{effective, is_on};
use skep_agent::wire::exercise::Exercised;
use skep_inventory::model::{Node, NodeName, Share, ShareMount};
use skep_plan::cluster::{ClusterView, Finding, Host, Severity};
use skep_plan::rules::InspectedHost;

use crate::nfs::used;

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

/// The errors among these results. The hosts need no inspection for that.
pub fn errors(view: &ClusterView<'_>, deep: &Deep) -> Vec<Finding> {
    let inspection = &Inspection::default();
    let of_node = |(node, host): (&Node, &Host)| {
        let found = used::of_node(&InspectedHost { inventory: view.inventory, node, host, inspection }, deep);
        let name = node.name.clone();
        let errors = found.into_iter().filter(|finding| finding.severity == Severity::Error);
        errors.map(move |error| Finding {
            message: format!("{name}: {}", error.message),
            ..error.about([name.clone()])
        })
    };
    view.seen().flat_map(of_node).collect()
}
