//! The settings that keep a container private under Compose, and that a swarm ignores.

use std::net::IpAddr;

use skep_inventory::Diagnostic;
use skep_inventory::yaml::Yaml;

use super::WrittenService;
use crate::scalar;

const USE_COMPOSE: &str = "let Compose run this stack, with `compose_on: NODE` in the inventory";

/// The runtimes that confine a container no more than the default one.
const PLAIN_RUNTIMES: [&str; 2] = ["runc", "nvidia"];

/// The option of a bridge with the address of the ports that name none.
const DEFAULT_ADDRESS: &str = "com.docker.network.bridge.host_binding_ipv4";

pub(super) fn private_ports(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let of_network = address_of_network(written);
    let ports = written.yaml.get("ports").map_or(&[][..], Yaml::items);
    ports.iter().filter_map(|port| private_port(port, port.get("host_ip").or(of_network)?)).collect()
}

fn address_of_network<'a>(written: &WrittenService<'a>) -> Option<&'a Yaml> {
    let joined = written.yaml.get("networks").map_or(&[][..], Yaml::entries);
    let mut keys =
        joined.iter().map(|entry| entry.key.as_str()).chain(joined.is_empty().then_some("default"));
    let networks = written.project.root.get("networks")?;
    keys.find_map(|key| networks.get(key)?.get("driver_opts")?.get(DEFAULT_ADDRESS))
}

fn private_port(port: &Yaml, address: &Yaml) -> Option<Diagnostic> {
    let address = scalar::text(address)?;
    if address.is_empty() || address.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified()) {
        return None;
    }
    let message = format!("a swarm opens a port to the whole network, not only on {address}");
    let help = format!(
        "if only other services use it, remove this port; if every machine may reach it, remove the address; \
         otherwise {USE_COMPOSE}"
    );
    Some(Diagnostic::error(port, message, help))
}

pub(super) fn network_mode(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let Some(entry) = written.yaml.entry("network_mode") else { return Vec::new() };
    let mode = scalar::text(&entry.value).unwrap_or_default();
    let effect = match mode.split_once(':') {
        Some(("service" | "container", other)) => format!("its traffic would bypass `{other}`"),
        _ if mode == "none" => "it would get a network".to_owned(),
        _ => return Vec::new(),
    };
    let help = format!("{USE_COMPOSE}; if it may use the network directly, remove this line");
    vec![Diagnostic::error(entry, format!("a swarm ignores `network_mode`, so {effect}"), help)]
}

pub(super) fn sandbox(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let Some(entry) = written.yaml.entry("runtime") else { return Vec::new() };
    let runtime = scalar::text(&entry.value).unwrap_or_default();
    if runtime.is_empty() || PLAIN_RUNTIMES.contains(&runtime.as_str()) {
        return Vec::new();
    }
    let help = format!("{USE_COMPOSE}; if the engine's default runtime will do, remove this line");
    vec![Diagnostic::error(
        entry,
        format!("a swarm ignores `runtime`, so it would run outside `{runtime}`"),
        help,
    )]
}
