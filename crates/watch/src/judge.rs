//! Finds the problems in what one look has read.

mod bound_shares;
mod data;
mod nodes;
mod projects;
mod services;
mod standby;
mod stopped;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use skep_agent::host::Fault;
use skep_docker::SwarmSnapshot;
use skep_inventory::model::NodeName;
use skep_plan::away;
use skep_plan::checks::{due, shares};
use skep_plan::cluster::health::{FindingKind, Health};
use skep_plan::cluster::{
    BACKUP_LABEL, ClusterView, Finding, NextCommand, Severity, hardware, open_hosts, volume_labels,
};
use skep_plan::plan::{self, firewall};
use skep_plan::rules::kernel;
use skep_stack::compose::{self, ProjectHealth};
use skep_stack::health::Condition;
use skep_stack::ledger::Ledger;
use skep_stack::on_purpose;
use skep_stack::risks::Risk;
use skep_stack::troubles::Troubles;
use skep_stack::workloads;

pub use {data::doubled, nodes::certificate, projects::project_services, standby::standbys};

use super::{Busy, Look, Meter, Problem, ProblemKind, Subject};

/// A weekly backup may be a day late.
const OLD_BACKUP: SignedDuration = SignedDuration::from_hours(8 * 24);

/// What one look has read.
pub struct LookInput<'a> {
    /// When the hosts answered.
    pub at: Timestamp,
    /// The inventory and the facts.
    pub view: &'a ClusterView<'a>,
    /// The members and the quorum, from the same facts.
    pub health: &'a Health,
    /// The nodes that should answer, and do not.
    pub silent: &'a BTreeMap<NodeName, Fault>,
    /// Has read the same facts before.
    pub meter: &'a Meter,
    /// The services, or why a manager did not list them. None if there is no manager to ask.
    pub running: Option<&'a Result<SwarmSnapshot, Finding>>,
    /// Empty if `skep serve` does not run.
    pub ledger: &'a Ledger,
    /// The risks of the compose files, if these are at hand.
    pub risks: &'a [Risk],
}

/// The problems, causes first.
pub fn judge(input: &LookInput<'_>) -> Look {
    let LookInput { view, meter, .. } = input;
    let swarm = input.running.and_then(|running| running.as_ref().ok());
    let troubles = swarm.iter().flat_map(|all| all.services.iter().map(|one| Troubles::of(one, all)));
    let troubles: Vec<_> = troubles.collect();
    let mut problems: Vec<_> =
        input.health.differences(view).into_iter().map(|one| of_swarm(input, one)).collect();
    let unlisted = input.running.and_then(|running| running.clone().err());
    problems.extend(unlisted.map(|finding| Problem::new(ProblemKind::NoQuorum, Subject::Swarm, finding)));
    problems.extend(view.inventory.nodes.iter().flat_map(|node| nodes::problems(input, &node.name)));
    problems.extend(troubles.iter().flat_map(|troubles| services::problems(troubles, input.at)));
    swarm.iter().for_each(|swarm| bound_shares::add(&mut problems, view, swarm));
    problems.extend(bound_shares::of_projects(view));
    let unknown = SwarmSnapshot::default();
    let of_projects = project_services(view, swarm.unwrap_or(&unknown));
    problems.extend(projects::problems(view, swarm.unwrap_or(&unknown), &of_projects));
    swarm.iter().for_each(|swarm| data::add(&mut problems, input, swarm));
    problems
        .extend(swarm.iter().flat_map(|all| &all.services).filter_map(|one| services::writers(one, view)));
    problems.extend(services::risks(input.risks, swarm.unwrap_or(&unknown), &of_projects));
    problems.extend(services::of_serve(view, swarm.unwrap_or(&unknown), input.ledger, input.at));
    swarm.iter().for_each(|swarm| services::compare_with_commit(&mut problems, input.ledger, swarm));
    swarm.iter().for_each(|swarm| standby::add(&mut problems, input, swarm));
    problems.extend(old_backup(view, input.at));
    problems.extend(floating(view, swarm));
    problems.extend(failed_shares(view));
    problems.extend(
        hardware::of_devices(view).map(|finding| {
            Problem::new(ProblemKind::Differs, Subject::Node(finding.nodes[0].clone()), finding)
        }),
    );
    problems.extend(
        firewall::outdated(view)
            .into_iter()
            .chain(plan::floating::outdated(view))
            .chain(due::findings(view))
            .map(|finding| Problem::new(ProblemKind::Differs, Subject::Swarm, finding)),
    );
    problems.extend(open_hosts::now(view).iter().map(|open| {
        let finding = open.finding(view).counted_as(Severity::Warning);
        Problem::new(ProblemKind::Differs, Subject::Node(open.node.name.clone()), finding)
    }));
    let busy = busy(view, &troubles, &of_projects);
    if busy.nodes.is_empty() {
        let missing = swarm.into_iter().flat_map(|all| missing_stacks(view, all));
        let differences = missing.chain(volume_labels::unfinished(view));
        problems
            .extend(differences.map(|finding| Problem::new(ProblemKind::Differs, Subject::Swarm, finding)));
        stopped::explain(&mut problems, view, swarm.unwrap_or(&unknown));
    }
    stopped::leave_out_intended(&mut problems, view, swarm.unwrap_or(&unknown));
    // The first one stays, and that is the one with the exact cause.
    problems.sort_by(|one, other| (one.kind, &one.subject).cmp(&(other.kind, &other.subject)));
    problems.dedup_by(|one, other| one.is_same(other));
    let names = view.inventory.nodes.iter().map(|node| node.name.clone());
    Look {
        at: input.at,
        problems,
        is_complete: swarm.is_some(),
        unread: names.filter(|name| meter.usage(name).is_none()).collect(),
        busy,
    }
}

/// A difference between the swarm and the inventory.
fn of_swarm(
    LookInput { view, health, .. }: &LookInput<'_>,
    (kind, finding): (FindingKind, Finding),
) -> Problem {
    let kind = match kind {
        FindingKind::NoLeader if view.hosts.is_empty() => ProblemKind::NothingAnswers,
        FindingKind::NoLeader => ProblemKind::NoQuorum,
        FindingKind::NoSpareManager => ProblemKind::NoSpareManager,
        FindingKind::MemberDown => ProblemKind::NodeDown,
        FindingKind::ManagerDiskFull => ProblemKind::DiskFull,
        FindingKind::Other => ProblemKind::Differs,
    };
    let node = finding.nodes.first().filter(|_| health.cluster.is_some());
    Problem::new(kind, node.map_or(Subject::Swarm, |name| Subject::Node(name.clone())), finding)
}

/// A run locks all nodes, because it may drain or restart any of them, and so move any service.
fn busy(view: &ClusterView<'_>, troubles: &[Troubles], of_projects: &[ProjectHealth]) -> Busy {
    let runs =
        view.hosts.values().any(|host| host.facts.usage.as_ref().is_some_and(|usage| usage.run.is_some()));
    // An update whose tasks fail, or that waits for a node, may never end.
    let changing = troubles
        .iter()
        .filter(|one| runs || (one.is_updating && one.assessment.health.condition < Condition::Stopped));
    let of_projects = if runs { of_projects } else { &[] };
    let changing =
        changing.map(|one| &one.assessment.health).chain(of_projects.iter().map(|one| &one.health));
    Busy {
        nodes: view.inventory.nodes.iter().filter(|_| runs).map(|node| node.name.clone()).collect(),
        services: changing.map(|health| health.service.clone()).collect(),
    }
}

/// When the newest backup of the swarm was made.
pub fn backup(view: &ClusterView<'_>) -> Option<Timestamp> {
    view.membership().ours.as_ref()?.cluster.labels.get(BACKUP_LABEL)?.parse().ok()
}

/// The stacks of the inventory that have no service in the swarm.
fn missing_stacks<'a>(
    view: &'a ClusterView<'_>,
    swarm: &'a SwarmSnapshot,
) -> impl Iterator<Item = Finding> + 'a {
    let all = workloads::on_hosts(swarm, view.hosts, Some(view.inventory));
    let missing = view.inventory.stacks.iter().filter(move |stack| {
        !all.iter().any(|one| one.stack() == Some(&stack.name) && one.home() == stack.compose_on.as_ref())
    });
    missing.map(|stack| {
        let state = match &stack.compose_on {
            Some(node) => format!("skep has not deployed it on {node}"),
            None if compose::members(&stack.name, swarm).is_empty() => "does not run".to_owned(),
            None => "Compose runs it, and not the swarm".to_owned(),
        };
        let message = format!("the stack {} is in the inventory, but {state}", stack.name);
        if let Some(cause) = kernel::nfs_problems(view).into_iter().next() {
            let message = format!("{message}, and waits for the shares: {}", cause.message);
            return Finding::warning(message).remedy(format!("{}; then `skep up`", cause.help()));
        }
        Finding::warning(message)
            .remedy("`skep up` deploys it; if it should not run, take it out of `stacks`")
            .cured_by(NextCommand::up("deploys it"))
    })
}

/// One problem for all addresses, because a kind and a subject identify it.
fn floating(view: &ClusterView<'_>, swarm: Option<&SwarmSnapshot>) -> Option<Problem> {
    let awaits_deployment = |port: u16| {
        swarm.is_some_and(|swarm| {
            let mut ports = swarm.services.iter().flat_map(|service| service.spec().ports());
            ports.all(|own| own.number != u64::from(port)) && !view.inventory.stacks.is_empty()
        })
    };
    let rests = |port| swarm.is_some_and(|swarm| on_purpose::has_port(view, swarm, port));
    let all = away::floating_findings(view, &awaits_deployment, rests).into_iter();
    Some(Problem::new(ProblemKind::FloatingAddress, Subject::Swarm, all.reduce(both)?))
}

/// One problem for all shares. They are the disks of the whole swarm.
fn failed_shares(view: &ClusterView<'_>) -> Option<Problem> {
    let mut all = Vec::from_iter(shares::states(view).iter().filter_map(|share| share.finding(view)));
    all.sort_by_key(|finding| finding.severity);
    let finding = all.into_iter().reduce(both)?;
    let kind =
        if finding.severity == Severity::Error { ProblemKind::DiskFailed } else { ProblemKind::Differs };
    Some(Problem::new(kind, Subject::Swarm, finding))
}

/// Both messages, with the help of the first.
fn both(first: Finding, next: Finding) -> Finding {
    Finding { message: format!("{}; {}", first.message, next.message), ..first }
}

fn old_backup(view: &ClusterView<'_>, now: Timestamp) -> Option<Problem> {
    let age = Some(now.duration_since(backup(view)?)).filter(|age| *age > OLD_BACKUP)?;
    let message = format!("the newest backup of the swarm is {} days old", age.as_hours() / 24);
    let finding = Finding::warning(message).remedy("run `skep swarm backup`");
    Some(Problem::new(ProblemKind::OldBackup, Subject::Swarm, finding))
}

#[cfg(test)]
mod tests;
