//! `skep stack config` and `skep stack check`: read compose files without a host.

use clap::{Args, ValueEnum};
use serde_json::json;
use skep_base::words::count;
use skep_inventory::Diagnostic;
use skep_inventory::{Inventory, Severity};
use skep_stack::config::config;
use skep_stack::convert::convert;
use skep_stack::load::load;
use skep_stack::style;

use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::{self, load_without_files};
use crate::run::options::Common;
use crate::run::stack::options::Sources;
use crate::run::stack::project::{converted_for, request, told};

#[derive(Debug, Args)]
pub(in crate::cli) struct Check {
    /// The stack's name [default: COMPOSE_PROJECT_NAME, `name` in the file, or the name of its folder]
    stack: Option<String>,
    #[command(flatten)]
    sources: Sources,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Config {
    #[command(flatten)]
    files: Check,
    /// The output format
    #[arg(long, value_enum, default_value = "yaml")]
    format: Format,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Yaml,
    Json,
}

impl Check {
    /// The inventory, if it may name the files.
    fn inventory(&self, common: &Common) -> Result<Option<Inventory>, Failure> {
        let is_needed =
            self.stack.is_some() && self.sources.compose_file.is_empty() && common.inventory.exists();
        is_needed.then(|| load_without_files(common)).transpose()
    }
}

pub(super) fn print(common: &Common, arguments: &Config) -> Result<u8, Failure> {
    let (files, printer) = (&arguments.files, common.printer());
    let project = load(&request(files.inventory(common)?.as_ref(), files.stack.as_deref(), &files.sources)?);
    told(&project, &project.problems.iter().collect::<Vec<_>>(), &printer)?;
    let (_, problems) = convert(&project, &project.name);
    let is_mistake = |problem: &&Diagnostic| problem.severity == Severity::Error && !problem.of_swarm;
    told(&project, &problems.iter().filter(is_mistake).collect::<Vec<_>>(), &printer)?;
    let config = config(&project);
    printer.result(&match arguments.format {
        _ if printer.json() => config.to_string(),
        Format::Json => format!("{config:#}"),
        Format::Yaml => serde_saphyr::to_string(&config).map_err(Failure::failed)?,
    });
    Ok(exit::OK)
}

pub(super) fn check(common: &Common, files: &Check) -> Result<u8, Failure> {
    let (inventory, printer) = (files.inventory(common)?, common.printer());
    let request = request(inventory.as_ref(), files.stack.as_deref(), &files.sources)?;
    let nearby = inventory.is_none().then(|| inputs::read(&common.inventory).ok()).flatten();
    let known = inventory.as_ref().or(nearby.as_ref().map(|loaded| &loaded.inventory));
    let (mut project, stack) = converted_for(&request, inventory.as_ref(), known);
    project.problems.append(&mut project.risks);
    let is_in_swarm =
        inventory.as_ref().is_none_or(|inventory| inventory.compose_on(&project.name).is_none());
    let advice = if is_in_swarm { style::advice(&Vec::from_iter(&stack.services)) } else { Vec::new() };
    if printer.json() {
        let found: Vec<_> =
            project.problems.iter().map(|problem| project.sources.diagnostic(problem)).collect();
        printer.json_line(
            json!({ "good": project.is_usable(), "services": stack.services.len(), "diagnostics": found }),
        );
        return Ok(if project.is_usable() { exit::OK } else { exit::USAGE });
    }
    told(&project, &project.problems.iter().collect::<Vec<_>>(), &printer)?;
    advice.iter().for_each(|advice| printer.warn(advice));
    printer.result(&format!("{}: {}, no errors", project.name, count(stack.services.len(), "service")));
    Ok(exit::OK)
}
