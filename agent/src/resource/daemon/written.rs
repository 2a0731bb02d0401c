//! The note of the options that skep has written, with what was there before. The engine's file cannot have comments.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::log_options;
use crate::host::{Fault, Host, text};

const NOTE: &str = "/var/lib/skep/engine-options.json";

/// An option that skep has written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Its keys, from the outside in.
    pub keys: Vec<String>,
    /// Its value before. None if it was not set.
    pub before: Option<Value>,
    /// The value that skep has written. Null for an option of the earlier log driver, which skep has removed.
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
        let own = old.iter().find(|own| own.keys == keys && own.value == *found.unwrap_or(&Value::Null));
        let before = own.map_or(found.cloned(), |own| own.before.clone());
        (before.as_ref() != Some(value)).then(|| Written { keys, before, value: value.clone() })
    };
    let mut all = Vec::from_iter(leaves(after).into_iter().filter_map(written));
    if all.iter().any(Written::is_log_driver) {
        all.extend(removed_log_options(&old, before, after));
    }
    all
}

/// The user's log options that the file lacks after a change. They come back together with their driver.
fn removed_log_options(
    old: &[Written],
    before: &Map<String, Value>,
    after: &Map<String, Value>,
) -> Vec<Written> {
    let mut removed = Vec::from_iter(old.iter().filter(|it| it.value.is_null()).cloned());
    for (keys, value) in leaves(before) {
        if keys[0] == log_options::OPTIONS && old.iter().all(|own| own.keys != keys) {
            removed.push(Written { keys, before: Some(value.clone()), value: Value::Null });
        }
    }
    removed.retain(|it| get(after, &it.keys).is_none());
    removed
}

impl Written {
    fn is_log_driver(&self) -> bool {
        self.keys == [log_options::DRIVER]
    }
}

/// The options to take back: `wanted` lacks them, and the file still has the value of skep.
pub fn unwanted<'w>(
    all: &'w [Written],
    file: &Map<String, Value>,
    wanted: &Map<String, Value>,
) -> Vec<&'w Written> {
    let is_unwanted = |it: &&Written| {
        get(wanted, &it.keys).is_none() && *get(file, &it.keys).unwrap_or(&Value::Null) == it.value
    };
    let mut unwanted = Vec::from_iter(all.iter().filter(is_unwanted));
    if !unwanted.iter().any(|it| it.is_log_driver()) {
        unwanted.retain(|it| !it.value.is_null());
    }
    unwanted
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

    use super::super::{Observed, merge};
    use super::*;

    /// The file and the note after a run with these options.
    fn up((file, note): (Value, Vec<Written>), wanted: Value) -> (Value, Vec<Written>) {
        let (before, wanted) = (file.as_object().unwrap(), wanted.as_object().unwrap());
        let observed =
            Observed { text: Some(file.to_string()), running: false, stale: false, written: note.clone() };
        let after = merge::parse(&observed.text_with(wanted).unwrap().unwrap()).unwrap();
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

    #[test]
    fn the_options_of_a_log_driver_go_and_come_back_with_it() {
        let own = json!({"log-driver": "journald", "log-opts": {"tag": "x"}});
        let local = up((own.clone(), vec![]), json!({"log-driver": "local"}));
        assert_eq!(local.0, json!({"log-driver": "local"}));
        assert_eq!(up(local.clone(), json!({"log-driver": "local"})), local);
        assert_eq!(up(local, json!({})), (own, vec![]));
    }

    #[test]
    fn log_options_that_the_new_driver_takes_stay() {
        let own = json!({"log-opts": {"max-size": "1m", "mode": "non-blocking", "tag": "x"}});
        let options = |driver| up((own.clone(), vec![]), json!({"log-driver": driver})).0["log-opts"].clone();
        assert_eq!(options("local"), json!({"max-size": "1m", "mode": "non-blocking"}));
        assert_eq!(options("journald"), json!({"mode": "non-blocking", "tag": "x"}));
        assert_eq!(options("json-file"), own["log-opts"]);
    }
}
