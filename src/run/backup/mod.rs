//! `skep swarm backup`, `restore` and `recover`.

mod file;
mod node_key;
pub(super) mod notes;
mod trial;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use secrecy::{ExposeSecret, SecretString};
use tokio::time::sleep;

use crate::apply::{self, ARCHIVE, NODE_KEY};
use crate::atomic;
use crate::cluster::backup::{Manifest, VERSION};
use crate::cluster::health::Health;
use crate::cluster::membership::{self};
use crate::cluster::quorum::quorum;
use crate::event::Command;
use crate::facts::Engine;
use crate::host::Fault;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::swarm::{SwarmAction, rescue};
use crate::plan::{Action, Plan};
use crate::run::backup::file::{Backup, MOST, NODE_KEY_PATH, Readers, ask, keys, open};
use crate::run::change::Change;
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices, load_without_files};
use crate::run::options::Common;
use crate::run::{exit, swarm_keys, up};
use crate::words::{shell_word, typed_word};

/// How long a manager may take to notice that the others are gone.
const NOTICES: Duration = Duration::from_secs(60);

/// A backup holds all secrets of the swarm, and a thief can try passphrases without limit.
const SHORTEST_PASSPHRASE: usize = 8;

/// Writes the state of the swarm to an encrypted file.
pub(crate) async fn save(
    common: &Common,
    output: Option<PathBuf>,
    recipients: &[String],
) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let readers = if recipients.is_empty() { new_passphrase(ask)? } else { Readers::Keys(keys(recipients)?) };
    let path = output.unwrap_or_else(|| notes::default_name(&inventory.name));
    let mut change = Change::begin(common, &inventory, Command::SwarmBackup, &[]).await?;
    let Some(plan) = change.agree("Do this?", rescue::backup).await else { return Ok(change.end().await) };
    let fetched = match saver(&plan) {
        Some(node) => {
            change.execute(&plan).await;
            let fetched = if change.is_well() { Some(fetch(&change, node).await) } else { None };
            apply::remove_state_copies(&change.observation.sessions[node]).await;
            fetched
        }
        None => None,
    };
    let code = change.end().await;
    let Some(backup) = fetched else { return Ok(code) };
    let backup = backup.map_err(failed)?;
    let content = backup.encrypt(readers)?;
    atomic::write(&path, &content, 0o600)
        .map_err(|error| Failure::new(exit::FAILED, format!("{}: {error}", path.display())))?;
    notes::saved(&inventory.name, &path);
    let holds = backup.manifest.holds.to_string();
    let holds = if holds.is_empty() { "no services yet".to_owned() } else { holds };
    common.printer().note(&format!(
        "wrote {} ({} KiB): {holds}. `skep swarm restore` starts the swarm again from it",
        path.display(),
        content.len().div_ceil(1024)
    ));
    Ok(code)
}

fn new_passphrase(ask: impl Fn(&str) -> Result<SecretString, Failure>) -> Result<Readers, Failure> {
    let first = ask("Passphrase for the backup: ")?;
    if first.expose_secret().trim().chars().count() < SHORTEST_PASSPHRASE {
        let message =
            format!("the passphrase has fewer than {SHORTEST_PASSPHRASE} characters; nothing was changed");
        return Err(Failure::new(exit::USAGE, message)
            .help("use several words, or your SSH key: `--recipient ~/.ssh/id_ed25519.pub`"));
    }
    let second = ask("The same again: ")?;
    match first.expose_secret() == second.expose_secret() {
        true => Ok(Readers::Passphrase(first)),
        false => Err(Failure::new(exit::USAGE, "the two passphrases differ; nothing was changed")),
    }
}

/// The manager whose state is copied.
fn saver(plan: &Plan) -> Option<&NodeName> {
    let saves = |action: &Action| matches!(action, Action::Swarm(SwarmAction::SaveState { .. }));
    plan.steps().find(|(_, step)| saves(&step.action)).map(|(_, step)| &step.node)
}

/// Fetches the state from the manager that has copied it, with everything that a restore needs.
async fn fetch(change: &Change<'_>, node: &NodeName) -> Result<Backup, Fault> {
    let sessions = &change.observation.sessions;
    let session = sessions.get(node).ok_or_else(|| Fault::new(node, "no connection"))?;
    let state = apply::fetch_state(session, MOST).await?;
    let view = change.run.view(&change.observation);
    let membership = view.membership();
    let roster = membership.ours.as_ref().ok_or_else(|| Fault::new(node, "is no longer in the swarm"))?;
    let record = membership.record(node).ok_or_else(|| Fault::new(node, "is no longer in the swarm"))?;
    // The address that the manager advertises, not the one that others see.
    let address = match &view.hosts[node].facts.engine {
        Engine::Running(running) => running.swarm.node_addr.clone(),
        _ => record.addr.clone(),
    };
    let manifest = Manifest {
        version: VERSION,
        name: change.run.inventory.name.clone(),
        swarm: roster.cluster.id.clone(),
        node: node.clone(),
        address,
        engine: record.engine_version.clone(),
        made: jiff::Timestamp::now().to_string(),
        holds: apply::holdings(sessions, &roster.via).await?,
    };
    let unlock_key = match roster.cluster.autolock {
        true => apply::unlock_key(sessions, &roster.via).await?,
        false => None,
    };
    Ok(Backup { manifest, state, unlock_key })
}

/// Starts the swarm of a backup, then lets the other nodes join it. With `is_trial`, does that on a throwaway node only.
pub(crate) async fn restore(
    common: &Common,
    path: &Path,
    identity: Option<&PathBuf>,
    node: Option<NodeName>,
    is_trial: bool,
) -> Result<u8, Failure> {
    if is_trial {
        return trial::run(common, &open(path, identity)?).await;
    }
    let inventory = load_without_files(common)?;
    let backup = open(path, identity)?;
    check_name(&inventory, &backup.manifest)?;
    let node = node.unwrap_or_else(|| backup.manifest.node.clone());
    let mut change =
        Change::begin(common, &inventory, Command::SwarmRestore, std::slice::from_ref(&node)).await?;
    change.typed(restore_words(path, identity, &node));
    let runs =
        membership::ours(&change.run.view(&change.observation)).as_ref() == Some(&backup.manifest.swarm);
    if runs && notes::is_restoring(&backup.manifest) {
        change
            .run
            .reporter
            .pause(|| common.printer().note("an earlier run has restored this backup, but did not finish"));
    } else if let Some(plan) = agree(&mut change, &backup, &node).await {
        notes::begin_restore(&backup.manifest);
        start(&mut change, &plan, &backup, &node).await?;
    }
    continue_with_all(change).await
}

/// Plans a restore, and asks.
async fn agree(change: &mut Change<'_>, backup: &Backup, node: &NodeName) -> Option<Plan> {
    let locked = backup.unlock_key.is_some();
    change.agree("Do this?", |view| rescue::restore(view, &backup.manifest, locked, node)).await
}

/// Sends the state to the node, and starts the swarm there.
async fn start(
    change: &mut Change<'_>,
    plan: &Plan,
    backup: &Backup,
    node: &NodeName,
) -> Result<(), Failure> {
    let mut sent = change.observation.sessions[node].send_file(ARCHIVE, &backup.state).await.map_err(failed);
    if let (Ok(()), Some(key)) = (&sent, &backup.unlock_key) {
        sent = send_node_key(change, node, &backup.node_key().unwrap_or_default(), key).await;
    }
    if sent.is_ok() {
        change.execute(plan).await;
    }
    apply::remove_state_copies(&change.observation.sessions[node]).await;
    sent
}

/// What the user has to type after `swarm restore`.
fn restore_words(path: &Path, identity: Option<&PathBuf>, node: &NodeName) -> Vec<String> {
    let word = |path: &Path| typed_word(&path.to_string_lossy());
    let identity = identity.iter().map(|path| format!("--identity {}", word(path)));
    [word(path)].into_iter().chain(identity).chain([format!("--node {node}")]).collect()
}

/// Fails if the backup is of another swarm than the inventory.
fn check_name(inventory: &Inventory, manifest: &Manifest) -> Result<(), Failure> {
    let Manifest { name, made, .. } = manifest;
    match apply::former_names(&apply::state_dir(), &inventory.name).contains(name) {
        true => Ok(()),
        false => Err(Failure::new(
            exit::USAGE,
            format!("the backup of {made} is of the swarm {name}, not {}", inventory.name),
        )
        .help(format!("write `name: {name}` to the inventory, or choose another with `--inventory`"))),
    }
}

/// Starts the swarm again with one manager, then lets the other nodes join it.
pub(crate) async fn recover(common: &Common, lost: Vec<NodeName>) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let mut change = Change::begin(common, &inventory, Command::SwarmRecover, &lost).await?;
    let names: Vec<&str> = lost.iter().map(|name| name.0.as_str()).collect();
    change.typed((!lost.is_empty()).then(|| format!("--lost {}", names.join(","))).into_iter().collect());
    let lost = lost.iter().cloned().collect();
    await_certainty(&mut change).await;
    if let Some(plan) = change.agree("Do this?", |view| rescue::recover(view, &lost)).await {
        if let Some((node, root)) = locked(&plan) {
            let key = swarm_keys::read_key(&change).await?;
            let file = format!("cat {}", shell_word(&root.join(NODE_KEY_PATH).to_string_lossy()));
            let file = change.observation.sessions[node].output_of(&file, 1 << 20).await.map_err(failed)?;
            send_node_key(&change, node, &String::from_utf8_lossy(&file), &key).await?;
        }
        change.execute(&plan).await;
        if let Some((node, _)) = locked(&plan) {
            apply::remove_state_copies(&change.observation.sessions[node]).await;
        }
    }
    continue_with_all(change).await
}

/// Waits while a manager still leads a swarm that may have no quorum. It notices after a while that others are lost, and
/// until then answers as if they were there.
async fn await_certainty(change: &mut Change<'_>) {
    let deadline = Instant::now() + NOTICES;
    while Instant::now() < deadline && !change.run.stop.is_asked() {
        let view = change.run.view(&change.observation);
        let health = Health::of(&view);
        let Some(swarm) = view.membership().ours.as_ref() else { return };
        let managers = swarm.nodes.iter().filter(|node| membership::is_manager(node)).count();
        let answer =
            membership::managers(&view).into_iter().filter(|name| view.hosts.contains_key(name)).count();
        if health.managers.decide() && answer >= quorum(managers) {
            return;
        }
        sleep(Duration::from_secs(2)).await;
        change.run.look_again(&mut change.observation).await;
    }
}

/// The manager of a locked swarm that starts the swarm again, with the data directory of its engine.
fn locked(plan: &Plan) -> Option<(&NodeName, &PathBuf)> {
    plan.steps().find_map(|(_, step)| match &step.action {
        Action::Swarm(SwarmAction::Revive { root, locked: true, .. }) => Some((&step.node, root)),
        _ => None,
    })
}

/// Unlocks the key file of a manager on this computer, and sends it to the manager.
async fn send_node_key(
    change: &Change<'_>,
    node: &NodeName,
    file: &str,
    key: &SecretString,
) -> Result<(), Failure> {
    let unlocked = node_key::unlock(file, key).ok_or_else(|| {
        Failure::new(
            exit::FAILED,
            format!("this unlock key does not fit the key file of {node}; nothing was changed"),
        )
        .help("an older key may still be needed, if the manager was off when the key was replaced")
    })?;
    let session = &change.observation.sessions[node];
    session.send_file(NODE_KEY, unlocked.expose_secret().as_bytes()).await.map_err(failed)
}

fn failed(fault: Fault) -> Failure {
    let failure = Failure::new(exit::FAILED, &fault);
    match &fault.help {
        Some(help) => failure.help(help),
        None => failure,
    }
}

/// Ends a rescue. If the swarm works again, does for the other nodes what `skep up` does.
async fn continue_with_all(change: Change<'_>) -> Result<u8, Failure> {
    let (common, is_done) = (change.run.common, change.is_well());
    let code = change.end().await;
    if !is_done {
        return Ok(code);
    }
    common.printer().note("the swarm works again; next, the other nodes join it, as with `skep up`");
    // Nodes that did not answer a moment ago are lost, and not booting.
    let common = &Common { wait: common.wait.or(Some(Duration::from_secs(1))), ..common.clone() };
    // The rescue itself must work even if files that the inventory names were lost too.
    let inventory = WholeInventory::load(common).await?;
    up::bring_up(common, &inventory, choices(common, &Default::default()), None).await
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
