//! Reads what this computer knows of the inventory's past, and lets the swarm remember the inventory.

use std::fs;
use std::path::Path;

use jiff::Timestamp;
use skep_agent::resource::file::sha256;
use skep_event::{Command, Event};
use skep_exec::apply::{self, Ending, Record, state_dir};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::revisions::{FileState, Revisions};
use skep_plan::cluster::{LocalHistory, REVISIONS_LABEL};
use skep_plan::plan::swarm::{SwarmAction, old_inventory, outsiders};
use skep_plan::plan::undo::PastAction;

use crate::run::failure::Failure;
use crate::run::{Fleet, Run};

impl Run<'_> {
    /// Reads the parts of the history that matter for these hosts. A healthy swarm needs no journal.
    pub(crate) fn history(&self, fleet: &Fleet) -> LocalHistory {
        let mut history = LocalHistory { file: self.file.state.clone(), ..LocalHistory::default() };
        let view = self.view(fleet);
        let membership = view.membership();
        match &membership.ours {
            None => history.backup = apply::backup_notes::newest(self.inventory),
            Some(roster)
                if roster.old_name(self.inventory).is_some()
                    || outsiders::strangers(membership, roster).next().is_some() => {}
            Some(_)
                if membership.standings.values().any(|one| matches!(one, NodeStanding::CutOff { .. })) => {}
            Some(_) => return history,
        }
        read_journals(&mut history);
        history
    }

    /// Fails if the user's inventory is older than the one that the swarm follows.
    pub(crate) fn refuse_old_inventory(&self, revisions: &Revisions) -> Result<(), Failure> {
        let Some(file) = &self.file.state else { return Ok(()) };
        match old_inventory::older(self.inventory, file, revisions) {
            Some(refusal) if !self.common.trust_inventory => {
                Err(Failure::refused(&refusal.message).help(refusal.help()))
            }
            _ => Ok(()),
        }
    }

    /// Lets the swarm remember that it follows `inventory`, which is in `file`. An old copy is not remembered.
    pub(crate) async fn remember(&self, fleet: &Fleet, inventory: &Inventory, file: Option<&FileState>) {
        let view = self.view(fleet);
        let Some((roster, file)) = view.membership().ours.as_ref().zip(file) else { return };
        let label =
            Revisions::of(&roster.cluster).label_after(inventory, file, &self.owner.who, Timestamp::now());
        let Some(label) = label.filter(|_| old_inventory::doubt(&view).is_none()) else { return };
        let labelled = apply::label_swarm(&fleet.sessions, &roster.cluster.id, REVISIONS_LABEL, &label);
        if let Some(Err(fault)) = self.unless_stopped(labelled).await {
            let cause = format!("the next run notes this inventory in the swarm: {fault}");
            (self.sink)(Event::Retrying { node: roster.via.clone(), cause });
        }
    }
}

/// The state of an inventory file now. None if it is not a plain file.
pub(crate) fn file_state(path: &Path) -> Option<FileState> {
    let saved = fs::metadata(path).ok().filter(fs::Metadata::is_file)?.modified().ok()?;
    let text = skep_base::encoding::decode(skep_base::user_file::read(path).ok()?).ok()?;
    Some(FileState {
        computer: crate::run::computer(),
        path: real(path)?,
        sum: sum(&text),
        saved: saved.try_into().ok()?,
    })
}

/// Whether an inventory file has had this node in a run from this computer.
pub(crate) fn has_had(path: &Path, node: &NodeName) -> bool {
    let mut history = LocalHistory { file: file_state(path), ..LocalHistory::default() };
    read_journals(&mut history);
    history.nodes.contains(node)
}

/// Whether a run from this computer has had a plan for this stack.
pub(crate) fn knows_stack(name: &str) -> bool {
    records()
        .flat_map(|record| record.events)
        .any(|event| matches!(event, Event::StackPlanned { plan } if plan.stack == name))
}

/// Whether the last deployment of an inventory file from this computer has failed, or was rolled back.
pub(crate) fn has_deployed_badly(path: &Path) -> bool {
    let Some(path) = real(path) else { return false };
    records_of(&path).find_map(|record| is_bad_deployment(&record)).unwrap_or(false)
}

/// None if the run says nothing about the files of the stacks.
fn is_bad_deployment(record: &Record) -> Option<bool> {
    let Event::Started { command, .. } = record.started()? else { return None };
    let has_failed = record.events.iter().any(|event| matches!(event, Event::ServiceFailed { .. }));
    let went_well = record.ending() == Ending::Ok;
    match command {
        Command::StackRollback if went_well => Some(true),
        Command::Up | Command::StackDeploy if has_failed || went_well => Some(has_failed),
        _ => None,
    }
}

/// What identifies the text of an inventory, however an editor has saved it.
pub(crate) fn sum(text: &str) -> String {
    sha256(text.replace(['\r', '\u{feff}'], "").trim_end().as_bytes())[..16].to_owned()
}

fn real(path: &Path) -> Option<String> {
    Some(fs::canonicalize(path).ok()?.to_string_lossy().into_owned())
}

/// The past runs that can be read, the newest first.
fn records() -> impl Iterator<Item = Record> {
    let state = state_dir();
    apply::list(&state).unwrap_or_default().into_iter().filter_map(move |id| Record::read(&state, &id).ok())
}

/// The same for the inventory file with this real path.
fn records_of(path: &str) -> impl Iterator<Item = Record> {
    records().filter(move |record| {
        matches!(record.started(), Some(Event::Started { inventory, .. }) if real(inventory).as_deref() == Some(path))
    })
}

/// Adds the nodes and the names that the inventory file had in earlier runs.
fn read_journals(history: &mut LocalHistory) {
    let Some(file) = &history.file else { return };
    for record in records_of(&file.path) {
        if let Some(Event::Started { cluster, nodes, .. }) = record.started() {
            history.nodes.extend(nodes.iter().cloned());
            history.names.insert(cluster.clone());
            history.removed.extend(record.past_run().list.into_iter().filter_map(|step| match step.what {
                PastAction::Swarm(SwarmAction::Remove { node_id, labels, .. }, _) => Some((node_id, labels)),
                _ => None,
            }));
        }
    }
}
