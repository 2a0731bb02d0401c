//! Finds the nodes in the text of an inventory.

use std::ops::Range;

use crate::yaml::{Dialect, Pair, Value, Yaml, documents};

/// How `nodes` is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// As a mapping from names to nodes.
    Mapping,
    /// As a list in which each node has a `name`.
    List,
}

/// The value of `nodes`.
#[derive(Debug, PartialEq)]
pub(super) struct Outline {
    /// Whether it is a mapping or a list.
    pub(super) form: Form,
    /// Whether it is written as `{…}` or `[…]`.
    pub(super) flow: bool,
    /// Its bytes from the opening bracket to after the closing one. Only useful if `flow` is true.
    pub(super) braces: Range<usize>,
    /// Its entries in order.
    pub(super) entries: Vec<WrittenNode>,
}

/// One node.
#[derive(Debug, PartialEq)]
pub(super) struct WrittenNode {
    /// Where its name begins; in a list, where its value begins.
    pub(super) start: usize,
    /// Where its last visible character ends.
    pub(super) end: usize,
    pub(super) value: Yaml,
}

impl WrittenNode {
    /// Where the first key of its value begins, if the value is in block style. None for `{…}` and aliases.
    pub(super) fn block(&self, text: &str) -> Option<usize> {
        self.value
            .entries()
            .first()
            .filter(|_| !is_flow(text, &self.value))
            .map(|first| first.place.span.start)
    }
}

/// Finds `nodes` in the first document. None if it is missing, or neither a mapping nor a list.
pub(super) fn outline(text: &str) -> Option<Outline> {
    let nodes = documents(text, Dialect::Edited).ok()?.remove(0).take("nodes")?;
    let (flow, braces) = (is_flow(text, &nodes), nodes.place.span);
    let node = |start, value: Yaml| WrittenNode { start, end: value.place.span.end, value };
    let named = |pair: Pair| node(pair.place.span.start, pair.value);
    let listed = |item: Yaml| node(item.place.span.start, item);
    let (form, entries) = match nodes.value {
        Value::Map(pairs) => (Form::Mapping, pairs.into_iter().map(named).collect()),
        Value::List(items) => (Form::List, items.into_iter().map(listed).collect()),
        _ => return None,
    };
    Some(Outline { form, flow, braces, entries })
}

fn is_flow(text: &str, value: &Yaml) -> bool {
    text[value.place.span.start..].starts_with(['{', '['])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(yaml: &str) -> Vec<&str> {
        outline(yaml).expect("nodes").entries.iter().map(|entry| &yaml[entry.start..entry.end]).collect()
    }

    #[test]
    fn entries_are_found_in_every_style() {
        for (yaml, entries) in [
            (
                "nodes:\n  a: {x: 1}\n  b:\n    x: 1 # c\n    y: [1]\n# end\nz: 1\n",
                vec!["a: {x: 1}", "b:\n    x: 1 # c\n    y: [1]"],
            ),
            ("nodes: {a: &q {x: 1}, b: *q}", vec!["a: &q {x: 1}", "b: *q"]),
            ("{nodes: {}}", vec![]),
            ("a: {nodes: 1}\nnodes: {\"b\": {x: é}}\n", vec!["\"b\": {x: é}"]),
            ("\u{feff}nodes:\r\n  é: {x: 1}\r\n", vec!["é: {x: 1}"]),
            ("nodes:\n- {name: a}\n- name: b\n  x: 1\nz: 1\n", vec!["{name: a}", "name: b\n  x: 1"]),
            ("nodes: [{name: a}, {name: b}]", vec!["{name: a}", "{name: b}"]),
        ] {
            assert_eq!(texts(yaml), entries, "{yaml}");
        }
    }

    #[test]
    fn without_nodes_there_is_none() {
        for yaml in ["", "a: 1", "nodes: 1", "nodes:\n", "- nodes", "nodes: [", "nodes: {", "a: {nodes: {}}"]
        {
            assert_eq!(outline(yaml), None, "{yaml}");
        }
    }
}
