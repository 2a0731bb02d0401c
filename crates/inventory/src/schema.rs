//! The JSON Schema of the inventory, generated from the types in [`super::file`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Value, json};

use super::file::File;

/// The schema as pretty JSON, draft 2020-12; `inventory/schema.json` is a copy of it.
pub fn schema() -> String {
    format!("{:#}\n", generated().as_value())
}

fn generated() -> Schema {
    // The descriptions name the defaults. An empty list in the file's types only means that the key is missing.
    let without_default = RecursiveTransform(|schema: &mut Schema| drop(schema.remove("default")));
    let generator = SchemaSettings::draft2020_12().with_transform(without_default).into_generator();
    let mut schema = generator.into_root_schema_for::<File>();
    let examples: Value =
        serde_saphyr::from_str(include_str!("examples.yml")).expect("the examples are YAML");
    let add = |keys: Option<&mut Value>, section: &str| {
        let section = if ["Defaults", "ListedNode"].contains(&section) { "Node" } else { section };
        for (key, value) in keys.and_then(Value::as_object_mut).into_iter().flatten() {
            value["examples"] = json!([examples[section][key]]);
        }
    };
    add(schema.get_mut("properties"), "File");
    for (name, section) in schema.get_mut("$defs").and_then(Value::as_object_mut).into_iter().flatten() {
        add(section.get_mut("properties"), name);
    }
    schema
}

/// The innermost of these keys that has an example, with that example. Each key lies in the one before it.
pub(super) fn example<'k>(keys: &[&'k str]) -> Option<(&'k str, Value)> {
    let (schema, mut found) = (generated(), None);
    let mut here = schema.as_value();
    for key in keys {
        let forms = forms(here, schema.as_value());
        let named = forms.iter().find_map(|form| form["properties"].get(key));
        found = named.and_then(|named| Some((*key, named["examples"].get(0)?.clone()))).or(found);
        let any = || forms.iter().map(|form| &form["additionalProperties"]).find(|any| any.is_object());
        here = named.or_else(any).unwrap_or(&Value::Null);
    }
    found
}

/// The forms that a value may have, and those of its items.
fn forms<'s>(value: &'s Value, root: &'s Value) -> Vec<&'s Value> {
    let named = value["$ref"].as_str().and_then(|name| root.pointer(name.trim_start_matches('#')));
    let listed = ["anyOf", "oneOf"].into_iter().filter_map(|key| value[key].as_array()).flatten();
    let inner = named.into_iter().chain(listed).chain(value.get("items"));
    inner.flat_map(|inner| forms(inner, root)).chain([value]).collect()
}

/// All keys that skep knows, by the section where they belong: `Node`, `Share`. `File` has the top-level keys.
pub(super) fn keys() -> &'static BTreeMap<String, BTreeSet<String>> {
    static KEYS: LazyLock<BTreeMap<String, BTreeSet<String>>> = LazyLock::new(|| {
        let schema = generated();
        let sections = schema.get("$defs").and_then(Value::as_object).into_iter().flatten();
        let sections =
            sections.map(|(name, section)| (name.as_str(), section)).chain([("File", schema.as_value())]);
        let keys = |section: &Value| Some(section.get("properties")?.as_object()?.keys().cloned().collect());
        sections.filter_map(|(name, section)| Some((name.to_owned(), keys(section)?))).collect()
    });
    &KEYS
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn each_key_has_an_example_of_its_type() {
        fn check(keys: &[&str], value: &Value) {
            let nested = keys.iter().rfold(value.clone(), |inner, key| json!({ *key: inner }));
            assert!(crate::parse::parse(&nested.to_string()).is_ok(), "{nested}");
        }
        let schema = generated();
        let sections = schema.as_value()["$defs"].as_object().unwrap().values().chain([schema.as_value()]);
        for (key, value) in sections.filter_map(|section| section["properties"].as_object()).flatten() {
            assert!(!value["examples"][0].is_null(), "{key} has no example");
        }
        let places: [(&str, &[&str]); 6] = [
            ("File", &[]),
            ("Node", &["nodes", "n1"]),
            ("Engine", &["engine"]),
            ("Serve", &["serve"]),
            ("Share", &["shares", "data"]),
            ("FirstLogin", &["defaults", "first_login"]),
        ];
        for (section, above) in places {
            for key in &keys()[section] {
                let path = [above, &[key]].concat();
                check(&path, &example(&path).unwrap().1);
            }
        }
    }

    #[test]
    fn a_wrong_type_shows_the_example_of_its_key() {
        for (text, example) in [
            ("nodes: {n1: {disks: {/srv/d: usb-X}}}", "`disks: {/srv/data: {"),
            ("nodes:\n  - name: n1\n    devices: [/dev/ttyUSB0]\n", "`devices: {"),
            ("floating: 192.168.2.50", "`floating: {web: {address: 192.168.2.50, port: 443}}`"),
            ("floating:\n  web: 192.168.2.50\n", "`floating: {web: {address"),
            ("shares:\n  data:\n    mount: /mnt\n", "`mount: {at: /mnt/data}`"),
            ("nodes:\n  n1: {role: manager}\nfirewall: \"yes\"\n", "`firewall: true`"),
            ("name: {a: b}", "`name: home`"),
        ] {
            let error = format!("{:?}", crate::parse::parse(text).unwrap_err());
            assert!(error.contains("wrong type") && error.contains(example), "{text}: {error}");
        }
    }

    /// `SKEP_BLESS=1 cargo test` updates the file.
    #[test]
    fn the_committed_schema_is_up_to_date() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../inventory/schema.json");
        if std::env::var_os("SKEP_BLESS").is_some() {
            std::fs::write(&path, schema()).expect("written");
        }
        let committed = std::fs::read_to_string(&path).expect("inventory/schema.json");
        assert!(
            committed == schema(),
            "inventory/schema.json is out of date: SKEP_BLESS=1 cargo test schema"
        );
    }

    #[test]
    fn nodes_are_required_in_every_form() {
        let schema: Value = serde_json::from_str(&schema()).expect("JSON");
        assert_eq!(schema["required"], json!(["nodes"]));
        assert_eq!(schema["$defs"]["ListedNode"]["required"], json!(["address", "name"]));
        assert!(schema["patternProperties"]["^x-"].is_object());
    }

    #[test]
    fn every_key_has_a_description() {
        let schema: Value = serde_json::from_str(&schema()).expect("JSON");
        let definitions = schema["$defs"].as_object().expect("definitions").values();
        for object in definitions.chain([&schema]) {
            for (key, property) in object["properties"].as_object().into_iter().flatten() {
                assert!(property["description"].is_string(), "{key}: {property}");
            }
        }
    }
}
