//! Converts the networks of a stack, and how its services are connected to them.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use skep_inventory::yaml::{Pair, Yaml};

use super::read::{MISSING, Section};
use super::{Context, Stack};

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
}

impl Network {
    /// What to create. None if it is external.
    pub fn wanted(&self) -> Option<skep_docker::Network> {
        self.spec.clone().map(skep_docker::Network::from)
    }

    /// Whether every node has this network without a swarm.
    pub fn is_of_the_node(&self) -> bool {
        OF_THE_NODE.contains(&self.name.as_str())
    }
}

impl Context<'_> {
    /// The keys of a service's networks, and the engine's specification of how the service is connected to them.
    pub(super) fn attachments(&self, service_key: &str, service: Section<'_>) -> (Vec<String>, Value) {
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
        let default = [Pair::new(DEFAULT, Yaml::map(service.node))];
        let networks =
            Some(service.entries("networks")).filter(|named| !named.is_empty()).unwrap_or(&default);
        let mut attachments = Vec::new();
        for entry in networks {
            let Some(declared) = self.declared_network(&entry.key) else {
                let help = format!("add `{}:` under `networks:` at the top", entry.key);
                service.error(entry, format!("the network `{}` is not declared", entry.key), help);
                continue;
            };
            let attachment = service.open(&entry.value, &KNOWN);
            attachment.ignore(&KNOWN[4..]);
            for key in ["ipv4_address", "ipv6_address"] {
                if let Some(node) = attachment.get(key) {
                    let help = "other services reach this one by its name";
                    service.warn(node, "a swarm chooses the addresses of its tasks", help);
                }
            }
            let name = self.known_name(&entry.key, declared);
            let mut aliases = attachment.list("aliases");
            if !OF_THE_NODE.contains(&name.as_str()) {
                aliases.push(service_key.to_owned());
            }
            let options = attachment.options("driver_opts");
            attachments.push(json!({ "Target": name, "Aliases": aliases, "DriverOpts": options }));
        }
        attachments.sort_by(|one, other| one["Target"].as_str().cmp(&other["Target"].as_str()));
        (networks.iter().map(|entry| entry.key.clone()).collect(), attachments.into())
    }

    /// The declaration of a network. The default network needs none.
    fn declared_network(&self, key: &str) -> Option<&Yaml> {
        self.declared("networks", key).or((key == DEFAULT).then_some(&MISSING))
    }

    /// The networks that the services use.
    pub(super) fn networks(&self, stack: &Stack) -> Vec<Network> {
        let used = |service: &super::Service| service.networks.clone();
        let keys: BTreeSet<String> = stack.services.iter().flat_map(used).collect();
        keys.iter().filter_map(|key| self.network(key, stack)).collect()
    }

    fn network(&self, key: &str, stack: &Stack) -> Option<Network> {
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
        let network = self.top.open(self.declared_network(key)?, &KNOWN);
        let user = || stack.services.iter().find(|service| service.networks.iter().any(|own| own == key));
        let place =
            self.declared("networks", key).map(|node| &node.place).or_else(|| Some(&user()?.place))?.clone();
        let (name, is_external) = self.name(key, network);
        if is_external {
            return Some(Network { name, spec: None });
        }
        let driver = network.text("driver").unwrap_or_else(|| "overlay".to_owned());
        if driver == "bridge" || driver == "host" {
            let help = "remove `driver`: the default, `overlay`, connects containers on all nodes";
            self.top.refuse(
                &place,
                format!("a stack cannot create a network with the driver `{driver}`"),
                help,
            );
        }
        let options = network.options("driver_opts");
        network.ignore(&["enable_ipv4"]);
        self.check_name(&name, "network", &place);
        let spec = json!({
            "Name": name,
            "CheckDuplicate": true,
            "Scope": "swarm",
            "Driver": driver,
            "Options": options,
            "Internal": network.boolean("internal").unwrap_or_default(),
            "Attachable": network.boolean("attachable").unwrap_or_default(),
            "EnableIPv6": network.boolean("enable_ipv6").unwrap_or_default(),
            "Labels": self.labels(network),
            "IPAM": address_pools(network),
        });
        Some(Network { name, spec: Some(spec) })
    }
}

fn address_pools(network: Section<'_>) -> Value {
    let Some(pools) = network.section("ipam", &["driver", "config", "options"]) else { return Value::Null };
    pools.ignore(&["options"]);
    let mut config = Vec::new();
    for pool in pools.sections("config", &["subnet", "gateway", "ip_range", "aux_addresses"]) {
        pool.ignore(&["aux_addresses"]);
        if pool.text("subnet").is_none_or(|subnet| subnet.parse::<ipnet::IpNet>().is_err()) {
            network.refuse(
                pool.node.nearest("subnet"),
                "this is not a subnet",
                "write `subnet: 10.20.0.0/24`",
            );
        }
        config.push(json!({
            "Subnet": pool.text("subnet"),
            "Gateway": pool.text("gateway"),
            "IPRange": pool.text("ip_range"),
        }));
    }
    json!({ "Driver": pools.text("driver").unwrap_or_else(|| "default".to_owned()), "Config": config })
}
