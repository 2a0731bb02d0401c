//! Section `engine`.

use serde_json::{Map, Value};

use super::{Checker, is_word};
use crate::located_value::{Spot, value};
use crate::model::{Engine, EngineSource};
use skep_agent::mask::masked;

impl Checker<'_> {
    pub(super) fn engine(&mut self) -> Engine {
        let engine = &self.file.engine;
        if let Some(version) = &engine.version {
            let help = "write it with `*` for any characters: `\"28.*\"`";
            self.require(version, is_word(version, ".+~:-*"), "is not a version", help);
            if engine.source == Some(EngineSource::Keep) {
                let message = "this version has no effect: `source: keep` installs nothing";
                self.warn(version, message, "remove it, or write `source: distro` or `source: docker`");
            }
        }
        let options = engine.options.iter().map(|(key, value)| (key.value.clone(), value.value.clone()));
        let mut options: Map<String, Value> = options.collect();
        for (key, value) in engine.options.iter() {
            self.engine_option(key, value);
        }
        options.extend(self.registry_mirrors());
        let source = engine.source.unwrap_or(EngineSource::Distro);
        let version = engine.version.as_ref().map(value);
        let holds = source == EngineSource::Docker || (version.is_some() && source != EngineSource::Keep);
        Engine {
            source,
            source_is_named: engine.source.is_some(),
            hold: engine.hold.or(holds.then_some(true)),
            version,
            repository: self.repository(source),
            proxy: self.engine_proxy(),
            group: engine.group.iter().map(|user| self.user(user)).collect(),
            options,
        }
    }

    /// Refuses options that dockerd itself would refuse, or that stop a swarm from working.
    fn engine_option(&mut self, key: &Spot<String>, value: &Spot<Value>) {
        if holds_a_login(&value.value) {
            let message = format!("`{}` has a password that every user of a node can read", key.value);
            self.warn(
                key,
                message,
                "use a server that needs no password from these nodes; skep itself prints `***`",
            );
        }
        let is_true = value.value == Value::Bool(true);
        match key.as_str() {
            "live-restore" if is_true => {
                let message = "Swarm cannot run with `live-restore`";
                self.error(key, message, "remove it; a swarm restarts services on other nodes instead");
            }
            "hosts" => {
                let message = "with `hosts`, the engine does not start: its systemd unit already has `-H`";
                self.error(key, message, "remove it; skep reaches the engine through SSH");
            }
            "iptables" if value.value == Value::Bool(false) => {
                let message = "without iptables, published ports and overlay networks do not work";
                self.warn(key, message, "remove it, unless your own rules do the same");
            }
            "log-opts" => self.log_options(value),
            _ => {}
        }
    }

    /// dockerd wants a string for each option. With `max-file: 3` it does not start.
    fn log_options(&mut self, options: &Spot<Value>) {
        let Value::Object(map) = &options.value else { return };
        for (key, value) in map.iter().filter(|(_, value)| !value.is_string()) {
            let message = format!("`log-opts` takes only text, but `{key}` is {value}");
            self.error(options, message, format!("put it in quotes: `{key}: \"{value}\"`"));
        }
    }
}

/// Whether skep masks part of the value when it shows it.
fn holds_a_login(value: &Value) -> bool {
    match value {
        Value::String(text) => masked(text) != *text,
        Value::Array(items) => items.iter().any(holds_a_login),
        Value::Object(map) => map.values().any(holds_a_login),
        _ => false,
    }
}
