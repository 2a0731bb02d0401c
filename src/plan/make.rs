//! Makes the plan.

use std::collections::BTreeMap;

use super::engine::obstacles;
use super::templates::{TemplateError, Texts};
use super::{
    architecture, clocks, clones, desire, first_login, hooks, in_turn, moved, placed, pools, reboot, shares,
    storage, underlay, unmounted, validate,
};
use crate::audit::foreseen_of_shares;
use crate::cluster::twins::Identity;
use crate::cluster::{Finding, Host, View};
use crate::facts::Support;
use crate::inventory::model::{Node, NodeName};
use crate::plan::swarm::{old_inventory, steps};
use crate::plan::{Action, Origin, Phase, PhaseName, Plan, Step};
use crate::resource::daemon::relocation::{OLD, Relocation};
use crate::resource::{Change, Observed, Problem, Resource, directory};
use crate::words::list;

/// Makes the plan that brings hosts and swarm from their present state to what the inventory wants.
pub fn make(view: &View<'_>) -> Plan {
    let repairs = clones::repairs(view);
    if !repairs.is_empty() {
        return repairs;
    }
    let mut plan = Plan { refusals: validate::refusals(view), ..Plan::new(Vec::new()) };
    let mut phases: BTreeMap<PhaseName, Vec<Step>> = BTreeMap::new();
    for (node, host) in seen(view) {
        for (phase, step) in shares::remove_old_mounts(view.inventory, node, host) {
            phases.entry(phase).or_default().push(step);
        }
        phases.entry(PhaseName::Files).or_default().extend(placed::removals(view.inventory, node, host));
        plan_host(node, host, view, &mut phases, &mut plan);
        let has_steps = |phase: PhaseName| {
            phases.get(&phase).is_some_and(|steps| steps.iter().any(|step| step.node == node.name))
        };
        plan.refusals.extend(storage::refusal(node, host, has_steps));
        plan.refusals.extend(unmounted::refusals(view.inventory, node, host, has_steps));
        let foreseen = foreseen_of_shares(view.inventory, node, host, has_steps(PhaseName::Exports));
        plan.refusals.extend(foreseen.refusals);
        plan.warnings.extend(foreseen.warnings);
    }
    let given_back = reboot::arrange(view, &mut phases, &mut plan);
    in_turn::arrange(view, &given_back, &mut phases, &mut plan);
    plan.warnings.extend(moved::warnings(view));
    plan.warnings.extend(shares::warnings(view));
    plan.warnings.extend(pools::warnings(view));
    plan.warnings.extend(Identity::HostKey.findings(view));
    plan.warnings.extend(clones::cut_short(view));
    plan.warnings.extend(kernel_warnings(view));
    plan.warnings.extend(architecture::warnings(view));
    plan.warnings.extend(first_login::passwords_owed(view));
    plan.warnings.extend(first_login::preset_passwords(view));
    plan.problems.extend(nfs_problems(view));
    plan.warnings.extend(old_data(&phases));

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

    obstacles::arrange(view, &mut phases, &mut plan);
    keep_to_limit(view, &mut phases, &mut plan);
    hooks::insert(view.inventory, view.run, &mut phases);
    plan.phases = phases
        .into_iter()
        .filter(|(_, steps)| !steps.is_empty())
        .map(|(name, steps)| Phase { name, steps })
        .collect();
    // Stacks and plugins follow the plan, even if it has no steps.
    let changes = !plan.is_empty() || !view.inventory.stacks.is_empty() || !view.inventory.plugins.is_empty();
    let findings = if changes { &mut plan.refusals } else { &mut plan.warnings };
    findings.splice(..0, old_inventory::doubt(view));
    plan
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

/// Nodes that answered, in the order of the inventory.
fn seen<'a>(view: &'a View<'_>) -> impl Iterator<Item = (&'a Node, &'a Host)> {
    view.inventory.nodes.iter().filter_map(|node| Some((node, view.hosts.get(&node.name)?)))
}

/// Plans one host: compares what it has with what it should have.
fn plan_host(
    node: &Node,
    host: &Host,
    view: &View<'_>,
    phases: &mut BTreeMap<PhaseName, Vec<Step>>,
    plan: &mut Plan,
) {
    let about = |(message, help): (String, String)| Finding {
        nodes: vec![node.name.clone()],
        message: format!("{}: {message}", node.name),
        help,
    };
    let texts = Texts::new(&view.inventory.templates, node);
    let (resources, problem) = desire::resources(view.inventory, node, host, &view.choices, &texts);
    if let Some(Problem { message, help }) = problem {
        // With the present engine, a host can still do the other steps. Without any engine, it cannot.
        let findings = if host.facts.engine.is_installed() { &mut plan.problems } else { &mut plan.refusals };
        findings.push(about((message, help)));
    }
    // The clock is set before any download, because the checks of signatures and certificates depend on it.
    if let Some(change) = clocks::set_right(host, view) {
        let action = Action::Change(Change::Clock(change));
        phases.entry(PhaseName::Packages).or_default().push(Step { node: node.name.clone(), action });
    }
    for (phase, resource) in resources {
        if matches!(&resource, Resource::Mount(mount) if shares::is_not_served(view, node, &mount.at)) {
            continue;
        }
        let change = match &resource {
            // The directory that was observed is on an old mount, which will be removed.
            Resource::Directory(desired)
                if shares::is_on_old_mount(view.inventory, node, host, &desired.path) =>
            {
                let absent = Observed::Directory(directory::Observed::Absent);
                let change = resource.diff(&absent).map_err(|problem| (problem.message, problem.help));
                change.map(|change| change.map(Action::Change))
            }
            _ => change(&resource, host),
        };
        match change {
            Ok(None) => {}
            Ok(Some(action)) => {
                if let Some(problem) = shares::cannot_be_mounted(view, node, &action) {
                    plan.problems.push(about(problem));
                    continue;
                }
                plan.origins.extend(origin(node, &action, &texts));
                phases.entry(phase).or_default().push(Step { node: node.name.clone(), action });
            }
            Err(problem) => plan.problems.push(about(problem)),
        }
    }
    for error in texts.errors() {
        refuse_template(node, &error, &mut plan.refusals);
    }
}

/// The template lines of the text that a step writes.
fn origin(node: &Node, action: &Action, texts: &Texts<'_>) -> Option<Origin> {
    let change = action.describe().text?;
    let lines = texts.origin(&change.after?)?;
    Some(Origin { node: node.name.clone(), path: change.path, lines })
}

/// Refuses a template that cannot be used. One finding names all nodes that need the template.
fn refuse_template(node: &Node, error: &TemplateError, refusals: &mut Vec<Finding>) {
    let (message, help) = (error.message(), error.help().to_owned());
    match refusals.iter_mut().find(|refusal| refusal.message == message) {
        Some(refusal) if refusal.nodes.contains(&node.name) => {}
        Some(refusal) => refusal.nodes.push(node.name.clone()),
        None => refusals.push(Finding { nodes: vec![node.name.clone()], message, help }),
    }
}

/// The change that a resource needs on a host. Fails with a message and help if the change cannot be planned.
fn change(resource: &Resource, host: &Host) -> Result<Option<Action>, (String, String)> {
    let observed = match host.observed.get(&resource.key()) {
        Some(Ok(observed)) => observed,
        Some(Err(fault)) => {
            let help = fault.help.clone().unwrap_or_else(|| "run `skep plan` again".to_owned());
            return Err((fault.to_string(), help));
        }
        None => unreachable!("all keys that a plan may ask for were observed: {:?}", resource.key()),
    };
    let change = resource.diff(observed).map_err(|problem| (problem.message, problem.help))?;
    Ok(change.map(Action::Change))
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
    for (node, host) in seen(view) {
        groups.entry(missing(node, host)).or_default().push(node.name.clone());
    }
    groups.remove(&Vec::new());
    let configured = |options: Vec<&str>| options.iter().map(|option| format!("CONFIG_{option}")).collect();
    groups.into_iter().map(|(options, nodes)| finding(nodes, configured(options))).collect()
}

/// Removes steps and findings that are only about nodes outside `--limit`.
pub(super) fn keep_to_limit(view: &View<'_>, phases: &mut BTreeMap<PhaseName, Vec<Step>>, plan: &mut Plan) {
    for steps in phases.values_mut() {
        steps.retain(|step| view.choices.includes(&step.node));
    }
    let concerns = |finding: &Finding| {
        finding.nodes.is_empty() || finding.nodes.iter().any(|node| view.choices.includes(node))
    };
    plan.origins.retain(|origin| view.choices.includes(&origin.node));
    plan.refusals.retain(concerns);
    plan.problems.retain(concerns);
    plan.warnings.retain(concerns);
}
