//! Services and projects that bind a path which is on a share on some of their nodes only.

use std::path::Path;

use skep_base::words::list;
use skep_docker::{Service, SwarmSnapshot, Task};
use skep_inventory::model::NodeName;
use skep_plan::checks::partly_shared::{PartlyShared, help_with_mount, mounted_elsewhere};
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::{ClusterView, Finding};
use skep_stack::compose::Note;

use crate::{Problem, ProblemKind, Subject};

/// Adds an error for each task that runs on a local folder instead. If a task fails for lack of the path, the help is the share.
pub(super) fn add(problems: &mut Vec<Problem>, view: &ClusterView<'_>, swarm: &SwarmSnapshot) {
    for service in &swarm.services {
        let subject = Subject::Service(service.name().to_owned());
        let Some((path, share)) = partly_shared(service, view, swarm) else { continue };
        let help = share.help(Some(view.inventory));
        if swarm.tasks_of(service).any(Task::lacks_bound_path) {
            for problem in problems.iter_mut().filter(|problem| problem.subject == subject) {
                problem.finding.remedy = vec![format!("{}: {help}", share.statement())];
            }
        }
        let runs_on = swarm.runs_on(service);
        let local = share.without.iter().filter(|node| runs_on.iter().any(|member| member.name() == node.0));
        let local = Vec::from_iter(local);
        if !local.is_empty() {
            let statement = format!("it binds a local {path} on {}, but {}", list(&local), share.statement());
            problems.push(local_folder(service.name(), statement, &help));
        }
    }
}

/// A project stays on its node, so only the mount point of a share of the inventory is known to be a mistake.
pub(super) fn of_projects(view: &ClusterView<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (node, host) in view.hosts {
        let hardware = &host.facts.surroundings.hardware;
        for note in Note::on_host(host) {
            problems.extend(note.storage.iter().find_map(|path| {
                let share = &mounted_elsewhere(path.as_ref(), node, hardware, view.inventory)?.name;
                let statement =
                    format!("it binds a local {path} on {node}, in the place of the share `{share}`");
                Some(local_folder(&note.name, statement, &help_with_mount(&node.0, share)))
            }));
        }
    }
    problems
}

fn local_folder(name: &str, statement: String, help: &str) -> Problem {
    let help = format!("move the local folder away, and keep its files; then {help}");
    Problem::new(
        ProblemKind::Differs,
        Subject::Service(name.to_owned()),
        Finding::of_service(name, statement, help),
    )
}

fn partly_shared<'a>(
    service: &'a Service,
    view: &ClusterView<'a>,
    swarm: &SwarmSnapshot,
) -> Option<(&'a str, PartlyShared<'a>)> {
    service.spec().mounts().filter_map(|mount| mount.bound_path()).find_map(|path| {
        let members = eligible(service.spec(), &swarm.members).into_iter();
        let hosts = members.filter_map(|member| view.hosts.get_key_value(&NodeName::from(member.name())));
        let nodes = hosts.map(|(name, host)| (name, &host.facts.surroundings.hardware));
        Some((path, PartlyShared::find(Path::new(path), nodes, Some(view.inventory))?))
    })
}
