//! `skep stack rm`.

use futures_util::future::try_join_all;
use skep_event::Command;
use skep_gate::{Decision, Origin, StackChange};

use super::START_LIMIT;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::run::{execute, gate};

pub(crate) async fn run(common: &Common, stacks: &[String]) -> Result<u8, Failure> {
    let common = &common.with_one_plan();
    let inventory = load_without_files(common)?;
    let (flow, manager, mut swarm) = Workflow::begin_on_swarm(common, &inventory, Command::StackRm).await?;
    let connections = flow.connections();
    let mut decisions = Vec::new();
    for stack in stacks {
        let change = StackChange::remove(stack, &swarm);
        // A stack without services still has networks or configs to lose.
        if change.planned.shown.is_empty() {
            common.printer().note(&format!("the swarm has no stack `{stack}`"));
            continue;
        }
        decisions.push(gate::for_services(connections, &manager, &swarm, &change, Origin::Swarm).await);
        swarm.services.retain(|service| service.labels().stack() != Some(stack));
    }
    for decision in &decisions {
        flow.run.show_stack(&decision.plan().planned.shown);
    }
    let Some(changes) = decisions.into_iter().map(Decision::allowed).collect::<Option<Vec<_>>>() else {
        return Ok(flow.end_on_swarm(exit::FAILED, None).await);
    };
    if !changes.is_empty() && !flow.confirm("Remove this? Named volumes stay.") {
        return Ok(flow.end_on_swarm(exit::FAILED, None).await);
    }
    let remove = async |change| execute::executor(&connections, &manager, change, START_LIMIT).remove().await;
    let others_run = try_join_all(changes.iter().map(remove)).await?;
    Ok(flow.end_on_swarm(exit::of(!others_run.contains(&false)), None).await)
}
