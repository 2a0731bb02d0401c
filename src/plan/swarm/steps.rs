//! Plans the steps of the swarm, in a safe order.
//!
//! Managers join one after another, and before workers. Dead records are removed before their hosts join again.
//! Promotions come before demotions, and no demotion leaves fewer reachable managers than the quorum. A swarm is only
//! made if it is certain that no host of the inventory is in one.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::IpNet;

use crate::cluster::advertise::{self, Address};
use crate::cluster::membership::{Membership, NodeStanding, OurSwarm};
use crate::cluster::on_disk::OnDisk;
use crate::cluster::quorum::{Managers, Shift, check_inventory};
use crate::cluster::{Finding, View, disk, leaderless};
use crate::inventory::model::{Inventory, Node, NodeName, Role};
use crate::plan::Step;
use crate::plan::swarm::{SwarmAction, labels, outsiders, refusal, rejoin, roles, unheard};
use crate::words::even_managers;

/// The steps of the swarm, and the findings.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SwarmPlan {
    /// Changes of membership and roles, in order. The steps of managers are done one after another.
    pub steps: Vec<Step>,
    /// Node labels, done after the steps.
    pub labels: Vec<Step>,
    /// Why nothing may be done. If there is a refusal, there are no steps.
    pub refusals: Vec<Finding>,
    /// What cannot be done.
    pub problems: Vec<Finding>,
    /// What the user should know.
    pub warnings: Vec<Finding>,
}

impl SwarmPlan {
    pub(super) fn step(&mut self, node: &NodeName, action: SwarmAction) {
        self.steps.push(Step::swarm(node, action));
    }
}

/// The input of the functions that plan steps.
pub(super) struct PlannerInput<'a> {
    pub(super) view: &'a View<'a>,
    pub(super) membership: &'a Membership,
    /// Hosts that answer, are in no swarm and may be changed, in the order of the inventory.
    pub(super) newcomers: Vec<&'a Node>,
    /// The addresses that members advertise, and those that newcomers will advertise.
    addresses: BTreeMap<NodeName, Address>,
}

impl PlannerInput<'_> {
    /// Nodes that may be changed, in the order of the inventory.
    pub(super) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.view.inventory.nodes.iter().filter(|node| self.view.choices.includes(&node.name))
    }
}

/// Plans how the swarm becomes what the inventory wants.
pub fn steps(view: &View<'_>) -> SwarmPlan {
    let membership = view.membership();
    let mut plan = SwarmPlan::default();
    match check_inventory(view.inventory) {
        Ok(warning) => plan.warnings.extend(warning),
        Err(refusal) => plan.refusals.extend(for_all_nodes(view, vec![refusal])),
    }
    plan.refusals.extend(refusal::strangers(membership, view.choices.adopt.as_deref()));
    plan.refusals.extend(refusal::split(membership));
    plan.refusals.extend(refusal::clones(view));
    plan.refusals.extend(refusal::rivals(membership));
    let newcomers = newcomers(view, membership);
    let addresses = addresses(&newcomers, view, membership, &mut plan);
    let input = PlannerInput { view, membership, newcomers, addresses };
    match &membership.ours {
        Some(roster) => converge(&mut plan, &input, roster),
        None => make_swarm(&mut plan, &input),
    }
    keep_to_limit(&mut plan, view);
    if !plan.refusals.is_empty() {
        plan.steps.clear();
        plan.labels.clear();
    }
    plan
}

/// Removes refusals that are only about nodes outside `--limit`. If the plan changes the swarm, all refusals stay: a
/// problem with the swarm, or with a host that could be in it, concerns all nodes.
fn keep_to_limit(plan: &mut SwarmPlan, view: &View<'_>) {
    let included = |node: &NodeName| view.choices.includes(node);
    if plan.steps.iter().chain(&plan.labels).any(|step| included(&step.node)) {
        plan.refusals = for_all_nodes(view, std::mem::take(&mut plan.refusals));
    }
    plan.refusals.retain(|finding| finding.nodes.is_empty() || finding.nodes.iter().any(included));
}

fn newcomers<'a>(view: &View<'a>, membership: &Membership) -> Vec<&'a Node> {
    let is_new = |node: &&Node| *membership.standing(&node.name) == NodeStanding::Outside;
    let nodes = view.inventory.nodes.iter();
    nodes.filter(|node| view.choices.includes(&node.name)).filter(is_new).collect()
}

fn addresses(
    newcomers: &[&Node],
    view: &View<'_>,
    membership: &Membership,
    plan: &mut SwarmPlan,
) -> BTreeMap<NodeName, Address> {
    let mut addresses = BTreeMap::new();
    for node in newcomers {
        match advertise::choose(node, &view.hosts[&node.name].facts.network) {
            Ok(address) => drop(addresses.insert(node.name.clone(), address)),
            Err(refusal) => plan.refusals.push(refusal),
        }
    }
    for record in membership.records() {
        let Some(name) = membership.name_of(record) else { continue };
        let (Some(node), Some(host)) = (view.inventory.node(name), view.hosts.get(name)) else { continue };
        let network = &host.facts.network;
        plan.warnings.extend(advertise::moved(node, network, &record.addr));
        addresses.extend(advertise::held(&record.addr, network).map(|address| (name.clone(), address)));
    }
    plan.refusals.extend(advertise::duplicates(&addresses));
    plan.warnings.extend(advertise::apart(&addresses, membership.data_path_port()));
    addresses
}

/// Makes a swarm if no host is in one.
fn make_swarm(plan: &mut SwarmPlan, input: &PlannerInput<'_>) {
    let PlannerInput { view, membership, newcomers, addresses } = input;
    if plan.refusals.is_empty()
        && let Some((name, advertise)) = leaderless::only_one_that_knows(membership)
    {
        plan.problems.push(refusal::never_took_part(name));
        return plan.step(name, SwarmAction::Recover { advertise });
    }
    if let Some(lost) = membership.lost_state(view) {
        return plan.problems.extend(for_all_nodes(view, vec![lost]));
    }
    plan.warnings.extend(membership.unused_backup(view));
    // These findings are problems and not refusals, so that the other steps are done: they may start the engine of the
    // missing manager.
    plan.problems.extend(refusal::without_manager(membership));
    if plan.refusals.is_empty() && plan.problems.is_empty() {
        let missed =
            refusal::missed_members(view).or_else(|| refusal::unreachable(membership, &view.choices));
        plan.problems.extend(missed);
    }
    plan.problems.extend(refusal::unasked(membership));
    let first = newcomers.iter().find(|node| node.role == Role::Manager);
    if first.is_none() && plan.refusals.is_empty() && plan.problems.is_empty() {
        plan.refusals.push(refusal::no_manager(input));
    }
    plan.problems.extend(first.and_then(|node| disk::too_full_for_new_manager(view, &node.name)));
    // A finding that stops the swarm from being made concerns all nodes, also if it is about a node outside `--limit`.
    plan.refusals = for_all_nodes(view, std::mem::take(&mut plan.refusals));
    plan.problems = for_all_nodes(view, std::mem::take(&mut plan.problems));
    let Some(first) = first.filter(|_| plan.refusals.is_empty() && plan.problems.is_empty()) else { return };
    let wanted = &view.inventory.swarm;
    plan.step(
        &first.name,
        SwarmAction::Init {
            advertise: addresses[&first.name].addr(),
            name: view.inventory.name.clone(),
            address_pool: wanted.address_pool.iter().map(ToString::to_string).collect(),
            subnet_size: wanted.subnet_size,
            task_history: wanted.task_history,
        },
    );
    let mut managers = Managers { total: 1, reachable: 1 };
    let rest: Vec<&Node> = newcomers.iter().filter(|node| node.name != first.name).copied().collect();
    join(plan, input, &rest, Role::Manager, &mut managers);
    join(plan, input, &rest, Role::Worker, &mut managers);
    refuse_even(plan, view.inventory, managers.total);
    plan.labels = newcomers.iter().map(|node| labels::first(node, &[])).collect();
}

/// Makes findings concern all nodes, so that `--limit` does not hide them.
fn for_all_nodes(view: &View<'_>, mut findings: Vec<Finding>) -> Vec<Finding> {
    if view.choices.limit.is_some() {
        findings.iter_mut().for_each(|finding| finding.nodes.clear());
    }
    findings
}

/// Changes an existing swarm to what the inventory wants.
fn converge(plan: &mut SwarmPlan, input: &PlannerInput<'_>, roster: &OurSwarm) {
    let PlannerInput { view, membership, newcomers, .. } = input;
    plan.problems.extend(refusal::stuck(membership));
    plan.problems.extend(refusal::unplaced(membership));
    plan.warnings.extend(outsiders::warning(view.inventory, membership, roster));
    options(plan, view.inventory, roster);
    let before = membership.managers();
    let mut managers = before;
    finish_joins(plan, input, roster);
    plan.warnings.extend(refusal::none_to_lose(before));
    outsiders::remove(plan, input, roster, &mut managers, false);
    roles::forget(plan, input, &mut managers);
    rejoin::rejoin(plan, input, &mut managers);
    join(plan, input, newcomers, Role::Manager, &mut managers);
    roles::promote(plan, input, &mut managers);
    join(plan, input, newcomers, Role::Worker, &mut managers);
    roles::demote(plan, input, roster, &mut managers);
    outsiders::remove(plan, input, roster, &mut managers, true);
    unheard::restart(plan, input, managers);
    if managers.spare() < before.spare() {
        plan.warnings.push(Finding::new(
            &[],
            format!(
                "the swarm survives the loss of {} more managers now, and of {} afterwards",
                before.spare(),
                managers.spare()
            ),
            "keep more nodes as managers if you do not want that",
        ));
    }
    refuse_even(plan, view.inventory, managers.total);
    plan.labels = labels::steps(input, roster, &plan.steps);
}

/// Waits for joins that run in the background.
fn finish_joins(plan: &mut SwarmPlan, input: &PlannerInput<'_>, roster: &OurSwarm) {
    for node in input.nodes().filter(|node| *input.membership.standing(&node.name) == NodeStanding::Pending) {
        if node.role == Role::Manager
            && let Some(problem) = disk::too_full_for_new_manager(input.view, &node.name)
        {
            plan.problems.push(problem);
            continue;
        }
        let host = &input.view.hosts[&node.name];
        let address = advertise::choose(node, &host.facts.network);
        let known = match OnDisk::read(host) {
            None => Some(String::new()).filter(|_| host.facts.swarm_files.certificate.is_empty()),
            Some(OnDisk { node_id, .. }) => {
                Some(node_id).filter(|id| roster.nodes.iter().any(|node| node.id == *id))
            }
        };
        let action = match (address, known) {
            (Ok(address), Some(node_id)) => {
                SwarmAction::FinishJoin { node_id, role: node.role, advertise: address.addr() }
            }
            _ => SwarmAction::AwaitJoin,
        };
        plan.step(&node.name, action);
    }
}

/// Joins the newcomers that should have this role.
fn join(
    plan: &mut SwarmPlan,
    input: &PlannerInput<'_>,
    newcomers: &[&Node],
    role: Role,
    managers: &mut Managers,
) {
    let PlannerInput { view, addresses, .. } = input;
    for node in newcomers.iter().filter(|node| node.role == role) {
        // A newcomer without an address was refused already.
        let Some(address) = addresses.get(&node.name) else { continue };
        if role == Role::Manager {
            if let Some(problem) = disk::too_full_for_new_manager(view, &node.name) {
                plan.problems.push(problem);
                continue;
            }
            let Some(after) = managers.after(Shift::Gain) else {
                plan.problems.push(refusal::no_quorum(&node.name, "add the manager", *managers));
                continue;
            };
            *managers = after;
        }
        plan.step(&node.name, SwarmAction::Join { role, advertise: address.addr() });
    }
}

/// Sets the options of the swarm itself, including its label.
fn options(plan: &mut SwarmPlan, inventory: &Inventory, roster: &OurSwarm) {
    if roster.adopted {
        plan.step(&roster.via, SwarmAction::Adopt { name: inventory.name.clone() });
    }
    if let Some(from) = roster.old_name(inventory) {
        plan.step(&roster.via, SwarmAction::Rename { from: from.clone(), to: inventory.name.clone() });
    }
    let wanted = &inventory.swarm;
    if let Some(task_history) = wanted.task_history
        && roster.cluster.task_history != Some(task_history)
    {
        plan.step(&roster.via, SwarmAction::Configure { task_history });
    }
    let mut fixed = |what: &str, has: String, asked: String| {
        plan.warnings.push(Finding::new(
            &[],
            format!("the swarm's {what} is {has}, not {asked}: it is fixed when a swarm is made"),
            format!("write {has} to the inventory, or make a new swarm"),
        ));
    };
    let networks =
        |list: &mut dyn Iterator<Item = IpNet>| list.map(|net| net.trunc()).collect::<BTreeSet<_>>();
    let asked = networks(&mut wanted.address_pool.iter().copied());
    let has = networks(&mut roster.cluster.address_pool.iter().filter_map(|net| net.parse().ok()));
    let list = |nets: &BTreeSet<IpNet>| nets.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    if !asked.is_empty() && asked != has {
        fixed("address pool", list(&has), list(&asked));
    }
    if let Some(size) = wanted.subnet_size.filter(|size| u32::from(*size) != roster.cluster.subnet_size) {
        fixed("subnet size", format!("/{}", roster.cluster.subnet_size), format!("/{size}"));
    }
}

/// Reports an even number of managers, which members outside of the inventory or nodes that are off can cause. The run
/// then ends with a non-zero exit code.
fn refuse_even(plan: &mut SwarmPlan, inventory: &Inventory, managers: usize) {
    let desired = inventory.managers().count();
    if managers.is_multiple_of(2) && managers > 0 && desired % 2 == 1 {
        plan.problems.push(Finding::new(
            &[],
            format!("the swarm will have {managers} managers, not {desired}: {}", even_managers(managers)),
            "bring the missing ones up and run `skep up` again, or add the other managers to the inventory",
        ));
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
