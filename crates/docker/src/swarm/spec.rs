//! The specification of a service, and the template of its tasks.

use std::time::Duration;

use serde_json::{Value, json};

use super::{ConfigKind, Mount, Port, duration};
use crate::json::{items, text, texts};
use crate::{IMAGE, Labels, Platform};

view! {
    /// The specification of a service.
    Spec
}

impl<'a> Spec<'a> {
    /// One that may run on every node with one of these platforms.
    pub fn for_platforms(platforms: &[Value]) -> Value {
        json!({ "TaskTemplate": { "Placement": { "Platforms": platforms } } })
    }

    /// The name of the service.
    pub fn name(self) -> &'a str {
        text(&self.0["Name"])
    }

    /// The labels of the service.
    pub fn labels(self) -> Labels<'a> {
        Labels(&self.0["Labels"])
    }

    /// What its tasks run.
    pub fn template(self) -> Template<'a> {
        Template(&self.0["TaskTemplate"])
    }

    /// The image of its tasks.
    pub fn image(self) -> &'a str {
        self.template().image()
    }

    /// The image as its compose file names it.
    pub fn written_image(self) -> Option<&'a str> {
        self.labels().get(IMAGE)
    }

    /// Whether it keeps a number of tasks running.
    pub fn is_replicated(self) -> bool {
        self.0["Mode"]["Replicated"].is_object()
    }

    /// Whether it asks for one task on each node.
    pub fn is_global(self) -> bool {
        self.has_mode("Global") || self.has_mode("GlobalJob")
    }

    /// Whether its tasks run to their end once.
    pub fn is_job(self) -> bool {
        self.has_mode("ReplicatedJob") || self.has_mode("GlobalJob")
    }

    fn has_mode(self, mode: &str) -> bool {
        !self.0["Mode"][mode].is_null()
    }

    /// How many tasks a replicated service wants.
    pub fn replicas(self) -> Option<u64> {
        self.0["Mode"]["Replicated"]["Replicas"].as_u64()
    }

    /// Whether it is scaled to no task.
    pub fn is_off(self) -> bool {
        self.replicas() == Some(0)
    }

    /// How many tasks have to run or to finish. None if that depends on the nodes.
    pub fn tasks_in_all(self) -> Option<u64> {
        self.replicas().or(self.0["Mode"]["ReplicatedJob"]["TotalCompletions"].as_u64())
    }

    /// How many of them run at the same time.
    pub fn tasks_at_once(self) -> Option<u64> {
        self.replicas().or(self.0["Mode"]["ReplicatedJob"]["MaxConcurrent"].as_u64())
    }

    /// The most tasks on one node.
    pub fn tasks_per_node(self) -> Option<u64> {
        self.placement()["MaxReplicas"].as_u64().filter(|limit| *limit > 0)
    }

    /// Whether it has the section about the nodes of its tasks, even an empty one.
    pub fn has_placement(self) -> bool {
        !self.placement().is_null()
    }

    /// The conditions that its nodes must meet.
    pub fn constraints(self) -> impl Iterator<Item = &'a str> {
        texts(&self.placement()["Constraints"])
    }

    /// Whether it spreads its tasks by labels.
    pub fn has_preferences(self) -> bool {
        items(&self.placement()["Preferences"]).next().is_some()
    }

    /// The list of the platforms of its image. Null if it has none.
    pub fn platforms(self) -> &'a Value {
        &self.placement()["Platforms"]
    }

    /// Whether a node with this platform can run its image.
    pub fn runs_on(self, node: Platform<'_>) -> bool {
        items(self.platforms()).len() == 0 || items(self.platforms()).any(|one| Platform(one).fits(node))
    }

    fn placement(self) -> &'a Value {
        &self.0["TaskTemplate"]["Placement"]
    }

    /// The memory that each task reserves, in bytes.
    pub fn reserved_memory(self) -> u64 {
        self.0["TaskTemplate"]["Resources"]["Reservations"]["MemoryBytes"].as_u64().unwrap_or_default()
    }

    /// Its mounts.
    pub fn mounts(self) -> impl Iterator<Item = Mount<'a>> {
        items(&self.template().container()["Mounts"]).map(Mount)
    }

    /// The ports that it publishes.
    pub fn ports(self) -> impl Iterator<Item = Port<'a>> {
        Port::all(&self.0["EndpointSpec"])
    }

    /// Whether both are reached in exactly the same way.
    pub fn has_endpoint_of(self, other: Spec<'_>) -> bool {
        self.0["EndpointSpec"] == other.0["EndpointSpec"]
    }

    /// Whether it says how it is updated.
    pub fn has_update_config(self) -> bool {
        !self.0["UpdateConfig"].is_null()
    }

    /// How long a new task must run before it counts.
    pub fn monitor(self) -> Option<Duration> {
        duration(&self.0["UpdateConfig"]["Monitor"])
    }

    /// Whether an update starts the new task before it stops the old one.
    pub fn updates_start_first(self) -> bool {
        self.0["UpdateConfig"]["Order"] == "start-first"
    }

    /// Whether an update or a rollback does so.
    pub fn may_start_first(self) -> bool {
        self.updates_start_first() || self.0["RollbackConfig"]["Order"] == "start-first"
    }

    /// A copy without a setting. None if it does not have it.
    pub fn without(self, feature: &Feature) -> Option<Value> {
        fn clear(value: &mut Value, path: &[&str]) {
            match (value, path) {
                (Value::Array(items), _) => items.iter_mut().for_each(|item| clear(item, path)),
                (value, [key, below @ ..]) => {
                    value.get_mut(key).into_iter().for_each(|value| clear(value, below))
                }
                (value, []) if *value != 0 => *value = Value::Null,
                _ => {}
            }
        }
        let mut reduced = self.0.clone();
        clear(&mut reduced["TaskTemplate"]["ContainerSpec"], feature.path);
        (reduced != *self.0).then_some(reduced)
    }
}

/// A setting that only newer engines know. Older ones drop it without a word.
#[derive(Debug)]
pub struct Feature {
    /// Its key in a compose file.
    pub key: &'static str,
    /// The first engine that knows it.
    pub engine: u32,
    /// Its place in the specification of the container.
    path: &'static [&'static str],
}

impl Feature {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::new("security_opt: no-new-privileges", 25, &["Privileges", "NoNewPrivileges"]),
        Self::new("security_opt: seccomp", 25, &["Privileges", "Seccomp"]),
        Self::new("security_opt: apparmor", 25, &["Privileges", "AppArmor"]),
        Self::new("healthcheck.start_interval", 25, &["Healthcheck", "StartInterval"]),
        Self::new("volume.subpath", 26, &["Mounts", "VolumeOptions", "Subpath"]),
        Self::new("oom_score_adj", 27, &["OomScoreAdj"]),
    ];

    const fn new(key: &'static str, engine: u32, path: &'static [&'static str]) -> Self {
        Self { key, engine, path }
    }
}

view! {
    /// What a task runs.
    Template
}

impl<'a> Template<'a> {
    /// The image.
    pub fn image(self) -> &'a str {
        text(&self.container()["Image"])
    }

    /// `USER` or `USER:GROUP`. Empty for that of the image.
    pub fn user(self) -> &'a str {
        text(&self.container()["User"])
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

    /// Whether a task that fails may get none.
    pub fn has_limited_restarts(self) -> bool {
        let policy = &self.0["RestartPolicy"];
        policy["Condition"] == "none" || policy["MaxAttempts"].as_u64() > Some(0)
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

    fn container(self) -> &'a Value {
        &self.0["ContainerSpec"]
    }
}
