//! The rooms of `src` and `agent/src` as docs/contributing.md lists them: each uses only rooms below it, and some crates
//! have one room only.

use std::fs;
use std::path::{Path, PathBuf};

use sources::root;

#[path = "support/sources.rs"]
mod sources;

const PAGE: &str = include_str!("../docs/contributing.md");

/// Small files that every room may use. They use no room themselves.
const TOOLS: &[&str] = &["atomic", "duration", "encoding", "mask", "subnets", "user_file", "words"];

/// The programs, and what the fuzz targets call: these may use everything.
const ENTRANCES: &[&str] = &["lib", "main", "bin", "fuzzing"];

/// The rooms from the top floor down, each with its job.
fn rooms() -> Vec<(&'static str, &'static str)> {
    let table = PAGE.split("| room | job |").nth(1).expect("the table of rooms");
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let room = |row: &'static str| {
        let mut cells = row.trim_matches('|').splitn(2, '|').map(str::trim);
        let name = cells.next()?.trim_matches('`').trim_end_matches(".rs");
        Some((name, cells.next()?))
    };
    rows.map(|row| room(row).unwrap_or_else(|| panic!("not two cells: {row}"))).collect()
}

/// The sources without their tests: the room, the path and the text of each.
fn sources() -> Vec<(String, PathBuf, String)> {
    let is_test = |path: &PathBuf| path.iter().any(|part| part == "tests" || part == "tests.rs");
    let read = |src: &Path, path: PathBuf| {
        let text = fs::read_to_string(&path).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests").next().unwrap().to_owned();
        let path = path.strip_prefix(src).unwrap().to_owned();
        let room = path.iter().next().unwrap().to_str().unwrap().trim_end_matches(".rs").to_owned();
        (room, path, code)
    };
    let crates = ["src", "agent/src"].map(|src| root().join(src));
    let sources =
        crates.iter().flat_map(|src| sources::sources(src).into_iter().map(move |path| (src, path)));
    sources.filter(|(_, path)| !is_test(path)).map(|(src, path)| read(src, path)).collect()
}

/// The rooms that a source names: `crate::plan::…` and `crate::{plan, wire}`.
fn used(code: &str) -> Vec<&str> {
    let is_name = |character: char| character.is_ascii_lowercase() || character == '_';
    let mut used = Vec::new();
    for rest in code.split("crate::").skip(1) {
        let Some(list) = rest.strip_prefix('{') else {
            used.push(rest.split(|character| !is_name(character)).next().unwrap());
            continue;
        };
        let mut depth = 1;
        let mut start = 0;
        for (place, character) in list.char_indices() {
            match character {
                '{' => depth += 1,
                '}' => depth -= 1,
                ',' if depth == 1 => {}
                _ => continue,
            }
            if depth == 0 || (character == ',' && depth == 1) {
                let item = list[start..place].trim();
                used.push(item.split(|character| !is_name(character)).next().unwrap());
                start = place + 1;
            }
            if depth == 0 {
                break;
            }
        }
    }
    used.retain(|name| !name.is_empty());
    used
}

#[test]
fn each_room_uses_only_rooms_below_it() {
    let rooms = rooms();
    let floor = |name: &str| rooms.iter().position(|(room, _)| *room == name);
    assert!(rooms.len() > 15, "{rooms:?}");
    let mut upwards = Vec::new();
    for (room, path, code) in sources() {
        if ENTRANCES.contains(&room.as_str()) {
            continue;
        }
        let own = floor(&room);
        assert!(
            own.is_some() || TOOLS.contains(&room.as_str()),
            "{}: docs/contributing.md does not list this room",
            path.display()
        );
        for other in used(&code).into_iter().filter(|other| *other != room && !TOOLS.contains(other)) {
            let below = floor(other).unwrap_or_else(|| panic!("{}: what is {other}?", path.display()));
            if own.is_none_or(|own| below < own) {
                upwards.push((room.clone(), other.to_owned(), path.clone()));
            }
        }
    }
    assert!(upwards.is_empty(), "rooms use higher ones: {upwards:#?}");
}

#[test]
fn some_crates_are_named_by_one_room_only() {
    const ONLY: &str = "the only room that names ";
    let owners: Vec<_> = rooms()
        .into_iter()
        .filter_map(|(room, job)| Some((room, job.split_once(ONLY)?.1.split(' ').next()?)))
        .collect();
    assert_eq!(owners.len(), 4, "{owners:?}");
    for (owner, name) in owners {
        let path = format!("{name}::");
        let sources = sources();
        let is_user = |(room, _, code): &&(String, PathBuf, String)| {
            !ENTRANCES.contains(&room.as_str()) && code.contains(&path)
        };
        let users: Vec<_> = sources.iter().filter(is_user).collect();
        assert!(!users.is_empty(), "no room uses {name}");
        for (room, path, _) in users {
            assert_eq!(room, owner, "{} names {name}", path.display());
        }
    }
}

#[test]
fn every_inventory_key_stands_in_its_manual() {
    let schema: serde_json::Value = serde_json::from_str(include_str!("../inventory/schema.json")).unwrap();
    let manual = include_str!("../docs/inventory.md");
    let words: Vec<&str> =
        manual.split(|character: char| !character.is_alphanumeric() && !"_$".contains(character)).collect();
    let mut keys = Vec::new();
    collect(&schema, &mut keys);
    assert!(keys.len() > 80, "{keys:?}");
    let missing: Vec<_> = keys.iter().filter(|key| !words.contains(&key.as_str())).collect();
    assert!(missing.is_empty(), "docs/inventory.md does not explain {missing:?}");
}

/// The names of all properties in a JSON schema.
fn collect(schema: &serde_json::Value, keys: &mut Vec<String>) {
    match schema {
        serde_json::Value::Object(object) => {
            let own = object.get("properties").and_then(serde_json::Value::as_object);
            keys.extend(own.into_iter().flat_map(|own| own.keys().cloned()));
            object.values().for_each(|value| collect(value, keys));
        }
        serde_json::Value::Array(items) => items.iter().for_each(|item| collect(item, keys)),
        _ => {}
    }
}
