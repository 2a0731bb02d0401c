//! Which labels of a member come from the inventory. Only those are removed if the inventory no longer has them.

use std::collections::{BTreeMap, BTreeSet};

/// The label with their keys, as a list in JSON.
pub const LABEL: &str = "skep.labels";

/// The keys of the labels that skep has set.
pub(crate) fn keys(labels: &BTreeMap<String, String>) -> BTreeSet<String> {
    labels.get(LABEL).and_then(|list| serde_json::from_str(list).ok()).unwrap_or_default()
}

/// The value of [`LABEL`]. None if there are no keys.
pub(crate) fn value(keys: &BTreeSet<String>) -> Option<String> {
    (!keys.is_empty()).then(|| serde_json::json!(keys).to_string())
}
