//! Chooses a node for each volume that a stack follows, if no node has that label yet.

use serde_json::Value;
use skep_agent::backup::folders::is_folder;
use skep_agent::backup::new_folders;
use skep_exec::fleet::agent_commands::AgentCommands;
use skep_stack::convert::Stack;
use skep_stack::pins::{self, NewLabel};
use skep_stack::plan::Observed;
use skep_volumes::renames;
use skep_volumes::ties::{self, Ties};

use crate::run::options::Caller;
use crate::run::volume::catalog;

use crate::run::workflow::Workflow;

/// The labels that a deployment of these services adds, and why it must not begin.
pub(super) async fn plan(flow: &Workflow<'_>, stack: &Stack, specs: &[Value], observed: &Observed) -> Ties {
    let inventory = flow.run.inventory;
    if let Some(problem) = renames::problem(stack, observed, inventory) {
        return Ties { problems: vec![problem], ..Ties::default() };
    }
    let mut volumes = ties::wanted(specs, observed, inventory);
    let is_labelled = |volume: &str| observed.nodes.iter().any(|node| pins::place(node, volume).is_some());
    volumes.retain(|volume| {
        if inventory.backup.is_some() { !ties::is_settled(volume, observed) } else { !is_labelled(volume) }
    });
    if volumes.is_empty() {
        return Ties::default();
    }
    let catalog = catalog::for_deployment(flow, observed, &Vec::from_iter(volumes.clone()), specs).await;
    // A folder on a file server is the same everywhere.
    let is_remote =
        |name: &String| catalog.measures.iter().any(|((_, own), measure)| own == name && measure.is_remote);
    volumes.retain(|name| !is_remote(name));
    if flow.run.common.caller == Caller::ServeAlone {
        // It cannot look at folders. It deploys no service with an unplaced one, but compares it with the swarm.
        volumes
            .retain(|name| !ties::is_in_share(name, inventory) && !ties::is_unplaced_folder(name, observed));
    }
    let names = inventory.nodes.iter().map(|node| node.name.clone());
    let silent: Vec<_> = names
        .filter(|node| !catalog.volumes.contains_key(node) && !catalog.states.contains_key(node))
        .collect();
    let mut ties = ties::plan(&volumes, specs, &catalog, &silent);
    let is_new = |volume: &&str| catalog.volumes.values().flatten().all(|own| own.name != *volume);
    let new: Vec<_> = ties.labels.iter().map(|label| &*label.volume).filter(is_new).collect();
    ties.warnings.extend(renames::leftover(stack, &new, observed, inventory));
    Ties { catalog: Some(catalog), ..ties }
}

/// Lets the backups of each node know the folders that have got their label there.
pub(super) async fn note_folders(flow: &Workflow<'_>, labels: &[NewLabel]) {
    let is_copied = |label: &&NewLabel| flow.run.inventory.backup.is_some() && is_folder(&label.volume);
    for label in labels.iter().filter(is_copied) {
        // If this fails, the next backup finds the folder by its container.
        flow.run(&|node| node.0 == label.node, new_folders::COMMAND, &label.volume).await;
    }
}
