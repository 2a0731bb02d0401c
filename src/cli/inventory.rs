//! `skep inventory`: checks an inventory, shows it with all defaults, or imports one from another tool.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap_complete::engine::ArgValueCandidates;
use serde_json::json;
use skep_base::words::count;
use skep_inventory::import::{self, Format, Imported};
use skep_inventory::model::{Inventory, NodeName, Stack};
use skep_inventory::show::{self, some_nodes};
use skep_inventory::{Diagnostics, Loaded, Surroundings};
use skep_stack::unmatched;

use crate::cli::init;
use crate::run::console::candidates;
use crate::run::driver::managers;
use crate::run::failure::Failure;
use crate::run::options::{Common, node_name};
use crate::run::stack::project::{converted, request};
use crate::run::{exit, inputs, secrets_in_git, stack};

#[derive(Debug, Subcommand)]
pub(super) enum Arguments {
    /// Check the inventory and the files that it names; connects to no host
    #[command(
        after_help = "Examples:\n  skep inventory check && skep plan\n  skep inventory check inventory/prod.yml"
    )]
    Check {
        /// The inventory [default: the file of --inventory]
        file: Option<PathBuf>,
    },
    /// Print the inventory with all defaults; secrets are hidden
    #[command(after_help = "Examples:\n  skep inventory show\n  skep inventory show n3\n  \
                            skep inventory show --json | jq .nodes")]
    Show {
        /// Only these nodes
        #[arg(value_name = "NODE", value_parser = node_name, add = ArgValueCandidates::new(candidates::nodes))]
        nodes: Vec<NodeName>,
    },
    /// Make an inventory from an Ansible inventory, or from a configuration of k0sctl or launchpad
    ///
    /// Lists everything that is not carried over, with its place. Passwords are never copied.
    #[command(after_help = "Examples:\n  skep inventory import hosts.ini\n  \
                            skep inventory import hosts.yml -o - | less\n  \
                            skep inventory import launchpad.yaml -o inventory/prod.yml")]
    Import {
        /// The other tool's file
        file: PathBuf,
        /// Its format [default: guessed]
        #[arg(long, value_name = "FORMAT", value_parser = format())]
        format: Option<Format>,
        /// Where to write the inventory, `-` for standard output [default: the file of --inventory]
        #[arg(short, long, value_name = "FILE")]
        output: Option<PathBuf>,
        /// Overwrite an existing inventory
        #[arg(long)]
        force: bool,
    },
}

/// Reads the name of a format. Completions offer these names.
fn format() -> impl TypedValueParser<Value = Format> {
    PossibleValuesParser::new(Format::NAMES).try_map(|name| name.parse())
}

pub(super) fn run(common: &Common, command: Arguments) -> Result<u8, Failure> {
    match command {
        Arguments::Check { file } => {
            let inventory = file.unwrap_or_else(|| common.inventory.clone());
            check(&Common { inventory, ..common.clone() })
        }
        Arguments::Show { nodes } => show(common, &nodes),
        Arguments::Import { file, format, output, force } => {
            let output = output.unwrap_or_else(|| common.inventory.clone());
            import(common, &file, format, &output, force)
        }
    }
}

fn check(common: &Common) -> Result<u8, Failure> {
    let printer = common.printer();
    let mut absent = Vec::new();
    let read = inputs::read_all(&common.inventory).map(|loaded| with_named_files(loaded, &mut absent));
    let (good, found, code) = match read {
        Ok(loaded) => match managers::refusal(&loaded.inventory) {
            _ if loaded.warnings.has_errors() => (None, loaded.warnings, exit::USAGE),
            Some((refusal, node)) => {
                (None, loaded.error_at(node, refusal.message.clone(), refusal.help()), exit::REFUSED)
            }
            None => {
                secrets_in_git::refuse_tracked(&loaded.inventory)?;
                (Some(loaded.inventory), loaded.warnings, exit::OK)
            }
        },
        Err(diagnostics) => (None, diagnostics, exit::USAGE),
    };
    if printer.json() {
        let (nodes, shares) = good.as_ref().map_or((0, 0), |good| (good.nodes.len(), good.shares.len()));
        let answer = json!({"good": good.is_some(), "nodes": nodes, "shares": shares, "diagnostics": found});
        printer.result(&answer.to_string());
    } else if let Some(good) = &good {
        printer.note(&found.render(printer.stderr().colour));
        let stacks = stack::read_wanted(common, good)?;
        stacks.refuse_risks(common)?;
        stacks.check_for_serve(good)?;
        if !absent.is_empty() {
            let paths: Vec<_> = absent.iter().map(|path| path.display().to_string()).collect();
            printer.note(&format!("not checked, because this computer lacks them: {}", paths.join(", ")));
        }
        printer.result(&summary(good, &found));
    } else {
        printer.error(&found.render(printer.stderr().colour));
    }
    Ok(code)
}

/// Adds what only the inventory's other files show. Errors in the files of stacks are reported later.
fn with_named_files(mut loaded: Loaded, absent: &mut Vec<PathBuf>) -> Loaded {
    *absent = loaded.check_named_files();
    let inventory = Some(&loaded.inventory);
    let read = |named: &Stack| {
        let (project, stack) =
            converted(&request(inventory, Some(&named.name), &Default::default()).ok()?, inventory);
        project.is_usable().then_some(stack)
    };
    let stacks: Option<Vec<_>> = loaded.inventory.stacks.iter().map(read).collect();
    let unmatched = unmatched::rules(&loaded.file, &stacks.unwrap_or_default());
    loaded.add(unmatched);
    loaded
}

/// The result of the check, in one line.
fn summary(inventory: &Inventory, warnings: &Diagnostics) -> String {
    let files = inventory.files.iter().filter(|placed| !placed.credentials).count();
    let sections = [
        (inventory.shares.len(), "share"),
        (files, "placed path"),
        (inventory.stacks.len(), "stack"),
        (inventory.plugins.len(), "volume plugin"),
    ];
    let mut parts = vec![nodes(inventory.nodes.len(), inventory.managers().count())];
    parts.extend(sections.iter().filter(|(number, _)| *number > 0).map(|(number, noun)| count(number, noun)));
    let verdict = match warnings.len() {
        0 => "good".to_owned(),
        some => format!("usable, with {}", count(some, "warning")),
    };
    format!("{}: {}: {verdict}", inventory.path.display(), parts.join(", "))
}

fn nodes(all: usize, managers: usize) -> String {
    format!("{} ({})", count(all, "node"), count(managers, "manager"))
}

fn show(common: &Common, names: &[NodeName]) -> Result<u8, Failure> {
    let printer = common.printer();
    let colour = printer.stderr().colour;
    let Loaded { inventory, file, warnings } = inputs::read_chosen(common)?;
    if let Some(unknown) = names.iter().find(|name| inventory.node(name).is_none()) {
        let there: Vec<_> = inventory.nodes.iter().map(|node| node.name.0.as_str()).collect();
        let message = format!("there is no node {unknown} in {}", common.inventory.display());
        return Err(Failure::usage(message).help(format!("its nodes are {}", there.join(", "))));
    }
    printer.note(&warnings.render(colour));
    let folder = std::env::current_dir().map_err(Failure::failed)?;
    let all = show::show(&file, &Surroundings::of(&folder.join(&common.inventory)));
    let shown = if names.is_empty() { all } else { some_nodes(&all, names.iter().map(|name| &*name.0)) };
    if printer.json() {
        let json = serde_json::to_string(&shown).map_err(Failure::failed)?;
        printer.result(&json);
    } else {
        printer.result(&shown.yaml());
    }
    Ok(exit::OK)
}

fn import(
    common: &Common,
    file: &Path,
    format: Option<Format>,
    output: &Path,
    force: bool,
) -> Result<u8, Failure> {
    let printer = common.printer();
    let colour = printer.stderr().colour;
    let to_stdout = output == Path::new("-");
    if !to_stdout && output.exists() && !force {
        return Err(Failure::usage(format!("{} already exists", output.display())).help(
            "write elsewhere with `-o FILE`, look first with `-o -`, or replace the file with `--force`",
        ));
    }
    let imported = import::import(file, format, &init::swarm_name())
        .map_err(|diagnostics| Failure::told(exit::USAGE, diagnostics.render(colour)))?;
    if !to_stdout {
        init::write(output, &imported.text)?;
    }
    if printer.json() {
        printer.result(&json(&imported, (!to_stdout).then_some(output)).to_string());
        return Ok(exit::OK);
    }
    printer.note(&imported.findings.render(colour));
    let guessed = if format.is_none() { " (guessed; `--format` names another)" } else { "" };
    printer.note(&format!("{}: {}{guessed}", file.display(), imported.format));
    if to_stdout {
        printer.result(&imported.text);
        return Ok(exit::OK);
    }
    let nodes = nodes(imported.nodes, imported.managers);
    let findings = match imported.findings.len() {
        0 => String::new(),
        some => format!("; {} above to check", count(some, "finding")),
    };
    printer.note(&format!("wrote {} with {nodes}{findings}", output.display()));
    printer.note("check the inventory, then run `skep plan`");
    Ok(exit::OK)
}

fn json(imported: &Imported, output: Option<&Path>) -> serde_json::Value {
    let text = output.is_none().then_some(&imported.text);
    json!({
        "format": imported.format.name(), "output": output, "inventory": text, "nodes": imported.nodes,
        "managers": imported.managers, "findings": imported.findings,
    })
}
