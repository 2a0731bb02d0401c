//! `skep stack spread`, and the same after `skep start`.

use std::time::Duration;

use serde_json::Value;

use super::{START_LIMIT, waiting};
use crate::apply::stack::{Manager, restart};
use crate::event::Command;
use crate::event::Event;
use crate::fleet::HostSession;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::{finish, manager, refused};
use crate::run::{Run, ask, exit};
use crate::stack::compare::Change;
use crate::stack::plan::{Observed, ServiceAction, ServicePlan, StackPlan, of_stack};
use crate::stack::spread::{Uneven, uneven};
use crate::stack::tasks::{node_name, should_run};

pub(crate) async fn run(common: &Common, stack: Option<&str>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::about_services(common, &inventory, Command::StackSpread, true)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    if let Some(stack) = stack.filter(|stack| of_stack(&observed.services, stack).next().is_none()) {
        let failure = Failure::new(exit::USAGE, format!("the swarm has no stack `{stack}`"));
        return Err(failure.help("`skep stack ls` lists the stacks"));
    }
    let went_well = spread(&run, &manager, &observed, stack, || ask::go_ahead(&run, "Do this?")).await;
    session.finish().await;
    Ok(finish(&run, exit::of(went_well), &[]))
}

/// Spreads the tasks that the first nodes got. Returns whether all of them run again.
pub(crate) async fn after_start(run: &Run<'_>, session: &HostSession) -> Result<bool, Failure> {
    let manager = Manager::new(session);
    let went_well = async {
        // The scheduler needs up to a second. A task that fits no node never gets one.
        for _ in 0..12 {
            if manager
                .running()
                .await?
                .tasks
                .iter()
                .all(|task| !should_run(task) || task["NodeID"].is_string())
            {
                break;
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        Ok(spread(run, &manager, &manager.running().await?, None, || true).await)
    };
    went_well.await.map_err(|error| refused(&error))
}

async fn spread(
    run: &Run<'_>,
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
    let note = |text: &str| run.reporter.pause(|| run.common.printer().note(text));
    for one in staying {
        note(&format!("{} stays where it is, because it may have data there", name(one)));
    }
    if moving.is_empty() {
        note("no task has to move");
        return true;
    }
    let services = moving.iter().map(|one| shown(one, &observed.nodes)).collect();
    (run.sink)(Event::StackPlanned { plan: StackPlan { services, ..StackPlan::of(stack.unwrap_or("*")) } });
    let services: Vec<&Value> = moving.iter().map(|one| one.service).collect();
    !run.stop.is_asked() && agrees() && restart(manager, &services, waiting(run, START_LIMIT)).await
}

fn name<'a>(one: &Uneven<'a>) -> &'a str {
    one.service["Spec"]["Name"].as_str().unwrap_or_default()
}

fn shown(one: &Uneven<'_>, nodes: &[Value]) -> ServicePlan {
    let place = |node: &Value| {
        let name = node_name(node);
        Some(format!("{} on {name}", one.now.get(node["ID"].as_str()?)?))
    };
    let before = Some(nodes.iter().filter_map(place).collect::<Vec<_>>().join(", "));
    let changes =
        vec![Change { key: "tasks".to_owned(), before, after: Some("on the emptiest nodes".to_owned()) }];
    ServicePlan { name: name(one).to_owned(), fate: ServiceAction::Updated, restarts: true, changes }
}
