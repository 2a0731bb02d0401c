//! What the status says about a project besides its health.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use skep_docker::{Labels, Port, SwarmSnapshot, items, text};
use skep_plan::cluster::ClusterView;

use crate::addresses;
use crate::compose::document::unescaped;
use crate::compose::{Note, ProjectHealth, ProjectService};

/// The help if systemd-resolved has the port of a name server.
pub const RESOLVED: &str = crate::hosts::RESOLVED;

/// Where people reach a service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entrances {
    ports: Vec<PublishedPort>,
    /// The addresses in Traefik's labels.
    routes: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PublishedPort {
    address: Option<IpAddr>,
    number: u64,
    target: u64,
    protocol: String,
}

impl Entrances {
    pub(crate) fn of(service: ProjectService<'_>) -> Self {
        let ports = items(&service.json["ports"]).filter_map(|port| {
            Some(PublishedPort {
                address: text(&port["host_ip"])
                    .parse()
                    .ok()
                    .filter(|address: &IpAddr| !address.is_unspecified()),
                number: unescaped(&port["published"]).parse().ok()?,
                target: port["target"].as_u64()?,
                protocol: text(&port["protocol"]).to_owned(),
            })
        });
        // A range of ports must not fill the status.
        let ports = ports.take(20).collect();
        Self { ports, routes: addresses::routes(Labels(&service.json["labels"])) }
    }
}

/// The addresses of those of these services that run, by their names.
pub fn addresses(
    view: &ClusterView<'_>,
    swarm: &SwarmSnapshot,
    services: &[ProjectHealth],
) -> BTreeMap<String, Vec<String>> {
    let of_service = |ProjectHealth { key, node, health, .. }: &ProjectHealth| {
        let notes = Note::on_host(view.hosts.get(node)?);
        let note = notes.iter().find(|note| Some(&note.name) == health.stack.as_ref())?;
        let Entrances { ports, routes } = &note.services.get(key)?.entrances;
        let of_node =
            addresses::of_node(swarm.members.iter().find(|it| it.name() == node.0 && !it.is_down())?)?;
        let at = |PublishedPort { address, number, target, protocol }: &PublishedPort| {
            addresses::at(
                address.unwrap_or(of_node),
                Port { number: *number, target: *target, protocol, on_host: true },
            )
        };
        let all = Vec::from_iter(routes.iter().cloned().chain(ports.iter().filter_map(at)));
        (!all.is_empty()).then(|| (health.service.clone(), all))
    };
    services.iter().filter(|service| service.health.running > 0).filter_map(of_service).collect()
}

/// The key of a service with this full name.
pub fn key_of<'n>(note: &Note, service: &'n str) -> Option<&'n str> {
    service.strip_prefix(&note.name)?.strip_prefix('_').filter(|key| note.services.contains_key(*key))
}

/// The keys of the services that the owner has stopped.
pub fn stopped(note: &Note) -> impl Iterator<Item = &String> {
    note.services.iter().filter(|(_, service)| service.is_stopped).map(|(key, _)| key)
}

/// Whether one of those publishes this port.
pub(crate) fn has_stopped_port(note: &Note, number: u64) -> bool {
    stopped(note).flat_map(|key| &note.services[key].entrances.ports).any(|port| port.number == number)
}
