//! Containers, and the commands that run in them.

use serde_json::Value;

use crate::Labels;
use crate::json::{items, text, texts};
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
#[derive(Clone)]
pub struct Container(Value);

/// Shows only the name, because the command may have a secret.
impl std::fmt::Debug for Container {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl From<&Value> for Container {
    fn from(json: &Value) -> Self {
        Self(json.clone())
    }
}

impl Container {
    /// The items of such a list.
    pub fn all(list: &Value) -> impl Iterator<Item = Self> {
        items(list).map(Self::from)
    }

    /// Its ID.
    pub fn id(&self) -> &str {
        text(&self.0["Id"])
    }

    /// Its own name.
    pub fn name(&self) -> &str {
        // Links of other containers give it more names, with a slash in them.
        let mut names = texts(&self.0["Names"]).map(|name| name.trim_start_matches('/'));
        names.find(|name| !name.contains('/')).unwrap_or_default()
    }

    /// Its labels.
    pub fn labels(&self) -> Labels<'_> {
        Labels(&self.0["Labels"])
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
        self.network_owner().is_some_and(|owner| owner == other.name() || other.id().starts_with(owner))
    }

    /// The ID or the name of the container whose network it uses.
    pub fn network_owner(&self) -> Option<&str> {
        text(&self.0["HostConfig"]["NetworkMode"]).strip_prefix("container:")
    }

    /// Its state.
    pub fn state(&self) -> ContainerState {
        ContainerState::read(text(&self.0["State"]))
    }

    /// Its state for people, such as `Up 2 seconds (health: starting)`. Only this text has the health and the exit code, which
    /// [`Activity`](crate::Activity) reads.
    pub fn status(&self) -> &str {
        text(&self.0["Status"])
    }

    /// The name of its image.
    pub fn image(&self) -> &str {
        text(&self.0["Image"])
    }

    /// The ID of its image.
    pub fn image_id(&self) -> &str {
        text(&self.0["ImageID"])
    }

    /// Whether it runs, and is not frozen.
    pub fn is_running(&self) -> bool {
        self.state() == ContainerState::Running
    }

    /// Whether it is frozen.
    pub fn is_paused(&self) -> bool {
        self.state() == ContainerState::Paused
    }

    /// Whether it has processes, frozen or not.
    pub fn is_alive(&self) -> bool {
        matches!(self.state(), ContainerState::Running | ContainerState::Paused | ContainerState::Restarting)
    }

    /// Whether it has run, and has ended.
    pub fn has_exited(&self) -> bool {
        self.state() == ContainerState::Exited
    }

    /// Whether it has ended with 0.
    pub fn has_succeeded(&self) -> bool {
        self.status().starts_with("Exited (0)")
    }

    /// Whether its health check has yet to give its first result.
    pub fn awaits_health(&self) -> bool {
        self.status().ends_with("(health: starting)")
    }

    /// When it was created, in seconds since 1970. None if it has been started.
    pub fn waits_since(&self) -> Option<i64> {
        if self.state() == ContainerState::Created { self.0["Created"].as_i64() } else { None }
    }

    /// Its ports of the host, such as `53/udp`.
    pub fn ports(&self) -> impl Iterator<Item = String> {
        items(&self.0["Ports"]).map(|port| format!("{}/{}", port["PublicPort"], text(&port["Type"])))
    }

    /// The names and IDs of its networks.
    pub fn networks(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.0["NetworkSettings"]["Networks"].as_object().into_iter().flatten();
        all.map(|(name, endpoint)| (name.as_str(), text(&endpoint["NetworkID"])))
    }

    /// Its mounts.
    pub fn mounts(&self) -> impl Iterator<Item = ContainerMount<'_>> {
        items(&self.0["Mounts"]).map(ContainerMount)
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
