//! `skep stack rm`.

use futures_util::future::try_join_all;

use crate::apply::stack::{Manager, remove};
use crate::backup::volume::VolumeKind;
use crate::cluster::Finding;
use crate::cluster::volume_backups::contents;
use crate::docker::{Labels, name};
use crate::event::Command;
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::volume::measure::{Depth, measure};
use crate::run::workflow::Workflow;
use crate::stack::plan::{Observed, ServiceAction, ServicePlan, StackPlan, of_stack};
use crate::stack::tasks::inventory_name;

pub(crate) async fn run(common: &Common, stacks: &[String]) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, observed) = Workflow::begin_on_swarm(common, &inventory, Command::StackRm).await?;
    let mut known = Vec::new();
    for stack in stacks {
        let services: Vec<_> = of_stack(&observed.services, stack).map(shown).collect();
        let left = [&observed.networks, &observed.configs, &observed.secrets];
        if services.is_empty() && left.iter().all(|list| of_stack(list, stack).next().is_none()) {
            common.printer().note(&format!("the swarm has no stack `{stack}`"));
            continue;
        }
        known.push(StackPlan { services, ..StackPlan::of(stack) });
    }
    warn_of_anonymous(&flow, &observed, &mut known).await;
    known.iter().for_each(|plan| flow.show_stack(plan));
    // A stack without services still has networks or configs to lose.
    let agreed = known.is_empty() || flow.confirm("Remove this? Named volumes stay.");
    if agreed {
        try_join_all(known.iter().map(|plan| remove(&manager, &plan.stack, &observed, &flow.run.sink)))
            .await?;
    }
    Ok(flow.end_on_swarm(exit::of(agreed), None).await)
}

/// The line of a plan for a service that is removed.
pub(super) fn shown(service: &serde_json::Value) -> ServicePlan {
    ServicePlan {
        name: name(service).to_owned(),
        fate: ServiceAction::Removed,
        restarts: false,
        changes: Vec::new(),
    }
}

/// The engine removes anonymous volumes together with their tasks. Images declare most of them, so only the nodes know.
async fn warn_of_anonymous(flow: &Workflow<'_>, observed: &Observed, plans: &mut [StackPlan]) {
    let services: Vec<_> = plans.iter().flat_map(|plan| of_stack(&observed.services, &plan.stack)).collect();
    let has_task = |node: &NodeName| {
        let tasks = services
            .iter()
            .flat_map(|service| observed.tasks_of(service))
            .filter(|task| observed.is_alive(task));
        tasks.filter_map(|task| observed.node_of(task)).any(|member| inventory_name(member) == Some(&node.0))
    };
    let look = async |session: &HostSession| {
        let volumes =
            Manager::new(session).api().volumes().await.map_err(|error| Fault::new(session.node(), error))?;
        let user = |service: &Option<String>| {
            services.iter().copied().find(|one| service.as_deref() == Some(name(one)))
        };
        let anonymous = volumes.iter().filter(|volume| volume.kind == VolumeKind::Anonymous);
        let used: Vec<_> = anonymous
            .filter_map(|volume| Some((volume, volume.alive().find_map(|one| user(&one.service))?)))
            .collect();
        let paths = used
            .iter()
            .map(|(volume, _)| (volume.name.clone(), volume.path.display().to_string(), Depth::All));
        let measures = measure(session, &Vec::from_iter(paths)).await;
        let filled = used.iter().filter_map(|(volume, service)| {
            let found = measures
                .get(&(session.node().clone(), volume.name.clone()))
                .filter(|found| found.files > 0)?;
            Some((*service, volume.name.clone(), contents(found.bytes?, found.files)))
        });
        Ok(Vec::from_iter(filled))
    };
    for (node, found) in flow.on_nodes(has_task, look).await {
        for (service, volume, contents) in found.unwrap_or_default() {
            let message = format!(
                "this deletes the anonymous volume {volume:.12} of {} on {node}, with {contents}",
                name(service)
            );
            let help = format!(
                "to keep these files, copy them first; on {node}, `docker volume inspect {volume}` shows their folder"
            );
            let plan = plans.iter_mut().find(|plan| Labels::of(service).stack() == Some(&plan.stack));
            plan.into_iter().for_each(|plan| plan.warnings.push(Finding::warning_of(&node, &message, &help)));
        }
    }
}
