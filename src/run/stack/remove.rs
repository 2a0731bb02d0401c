//! `skep stack rm`.

use futures_util::future::try_join_all;

use crate::apply::stack::remove;
use crate::event::Command;
use crate::event::Event;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::{finish, manager, refused};
use crate::run::{Run, ask, exit};
use crate::stack::plan::{ServiceAction, ServicePlan, StackPlan, of_stack};

pub(crate) async fn run(common: &Common, stacks: &[String]) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::about_services(common, &inventory, Command::StackRm, true)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    let mut known = Vec::new();
    for stack in stacks {
        let gone = |service: &serde_json::Value| ServicePlan {
            name: service["Spec"]["Name"].as_str().unwrap_or_default().to_owned(),
            fate: ServiceAction::Removed,
            restarts: false,
            changes: Vec::new(),
        };
        let services: Vec<_> = of_stack(&observed.services, stack).map(gone).collect();
        let left = [&observed.networks, &observed.configs, &observed.secrets];
        if services.is_empty() && left.iter().all(|list| of_stack(list, stack).next().is_none()) {
            common.printer().note(&format!("the swarm has no stack `{stack}`"));
            continue;
        }
        let plan = StackPlan { services, ..StackPlan::of(stack) };
        (run.sink)(Event::StackPlanned { plan });
        known.push(stack);
    }
    let mut code = exit::OK;
    if !known.is_empty() {
        match ask::go_ahead(&run, "Remove this? Volumes stay.") {
            false => code = exit::FAILED,
            true => {
                let removed = known.iter().map(|stack| remove(&manager, stack, &observed, &run.sink));
                try_join_all(removed).await.map_err(|error| refused(&error))?;
            }
        }
    }
    session.finish().await;
    Ok(finish(&run, code, &[]))
}
