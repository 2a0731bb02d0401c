//! `skep stack rm`.

use futures_util::future::try_join_all;

use crate::apply::stack::remove;
use crate::event::{Command, Event};
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::stack::{finish, manager};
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
    let agreed = known.is_empty() || ask::go_ahead(&run, "Remove this? Volumes stay.");
    if agreed {
        try_join_all(known.iter().map(|stack| remove(&manager, stack, &observed, &run.sink))).await?;
    }
    finish(&run, session, exit::of(agreed), None).await
}
