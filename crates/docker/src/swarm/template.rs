//! The template of a service's tasks.

use std::time::Duration;

use serde_json::Value;

use super::{ConfigKind, duration};
use crate::Labels;
use crate::json::{items, text, texts};

view! {
    /// What a task runs.
    Template
}

impl<'a> Template<'a> {
    /// The image.
    pub fn image(self) -> &'a str {
        text(&self.container()["Image"])
    }

    /// The words of its entrypoint and its command, without those of the image.
    pub fn command(self) -> impl Iterator<Item = &'a str> {
        texts(&self.container()["Command"]).chain(texts(&self.container()["Args"]))
    }

    /// `USER` or `USER:GROUP`. Empty for that of the image.
    pub fn user(self) -> &'a str {
        text(&self.container()["User"])
    }

    /// The mounts of its containers.
    pub fn mounts(self) -> impl Iterator<Item = super::Mount<'a>> {
        items(&self.container()["Mounts"]).map(super::Mount)
    }

    /// The labels of its containers.
    pub fn container_labels(self) -> Labels<'a> {
        Labels(&self.container()["Labels"])
    }

    /// The names and the values of its variables.
    pub fn variables(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        texts(&self.container()["Env"]).filter_map(|variable| variable.split_once('='))
    }

    /// Whether it sets a health check. Its image may have one too.
    pub fn has_health_check(self) -> bool {
        self.container()["Healthcheck"]["Test"][0].as_str().is_some_and(|kind| kind != "NONE")
    }

    /// How long a task may take to stop.
    pub fn stop_grace_period(self) -> Option<Duration> {
        duration(&self.container()["StopGracePeriod"])
    }

    /// Its log driver. Empty for that of the engine.
    pub fn log_driver(self) -> &'a str {
        text(&self.0["LogDriver"]["Name"])
    }

    /// Whether it names `json-file` without a limit.
    pub fn has_endless_log(self) -> bool {
        self.log_driver() == "json-file" && self.0["LogDriver"]["Options"]["max-size"].is_null()
    }

    /// The IDs or names of its networks.
    pub fn networks(self) -> impl Iterator<Item = &'a str> {
        items(&self.0["Networks"]).filter_map(|network| network["Target"].as_str())
    }

    /// The name and the ID of each config or secret that it uses.
    pub fn uses(self, kind: ConfigKind) -> impl Iterator<Item = (&'a str, &'a str)> {
        let (list, name, id) = kind.fields();
        items(&self.container()[list]).map(move |one| (text(&one[name]), text(&one[id])))
    }

    /// Whether a task that ends without an error gets a successor.
    pub fn restarts_after_success(self) -> bool {
        !["none", "on-failure"].contains(&text(&self.0["RestartPolicy"]["Condition"]))
    }

    /// Whether no task gets a successor, not even after a drain.
    pub fn never_restarts(self) -> bool {
        self.0["RestartPolicy"]["Condition"] == "none"
    }

    /// Whether a task that fails may get none.
    pub fn has_limited_restarts(self) -> bool {
        self.never_restarts() || self.0["RestartPolicy"]["MaxAttempts"].as_u64() > Some(0)
    }

    /// The pause before each restart.
    pub fn restart_delay(self) -> Option<Duration> {
        duration(&self.0["RestartPolicy"]["Delay"])
    }

    /// Whether both are the same, apart from their placement.
    pub fn is_same(self, other: Template<'_>) -> bool {
        let parts = ["ForceUpdate", "ContainerSpec", "Resources", "RestartPolicy", "Networks", "LogDriver"];
        parts.iter().all(|key| self.0[key] == other.0[key])
    }

    /// A number that grows with each restart of the service.
    pub fn restarts(self) -> u64 {
        self.0["ForceUpdate"].as_u64().unwrap_or_default()
    }

    pub(super) fn container(self) -> &'a Value {
        &self.0["ContainerSpec"]
    }
}
