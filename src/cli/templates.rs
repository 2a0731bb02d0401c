//! `skep templates`: shows the templates of files that skep writes, and copies them for the user to change.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write};
use std::path::PathBuf;

use clap::Subcommand;
use skep_inventory::model::Templates;
use skep_plan::plan::templates::{TEMPLATES, Template};
use skep_view::report::{Cell, Table, Tone};

use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::{exit, inputs};

#[derive(Debug, Subcommand)]
pub(super) enum Arguments {
    /// List the templates: what each one writes, and whether you have replaced it
    Ls,
    /// Print skep's own version of a template
    #[command(after_help = "Example:\n  skep templates show exports.j2 | diff - templates/exports.j2")]
    Show {
        /// The template
        name: String,
    },
    /// Copy a template into your folder, where you can change it
    #[command(after_help = "Example:\n  skep templates eject nfs.mount.j2")]
    Eject {
        /// The template
        name: String,
    },
}

pub(super) fn run(common: &Common, command: &Arguments) -> Result<u8, Failure> {
    match command {
        Arguments::Ls => ls(common),
        Arguments::Show { name } => {
            common.printer().result(named(name)?.text);
            Ok(exit::OK)
        }
        Arguments::Eject { name } => eject(common, named(name)?),
    }
}

fn named(name: &str) -> Result<&'static Template, Failure> {
    Template::named(name).ok_or_else(|| {
        let names: Vec<_> = TEMPLATES.iter().map(|template| template.name).collect();
        let help = match skep_inventory::suggestion(name, &names) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => format!("the templates are {}", names.join(", ")),
        };
        Failure::usage(format!("there is no template `{name}`")).help(help)
    })
}

/// The folder of the user's own templates. None if neither the command line nor the inventory names it.
fn folder(common: &Common) -> Result<Option<PathBuf>, Failure> {
    if common.templates.is_some() || !common.inventory.exists() {
        return Ok(common.templates.clone());
    }
    Ok(inputs::read_quietly(common)?.templates.folder)
}

fn ls(common: &Common) -> Result<u8, Failure> {
    let own = folder(common)?.and_then(|folder| Templates::read(&folder).ok()).unwrap_or_default();
    let printer = common.printer();
    let mut table = Table::new(&["template", "from", "writes"]);
    for Template { name, about, variables, .. } in TEMPLATES {
        let own = own.get(name).map(|own| own.path.display().to_string());
        printer.json_line(
            serde_json::json!({ "name": name, "about": about, "variables": variables, "own": own }),
        );
        let from = own.map_or_else(|| Cell::new("skep", Tone::Dim), |own| Cell::new(own, Tone::Accent));
        table.row(vec![Cell::from(name), from, Cell::from(about)]);
    }
    printer.table(&table);
    Ok(exit::OK)
}

/// Copies a template into the user's folder. Does not replace an existing file.
fn eject(common: &Common, template: &Template) -> Result<u8, Failure> {
    let folder = folder(common)?.ok_or_else(|| {
        Failure::usage("no folder for your templates is set").help(format!(
            "write `templates: ./templates` into {}, or use `--templates DIR`",
            common.inventory.display()
        ))
    })?;
    let path = folder.join(template.name);
    let written = fs::create_dir_all(&folder)
        .and_then(|()| OpenOptions::new().write(true).create_new(true).open(&path))
        .and_then(|mut file| file.write_all(template.text.as_bytes()));
    match written {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            let help = format!("change it there; `skep templates show {}` prints skep's own", template.name);
            return Err(Failure::usage(format!("{} already exists", path.display())).help(help));
        }
        Err(error) => return Err(Failure::failed(format!("{}: {error}", path.display()))),
    }
    let printer = common.printer();
    printer.note("change it, then run `skep plan -v`, which shows the template line of each new line");
    printer.result(&path.display().to_string());
    Ok(exit::OK)
}
