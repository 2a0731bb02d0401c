//! Converts between raw JSON and typed objects.

use serde_json::Value;
use skep_docker::{Member, read_all};

pub(super) fn typed<T: From<Value>>(json: &Value) -> T {
    T::from(json.clone())
}

pub(super) fn all_typed<T: From<Value>>(list: &[Value]) -> Vec<T> {
    read_all(list.iter().cloned())
}

/// The items of `nodes` that `choose` chooses from their typed form.
pub(super) fn chosen_nodes(nodes: &[Value], choose: impl FnOnce(&[Member]) -> Vec<&Member>) -> Vec<&Value> {
    let members = all_typed(nodes);
    let chosen = choose(&members);
    nodes.iter().filter(|node| chosen.iter().any(|member| member.json() == *node)).collect()
}
