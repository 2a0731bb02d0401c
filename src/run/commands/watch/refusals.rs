//! Adds to the problems of a service what a share has refused it.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::{Sessions, permissions};
use skep_inventory::model::NodeName;
use skep_plan::cluster::ClusterView;
use skep_stack::permissions::Explanation;
use skep_watch::{Look, Problem, ProblemKind, Subject};

use crate::run::stack::permissions::failed_container;

/// Asks no node while all services run.
pub(super) async fn explain(
    look: &mut Look,
    view: &ClusterView<'_>,
    swarm: Option<&SwarmSnapshot>,
    sessions: &Sessions,
) {
    if view.inventory.shares.is_empty() {
        return;
    }
    let read = async |service: String| {
        let of_swarm =
            swarm.and_then(|swarm| failed_container(swarm.service(&service)?, swarm, view.inventory));
        let (node, id) = of_swarm.or_else(|| container_of_project(&service, view))?;
        let found = permissions::explain(sessions.get(&node)?, id, view.inventory).await?;
        Some((service, found))
    };
    let failing = BTreeSet::from_iter(look.problems.iter().filter_map(failing_service).cloned());
    for (service, Explanation { cause, help }) in
        join_all(failing.into_iter().map(read)).await.into_iter().flatten()
    {
        for problem in look.problems.iter_mut().filter(|problem| failing_service(problem) == Some(&service)) {
            let finding = &mut problem.finding;
            finding.message += &format!("; {cause}");
            finding.service.iter_mut().for_each(|about| about.statement += &format!("; {cause}"));
            finding.remedy = vec![help.clone()];
            finding.next = None;
        }
    }
}

fn failing_service(problem: &Problem) -> Option<&String> {
    use ProblemKind::{Crashes, FewTasks, JobFailed, NoTask, RolledBack, UpdateFailed};
    let Subject::Service(service) = &problem.subject else { return None };
    [NoTask, FewTasks, Crashes, UpdateFailed, RolledBack, JobFailed]
        .contains(&problem.kind)
        .then_some(service)
}

fn container_of_project<'v>(service: &str, view: &ClusterView<'v>) -> Option<(NodeName, &'v str)> {
    view.hosts.iter().find_map(|(node, host)| {
        let mut containers = host.facts.surroundings.projects.containers.iter();
        let own = containers.find(|own| format!("{}_{}", own.project, own.service) == service)?;
        Some((node.clone(), own.id.as_str()))
    })
}
