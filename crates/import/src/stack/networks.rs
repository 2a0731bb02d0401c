//! Writes how a service is connected to networks, and declares them.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_docker::{Labelled, Network, text};

use super::Writer;
use super::values::{items, same, unless, words};
use crate::document::Part;

/// The network of services that do not name one.
pub(super) const DEFAULT: &str = "default";

/// The option that the swarm gives to each overlay network.
const VXLAN_ID: &str = "com.docker.network.driver.overlay.vxlanid_list";

impl Writer<'_> {
    pub(super) fn attachments(&mut self, service: &str, list: &Value) -> Part {
        let attachment = |one: &Value| {
            let aliases =
                Part::list(words(&one["Aliases"]).filter(|alias| *alias != service).map(Part::text));
            let options = self.variables.mapping(service, &one["DriverOpts"]);
            (self.network(text(&one["Target"])), Part::map([("aliases", aliases), ("driver_opts", options)]))
        };
        written(items(list).map(attachment).collect())
    }

    /// Declares a network, and returns its key.
    fn network(&mut self, name: &str) -> String {
        let is_own = |network: &&Network| network.name() == name && network.stack() == Some(self.stack);
        let Some(network) = self.swarm.networks.iter().find(is_own).map(Network::json) else {
            return self.networks.external(name);
        };
        let owner = self.own_key(name).unwrap_or(name);
        let settings = vec![
            ("driver", unless(&network["Driver"], "overlay")),
            ("driver_opts", self.variables.mapping_without(owner, &network["Options"], &[VXLAN_ID])),
            ("attachable", unless(&network["Attachable"], false)),
            ("internal", unless(&network["Internal"], false)),
            ("enable_ipv6", unless(&network["EnableIPv6"], false)),
            ("ipam", Part::map([("config", Part::list(items(&network["IPAM"]["Config"]).map(pool)))])),
            ("labels", self.variables.mapping(owner, &network["Labels"])),
        ];
        self.networks.own(name, |_| settings.clone())
    }
}

/// The key `networks` of a service in its shortest form, from the settings of each network.
pub(super) fn written(all: BTreeMap<String, Part>) -> Part {
    if all.values().any(Part::is_present) {
        Part::map(all.into_iter().map(|(key, settings)| (key, settings.or_null())))
    } else if all.keys().eq([DEFAULT]) {
        Part::Absent
    } else {
        Part::list(all.keys().map(|key| Part::text(key)))
    }
}

/// Engines do not store who chose a subnet. By default, a swarm takes its first 256 from 10.0.0.0/16.
fn pool(pool: &Value) -> Part {
    let subnet = text(&pool["Subnet"]);
    if subnet.starts_with("10.0.") && subnet.ends_with("/24") {
        return Part::Absent;
    }
    Part::map([("subnet", same(&pool["Subnet"])), ("ip_range", unless(&pool["IPRange"], ""))])
}
