//! Writes the files of an import, plans their deployment, and adds the stack to the inventory.

use std::path::Path;

use skep_base::words::list;
use skep_exec::apply::stack::Resolve;
use skep_import::inventory::stack_entry;
use skep_import::stack::Imported;
use skep_inventory::Inventory;
use skep_plan::cluster::Finding;
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use skep_stack::plan::{Options, StackPlan};

use super::{Importer, check_name};
use crate::run::failure::Failure;
use crate::run::inputs::read_quietly;
use crate::run::stack::compose::deploy::Planner;
use crate::run::stack::deploy::Prepared;
use crate::run::stack::new_entry;
use crate::run::stack::options::Sources;
use crate::run::stack::{new_folder, project};

impl Importer<'_> {
    /// Returns what `skep up` will do. A stack that the swarm would refuse leaves nothing behind.
    pub(super) async fn record(
        &self,
        stack: &str,
        imported: &Imported,
        into: Option<&Path>,
    ) -> Result<StackPlan, Failure> {
        let run = &self.flow.run;
        check_name(stack)?;
        if run.stop.is_asked() {
            return Err(Failure::failed("stopped before anything was written"));
        }
        let folder = into.map_or_else(|| Path::new("stacks").join(stack), Path::to_owned);
        let whole = run.common.inventory.with_file_name("").join(&folder);
        // The file has the projects of this same import too.
        let links = super::shared_files::links(imported, &whole, &read_quietly(run.common)?);
        let written = new_folder::write(&whole, &imported.files, &links)?;
        let paths = |files: &[String]| files.iter().map(|file| whole.join(file)).collect();
        let sources = Sources {
            compose_file: paths(&imported.compose_files),
            env_file: paths(&imported.env_files),
            ..Sources::default()
        };
        let mut inventory = self.inventory().clone();
        inventory.stacks.push(skep_inventory::model::Stack {
            name: stack.to_owned(),
            files: sources.compose_file.clone(),
            env_files: sources.env_file.clone(),
            needs: Vec::new(),
            was: None,
            compose_on: imported.compose_on.clone(),
            folder: imported.folder.clone(),
        });
        let read = project::read(run.common, Some(&inventory), Some(stack), &sources)?;
        let mut plan = Box::pin(self.plan(&inventory, &read)).await?;
        if plan.problems.is_empty() || plan.project.is_some() {
            // If skep cannot edit the inventory, the user adds these files to it.
            written.keep();
            run.note(&format!(
                "wrote {} to {}",
                list(&Vec::from_iter(imported.files.keys())),
                whole.display()
            ));
            for (name, target) in &links {
                run.note(&format!(
                    "{} is a link to {}, which is the same on the node",
                    name.display(),
                    target.display()
                ));
            }
            if run.common.dialogue.is_some() {
                let with_stack =
                    |warning: &Finding| Finding::of_subject(stack, &warning.message, warning.help());
                plan.warnings.extend(imported.warnings.iter().map(with_stack));
            } else {
                imported.warnings.iter().for_each(|warning| run.warn(warning));
            }
            run.note(new_entry::change(run.common, stack, &stack_entry(stack, &folder, imported))?.write()?);
            self.written.borrow_mut().add(&folder, imported);
        }
        Ok(plan)
    }

    pub(super) async fn plan(
        &self,
        inventory: &Inventory,
        read: &(Project, Stack),
    ) -> Result<StackPlan, Failure> {
        let connections = self.flow.connections();
        let options = &Options::default();
        if let Some(planner) = Planner::of(connections, inventory, self.manager.as_ref(), &self.swarm, read) {
            return Ok(Box::pin(planner.plan(Resolve::Changed, options)).await?.0);
        }
        let manager = self
            .manager
            .as_ref()
            .ok_or_else(|| Failure::failed("there is no swarm").help("run `skep up` first"))?;
        Ok(Prepared::make(connections, manager, &self.swarm, read, Resolve::Changed, options, None)
            .await?
            .shown)
    }
}

/// What a run has written, by the paths from the inventory's folder.
#[derive(Default)]
pub(super) struct Written {
    folders: Vec<String>,
    private_files: Vec<String>,
}

impl Written {
    fn add(&mut self, folder: &Path, imported: &Imported) {
        let private = imported.files.iter().filter(|(_, file)| file.is_private);
        self.private_files.extend(private.map(|(name, _)| folder.join(name).display().to_string()));
        self.folders.push(folder.display().to_string());
    }

    /// What `skep serve` needs before it can deploy these stacks. None if there are none.
    pub(super) fn for_serve(&self) -> Option<String> {
        let folders = match &self.folders[..] {
            [] => return None,
            [only] => only,
            _ => "the new folders",
        };
        let first = match &self.private_files[..] {
            [] => String::new(),
            files => format!("add {} to `serve.files`, because git must not have secrets; ", list(files)),
        };
        Some(format!(
            "for `skep serve`: {first}run `skep up`, then commit the inventory and {folders}, and push"
        ))
    }
}
