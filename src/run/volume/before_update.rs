//! Backs up the data of services before `skep serve` gives them another image.

use skep_agent::backup::before_update::{COMMAND, DONE};
use skep_base::words::shortened;
use skep_docker::SwarmSnapshot;
use skep_exec::fleet::agent_commands::AgentCommands;
use skep_gate::StackChange;
use skep_gate::project::ProjectChange;
use skep_plan::plan::layout::Layout;
use skep_stack::compose::Document;
use skep_volumes::before_update::{LABEL, Precaution};

use crate::run::exit;
use crate::run::failure::Failure;

/// The code of the failure. Nothing has changed, and each later poll tries again.
pub(crate) const WAITS: u8 = exit::PENDING;

/// What a change of services needs.
pub(crate) fn of_change(change: &StackChange, swarm: &SwarmSnapshot, layout: &Layout) -> Vec<Precaution> {
    let work = change.planned.work.iter();
    work.filter_map(|work| Precaution::of(work.running.as_ref()?, &work.spec, swarm, layout)).collect()
}

/// What a deployment of a project needs.
pub(crate) fn of_project(change: &ProjectChange) -> Vec<Precaution> {
    let Some(rollout) = change.rollout() else { return Vec::new() };
    let running = rollout.last.iter().flat_map(Document::services);
    running
        .filter_map(|old| Precaution::in_project(old, rollout.wanted.service(old.key)?, &change.node))
        .collect()
}

pub(crate) async fn back_up(nodes: &dyn AgentCommands, precautions: &[Precaution]) -> Result<(), Failure> {
    for precaution in precautions {
        let job = serde_json::json!(precaution.job()).to_string();
        let answers = nodes.run(&|node| precaution.nodes.contains(node), COMMAND, &job).await;
        for node in &precaution.nodes {
            let cause = match answers.iter().find(|(own, _)| own == node).map(|(_, answer)| answer) {
                Some(Ok(printed)) if printed.trim() == DONE => continue,
                Some(Ok(printed)) if !printed.trim().is_empty() => printed.trim(),
                Some(Err(fault)) => &fault.cause,
                _ => "its agent does not answer",
            };
            let message = format!(
                "the update of {} waits for a backup on {node}: {}",
                precaution.service,
                shortened(cause, 200)
            );
            let help = format!(
                "check the backup with `skep volume backup --limit {node}`, or do without it by the label `{LABEL}: \"false\"`"
            );
            return Err(Failure::new(WAITS, message).help(help));
        }
    }
    Ok(())
}
