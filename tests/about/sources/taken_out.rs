//! No key of the inventory exists without a decision about what happens if it is taken out.

use std::collections::BTreeSet;

use serde_json::Value;

/// The sources of a secret are values of their key.
const SOURCES: [&str; 3] = ["env", "file", "command"];

const PAGE: &str = include_str!("../../../docs/reference/taken-out.md");
/// The keys for which nothing special happens.
pub(crate) const PLAIN: &str = include_str!("plain_keys.md");

#[test]
fn the_manual_says_for_each_key_what_happens_without_it() {
    let decided = &keys_in_tables(PAGE) | &keys_in_tables(PLAIN);
    assert_eq!(&keys_of_schema() ^ &decided, BTreeSet::new());
}

pub(crate) fn keys_of_schema() -> BTreeSet<String> {
    let schema: Value = serde_json::from_str(include_str!("../../../inventory/schema.json")).unwrap();
    let mut keys = BTreeSet::new();
    collect(&schema, &schema, "", &mut keys);
    keys.retain(|key| !key.starts_with("defaults."));
    assert!(keys.len() > 100, "{keys:?}");
    keys
}

pub(crate) fn keys_in_tables(text: &str) -> BTreeSet<String> {
    let mut listed = BTreeSet::new();
    for row in text.lines() {
        let ["", section, names, ..] = row.split('|').collect::<Vec<_>>()[..] else { continue };
        let section = section.trim_matches([' ', '`']);
        listed.extend(names.split('`').skip(1).step_by(2).map(|name| path(section, name)));
    }
    listed
}

pub(crate) fn path(section: &str, name: &str) -> String {
    if section.is_empty() { name.to_owned() } else { format!("{section}.{name}") }
}

fn collect(schema: &Value, part: &Value, section: &str, keys: &mut BTreeSet<String>) {
    for (name, property) in part["properties"].as_object().into_iter().flatten() {
        if !SOURCES.contains(&name.as_str()) {
            keys.insert(path(section, name));
            collect(schema, property, &path(section, name), keys);
        }
    }
    let mut forms = Vec::from_iter(part["$ref"].as_str().and_then(|place| schema.pointer(&place[1..])));
    forms.extend(["anyOf", "oneOf", "allOf"].iter().filter_map(|key| part[key].as_array()).flatten());
    forms.extend(["items", "additionalProperties"].iter().filter_map(|key| part.get(key)));
    forms.extend(part["patternProperties"].as_object().into_iter().flat_map(|all| all.values()));
    for form in forms {
        collect(schema, form, section, keys);
    }
}
