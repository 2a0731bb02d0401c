//! Reads and checks all files of a commit, before anything changes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use skep_inventory::Inventory;
use skep_inventory::model::{Jump, Login, RepositoryKey};
use skep_inventory::serve::GitRepository;
use skep_plan::plan::serve::GIVEN_FILES;
use skep_stack::convert::{Service, Stack};
use skep_stack::ledger::Ledger;
use skep_stack::load::Project;
use skep_stack::project::local;

use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, read_and_warn};
use crate::run::options::Common;
use crate::run::stack::options::Sources;
use crate::run::stack::project;
use crate::run::stack::served::refuse_commands;
use crate::serve::checkout::Checkout;
use crate::serve::installed;
use crate::serve::reconcile::Reconciler;

pub(super) struct CommitFiles {
    /// The options of a run with this inventory.
    pub(super) common: Common,
    pub(super) inventory: WholeInventory,
    /// In the order of the inventory's stacks.
    pub(super) stacks: Vec<(Project, Stack)>,
}

pub(super) async fn files(
    reconciler: &Reconciler,
    repository: &GitRepository,
    checkout: &mut Checkout,
    ledger: &Ledger,
) -> Result<CommitFiles, Failure> {
    let settings = &reconciler.installation.settings;

    // Then messages name files as the repository does.
    std::env::set_current_dir(&checkout.tree).map_err(Failure::failed)?;
    let path = inventory_path(repository, &settings.file_name, checkout).await?;
    let (folder, common) = (path.with_file_name(""), Common { inventory: path, ..reconciler.common.clone() });
    let mut inventory = read_and_warn(&common)?;
    if inventory.name != settings.cluster {
        let message = format!(
            "the inventory is for the swarm {}, but this one is {}",
            inventory.name, settings.cluster
        );
        return Err(Failure::usage(message).help("if you have renamed it, run `skep up`"));
    }
    use_own_logins(&mut inventory);
    if !settings.policy.hosts {
        // Logins to shares need not be in the repository then.
        inventory.files.retain(|placed| !placed.credentials);
    }
    add_given(checkout, &folder)?;
    checkout.take(named_files(&inventory)).await?;
    let inventory = WholeInventory::of(&common, inventory).await?;
    let mut stacks = Vec::new();
    for named in &inventory.stacks {
        let (project, stack) = read_stack(&inventory, &named.name, checkout).await?;
        refuse_untracked(project.files(&stack), &folder, checkout, ledger)?;
        refuse_files_of_manager(&local::paths(&project, &inventory), &named.name, checkout)?;
        project::told(&project, &Vec::from_iter(&project.problems), &common.printer())?;
        stacks.push((project, stack));
    }
    let has_commands =
        !inventory.hooks.is_empty() || stacks.iter().any(|(_, stack)| refuse_commands(stack).is_err());
    if settings.policy.commands && has_commands {
        checkout.take_rest().await?;
    }
    checkout.complete();
    if !settings.policy.commands {
        stacks.iter().try_for_each(|(_, stack)| refuse_commands(stack))?;
    }
    Ok(CommitFiles { common, inventory, stacks })
}

/// A file may name more files, so this reads the stack until it needs no others.
async fn read_stack(
    inventory: &Inventory,
    name: &str,
    checkout: &mut Checkout,
) -> Result<(Project, Stack), Failure> {
    let request = project::request(Some(inventory), Some(name), &Sources::default())?;
    loop {
        let (project, stack) = project::converted(&request, Some(inventory));
        let sent = local::paths(&project, inventory);
        if !checkout.take(project.files(&stack).chain(sent.iter().map(PathBuf::as_path))).await? {
            return Ok((project, stack));
        }
    }
}

/// The files and folders that are read together with an inventory.
fn named_files(inventory: &Inventory) -> impl Iterator<Item = &Path> {
    let scripts = inventory.hooks.iter().filter_map(|hook| hook.script.as_ref());
    let key = inventory.engine.repository.as_ref().and_then(|repository| match &repository.key {
        RepositoryKey::File(path) => Some(path),
        _ => None,
    });
    let placed = inventory.files.iter().map(|placed| &placed.from);
    scripts
        .chain(placed)
        .chain(&inventory.templates.folder)
        .chain(key)
        .chain(&inventory.authorities.file)
        .map(PathBuf::as_path)
}

/// Adds the files of `serve.files`. `folder` has the inventory.
fn add_given(checkout: &Checkout, folder: &Path) -> Result<(), Failure> {
    let given = std::fs::read(installed(GIVEN_FILES)).unwrap_or_default();
    for (name, content) in serde_json::from_slice::<BTreeMap<PathBuf, String>>(&given).unwrap_or_default() {
        checkout.add(&folder.join(name), &STANDARD.decode(content).map_err(Failure::failed)?)?;
    }
    Ok(())
}

/// Without an optional file such as `.env`, the defaults of its variables would count, and no error would show that.
fn refuse_untracked<'p>(
    files: impl Iterator<Item = &'p Path>,
    folder: &Path,
    checkout: &Checkout,
    ledger: &Ledger,
) -> Result<(), Failure> {
    let missing: Vec<_> =
        files.filter(|path| !path.exists()).filter_map(|path| checkout.resolve(path)).collect();
    let is_missing =
        |name: &&PathBuf| checkout.resolve(&folder.join(name)).is_some_and(|path| missing.contains(&path));
    let Some(name) = ledger.untracked.iter().find(is_missing).map(|name| name.display()) else {
        return Ok(());
    };
    Err(Failure::usage(format!("the commit does not have {name}, which the last `skep up` has read"))
        .help(format!("commit it, or write `files: [{name}]` under `serve`; if it is not needed, remove it; then run `skep up`")))
}

/// A link or `..` in a commit must not send the files of this node to a stack.
fn refuse_files_of_manager(
    paths: &BTreeSet<PathBuf>,
    stack: &str,
    checkout: &Checkout,
) -> Result<(), Failure> {
    let outside = paths.iter().map(PathBuf::as_path).filter(|path| checkout.resolve(path).is_none());
    let Some(real) = outside.flat_map(Path::canonicalize).next() else { return Ok(()) };
    Err(Failure::usage(format!(
        "{stack} would get {} of this node, which is outside the repository",
        real.display()
    ))
    .help("commit those files in the place of the link; to bind a folder of a node, write its absolute path"))
}

async fn inventory_path(
    repository: &GitRepository,
    file_name: &str,
    checkout: &mut Checkout,
) -> Result<PathBuf, Failure> {
    let paths = repository
        .inventory
        .clone()
        .map_or_else(|| vec![format!("inventory/{file_name}"), file_name.to_owned()], |path| vec![path]);
    checkout.take(paths.iter().map(Path::new)).await?;
    paths.iter().map(PathBuf::from).find(|path| path.is_file()).ok_or_else(|| {
        Failure::usage(format!("the commit has no {}", paths.join(" and no ")))
            .help("commit the inventory, or name its path in `serve.repository.inventory` and run `skep up`")
    })
}

/// The logins in the inventory are the user's. Their passwords and proxies may be commands, and a local
/// connection would need sudo.
pub(in crate::serve) fn use_own_logins(inventory: &mut Inventory) {
    for node in &mut inventory.nodes {
        node.first_login = None;
        node.login = Login {
            user: Some("root".to_owned()),
            port: node.login.port,
            keys: crate::serve::login_keys(),
            known_hosts: Some(installed(&format!("known_hosts.{}", node.name))),
            jump: Some(Jump::None),
            ..Login::default()
        };
    }
}

/// The paths on the nodes that a service binds.
pub(super) fn binds(service: &Service) -> impl Iterator<Item = &Path> {
    service.spec().mounts().filter_map(|mount| mount.bound_path()).map(Path::new)
}
