//! Moves values that look secret out of the compose file, into variables.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_docker::{IMAGE, NAMESPACE};

use super::secrets::{is_secret_value, secret_arguments};
use super::values::{pairs, words};
use crate::document::{Part, numbered};

/// The file with the variables. Compose reads it by itself.
pub(super) const FILE: &str = ".env";

/// Secret values, by the names of their variables.
#[derive(Default)]
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    /// A named value of a service, volume or network.
    pub(super) fn value(&mut self, owner: &str, name: &str, value: &str) -> Part {
        if is_secret_value(name, value) { self.hide(owner, name, value) } else { Part::text(value) }
    }

    /// A mapping of texts, without the labels that a deployment adds.
    pub(super) fn mapping(&mut self, owner: &str, map: &Value) -> Part {
        self.mapping_without(owner, map, &[NAMESPACE, IMAGE])
    }

    pub(super) fn mapping_without(&mut self, owner: &str, map: &Value, left_out: &[&str]) -> Part {
        let own = pairs(map).filter(|(name, _)| !left_out.contains(name));
        Part::map(own.map(|(name, value)| (name, self.value(owner, name, value))))
    }

    /// The arguments of a command.
    pub(super) fn arguments(&mut self, owner: &str, key: &str, command: &Value) -> Vec<Part> {
        let arguments = Vec::from_iter(words(command));
        let each = arguments.iter().zip(secret_arguments(&arguments));
        each.map(|(word, is_secret)| if is_secret { self.hide(owner, key, word) } else { Part::text(word) })
            .collect()
    }

    fn hide(&mut self, owner: &str, name: &str, value: &str) -> Part {
        let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
        let start = if owner.starts_with(|c: char| c.is_ascii_digit()) { "_" } else { "" };
        let first: String = format!("{start}{owner}_{name}").chars().map(letter).collect();
        let is_free = |variable: &String| self.0.get(variable).is_none_or(|own| own == value);
        let variable = numbered(&first, '_').find(is_free).unwrap_or_default();
        self.0.insert(variable.clone(), value.to_owned());
        // Without the file, a deployment must fail and not send an empty password.
        Part::Template(format!("${{{variable}:?see {FILE}}}"))
    }

    /// Whether a text has one of the secret values.
    pub(super) fn are_in(&self, text: &str) -> bool {
        self.0.values().any(|value| text.contains(value) || text.contains(&value.replace('$', "$$")))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The text of the file. None if no value looks secret.
    pub(super) fn file(&self) -> Option<String> {
        let lines = self.0.iter().map(|(name, value)| format!("{name}={}\n", quoted(value)));
        (!self.0.is_empty()).then(|| lines.collect())
    }
}

fn quoted(value: &str) -> String {
    if !value.contains(['\'', '\\', '\n', '\r']) {
        return format!("'{value}'");
    }
    let escaped = |c: char| match c {
        '"' | '\\' | '$' => format!("\\{c}"),
        '\n' => "\\n".to_owned(),
        '\r' => "\\r".to_owned(),
        c => c.to_string(),
    };
    format!("\"{}\"", value.chars().map(escaped).collect::<String>())
}
