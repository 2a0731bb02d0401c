//! The state and the problems of Compose projects.

use skep_base::words::list;
use skep_docker::SwarmSnapshot;
use skep_inventory::model::NodeName;
use skep_plan::cluster::{ClusterView, Finding, NextCommand};
use skep_plan::rules::grouped;
use skep_stack::compose::{self, Note, ProjectHealth};
use skep_stack::plan::of_stack;

use crate::{Problem, ProblemKind, Subject};

/// How the services of all projects are. `swarm` is empty if no manager answers.
pub fn project_services(view: &ClusterView<'_>, swarm: &SwarmSnapshot) -> Vec<ProjectHealth> {
    let mut all = Vec::new();
    for (node, note) in on_hosts(view, swarm).filter(|(node, note)| successor(node, note, swarm).is_none()) {
        all.extend(note.judge(node, &view.hosts[node].facts.surroundings.projects.containers));
    }
    for member in swarm.members.iter().filter(|member| member.is_down()) {
        let node = NodeName::from(member.name());
        if !view.hosts.contains_key(&node) {
            let reason = format!("waits for {node}, which is down");
            all.extend(Note::on_member(member).iter().flat_map(|note| note.judge_unread(&node, &reason)));
        }
    }
    all
}

/// Whether a project of the inventory is known not to be on its node.
pub(super) fn is_missing(view: &ClusterView<'_>, project: &str, node: &NodeName) -> bool {
    view.hosts.get(node).is_some_and(|host| Note::on_host(host).iter().all(|note| note.name != project))
}

pub(super) fn problems(
    view: &ClusterView<'_>,
    swarm: &SwarmSnapshot,
    services: &[ProjectHealth],
) -> Vec<Problem> {
    let mut problems = Vec::new();
    let (read, unread): (Vec<_>, Vec<_>) =
        services.iter().partition(|one| view.hosts.contains_key(&one.node));
    for one in read.iter().filter(|one| one.health.needs_help()) {
        let kind = if one.health.running == 0 { ProblemKind::NoTask } else { ProblemKind::FewTasks };
        problems.push(Problem::new(kind, Subject::Service(one.health.service.clone()), one.finding()));
    }
    for (node, names) in grouped(unread.iter().map(|one| (&one.node, &one.health.service))) {
        let message = format!("these services wait for {node}, which is down: {}", list(&names));
        let help = format!(
            "they start by themselves when {node} is back; if it is lost, change their `compose_on`, and run `skep up`"
        );
        problems.push(Problem::new(
            ProblemKind::NoTask,
            Subject::Service(names[0].clone()),
            Finding::of(node, message, help),
        ));
    }
    let moved = on_hosts(view, swarm)
        .filter_map(|(node, note)| Some(((node, successor(node, &note, swarm)?), note.name)));
    for ((node, new), names) in grouped(moved) {
        let message = format!("{node} still has containers of {}, which {new} has taken over", list(&names));
        let finding = Finding::fixed_by(node, message, NextCommand::up("removes them"));
        problems.push(Problem::new(ProblemKind::Differs, Subject::Service(names[0].clone()), finding));
    }
    problems
}

/// A switch into the swarm that was killed leaves a note behind.
fn on_hosts<'v>(view: &ClusterView<'v>, swarm: &SwarmSnapshot) -> impl Iterator<Item = (&'v NodeName, Note)> {
    let all = view
        .hosts
        .iter()
        .flat_map(|(node, host)| Note::on_host(host).into_iter().map(move |note| (node, note)));
    all.filter(|(_, note)| of_stack(&swarm.services, &note.name).next().is_none())
}

/// The node that has taken a project over while this one was away.
fn successor<'s>(node: &NodeName, note: &Note, swarm: &'s SwarmSnapshot) -> Option<&'s str> {
    match compose::members(&note.name, swarm)[..] {
        [only] if only.name() != node.0 => Some(only.name()),
        _ => None,
    }
}
