//! `skep stack spread`, and the same after `skep start`.

use std::time::Duration;

use serde_json::Value;
use skep_docker::{Task, id};
use skep_event::Command;
use skep_exec::apply::stack::Manager;
use skep_gate::{StackChange, Subject};
use skep_stack::compare::Change;
use skep_stack::plan::{Observed, ServiceAction, ServicePlan, StackPlan, of_stack};
use skep_stack::spread::{Uneven, uneven};
use skep_stack::tasks::{name, node_name, should_run};

use super::{START_LIMIT, unknown_stack};
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::workflow::DO_THIS;
use crate::run::workflow::Workflow;

pub(crate) async fn run(common: &Common, stack: Option<&str>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, observed) =
        Workflow::begin_on_swarm(common, &inventory, Command::StackSpread).await?;
    if let Some(stack) = stack.filter(|stack| of_stack(&observed.services, stack).next().is_none()) {
        return Err(unknown_stack(stack));
    }
    let went_well = spread(&flow, &manager, &observed, stack, || flow.confirm(DO_THIS)).await;
    Ok(flow.end_on_swarm(exit::of(went_well), None).await)
}

/// Spreads the tasks that the first nodes got. Returns whether all of them run again.
pub(crate) async fn after_start(flow: &Workflow<'_>, manager: &Manager) -> Result<bool, Failure> {
    // The scheduler needs up to a second. A task that fits no node never gets one.
    for _ in 0..12 {
        if manager
            .running()
            .await?
            .tasks
            .iter()
            .all(|task| !should_run(task) || Task(task).node_id().is_some())
        {
            break;
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    Ok(spread(flow, manager, &manager.observe().await?, None, || true).await)
}

async fn spread(
    flow: &Workflow<'_>,
    manager: &Manager,
    observed: &Observed,
    stack: Option<&str>,
    agrees: impl FnOnce() -> bool,
) -> bool {
    let services: Vec<&Value> = match stack {
        Some(stack) => of_stack(&observed.services, stack).collect(),
        None => observed.services.iter().collect(),
    };

    let uneven = uneven(&services, &observed.tasks, &observed.nodes);
    let (staying, moving): (Vec<_>, Vec<_>) = uneven.iter().partition(|one| one.has_local_data);
    for one in staying {
        flow.run.note(&format!("{} stays where it is, because it may have data there", name(one.service)));
    }
    if moving.is_empty() {
        flow.run.note("no task has to move");
        return true;
    }
    let mut change = StackChange::restart(&Vec::from_iter(moving.iter().map(|one| one.service)), observed);
    let services = moving.iter().map(|one| shown(one, &observed.nodes)).collect();
    (change.planned.shown, change.spreads) =
        (StackPlan { services, ..StackPlan::of(stack.unwrap_or("*")) }, true);
    let change = flow.check_on(manager, observed, &change).await;
    flow.show_stack(&change.planned.shown);
    let executor = flow.executor(manager, &change, START_LIMIT);
    !flow.run.stop.is_asked()
        && !change.is_refused()
        && agrees()
        && flow.with_images(&executor, executor.replace(None)).await
}

fn shown(one: &Uneven<'_>, nodes: &[Value]) -> ServicePlan {
    let place = |node: &Value| Some(format!("{} on {}", one.now.get(id(node))?, node_name(node)));
    let before = Some(nodes.iter().filter_map(place).collect::<Vec<_>>().join(", "));
    let changes =
        vec![Change { key: "tasks".to_owned(), before, after: Some("on the emptiest nodes".to_owned()) }];
    ServicePlan { name: name(one.service).to_owned(), fate: ServiceAction::Updated, restarts: true, changes }
}
