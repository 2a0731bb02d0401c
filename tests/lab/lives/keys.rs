//! The step that sets a key of `keys.txt`, changes it, and takes it out again.

use serde_json::Value;

use super::home::Home;
use super::machines::SERVER;
use crate::checker::Rule;
use crate::random::Random;

/// The keys below these need more keys beside them.
const FEATURES: [&str; 2] = ["backup", "serve"];

pub(super) fn step(home: &mut Home, random: &mut Random) -> Option<()> {
    let before = home.inventory();
    let is_possible =
        |row: &&str| FEATURES.iter().all(|name| !row.starts_with(name) || before[name].is_object());
    let rows = include_str!("keys.txt").lines().filter(|row| !row.starts_with('#'));
    let row = random.pick(rows.filter(is_possible))?;
    let node = random.pick(home.nodes())?;
    let row = row
        .replace("NODE", &node.name)
        .replace("ADDRESS", &home.machines.address(node.board))
        .replace("SERVER", &home.machines.address(SERVER))
        .replace("FREE", &home.machines.bench.ip(51));
    let (key, values) = row.split_once(" | ")?;
    for value in values.split(" | ") {
        home.edit(&format!("{key}: {value}"), |all| {
            *place(all, key) = serde_json::from_str(value).expect("JSON")
        });
        if home.skep("up").code == 2 {
            home.report(Some(Rule::Truth.broken(format!("skep does not take `{key}: {value}`"))));
        }
    }
    home.edit(&format!("take {key} out"), |all| *all = before);
    home.skep("up");
    Some(())
}

fn place<'v>(inventory: &'v mut Value, key: &str) -> &'v mut Value {
    key.split(['.', '[', ']']).filter(|name| !name.is_empty()).fold(inventory, |value, name| &mut value[name])
}
