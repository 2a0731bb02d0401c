//! What the services of a project would lack, or do in another way than its containers.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use skep_base::words::{count, list};
use skep_docker::{is_anonymous, text};
use skep_plan::cluster::Finding;
use skep_stack::plan::advice;

use super::container::Inspected;
use super::fields::Gap;
use super::obstacles::Rule;
use super::ports::DEFAULT_ADDRESS;
use super::project::Project;
use super::values::{items, pairs, words};

/// Where programs keep files that they do not miss.
const SCRATCH: [&str; 8] =
    ["/dev", "/run", "/tmp", "/var/cache", "/var/lock", "/var/log", "/var/run", "/var/tmp"];

/// The kind of change for a file that is deleted.
const DELETED: u8 = 2;

/// The folders of a host that a reboot may empty.
const TEMPORARY: [&str; 4] = ["/dev/shm/", "/run/", "/tmp/", "/var/run/"];

/// What the system makes in them at each boot, besides sockets.
const OF_THE_SYSTEM: [&str; 8] = ["", ".X11-unix", "containerd", "dbus", "docker", "log", "systemd", "udev"];

const RULES: [Rule; 7] = [
    stopped,
    gains_restarts,
    lost_settings,
    names_old_network,
    temporary_binds,
    files_in_container,
    anonymous_volumes,
];

impl Project<'_> {
    pub(super) fn warnings(&self, stack: &str) -> Vec<Finding> {
        let mut found = Vec::from_iter(self.new_names(stack));
        found.extend(self.local_networks().into_iter().filter_map(|name| self.lost_of_network(name)));
        found.extend(self.judge(&RULES));
        found
    }

    /// Compose copies a secret from `environment:` into its container. Only the project's own files say where it is from.
    pub(super) fn copied_secrets(&self) -> Vec<Finding> {
        self.judge(&[|project, key, container| {
            let mut secrets = project.own_files(container);
            secrets.retain(|path| path.starts_with("/run/secrets/"));
            let message = format!("{key} loses {}", list(&secrets));
            (!secrets.is_empty()).then(|| advice(message, "add them to its `secrets`"))
        }])
    }

    fn new_names(&self, stack: &str) -> Option<Finding> {
        let (key, first) = self.each().next()?;
        Some(advice(
            format!(
                "tasks have other names than containers, so a script with `docker exec {}` fails after the switch",
                first.name()
            ),
            format!("check your backup jobs; `$(docker ps -qf name=^{stack}_{key}[.])` finds the task"),
        ))
    }

    fn lost_of_network(&self, name: &str) -> Option<Finding> {
        let network = self.network(name);
        let mut lost = Vec::new();
        for pool in items(&network["IPAM"]["Config"]).filter(|pool| self.is_chosen(pool)) {
            lost.push(format!("its subnet {}", text(&pool["Subnet"])));
        }
        if network["EnableIPv6"] == true {
            lost.push("IPv6".to_owned());
        }
        for (option, value) in pairs(&network["Options"]) {
            if option != DEFAULT_ADDRESS && !option.starts_with("com.docker.network.enable_") {
                lost.push(format!("`{option}={value}`"));
            }
        }
        let message = format!("the network {name} becomes an overlay network without {}", list(&lost));
        let help =
            "if a program depends on that, such as on a list of trusted addresses, change its settings first";
        (!lost.is_empty()).then(|| advice(message, help))
    }

    /// Engines do not store who chose a subnet. Their own ones have a gateway, and the size of their default pools.
    fn is_chosen(&self, pool: &Value) -> bool {
        let subnet = text(&pool["Subnet"]);
        let usual = [("172.", "/16"), ("192.168.", "/20")];
        let is_usual = usual.iter().any(|(start, size)| subnet.starts_with(start) && subnet.ends_with(size));
        let has_own_pools = self.engine.info["DefaultAddressPools"].is_array();
        text(&pool["Gateway"]).is_empty() || !(is_usual || has_own_pools)
    }

    /// What a container has written outside its volumes. The list of changes also has the folders above them, and mount points.
    fn own_files(&self, container: Inspected<'_>) -> Vec<&str> {
        let changes = self.engine.changes.get(container.name()).into_iter().flat_map(items);
        let paths = BTreeSet::from_iter(changes.clone().map(|it| Path::new(text(&it["Path"]))));
        let parents = BTreeSet::from_iter(paths.iter().filter_map(|path| path.parent()));
        let mounts = container.mounts(|_| Value::Null);
        let is_own = |path: &Path| {
            let mut targets = mounts.iter().map(|mount| text(&mount["Target"]));
            !parents.contains(path)
                && !path.ends_with("docker-init")
                && !targets.any(|target| path.starts_with(target))
        };
        changes
            .filter(|it| it["Kind"] != DELETED)
            .map(|it| text(&it["Path"]))
            .filter(|path| is_own(Path::new(path)))
            .collect()
    }
}

fn stopped(_: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let message = format!("{key} does not run now, so it has `replicas: 0`");
    (!container.runs()).then(|| advice(message, "if it should run, write `replicas: 1`"))
}

fn gains_restarts(_: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let message = format!(
        "{key} has no restart policy; its service restarts whenever it ends, so that it survives a drain"
    );
    let help = "if it must run only once, write `mode: replicated-job` under `deploy`";
    (container.runs() && container.restart_policy() == "no").then(|| advice(message, help))
}

fn lost_settings(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let if_lost = |gap| if let Gap::Lost(setting) = gap { Some(format!("`{setting}`")) } else { None };
    let lost = Vec::from_iter(container.gaps(&project.engine.info).into_iter().filter_map(if_lost));
    let help = "if it needs that, take the stack out of the inventory again, and it keeps running as it is";
    (!lost.is_empty()).then(|| advice(format!("{key} loses {}", list(&lost)), help))
}

/// Such as `--providers.docker.network=web` of Traefik.
fn names_old_network(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let config = &container.container["Config"];
    let mut settings = words(&config["Cmd"]).chain(words(&config["Env"])).filter_map(|it| it.split_once('='));
    let networks = project.local_networks();
    let (name, network) =
        settings.find(|(name, value)| name.to_lowercase().contains("network") && networks.contains(value))?;
    Some(advice(
        format!("{key} has `{name}={network}`, but that network gets another name"),
        "before the switch, write the name there that ends in `_overlay`; the plan shows it",
    ))
}

fn temporary_binds(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let is_temporary = |path: &&str| {
        let below = TEMPORARY.iter().find_map(|folder| path.strip_prefix(folder)?.split('/').next());
        below.is_some_and(|name| !OF_THE_SYSTEM.contains(&name)) && !path.ends_with(".sock")
    };
    let binds = items(&container.container["Mounts"]).filter(|mount| mount["Type"] == "bind");
    let paths = Vec::from_iter(binds.map(|mount| text(&mount["Source"])).filter(is_temporary));
    let help = format!(
        "mount a tmpfs instead; or let {} make each folder at boot, with a line such as `d {}` in /etc/tmpfiles.d/binds.conf",
        project.engine.node,
        paths.first()?
    );
    Some(advice(
        format!("{key} binds {}, which a reboot may remove, and a task does not create", list(&paths)),
        help,
    ))
}

pub(super) fn files_in_container(
    project: &Project<'_>,
    _: &str,
    container: Inspected<'_>,
) -> Option<Finding> {
    let mut files = project.own_files(container);
    files.retain(|path| !SCRATCH.iter().any(|folder| Path::new(path).starts_with(folder)));
    if files.is_empty() {
        return None;
    }
    let name = container.name();
    let message = format!(
        "{name} has {} outside its volumes, such as {}, and the service starts without them",
        count(files.len(), "file"),
        list(&files[..files.len().min(3)])
    );
    let node = &project.engine.node;
    Some(advice(
        message,
        format!("if they matter, copy them to a volume first; on {node}, `docker diff {name}` lists them"),
    ))
}

fn anonymous_volumes(_: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let anonymous = items(&container.container["Mounts"]).filter(|mount| is_anonymous(text(&mount["Name"])));
    let paths = Vec::from_iter(anonymous.map(|mount| text(&mount["Destination"])));
    let message = format!(
        "{key} keeps {} at {}, which skep neither backs up nor moves",
        count(paths.len(), "anonymous volume"),
        list(&paths)
    );
    (!paths.is_empty()).then(|| advice(message, "if these files matter, copy them to a volume with a name"))
}
