//! `skep lab`: throwaway nodes on this computer.

use std::os::unix::process::CommandExt;
use std::process::Command;

use clap::{Args, Subcommand};
use clap_complete::engine::ArgValueCandidates;
use skep_inventory::model::NodeName;
use skep_lab::{Arch, Lab, LabError, LabUser, Spec};
use skep_view::report::Activity;
use skep_view::report::{Cell, Printer, Table, Tone};

use super::complete;
use super::limit::Scope;
use crate::cli::demo;
use crate::run::console::ask;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::options::Common;

#[derive(Debug, Subcommand)]
pub(super) enum Arguments {
    /// Boot throwaway nodes and write an inventory for them
    #[command(
        after_help = "Examples:\n  skep -i \"$(skep lab up -n 3)\" up\n  skep lab up -n 1 --release trixie\n  \
                      skep lab up -n 1 --machines arm64,amd64"
    )]
    Up {
        #[command(flatten)]
        which: WhichLab,
        /// Number of nodes that share this computer's kernel [default: 3, or 0 with --machines]
        #[arg(short, long, value_parser = clap::value_parser!(u8).range(1..=50))]
        nodes: Option<u8>,
        /// Emulated nodes with Debian's own kernel: amd64 or arm64, separated by commas
        #[arg(long, value_name = "ARCH", value_delimiter = ',')]
        machines: Vec<Arch>,
        /// Install Docker on the nodes, but create no swarm
        #[arg(long)]
        engine: bool,
        /// Release of new nodes, by code name or number [default: this computer's own]
        #[arg(long, value_name = "RELEASE")]
        release: Option<String>,
    },
    /// List the labs of this computer; with -q, only the paths of their inventories
    Ls,
    /// Open a shell on a node, or run a command there
    #[command(after_help = "Examples:\n  skep lab ssh n1 docker node ls\n  skep lab ssh --name demo n1")]
    Ssh {
        #[command(flatten)]
        which: WhichLab,
        /// The node
        #[arg(add = ArgValueCandidates::new(complete::lab_nodes))]
        node: NodeName,
        /// The command [default: a shell]. Options of skep go before the node
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// Remove a lab and everything that it created
    Down {
        #[command(flatten)]
        which: WhichLab,
        /// All labs of this computer
        #[arg(long, conflicts_with = "name")]
        all: bool,
    },
    /// Boot new nodes, then run plan, up, up again with nothing to do, and status
    Demo {
        /// Name of the lab
        #[arg(long, default_value = "demo")]
        name: String,
        /// Number of nodes
        #[arg(short, long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=50))]
        nodes: u8,
    },
}

#[derive(Debug, Args)]
pub(super) struct WhichLab {
    /// Name of the lab
    #[arg(long, default_value = "lab", add = ArgValueCandidates::new(complete::labs))]
    pub(super) name: String,
}

impl Arguments {
    pub(super) fn scope(&self) -> Scope {
        match self {
            Self::Ls => Scope::ReadOnly,
            Self::Ssh { node, .. } => Scope::Named(vec![node.clone()]),
            Self::Up { .. } | Self::Down { .. } | Self::Demo { .. } => Scope::Lab,
        }
    }
}

pub(super) async fn run(common: &Common, command: Arguments) -> Result<u8, Failure> {
    super::require_linux("`skep lab`", "run it in a virtual machine with Debian or Ubuntu")?;
    let common = common.clone();
    if let Arguments::Demo { name, nodes } = command {
        return demo::run(&common, &name, nodes).await;
    }
    let done = tokio::task::spawn_blocking(move || match command {
        Arguments::Up { which, nodes, machines, engine, release } => {
            let nodes = nodes.unwrap_or(if machines.is_empty() { 3 } else { 0 });
            let (name, login) = (which.name, LabUser::Root);
            let spec = Spec { name, nodes: nodes.into(), machines, engine, login, release, packages: &[] };
            up(&common, &spec).map(|_| ())
        }
        Arguments::Ls => ls(&common),
        Arguments::Ssh { which, node, command } => ssh(&which.name, &node.0, &command),
        Arguments::Down { which, all } => down(&common, &which.name, all),
        Arguments::Demo { .. } => Ok(()),
    });
    done.await.map_err(Failure::failed)??;
    Ok(exit::OK)
}

impl From<LabError> for Failure {
    fn from(error: LabError) -> Self {
        Self::new(exit::FAILED, error)
    }
}

/// Installs missing packages, boots the nodes, and prints the path of the inventory.
pub(super) fn up(common: &Common, spec: &Spec) -> Result<Lab, Failure> {
    let printer = common.printer();
    install_missing(common, spec, &printer)?;
    let mut building = None;
    let lab = skep_lab::up(spec, &mut |progress| {
        if let skep_lab::Progress::Base(line) = &progress {
            let title = "building the system of the nodes; this takes a few minutes, but only once";
            return building.get_or_insert_with(|| Activity::begin(&printer, title)).show(line);
        }
        building = None;
        printer.note(&progress.to_string());
    })?;
    printer.note(&format!("lab {} is up; its inventory:", spec.name));
    match common.json {
        true => printer.result(&json(&lab)),
        false => printer.result(&lab.inventory().display().to_string()),
    }
    Ok(lab)
}

/// Installs the packages that labs need, after asking.
fn install_missing(common: &Common, spec: &Spec, printer: &Printer) -> Result<(), Failure> {
    let mut missing = skep_lab::missing();
    missing.extend(skep_lab::missing_for(&spec.machines));
    if missing.is_empty() {
        return Ok(());
    }
    let names: Vec<_> = missing.iter().map(|package| package.name).collect();
    let question = format!("A lab needs these packages on this computer: {}. Install them?", names.join(" "));
    if !ask::plainly(common, &question)? {
        return Err(Failure::failed("nothing was installed, and no lab was created"));
    }
    let installing = Activity::begin(printer, &format!("installing {}", names.join(" ")));
    skep_lab::install(&missing, &mut |line| installing.show(line))?;
    Ok(())
}

/// A lab as one line of JSON.
fn json(lab: &Lab) -> String {
    serde_json::json!({ "lab": lab.name(), "inventory": lab.inventory(), "nodes": lab.nodes() }).to_string()
}

fn ls(common: &Common) -> Result<(), Failure> {
    let printer = common.printer();
    let labs = skep_lab::list()?;
    if common.json {
        labs.iter().for_each(|lab| printer.result(&json(lab)));
        return Ok(());
    }
    if common.quiet {
        labs.iter().for_each(|lab| printer.result(&format!("{}\n", lab.inventory().display())));
        return Ok(());
    }
    if labs.is_empty() {
        printer.note("no labs; `skep lab up` makes one");
        return Ok(());
    }
    let mut table = Table::new(&["lab", "node", "address", "machine", "state", "inventory"]);
    for lab in labs {
        for node in lab.nodes() {
            let (state, tone) = if node.running { ("running", Tone::Good) } else { ("off", Tone::Dim) };
            table.row(vec![
                Cell::from(lab.name()),
                Cell::from(&node.name),
                Cell::from(node.address.to_string()),
                Cell::new(node.machine.map_or_else(|| "-".into(), |arch| arch.to_string()), Tone::Dim),
                Cell::new(state, tone),
                Cell::new(lab.inventory().display().to_string(), Tone::Dim),
            ]);
        }
    }
    printer.table(&table);
    Ok(())
}

fn ssh(name: &str, node: &str, command: &[String]) -> Result<(), Failure> {
    let lab = skep_lab::find(name)?.ok_or_else(|| absent(name))?;
    let mut words = lab.ssh_command(node)?;
    words.extend(command.iter().cloned());
    // Only returns if it failed.
    let error = Command::new(&words[0]).args(&words[1..]).exec();
    Err(Failure::failed(format!("{}: {error}", words[0])))
}

fn down(common: &Common, name: &str, all: bool) -> Result<(), Failure> {
    let names: Vec<String> = match all {
        true => skep_lab::list()?.iter().map(|lab| lab.name().to_owned()).collect(),
        false => vec![name.to_owned()],
    };
    for name in names {
        if !skep_lab::down(&name)? {
            return Err(absent(&name));
        }
        common.printer().note(&format!("removed lab {name}"));
    }
    Ok(())
}

fn absent(name: &str) -> Failure {
    Failure::usage(format!("the lab {name} does not exist"))
        .help("`skep lab ls` lists them, `skep lab up` makes one")
}
