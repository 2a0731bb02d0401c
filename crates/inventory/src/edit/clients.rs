//! Adds a node to the clients of shares that list their clients one by one.

use std::path::Path;

use super::{EditError, before, confirm, line_end_of, load, next_line};
use crate::located_value::Spot;
use crate::model::{Inventory, Node, Share};
use crate::sharing::reached_at;
use crate::yaml::scalar;

/// The names of the shares that the node `name` should use, and whose lists of single clients lack it.
fn shares_without(inventory: &Inventory, name: &str) -> Vec<String> {
    let Some(node) = inventory.node(&name.into()) else { return Vec::new() };
    let is_listed = |share: &Share, node: &Node| share.clients.contains(&address(node));
    let should_use = |share: &Share| match &share.mount {
        Some(mount) => mount.on.contains(&node.name),
        // Volumes use it, on any node.
        None => inventory.nodes.iter().any(|other| is_listed(share, other)),
    };
    let lacks_it = |share: &&Share| has_single_clients(share) && should_use(share) && !is_listed(share, node);
    inventory.shares.iter().filter(lacks_it).map(|share| share.name.clone()).collect()
}

/// Returns the text with the node `name` among the clients of each share that it should use, and that lists single clients.
///
/// # Errors
/// See [`EditError`].
pub fn add_to_clients(path: &Path, text: &str, name: &str) -> Result<String, EditError> {
    let loaded = load(path, text)?;
    let (mut file, inventory) = (loaded.file, loaded.inventory);
    let Some(share) = shares_without(&inventory, name).pop() else { return Ok(text.to_owned()) };
    let client = inventory.node(&name.into()).map(address).unwrap_or_default();
    let written = file.shares.0.iter_mut().find(|(key, _)| key.value == share);
    let clients = written.and_then(|(_, share)| share.clients.as_mut()).expect("the share has clients");
    let new = clients.last().map(|last| with_item_after(text, last, &scalar(&client)));
    clients.push(Spot::new(client.clone(), 0..0));
    let change = format!("add it, and {client} to the `clients` of the share `{share}`,");
    let by_hand = || EditError::ByHand { name: name.to_owned(), change: change.clone() };
    add_to_clients(path, &confirm(path, new, &file, by_hand)?, name)
}

fn address(node: &Node) -> String {
    reached_at(node).trim_matches(['[', ']']).to_owned()
}

/// Whether no client is a network, a pattern or a netgroup. A NAS has no clients in the inventory.
fn has_single_clients(share: &Share) -> bool {
    let is_single = |client: &String| !client.contains(['/', '*', '?', '[', '@']);
    !share.clients.is_empty() && share.clients.iter().all(is_single)
}

/// The text with one more item of a list, in the style of that list.
fn with_item_after(text: &str, last: &Spot<String>, item: &str) -> String {
    let start_of_line = before(text, last.span.start);
    if start_of_line.trim() != "-" {
        let (left, right) = text.split_at(last.span.end);
        return format!("{left}, {item}{right}");
    }
    let (left, right) = text.split_at(next_line(text, last.span.end));
    let eol = line_end_of(text);
    let gap = if left.ends_with('\n') { "" } else { eol };
    format!("{left}{gap}{start_of_line}{item}{eol}{right}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODES: &str = "nodes:\n  n1: {address: 10.0.0.1, role: manager}\n  n2: {address: 10.0.0.2, role: worker}\n  \
        n3: {address: 10.0.0.3, role: worker}\nshares:\n  s:\n    server: n1\n    path: /srv/s\n    ";

    fn added(rest: &str) -> String {
        let new = add_to_clients("c.yml".as_ref(), &format!("{NODES}{rest}"), "n3").unwrap();
        new.strip_prefix(NODES).unwrap().to_owned()
    }

    #[test]
    fn a_list_of_single_clients_gets_the_node_in_its_own_style() {
        for (before, after) in [
            ("clients: [10.0.0.2]  # two\n", "clients: [10.0.0.2, 10.0.0.3]  # two\n"),
            ("clients: ['10.0.0.2',]\n", "clients: ['10.0.0.2', 10.0.0.3,]\n"),
            ("clients:\n      - 10.0.0.2  # two", "clients:\n      - 10.0.0.2  # two\n      - 10.0.0.3\n"),
            (
                "clients: [n2.lan]\n    mount: {at: /mnt/s}",
                "clients: [n2.lan, 10.0.0.3]\n    mount: {at: /mnt/s}",
            ),
        ] {
            assert_eq!(added(before), after);
        }
    }

    #[test]
    fn other_lists_stay() {
        for rest in [
            "clients: [10.0.0.0/30]\n    mount: {at: /mnt/s}",
            "clients: [10.0.0.2]\n    mount: {at: /mnt/s, on: [n2]}",
            "clients: [10.0.0.2, 10.0.0.3]",
            "clients: [laptop.lan]",
        ] {
            assert_eq!(added(rest), rest);
        }
    }
}
