//! Converts the ports of a service.

use serde_json::{Value, json};
use skep_inventory::yaml::{Mark, Yaml};

use super::read::Section;
use crate::scalar;

/// The published port, the target, the protocol and the mode. Docker sorts them in this order.
type PortSpec = (u16, i64, &'static str, &'static str);

pub(super) fn endpoint(service: Section<'_>, deploy: Section<'_>) -> Value {
    let mode = deploy.word("endpoint_mode", &["vip", "dnsrr"]);
    let mut ports: Vec<_> = service.items("ports").iter().flat_map(|node| ports(service, node)).collect();
    ports.sort_unstable();
    ports.dedup();
    let mut targets = std::collections::BTreeSet::new();
    if let Some((_, target, ..)) = ports
        .iter()
        .find(|(_, target, protocol, mode)| *mode == "host" && !targets.insert((target, protocol)))
    {
        let message = format!("engines publish only one of the host ports for the target {target}");
        let help = "let the program listen on two ports, or remove `mode: host` from one";
        service.warn(service.node.nearest("ports"), message, help);
    }
    let spec = |(published, target, protocol, mode): PortSpec| json!({ "Protocol": protocol, "TargetPort": target, "PublishedPort": published, "PublishMode": mode });
    json!({ "Mode": mode, "Ports": ports.into_iter().map(spec).collect::<Value>() })
}

fn ports<'n>(service: Section<'n>, node: &'n Yaml) -> Vec<PortSpec> {
    const KNOWN: [&str; 7] = ["target", "published", "protocol", "mode", "host_ip", "name", "app_protocol"];
    if node.mark == Some(Mark::PortTaken) {
        let message = "this port is left out, because a later file publishes the same one";
        service.warn(node, message, "write `ports: !override` there");
        return Vec::new();
    }
    let port = service.open(node, &KNOWN);
    let Some(target) = port.integer("target").filter(|port| (1..=65535).contains(port)) else {
        let help = "write `target: 80` for port 80 of the container";
        service.error(node, "this port has no `target` from 1 to 65535", help);
        return Vec::new();
    };
    let mode = port.word("mode", &["ingress", "host"]).unwrap_or("ingress");
    let protocol = port.word("protocol", &["tcp", "udp", "sctp"]).unwrap_or("tcp");
    published(port).into_iter().map(|published| (published, target, protocol, mode)).collect()
}

/// The ports on the nodes. 0 means that the swarm chooses one.
fn published(port: Section<'_>) -> Vec<u16> {
    let Some(node) = port.get("published") else { return vec![0] };
    let text = scalar::text(node).unwrap_or_else(|| "…".to_owned());
    match crate::ports::range(&text) {
        Some(range) => range.collect(),
        None if text == "0" || text.is_empty() => vec![0],
        None => {
            let help = "write a port from 1 to 65535";
            port.error(node, format!("`{text}` is not a port"), help);
            Vec::new()
        }
    }
}
