//! Adds the file with which a stack that has lost its `compose_on` takes the place of its containers.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use skep_base::atomic;
use skep_event::Command;
use skep_import::inventory::with_file;
use skep_import::stack::own_files::{Origin, SWARM_FILE};
use skep_inventory::edit::EditError;
use skep_inventory::model::{NodeName, Stack};
use skep_stack::plan::{Images, StackPlan};
use skep_stack::{compose, replaces};

use super::Importer;
use crate::run::failure::Failure;
use crate::run::inventory_change::InventoryChange;
use crate::run::stack::containers::{self, Changes};
use crate::run::stack::options::Sources;
use crate::run::stack::project;
use crate::run::{exit, stack_files};

impl Importer<'_> {
    /// There is nothing to do for any other stack of the inventory.
    pub(super) async fn add_switch_file(&self, stack: &Stack) -> Result<StackPlan, Failure> {
        let name = &stack.name;
        let (own, converted) = stack_files::of_inventory(self.inventory(), name)?;
        let has_file = converted.services.iter().any(|service| replaces::of(service.spec()).next().is_some());
        let node = match compose::members(name, &self.swarm).pop() {
            Some(member) if stack.compose_on.is_none() && !has_file => NodeName::from(member.name()),
            _ => {
                return Err(Failure::told(
                    exit::OK,
                    format!("Nothing to do: the inventory has the stack {name}."),
                ));
            }
        };
        let way_back = format!("write `compose_on: {node}` again");
        let (engines, _) =
            containers::read(self.flow.connections(), |own| *own == node, Changes::Of(name)).await;
        let found = engines
            .iter()
            .flat_map(|engine| engine.projects(self.inventory()))
            .find(|found| found.name == name);
        let found = found.ok_or_else(|| {
            Failure::refused(format!("skep finds no running container of {name} on {node}"))
                .help("see `skep status`")
        })?;
        self.refuse_obstacles(name, &found.obstacles(), &way_back)?;
        let origin = Origin { folder: PathBuf::new(), compose_files: Vec::new(), env_files: Vec::new() };
        let imported = found.with_own_files((name, &Images::new()), &origin, BTreeMap::new(), &own.root);
        let imported = imported.map_err(|why| {
            Failure::refused(format!("the files of {name} are not what runs: {why}"))
                .help(format!("{way_back}, and run `skep up` first"))
        })?;

        let path = stack.files[stack.files.len() - 1].with_file_name(format!("{name}.{SWARM_FILE}"));
        write_new(&path, &imported.files[SWARM_FILE].content)?;
        let plan = Box::pin(self.plan_with(stack, &path)).await;
        if plan.as_ref().is_ok_and(|plan| plan.problems.is_empty()) {
            imported.warnings.iter().for_each(|warning| self.flow.run.warn(warning));
            self.add_to_inventory(name, &path)?;
        } else {
            let _ = fs::remove_file(&path);
        }
        plan
    }

    async fn plan_with(&self, stack: &Stack, file: &Path) -> Result<StackPlan, Failure> {
        let compose_file = stack.files.iter().cloned().chain([file.to_owned()]).collect();
        let sources = Sources { compose_file, env_file: stack.env_files.clone(), ..Sources::default() };
        let read = project::read(self.flow.run.common, Some(self.inventory()), Some(&stack.name), &sources)?;
        self.plan(self.inventory(), &read).await
    }

    fn add_to_inventory(&self, stack: &str, file: &Path) -> Result<(), Failure> {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let by_hand = || EditError::ByHand {
            name: stack.to_owned(),
            change: format!("add {} to its `files`", file.display()),
        };
        let change = InventoryChange::prepare(self.flow.run.common, |path, text| {
            with_file(path, text, stack, &name).ok_or_else(by_hand)
        })?;
        let note = format!("wrote {}, and added it to the files of {stack}", file.display());
        self.flow.run.note(change.by(Command::Up, note).write()?);
        Ok(())
    }
}

/// A file with the same content is from a run that was killed.
fn write_new(path: &Path, content: &[u8]) -> Result<(), Failure> {
    if fs::read(path).is_ok_and(|there| there != content) {
        return Err(Failure::refused(format!("{} exists, and skep overwrites no file", path.display()))
            .help("remove or rename it"));
    }
    atomic::write(path, content, 0o644)
        .map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))
}
