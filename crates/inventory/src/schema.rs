//! The JSON Schema of the inventory, generated from the types in [`super::file`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::Value;

use super::file::File;

/// The schema as pretty JSON, draft 2020-12; `inventory/schema.json` is a copy of it.
pub fn schema() -> String {
    format!("{:#}\n", generated().as_value())
}

fn generated() -> Schema {
    // The descriptions name the defaults. An empty list in the file's types only means that the key is missing.
    let without_default = RecursiveTransform(|schema: &mut Schema| drop(schema.remove("default")));
    SchemaSettings::draft2020_12()
        .with_transform(without_default)
        .into_generator()
        .into_root_schema_for::<File>()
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
        assert_eq!(schema["required"], serde_json::json!(["nodes"]));
        assert_eq!(schema["$defs"]["ListedNode"]["required"], serde_json::json!(["address", "name"]));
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
