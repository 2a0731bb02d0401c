//! Reads plain values.

use serde_json::Value;

/// The text of a value. Empty if it has none.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The ID of any object, or of the answer to the request that has made it. The API has two spellings.
pub fn id(object: &Value) -> &str {
    text(object.get("ID").unwrap_or(&object["Id"]))
}

/// Reads the items of a list as objects of one kind.
pub fn read_all<T: From<Value>>(list: impl IntoIterator<Item = Value>) -> Vec<T> {
    list.into_iter().map(T::from).collect()
}

/// A copy of the text of a value.
pub(crate) fn owned(value: &Value) -> String {
    text(value).to_owned()
}

/// The items of a list. Any other value has none.
pub fn items(list: &Value) -> std::slice::Iter<'_, Value> {
    list.as_array().map_or(&[][..], Vec::as_slice).iter()
}

pub(crate) fn texts(list: &Value) -> impl Iterator<Item = &str> {
    items(list).filter_map(Value::as_str)
}
