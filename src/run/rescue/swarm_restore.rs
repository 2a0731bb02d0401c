//! `skep swarm restore`.

mod trial;

use std::path::{Path, PathBuf};

use skep_base::words::typed_word;
use skep_event::Command;
use skep_event::part::{Intention, Part};
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::cluster::backup::Manifest;
use skep_plan::cluster::{Choices, restoring};
use skep_plan::plan::PhaseName::Swarm;
use skep_view::report::Cue;

use super::bring_work_back;
use super::swarm_backup::{STORED, check_name, start};
use crate::run::commands::backup::file::{Backup, MOST, decrypt, open};
use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices, known_nodes, load_without_files};
use crate::run::options::Common;
use crate::run::policy::Deploys;
use crate::run::stages::outlook;
use crate::run::volume::catalog::{self, History};
use crate::run::volume::swarm_file;
use crate::run::workflow::Workflow;
use crate::run::{exit, settle};

const OLD_KEY: &str =
    "the unlock key is the one of the backup again: run `skep swarm lock` to print it, and store it";

/// Starts the swarm of a backup, then lets the other nodes join it. With `is_trial`, does that on a throwaway node only.
/// Without a file, takes the newest one beside the backups of volumes.
pub(crate) async fn run(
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
        dialogue.foresee_restore(
            [vec![revival(origin)], outlook::after_rescue(&inventory, Deploys::Everything)].concat(),
        );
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
        dialogue.foresee(outlook::after_rescue(&inventory, Deploys::Everything));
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
    bring_work_back(flow, Deploys::Everything).await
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
    let flow = Workflow::read_only(common, inventory, Command::SwarmRestore).await?;
    let catalog = catalog::read(flow.connections(), History::Whole).await;
    swarm_file::fetch(flow.connections(), &catalog, MOST).await?.ok_or_else(|| {
        Failure::failed("the backups of the volumes have no backup of the swarm")
            .help("name its file, or let `skep up` make a new swarm with the stacks of the inventory")
    })
}

/// What the user has to type after `swarm restore`.
fn restore_words(path: Option<&Path>, identity: Option<&PathBuf>, node: &NodeName) -> Vec<String> {
    let word = |path: &Path| typed_word(&path.to_string_lossy());
    let identity = identity.iter().map(|path| format!("--identity {}", word(path)));
    path.map(word).into_iter().chain(identity).chain([format!("--node {node}")]).collect()
}

/// The line of the plan that starts the swarm. `backup` has its time and its node, if it can be read before the machines are set up.
fn revival(backup: Option<(&str, NodeName)>) -> Part {
    let (nodes, which) = match backup {
        Some((made, node)) => (vec![node], format!("the backup of {made}")),
        None => (Vec::new(), "the newest backup".to_owned()),
    };
    Part::Intended(Intention {
        phases: vec![Swarm],
        ..Intention::new("swarm", nodes, format!("start the swarm of {which}"))
    })
}
