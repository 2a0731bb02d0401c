//! Containers as an engine keeps them on its disk.

use crate::json::{text, texts};
use crate::labels::SERVICE;
use crate::{ContainerMount, Labels};

view! {
    /// A container as the engine keeps it on its disk, in `config.v2.json`.
    ContainerFile
}

impl<'a> ContainerFile<'a> {
    /// Its own name.
    pub fn name(self) -> &'a str {
        text(&self.0["Name"]).trim_start_matches('/')
    }

    /// The item that `/containers/json` would have for it in this state.
    pub fn listed(self, state: &str) -> serde_json::Value {
        let mounts =
            Vec::from_iter(self.0["MountPoints"].as_object().into_iter().flat_map(|all| all.values()));
        let config = &self.0["Config"];
        serde_json::json!({
            "Id": self.0["ID"], "Names": [self.0["Name"]], "Image": config["Image"], "Labels": config["Labels"],
            "State": state, "Status": if state == "exited" { "Exited" } else { "Up" }, "Mounts": mounts,
        })
    }

    /// How long it may take to stop, if it says so itself.
    pub fn grace(self) -> Option<std::time::Duration> {
        self.0["Config"]["StopTimeout"].as_u64().map(std::time::Duration::from_secs)
    }

    /// Its service. None if it is not a task.
    pub fn service(self) -> Option<&'a str> {
        Labels(&self.0["Config"]["Labels"]).get(SERVICE)
    }

    /// The value of one of its labels.
    pub fn label(self, key: &str) -> Option<&'a str> {
        Labels(&self.0["Config"]["Labels"]).get(key)
    }

    /// The name that a task shares with its predecessors, such as `web_db.1`. None if it is not a task.
    pub fn slot(self) -> Option<&'a str> {
        Some(Labels(&self.0["Config"]["Labels"]).get("com.docker.swarm.task.name")?.rsplit_once('.')?.0)
    }

    /// Its image without tag and digest, and then its command.
    pub fn program(self) -> Vec<&'a str> {
        let image = text(&self.0["Config"]["Image"]).split('@').next().unwrap_or_default();
        let image = image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(image, |it| it.0);
        [image, text(&self.0["Path"])].into_iter().chain(texts(&self.0["Args"])).collect()
    }

    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["ID"])
    }

    /// The name or the number of its signal to stop.
    pub fn stop_signal(self) -> &'a str {
        self.0["Config"]["StopSignal"].as_str().unwrap_or("SIGTERM")
    }

    /// Whether the engine has sent it any signal since its start.
    pub fn has_got_a_signal(self) -> bool {
        self.0["HasBeenManuallyStopped"] == true
    }

    /// Whether it runs. None if the file does not say.
    pub fn is_running(self) -> Option<bool> {
        self.0["State"]["Running"].as_bool()
    }

    /// Whether its last start was before that of another container. This also reads the answer to `/containers/ID/json`.
    pub fn has_started_before(self, other: Self) -> bool {
        // Both times are in UTC, and may have any number of decimals.
        let [own, other] = [self, other].map(|one| text(&one.0["State"]["StartedAt"]).trim_end_matches('Z'));
        own < other
    }

    /// Whether the engine is about to start it again.
    pub fn is_restarting(self) -> bool {
        self.0["State"]["Restarting"] == true
    }

    /// Its first process, while it runs.
    pub fn pid(self) -> Option<u64> {
        if self.is_running()? { self.0["State"]["Pid"].as_u64() } else { None }
    }

    /// The last exit code of that process.
    pub fn exit_code(self) -> Option<i64> {
        self.0["State"]["ExitCode"].as_i64()
    }

    /// Whether its last start has failed because the engine has given this port of the host away.
    pub fn was_denied_port(self, number: &str) -> bool {
        let error = self.0["State"]["Error"].as_str().unwrap_or_default();
        error.contains(&format!(":{number} failed: port is already allocated"))
    }

    /// Why the engine could not start it. None while it runs.
    pub fn start_error(self) -> Option<&'a str> {
        self.0["State"]["Error"].as_str().filter(|error| !error.is_empty() && self.is_running() != Some(true))
    }

    /// Whether the last run of its health check has succeeded. None before the first.
    pub fn has_passed_its_last_probe(self) -> Option<bool> {
        Some(self.0["State"]["Health"]["Log"].as_array()?.last()?["ExitCode"] == 0)
    }

    /// How often the engine has started it again.
    pub fn restarts(self) -> u64 {
        self.0["RestartCount"].as_u64().unwrap_or_default()
    }

    /// Its mounts.
    pub fn mounts(self) -> impl Iterator<Item = ContainerMount<'a>> {
        self.0["MountPoints"].as_object().into_iter().flat_map(|all| all.values()).map(ContainerMount)
    }
}
