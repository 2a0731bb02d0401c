//! Reads what a run starts from: the inventory and the user's choices.

use std::path::Path;

use skep_exec::fleet::{aliases, this_computer};
use skep_exec::noted::Note;
use skep_inventory::backup::{Backup, Secrets, UnreadSecret};
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::{Diagnostic, Diagnostics, Loaded, SecretSource, import};
use skep_plan::cluster::Choices;
use skep_plan::plan::{placed, templates};
use skep_view::report::{Cue, Printer};

use crate::run::console::file_warnings;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::options::{Caller, Changing, Common};

/// Reads an inventory, but not the other files that it names. If it is a file of another tool, the error names the
/// command that imports it.
pub(crate) fn read(path: &Path) -> Result<Loaded, Diagnostics> {
    let mut loaded = skep_inventory::load_alone(path)
        .map_err(|wrong| import::refuse_other_tools(path).unwrap_or(wrong))?;
    // Only the audit knows its IDs.
    for (written, id) in loaded.file.accept.iter().zip(&loaded.inventory.accepted) {
        if let Some(refusal) = skep_audit::accepted::refusal(id) {
            loaded.warnings =
                loaded.warnings.and_at(path, Diagnostic::error(written, &refusal.message, refusal.help()));
        }
    }
    if loaded.warnings.has_errors() { Err(loaded.warnings) } else { Ok(loaded) }
}

/// Same as [`read`], and also reads the other files that the inventory names.
pub(crate) fn read_all(path: &Path) -> Result<Loaded, Diagnostics> {
    let mut loaded = read(path)?;
    skep_inventory::attach(&mut loaded.inventory)?;
    Ok(loaded)
}

/// Reads the inventory of `--inventory`. Its warnings belong to the commands that apply or check it.
pub(crate) fn load(common: &Common) -> Result<Inventory, Failure> {
    complete(common, read_for_other_work(common)?)
}

fn read_for_other_work(common: &Common) -> Result<Inventory, Failure> {
    if common.verbose > 0 { read_and_warn(common) } else { read_quietly(common) }
}

/// Same as [`load`], but without the files that nodes get. Reading them may take long, and only commands that place or
/// compare them need them. Their entries stay, for no node, so that it is known which folders skep fills.
pub(crate) fn load_without_files(common: &Common) -> Result<Inventory, Failure> {
    let mut inventory = read_for_other_work(common)?;
    let mut files = std::mem::take(&mut inventory.files);
    files.retain(|placed| !placed.credentials);
    files.iter_mut().for_each(|placed| placed.on.clear());
    Ok(Inventory { files, ..complete(common, inventory)? })
}

/// Reads the inventory of `--inventory` without its other files, and prints what is wrong with it.
pub(crate) fn read_and_warn(common: &Common) -> Result<Inventory, Failure> {
    let Loaded { inventory, warnings, .. } = read_chosen(common)?;
    let printer = common.printer();
    if file_warnings::wait_for_plan(common) {
        common.cue(Cue::Warn(warnings.iter().map(file_warnings::finding).collect()));
    } else if common.caller != Caller::User {
        file_warnings::print_briefly(common, &warnings);
    } else {
        printer.note(&warnings.render(printer.stderr().colour));
    }
    Ok(inventory)
}

/// The same without the warnings, if the command reads the inventory again.
pub(crate) fn read_quietly(common: &Common) -> Result<Inventory, Failure> {
    Ok(read_chosen(common)?.inventory)
}

/// The same for a command that prints the warnings itself.
pub(crate) fn read_chosen(common: &Common) -> Result<Loaded, Failure> {
    read(&common.inventory).map_err(|wrong| failure(common, &wrong))
}

fn failure(common: &Common, diagnostics: &Diagnostics) -> Failure {
    Failure::told(exit::USAGE, diagnostics.render(common.printer().stderr().colour))
}

/// Reads the other files that an inventory names, and checks it against the options.
fn complete(common: &Common, mut inventory: Inventory) -> Result<Inventory, Failure> {
    if let Some(folder) = &common.templates {
        inventory.templates.folder = Some(folder.clone());
    }
    skep_inventory::attach(&mut inventory).map_err(|wrong| failure(common, &wrong))?;
    skep_http::request::trust(&inventory.authorities.pem);
    check_templates(&inventory, &common.printer())?;
    this_computer::recognise(&mut inventory);
    known_nodes(&inventory, &common.limit, |name| {
        format!("--limit names {name}, which is not in the inventory")
    })?;
    Ok(inventory)
}

/// Completes the inventory before or after an edit like `known`, without its warnings and without asking for its secrets again.
pub(crate) async fn other_version(
    common: &Common,
    mut other: Inventory,
    known: &Inventory,
) -> Result<Inventory, Failure> {
    other.templates.folder.clone_from(&known.templates.folder);
    skep_inventory::attach(&mut other).map_err(|wrong| failure(common, &wrong))?;
    this_computer::recognise(&mut other);
    aliases::look_up(&mut other).await;
    if let (Some(backup), Some(known)) = (&mut other.backup, &known.backup) {
        backup.secrets.clone_from(&known.secrets);
    }
    Ok(other)
}

/// Fails with the message of `unknown` if the inventory lacks one of these nodes.
pub(crate) fn known_nodes(
    inventory: &Inventory,
    names: &[NodeName],
    unknown: fn(&NodeName) -> String,
) -> Result<(), Failure> {
    let Some(name) = names.iter().find(|name| inventory.node(name).is_none()) else { return Ok(()) };
    let known: Vec<_> = inventory.nodes.iter().map(|node| node.name.0.as_str()).collect();
    Err(Failure::usage(unknown(name)).help(format!("it has {}", known.join(", "))))
}

/// An inventory with everything that it names: files, templates, and the addresses of file servers. `up` takes no other
/// type, because it removes from the nodes what its inventory lacks.
pub(crate) struct WholeInventory(Inventory);

impl WholeInventory {
    /// Reads the inventory of `--inventory`, and prints what is wrong with it.
    pub(crate) async fn load(common: &Common) -> Result<Self, Failure> {
        Self::of(common, read_and_warn(common)?).await
    }

    /// Reads the other files of an inventory that the caller has read.
    pub(crate) async fn of(common: &Common, inventory: Inventory) -> Result<Self, Failure> {
        let mut inventory = complete(common, inventory)?;
        aliases::look_up(&mut inventory).await;
        // `skep serve` has no secrets of the user, and must not run a command of a commit to get them.
        if let Some(backup) = inventory.backup.as_mut().filter(|_| common.caller == Caller::User) {
            backup.secrets = read_secrets(backup).await;
        }
        Ok(Self(inventory))
    }

    /// Its [`other_version`].
    pub(crate) fn replaced_by(self, other: Inventory) -> Self {
        Self(other)
    }

    /// The same inventory for a run that leaves all stacks as they are.
    pub(crate) fn without_stacks(&self) -> Self {
        Self(Inventory { stacks: Vec::new(), ..self.0.clone() })
    }
}

impl std::ops::Deref for WholeInventory {
    type Target = Inventory;

    fn deref(&self) -> &Inventory {
        &self.0
    }
}

/// Their hash is slow on purpose. If they all come from files, the cache keeps it.
async fn read_secrets(backup: &Backup) -> Result<Secrets, UnreadSecret> {
    let SecretSource::File(password) = &backup.password else { return backup.read_secrets().await };
    let logins = Vec::from_iter(backup.targets().map(|(_, login)| login));
    let files = Vec::from_iter(logins.iter().flatten().chain([&password]).map(|file| file.as_path()));
    let note = Note::about(&format!("backup {logins:?}"), &files);
    let secrets = backup.read_secrets_with(note.read()).await?;
    note.write(&secrets.hash);
    Ok(secrets)
}

/// Reports all errors in the user's own templates, before skep connects to any host.
fn check_templates(inventory: &Inventory, printer: &Printer) -> Result<(), Failure> {
    let (errors, warnings): (Vec<_>, Vec<_>) =
        templates::check(inventory).into_iter().partition(templates::TemplateError::is_fatal);
    let render = |list: Vec<templates::TemplateError>| {
        let blocks: Vec<_> = list.iter().map(|one| one.render(printer.stderr().colour)).collect();
        blocks.join("\n")
    };
    printer.note(&render(warnings));
    placed::check(inventory)
        .map_err(|error| Failure::usage(error).help("the template can use `node`, `nodes` and `cluster`"))?;
    if errors.is_empty() { Ok(()) } else { Err(Failure::told(exit::USAGE, render(errors))) }
}

/// The user's choices that a plan depends on.
pub(crate) fn choices(common: &Common, changing: &Changing) -> Choices {
    Choices {
        limit: (!common.limit.is_empty()).then(|| common.limit.iter().cloned().collect()),
        adopt: changing.adopt.clone(),
        assume_new: changing.assume_new.iter().cloned().collect(),
        replace_engine: changing.replace_engine,
        reboot: changing.reboot,
        repair_clones: changing.repair_clones,
        trust_inventory: common.trust_inventory,
        no_restore: changing.no_restore,
        hosts_only: false,
        has_slow_writer: None,
        format: changing.format_disk.iter().map(|word| word.trim_end_matches('/').to_owned()).collect(),
    }
}
