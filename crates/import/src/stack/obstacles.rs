//! Why a project cannot become a stack.

use std::path::Path;

use serde_json::Value;
use skep_base::words::list;
use skep_docker::{Spec, text};
use skep_plan::cluster::Finding;
use skep_stack::plan::advice;
use skep_stack::reach::connects_to;
use skep_stack::replaces;

use super::container::Inspected;
use super::fields::Gap;
use super::ports::PrivatePort;
use super::project::{Project, plain_name};
use super::project_networks::BRIDGE;
use crate::document::scalar;

/// A rule gets the key of a service, and the container that stands for it.
pub(super) type Rule = fn(&Project<'_>, &str, Inspected<'_>) -> Option<Finding>;

const RULES: [Rule; 9] = [
    impossible_settings,
    no_way_back,
    unhealthy,
    check_needs_own_name,
    restarts_without_end,
    private_port,
    fixed_address,
    unlisted_devices,
    different_replicas,
];

impl Project<'_> {
    /// Why it cannot become a stack.
    pub fn obstacles(&self) -> Vec<Finding> {
        let mut found = self.judge(&RULES);
        found.extend(self.local_networks().into_iter().filter_map(|name| self.other_driver(name)));
        found.extend(self.harmed_neighbours());
        found
    }

    /// Why these services must not replace its containers now. The host may have changed since the import.
    pub fn harm_of_switch(&self, services: &[&Spec]) -> Vec<Finding> {
        let mut found = Vec::new();
        let mut is_switched = false;
        for container in self.all() {
            let replaces_it = |spec: &&&Spec| replaces::of(spec).any(|old| old.name == container.name());
            let Some(service) = services.iter().find(replaces_it) else { continue };
            is_switched = true;
            let mut ports = self.private_ports(container);
            ports.retain(|port| service.ports().any(|own| own.target.to_string() == port.target));
            found.extend(ports.iter().map(|port| {
                advice(
                    opens(container.name(), port),
                    format!("take that port out of the files of {}", service.name()),
                )
            }));
        }
        if is_switched {
            found.extend(self.harmed_neighbours());
        }
        found
    }

    pub(super) fn judge(&self, rules: &[Rule]) -> Vec<Finding> {
        self.each()
            .flat_map(|(key, first)| rules.iter().filter_map(move |rule| rule(self, key, first)))
            .collect()
    }

    fn other_driver(&self, network: &str) -> Option<Finding> {
        let driver = text(&self.network(network)["Driver"]);
        let help = "a swarm can use such a network only if it was made with `--scope swarm`";
        (driver != BRIDGE).then(|| advice(format!("the network {network} has the driver `{driver}`"), help))
    }
}

fn impossible_settings(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let mut help = "if it works without that, start it so, and import it again";
    let mut settings = Vec::new();
    for gap in container.gaps(&project.engine.info) {
        match gap {
            Gap::Lost(_) => {}
            Gap::Needed(setting) => settings.push(format!("`{setting}`")),
            Gap::Protective(setting) => {
                settings.push(format!("`{setting}`"));
                help =
                    "leave it as it is: without that, it may seem to work, but bypass its VPN or its sandbox";
            }
        }
    }
    (!settings.is_empty())
        .then(|| advice(format!("{key} has {}, which a swarm cannot do", list(&settings)), help))
}

pub(super) fn no_way_back(_: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let message = format!("{key} is deleted when it stops, so there would be no way back");
    (container.host()["AutoRemove"] == true)
        .then(|| advice(message, "start it without `--rm`, and import it again"))
}

fn unhealthy(_: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let is_unhealthy = container.runs() && container.container["State"]["Health"]["Status"] == "unhealthy";
    let message = format!("{key} is unhealthy, so a swarm would restart it again and again");
    is_unhealthy.then(|| advice(message, "correct its health check first"))
}

/// The host name still works, because `/etc/hosts` has it.
fn check_needs_own_name(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let check = container.health_check()?;
    let aliases = container.networks().flat_map(|(network, _)| project.aliases(key, network));
    let mut names = aliases.chain([key]).filter(|name| container.container["Config"]["Hostname"] != *name);
    let name = names.find(|name| connects_to(&check, name))?;
    Some(advice(
        format!(
            "{key} has a health check that connects to `{name}`, and a swarm resolves that name only after the check has passed"
        ),
        "write `127.0.0.1` in the check, start it so, and import it again",
    ))
}

fn restarts_without_end(_: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let help = "let it run, or stop it, and import it again";
    (container.container["State"]["Restarting"] == true)
        .then(|| advice(format!("{key} ends again and again"), help))
}

fn private_port(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let help = "if only its own project uses that port, start it without the port, and import it again; \
                open the port on all addresses only if every machine may reach it";
    Some(advice(opens(key, project.private_ports(container).first()?), help))
}

fn opens(owner: &str, PrivatePort { target, open_on }: &PrivatePort<'_>) -> String {
    format!("{owner} has its port {target} only on {open_on}, and a swarm would open it on all addresses")
}

fn fixed_address(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    // In an overlay network, the engine notes each address as if it was asked for.
    let local = container.networks().filter(|(name, _)| !project.is_usable(name));
    let mut fixed =
        local.flat_map(|(_, it)| ["IPv4Address", "IPv6Address"].map(|field| text(&it["IPAMConfig"][field])));
    let address = fixed.find(|address| !address.is_empty())?;
    Some(advice(
        format!("{key} has the address {address}, but a swarm chooses addresses"),
        "start it without one, let the others use its name, and import it again",
    ))
}

fn unlisted_devices(project: &Project<'_>, key: &str, container: Inspected<'_>) -> Option<Finding> {
    let node = &project.engine.node;
    let listed = &project.inventory.hardware(node).devices;
    let is_unlisted = |path: &&str| !listed.values().any(|own| Path::new(path).starts_with(own));
    let paths = Vec::from_iter(container.device_paths().filter(is_unlisted));
    let noun = match paths.len() {
        0 => return None,
        1 => "device",
        _ => "devices",
    };
    let entry = |path: &&str| {
        let name = plain_name(path.rsplit('/').next().unwrap_or_default()).to_lowercase().replace('_', "-");
        format!("{name}: {}", scalar(path))
    };
    let entries = Vec::from_iter(paths.iter().map(entry)).join(", ");
    Some(advice(
        format!("{key} has the {noun} {}, which the inventory does not list", list(&paths)),
        format!(
            "add `devices: {{{entries}}}` to {node} in the inventory, run `skep up`, and import it again"
        ),
    ))
}

pub(super) fn different_replicas(project: &Project<'_>, key: &str, first: Inspected<'_>) -> Option<Finding> {
    let mounts = |container: &Inspected<'_>| container.mounts(|_| Value::Null);
    let differ = project.services[key].iter().any(|one| one.runs() && mounts(one) != mounts(&first));
    let help = "scale it to one container, and import it again";
    differ.then(|| advice(format!("{key} has containers with different volumes"), help))
}
