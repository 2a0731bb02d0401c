//! `skep stack import`: lists what runs and is in no file, or writes the files of a stack.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;
use skep_base::words::typed_word;
use skep_docker::Service;
use skep_event::Command;
use skep_stack::plan::of_stack;
use skep_view::report::Table;
use skep_volumes::renames::outside;

use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::stack::import::{lone_services, write};
use crate::run::{Run, exit, manager};

#[derive(Debug, Args)]
pub(in crate::cli) struct Import {
    /// The stack; without it, lists what runs and is in no file
    stack: Option<String>,
    /// A new folder for its files, relative to the inventory's folder [default: stacks/STACK]
    #[arg(long, value_name = "FOLDER", requires = "stack")]
    into: Option<PathBuf>,
}

pub(super) async fn run(common: &Common, Import { stack, into }: &Import) -> Result<u8, Failure> {
    match stack {
        Some(stack) => Box::pin(write(common, stack, into.as_deref())).await,
        None => show_unknown(common).await,
    }
}

async fn show_unknown(common: &Common) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackLs)?;
    let (session, _, swarm) = manager::connect(&run).await?;
    session.finish().await;
    let (stacks, printer) = (outside(&swarm, &inventory), common.printer());
    let mut table = Table::new(&["stack", "services"]);
    let mut add = |stack: Option<&str>, mut services: Vec<&str>| {
        services.sort_unstable();
        match printer.json() {
            true => printer.result(&json!({ "stack": stack, "services": services }).to_string()),
            false => table.row(vec![stack.unwrap_or("(none)").into(), services.join(", ").into()]),
        }
    };
    for stack in &stacks {
        add(Some(stack), of_stack(&swarm.services, stack).map(|one| Service(one).spec().name()).collect());
    }
    let lone = lone_services(&swarm);
    if !lone.is_empty() {
        add(None, lone.clone());
    }
    match stacks.first().or(lone.first()) {
        _ if printer.json() => {}
        None => printer.note("all services of the swarm are in stacks of the inventory"),
        Some(first) => {
            printer.result(&table.render(printer.stdout()));
            printer.note(&format!("\nnext:\n  {}", run.on_this_inventory(&import_command(first))));
        }
    }
    Ok(exit::OK)
}

fn import_command(name: &str) -> String {
    format!("stack import {}", typed_word(name))
}
