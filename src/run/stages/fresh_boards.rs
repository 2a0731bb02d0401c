//! Offers the first login for freshly flashed boards that have no `first_login`, and writes that key into the inventory.

use std::sync::OnceLock;
use std::time::Duration;

use skep_agent::host::Fault;
use skep_agent::resource::Progress;
use skep_base::words::list;
use skep_event::Event;
use skep_exec::fleet::HostSession;
use skep_inventory::edit::{HostName, add_first_login};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::open_hosts::{self, OpenHost, PasswordLogin, needs_keys};
use skep_plan::plan::swarm::old_inventory;

use crate::run::Run;
use crate::run::console::{ask, ssh_key};
use crate::run::exit::Halt;
use crate::run::failure::Failure;
use crate::run::inventory_change::InventoryChange;
use crate::run::nodes::connections::Connections;
use crate::run::nodes::history;
use crate::run::workflow::Workflow;

/// Makes the offer. If the user accepts, the run continues with the changed inventory, which `changed` keeps. Returns the
/// nodes that have got `first_login`. The plan warns of all others.
pub(crate) async fn offer<'a>(flow: &mut Workflow<'a>, changed: &'a OnceLock<Inventory>) -> Vec<NodeName> {
    if flow.halt.is_some() || !ask::may_offer(flow.run.common) {
        return Vec::new();
    }
    let (nodes, inventory) = match ask_and_write(flow.connections()).await {
        Ok(Some(accepted)) => accepted,
        Ok(None) => return Vec::new(),
        Err(failure) => {
            flow.run.note(&format!("skep cannot set up the first login: {}", failure.text()));
            return Vec::new();
        }
    };
    let run = &mut flow.run;
    run.inventory = changed.get_or_init(|| inventory);
    (run.file.edit, run.file.state) = (None, history::file_state(&run.common.inventory));
    flow.fleet.history.file.clone_from(&run.file.state);
    let faults = flow.run.stop.scope(record_own_host_keys(flow, &nodes)).await.unwrap_or_default();
    if !faults.is_empty() {
        faults.into_iter().for_each(|fault| flow.run.print_failure(&fault.into()));
        flow.halt = Some(Halt::Failed);
        return nodes;
    }
    for node in &nodes {
        if needs_keys(&flow.view(), node) {
            flow.fleet.add_fresh(node).await;
        }
    }
    flow.look_again().await;
    nodes
}

/// Returns the nodes and the new inventory. None if there is nothing to offer, or the user declines.
async fn ask_and_write(connections: Connections<'_>) -> Result<Option<(Vec<NodeName>, Inventory)>, Failure> {
    let run = connections.run;
    let view = connections.view();
    let mut boards: Vec<_> = open_hosts::left_open(&view).into_iter().filter(OpenHost::is_fresh).collect();
    // A plan installs no key.
    boards.retain(|board| !(board.lacks_key() && run.policy.only_plans));
    // After a change, an old copy of the inventory would look like the newest one.
    if boards.is_empty() || old_inventory::doubt(&view).is_some() {
        return Ok(None);
    }
    let change = InventoryChange::during(run, |path, text| {
        boards.iter().try_fold(text.to_owned(), |text, board| {
            let host_name = if board.keeps_name { HostName::Keep } else { HostName::OfNode };
            add_first_login(path, &text, &board.node.name.0, host_name)
        })
    })?;
    ensure_key(run, &boards).await?;
    if run.stop.is_asked() || !ask::confirm(&run.reporter, &question(run, &boards)) {
        return Ok(None);
    }
    for board in boards.iter().filter(|board| board.lacks_key()) {
        let session = &connections.fleet.sessions[&board.node.name];
        session.install_keys(&run.identities).await.map_err(Failure::failed)?;
    }
    run.note(change.write()?);
    let nodes: Vec<NodeName> = boards.iter().map(|board| board.node.name.clone()).collect();
    run.note(&format!("wrote `first_login` for {} to {}", list(&nodes), run.common.inventory.display()));
    let mut inventory = run.inventory.clone();
    for node in inventory.nodes.iter_mut().filter(|node| nodes.contains(&node.name)) {
        node.first_login = change.inventory.node(&node.name).and_then(|node| node.first_login.clone());
    }
    Ok(Some((nodes, inventory)))
}

/// Fails if a board needs a key, and the user has none and wants none. With `first_login`, skep could not log in then.
async fn ensure_key(run: &Run<'_>, boards: &[OpenHost<'_>]) -> Result<(), Failure> {
    for board in
        boards.iter().filter(|board| board.login == Some(PasswordLogin::Armbian) || board.lacks_key())
    {
        if !ssh_key::can_be_installed(board.node).await {
            let why = format!("{} is freshly flashed, and its first login needs a key file", board.node.name);
            run.reporter.pause(|| ssh_key::offer(run.common, &why));
            if !ssh_key::can_be_installed(board.node).await {
                let help = "make one with `ssh-keygen -t ed25519`, or name yours as `key` in the inventory";
                return Err(Failure::failed("there is no public key to install").help(help));
            }
        }
    }
    Ok(())
}

fn question(run: &Run<'_>, boards: &[OpenHost<'_>]) -> String {
    let line =
        |board: &OpenHost<'_>| format!("{} is freshly flashed: {}.\n", board.node.name, board.causes());
    let keep_names = boards.iter().all(|board| board.keeps_name);
    let rename = if keep_names { "" } else { "\nA board that is not in a swarm gets the name of its node." };
    let steps = if boards.iter().any(OpenHost::has_readable_password) {
        "installs your SSH key, replaces the image's password with a random one, and closes the consoles."
    } else {
        "installs your SSH key and closes the consoles. The passwords that you have preset stay."
    };
    let file = run.common.inventory.display();
    let what = if run.policy.only_plans {
        format!("Add `first_login` to {file}, so that `skep up` does the first login?")
    } else {
        format!("Add `first_login` to {file}, and do the first login?")
    };
    format!(
        "{}The first login {steps}\n\
         Unless the inventory names a password, SSH then accepts only keys.{rename}\n{what}",
        boards.iter().map(line).collect::<String>()
    )
}

/// skep may have recorded the host key of the image, which the first boot replaces. Returns the faults.
async fn record_own_host_keys(Workflow { run, fleet, .. }: &Workflow<'_>, nodes: &[NodeName]) -> Vec<Fault> {
    let record = async |node: &NodeName, session: &HostSession| {
        let progress = Progress::text("checking that the first boot is over");
        (run.sink)(Event::StepProgress { node: node.clone(), progress });
        session.record_own_host_keys().await
    };
    let recording = fleet.on_sessions(|node| nodes.contains(node), record);
    // The lines of these nodes have ended, so they show no progress.
    let note = "waiting up to five minutes for the end of the first boot, which makes new host keys";
    let results = run.note_if_slow(Duration::from_secs(2), note, recording).await;
    results.into_iter().filter_map(|(_, result)| result.err()).collect()
}
