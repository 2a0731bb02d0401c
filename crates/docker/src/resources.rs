//! What a node offers, and what a task reserves.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::json::{items, text};

/// Amounts by their names: `memory` in bytes, `processors` in billionths, and generic resources such as `gpu`.
pub type Resources<'a> = BTreeMap<&'a str, u64>;

/// Leaves out the amounts that are 0.
pub(crate) fn read(json: &Value) -> Resources<'_> {
    let amount = |value: &Value| value.as_u64().unwrap_or_default();
    let mut all = Resources::from([
        ("memory", amount(&json["MemoryBytes"])),
        ("processors", amount(&json["NanoCPUs"])),
    ]);
    for generic in items(&json["GenericResources"]) {
        let counted = &generic["DiscreteResourceSpec"];
        *all.entry(text(&counted["Kind"])).or_default() += amount(&counted["Value"]);
        if let Some(kind) = generic["NamedResourceSpec"]["Kind"].as_str() {
            *all.entry(kind).or_default() += 1;
        }
    }
    all.retain(|_, amount| *amount > 0);
    all
}
