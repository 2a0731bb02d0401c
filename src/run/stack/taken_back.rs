//! Notes in the swarm which images a rollback has taken from services, so that each computer and `skep serve` leave them out.

use jiff::Timestamp;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::ledger;
use skep_exec::apply::stack::Manager;
use skep_plan::cluster::Finding;
use skep_stack::ledger::{ImageState, Ledger};
use skep_stack::plan::StackPlan;
use skep_stack::taken_back::{Rejected, TakenBack, goes_back_further, has_run_rejected};

use super::select;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// What a rollback does to the image of a service.
pub(crate) struct ImageChange {
    pub(crate) service: String,
    /// None if a failed update has gone back by itself.
    pub(crate) loses: Option<String>,
    pub(crate) gets: String,
}

pub(crate) fn of(connections: Connections<'_>, swarm: &SwarmSnapshot) -> TakenBack {
    let words = connections.run.common.updates.retry_image.iter();
    let retried = words.filter_map(|word| select::full_name(swarm, word).ok());
    TakenBack { rejected: ledger::in_swarm(swarm).rejected, retried: retried.collect() }
}

/// Fails if a word of `--retry-image` fits several services, and warns if it has no effect.
pub(super) fn check_retries(connections: Connections<'_>, swarm: &SwarmSnapshot) -> Result<(), Failure> {
    for word in &connections.run.common.updates.retry_image {
        if !ledger::in_swarm(swarm).rejected.contains_key(&select::full_name(swarm, word)?) {
            let message =
                format!("a rollback has taken no image from `{word}`, so `--retry-image` does nothing");
            connections.run.warn(&Finding::warning(message));
        }
    }
    Ok(())
}

/// Call this before the rollback, so that no kill and no poll of `skep serve` brings the image back.
pub(crate) async fn note(manager: &Manager, changes: &[ImageChange]) -> Result<(), Failure> {
    let note = |ledger: &mut Ledger| {
        for ImageChange { service, loses, gets } in changes {
            // `skep serve` does not try an image with this state again.
            if let Some(record) =
                ledger.images.get_mut(service).filter(|it| matches!(it.state, ImageState::Failed(_)))
            {
                record.state = ImageState::Deployed;
            }
            let lost = loses.clone().or_else(|| ledger.failed_images.get(service).cloned());
            let is_undone = loses.is_some()
                && ledger.rejected.get(service).is_some_and(|bad| has_run_rejected(bad, gets));
            if is_undone {
                ledger.rejected.remove(service);
            } else if let Some(image) = lost {
                ledger.note_try(service, &image, Timestamp::now());
                if !goes_back_further(ledger, service, &image) {
                    ledger.rejected.insert(service.clone(), image);
                }
            }
        }
    };
    if !changes.is_empty() {
        ledger::change(manager.api(), note).await?;
    }
    Ok(())
}

/// Ends the rejections of the services that a deployment has given another image.
pub(super) async fn forget_replaced(
    connections: Connections<'_>,
    manager: &Manager,
    rejected: &Rejected,
    done: &StackPlan,
) {
    let mut replaced = Vec::from_iter(done.services.iter().filter(|line| rejected.contains_key(&line.name)));
    replaced.retain(|line| line.changes.iter().any(|change| change.key == "image"));
    if !replaced.is_empty() {
        let forget =
            |ledger: &mut Ledger| replaced.iter().for_each(|line| drop(ledger.rejected.remove(&line.name)));
        connections
            .run
            .unread
            .note("which images were taken back", ledger::change(manager.api(), forget).await);
    }
}

/// Lets the next update of these services have a way back of its own, because their data are good again.
pub(crate) async fn forget_first_tries(manager: &Manager, changes: &[ImageChange]) -> Result<(), Failure> {
    let forget = |ledger: &mut Ledger| {
        ledger.first_tries.retain(|service, _| changes.iter().all(|change| change.service != *service));
    };
    if !changes.is_empty() {
        ledger::change(manager.api(), forget).await?;
    }
    Ok(())
}
