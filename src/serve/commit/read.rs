//! Reads and checks all files of a commit, before anything changes.

use std::path::{Path, PathBuf};

use crate::docker::Spec;
use crate::inventory::Inventory;
use crate::inventory::model::{Jump, Login};
use crate::inventory::serve::GitRepository;
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, read_and_warn};
use crate::run::options::Common;
use crate::run::stack::options::Sources;
use crate::run::stack::project;
use crate::serve::reconcile::Reconciler;
use crate::serve::{git, installed};
use crate::stack::convert::{Content, Service, Stack};
use crate::stack::load::Project;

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
    tree: &Path,
) -> Result<CommitFiles, Failure> {
    let settings = &reconciler.installation.settings;
    git::decrypt(tree).await?;
    // Then messages name files as the repository does.
    std::env::set_current_dir(tree).map_err(Failure::failed)?;
    let common =
        Common { inventory: inventory_path(repository, &settings.file_name)?, ..reconciler.common.clone() };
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
    let inventory = WholeInventory::of(&common, inventory).await?;
    let read = |name: &str| project::read(&common, Some(&inventory), Some(name), &Sources::default());
    let stacks = inventory.stacks.iter().map(|stack| read(&stack.name)).collect::<Result<Vec<_>, _>>()?;
    for (_, stack) in &stacks {
        refuse_binds(stack, tree)?;
        if !settings.policy.commands {
            refuse_commands(stack)?;
        }
    }
    Ok(CommitFiles { common, inventory, stacks })
}

fn inventory_path(repository: &GitRepository, file_name: &str) -> Result<PathBuf, Failure> {
    let paths = repository
        .inventory
        .clone()
        .map_or_else(|| vec![format!("inventory/{file_name}"), file_name.to_owned()], |path| vec![path]);
    paths.iter().map(PathBuf::from).find(|path| path.is_file()).ok_or_else(|| {
        Failure::usage(format!("the commit has no {}", paths.join(" and no ")))
            .help("commit the inventory, or name its path in `serve.repository.inventory` and run `skep up`")
    })
}

/// The logins in the inventory are the user's. Their passwords and proxies may be commands, and a local
/// connection would need sudo.
fn use_own_logins(inventory: &mut Inventory) {
    for node in &mut inventory.nodes {
        node.first_login = None;
        node.login = Login {
            user: Some("root".to_owned()),
            port: node.login.port,
            keys: vec![installed("key")],
            known_hosts: Some(installed(&format!("known_hosts.{}", node.name))),
            jump: Some(Jump::None),
            ..Login::default()
        };
    }
}

/// The paths on the nodes that a service binds.
pub(super) fn binds(service: &Service) -> impl Iterator<Item = &Path> {
    Spec(&service.spec).mounts().filter_map(|mount| mount.bound_path()).map(Path::new)
}

fn refuse_binds(stack: &Stack, tree: &Path) -> Result<(), Failure> {
    for service in &stack.services {
        if let Some(path) = binds(service).find_map(|path| path.strip_prefix(tree).ok()) {
            let message = format!(
                "{} binds ./{} of the repository, which the nodes do not have",
                service.name,
                path.display()
            );
            return Err(
                Failure::usage(message).help("add it to `files` in the inventory, or make it a config")
            );
        }
    }
    Ok(())
}

fn refuse_commands(stack: &Stack) -> Result<(), Failure> {
    let mut objects = stack.configs.iter().chain(&stack.secrets);
    let Some(object) = objects.find(|object| matches!(object.content, Some(Content::Command(_)))) else {
        return Ok(());
    };
    Err(Failure::usage(format!(
        "`{}` comes from a command, and `skep serve` must not run commands of the repository",
        object.name
    ))
    .help("to allow that, set `serve.commands: true` and run `skep up`"))
}
