//! `skep image`: brings your own images to the nodes, and shows and frees the space that images take.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Subcommand;
use serde_json::json;
use skep_agent::host::Fault;
use skep_base::words::{count, size};
use skep_event::Command;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_view::report::{Cell, Printer, Table, Tone, printable};

use super::limit::Scope;
use crate::run::failure::Failure;
use crate::run::image::push;
use crate::run::image::space::{self, Listed, NodeImages};
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

#[derive(Debug, Subcommand)]
pub(super) enum ImageCommand {
    /// Give an image of this computer to all nodes, without a registry; deploys then use it
    #[command(
        after_help = "Examples:\n  skep image push my/app:1                  from Docker or Podman\n  skep image push my/app:1 --from app.tar   from an archive"
    )]
    Push {
        /// The name of the image, here and in stacks
        image: String,
        /// An OCI archive or the output of `docker save`, or `-` for standard input
        #[arg(long, value_name = "FILE")]
        from: Option<PathBuf>,
    },
    /// Forget a pushed image, so that deploys ask its registry again
    Rm {
        /// The name of the image
        image: String,
    },
    /// List the images on the nodes, with their sizes and what needs them
    Ls,
    /// Remove the images that no service, rollback or container needs
    #[command(after_help = "Examples:\n  skep image prune\n  skep image prune --limit n3")]
    Prune,
}

impl ImageCommand {
    pub(super) fn scope(&self) -> Scope {
        match self {
            Self::Ls => Scope::ReadOnly,
            Self::Push { .. } | Self::Prune => Scope::Limited,
            Self::Rm { .. } => Scope::AllNodes,
        }
    }
}

type Nodes = BTreeMap<NodeName, NodeImages>;

pub(super) async fn run(common: &Common, command: ImageCommand) -> Result<u8, Failure> {
    match command {
        ImageCommand::Push { image, from } => push::push(common, &image, from.as_deref()).await,
        ImageCommand::Rm { image } => push::forget(common, &image).await,
        ImageCommand::Ls => space(common, Command::ImageLs).await,
        ImageCommand::Prune => space(common, Command::ImagePrune).await,
    }
}

async fn space(common: &Common, command: Command) -> Result<u8, Failure> {
    let (inventory, printer) = (load_without_files(common)?, common.printer());
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), command.clone())?;
    let (flow, manager, swarm) = Workflow::on_swarm(run).await?;
    if command == Command::ImagePrune {
        manager::refuse_old_inventory(&flow.run, &manager).await?;
    }
    let (nodes, mut code) = answers(&printer, space::list(flow.connections(), &swarm).await);
    match command {
        Command::ImagePrune => code = code.max(prune(&flow, &nodes).await),
        _ => list(&printer, &nodes),
    }
    Ok(code)
}

fn list(printer: &Printer, nodes: &Nodes) {
    show(printer, nodes, |_| true);
    for (node, has) in nodes {
        let free = has.free.map(|free| format!("; {} free", size(free))).unwrap_or_default();
        printer.note(&format!(
            "{node}: {}, {} unused{free}",
            count(has.images.len(), "image"),
            has.unused().count()
        ));
    }
}

async fn prune(flow: &Workflow<'_>, nodes: &Nodes) -> u8 {
    let printer = flow.run.common.printer();
    if nodes.values().all(|node| node.unused().next().is_none()) {
        printer.note("Nothing to do: no node that answers has an unused image.");
        return exit::OK;
    }
    show(&printer, nodes, |listed| listed.needed_by.is_empty());
    if !flow.confirm("Remove these images?") {
        return exit::FAILED;
    }
    let (removals, mut code) = answers(&printer, space::prune(flow.connections(), nodes).await);
    for (node, removal) in removals {
        let gain = |(before, after): (u64, u64)| {
            format!(", which freed {}; {} free", size(after.saturating_sub(before)), size(after))
        };
        let gain = nodes[&node].free.zip(removal.free).map(gain).unwrap_or_default();
        printer.note(&format!("{node}: removed {}{gain}", count(removal.removed, "image")));
        for refusal in removal.refusals {
            printer.error(&printable(&format!("{node}: {refusal}")));
            code = code.max(exit::FAILED);
        }
    }
    code
}

/// Warns of the nodes without an answer. Returns the answers, and the exit code.
fn answers<T>(
    printer: &Printer,
    results: BTreeMap<NodeName, Result<T, Fault>>,
) -> (BTreeMap<NodeName, T>, u8) {
    let (mut answers, mut code) = (BTreeMap::new(), exit::OK);
    for (node, result) in results {
        match result {
            Ok(answer) => drop(answers.insert(node, answer)),
            Err(fault) => {
                let message = format!("{node} is left out: {}", fault.cause);
                printer.warn(&Finding::of(&node, message, "look at `skep status`"));
                code = exit::UNREACHABLE;
            }
        }
    }
    (answers, code)
}

/// One row for each image, with all its nodes. In JSON, one line for each image on each node.
fn show(printer: &Printer, nodes: &Nodes, is_shown: impl Fn(&Listed) -> bool) {
    let all = nodes.iter().flat_map(|(node, has)| has.images.iter().map(move |listed| (node, listed)));
    let mut rows: BTreeMap<_, (u64, Vec<&str>)> = BTreeMap::new();
    for (node, listed) in all.filter(|(_, listed)| is_shown(listed)) {
        let mut line = json!(listed);
        line["node"] = json!(node);
        printer.json_line(line);
        let (bytes, nodes) = rows.entry((listed.image.title(), listed.needed_by.join(", "))).or_default();
        *bytes = listed.image.bytes.max(*bytes);
        nodes.push(&node.0);
    }
    let mut table = Table::new(&["image", "size>", "nodes", "needed by"]);
    for ((title, users), (bytes, nodes)) in &rows {
        let users = if users.is_empty() { Cell::new("nothing", Tone::Warn) } else { users.into() };
        table.row(vec![title.into(), size((*bytes).max(1 << 20)).into(), nodes.join(" ").into(), users]);
    }
    printer.table(&table);
}
