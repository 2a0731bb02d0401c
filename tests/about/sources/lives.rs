//! No command and no key exists without a decision about its place in the random lives.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::taken_out::{PLAIN, keys_in_tables, keys_of_schema, path};

#[test]
fn each_command_and_key_has_a_kind_of_step_or_a_reason() {
    let all = &commands() | &keys_of_schema();
    let (_, steering) = PLAIN.split_once("## What only steers a run").unwrap();
    let mut decided = &keys_in_tables(steering) | &changed_keys(&all);
    for row in rows(include_str!("../../lab/lives/range.txt")) {
        match row[..] {
            ["reads" | "cannot", _, _reason] => {}
            [kind, _] if include_str!("../../lab/lives/kinds.rs").contains(&format!("kind({kind:?}")) => {}
            _ => panic!("{row:?} has neither a kind of step nor a reason"),
        }
        for pattern in row[1].split(", ") {
            let name = pattern.trim_end_matches(".*");
            assert!(all.contains(name), "skep has no `{name}`");
            decided.insert(name.to_owned());
            if let Some(above) = pattern.strip_suffix('*') {
                decided.extend(all.iter().filter(|key| key.starts_with(above)).cloned());
            }
        }
    }
    assert_eq!(&all - &decided, BTreeSet::new(), "add these to tests/lab/lives/keys.txt or range.txt");
}

fn rows(text: &str) -> impl Iterator<Item = Vec<&str>> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with(['#', '[']))
        .map(|line| line.split(" | ").collect())
}

/// Another test keeps this page equal to the help that clap prints.
fn commands() -> BTreeSet<String> {
    let usages = include_str!("../../../docs/commands.md")
        .lines()
        .filter_map(|line| line.strip_prefix("Usage: skep "));
    let runnable = usages.filter(|usage| !usage.ends_with("<COMMAND>"));
    runnable.map(|usage| usage.split(['[', '<']).next().unwrap().trim().to_owned()).collect()
}

fn changed_keys(known: &BTreeSet<String>) -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    for row in rows(include_str!("../../lab/lives/keys.txt")) {
        let mut key = String::new();
        for part in row[0].split('.') {
            key = path(&key, part.split('[').next().unwrap());
            assert!(known.contains(&key), "skep has no `{key}`");
            keys.insert(key.clone());
        }
        for text in &row[1..] {
            let value = serde_json::from_str(&text.replace("MANAGERS", "[]")).unwrap();
            add_inner_keys(&value, &key, known, &mut keys);
        }
    }
    keys
}

/// A name that the schema does not have is the user's own, such as that of a disk.
fn add_inner_keys(value: &Value, key: &str, known: &BTreeSet<String>, keys: &mut BTreeSet<String>) {
    for item in value.as_array().into_iter().flatten() {
        add_inner_keys(item, key, known, keys);
    }
    for (name, inner) in value.as_object().into_iter().flatten() {
        let below = Some(path(key, name)).filter(|below| known.contains(below));
        add_inner_keys(inner, below.as_deref().unwrap_or(key), known, keys);
        keys.extend(below);
    }
}
