//! `skep swarm backup`, `restore` and `recover`.

pub(super) mod file;
mod held_state;
mod later;
mod node_key;
mod output;
mod trial;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};
use skep_agent::backup::places::SETTINGS;
use skep_agent::host::Fault;
use skep_base::words::{shell_word, typed_word};
use skep_docker::SwarmSnapshot;
use skep_engine::Engine;
use skep_event::Command;
use skep_exec::apply::backup_notes as notes;
use skep_exec::apply::{self, ARCHIVE, NODE_KEY};
use skep_gate::Allowed;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::checks::member_settings;
use skep_plan::cluster::backup::{Manifest, VERSION};
use skep_plan::cluster::{BACKUP_LABEL, Choices, ClusterView, Finding, restoring};
use skep_plan::plan::Plan;
use skep_plan::plan::swarm::{SwarmAction, rescue};
use skep_stack::workloads;
use skep_view::report::Cue;
use skep_volumes::Catalog;

use crate::run::commands::backup::file::{Backup, MOST, NODE_KEY_PATH, Readers, ask, decrypt, keys, open};
use crate::run::commands::swarm_keys;
use crate::run::driver::{self, Goal, Request, outlook};
use crate::run::execute;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices, known_nodes, load_without_files};
use crate::run::nodes::connections::Connections;
use crate::run::nodes::settle;
use crate::run::options::Common;
use crate::run::volume::swarm_file;
use crate::run::workflow::{DO_THIS, Workflow};

/// A backup holds all secrets of the swarm, and a thief can try passphrases without limit.
const SHORTEST_PASSPHRASE: usize = 8;

/// What errors call the file beside the backups of volumes.
const STORED: &str = "the backup of the swarm";

const OLD_KEY: &str =
    "the unlock key is the one of the backup again: run `skep swarm lock` to print it, and store it";

/// Writes the state of the swarm to an encrypted file.
pub(crate) async fn save(
    common: &Common,
    output: Option<PathBuf>,
    recipients: &[String],
) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut words =
        Vec::from_iter(output.iter().map(|path| format!("-o {}", typed_word(&path.to_string_lossy()))));
    words.extend(recipients.iter().map(|key| format!("-r {}", typed_word(key))));
    let path = output.unwrap_or_else(|| notes::default_name(&inventory.name));
    let lookalike = output::check(&path)?;
    let readers = if recipients.is_empty() { new_passphrase(ask)? } else { Readers::Keys(keys(recipients)?) };
    let common = &common.with_one_plan();
    let mut flow = Workflow::begin(common, &inventory, Command::SwarmBackup, &[]).await?;
    flow.run.words = words;
    let plan = |view: &ClusterView<'_>| {
        let mut plan = rescue::backup(view);
        if let Some(dialogue) = common.open_dialogue()
            && let Some(second_copy) = saving_node(&plan).and_then(|node| swarm_file::plan(view, node))
        {
            dialogue.foresee(vec![second_copy.into()]);
        }
        if let Some(earlier) = &lookalike {
            plan.warn([Finding::warning(format!(
                "{} exists, and skep cannot tell that it is an earlier backup, so that file is kept as {}",
                path.display(),
                earlier.kept_as.display()
            ))]);
        }
        plan
    };
    let Some(plan) = execute::propose(&mut flow, DO_THIS, plan).await else { return Ok(flow.end().await) };
    let mut fetched = None;
    if let Some(node) = saving_node(&plan) {
        execute::steps(&mut flow, &plan).await;
        if flow.is_well() {
            fetched = Some(fetch(flow.connections(), node).await);
        }
        apply::remove_state_copies(&flow.fleet.sessions[node]).await;
    }
    let written = match fetched {
        Some(Ok(backup)) => write(&mut flow, backup, readers, &path).await.map(Some),
        Some(Err(fault)) => Err(fault.into()),
        None => Ok(None),
    };
    let code = flow.end().await;
    let Some((backup, size)) = written? else { return Ok(code) };
    let holds = backup.manifest.holds.to_string();
    let holds = if holds.is_empty() { "no services yet".to_owned() } else { holds };
    common.printer().note(&format!(
        "wrote {} ({} KiB): {holds}. `skep swarm restore` starts the swarm again from it",
        path.display(),
        size.div_ceil(1024)
    ));
    Ok(code)
}

/// The manager that copies its state.
fn saving_node(plan: &Plan) -> Option<&NodeName> {
    let (node, _) = plan.swarm_actions().find(|(_, it)| matches!(it, SwarmAction::SaveState { .. }))?;
    Some(node)
}

/// Returns the size of the file too.
async fn write(
    flow: &mut Workflow<'_>,
    backup: Backup,
    readers: Readers,
    path: &Path,
) -> Result<(Backup, usize), Failure> {
    let content = backup.encrypt(readers)?;
    output::write(path, &content)?;
    let Manifest { name, swarm, made, node, .. } = &backup.manifest;
    notes::saved(name, path);
    // Only the status and the messages read the label, so the backup is good without it.
    let _ = apply::label_swarm(&flow.fleet.sessions, swarm, BACKUP_LABEL, made).await;
    swarm_file::keep(flow, node, &content).await?;
    Ok((backup, content.len()))
}

fn new_passphrase(ask: impl Fn(&str) -> Result<SecretString, Failure>) -> Result<Readers, Failure> {
    let first = ask("Passphrase for the backup: ")?;
    if first.expose_secret().trim().chars().count() < SHORTEST_PASSPHRASE {
        let message =
            format!("the passphrase has fewer than {SHORTEST_PASSPHRASE} characters; nothing was changed");
        return Err(Failure::usage(message)
            .help("use several words, or your SSH key: `--recipient ~/.ssh/id_ed25519.pub`"));
    }
    let second = ask("Repeat the passphrase: ")?;
    match first.expose_secret() == second.expose_secret() {
        true => Ok(Readers::Passphrase(first)),
        false => Err(Failure::usage("the two passphrases differ; nothing was changed")),
    }
}

/// Fetches the state from the manager that has copied it, with everything that a restore needs.
async fn fetch(connections: Connections<'_>, node: &NodeName) -> Result<Backup, Fault> {
    let sessions = &connections.fleet.sessions;
    let session = sessions.get(node).ok_or_else(|| Fault::new(node, "no connection"))?;
    let state = apply::fetch_state(session, MOST).await?;
    let view = connections.view();
    let membership = view.membership();
    let roster = membership.ours.as_ref().ok_or_else(|| Fault::new(node, "is no longer in the swarm"))?;
    let record = membership.record(node).ok_or_else(|| Fault::new(node, "is no longer in the swarm"))?;
    // The address that the manager advertises, not the one that others see.
    let address = view.hosts[node].engine().map_or(&record.addr, |running| &running.swarm.node_addr).clone();
    let manifest = Manifest {
        version: VERSION,
        name: connections.run.inventory.name.clone(),
        swarm: roster.cluster.id.clone(),
        node: node.clone(),
        address,
        engine: record.engine_version.clone(),
        made: jiff::Timestamp::now().to_string(),
        holds: apply::ask_engine(sessions, &roster.via, Engine::holdings).await?,
    };
    let unlock_key = match roster.cluster.autolock {
        true => apply::ask_engine(sessions, &roster.via, Engine::unlock_key).await?,
        false => None,
    };
    // The manager has it even if this computer does not.
    let password =
        session.output_of(&format!("[ ! -e {SETTINGS}/password ] || cat {SETTINGS}/password"), MOST).await?;
    let volumes_password =
        String::from_utf8(password).ok().filter(|text| !text.is_empty()).map(SecretString::from);
    Ok(Backup { manifest, state, unlock_key, volumes_password })
}

/// Starts the swarm of a backup, then lets the other nodes join it. With `is_trial`, does that on a throwaway node only.
/// Without a file, takes the newest one beside the backups of volumes.
pub(crate) async fn restore(
    common: &Common,
    path: Option<&Path>,
    identity: Option<&PathBuf>,
    node: Option<NodeName>,
    is_trial: bool,
) -> Result<u8, Failure> {
    if let (Some(path), true) = (path, is_trial) {
        return trial::run(common, &open(path, identity)?).await;
    }
    let inventory = load_without_files(common)?;
    known_nodes(&inventory, node.as_slice(), |unknown| {
        format!("`--node` names {unknown}, which the inventory does not have")
    })?;
    let mut early = None;
    if path.is_none() && !is_trial {
        // New machines cannot read the backups yet.
        early = stored(common, &inventory).await.ok();
    }
    let known = match path {
        Some(path) => Some(open(path, identity)?),
        None if is_trial => {
            return trial::run(common, &decrypt(&stored(common, &inventory).await?, STORED, identity)?).await;
        }
        None => early.as_ref().map(|content| decrypt(content, STORED, identity)).transpose()?,
    };
    let origin = match &known {
        Some(Backup { manifest, .. }) => {
            Some((manifest.made.as_str(), first_manager(&inventory, manifest, node.as_ref())?))
        }
        None => None,
    };
    let reading = common;
    let common = &common.with_one_plan();
    if let Some(dialogue) = common.open_dialogue() {
        dialogue.foresee_restore([vec![later::revival(origin)], outlook::after_rescue(&inventory)].concat());
    }
    if inventory.backup.is_some()
        && let Some(code) = prepare_hosts(common, path.is_some()).await?
    {
        return Ok(code);
    }
    let backup = match known {
        Some(backup) if path.is_some() => backup,
        known => {
            // A machine that had another name has opened its repository only now.
            let newest = stored(reading, &inventory).await?;
            match known {
                Some(backup) if early.as_ref() == Some(&newest) => backup,
                _ => decrypt(&newest, STORED, identity)?,
            }
        }
    };
    let node = first_manager(&inventory, &backup.manifest, node.as_ref())?;
    let mut flow =
        Workflow::begin(common, &inventory, Command::SwarmRestore, std::slice::from_ref(&node)).await?;
    flow.run.words = restore_words(path, identity, &node);
    if let Some(dialogue) = common.open_dialogue() {
        dialogue.foresee(outlook::after_rescue(&inventory));
    }
    if restoring::backup_time(&flow.view()) == Some(&backup.manifest.made) {
        flow.run.note("an earlier run has restored this backup, but did not finish");
    } else {
        start(&mut flow, &backup, &backup.manifest, &node).await?;
    }
    if flow.is_well() {
        if backup.unlock_key.is_some() {
            flow.run.note(OLD_KEY);
        }
        flow.look_again().await;
        settle::await_leader(&mut flow).await;
        settle::await_lost_members(&mut flow).await;
    }
    continue_with_all(flow).await
}

/// The node on which the swarm starts. Fails if the names in the backup do not fit the inventory.
fn first_manager(
    inventory: &Inventory,
    manifest: &Manifest,
    chosen: Option<&NodeName>,
) -> Result<NodeName, Failure> {
    check_name(inventory, manifest)?;
    let node = chosen.unwrap_or(&manifest.node);
    if inventory.node(node).is_some() {
        return Ok(node.clone());
    }
    let other = inventory.managers().next().map_or("NODE", |manager| &manager.name.0);
    let help = format!(
        "call its machine {node} again, so that it gets the volumes of {node} too; or start the swarm on another node: \
         `--node {other}`"
    );
    Err(Failure::usage(format!("the backup comes from {node}, which the inventory does not have")).help(help))
}

/// Gives new machines their engines and their volumes, so that the services find their data when the swarm starts them.
/// Returns an exit code if the restore cannot go on.
async fn prepare_hosts(common: &Common, has_file: bool) -> Result<Option<u8>, Failure> {
    let inventory = match WholeInventory::load(common).await {
        // The rescue itself must work even if files that the inventory names were lost too.
        Err(failure) if has_file => {
            failure.print(&common.printer());
            return Ok(None);
        }
        loaded => loaded?.without_stacks(),
    };
    common.cue(Cue::Continues);
    let choices = Choices { hosts_only: true, ..choices(common, &Default::default()) };
    let code = Box::pin(driver::run(common, Request::of(&inventory, choices), Goal::Apply)).await?;
    Ok(Some(code).filter(|code| ![exit::OK, exit::UNREACHABLE].contains(code)))
}

/// The newest backup of the swarm beside the backups of volumes.
async fn stored(common: &Common, inventory: &Inventory) -> Result<Vec<u8>, Failure> {
    if inventory.backup.is_none() {
        return Err(Failure::usage("no file is named, and the inventory has no `backup`")
            .help("name the file that `skep swarm backup` has written"));
    }
    swarm_file::newest(common, inventory, MOST).await
}

/// Opens the backup at `path`, or else the newest one beside the backups of volumes or on this computer. None if there is none.
pub(super) async fn open_newest(
    connections: Connections<'_>,
    catalog: &Catalog,
    path: Option<&Path>,
    identity: Option<&PathBuf>,
) -> Result<Option<Backup>, Failure> {
    let run = connections.run;
    let local = notes::newest(run.inventory).map(|(_, path)| path).filter(|path| path.exists());
    let backup = if path.is_none()
        && let Some(content) = swarm_file::fetch(connections, catalog, MOST).await?
    {
        run.reporter.pause(|| decrypt(&content, STORED, identity))
    } else if let Some(path) = path.or(local.as_deref()) {
        run.reporter.pause(|| open(path, identity))
    } else {
        return Ok(None);
    };
    let backup = backup.ok_or_else(|| Failure::failed("the backup of the swarm was not opened"))??;
    check_name(run.inventory, &backup.manifest).map(|()| Some(backup))
}

/// Plans a restore and asks. Then sends the state to the node, and starts the swarm there.
pub(super) async fn start(
    flow: &mut Workflow<'_>,
    backup: &Backup,
    manifest: &Manifest,
    node: &NodeName,
) -> Result<(), Failure> {
    let (held, network) = (held_state::of(backup), backup.member_network());
    let plan = |view: &ClusterView<'_>| {
        let mut plan = rescue::restore(view, manifest, backup.unlock_key.is_some(), node);
        plan.warn(
            view.hosts.get(node).and_then(|host| member_settings::lost_data_path(node, host, &network)),
        );
        if held.is_none() && !plan.is_empty() {
            let message =
                "skep cannot read the log in the backup, so the services start at once, as they were then";
            plan.warn([Finding::warning(message)
                .remedy("go on only if no volume has moved and no image has changed since the backup")]);
        }
        plan
    };
    let Some(plan) = &execute::propose(flow, DO_THIS, plan).await else { return Ok(()) };
    // The node becomes the manager of the backup, whose port is in the swarm's log.
    if let Some(host) = flow.fleet.hosts.get_mut(node) {
        host.facts.surroundings.hardware.member = network.clone();
    }
    let state = held.as_ref().unwrap_or(&backup.state);
    let mut sent = flow.fleet.sessions[node].send_file(ARCHIVE, state).await.map_err(Failure::from);
    if let (Ok(()), Some(key)) = (&sent, &backup.unlock_key) {
        sent = send_node_key(flow.connections(), node, &backup.node_key().unwrap_or_default(), key).await;
    }
    if sent.is_ok() {
        execute::steps(flow, plan).await;
    }
    apply::remove_state_copies(&flow.fleet.sessions[node]).await;
    sent
}

/// What the user has to type after `swarm restore`.
fn restore_words(path: Option<&Path>, identity: Option<&PathBuf>, node: &NodeName) -> Vec<String> {
    let word = |path: &Path| typed_word(&path.to_string_lossy());
    let identity = identity.iter().map(|path| format!("--identity {}", word(path)));
    path.map(word).into_iter().chain(identity).chain([format!("--node {node}")]).collect()
}

/// Fails if the backup is of another swarm than the inventory.
fn check_name(inventory: &Inventory, manifest: &Manifest) -> Result<(), Failure> {
    let Manifest { name, made, .. } = manifest;
    if apply::former_names(&apply::state_dir(), &inventory.name).contains(name) {
        return Ok(());
    }
    let message = format!("the backup of {made} is of the swarm {name}, not {}", inventory.name);
    let help = format!("write `name: {name}` to the inventory, or choose another with `--inventory`");
    Err(Failure::usage(message).help(help))
}

/// Starts the swarm again with one manager, then lets the other nodes join it.
pub(crate) async fn recover(common: &Common, lost: Vec<NodeName>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let common = &common.with_one_plan();
    if let Some(dialogue) = common.open_dialogue() {
        dialogue.foresee(outlook::after_rescue(&inventory));
    }
    let mut flow = Workflow::begin(common, &inventory, Command::SwarmRecover, &lost).await?;
    let names: Vec<&str> = lost.iter().map(|name| name.0.as_str()).collect();
    flow.run.words = Vec::from_iter((!lost.is_empty()).then(|| format!("--lost {}", names.join(","))));
    let lost = lost.iter().cloned().collect();
    settle::await_certainty(&mut flow).await;
    if let Some(plan) = execute::propose(&mut flow, DO_THIS, |view| recovery(view, &lost)).await {
        execute_unlocked(&mut flow, &plan).await?;
    }
    // The records of managers that have new addresses are recognised only when they are down.
    if flow.is_well() {
        flow.look_again().await;
        settle::await_lost_members(&mut flow).await;
    }
    continue_with_all(flow).await
}

/// Without a leader, no service can be read, but the projects and shares of the lost nodes are known.
fn recovery(view: &ClusterView<'_>, lost: &BTreeSet<NodeName>) -> Plan {
    let mut plan = rescue::recover(view, lost);
    if !plan.is_empty() {
        let unread = SwarmSnapshot::default();
        let all = workloads::on_hosts(&unread, view.hosts, Some(view.inventory));
        let off = lost.iter().filter(|node| !view.hosts.contains_key(node));
        plan.warn(off.flat_map(|node| workloads::stranded(&all, &[], node)));
    }
    plan
}

/// Executes a plan. Managers of a locked swarm whose logs it opens get their key files without the lock meanwhile.
pub(crate) async fn execute_unlocked(flow: &mut Workflow<'_>, plan: &Allowed<Plan>) -> Result<(), Failure> {
    use SwarmAction::{Readdress, Revive};
    let locked = Vec::from_iter(plan.swarm_actions().filter_map(|(node, action)| match action {
        Revive { root, locked: true, .. } | Readdress { root, locked: true, .. } => Some((node, root)),
        _ => None,
    }));
    if locked.is_empty() {
        execute::steps(flow, plan).await;
        return Ok(());
    }
    let key = match flow.connections().ask_manager(Engine::unlock_key).await {
        Ok(Some(Some(key))) => key,
        _ => swarm_keys::read_key(&flow.run).await?,
    };
    let send = async {
        for (node, root) in &locked {
            let file = format!("cat {}", shell_word(&root.join(NODE_KEY_PATH).to_string_lossy()));
            let file = flow.fleet.sessions[*node].output_of(&file, 1 << 20).await?;
            send_node_key(flow.connections(), node, &String::from_utf8_lossy(&file), &key).await?;
        }
        Ok::<(), Failure>(())
    };
    let sent = send.await;
    let is_done = sent.is_ok() && execute::steps(flow, plan).await;
    for (node, _) in locked {
        apply::remove_state_copies(&flow.fleet.sessions[node]).await;
    }
    if is_done {
        flow.look_again().await;
        swarm_keys::unlock_with(flow.connections(), &key).await?;
    }
    sent
}

/// Unlocks the key file of a manager on this computer, and sends it to the manager.
async fn send_node_key(
    connections: Connections<'_>,
    node: &NodeName,
    file: &str,
    key: &SecretString,
) -> Result<(), Failure> {
    let unlocked = node_key::unlock(file, key).ok_or_else(|| {
        Failure::failed(format!("this unlock key does not fit the key file of {node}; nothing was changed"))
            .help("an older key may still be needed, if the manager was off when the key was replaced")
    })?;
    let session = &connections.fleet.sessions[node];
    session.send_file(NODE_KEY, unlocked.expose_secret().as_bytes()).await.map_err(Failure::from)
}

/// Ends a rescue. If the swarm works again, does for the other nodes what `skep up` does.
async fn continue_with_all(flow: Workflow<'_>) -> Result<u8, Failure> {
    let (common, is_done) = (flow.run.common, flow.is_well());
    let is_paused = restoring::backup_time(&flow.view()).is_some();
    if !is_done {
        return Ok(flow.end().await);
    }
    common.cue(Cue::Continues);
    flow.end().await;
    common.printer().note("the swarm works again; next, the other nodes join it, as with `skep up`");
    if is_paused {
        common
            .printer()
            .note("no task starts until the stacks are deployed; if this run fails, `skep up` goes on");
    }
    // Nodes that did not answer a moment ago are lost, and not booting.
    let common = &Common { wait: common.wait.or(Some(Duration::from_secs(1))), ..common.clone() };
    // The rescue itself must work even if files that the inventory names were lost too.
    let inventory = WholeInventory::load(common).await?;
    driver::run(common, Request::of(&inventory, choices(common, &Default::default())), Goal::Apply).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_passphrase_is_refused() {
        let accepts = |text: &str| new_passphrase(|_| Ok(text.into())).is_ok();
        assert_eq!(
            ["", "a", "a       ", "äöüäöüä", "two words"].map(accepts),
            [false, false, false, false, true]
        );
    }
}
