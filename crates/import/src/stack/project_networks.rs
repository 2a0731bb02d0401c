//! Gives a project overlay networks in the place of its bridges, with the names by which its containers reach each other.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_docker::{COMPOSE_PROJECT, Labels, text};

use super::container::Inspected;
use super::keys::external;
use super::networks::{DEFAULT, written};
use super::project::{Project, plain_name};
use super::values::{entries, unless, words};
use crate::document::Part;

/// The network of containers that name none. It has no names.
pub(super) const BRIDGE: &str = "bridge";

/// The label that names the network in which Traefik reaches a container.
pub(super) const TRAEFIK_NETWORK: &str = "traefik.docker.network";

/// The key of a network in the compose file, by its name on the node.
type KeyOf<'k> = &'k dyn Fn(&str) -> String;

impl<'a> Inspected<'a> {
    pub(super) fn networks(self) -> impl Iterator<Item = (&'a str, &'a Value)> {
        entries(&self.container["NetworkSettings"]["Networks"])
    }
}

impl<'a> Project<'a> {
    pub(super) fn network(&self, name: &str) -> &'a Value {
        self.engine.networks.iter().find(|network| network["Name"] == name).unwrap_or(&Value::Null)
    }

    /// Whether services can join the network as it is.
    pub(super) fn is_usable(&self, name: &str) -> bool {
        name == "host" || self.network(name)["Scope"] == "swarm"
    }

    pub(super) fn network_key(&self, name: &str) -> String {
        let labels = Labels::of(self.network(name));
        match labels
            .get("com.docker.compose.network")
            .filter(|_| labels.get(COMPOSE_PROJECT) == Some(self.name))
        {
            _ if name == BRIDGE => DEFAULT.to_owned(),
            key => plain_name(key.unwrap_or(name)),
        }
    }

    pub(super) fn attachments(&self, service: &str, key_of: KeyOf<'_>) -> Part {
        let one = |(network, _): (&str, _)| {
            let aliases = Part::list(self.aliases(service, network).iter().map(|name| Part::text(name)));
            (key_of(network), Part::map([("aliases", aliases)]))
        };
        written(self.services[service][0].networks().map(one).collect())
    }

    /// The names of a service's containers in a network, besides that of the service.
    pub(super) fn aliases(&self, service: &str, network: &str) -> BTreeSet<&'a str> {
        let endpoint = |one: Inspected<'a>| &one.container["NetworkSettings"]["Networks"][network];
        let mut names = BTreeSet::new();
        for one in self.services[service].iter().filter(|_| ![BRIDGE, "host"].contains(&network)) {
            let links = self
                .all()
                .flat_map(|other| words(&endpoint(other)["Links"]))
                .filter_map(|link| link.split_once(':'));
            names.extend(links.filter(|(to, _)| *to == one.name()).map(|(_, alias)| alias));
            let own = [one.name(), text(&one.container["Config"]["Hostname"])]
                .into_iter()
                .chain(words(&endpoint(*one)["Aliases"]));
            names.extend(
                own.filter(|name| !(name.len() == 12 && text(&one.container["Id"]).starts_with(name))),
            );
        }
        &names - &BTreeSet::from_iter(names.iter().copied().filter(|name| [service, ""].contains(name)))
    }

    /// The networks of its containers that a swarm cannot use, without the engine's own.
    pub(super) fn local_networks(&self) -> BTreeSet<&'a str> {
        let names = self.each().flat_map(|(_, first)| first.networks()).map(|(name, _)| name);
        names.filter(|name| !self.is_usable(name) && ![BRIDGE, "none"].contains(name)).collect()
    }

    /// The new value of [`TRAEFIK_NETWORK`]. None if the label stays as it is.
    pub(super) fn network_for_traefik(
        &self,
        stack: &str,
        container: Inspected<'_>,
        key_of: KeyOf<'_>,
    ) -> Option<String> {
        let name = container.label(TRAEFIK_NETWORK)?;
        self.local_networks().contains(name).then(|| overlay_name(stack, &key_of(name)))
    }

    pub(super) fn declarations(&self, stack: &str, key_of: KeyOf<'_>) -> BTreeMap<String, Part> {
        let names = self.each().flat_map(|(_, first)| first.networks()).map(|(name, _)| name);
        let declaration = |name: &str| {
            let key = key_of(name);
            if self.is_usable(name) {
                return (key.clone(), external(&key, name));
            }
            let name_of_overlay = Part::text(&overlay_name(stack, &key));
            let internal = unless(&self.network(name)["Internal"], false);
            (key, Part::map([("name", name_of_overlay), ("internal", internal)]))
        };
        names.filter(|name| *name != BRIDGE).map(declaration).collect()
    }
}

/// A bridge stays for the old containers, so the overlay network needs another name.
fn overlay_name(stack: &str, key: &str) -> String {
    format!("{stack}_{key}_overlay")
}
