//! Writes the files of a running stack, compares them with it, and adds it to the inventory.

use std::path::Path;

use skep_base::words::list;
use skep_docker::{Labels, Service};
use skep_event::Command;
use skep_exec::apply::stack::Resolve;
use skep_import::inventory::{stack_entry, with_stack};
use skep_import::stack::{COMPOSE_FILE, Imported, import};
use skep_inventory::Inventory;
use skep_inventory::edit::EditError;
use skep_stack::plan::{Observed, Options};
use skep_view::report::{Level, finding};
use skep_volumes::renames::outside;

use super::deploy::Prepared;
use super::options::Sources;
use super::{new_folder, project, unknown_stack};
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::inventory_change::{InventoryChange, push_advice};
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// The names of the services that are in no stack.
pub(crate) fn lone_services(swarm: &Observed) -> Vec<&str> {
    let lone = swarm.services.iter().filter(|service| Labels::of(service).stack().is_none());
    lone.map(|service| Service(service).spec().name()).collect()
}

pub(crate) async fn write(common: &Common, stack: &str, into: Option<&Path>) -> Result<u8, Failure> {
    let inventory = load(common)?;
    if inventory.stacks.iter().any(|known| known.name == stack) {
        common.printer().note(&format!("Nothing to do: the inventory has the stack {stack}."));
        return Ok(exit::OK);
    }
    let folder = into.map_or_else(|| Path::new("stacks").join(stack), Path::to_owned);
    let beside = common.inventory.parent().unwrap_or(Path::new(""));
    let sources =
        Sources { compose_file: vec![beside.join(&folder).join(COMPOSE_FILE)], ..Sources::default() };
    // This refuses names that cannot be a stack's, so none leads to another folder.
    project::request(None, Some(stack), &sources)?;
    let run = Run::about_services(common, &inventory, Command::StackDiff, false)?;
    let (flow, manager, swarm) = Workflow::on_swarm(run).await?;
    let imported = async {
        save(&flow, &files_of(stack, &swarm, &inventory)?, &beside.join(&folder))?;
        let read = project::read(common, Some(&inventory), Some(stack), &sources)?;
        let plan = Prepared::make(&flow, &manager, &swarm, &read, Resolve::Always, &Options::default(), None)
            .await?
            .shown;
        if plan.problems.is_empty() {
            flow.run.note(
                inventory_change(common, stack, &folder.join(COMPOSE_FILE).to_string_lossy())?.write()?,
            );
            flow.run.note(push_advice(&inventory).unwrap_or_default());
        }
        Ok::<_, Failure>(plan)
    };
    let code = match imported.await {
        Ok(plan) => {
            flow.show_stack(&plan);
            match (plan.problems.is_empty(), plan.is_empty()) {
                (false, _) => {
                    flow.run.note("the stack is not in the inventory, because `skep up` would refuse it")
                }
                (true, false) => {
                    flow.run.note("nothing has changed in the swarm; the next `skep up` makes these changes")
                }
                (true, true) => {}
            }
            exit::of(plan.problems.is_empty())
        }
        Err(failure) => {
            flow.print_failure(&failure);
            failure.code
        }
    };
    Ok(flow.end_on_swarm(code, None).await)
}

fn inventory_change<'c>(common: &'c Common, stack: &str, file: &str) -> Result<InventoryChange<'c>, Failure> {
    let by_hand = || EditError::ByHand {
        name: stack.to_owned(),
        change: format!("add `{}` to `stacks`", stack_entry(stack, file)),
    };
    let change = InventoryChange::prepare(common, |path, text| {
        with_stack(path, text, stack, file).ok_or_else(by_hand)
    })?;
    Ok(change.by(Command::Up, format!("added the stack {stack} to {}", common.inventory.display())))
}

fn files_of(stack: &str, swarm: &Observed, inventory: &Inventory) -> Result<Imported, Failure> {
    if outside(swarm, inventory).contains(stack) {
        return import(stack, swarm).map_err(|it| Failure::new(exit::REFUSED, &it.message).help(it.help()));
    }
    if !lone_services(swarm).contains(&stack) {
        return Err(unknown_stack(stack));
    }
    let message = format!(
        "{stack} is a service outside any stack. In a stack it would be named `STACK_{stack}`, and a swarm cannot rename a \
         service: it would be removed and created again, so its tasks would restart and its logs would be lost"
    );
    let help = "skep does not import such a service, and leaves it running as it is";
    Err(Failure::new(exit::REFUSED, message).help(help))
}

fn save(flow: &Workflow<'_>, imported: &Imported, folder: &Path) -> Result<(), Failure> {
    new_folder::write(folder, &imported.files)?;
    flow.run.note(&format!("wrote {} to {}", list(&Vec::from_iter(imported.files.keys())), folder.display()));
    let printer = flow.run.common.printer();
    imported
        .warnings
        .iter()
        .for_each(|warning| flow.run.note(&finding(Level::Warning, warning, printer.stderr())));
    Ok(())
}
