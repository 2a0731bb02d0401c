//! The specification of a service.

use std::time::Duration;

use ref_cast::RefCast;
use serde_json::{Value, json};

use super::{Mount, Port, Template, duration};
use crate::json::{items, text, texts};
use crate::{IMAGE, Labels, Platform, Resources, resources};

/// The specification of a service. The default one is empty, and allows every node.
#[derive(Debug, Clone, Default, PartialEq, Eq, RefCast)]
#[repr(transparent)]
pub struct Spec {
    pub(super) json: Value,
}

impl From<Value> for Spec {
    fn from(json: Value) -> Self {
        Self { json }
    }
}

impl Spec {
    /// Whether it publishes the port of DNS. Nodes may need it to find a registry.
    pub fn is_name_server(&self) -> bool {
        self.ports().any(|port| port.number == 53)
    }

    /// Borrows JSON as a specification.
    pub fn of(json: &Value) -> &Self {
        Self::ref_cast(json)
    }

    /// The same for a change.
    pub fn of_mut(json: &mut Value) -> &mut Self {
        Self::ref_cast_mut(json)
    }

    /// The body of a request.
    pub fn json(&self) -> &Value {
        &self.json
    }

    /// One that may run on every node with one of these platforms.
    pub fn for_platforms(platforms: &[Value]) -> Self {
        Self::from(json!({ "TaskTemplate": { "Placement": { "Platforms": platforms } } }))
    }

    /// The name of the service.
    pub fn name(&self) -> &str {
        text(&self.json["Name"])
    }

    /// The labels of the service.
    pub fn labels(&self) -> Labels<'_> {
        Labels(&self.json["Labels"])
    }

    /// What its tasks run.
    pub fn template(&self) -> Template<'_> {
        Template(&self.json["TaskTemplate"])
    }

    /// The image of its tasks.
    pub fn image(&self) -> &str {
        self.template().image()
    }

    /// The image as its compose file names it.
    pub fn written_image(&self) -> Option<&str> {
        self.labels().get(IMAGE)
    }

    /// Whether it keeps a number of tasks running.
    pub fn is_replicated(&self) -> bool {
        self.json["Mode"]["Replicated"].is_object()
    }

    /// Whether it asks for one task on each node.
    pub fn is_global(&self) -> bool {
        self.has_mode("Global") || self.has_mode("GlobalJob")
    }

    /// Whether its tasks run to their end once.
    pub fn is_job(&self) -> bool {
        self.has_mode("ReplicatedJob") || self.has_mode("GlobalJob")
    }

    /// Whether it is a job without a schedule.
    pub fn runs_at_each_update(&self) -> bool {
        self.is_job() && !self.is_scheduled()
    }

    fn has_mode(&self, mode: &str) -> bool {
        !self.json["Mode"][mode].is_null()
    }

    /// How many tasks a replicated service wants.
    pub fn replicas(&self) -> Option<u64> {
        self.json["Mode"]["Replicated"]["Replicas"].as_u64()
    }

    /// Whether it is scaled to no task, or is stopped.
    pub fn is_off(&self) -> bool {
        self.replicas() == Some(0) || self.is_stopped()
    }

    /// How many tasks have to run or to finish. None if that depends on the nodes.
    pub fn tasks_in_all(&self) -> Option<u64> {
        self.replicas().or(self.json["Mode"]["ReplicatedJob"]["TotalCompletions"].as_u64())
    }

    /// How many of them run at the same time.
    pub fn tasks_at_once(&self) -> Option<u64> {
        self.replicas().or(self.json["Mode"]["ReplicatedJob"]["MaxConcurrent"].as_u64())
    }

    /// The most tasks on one node.
    pub fn tasks_per_node(&self) -> Option<u64> {
        self.placement()["MaxReplicas"].as_u64().filter(|limit| *limit > 0)
    }

    /// Whether it has the section about the nodes of its tasks, even an empty one.
    pub fn has_placement(&self) -> bool {
        !self.placement().is_null()
    }

    /// The conditions that its nodes must meet.
    pub fn constraints(&self) -> impl Iterator<Item = &str> {
        texts(&self.placement()["Constraints"])
    }

    /// Whether it spreads its tasks by labels.
    pub fn has_preferences(&self) -> bool {
        items(&self.placement()["Preferences"]).next().is_some()
    }

    /// The list of the platforms of its image. Null if it has none.
    pub fn platforms(&self) -> &Value {
        &self.placement()["Platforms"]
    }

    /// Whether a node with this platform can run its image.
    pub fn runs_on(&self, node: Platform<'_>) -> bool {
        items(self.platforms()).len() == 0 || items(self.platforms()).any(|one| Platform(one).fits(node))
    }

    fn placement(&self) -> &Value {
        &self.json["TaskTemplate"]["Placement"]
    }

    /// What each task reserves.
    pub fn reservations(&self) -> Resources<'_> {
        resources::read(&self.json["TaskTemplate"]["Resources"]["Reservations"])
    }

    /// Its mounts.
    pub fn mounts(&self) -> impl Iterator<Item = Mount<'_>> {
        self.template().mounts()
    }

    /// The ports that it publishes.
    pub fn ports(&self) -> impl Iterator<Item = Port<'_>> {
        Port::all(&self.json["EndpointSpec"])
    }

    /// Whether it has an address of its own in each network, in addition to those of its tasks.
    pub fn has_virtual_address(&self) -> bool {
        self.json["EndpointSpec"]["Mode"] != "dnsrr"
    }

    /// Whether both are reached in exactly the same way.
    pub fn has_endpoint_of(&self, other: &Spec) -> bool {
        self.json["EndpointSpec"] == other.json["EndpointSpec"]
    }

    /// Whether it says how it is updated.
    pub fn has_update_config(&self) -> bool {
        !self.json["UpdateConfig"].is_null()
    }

    /// Whether the swarm takes a failed update back by itself.
    pub fn rolls_back(&self) -> bool {
        self.json["UpdateConfig"]["FailureAction"] == "rollback"
    }

    /// How long a new task must run before it counts.
    pub fn monitor(&self) -> Option<Duration> {
        duration(&self.json["UpdateConfig"]["Monitor"])
    }

    /// Whether an update starts the new task before it stops the old one.
    pub fn updates_start_first(&self) -> bool {
        self.json["UpdateConfig"]["Order"] == "start-first"
    }

    /// Whether an update or a rollback does so.
    pub fn may_start_first(&self) -> bool {
        self.updates_start_first() || self.json["RollbackConfig"]["Order"] == "start-first"
    }

    /// A copy without a setting. None if it does not have it.
    pub fn without(&self, feature: &Feature) -> Option<Self> {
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
        let mut reduced = self.json.clone();
        clear(&mut reduced, &[&["TaskTemplate", "ContainerSpec"], feature.path].concat());
        (reduced != self.json).then(|| Self::from(reduced))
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
