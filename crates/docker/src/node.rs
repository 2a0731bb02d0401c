//! Members of a swarm, as managers report them.

use serde_json::{Value, json};

use crate::json::{items, text};
use crate::{Labels, NODE_LABEL};

view! {
    /// An item of `/nodes`.
    Node
}

impl<'a> Node<'a> {
    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["ID"])
    }

    /// Its hostname. Several nodes may have the same one.
    pub fn hostname(self) -> &'a str {
        text(&self.0["Description"]["Hostname"])
    }

    /// When its record was last changed. For a node that is down, that is usually when the swarm gave it up.
    #[cfg(feature = "controller")]
    pub fn updated(self) -> jiff::Timestamp {
        crate::swarm::time(&self.0["UpdatedAt"])
    }

    /// Its name in the inventory.
    pub fn inventory_name(self) -> Option<&'a str> {
        self.labels().get(NODE_LABEL)
    }

    /// Its memory in bytes. None if it has not reported that yet.
    pub fn memory(self) -> Option<u64> {
        self.0["Description"]["Resources"]["MemoryBytes"].as_u64()
    }

    /// Its name in the inventory, or else its hostname.
    pub fn name(self) -> &'a str {
        self.inventory_name().unwrap_or(self.hostname())
    }

    /// Its labels in the swarm.
    pub fn labels(self) -> Labels<'a> {
        Labels::of(self.0)
    }

    /// The labels of its engine.
    pub fn engine_labels(self) -> Labels<'a> {
        Labels(&self.engine()["Labels"])
    }

    /// Gives a node a label.
    pub fn set_label(node: &mut Value, key: &str, value: &str) {
        node["Spec"]["Labels"][key] = value.into();
    }

    /// Takes a label from a node of a list.
    pub fn remove_label(node: &mut Value, key: &str) {
        node["Spec"]["Labels"].as_object_mut().map(|labels| labels.remove(key));
    }

    /// Sets the role of a node of a list.
    pub fn set_role(node: &mut Value, role: &str) {
        node["Spec"]["Role"] = role.into();
    }

    /// Sets the availability of a node of a list.
    pub fn set_availability(node: &mut Value, availability: &str) {
        node["Spec"]["Availability"] = availability.into();
    }

    /// The item of a node that is going to join, and has the platform of this one.
    pub fn newcomer(self, name: &str, role: &str) -> Value {
        serde_json::json!({
            "ID": name,
            "Spec": {"Role": role, "Availability": "active", "Labels": {NODE_LABEL: name}},
            "Status": {"State": "ready"},
            "Description": {"Hostname": name, "Platform": self.platform().0},
        })
    }

    /// `manager` or `worker`, as specified.
    pub fn role(self) -> &'a str {
        text(&self.0["Spec"]["Role"])
    }

    /// Whether it is specified as a manager.
    pub fn is_manager(self) -> bool {
        self.role() == "manager"
    }

    /// `active`, `pause` or `drain`.
    pub fn availability(self) -> &'a str {
        text(&self.0["Spec"]["Availability"])
    }

    /// Whether its tasks have to move away.
    pub fn is_drained(self) -> bool {
        self.availability() == "drain"
    }

    /// Whether its tasks stay as they are.
    pub fn is_paused(self) -> bool {
        self.availability() == "pause"
    }

    /// `ready`, `down`, `unknown` or `disconnected`.
    pub fn state(self) -> &'a str {
        text(&self.0["Status"]["State"])
    }

    /// Whether the managers have given it up. After an election, nodes are `unknown` for a moment and keep running.
    pub fn is_down(self) -> bool {
        self.state() == "down"
    }

    /// Whether it gets new tasks.
    pub fn takes_tasks(self) -> bool {
        self.availability() == "active" && !self.is_down()
    }

    /// Its IP address as the managers see it. Managers sometimes report `0.0.0.0` as their own.
    pub fn address(self) -> &'a str {
        text(&self.0["Status"]["Addr"])
    }

    /// The address and the port of a manager. Empty for a worker.
    pub fn manager_address(self) -> &'a str {
        text(&self.0["ManagerStatus"]["Addr"])
    }

    /// Whether it leads the swarm.
    pub fn is_leader(self) -> bool {
        self.0["ManagerStatus"]["Leader"] == true
    }

    /// `reachable`, `unreachable` or `unknown`. None for a worker.
    pub fn reachability(self) -> Option<&'a str> {
        self.0["ManagerStatus"].is_object().then(|| text(&self.0["ManagerStatus"]["Reachability"]))
    }

    /// Its architecture and system.
    pub fn platform(self) -> Platform<'a> {
        Platform(&self.0["Description"]["Platform"])
    }

    /// The version of its engine.
    pub fn engine_version(self) -> &'a str {
        text(&self.engine()["EngineVersion"])
    }

    /// The names of its volume plugins.
    pub fn volume_plugins(self) -> Vec<&'a str> {
        self.plugins("Volume")
    }

    /// The names of its log drivers.
    pub fn log_drivers(self) -> Vec<&'a str> {
        self.plugins("Log")
    }

    /// The root that has signed its certificate, to compare with [`ClusterInfo::root`](crate::ClusterInfo::root).
    pub fn root(self) -> &'a Value {
        &self.0["Description"]["TLSInfo"]
    }

    fn plugins(self, kind: &str) -> Vec<&'a str> {
        let plugins = items(&self.engine()["Plugins"]).filter(|plugin| plugin["Type"] == kind);
        plugins.filter_map(|plugin| plugin["Name"].as_str()).collect()
    }

    fn engine(self) -> &'a Value {
        &self.0["Description"]["Engine"]
    }
}

view! {
    /// The platform of a node, or one of an image.
    Platform
}

impl<'a> Platform<'a> {
    /// A registry's platform in the form that Docker's own command sends. The architecture of 32-bit ARM is left empty,
    /// because engines cannot distinguish its variants.
    pub fn of_registry(platform: &Value) -> Value {
        let architecture = text(&platform["architecture"]);
        let architecture = if architecture.eq_ignore_ascii_case("arm") { "" } else { architecture };
        json!({ "Architecture": architecture, "OS": platform["os"] })
    }

    /// Nodes report `uname -m`; images have `amd64` or `arm64`.
    pub fn architecture(self) -> &'a str {
        text(&self.0["Architecture"])
    }

    /// The operating system.
    pub fn os(self) -> &'a str {
        text(&self.0["OS"])
    }

    /// Whether a node can run this platform of an image. An empty part fits all.
    pub fn fits(self, node: Platform<'_>) -> bool {
        let plain = |text: &str| match text.to_ascii_lowercase().as_str() {
            "amd64" => "x86_64".to_owned(),
            "arm64" => "aarch64".to_owned(),
            other => other.to_owned(),
        };
        let fits = |wanted: &str, has| wanted.is_empty() || plain(wanted) == plain(has);
        fits(self.architecture(), node.architecture()) && fits(self.os(), node.os())
    }
}
