//! The note of the options that skep has written, with what was there before. The engine's file cannot have comments.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::host::{Fault, Host, text};

const NOTE: &str = "/var/lib/skep/engine-options.json";

/// An option that skep has written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Its keys, from the outside in.
    pub keys: Vec<String>,
    /// Its value before. None if it was not set.
    pub before: Option<Value>,
    /// The value that skep has written.
    pub value: Value,
}

/// A note that cannot be read counts as empty, so all options stay.
pub(super) fn read(host: &Host) -> Vec<Written> {
    serde_json::from_str(&text(host, NOTE)).unwrap_or_default()
}

/// Notes a change of the file.
pub(super) fn note(
    host: &Host,
    before: &Map<String, Value>,
    after: &Map<String, Value>,
) -> Result<(), Fault> {
    match noted(read(host), before, after) {
        all if all.is_empty() => host.remove_file(NOTE),
        all => host.write_private(NOTE.as_ref(), serde_json::json!(all).to_string().as_bytes()),
    }
}

fn noted(old: Vec<Written>, before: &Map<String, Value>, after: &Map<String, Value>) -> Vec<Written> {
    let written = |(keys, value): (Vec<String>, &Value)| {
        let found = get(before, &keys);
        let own = old.iter().find(|own| own.keys == keys && Some(&own.value) == found);
        let before = own.map_or(found.cloned(), |own| own.before.clone());
        (before.as_ref() != Some(value)).then(|| Written { keys, before, value: value.clone() })
    };
    leaves(after).into_iter().filter_map(written).collect()
}

/// The options to take back: `wanted` lacks them, and the file still has the value of skep.
pub fn unwanted<'w>(
    all: &'w [Written],
    file: &Map<String, Value>,
    wanted: &Map<String, Value>,
) -> Vec<&'w Written> {
    all.iter()
        .filter(|it| get(wanted, &it.keys).is_none() && get(file, &it.keys) == Some(&it.value))
        .collect()
}

fn get<'v>(options: &'v Map<String, Value>, keys: &[String]) -> Option<&'v Value> {
    let (first, rest) = keys.split_first()?;
    rest.iter().try_fold(options.get(first)?, |value, key| value.get(key))
}

/// All values that are not objects, with their keys.
fn leaves(options: &Map<String, Value>) -> Vec<(Vec<String>, &Value)> {
    let mut all = Vec::new();
    for (key, value) in options {
        let inner = value.as_object().map_or_else(|| vec![(Vec::new(), value)], leaves);
        all.extend(inner.into_iter().map(|(keys, value)| ([vec![key.clone()], keys].concat(), value)));
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::merge;
    use super::*;

    /// The file and the note after a run with these options.
    fn up((file, note): (Value, Vec<Written>), wanted: Value) -> (Value, Vec<Written>) {
        let (before, wanted) = (file.as_object().unwrap(), wanted.as_object().unwrap());
        let text = merge::take_back(Some(file.to_string()), &unwanted(&note, before, wanted));
        let after = merge::parse(&merge::merge(text.as_deref(), wanted).unwrap().unwrap()).unwrap();
        (after.clone().into(), noted(note, before, &after))
    }

    #[test]
    fn only_what_skep_has_written_is_taken_back() {
        let own = json!({"debug": true, "mtu": 1400, "log-opts": {"tag": "x"}});
        let wanted =
            json!({"debug": true, "mtu": 1300, "log-opts": {"max-size": "1m"}, "features": {"cdi": true}});
        let written = up(up((own.clone(), vec![]), json!({"mtu": 1200})), wanted);
        assert_eq!(up(written.clone(), json!({})), (own, vec![]));
        let (mut by_hand, note) = written;
        by_hand["log-opts"]["max-size"] = "5m".into();
        let (file, _) = up((by_hand, note), json!({"mtu": 1300}));
        assert_eq!(file, json!({"debug": true, "mtu": 1300, "log-opts": {"tag": "x", "max-size": "5m"}}));
    }
}
