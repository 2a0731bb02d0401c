//! No command and no key exists without a decision about its place in the random lives.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::taken_out::{PAGE, keys_in_tables, keys_of_schema, path};

#[test]
fn each_command_and_key_has_a_kind_of_step_or_a_reason() {
    let all = &commands() | &keys_of_schema();
    let (_, steering) = PAGE.split_once("## What only steers a run").unwrap();
    let mut decided = &keys_in_tables(steering) | &changed_keys();
    for row in rows(include_str!("../../lab/lives/range.txt")) {
        match row[..] {
            ["reads" | "cannot" | "open", _, _reason] => {}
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
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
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

fn changed_keys() -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    for row in rows(include_str!("../../lab/lives/keys.txt")) {
        let mut key = String::new();
        for part in row[0].split('.') {
            key = path(&key, part.split('[').next().unwrap());
            keys.insert(key.clone());
        }
        for text in &row[1..] {
            let value: Value = serde_json::from_str(text).unwrap();
            keys.extend(value.as_object().into_iter().flatten().map(|(name, _)| path(&key, name)));
        }
    }
    keys
}
