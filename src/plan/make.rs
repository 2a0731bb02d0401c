//! Makes the plan.

use std::collections::BTreeMap;

use super::draft::{Draft, keep_to_limit};
use super::engine::obstacles;
use super::host;
use super::{
    architecture, clones, desire, first_login, hooks, in_turn, moved, pools, reboot, shares, underlay,
    validate,
};
use crate::cluster::twins::Identity;
use crate::cluster::{Finding, Host, View};
use crate::facts::Support;
use crate::inventory::model::{Node, NodeName};
use crate::plan::swarm::{old_inventory, steps};
use crate::plan::{Action, PhaseName, Plan, Step};
use crate::resource::Change;
use crate::resource::daemon::relocation::{OLD, Relocation};
use crate::words::list;

/// What makes a plan, in this order. Each pass sees the steps of those before it.
const PASSES: &[fn(&View<'_>, &mut Draft)] = &[
    refuse_unfit_hosts,
    host::compare_all,
    reboot::arrange,
    in_turn::arrange,
    warn,
    first_logins_or_swarm,
    obstacles::arrange,
    keep_to_limit,
    add_hooks,
    doubt_old_inventory,
];

/// What the user should know, whatever the steps are.
const WARNINGS: &[fn(&View<'_>) -> Vec<Finding>] = &[
    moved::warnings,
    shares::warnings,
    pools::warnings,
    |view| Identity::HostKey.findings(view).collect(),
    clones::cut_short,
    kernel_warnings,
    architecture::warnings,
    first_login::passwords_owed,
    first_login::preset_passwords,
];

/// Makes the plan that brings hosts and swarm from their present state to what the inventory wants.
pub fn make(view: &View<'_>) -> Plan {
    let repairs = clones::repairs(view);
    if !repairs.is_empty() {
        return repairs;
    }
    let mut draft = Draft::new();
    PASSES.iter().for_each(|pass| pass(view, &mut draft));
    draft.finish()
}

fn refuse_unfit_hosts(view: &View<'_>, draft: &mut Draft) {
    draft.plan.refusals.extend(validate::refusals(view));
}

fn warn(view: &View<'_>, Draft { phases, plan }: &mut Draft) {
    plan.warnings.extend(WARNINGS.iter().flat_map(|rule| rule(view)).chain(old_data(phases)));
    plan.problems.extend(nfs_problems(view));
}

/// The swarm is only planned once skep can log in to all new hosts.
fn first_logins_or_swarm(view: &View<'_>, Draft { phases, plan }: &mut Draft) {
    let taken_in = first_login::steps(view);
    if taken_in.is_empty() {
        let swarm = steps::steps(view);
        plan.warnings.extend(underlay::warnings(view, &swarm.steps));
        phases.insert(PhaseName::Swarm, swarm.steps);
        phases.insert(PhaseName::Labels, swarm.labels);
        plan.refusals.extend(swarm.refusals);
        plan.problems.extend(swarm.problems);
        plan.warnings.extend(swarm.warnings);
    } else {
        plan.warnings.push(first_login::more_later(&taken_in));
        phases.entry(PhaseName::FirstLogin).or_default().splice(..0, taken_in);
    }
}

fn add_hooks(view: &View<'_>, draft: &mut Draft) {
    hooks::insert(view.inventory, view.run, &mut draft.phases);
}

fn doubt_old_inventory(view: &View<'_>, Draft { phases, plan }: &mut Draft) {
    let has_steps = phases.values().any(|steps| !steps.is_empty());
    // Stacks and plugins follow the plan, even if it has no steps.
    let changes = has_steps || !view.inventory.stacks.is_empty() || !view.inventory.plugins.is_empty();
    let findings = if changes { &mut plan.refusals } else { &mut plan.warnings };
    findings.splice(..0, old_inventory::doubt(view));
}

/// Warns of the old data that stay if the data directories of engines move.
fn old_data(phases: &BTreeMap<PhaseName, Vec<Step>>) -> Option<Finding> {
    let relocation = |step: &Step| match &step.action {
        Action::Change(Change::Daemon(change)) => Some((step.node.clone(), change.relocation.clone()?)),
        _ => None,
    };
    let moving: Vec<(NodeName, Relocation)> = phases.values().flatten().filter_map(relocation).collect();
    let (_, first) = moving.first()?;
    let nodes: Vec<NodeName> = moving.iter().map(|(node, _)| node.clone()).collect();
    Some(Finding {
        message: format!(
            "all engine data of {} are copied to the new directory, which may take long; the old data stay \
             in {}",
            list(&nodes),
            first.from.join(OLD).display()
        ),
        help: format!(
            "once everything works, remove the old data: `rm -r {}`",
            first.from.join(OLD).display()
        ),
        nodes,
    })
}

/// Reports nodes whose kernel lacks options for the NFS shares in the inventory.
fn nfs_problems(view: &View<'_>) -> Vec<Finding> {
    lacking(
        view,
        |node, host| desire::missing_nfs(view.inventory, node, &host.facts),
        |nodes, options| Finding {
            message: format!(
                "the kernel of {} lacks {}: skep does not set up NFS there",
                list(&nodes),
                list(&options)
            ),
            help: "boot a kernel with NFS (Debian's and Armbian's have it), or remove the node from `shares`"
                .to_owned(),
            nodes,
        },
    )
}

/// How to make a swarm's services reachable on a kernel without IPVS.
pub(crate) const WITHOUT_IP_VS: &str = "use `endpoint_mode: dnsrr` and ports in `mode: host`";

/// Warns of features of a swarm that the nodes' kernels do not support.
fn kernel_warnings(view: &View<'_>) -> Vec<Finding> {
    let about = |option: &'static str, lost: &str, help: &str| {
        let missing = |host: &Host| {
            matches!(host.facts.kernel.options.get(option), Some(Support::Missing | Support::ModuleMissing))
        };
        let lacks = |_: &Node, host: &Host| if missing(host) { vec![option] } else { Vec::new() };
        lacking(view, lacks, |nodes, options| Finding {
            message: format!("the kernel of {} lacks {}: {lost}", list(&nodes), list(&options)),
            help: help.to_owned(),
            nodes,
        })
    };
    let vxlan = about("VXLAN", "overlay networks will not work there", "boot a kernel that has it");
    let ip_vs = about(
        "IP_VS",
        "virtual IPs and the routing mesh will not work there",
        &format!("boot a kernel that has it, or {WITHOUT_IP_VS}"),
    );
    let controllers = lacking(
        view,
        |_, host| reboot::options_lacking(host),
        |nodes, options| Finding {
            message: format!(
                "the kernel of {} lacks {}: limits of containers do not work there, and no boot setting \
                 changes that",
                list(&nodes),
                list(&options)
            ),
            help: "boot another kernel; `skep audit` names its package".to_owned(),
            nodes,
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
