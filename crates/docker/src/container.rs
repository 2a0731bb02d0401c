//! Containers, and the commands that run in them.

use serde_json::Value;

use crate::Labels;
use crate::json::{items, owned, text, texts};
use crate::labels::{COMPOSE_HASH, COMPOSE_PROJECT, SERVICE};

states! {
    /// What a container does.
    ContainerState {
        /// It has never been started.
        Created = "created",
        /// Its processes run.
        Running = "running",
        /// Its processes are frozen.
        Paused = "paused",
        /// The engine is about to start it again.
        Restarting = "restarting",
        /// It has run, and has ended.
        Exited = "exited",
    }
}

/// An item of `/containers/json`.
#[derive(Debug, Clone)]
pub struct Container {
    id: String,
    name: String,
    image: String,
    image_id: String,
    state: ContainerState,
    /// The state for people, such as `Up 2 seconds (health: starting)`. Only it has the health and the exit code.
    status: String,
    /// In seconds since 1970.
    created: Option<i64>,
    labels: Value,
    ports: Value,
    networks: Value,
    mounts: Value,
    network_mode: String,
}

impl From<&Value> for Container {
    fn from(json: &Value) -> Self {
        // Links of other containers give it more names, with a slash in them.
        let mut names = texts(&json["Names"]).map(|name| name.trim_start_matches('/'));
        Self {
            id: owned(&json["Id"]),
            name: names.find(|name| !name.contains('/')).unwrap_or_default().to_owned(),
            image: owned(&json["Image"]),
            image_id: owned(&json["ImageID"]),
            state: ContainerState::read(text(&json["State"])),
            status: owned(&json["Status"]),
            created: json["Created"].as_i64(),
            labels: json["Labels"].clone(),
            ports: json["Ports"].clone(),
            networks: json["NetworkSettings"]["Networks"].clone(),
            mounts: json["Mounts"].clone(),
            network_mode: owned(&json["HostConfig"]["NetworkMode"]),
        }
    }
}

impl Container {
    /// The items of such a list.
    pub fn all(list: &Value) -> impl Iterator<Item = Self> {
        items(list).map(Self::from)
    }

    /// Its ID.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Its own name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its labels.
    pub fn labels(&self) -> Labels<'_> {
        Labels(&self.labels)
    }

    /// Its service. None if it is not a task.
    pub fn service(&self) -> Option<&str> {
        self.labels().get(SERVICE)
    }

    /// Its Compose project, and its service there. None if `docker compose up` has not made it.
    pub fn place_in_compose(&self) -> Option<(&str, &str)> {
        let labels = self.labels();
        labels.get(COMPOSE_HASH)?;
        if labels.get("com.docker.compose.oneoff") == Some("True") {
            return None;
        }
        labels.get(COMPOSE_PROJECT).zip(labels.get("com.docker.compose.service"))
    }

    /// Whether it uses the network of this container, and has none of its own.
    pub fn has_network_of(&self, other: &Self) -> bool {
        self.network_owner().is_some_and(|owner| owner == other.name || other.id.starts_with(owner))
    }

    /// The ID or the name of the container whose network it uses.
    pub fn network_owner(&self) -> Option<&str> {
        self.network_mode.strip_prefix("container:")
    }

    /// Its state.
    pub fn state(&self) -> ContainerState {
        self.state
    }

    /// Its state for people, which [`Activity`](crate::Activity) reads.
    pub fn status(&self) -> &str {
        &self.status
    }

    /// The name of its image.
    pub fn image(&self) -> &str {
        &self.image
    }

    /// The ID of its image.
    pub fn image_id(&self) -> &str {
        &self.image_id
    }

    /// Whether it runs, and is not frozen.
    pub fn is_running(&self) -> bool {
        self.state == ContainerState::Running
    }

    /// Whether it is frozen.
    pub fn is_paused(&self) -> bool {
        self.state == ContainerState::Paused
    }

    /// Whether it has processes, frozen or not.
    pub fn is_alive(&self) -> bool {
        matches!(self.state, ContainerState::Running | ContainerState::Paused | ContainerState::Restarting)
    }

    /// Whether it has run, and has ended.
    pub fn has_exited(&self) -> bool {
        self.state == ContainerState::Exited
    }

    /// Whether it has ended with 0.
    pub fn has_succeeded(&self) -> bool {
        self.status.starts_with("Exited (0)")
    }

    /// Whether its health check has yet to give its first result.
    pub fn awaits_health(&self) -> bool {
        self.status.ends_with("(health: starting)")
    }

    /// When it was created, in seconds since 1970. None if it has been started.
    pub fn waits_since(&self) -> Option<i64> {
        if self.state == ContainerState::Created { self.created } else { None }
    }

    /// Its ports of the host, such as `53/udp`.
    pub fn ports(&self) -> impl Iterator<Item = String> {
        items(&self.ports).map(|port| format!("{}/{}", port["PublicPort"], text(&port["Type"])))
    }

    /// The names and IDs of its networks.
    pub fn networks(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.networks.as_object().into_iter().flatten();
        all.map(|(name, endpoint)| (name.as_str(), text(&endpoint["NetworkID"])))
    }

    /// Its mounts.
    pub fn mounts(&self) -> impl Iterator<Item = ContainerMount<'_>> {
        items(&self.mounts).map(ContainerMount)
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
    /// The engine's answer about one container.
    ContainerDetails
}

impl<'a> ContainerDetails<'a> {
    /// The name of its image.
    pub fn image(self) -> &'a str {
        text(&self.0["Config"]["Image"])
    }

    /// The user that it starts as, from its service or its image. Empty for root.
    pub fn user(self) -> &'a str {
        text(&self.0["Config"]["User"])
    }

    /// Its variables, with those of its image.
    pub fn variables(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        items(&self.0["Config"]["Env"]).filter_map(|variable| text(variable).split_once('='))
    }

    /// Its program, followed by the arguments.
    pub fn command(self) -> impl Iterator<Item = &'a str> {
        std::iter::once(&self.0["Path"]).chain(items(&self.0["Args"])).map(text)
    }

    /// Its mounts.
    pub fn mounts(self) -> impl Iterator<Item = ContainerMount<'a>> {
        items(&self.0["Mounts"]).map(ContainerMount)
    }

    /// Whether it has `restart: unless-stopped`.
    pub fn restarts_unless_stopped(self) -> bool {
        self.0["HostConfig"]["RestartPolicy"]["Name"] == "unless-stopped"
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
