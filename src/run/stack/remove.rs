//! `skep stack rm`.

use futures_util::future::try_join_all;
use skep_event::Command;
use skep_gate::{StackChange, Subject};
use skep_stack::plan::of_stack;

use super::START_LIMIT;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::workflow::Workflow;

pub(crate) async fn run(common: &Common, stacks: &[String]) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let (flow, manager, mut swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRm).await?;
    let mut known = Vec::new();
    for stack in stacks {
        let parts = [&swarm.services, &swarm.networks, &swarm.configs, &swarm.secrets];
        if parts.iter().all(|list| of_stack(list, stack).next().is_none()) {
            common.printer().note(&format!("the swarm has no stack `{stack}`"));
            continue;
        }
        known.push(flow.check_on(&manager, &swarm, &StackChange::remove(stack, &swarm)).await);
        swarm.services.retain(|service| skep_docker::Labels::of(service).stack() != Some(stack));
    }
    known.iter().for_each(|change| flow.show_stack(&change.planned.shown));
    // A stack without services still has networks or configs to lose.
    let agreed = known.is_empty()
        || !known.iter().any(|it| it.is_refused()) && flow.confirm("Remove this? Named volumes stay.");
    if agreed {
        try_join_all(
            known.iter().map(async |change| flow.executor(&manager, change, START_LIMIT).remove().await),
        )
        .await?;
    }
    Ok(flow.end_on_swarm(exit::of(agreed), None).await)
}
