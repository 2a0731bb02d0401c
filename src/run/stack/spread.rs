//! `skep stack spread`, and the same after `skep start`.

use skep_docker::{Member, Service, SwarmSnapshot, of_stack};
use skep_event::Command;
use skep_exec::apply::stack::Manager;
use skep_exec::scheduler;
use skep_gate::{Origin, StackChange};
use skep_stack::compare::Change;
use skep_stack::plan::{ServiceAction, ServicePlan, StackPlan};
use skep_stack::spread::{Uneven, uneven};

use super::{START_LIMIT, unknown_stack};
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::nodes::connections::Connections;
use crate::run::options::Common;
use crate::run::stack::compose::select::refuse;
use crate::run::workflow::DO_THIS;
use crate::run::workflow::Workflow;
use crate::run::{execute, gate};

pub(crate) async fn run(common: &Common, stack: Option<&str>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    refuse(
        &inventory,
        stack.unwrap_or_default(),
        "stack spread",
        "a project stays on the node of its `compose_on`",
    )?;
    let (flow, manager, swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackSpread).await?;
    if let Some(stack) = stack.filter(|stack| of_stack(&swarm.services, stack).next().is_none()) {
        return Err(unknown_stack(stack));
    }
    let went_well = spread(flow.connections(), &manager, &swarm, stack, || flow.confirm(DO_THIS)).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None))
}

/// Spreads the tasks that the first nodes got. Returns whether all of them run again.
pub(crate) async fn after_start(connections: Connections<'_>, manager: &Manager) -> Result<bool, Failure> {
    scheduler::await_places(manager.api()).await?;
    Ok(spread(connections, manager, &manager.snapshot().await?, None, || true).await)
}

async fn spread(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    stack: Option<&str>,
    agrees: impl FnOnce() -> bool,
) -> bool {
    let services: Vec<&Service> = match stack {
        Some(stack) => of_stack(&swarm.services, stack).collect(),
        None => swarm.services.iter().collect(),
    };

    let uneven = uneven(&services, &swarm.tasks, &swarm.members);
    let (staying, moving): (Vec<_>, Vec<_>) = uneven.iter().partition(|one| one.has_local_data);
    for one in staying {
        connections
            .run
            .note(&format!("{} stays where it is, because it may have data there", one.service.name()));
    }
    if moving.is_empty() {
        connections.run.note("no task has to move");
        return true;
    }
    let mut change = StackChange::restart(&Vec::from_iter(moving.iter().map(|one| one.service)), swarm);
    let services = moving.iter().map(|one| shown(one, &swarm.members)).collect();
    change.planned.shown = StackPlan { services, ..StackPlan::of(stack.unwrap_or("*")) };
    change.spreads = true;
    let decision = gate::for_services(connections, manager, swarm, &change, Origin::Swarm).await;
    connections.run.show_stack(&decision.plan().planned.shown);
    let Some(change) = decision.allowed() else { return false };
    if connections.run.stop.is_asked() || !agrees() {
        return false;
    }
    execute::with_images(connections, manager, &change, START_LIMIT, async |executor| {
        Ok(executor.replace(None).await?)
    })
    .await
}

fn shown(one: &Uneven<'_>, nodes: &[Member]) -> ServicePlan {
    let place = |node: &Member| Some(format!("{} on {}", one.now.get(node.id())?, node.name()));
    let before = Some(nodes.iter().filter_map(place).collect::<Vec<_>>().join(", "));
    let changes =
        vec![Change { key: "tasks".to_owned(), before, after: Some("on the emptiest nodes".to_owned()) }];
    ServicePlan { name: one.service.name().to_owned(), fate: ServiceAction::Updated, restarts: true, changes }
}
