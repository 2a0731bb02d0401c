//! Merges options into a JSON text. The keys of the text keep their order.

use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::written::Written;

/// Merges `options` into the text: objects key by key, everything else is replaced. If the text has all options
/// already, it stays byte for byte. If the text is not a JSON object, the error has the line and column.
pub(super) fn merge(
    text: Option<&str>,
    options: &Map<String, Value>,
) -> Result<Option<String>, serde_json::Error> {
    // dockerd does not read a file that begins with a byte-order mark.
    let text = text.map(|text| text.trim_start_matches('\u{feff}'));
    let Some(text) = text.filter(|text| !text.trim().is_empty()) else {
        return Ok(if options.is_empty() {
            text.map(str::to_owned)
        } else {
            Some(render(&with(Vec::new(), options), "  "))
        });
    };
    let Object(before) = serde_json::from_str(text)?;
    let after = with(before.clone(), options);
    Ok(Some(if after == before { text.to_owned() } else { render(&after, indent(text)) }))
}

/// Gives these options the values that they had before.
pub(super) fn take_back(text: Option<String>, options: &[&Written]) -> Option<String> {
    set_all(text, options.iter().map(|option| (option.keys.clone(), option.before.clone())).collect())
}

/// Sets the options with these keys, or removes those without a value. Objects that become empty go too.
pub(super) fn set_all(text: Option<String>, values: Vec<(Vec<String>, Option<Value>)>) -> Option<String> {
    if values.is_empty() {
        return text;
    }
    let plain = text.as_deref()?.trim_start_matches('\u{feff}');
    let Ok(Object(mut entries)) = serde_json::from_str(plain) else { return text };
    for (keys, value) in values {
        set(&mut entries, &keys, value);
    }
    Some(render(&entries, indent(plain)))
}

fn set(entries: &mut Vec<(String, OrderedJson)>, keys: &[String], value: Option<Value>) {
    let Some((key, rest)) = keys.split_first() else { return };
    let place = entries.iter().position(|(name, _)| name == key).unwrap_or_else(|| {
        entries.push((key.clone(), OrderedJson::Object(Object(Vec::new()))));
        entries.len() - 1
    });
    match (&mut entries[place].1, value) {
        (node, Some(value)) if rest.is_empty() => *node = OrderedJson::Value(value),
        (_, None) if rest.is_empty() => drop(entries.remove(place)),
        (OrderedJson::Object(Object(inner)), value) => {
            set(inner, rest, value);
            if inner.is_empty() {
                entries.remove(place);
            }
        }
        (OrderedJson::Value(_), _) => {}
    }
}

/// The options in the text. There are none if the text is empty.
pub(super) fn parse(text: &str) -> Result<Map<String, Value>, serde_json::Error> {
    let text = text.trim_start_matches('\u{feff}');
    if text.trim().is_empty() { Ok(Map::new()) } else { serde_json::from_str(text) }
}

/// A JSON object whose keys keep their order. If a key occurs twice, the last one counts, as for dockerd.
#[derive(Debug, Clone, PartialEq)]
struct Object(Vec<(String, OrderedJson)>);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum OrderedJson {
    Object(Object),
    Value(Value),
}

fn with(mut before: Vec<(String, OrderedJson)>, options: &Map<String, Value>) -> Vec<(String, OrderedJson)> {
    for (key, value) in options {
        let place = before.iter().position(|(name, _)| name == key);
        let node = match (place.map(|place| &before[place].1), value) {
            (Some(OrderedJson::Object(Object(inner))), Value::Object(options)) => {
                OrderedJson::Object(Object(with(inner.clone(), options)))
            }
            (_, value) => OrderedJson::Value(value.clone()),
        };
        match place {
            Some(place) => before[place].1 = node,
            None => before.push((key.clone(), node)),
        }
    }
    before
}

/// The indentation of the first key. Keeping it makes the difference small.
fn indent(text: &str) -> &str {
    let line = text.lines().find(|line| line.trim_start().starts_with('"'));
    line.map(|line| &line[..line.len() - line.trim_start().len()])
        .filter(|blanks| !blanks.is_empty())
        .unwrap_or("  ")
}

fn render(entries: &[(String, OrderedJson)], indent: &str) -> String {
    let mut bytes = Vec::new();
    let formatter = serde_json::ser::PrettyFormatter::with_indent(indent.as_bytes());
    let mut serializer = serde_json::Serializer::with_formatter(&mut bytes, formatter);
    Object(entries.to_vec())
        .serialize(&mut serializer)
        .expect("keys are strings, and memory can be written to");
    bytes.push(b'\n');
    String::from_utf8(bytes).expect("JSON is written as UTF-8")
}

impl Serialize for Object {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, node)| (key, node)))
    }
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object, A::Error> {
        let mut entries: Vec<(String, OrderedJson)> = Vec::new();
        while let Some((key, node)) = map.next_entry::<String, OrderedJson>()? {
            entries.retain(|(name, _)| *name != key);
            entries.push((key, node));
        }
        Ok(Object(entries))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn options(value: Value) -> Map<String, Value> {
        value.as_object().unwrap().clone()
    }

    fn merged(text: Option<&str>, value: Value) -> Option<String> {
        merge(text, &options(value)).unwrap()
    }

    #[test]
    fn nothing_asked_nothing_changed() {
        for text in [None, Some(""), Some("{}"), Some("{ \"b\":1,\"a\" : [ 1 ] }")] {
            assert_eq!(merged(text, json!({})).as_deref(), text);
        }
        assert_eq!(merged(Some("\u{feff}{}"), json!({})).as_deref(), Some("{}"));
    }

    #[test]
    fn what_is_there_already_stays_byte_for_byte() {
        let text = "{\"log-opts\": {\"max-size\":\"10m\",   \"max-file\": \"3\"}, \"a\": 1}";
        assert_eq!(merged(Some(text), json!({"log-opts": {"max-size": "10m"}})).as_deref(), Some(text));
        assert_eq!(merged(Some(text), json!({"a": 1})).as_deref(), Some(text));
    }

    #[test]
    fn options_are_added_and_replaced_and_the_rest_keeps_order_and_indent() {
        let text = "{\n    \"z\": 1,\n    \"log-opts\": {\n        \"y\": \"1\",\n        \"b\": \"2\"\n    },\n    \"dns\": [\"1.1.1.1\"]\n}\n";
        let after =
            merged(Some(text), json!({"log-opts": {"b": "3", "a": "4"}, "dns": ["9.9.9.9"], "new": true}))
                .unwrap();
        assert_eq!(
            after,
            "{\n    \"z\": 1,\n    \"log-opts\": {\n        \"y\": \"1\",\n        \"b\": \"3\",\n        \"a\": \"4\"\n    },\n    \"dns\": [\n        \"9.9.9.9\"\n    ],\n    \"new\": true\n}\n"
        );
    }

    #[test]
    fn a_new_file_ends_its_line() {
        assert_eq!(merged(None, json!({"a": 1})).as_deref(), Some("{\n  \"a\": 1\n}\n"));
        assert_eq!(merged(Some("\n"), json!({"a": 1})).as_deref(), Some("{\n  \"a\": 1\n}\n"));
    }

    #[test]
    fn bad_json_is_placed() {
        for (text, line, column) in [("{\n  \"a\": 1,\n}", 3, 1), ("[]", 1, 0), ("{\"a\" 1}", 1, 6)] {
            let error = merge(Some(text), &options(json!({"a": 1}))).unwrap_err();
            assert_eq!((error.line(), error.column()), (line, column), "{text}: {error}");
        }
    }

    fn any_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            "[a-c]{0,2}".prop_map(Value::from),
        ];
        leaf.prop_recursive(3, 16, 4, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
                proptest::collection::btree_map("[a-c]", inner, 0..3)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    fn any_object() -> impl Strategy<Value = Map<String, Value>> {
        proptest::collection::btree_map("[a-c]", any_json(), 0..4).prop_map(|map| map.into_iter().collect())
    }

    proptest! {
        #[test]
        fn merging_twice_is_merging_once(before in any_object(), asked in any_object()) {
            let text = serde_json::to_string(&before).unwrap();
            let once = merge(Some(&text), &asked).unwrap().unwrap();
            let twice = merge(Some(&once), &asked).unwrap().unwrap();
            prop_assert_eq!(&once, &twice);
        }

        #[test]
        fn keys_not_asked_about_stay(before in any_object(), asked in any_object()) {
            let text = serde_json::to_string(&before).unwrap();
            let after = parse(&merge(Some(&text), &asked).unwrap().unwrap()).unwrap();
            for (key, value) in &before {
                if !asked.contains_key(key) {
                    prop_assert_eq!(after.get(key), Some(value));
                }
            }
            for (key, value) in &asked {
                if !value.is_object() {
                    prop_assert_eq!(after.get(key), Some(value));
                }
            }
        }

        #[test]
        fn any_text_is_read(text in any::<String>()) {
            let _ = merge(Some(&text), &Map::new());
        }
    }
}
