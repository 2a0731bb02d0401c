//! `--limit` is an option of every command. A command that could change a node outside it refuses it, before it connects.

use skep_inventory::model::NodeName;

use super::args::Command;
use crate::run::failure::Failure;
use crate::run::inputs;
use crate::run::options::Common;

/// The nodes that a command may change. No match that returns one has an arm for "all others", so a new command does not
/// compile until it has its answer.
#[derive(Debug)]
pub(super) enum Scope {
    /// None.
    ReadOnly,
    /// Only those of `--limit`, unless its plan says otherwise.
    Limited,
    /// One of the managers in `--limit`.
    OneManager,
    /// Those in its arguments.
    Named(Vec<NodeName>),
    /// Any node of the inventory.
    AllNodes,
    /// The nodes of a lab, which `--limit` cannot name.
    Lab,
}

impl Command {
    fn scope(&self) -> Scope {
        use Command::*;
        match self {
            Up(_) | Upgrade(_) | Undo(_) | Audit(_) => Scope::Limited,
            Shutdown | Start => Scope::AllNodes,
            Node(command) => command.scope(),
            Swarm(command) => command.scope(),
            Stack(command) => command.scope(),
            Volume(command) => command.scope(),
            Image(command) => command.scope(),
            Serve(command) => command.scope(),
            Ssh(command) => command.scope(),
            Lab(command) => command.scope(),
            Init(_) | Plan(_) | Status(_) | Inventory(_) | Scan(_) | Bundle(_) | Outdated(_) | Runs(_) => {
                Scope::ReadOnly
            }
            Templates(_) | Schema | Completions { .. } | Man { .. } | ExitCodes => Scope::ReadOnly,
        }
    }
}

/// Fails if the command could change a node that `--limit` leaves out.
pub(super) fn check(common: &Common, command: &Command) -> Result<(), Failure> {
    if common.limit.is_empty() {
        return Ok(());
    }
    let (mut outside, cause) = match command.scope() {
        Scope::ReadOnly | Scope::Limited => return Ok(()),
        Scope::OneManager => return has_manager(common),
        Scope::Named(nodes) => (nodes, "this command changes the nodes in its arguments"),
        Scope::AllNodes => (all_nodes(common)?, "this command may change any node"),
        Scope::Lab => {
            let failure = Failure::usage("`--limit` does not choose nodes of a lab; nothing was changed");
            return Err(failure.help("leave it out if you mean the whole lab"));
        }
    };
    outside.retain(|node| !common.limit.contains(node));
    if outside.is_empty() {
        return Ok(());
    }
    let outside = skep_base::words::list(&outside);
    let failure = Failure::usage(format!("{cause}, but `--limit` leaves out {outside}; nothing was changed"));
    Err(failure.help(help(command, &outside)))
}

fn has_manager(common: &Common) -> Result<(), Failure> {
    if inputs::read_quietly(common)?.managers().any(|node| common.limit.contains(&node.name)) {
        return Ok(());
    }
    let message = "this command stops the engine of a manager, but `--limit` has none; nothing was changed";
    Err(Failure::usage(message).help("name a manager, or leave out `--limit`"))
}

fn all_nodes(common: &Common) -> Result<Vec<NodeName>, Failure> {
    let inventory = inputs::read_quietly(common)?;
    Ok(inventory.nodes.into_iter().map(|node| node.name).collect())
}

fn help(command: &Command, outside: &str) -> String {
    let usual = format!("leave out `--limit` if it may also change {outside}");
    match command {
        Command::Shutdown => {
            "before you switch a single node off, move its tasks away: `skep node drain NODE`".to_owned()
        }
        Command::Stack(_) => format!("the swarm chooses the nodes of tasks; {usual}"),
        _ => usual,
    }
}
