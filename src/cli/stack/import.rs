//! `skep stack import`: lists what runs and is in no file, or writes the files of a stack.

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use skep_docker::{SwarmSnapshot, of_stack};
use skep_event::Command;
use skep_import::stack::project::Project;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_view::report::Table;
use skep_volumes::renames::outside;

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::stack::containers::{self, Changes, Replaced};
use crate::run::stack::import::{Importer, Runner, Wanted, lone_services, write};
use crate::run::{Run, exit};

#[derive(Debug, Args)]
pub(in crate::cli) struct Import {
    /// The stack, Compose project or container; without it, lists what runs and is in no file
    #[arg(group = "what")]
    stack: Option<String>,
    /// Take all that runs as it is: stacks stay in the swarm, and containers get `compose_on`
    #[arg(long, group = "what")]
    all: bool,
    /// Let Compose keep running it on its node, even if the swarm could run it
    #[arg(long, requires = "what")]
    compose: bool,
    /// Refuse it if the swarm cannot run it
    #[arg(long, requires = "stack", conflicts_with_all = ["compose", "all"])]
    swarm: bool,
    /// A new folder for its files, relative to the inventory's folder [default: stacks/STACK]
    #[arg(long, value_name = "FOLDER", requires = "stack", conflicts_with = "all")]
    into: Option<PathBuf>,
    /// The node with the project or the container
    #[arg(long, value_name = "NODE", requires = "what")]
    from: Option<String>,
    /// Another name for the stack that replaces it
    #[arg(long = "as", value_name = "STACK", requires = "stack", conflicts_with = "all")]
    new_name: Option<String>,
}

pub(super) async fn run(
    common: &Common,
    Import { stack, all, compose, swarm, into, from, new_name }: &Import,
) -> Result<u8, Failure> {
    if stack.is_none() && !all {
        return Box::pin(show_unknown(common)).await;
    }
    let runner = compose.then_some(Runner::Compose).or(swarm.then_some(Runner::Swarm));
    let from = from.as_deref().map(NodeName::from);
    Box::pin(write(
        common,
        &Wanted {
            name: stack.as_deref(),
            runner,
            from: from.as_ref(),
            new_name: new_name.as_deref(),
            into: into.as_deref(),
        },
    ))
    .await
}

/// Something that runs and is in no file.
#[derive(Default, Serialize)]
struct Row<'a> {
    /// The node of containers. None for services.
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<&'a NodeName>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    obstacles: Vec<String>,
    services: Vec<&'a str>,
    /// None for the services that are in no stack.
    stack: Option<&'a str>,
}

async fn show_unknown(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackLs)?;
    let Importer { flow, swarm, .. } = Importer::open(run).await?;
    let (engines, faults) =
        containers::read(flow.connections(), |node| flow.run.choices.includes(node), Changes::OfNone).await;
    let mut projects = Vec::from_iter(engines.iter().flat_map(|engine| engine.projects(&inventory)));
    let replaced = Replaced::read(&inventory, &swarm);
    projects.retain(|it| replaced.stack_of(it).is_none());
    let stacks = outside(&swarm, &inventory);
    let printer = common.printer();
    let rows = rows(&Vec::from_iter(stacks.iter().copied()), &swarm, &projects);
    for (node, fault) in &faults {
        let message = format!("its containers are not known: {fault}");
        printer.warn(&Finding::warning_of(node, message, "see `skep status`"));
    }
    if printer.json() {
        rows.iter().for_each(|row| printer.json_line(row));
    } else if rows.is_empty() {
        printer.note(if faults.is_empty() {
            "all that runs is in stacks of the inventory"
        } else {
            "all else is in stacks of the inventory"
        });
    } else {
        printer.table(&table(&rows));
        if rows.iter().any(|row| row.stack.is_some()) {
            printer.note(&format!("\nnext:\n  {}", flow.run.on_this_inventory("stack import --all")));
        }
    }
    Ok(exit::OK)
}

fn rows<'a>(stacks: &[&'a str], swarm: &'a SwarmSnapshot, projects: &'a [Project<'_>]) -> Vec<Row<'a>> {
    let of_services = |stack, mut services: Vec<&'a str>| {
        services.sort_unstable();
        Row { stack, services, ..Row::default() }
    };
    let names = |stack| of_stack(&swarm.services, stack).map(|one| one.spec().name()).collect();
    let mut rows = Vec::from_iter(stacks.iter().map(|stack| of_services(Some(*stack), names(stack))));
    rows.extend(Some(of_services(None, lone_services(swarm))).filter(|row| !row.services.is_empty()));
    rows.extend(projects.iter().map(|project| Row {
        node: Some(&project.engine.node),
        obstacles: project.obstacles().into_iter().map(|one| one.message).collect(),
        services: project.service_names(),
        stack: Some(project.name),
    }));
    rows
}

fn table(rows: &[Row<'_>]) -> Table<'static> {
    let mut table = Table::new(&["name", "runs as", "services", "obstacles in the swarm"]);
    for Row { node, obstacles, services, stack } in rows {
        let (kind, why) = match (node, stack) {
            (Some(node), _) => (format!("containers on {node}"), obstacles.join("; ")),
            (None, Some(_)) => ("stack".to_owned(), String::new()),
            (None, None) => {
                ("services".to_owned(), "they are in no stack, and cannot be imported".to_owned())
            }
        };
        table.row(vec![
            stack.unwrap_or("(none)").into(),
            kind.into(),
            services.join(", ").into(),
            why.into(),
        ]);
    }
    table
}
