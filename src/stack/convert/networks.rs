//! Converts the networks of a stack, and how its services are connected to them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::read::{Problems, Section};
use super::{Context, Stack, check_name, entries, external};
use crate::stack::source::Problem;
use crate::stack::tree::{Node, Place};

/// The network of services that do not name one.
const DEFAULT: &str = "default";

/// Networks that every node has without a swarm.
const OF_THE_NODE: [&str; 4] = ["bridge", "default", "host", "none"];

/// A network that services of a stack use.
#[derive(Debug, Clone)]
pub struct Network {
    /// Its name in the swarm.
    pub name: String,
    /// The specification to create it. None if it is external and must exist already.
    pub spec: Option<Value>,
    /// Its place in the file. If it is not declared, the place of the first service that uses it.
    pub place: Place,
}

impl Network {
    /// Whether every node has this network without a swarm.
    pub fn is_of_the_node(&self) -> bool {
        OF_THE_NODE.contains(&self.name.as_str())
    }
}

impl Context<'_> {
    /// The keys of a service's networks, and the engine's specification of how the service is connected to them.
    pub(super) fn attachments(
        &self,
        service_key: &str,
        service: Section<'_>,
        problems: &mut Problems,
    ) -> (Vec<String>, Value) {
        const KNOWN: [&str; 9] = [
            "aliases",
            "driver_opts",
            "ipv4_address",
            "ipv6_address",
            "priority",
            "gw_priority",
            "link_local_ips",
            "mac_address",
            "interface_name",
        ];
        let default = Node::map(&service.node.place);
        let mut named = default.clone();
        named.set(DEFAULT, default);
        let networks =
            service.get("networks").map(|node| entries(node, problems)).filter(|entries| !entries.is_empty());
        let networks = networks.unwrap_or(named.entries());
        let mut attachments: Vec<(String, Value)> = Vec::new();
        for entry in networks {
            let declared = self.declared("networks", &entry.key);
            let is_declared =
                self.top.get("networks").is_some_and(|networks| networks.get(&entry.key).is_some());
            if !is_declared && entry.key != DEFAULT {
                let help = format!("add `{}:` under `networks:` at the top", entry.key);
                let message = format!("the network `{}` is not declared", entry.key);
                problems.push(Problem::error(&entry.place, message, help));
                continue;
            }
            let attachment = Section::new(&entry.value, &KNOWN, problems);
            attachment.ignore(&KNOWN[4..], problems);
            for key in ["ipv4_address", "ipv6_address"] {
                if let Some(node) = attachment.get(key) {
                    let help = "other services reach this one by its name";
                    problems.push(Problem::warning(
                        &node.place,
                        "a swarm chooses the addresses of its tasks",
                        help,
                    ));
                }
            }
            let name = self.network_name(&entry.key, declared, problems);
            let mut aliases = attachment.list("aliases", problems);
            if !OF_THE_NODE.contains(&name.as_str()) {
                aliases.push(service_key.to_owned());
            }
            let options = attachment.options("driver_opts", problems);
            attachments
                .push((name.clone(), json!({ "Target": name, "Aliases": aliases, "DriverOpts": options })));
        }
        attachments.sort_by(|(one, _), (other, _)| one.cmp(other));
        let keys = networks.iter().map(|entry| entry.key.clone()).collect();
        (keys, attachments.into_iter().map(|(_, attachment)| attachment).collect())
    }

    fn network_name(&self, key: &str, declared: Option<&Node>, problems: &mut Problems) -> String {
        let Some(node) = declared else { return self.scope(key) };
        let network = Section { node };
        let named = network.text("name", problems);
        match external(network, problems) {
            Some(name) => named.or(name).unwrap_or_else(|| key.to_owned()),
            None => named.unwrap_or_else(|| self.scope(key)),
        }
    }

    /// The networks that the services use.
    pub(super) fn networks(&self, stack: &Stack, problems: &mut Problems) -> Vec<Network> {
        let used = |service: &super::Service| service.networks.clone();
        let keys: BTreeSet<String> = stack.services.iter().flat_map(used).collect();
        keys.iter().filter_map(|key| self.network(key, stack, problems)).collect()
    }

    fn network(&self, key: &str, stack: &Stack, problems: &mut Problems) -> Option<Network> {
        const KNOWN: [&str; 10] = [
            "name",
            "driver",
            "driver_opts",
            "ipam",
            "external",
            "internal",
            "attachable",
            "labels",
            "enable_ipv4",
            "enable_ipv6",
        ];
        let declared = self.declared("networks", key);
        if declared.is_none() && key != DEFAULT {
            return None;
        }
        let user =
            stack.services.iter().find(|service| service.networks.iter().any(|network| network == key));
        let place = declared.map(|node| &node.place).or(user.map(|service| &service.place)).cloned();
        let place = place.unwrap_or_default();
        let empty = Node::map(&place);
        let network = Section::new(declared.unwrap_or(&empty), &KNOWN, problems);
        let name = self.network_name(key, declared, &mut Vec::new());
        if external(network, problems).is_some() {
            return Some(Network { name, spec: None, place });
        }
        let driver = network.text("driver", problems).unwrap_or_else(|| "overlay".to_owned());
        if driver == "bridge" || driver == "host" {
            let help = "remove `driver`: the default, `overlay`, connects containers on all nodes";
            problems.push(Problem::refused(
                &place,
                format!("a stack cannot create a network with the driver `{driver}`"),
                help,
            ));
        }
        let options = network.options("driver_opts", problems);
        network.ignore(&["enable_ipv4"], problems);
        check_name(&name, "network", &place, problems);
        let spec = json!({
            "Name": name,
            "CheckDuplicate": true,
            "Scope": "swarm",
            "Driver": driver,
            "Options": options,
            "Internal": network.boolean("internal", problems).unwrap_or_default(),
            "Attachable": network.boolean("attachable", problems).unwrap_or_default(),
            "EnableIPv6": network.boolean("enable_ipv6", problems).unwrap_or_default(),
            "Labels": self.labels(network.pairs("labels", problems)),
            "IPAM": address_pools(network, problems),
        });
        Some(Network { name, spec: Some(spec), place })
    }
}

fn address_pools(network: Section<'_>, problems: &mut Problems) -> Value {
    let Some(node) = network.get("ipam") else { return Value::Null };
    let pools = Section::new(node, &["driver", "config", "options"], problems);
    pools.ignore(&["options"], problems);
    let mut config = Vec::new();
    for item in pools.items("config", problems) {
        let pool = Section::new(item, &["subnet", "gateway", "ip_range", "aux_addresses"], problems);
        pool.ignore(&["aux_addresses"], problems);
        if pool.text("subnet", problems).is_none_or(|subnet| subnet.parse::<ipnet::IpNet>().is_err()) {
            problems.push(Problem::refused(
                &item.nearest("subnet").place,
                "this is not a subnet",
                "write `subnet: 10.20.0.0/24`",
            ));
        }
        config.push(json!({
            "Subnet": pool.text("subnet", problems),
            "Gateway": pool.text("gateway", problems),
            "IPRange": pool.text("ip_range", problems),
        }));
    }
    json!({ "Driver": pools.text("driver", problems).unwrap_or_else(|| "default".to_owned()), "Config": config })
}
