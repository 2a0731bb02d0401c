//! Writes the files of a stack, a Compose project or a container that runs, compares them with the swarm, and adds them to
//! the inventory.

use std::path::{Path, PathBuf};

use skep_base::words::{list, typed_word};
use skep_docker::SwarmSnapshot;
use skep_event::Command;
use skep_exec::apply::stack::{self, Manager, Resolve};
use skep_import::inventory::{stack_entry, with_stack};
use skep_import::stack::project::{Project, plain_name};
use skep_import::stack::{Imported, import};
use skep_inventory::edit::EditError;
use skep_inventory::model::NodeName;
use skep_stack::login::Logins;
use skep_stack::plan::{Options, of_stack};
use skep_view::report::{Level, finding};
use skep_volumes::renames::outside;

use super::deploy::Prepared;
use super::options::Sources;
use super::{containers, new_folder, own_files, project};
use crate::run::connections::Connections;
use crate::run::failure::Failure;
use crate::run::inputs::{known_nodes, load};
use crate::run::inventory_change::{InventoryChange, push_advice};
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// What to import.
pub(crate) struct Wanted<'a> {
    /// The name of a stack, a Compose project or a container.
    pub(crate) name: &'a str,
    /// The node with the containers.
    pub(crate) from: Option<&'a NodeName>,
    /// Another name for the stack that replaces them.
    pub(crate) new_name: Option<&'a str>,
    pub(crate) into: Option<&'a Path>,
}

/// The names of the services that are in no stack.
pub(crate) fn lone_services(swarm: &SwarmSnapshot) -> Vec<&str> {
    let lone = swarm.services.iter().filter(|service| service.labels().stack().is_none());
    lone.map(|service| service.spec().name()).collect()
}

pub(crate) async fn write(common: &Common, wanted: &Wanted<'_>) -> Result<u8, Failure> {
    let inventory = load(common)?;
    known_nodes(&inventory, &Vec::from_iter(wanted.from.cloned()), |node| {
        format!("the inventory has no node {node}")
    })?;
    let first_choice = wanted.new_name.unwrap_or(wanted.name);
    // This refuses names that cannot be a stack's, so none leads to another folder.
    project::request(
        None,
        Some(first_choice),
        &Sources { compose_file: vec![PathBuf::new()], ..Sources::default() },
    )?;
    let is_taken = |name: &str| inventory.stacks.iter().any(|known| known.name == name);
    if let Some(stack) =
        [first_choice.to_owned(), plain_name(first_choice)].into_iter().find(|name| is_taken(name))
    {
        common.printer().note(&format!("Nothing to do: the inventory has the stack {stack}."));
        return Ok(exit::OK);
    }
    let beside = common.inventory.parent().unwrap_or(Path::new(""));
    let run = Run::about_services(common, &inventory, Command::StackDiff, false)?;
    let (flow, manager, swarm) = Workflow::on_swarm(run).await?;
    let imported = async {
        let (stack, imported) = Box::pin(files_of(flow.connections(), &manager, &swarm, wanted)).await?;
        if flow.run.stop.is_asked() {
            return Err(Failure::failed("stopped before anything was written"));
        }
        let folder = wanted.into.map_or_else(|| Path::new("stacks").join(&stack), Path::to_owned);
        let written = new_folder::write(&beside.join(&folder), &imported.files)?;
        let paths = |files: &[String]| files.iter().map(|file| beside.join(&folder).join(file)).collect();
        let sources = Sources {
            compose_file: paths(&imported.compose_files),
            env_file: paths(&imported.env_files),
            ..Sources::default()
        };
        let read = project::read(common, Some(&inventory), Some(&stack), &sources)?;
        let plan = Prepared::make(
            flow.connections(),
            &manager,
            &swarm,
            &read,
            Resolve::Always,
            &Options::default(),
            None,
        )
        .await?
        .shown;
        if plan.problems.is_empty() {
            // If skep cannot edit the inventory, the user adds these files to it.
            written.keep();
            report_files(&flow.run, &imported, &beside.join(&folder));
            flow.run
                .note(inventory_change(common, &stack, &stack_entry(&stack, &folder, &imported))?.write()?);
            flow.run
                .note(&push_advice(&inventory).map(|_| for_serve(&imported, &folder)).unwrap_or_default());
        }
        Ok::<_, Failure>(plan)
    };
    let code = match imported.await {
        Ok(plan) => {
            flow.run.show_stack(&plan);
            match (plan.problems.is_empty(), plan.is_empty()) {
                (false, _) => flow.run.note("nothing was written, because `skep up` would refuse this stack"),
                (true, false) => {
                    flow.run.note("nothing has changed on the nodes; the next `skep up` makes these changes")
                }
                (true, true) => {}
            }
            exit::of(plan.problems.is_empty())
        }
        Err(failure) => {
            flow.run.print_failure(&failure);
            failure.code
        }
    };
    Ok(flow.end_on_swarm(code, None).await)
}

/// What `skep serve` needs before it can deploy the stack.
fn for_serve(imported: &Imported, folder: &Path) -> String {
    let private = imported.files.iter().filter(|(_, file)| file.is_private);
    let private = Vec::from_iter(private.map(|(name, _)| folder.join(name).display().to_string()));
    let first = match private.is_empty() {
        true => String::new(),
        false => format!("add {} to `serve.files`, because git must not have secrets; ", list(&private)),
    };
    format!(
        "for `skep serve`: {first}run `skep up`, then commit the inventory and {}, and push",
        folder.display()
    )
}

fn inventory_change<'c>(
    common: &'c Common,
    stack: &str,
    entry: &str,
) -> Result<InventoryChange<'c>, Failure> {
    let by_hand =
        || EditError::ByHand { name: stack.to_owned(), change: format!("add `{entry}` to `stacks`") };
    let change = InventoryChange::prepare(common, |path, text| {
        with_stack(path, text, stack, entry).ok_or_else(by_hand)
    })?;
    Ok(change.by(Command::Up, format!("added the stack {stack} to {}", common.inventory.display())))
}

/// The name of the stack, and its files.
async fn files_of(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    wanted: &Wanted<'_>,
) -> Result<(String, Imported), Failure> {
    let name = wanted.name;
    let inventory = connections.run.inventory;
    if outside(swarm, inventory).contains(name) && wanted.from.is_none() {
        if wanted.new_name.is_some() {
            let help = "import it under its name; `was` in the inventory renames it later";
            return Err(
                Failure::usage(format!("{name} is a stack already, and `--as` is for containers")).help(help)
            );
        }
        let imported =
            import(name, swarm).map_err(|it| Failure::new(exit::REFUSED, &it.message).help(it.help()))?;
        return Ok((name.to_owned(), imported));
    }
    let (engines, faults) =
        containers::read(connections, |node| wanted.from.is_none_or(|from| from == node), Some(name)).await;
    let found = Vec::from_iter(
        engines.iter().flat_map(|engine| engine.projects(inventory)).filter(|it| it.name == name),
    );
    match (&found[..], faults.into_iter().next()) {
        ([project], _) => {
            of_containers(connections, manager, swarm, project, &plain_name(wanted.new_name.unwrap_or(name)))
                .await
        }
        ([], _) if lone_services(swarm).contains(&name) => Err(lone_service(name)),
        ([], Some((node, fault))) => Err(Failure::new(
            exit::UNREACHABLE,
            format!("{name} may be on {node}, which does not answer: {fault}"),
        )
        .help("see `skep status`")),
        ([], None) => Err(Failure::usage(format!("no stack, Compose project or container `{name}` runs"))
            .help("`skep stack import` lists them")),
        ([first, ..], _) => {
            let nodes = Vec::from_iter(found.iter().map(|it| &it.engine.node));
            let node = &first.engine.node;
            let help = format!(
                "choose one: `skep stack import {0} --from {node} --as {1}`",
                typed_word(name),
                plain_name(&format!("{name}-{node}"))
            );
            Err(Failure::usage(format!("{name} runs on {}", list(&nodes))).help(help))
        }
    }
}

fn lone_service(name: &str) -> Failure {
    let message = format!(
        "{name} is a service outside any stack. In a stack it would be named `STACK_{name}`, and a swarm cannot rename a \
         service: it would be removed and created again, so its tasks would restart and its logs would be lost"
    );
    Failure::new(exit::REFUSED, message)
        .help("skep does not import such a service, and leaves it running as it is")
}

async fn of_containers(
    connections: Connections<'_>,
    manager: &Manager,
    swarm: &SwarmSnapshot,
    project: &Project<'_>,
    stack: &str,
) -> Result<(String, Imported), Failure> {
    let name = project.name;
    let node = &project.engine.node;
    let obstacles = project.obstacles();
    let refused = |message: String| Failure::new(exit::REFUSED, message);
    if let Some(owner) = containers::Replaced::read(connections.run.inventory, swarm).stack_of(project) {
        return Err(Failure::told(
            exit::OK,
            format!("Nothing to do: the stack {owner} replaces {name} on {node}."),
        ));
    }
    if !obstacles.is_empty() {
        let printer = connections.run.common.printer();
        obstacles.iter().for_each(|one| connections.run.note(&finding(Level::Error, one, printer.stderr())));
        return Err(refused(format!("{name} cannot become a stack, and keeps running as it is")));
    }
    if swarm.members.iter().all(|member| member.inventory_name() != Some(&node.0)) {
        return Err(refused(format!("{name} runs on {node}, which skep has not made a member yet"))
            .help("run `skep up` first"));
    }
    if of_stack(&swarm.services, stack).next().is_some() {
        return Err(refused(format!("the swarm has a stack {stack} already"))
            .help("choose another name with `--as STACK`"));
    }
    let registries = &stack::images(manager, &project.images(), &Logins::of_environment()).await;
    let own = match project.origin() {
        Some(Ok(origin)) => {
            Some(Box::pin(own_files::import(connections, project, &origin, (stack, registries))).await)
        }
        other => other.and_then(Result::err).map(Err),
    };
    if let Some(Err(why)) = &own {
        connections.run.note(&format!(
            "skep writes a file from the containers, and does not copy the project's own files: {why}"
        ));
    }
    Ok((stack.to_owned(), own.and_then(Result::ok).unwrap_or_else(|| project.import(stack, registries))))
}

fn report_files(run: &Run<'_>, imported: &Imported, folder: &Path) {
    run.note(&format!("wrote {} to {}", list(&Vec::from_iter(imported.files.keys())), folder.display()));
    let printer = run.common.printer();
    imported
        .warnings
        .iter()
        .for_each(|warning| run.note(&finding(Level::Warning, warning, printer.stderr())));
}
