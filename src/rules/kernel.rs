//! Kernels that lack what a swarm or its shares need.

use std::collections::BTreeMap;

use crate::cluster::{Finding, Host, View};
use crate::facts::kernel_options::built_without;
use crate::facts::{Facts, Support};
use crate::inventory::model::{Inventory, Node, NodeName};
use crate::inventory::sharing::{mounts, served};
use crate::words::list;

/// What a kernel without IPVS costs.
pub(crate) const NO_IP_VS: &str = "virtual IPs of services and the routing mesh do not work";

/// What a kernel without VXLAN costs.
pub(crate) const NO_VXLAN: &str = "no overlay networks";

/// How to make a swarm's services reachable on a kernel without IPVS.
pub(crate) const WITHOUT_IP_VS: &str = "use `endpoint_mode: dnsrr` and ports in `mode: host`";

/// Kernel options that a node needs to mount shares.
pub(crate) const NFS_CLIENT: [&str; 2] = ["NFS_FS", "NFS_V4"];

/// Kernel options that a node needs to serve shares.
pub(crate) const NFS_SERVER: [&str; 2] = ["NFSD", "NFSD_V4"];

/// The kernel options that the inventory's shares need on this node and its kernel lacks.
pub(crate) fn missing_nfs(inventory: &Inventory, node: &Node, facts: &Facts) -> Vec<&'static str> {
    let client = mounts(inventory, &node.name).any(|(share, _)| !share.is_smb());
    let server = served(inventory, &node.name).next().is_some();
    let needed = NFS_CLIENT
        .map(|option| (option, client))
        .into_iter()
        .chain(NFS_SERVER.map(|option| (option, server)));
    let lacks = |option: &str| {
        matches!(facts.kernel.options.get(option), Some(Support::Missing | Support::ModuleMissing))
    };
    needed.filter(|(option, needed)| *needed && lacks(option)).map(|(option, _)| option).collect()
}

/// Reports nodes whose kernel lacks options for the NFS shares in the inventory.
pub(crate) fn nfs_problems(view: &View<'_>) -> Vec<Finding> {
    lacking(
        view,
        |node, host| missing_nfs(view.inventory, node, &host.facts),
        |nodes, options| {
            Finding::new(
                &nodes,
                format!(
                    "the kernel of {} lacks {}: skep does not set up NFS there",
                    list(&nodes),
                    list(&options)
                ),
                "boot a kernel with NFS (Debian's and Armbian's have it), or remove the node from `shares`",
            )
        },
    )
}

/// Warns of features of a swarm that the nodes' kernels do not support.
pub(crate) fn warnings(view: &View<'_>) -> Vec<Finding> {
    let about = |option: &'static str, lost: &str, help: &str| {
        let missing = |host: &Host| {
            matches!(host.facts.kernel.options.get(option), Some(Support::Missing | Support::ModuleMissing))
        };
        let lacks = |_: &Node, host: &Host| if missing(host) { vec![option] } else { Vec::new() };
        lacking(view, lacks, |nodes, options| {
            Finding::new(
                &nodes,
                format!("the kernel of {} lacks {}: {lost}", list(&nodes), list(&options)),
                help,
            )
        })
    };
    let vxlan = about("VXLAN", NO_VXLAN, "boot a kernel that has it");
    let ip_vs = about("IP_VS", NO_IP_VS, &format!("boot a kernel that has it, or {WITHOUT_IP_VS}"));
    let controllers = lacking(
        view,
        |_, host| options_lacking(host),
        |nodes, options| {
            Finding::new(
                &nodes,
                format!(
                    "the kernel of {} lacks {}: limits of containers do not work there, and no boot setting \
                 changes that",
                    list(&nodes),
                    list(&options)
                ),
                "boot another kernel; `skep audit` names its package",
            )
        },
    );
    [vxlan, ip_vs, controllers].concat()
}

/// One finding for all nodes whose kernels lack the same options.
fn lacking(
    view: &View<'_>,
    missing: impl Fn(&Node, &Host) -> Vec<&'static str>,
    finding: impl Fn(Vec<NodeName>, Vec<String>) -> Finding,
) -> Vec<Finding> {
    let mut groups: BTreeMap<Vec<&str>, Vec<NodeName>> = BTreeMap::new();
    for (node, host) in view.seen() {
        groups.entry(missing(node, host)).or_default().push(node.name.clone());
    }
    groups.remove(&Vec::new());
    let configured = |options: Vec<&str>| options.iter().map(|option| format!("CONFIG_{option}")).collect();
    groups.into_iter().map(|(options, nodes)| finding(nodes, configured(options))).collect()
}

/// The options that a host's kernel was built without, for each controller that it lacks. No boot setting can enable
/// these controllers.
fn options_lacking(host: &Host) -> Vec<&'static str> {
    let Some(observed) = host.boot() else {
        return Vec::new();
    };
    observed.missing.iter().filter_map(|name| built_without(&host.facts.kernel.options, name)).collect()
}
