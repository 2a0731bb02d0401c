//! The state and the problems of Compose projects.

use skep_agent::facts::projects::FOLDER;
use skep_base::words::list;
use skep_docker::{SwarmSnapshot, of_stack};
use skep_plan::away;
use skep_plan::cluster::{ClusterView, Finding, NextCommand, Severity};
use skep_plan::rules::grouped;
use skep_stack::compose::{self, ProjectHealth};
use skep_stack::health::Condition;
use skep_stack::on_purpose;
use skep_stack::workloads::{self, Project, Workload};

use crate::{Problem, ProblemKind, Subject};

/// How the services of all projects are. `swarm` is empty if no manager answers.
pub fn project_services(view: &ClusterView<'_>, swarm: &SwarmSnapshot) -> Vec<ProjectHealth> {
    let away = away::all(view);
    let mut all = Vec::new();
    for project in projects(view, swarm).filter(|project| successor(project, swarm).is_none()) {
        let Project { node, note, .. } = &project;
        let rest = |one: ProjectHealth| match one.health.condition {
            Condition::Stopped => ProjectHealth {
                health: on_purpose::resting(&one.health, &on_purpose::waits_for(&node.0)),
                ..one
            },
            _ => one,
        };
        match project.health() {
            Some(services) if away.contains(node) => all.extend(services.into_iter().map(rest)),
            Some(services) => all.extend(services),
            None if away.contains(node) => all.extend(note.judge(node, &[]).into_iter().map(rest)),
            None if compose::members(&note.name, swarm)
                .iter()
                .any(|member| member.name() == node.0 && member.is_down()) =>
            {
                all.extend(note.judge_unread(node, &format!("waits for {node}, which is down")));
            }
            // The status names a node, an engine or a note that it cannot read.
            None => {}
        }
    }
    all
}

pub(super) fn problems(
    view: &ClusterView<'_>,
    swarm: &SwarmSnapshot,
    services: &[ProjectHealth],
) -> Vec<Problem> {
    let mut problems = Vec::new();
    let (read, unread): (Vec<_>, Vec<_>) = services
        .iter()
        .filter(|one| one.health.needs_help())
        .partition(|one| view.hosts.contains_key(&one.node));
    for one in read {
        let kind = if one.health.running == 0 { ProblemKind::NoTask } else { ProblemKind::FewTasks };
        problems.push(Problem::new(kind, Subject::Service(one.health.service.clone()), one.finding()));
    }
    for one in services.iter().filter(|one| !one.health.needs_help()) {
        let subject = Subject::Service(one.health.service.clone());
        problems.extend(one.crashes().map(|finding| Problem::new(ProblemKind::Crashes, subject, finding)));
    }
    for (node, names) in grouped(unread.iter().map(|one| (&one.node, &one.health.service))) {
        let message = format!("these services wait for {node}, which is down: {}", list(&names));
        let help = format!(
            "they start by themselves when {node} is back; if it is lost, `skep node lost {node}` starts them on another node"
        );
        problems.push(Problem::new(
            ProblemKind::NoTask,
            Subject::Service(names[0].clone()),
            Finding::of(node, message, help),
        ));
    }
    for (node, _) in
        view.hosts.iter().filter(|(_, it)| workloads::has_unreadable_note(&it.facts.surroundings.projects))
    {
        let message = format!(
            "the state of a project on {node} is not known, because its note in {FOLDER} cannot be read"
        );
        let finding = Finding::fixed_by(node, message, NextCommand::up("writes it again"));
        problems.push(Problem::new(ProblemKind::Differs, Subject::Node(node.clone()), finding));
    }
    let moved = projects(view, swarm).filter_map(|project| {
        let new = successor(&project, swarm)?;
        // A purge has stopped those of a machine that is added again.
        let severity = if project.has_ended() { Severity::Warning } else { Severity::Error };
        Some(((project.node, new, severity), project.note.name))
    });
    for ((node, new, severity), names) in grouped(moved) {
        let message = format!("{node} still has containers of {}, which {new} has taken over", list(&names));
        let finding = Finding::fixed_by(&node, message, NextCommand::up("removes them")).counted_as(severity);
        problems.push(Problem::new(ProblemKind::Differs, Subject::Service(names[0].clone()), finding));
    }
    problems
}

/// A switch into the swarm that was killed leaves a note behind.
fn projects<'v>(view: &ClusterView<'v>, swarm: &'v SwarmSnapshot) -> impl Iterator<Item = Project<'v>> {
    let all = workloads::on_hosts(swarm, view.hosts, None).into_iter().filter_map(Workload::into_project);
    all.filter(|project| of_stack(&swarm.services, &project.note.name).next().is_none())
}

/// The node that has taken a project over while this one was away.
fn successor<'s>(Project { node, note, .. }: &Project<'_>, swarm: &'s SwarmSnapshot) -> Option<&'s str> {
    match compose::members(&note.name, swarm)[..] {
        [only] if only.name() != node.0 => Some(only.name()),
        _ => None,
    }
}
