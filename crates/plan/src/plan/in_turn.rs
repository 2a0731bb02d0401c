//! Stops the engines of a swarm's members one after another: each node is drained, changed and available again before
//! the next one. Also decides whether a member may be away at all.

use std::collections::BTreeSet;

use skep_agent::facts::SwarmNode;
use skep_agent::resource::Change;
use skep_docker::Availability;
use skep_inventory::model::{NodeName, Role};

use super::draft::Draft;
use crate::cluster::membership::{Membership, NodeStanding, Unknown, is_manager, is_ready};
use crate::cluster::quorum::{Managers, can_lose, quorum};
use crate::cluster::{AVAILABILITY_LABEL, ClusterView, Finding, Severity};
use crate::plan::swarm::SwarmAction;
use crate::plan::{Action, PhaseName, Plan, Step};

/// Drains a member before the steps that stop its engine, and makes it available again after them. A member that an
/// earlier run left drained is always made available again, unless an earlier phase does this.
pub(super) fn arrange(view: &ClusterView<'_>, Draft { phases, plan }: &mut Draft) {
    let steps = phases.remove(&PhaseName::Engine).unwrap_or_default();
    let undrains = |step: &&Step| matches!(step.action, Action::Swarm(SwarmAction::Undrain { .. }));
    let given_back = phases.values().flatten().filter(undrains).map(|step| step.node.clone()).collect();
    phases.insert(PhaseName::Engine, in_turn(view, &given_back, steps, plan));
}

/// The steps of the engine phase, one node after another. The leader comes last, so that the managers elect a new
/// leader only once. If engines get another version, workers follow all managers: new engines may ask old managers for
/// things that these do not have.
pub(super) fn in_turn(
    view: &ClusterView<'_>,
    given_back: &BTreeSet<NodeName>,
    mut steps: Vec<Step>,
    plan: &mut Plan,
) -> Vec<Step> {
    let membership = view.membership();
    let leads = |name: &NodeName| membership.named(name).is_some_and(|record| record.leader);
    let mut names: Vec<&NodeName> = view.seen().map(|(node, _)| &node.name).collect();
    let replaces = steps.iter().any(replaces_engine);
    let is_worker = |name: &NodeName| {
        matches!(membership.standing(name), NodeStanding::Member { role: Role::Worker, .. })
    };
    names.sort_by_key(|name| (replaces && is_worker(name), leads(name)));
    let mut arranged = Vec::new();
    let mut left_drained = Vec::new();
    for name in names {
        let (mut own, others): (Vec<Step>, _) = steps.into_iter().partition(|step| step.node == *name);
        steps = others;
        let record = membership.named(name).filter(|record| record.labels.contains_key(AVAILABILITY_LABEL));
        if own.is_empty() && !given_back.contains(name) {
            left_drained.extend(record.map(|record| (name, record.id.clone())));
            continue;
        }
        // The step that moves the data comes first. Any other step that restarts the engine would make it look for its
        // data in the new directory.
        own.sort_by_key(|step| !moves_data(step));
        arranged.extend(turn(name, own, given_back.contains(name), membership, plan));
    }
    arranged.extend(undrain(left_drained, membership));
    arranged
}

/// Makes nodes available that an earlier run left drained. If there are several, all get tasks at the same moment.
/// Otherwise most tasks would start on the first.
fn undrain(mut drained: Vec<(&NodeName, String)>, membership: &Membership) -> Option<Step> {
    if let (2.., Some(roster)) = (drained.len(), &membership.ours) {
        let node_ids = drained.into_iter().map(|(_, node_id)| node_id).collect();
        return Some(Step::swarm(&roster.via, SwarmAction::ResumeTasks { node_ids }));
    }
    drained.pop().map(|(node, node_id)| Step::swarm(node, SwarmAction::Undrain { node_id }))
}

/// One node's steps.
fn turn(
    node: &NodeName,
    mut steps: Vec<Step>,
    given_back: bool,
    membership: &Membership,
    plan: &mut Plan,
) -> Vec<Step> {
    let record = membership.named(node);
    let drained = record.is_some_and(|record| record.labels.contains_key(AVAILABILITY_LABEL));
    let undrain = |record: &SwarmNode| Step::swarm(node, SwarmAction::Undrain { node_id: record.id.clone() });
    if steps.iter().any(stops_engine) {
        warn_of_lock(node, membership, plan);
    }
    if steps.iter().any(stops_engine)
        && !steps.iter().any(replaces_engine)
        && let Some(problem) = costs_quorum(node, membership, "'s engine is not restarted")
    {
        plan.problems.push(problem);
        steps.retain(|step| !stops_engine(step));
    }
    let moves_tasks = steps.iter().any(stops_engine) && can_give_away_tasks(node, membership);
    if !moves_tasks && !steps.iter().any(replaces_engine) {
        let back = record.filter(|_| drained && !given_back).map(undrain);
        return steps.into_iter().chain(back).collect();
    }
    let reboots = |step: &Step| matches!(step.action, Action::Change(Change::Reboot(_)));
    let why = if steps.iter().any(reboots) { Absence::Reboot } else { Absence::NewEngine };
    if !may_be_away(node, why, membership, plan) {
        steps.retain(|step| !concerns_packages(step) && !stops_engine(step));
        return steps;
    }
    while_drained(node, steps, membership)
}

/// Drains a member before these steps, and makes it available after them. A node that its user drained stays drained.
pub(super) fn while_drained(node: &NodeName, mut steps: Vec<Step>, membership: &Membership) -> Vec<Step> {
    let Some(record) = membership.named(node) else { return steps };
    if matches!(membership.standing(node), NodeStanding::Member { .. }) {
        steps.insert(0, Step::swarm(node, SwarmAction::Drain { node_id: record.id.clone() }));
    }
    if record.labels.contains_key(AVAILABILITY_LABEL) || record.availability != Availability::Drain {
        steps.push(Step::swarm(node, SwarmAction::Undrain { node_id: record.id.clone() }));
    }
    steps
}

/// Whether a node is a member, and other members can take its tasks.
fn can_give_away_tasks(node: &NodeName, membership: &Membership) -> bool {
    let takes_tasks = |record: &SwarmNode| is_ready(record) && record.availability == Availability::Active;
    let others = membership.records();
    let mut others = others.filter(|record| membership.name_of(record) != Some(node));
    matches!(membership.standing(node), NodeStanding::Member { ready: true, .. }) && others.any(takes_tasks)
}

/// Whether a step stops a running engine to replace it.
fn replaces_engine(step: &Step) -> bool {
    matches!(&step.action, Action::Change(Change::Packages(change)) if change.service.is_some())
}

pub(super) fn moves_data(step: &Step) -> bool {
    matches!(&step.action, Action::Change(Change::Daemon(change)) if change.relocation.is_some())
}

/// Whether a step stops a running engine, even if it only restarts it.
fn stops_engine(step: &Step) -> bool {
    step.action.effect().stops_engine()
}

/// Warns if a node is a manager that needs the swarm's unlock key whenever its engine starts. One warning names all such
/// nodes.
pub(super) fn warn_of_lock(node: &NodeName, membership: &Membership, plan: &mut Plan) {
    const MESSAGE: &str = "the swarm is locked: skep gives each manager the unlock key after its restart";
    let locks = membership.ours.as_ref().is_some_and(|roster| roster.cluster.autolock);
    if !locks || !matches!(membership.standing(node), NodeStanding::Member { role: Role::Manager, .. }) {
        return;
    }
    let help = "have the key at hand in case skep is interrupted: `skep swarm lock` shows it, `skep swarm \
                unlock` asks for it";
    Finding::warning_of(node, MESSAGE, help).merge_into(&mut plan.warnings);
}

fn concerns_packages(step: &Step) -> bool {
    matches!(&step.action, Action::Change(Change::Packages(_) | Change::Hold(_)))
}

/// Why a node is away for a while.
#[derive(Clone, Copy)]
pub(super) enum Absence {
    NewEngine,
    Reboot,
}

/// Whether a node may be away for a while. Reports why not, or warns if the swarm has no manager during that time.
pub(super) fn may_be_away(node: &NodeName, why: Absence, membership: &Membership, plan: &mut Plan) -> bool {
    let (not, meanwhile) = match why {
        Absence::NewEngine => ("'s engine is not replaced", "while its engine is stopped"),
        Absence::Reboot => (" is not rebooted", "while it is rebooted"),
    };
    let finding = match membership.standing(node) {
        NodeStanding::Outside | NodeStanding::Unknown(Unknown::Absent | Unknown::Stopped) => None,
        NodeStanding::Member { role: Role::Worker, ready: true, .. } => None,
        NodeStanding::Member { ready: true, .. } if membership.managers().total == 1 => {
            let message = format!("{node} is the only manager: {meanwhile}, the swarm cannot be changed");
            Some(Finding::warning_of(
                node,
                message,
                "a swarm with 3 managers can be changed during that time",
            ))
        }
        NodeStanding::Member { ready: true, .. } => costs_quorum(node, membership, not),
        standing => {
            let is_unread = matches!(standing, NodeStanding::Unknown(_));
            let cause = if is_unread { ", because it cannot read that engine" } else { "" };
            let message = format!("{node}{not}: skep cannot tell whether the swarm works without it{cause}");
            Some(Finding::of(
                node,
                message,
                "fix what `skep status` reports, then run the same command again",
            ))
        }
    };
    let may = finding.as_ref().is_none_or(|finding| finding.severity != Severity::Error);
    plan.report(finding);
    may
}

/// The problem if the other managers are too few for a quorum without this one. None for the only manager of a swarm,
/// because nothing can replace it.
fn costs_quorum(node: &NodeName, membership: &Membership, not: &str) -> Option<Finding> {
    let Managers { total, reachable } = membership.managers();
    let counts = membership.named(node).is_some_and(|record| membership.answers(record));
    (counts && total > 1 && !can_lose(reachable, total)).then(|| {
        let needed = quorum(total);
        let message = format!(
            "{node}{not}: {reachable} of {total} managers answer, and {needed} are needed without it"
        );
        let first = if membership.records().any(|record| is_manager(record) && membership.is_ghost(record)) {
            "run `skep up`, which removes the dead record of a manager"
        } else {
            "bring the other managers back"
        };
        Finding::of(node, message, format!("{first}, then run the same command again"))
    })
}
