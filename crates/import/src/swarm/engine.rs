//! Writes the section `engine`: only what all hosts have already.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_agent::mask::masked;
use skep_agent::resource::{Key, Observed, daemon};
use skep_base::words::list;
use skep_docker::END_LIVE_RESTORE;
use skep_inventory::model::{EngineSource, NodeName};
use skep_plan::cluster::Host;
use skep_plan::plan::{is_engine_held, present_engine_source};

use super::{Draft, STAYS, raw};
use crate::document::Part;

impl Draft {
    /// `are_all` says whether these are all members.
    pub(super) fn add_engine(&mut self, hosts: &BTreeMap<NodeName, Host>, are_all: bool) {
        let sources = Vec::from_iter(hosts.values().filter_map(present_engine_source));
        let all_have = |source| are_all && sources.iter().all(|own| *own == source);
        match () {
            () if sources.is_empty() => {}
            () if all_have(EngineSource::Distro) => self.set("engine", "source", raw("distro")),
            () if all_have(EngineSource::Docker) => {
                self.set("engine", "source", raw("docker"));
                self.set("engine", "hold", Part::plain(hosts.values().any(is_engine_held)));
            }
            () => {
                self.set("engine", "source", raw("keep"));
                let help =
                    "with `source: keep`, skep leaves each engine as it is, and installs none on a new node";
                self.leave_out(
                    "the engines' source, because not all are known to have the same whole set of packages",
                    help,
                );
            }
        }
        if are_all {
            self.add_options(hosts);
        }
    }

    fn add_options(&mut self, hosts: &BTreeMap<NodeName, Host>) {
        let files = Vec::from_iter(
            hosts.values().map(|host| file(host).and_then(|it| it.options().ok()).unwrap_or_default()),
        );
        let stale = Vec::from_iter(
            hosts.iter().filter(|(_, host)| file(host).is_some_and(|it| it.stale)).map(|(name, _)| name),
        );
        let keys = BTreeSet::from_iter(files.iter().flat_map(|options| options.keys()));
        if !stale.is_empty() && !keys.is_empty() {
            let what = format!(
                "the engines' options, because {} of {} is newer than its engine",
                daemon::FILE,
                list(&stale)
            );
            return self.leave_out(
                what,
                "they stay as they are; with any `engine.options`, skep would restart that engine",
            );
        }
        let mut options = Vec::new();
        for key in keys {
            let (what, value) =
                (format!("the engines' option `{key}`"), files[0].get(key).unwrap_or(&Value::Null));
            let text = serde_json::json!({key: value}).to_string();
            if key == "live-restore" && files.iter().any(|own| own.get(key).is_some_and(|it| *it == true)) {
                let help = format!("{END_LIVE_RESTORE}, which stops no container");
                self.leave_out(format!("{what}, which a swarm refuses"), &help);
            } else if files.iter().any(|own| own.get(key) != Some(value)) {
                self.leave_out(format!("{what}, which differs between the nodes"), STAYS);
            } else if masked(&text) != text {
                self.leave_out(format!("{what}, which has a secret"), STAYS);
            } else {
                options.push((key.clone(), Part::Plain(part(value).line())));
                if !self.try_set("engine", "options", Part::map(options.clone()), &what) {
                    options.pop();
                }
            }
        }
    }
}

fn file(host: &Host) -> Option<&daemon::Observed> {
    if let Ok(Observed::Daemon(file)) = host.observed.get(&Key::Daemon(()))? { Some(file) } else { None }
}

fn part(value: &Value) -> Part {
    match value {
        Value::String(text) => raw(text),
        Value::Array(items) => Part::List(items.iter().map(part).collect()),
        Value::Object(keys) => {
            Part::Map(keys.iter().map(|(key, value)| (key.clone(), part(value))).collect())
        }
        other => Part::plain(other),
    }
}
