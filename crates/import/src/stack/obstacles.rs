//! What a swarm cannot do for a project, and what its services would lack.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use skep_base::words::{count, list, typed_word};
use skep_docker::{is_anonymous, text};
use skep_plan::cluster::Finding;
use skep_stack::plan::advice;

use super::container::Inspected;
use super::project::{Project, plain_name};
use super::project_networks::BRIDGE;
use super::values::{items, pairs, words};

/// Where programs keep files that they do not miss.
const SCRATCH: [&str; 8] =
    ["/dev", "/run", "/tmp", "/var/cache", "/var/lock", "/var/log", "/var/run", "/var/tmp"];

/// The kind of change for a file that is deleted.
const DELETED: u8 = 2;

/// A key of a compose file, and whether the settings of a container have it.
type Setting = (&'static str, fn(&Value) -> bool);

/// What services cannot have, and containers rarely have without need.
const NEEDED: [Setting; 12] = [
    ("privileged", |host| host["Privileged"] == true),
    ("network_mode: service:", |host| text(&host["NetworkMode"]).starts_with("container:")),
    ("network_mode: none", |host| host["NetworkMode"] == "none"),
    ("pid", |host| is_set(&host["PidMode"])),
    ("ipc", |host| host["IpcMode"] == "host" || text(&host["IpcMode"]).starts_with("container:")),
    ("uts", |host| is_set(&host["UTSMode"])),
    ("userns_mode", |host| is_set(&host["UsernsMode"])),
    ("gpus", |host| is_set(&host["DeviceRequests"])),
    ("device_cgroup_rules", |host| is_set(&host["DeviceCgroupRules"])),
    ("--link", |host| is_set(&host["Links"]) && ["default", BRIDGE].contains(&text(&host["NetworkMode"]))),
    ("--publish-all", |host| host["PublishAllPorts"] == true),
    ("tmpfs with exec", |host| {
        pairs(&host["Tmpfs"]).any(|(_, options)| options.split(',').any(|one| one == "exec"))
    }),
];

/// What services cannot have, and run without.
const LOST: [Setting; 5] = [
    ("cpuset", |host| is_set(&host["CpusetCpus"])),
    ("cpu_shares", |host| is_set(&host["CpuShares"])),
    ("blkio_config", |host| is_set(&host["BlkioWeight"])),
    ("cgroup_parent", |host| is_set(&host["CgroupParent"])),
    ("a profile of AppArmor", |host| {
        words(&host["SecurityOpt"]).any(|it| it.starts_with("apparmor") && !it.ends_with("unconfined"))
    }),
];

fn is_set(value: &Value) -> bool {
    !(value.is_null() || *value == "" || *value == 0 || value.as_array().is_some_and(Vec::is_empty))
}

fn settings_of(table: &[Setting], container: Inspected<'_>) -> Vec<String> {
    table.iter().filter(|(_, has)| has(container.host())).map(|(key, _)| format!("`{key}`")).collect()
}

impl Project<'_> {
    /// Why it cannot become a stack.
    pub fn obstacles(&self) -> Vec<Finding> {
        let own = self.each().flat_map(|(key, first)| {
            let of_one = self.of_container(first).into_iter().chain(self.of_replicas(key));
            of_one.map(move |(what, help)| advice(format!("{key} {what}"), help))
        });
        let networks =
            BTreeSet::from_iter(self.each().flat_map(|(_, first)| first.networks()).map(|(name, _)| name));
        own.chain(networks.into_iter().filter_map(|name| self.of_network(name))).collect()
    }

    fn of_container(&self, container: Inspected<'_>) -> Vec<(String, String)> {
        let (host, node) = (container.host(), &self.engine.node);
        let (mut found, mut needed) = (Vec::new(), settings_of(&NEEDED, container));
        let mut add = |what: String, help: &str| found.push((what, help.to_owned()));
        needed.extend(
            (is_set(&host["Runtime"]) && host["Runtime"] != self.engine.info["DefaultRuntime"])
                .then(|| "`runtime`".to_owned()),
        );
        if !needed.is_empty() {
            add(
                format!("has {}, which a swarm cannot do", list(&needed)),
                "if it works without that, start it so, and import it again",
            );
        }
        if host["AutoRemove"] == true {
            add(
                "is deleted when it stops, so there would be no way back".to_owned(),
                "start it without `--rm`, and import it again",
            );
        }
        if container.runs() && container.container["State"]["Health"]["Status"] == "unhealthy" {
            add(
                "is unhealthy, so a swarm would restart it again and again".to_owned(),
                "correct its health check first",
            );
        }
        if container.container["State"]["Restarting"] == true {
            add("ends again and again".to_owned(), "let it run, or stop it, and import it again");
        }
        let bindings =
            host["PortBindings"].as_object().into_iter().flat_map(|all| all.values()).flat_map(items);
        if let Some(one) =
            bindings.into_iter().find(|one| !["", "0.0.0.0", "::"].contains(&text(&one["HostIp"])))
        {
            add(
                format!(
                    "has a port only on {}, and a swarm would open it on all addresses",
                    text(&one["HostIp"])
                ),
                "start it without that port, or with the port on all addresses, and import it again",
            );
        }
        // In an overlay network, the engine notes each address as if it was asked for.
        let fixed = container
            .networks()
            .filter(|(name, _)| !self.is_usable(name))
            .flat_map(|(_, it)| ["IPv4Address", "IPv6Address"].map(|key| text(&it["IPAMConfig"][key])));
        if let Some(address) = fixed.into_iter().find(|address| !address.is_empty()) {
            add(
                format!("has the address {address}, but a swarm chooses addresses"),
                "start it without one, let the others use its name, and import it again",
            );
        }
        let listed = &self.inventory.hardware(node).devices;
        for path in container
            .device_paths()
            .filter(|path| !listed.values().any(|own| Path::new(path).starts_with(own)))
        {
            let name =
                plain_name(path.rsplit('/').next().unwrap_or_default()).to_lowercase().replace('_', "-");
            let help = format!(
                "add `devices: {{{name}: {}}}` to {node} in the inventory, run `skep up`, and import it again",
                crate::document::scalar(path)
            );
            add(format!("has the device {path}, which the inventory does not list"), &help);
        }
        found
    }

    fn of_replicas(&self, service: &str) -> Option<(String, String)> {
        let running = self.services[service].iter().filter(|one| one.runs());
        let mounts = Vec::from_iter(running.map(|one| one.mounts(|_| Value::Null)));
        let help = "scale it to one container, and import it again";
        mounts
            .iter()
            .any(|own| *own != mounts[0])
            .then(|| ("has containers with different volumes".to_owned(), help.to_owned()))
    }

    fn of_network(&self, name: &str) -> Option<Finding> {
        let driver = text(&self.network(name)["Driver"]);
        if self.is_usable(name) || [BRIDGE, "none"].contains(&name) {
            return None;
        }
        if driver != BRIDGE {
            let help = "a swarm can use such a network only if it was made with `--scope swarm`";
            return Some(advice(format!("the network {name} has the driver `{driver}`"), help));
        }
        let is_other =
            |one: &Inspected<'_>| one.runs() && self.container_names().all(|own| own != one.name());
        let others =
            self.engine.inspected().filter(is_other).filter(|one| one.networks().any(|(own, _)| own == name));
        let others = Vec::from_iter(others.map(Inspected::name));
        let help = format!(
            "on a manager, run `docker network create -d overlay --attachable {}`; start all these containers in that network \
             instead, and import it again",
            typed_word(&format!("{name}-overlay"))
        );
        (!others.is_empty()).then(|| {
            advice(
                format!("it shares the network {name} with {}, which services cannot join", list(&others)),
                help,
            )
        })
    }

    /// What a container has written outside its volumes. The list of changes also has the folders above them, and mount points.
    fn own_files(&self, container: Inspected<'_>) -> Vec<&str> {
        let changes = self.engine.changes.get(container.name()).into_iter().flat_map(items);
        let paths = BTreeSet::from_iter(changes.clone().map(|it| Path::new(text(&it["Path"]))));
        let parents = BTreeSet::from_iter(paths.iter().filter_map(|path| path.parent()));
        let mounts = container.mounts(|_| Value::Null);
        let is_own = |path: &Path| {
            let mut others = SCRATCH.into_iter().chain(mounts.iter().map(|mount| text(&mount["Target"])));
            !parents.contains(path)
                && !path.ends_with("docker-init")
                && !others.any(|other| path.starts_with(other))
        };
        changes
            .filter(|it| it["Kind"] != DELETED)
            .map(|it| text(&it["Path"]))
            .filter(|path| is_own(Path::new(path)))
            .collect()
    }

    pub(super) fn warnings(&self) -> Vec<Finding> {
        let mut found = Vec::new();
        for (key, first) in self.each() {
            let (name, lost) = (first.name(), settings_of(&LOST, first));
            if !first.runs() {
                found.push(advice(
                    format!("{key} does not run now, so it has `replicas: 0`"),
                    "if it should run, write `replicas: 1`",
                ));
            }
            if !lost.is_empty() {
                found.push(advice(format!("{key} loses {}", list(&lost)), "a swarm has no such setting"));
            }
            let files = self.own_files(first);
            if !files.is_empty() {
                let message = format!(
                    "{name} has {} outside its volumes, such as {}, and the service starts without them",
                    count(files.len(), "file"),
                    list(&files[..files.len().min(3)])
                );
                let help = format!(
                    "if they matter, copy them to a volume first; on {}, `docker diff {name}` lists them",
                    self.engine.node
                );
                found.push(advice(message, help));
            }
            for mount in items(&first.container["Mounts"]).filter(|mount| is_anonymous(text(&mount["Name"])))
            {
                let message = format!(
                    "{key} keeps its anonymous volume at {}, which skep neither backs up nor moves",
                    text(&mount["Destination"])
                );
                found.push(advice(message, "if these files matter, copy them to a volume with a name"));
            }
        }
        found
    }
}
