//! Containers, and the commands that run in them.

use serde_json::Value;

use crate::Labels;
use crate::json::{items, text, texts};
use crate::labels::SERVICE;

view! {
    /// An item of `/containers/json`.
    Container
}

impl<'a> Container<'a> {
    /// The items of such a list.
    pub fn all(list: &'a Value) -> impl Iterator<Item = Self> {
        items(list).map(Self)
    }

    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["Id"])
    }

    /// Its own name. Links of other containers give it more names, with a slash in them.
    pub fn name(self) -> &'a str {
        let mut names = texts(&self.0["Names"]).map(|name| name.trim_start_matches('/'));
        names.find(|name| !name.contains('/')).unwrap_or_default()
    }

    /// Its service. None if it is not a task.
    pub fn service(self) -> Option<&'a str> {
        Labels::of(self.0).get(SERVICE)
    }

    /// Whether its health check has yet to give its first result.
    pub fn awaits_health(self) -> bool {
        text(&self.0["Status"]).ends_with("(health: starting)")
    }

    /// The name of its image.
    pub fn image(self) -> &'a str {
        text(&self.0["Image"])
    }

    /// The ID of its image.
    pub fn image_id(self) -> &'a str {
        text(&self.0["ImageID"])
    }

    /// Whether it runs, and is not frozen.
    pub fn is_running(self) -> bool {
        self.0["State"] == "running"
    }

    /// Whether it has run, and has ended.
    pub fn has_exited(self) -> bool {
        self.0["State"] == "exited"
    }

    /// When it was created, in seconds since 1970. None if it has been started.
    pub fn waits_since(self) -> Option<i64> {
        self.0["Created"].as_i64().filter(|_| self.0["State"] == "created")
    }

    /// Its ports of the host, such as `53/udp`.
    pub fn ports(self) -> impl Iterator<Item = String> {
        items(&self.0["Ports"]).map(|port| format!("{}/{}", port["PublicPort"], text(&port["Type"])))
    }

    /// The names and IDs of its networks.
    pub fn networks(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let all = self.0["NetworkSettings"]["Networks"].as_object().into_iter().flatten();
        all.map(|(name, endpoint)| (name.as_str(), text(&endpoint["NetworkID"])))
    }

    /// Whether it has ended with 0.
    pub fn has_succeeded(self) -> bool {
        text(&self.0["Status"]).starts_with("Exited (0)")
    }

    /// Whether it is frozen.
    pub fn is_paused(self) -> bool {
        self.0["State"] == "paused"
    }

    /// Whether it has processes, frozen or not.
    pub fn is_alive(self) -> bool {
        self.is_running() || self.is_paused() || self.0["State"] == "restarting"
    }

    /// Its mounts.
    pub fn mounts(self) -> impl Iterator<Item = ContainerMount<'a>> {
        items(&self.0["Mounts"]).map(ContainerMount)
    }
}

view! {
    /// A container as the engine keeps it on its disk, in `config.v2.json`.
    ContainerFile
}

impl<'a> ContainerFile<'a> {
    /// Its own name.
    pub fn name(self) -> &'a str {
        text(&self.0["Name"]).trim_start_matches('/')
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

    /// Whether the engine has sent it the signal to stop.
    pub fn was_told_to_stop(self) -> bool {
        self.0["HasBeenManuallyStopped"] == true
    }

    /// Whether it runs. None if the file does not say.
    pub fn is_running(self) -> Option<bool> {
        self.0["State"]["Running"].as_bool()
    }

    /// Whether the engine is about to start it again.
    pub fn is_restarting(self) -> bool {
        self.0["State"]["Restarting"] == true
    }

    /// Its first process, while it runs.
    pub fn pid(self) -> Option<u64> {
        self.0["State"]["Pid"].as_u64().filter(|_| self.is_running() == Some(true))
    }

    /// The last exit code of that process.
    pub fn exit_code(self) -> Option<i64> {
        self.0["State"]["ExitCode"].as_i64()
    }

    /// Its mounts.
    pub fn mounts(self) -> impl Iterator<Item = ContainerMount<'a>> {
        self.0["MountPoints"].as_object().into_iter().flat_map(|all| all.values()).map(ContainerMount)
    }
}

view! {
    /// A mount of a container.
    ContainerMount
}

impl<'a> ContainerMount<'a> {
    /// The name of its volume.
    pub fn volume(self) -> Option<&'a str> {
        self.0["Name"].as_str()
    }

    /// Its path on the host.
    pub fn source(self) -> Option<&'a str> {
        self.0["Source"].as_str()
    }

    /// Its path in the container.
    pub fn destination(self) -> Option<&'a str> {
        self.0["Destination"].as_str()
    }

    /// Whether it binds a path of the host.
    pub fn is_bind(self) -> bool {
        self.0["Type"] == "bind"
    }

    /// Whether the container may write to it.
    pub fn is_writable(self) -> bool {
        self.0["RW"] != false
    }
}

view! {
    /// The state of a command in a container.
    Exec
}

impl Exec<'_> {
    /// None while it runs.
    pub fn exit_code(self) -> Option<i64> {
        self.0["ExitCode"].as_i64().filter(|_| self.0["Running"] != true)
    }
}
