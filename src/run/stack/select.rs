//! Finds the services that a command line names. Each command takes `web_app` and `web/app`, and `app` if only one stack or
//! project has it.

use std::collections::BTreeSet;

use skep_base::words::list;
use skep_docker::{Service, SwarmSnapshot, of_stack};
use skep_inventory::Inventory;
use skep_stack::compose::Note;

use super::compose::select::Selection;
use crate::run::failure::Failure;

/// What a command line names.
pub(crate) enum Chosen<'i, 's> {
    Project(Selection<'i>),
    Services(Vec<&'s Service>),
}

/// A stack, a stack and some of its services, or services of any stacks. A project comes alone.
pub(crate) fn find<'i, 's>(
    inventory: &'i Inventory,
    swarm: &'s SwarmSnapshot,
    first: &str,
    more: &[String],
) -> Result<Chosen<'i, 's>, Failure> {
    if let Some(project) = Selection::of(inventory, first, more) {
        return Ok(Chosen::Project(project));
    }
    let stack = Vec::from_iter(of_stack(&swarm.services, first));
    let mut found = Vec::new();
    if stack.is_empty() {
        let first = full_name(swarm, first)?;
        if let Some(project) = Selection::of(inventory, &first, more) {
            return Ok(Chosen::Project(project));
        }
        found.push(service(swarm, &first)?);
        for word in more {
            found.push(service(swarm, &full_name(swarm, word)?)?);
        }
    } else if more.is_empty() {
        found = stack;
    } else {
        for word in more {
            found.push(in_stack(&stack, first, word)?);
        }
    }
    found.sort_by_key(|service| service.name());
    found.dedup();
    Ok(Chosen::Services(found))
}

/// The name of a service as lists show it. A word that fits no service stays as it is. Fails if it fits several.
pub(crate) fn full_name(swarm: &SwarmSnapshot, word: &str) -> Result<String, Failure> {
    let exact = word.replace('/', "_");
    if swarm.service(&exact).is_some() {
        return Ok(exact);
    }
    let stacks = BTreeSet::from_iter(swarm.services.iter().filter_map(|service| service.labels().stack()));
    let mut names = BTreeSet::from_iter(stacks.iter().map(|stack| format!("{stack}_{word}")));
    names.retain(|name| swarm.service(name).is_some());
    let notes = swarm.members.iter().flat_map(Note::on_member);
    names.extend(
        notes.filter(|note| note.keys().any(|key| key == word)).map(|note| format!("{}_{word}", note.name)),
    );
    match &Vec::from_iter(names)[..] {
        [] => Ok(exact),
        [only] => Ok(only.clone()),
        several => Err(Failure::failed(format!("several stacks have `{word}`"))
            .help(format!("name one of {}", list(several)))),
    }
}

fn in_stack<'s>(services: &[&'s Service], stack: &str, word: &str) -> Result<&'s Service, Failure> {
    let named = |name: String| services.iter().find(|service| service.name() == name).copied();
    named(word.replace('/', "_")).or_else(|| named(format!("{stack}_{word}"))).ok_or_else(|| unknown(word))
}

/// The service of the swarm with this full name.
pub(crate) fn service<'s>(swarm: &'s SwarmSnapshot, name: &str) -> Result<&'s Service, Failure> {
    swarm.service(name).ok_or_else(|| unknown(name))
}

fn unknown(word: &str) -> Failure {
    Failure::failed(format!("there is no `{word}` in the swarm")).help("`skep status` lists the services")
}
