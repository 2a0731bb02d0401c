//! `skep ssh`: opens a shell or runs a command on a node.

use std::os::unix::process::CommandExt;

use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use skep_base::words::list;
use skep_event::Command;
use skep_exec::fleet;
use skep_inventory::model::{Node, NodeName};
use skep_view::report;

use super::limit::Scope;
use crate::run::console::candidates;
use crate::run::console::terminal::{self, Terminal};
use crate::run::failure::Failure;
use crate::run::inputs::load_without_files;
use crate::run::options::{Common, node_name};
use crate::run::{Run, exit};

#[derive(Debug, Args)]
pub(super) struct Ssh {
    /// The node
    #[arg(value_parser = node_name, add = ArgValueCandidates::new(candidates::nodes))]
    node: NodeName,
    /// A command for the node's shell, as for ssh
    #[arg(trailing_var_arg = true)]
    command: Vec<String>,
}

impl Ssh {
    pub(super) fn scope(&self) -> Scope {
        Scope::Named(vec![self.node.clone()])
    }
}

pub(super) async fn run(common: &Common, arguments: &Ssh) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let node = inventory.node(&arguments.node).ok_or_else(|| {
        let names: Vec<_> = inventory.nodes.iter().map(|node| &node.name).collect();
        Failure::usage(format!("the inventory has no node {}", arguments.node))
            .help(format!("it has {}", list(&names)))
    })?;
    if node.login.is_this_computer {
        let error = fleet::Local::of_process().shell(&arguments.command.join(" ")).exec();
        return Err(Failure::failed(format!("cannot start your shell: {error}")));
    }
    let run = Run::quietly(common, &inventory, Default::default(), Command::Ssh)?;
    tokio::select! {
            code = attach(&run, node, arguments.command.join(" ")) => code,
            () = run.stop.asked() => Ok(exit::INTERRUPTED),
    }
}

async fn attach(run: &Run<'_>, node: &Node, command: String) -> Result<u8, Failure> {
    let session = fleet::log_in(node, &run.fleet_options(), &run.sink).await;
    let session = session.map_err(|fault| {
        Failure::told(exit::UNREACHABLE, report::fault(&[], &fault, run.common.printer().stderr()))
    })?;
    let failed = |error| Failure::failed(format!("{}: {error}", node.name));
    let terminal = Terminal::take();
    let (input, output) = session
        .shell(&command, terminal.as_ref().map(|own| (&*own.kind, own.size())))
        .await
        .map_err(failed)?;
    let code = terminal::attend(
        terminal.as_ref(),
        input.writer(),
        async |size| input.resize(size).await,
        output.read(terminal::print),
    )
    .await;
    session.close().await;
    code.map_err(failed)
}
