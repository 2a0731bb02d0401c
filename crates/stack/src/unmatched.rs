//! Finds the rules of an inventory for services and volumes that its stacks do not have.

use std::path::Path;

use skep_agent::backup::volume::SHARE;
use skep_inventory::file::File;
use skep_inventory::serve::names_service;
use skep_inventory::{Diagnostic, Spot, suggestion};
use skep_plan::cluster::local_files::{local_volumes, written_folders};

use super::convert::Stack;

/// The warnings. Without stacks in the inventory, nothing is known about the names.
pub fn rules(file: &File, stacks: &[Stack]) -> Vec<Diagnostic> {
    let services =
        || stacks.iter().flat_map(|stack| stack.services.iter().map(|service| (&stack.name, service)));
    let names: Vec<_> = services().map(|(stack, service)| format!("{stack}/{}", service.key)).collect();
    let volumes: Vec<_> = services().flat_map(|(_, service)| local_volumes(service.spec())).collect();
    let patterns = file.serve.iter().flat_map(|serve| serve.images.iter()).map(|(pattern, _)| pattern);
    let patterns = patterns
        .filter(|pattern| !services().any(|(stack, service)| names_service(pattern, stack, &service.key)))
        .map(|pattern| warning(pattern, "service", &Vec::from_iter(names.iter().map(String::as_str))));
    // The name of a volume may be a template.
    let is_known = |name: &str| {
        let fits = |volume: &&str| {
            volume.split_once("{{").map_or(*volume == name, |(start, _)| name.starts_with(start))
        };
        let mut folders = services().flat_map(|(_, service)| written_folders(service.spec()));
        name.starts_with(SHARE)
            || folders.any(|folder| Path::new(&folder).starts_with(name))
            || volumes.iter().any(fits)
    };
    let keys = file.backup.iter().flat_map(|backup| backup.volumes.iter()).map(|(name, _)| name);
    let keys = keys.filter(|name| !is_known(name)).map(|name| {
        warning(name, if name.starts_with('/') { "bound folder" } else { "local volume" }, &volumes)
    });
    patterns.chain(keys).filter(|_| !stacks.is_empty()).collect()
}

fn warning(name: &Spot<String>, what: &str, known: &[&str]) -> Diagnostic {
    let has_stack =
        |full: &&str| full.strip_suffix(name.as_str()).is_some_and(|stack| stack.ends_with(['/', '_']));
    let help = match known.iter().copied().find(has_stack).or(suggestion(name, known)) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => "correct or remove it, unless it is for a stack that you deploy by hand".to_owned(),
    };
    Diagnostic::warning(name, format!("`{}` names no {what} of the inventory's stacks", name.value), help)
}
