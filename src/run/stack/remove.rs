//! `skep stack rm`.

use futures_util::future::try_join_all;

use crate::apply::stack::remove;
use crate::docker::name;
use crate::event::Command;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::stack::plan::{ServiceAction, ServicePlan, StackPlan, of_stack};

pub(crate) async fn run(common: &Common, stacks: &[String]) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, observed) = Workflow::begin_on_swarm(common, &inventory, Command::StackRm).await?;
    let mut known = Vec::new();
    for stack in stacks {
        let gone = |service: &serde_json::Value| ServicePlan {
            name: name(service).to_owned(),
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
        known.push(StackPlan { services, ..StackPlan::of(stack) });
    }
    known.iter().for_each(|plan| flow.show_stack(plan));
    // A stack without services still has networks or configs to lose.
    let agreed = known.is_empty() || flow.confirm("Remove this? Volumes stay.");
    if agreed {
        try_join_all(known.iter().map(|plan| remove(&manager, &plan.stack, &observed, &flow.run.sink)))
            .await?;
    }
    Ok(flow.end_on_swarm(exit::of(agreed), None).await)
}
