//! Plans the units of the firewall, of floating addresses and of projects. Unlike other resources, they depend on more than their own host.

use skep_agent::resource::own_unit::{self, OwnUnit};
use skep_agent::resource::{Change, Key, Kind, Problem};
use skep_inventory::model::{Inventory, NodeName};

use super::draft::Draft;
use super::firewall::{self, Members};
use super::templates::Texts;
use super::{Action, PhaseName, Step, floating, host, projects};
use crate::cluster::{ClusterView, Finding};

/// What each run reads. A node may have the units of keys that the inventory has lost.
pub(super) fn keys(inventory: &Inventory) -> impl Iterator<Item = Key> {
    let is_used = inventory.firewall.is_some() || !inventory.floating.is_empty();
    let units = [firewall::NAME, skep_agent::facts::floating::NAME, projects::NAME]
        .map(|name| Key::OwnUnit(name.to_owned()));
    units.into_iter().chain(is_used.then(|| Key::File(floating::USERS_FILE.into())))
}

pub(super) fn packages(inventory: &Inventory, node: &NodeName) -> impl Iterator<Item = &'static str> {
    let keepalived = floating::of_node(inventory, node).next().map(|_| "keepalived");
    inventory.firewall.as_ref().into_iter().flat_map(|_| ["nftables", "iproute2"]).chain(keepalived)
}

/// Adds the steps. This comes after `--limit` was applied, because all members must admit a new node.
pub(super) fn arrange(view: &ClusterView<'_>, draft: &mut Draft) {
    let members = Members::of(view, &[]);
    for (node, host) in view.seen() {
        let (name, texts) = (&node.name, Texts::new(&view.inventory.templates, node));
        let is_chosen = view.choices.includes(name);
        for (phase, wanted) in [
            (PhaseName::Firewall, firewall::wanted(view.inventory, node, host, &members)),
            (PhaseName::Files, Ok(projects::unit(&projects::staying(view.inventory, name, host)))),
            (PhaseName::Floating, floating::wanted(view.inventory, node, host, &texts)),
        ] {
            // keepalived starts with the engine, and these hosts get their swarm later.
            if phase == PhaseName::Floating && view.choices.hosts_only {
                continue;
            }
            let unread = |it: &own_unit::Desired| {
                let fault = host.observed.get(&Key::OwnUnit(it.name.clone()))?.as_ref().err()?;
                (!it.files.is_empty()).then(|| Problem::new(fault.to_string(), "run `skep plan` again"))
            };
            match wanted.and_then(|it| unread(&it).map_or(Ok(it), Err)).map(|it| change(view, name, &it)) {
                Ok(Some(change)) if is_chosen || firewall::admits_chosen(view, &members, &change) => {
                    let change = Change::OwnUnit(change);
                    draft.plan.origins.extend(host::origin(node, &change, &texts));
                    draft.add(phase, name, Action::Change(change));
                }
                Err(Problem { message, help }) if is_chosen => {
                    draft.plan.refusals.push(Finding::on_node(name, message, help));
                }
                _ => {}
            }
        }
        for error in texts.errors() {
            Finding::of(name, error.message(), error.help()).merge_into(&mut draft.plan.refusals);
        }
    }
    draft.plan.warn(firewall::warnings(view).into_iter().filter(|it| view.choices.concerns(it)));
    let names = view.inventory.nodes.iter().map(|node| &node.name);
    let off: Vec<_> = names
        .filter(|name| !view.hosts.contains_key(*name) && view.membership().named(name).is_some())
        .collect();
    for (phase, what, effect) in [
        (PhaseName::Firewall, "the firewall", "is not changed, and may shut new nodes out"),
        (
            PhaseName::Floating,
            "the keepalived",
            "is not changed, and may take an address that the inventory had before",
        ),
    ] {
        if !off.is_empty() && !draft.phase(phase).is_empty() {
            let message = format!("{what} of {} {effect}", skep_base::words::list(&off));
            draft.plan.warn([Finding::new(&[], message, "run `skep up` when all nodes are on again")]);
        }
    }
}

fn change(view: &ClusterView<'_>, node: &NodeName, desired: &own_unit::Desired) -> Option<own_unit::Change> {
    OwnUnit::diff(desired, view.hosts.get(node)?.own_unit(&desired.name)?).ok()?
}

/// The step after which a node has this unit. None if it has it, or could not be read.
pub(super) fn step(view: &ClusterView<'_>, node: &NodeName, desired: own_unit::Desired) -> Option<Step> {
    change(view, node, &desired).map(|change| Step::change(node, Change::OwnUnit(change)))
}

#[cfg(test)]
mod tests;
