//! What nodes need for floating addresses: a keepalived of skep's own, beside that of the user.
//!
//! It speaks VRRP by multicast. So no node has a list of the others, which would be old after it was off.

use std::net::Ipv4Addr;

use ipnet::{IpNet, Ipv4Net};
use serde_json::{Value, json};
use skep_agent::facts::Interface;
use skep_agent::facts::floating::{LIST, NAME};
use skep_agent::resource::{Problem, own_unit};
use skep_agent::server::ask::CHECK;
use skep_agent::server::hand_over::SCRIPT as HAND_OVER;
use skep_base::words::shell_word;
use skep_inventory::floating::{Floating, Probe};
use skep_inventory::model::{Inventory, Node, NodeName};

use super::templates::Texts;
use super::{Phase, PhaseName, Step};
use crate::cluster::floating::REFUSED_HELP;
use crate::cluster::{ClusterView, Finding, Host, NextCommand, advertise};

/// The configuration of the user's own keepalived.
pub(super) const USERS_FILE: &str = "/etc/keepalived/keepalived.conf";

const TEMPLATE: &str = "keepalived.conf.j2";

/// The end of the unit on a node that may hold the address of a DNS server.
const FOR_CONTAINERS: &str = "
[Service]
ExecStartPre=-/bin/bash /etc/skep-floating/containers.sh start
ExecReload=-/bin/bash /etc/skep-floating/containers.sh start
ExecStopPost=-/bin/bash /etc/skep-floating/containers.sh stop
";

/// The script that tests a new configuration.
fn check(is_users: bool) -> String {
    let help = if is_users { "correct your template keepalived.conf.j2" } else { REFUSED_HELP };
    format!(
        "keepalived --config-test --use-file keepalived.conf >&2 || {{ echo {}; exit 1; }}",
        shell_word(help)
    )
}

/// The addresses that a node may hold.
pub fn of_node<'i>(inventory: &'i Inventory, node: &NodeName) -> impl Iterator<Item = &'i Floating> {
    inventory.floating.iter().filter(move |floating| floating.on.contains(node))
}

/// Where the inventory has an address: `inventory.yml:12:14`.
pub fn place(inventory: &Inventory, floating: &Floating) -> String {
    format!("{}:{}:{}", inventory.path.display(), floating.place.line, floating.place.column)
}

/// The interface and the address with which a host is in the network of a floating address.
pub fn link<'h>(node: &Node, host: &'h Host, floating: Ipv4Addr) -> Option<(&'h str, Ipv4Net)> {
    let advertised = advertise::current(node, &host.facts).ok();
    let networks = |interface: &'h Interface| {
        let v4 = |net| if let IpNet::V4(net) = net { Some(net) } else { None };
        advertise::networks(interface).filter_map(v4).map(|own| (interface.name.as_str(), own))
    };
    let own = host.facts.network.iter().filter(|interface| !advertise::is_containers(&interface.name));
    let fitting = own.flat_map(networks).filter(|(_, own)| own.contains(&floating));
    fitting.min_by_key(|(_, own)| advertised != Some(IpNet::V4(*own)))
}

/// The arguments of [`CHECK`] on the node with the address `own`.
pub fn arguments(floating: &Floating, own: Ipv4Addr) -> String {
    match &floating.probe {
        Probe::Port(port) => format!("{own} {port}"),
        Probe::Dns(name) => format!("{own} 53 {name}"),
    }
}

/// The unit of a node. It has no files if the node may hold no address.
pub(super) fn wanted(
    inventory: &Inventory,
    node: &Node,
    host: &Host,
    texts: &Texts<'_>,
) -> Result<own_unit::Desired, Problem> {
    let each = of_node(inventory, &node.name).map(|floating| {
        let (interface, own) = fitting_link(node, host, floating).map_err(|(cause, help)| {
            let message =
                format!("it cannot hold {} ({}): {cause}", floating.address, place(inventory, floating));
            Problem::new(message, help)
        })?;
        Ok((
            variables(floating, interface, own),
            format!("{} {}\n", floating.address, arguments(floating, own)),
        ))
    });
    let (addresses, probes) = each.collect::<Result<(Vec<_>, String), Problem>>()?;
    if addresses.is_empty() {
        return Ok(absent());
    }
    let (folder, list) = (own_unit::folder(NAME), of_node(inventory, &node.name));
    let mut files = own_unit::Files::from([
        (own_unit::unit_file(NAME), include_str!("floating/unit.service").to_owned()),
        (folder.join("keepalived.conf"), texts.render(TEMPLATE, json!({ "addresses": addresses }))),
        (folder.join("answers.sh"), CHECK.to_owned()),
        (folder.join("run.sh"), include_str!("floating/run.sh").to_owned()),
        (HAND_OVER.into(), include_str!("floating/hand-over.sh").to_owned()),
        (folder.join("probes"), probes),
        (LIST.into(), list.map(|floating| format!("{}\n", floating.socket())).collect()),
    ]);
    if of_node(inventory, &node.name).any(|floating| matches!(floating.probe, Probe::Dns(_))) {
        files.insert(folder.join("containers.sh"), include_str!("floating/containers.sh").to_owned());
        files.entry(own_unit::unit_file(NAME)).or_default().push_str(FOR_CONTAINERS);
    }
    Ok(own_unit::Desired { files, check: check(texts.is_users(TEMPLATE)), ..absent() })
}

fn absent() -> own_unit::Desired {
    own_unit::Desired { name: NAME.to_owned(), ..Default::default() }
}

/// Renders the template without a host, so that `texts` has its errors.
pub(super) fn try_template(inventory: &Inventory, node: &Node, texts: &Texts<'_>) {
    let addresses: Vec<_> =
        of_node(inventory, &node.name).map(|one| variables(one, "eth0", one.address)).collect();
    if !addresses.is_empty() {
        texts.render(TEMPLATE, json!({ "addresses": addresses }));
    }
}

fn variables(floating: &Floating, interface: &str, own: Ipv4Addr) -> Value {
    json!({
        "name": floating.name,
        "address": floating.address,
        "interface": interface,
        "id": floating.router_id(),
        // A high one takes over sooner. Nodes with the same one would do that at the same moment.
        "priority": 254 - own.octets()[3] % 64,
        // From 2.3 on, keepalived distrusts a path with a link in it, and `/bin` is one.
        "check": format!("bash {HAND_OVER} check {}", floating.address),
        "away": format!("/run/{NAME}.away-{}", floating.address),
    })
}

fn fitting_link<'h>(
    node: &Node,
    host: &'h Host,
    floating: &Floating,
) -> Result<(&'h str, Ipv4Addr), (String, &'static str)> {
    const OTHER: &str = "choose a free address of the nodes' network, outside the range of your DHCP server";
    let address = floating.address;
    let Some((interface, own)) = link(node, host, address) else {
        let networks = advertise::own(&host.facts.network).filter(|own| own.addr().is_ipv4());
        let networks = skep_base::words::list(&networks.map(|own| own.trunc()).collect::<Vec<_>>());
        let help = "choose an address in the network of the nodes, or name those of its network with `on`";
        return Err((format!("the address is outside its network {networks}"), help));
    };
    let users = host.text(USERS_FILE).unwrap_or_default();
    let words: Vec<_> = users
        .lines()
        .flat_map(|line| line.split(['#', '!']).take(1))
        .flat_map(str::split_whitespace)
        .collect();
    if words.iter().any(|word| word.split('/').next() == Some(&address.to_string()))
        || words.windows(2).any(|pair| pair == ["virtual_router_id", &floating.router_id().to_string()])
    {
        let cause =
            format!("your own {USERS_FILE} has that address or the router ID {}", floating.router_id());
        return Err((
            cause,
            "choose another address, or take that instance out of your keepalived on all nodes",
        ));
    }
    if host.facts.network.iter().any(|interface| interface.has(address.into())) {
        return Err(("that is one of its own addresses".to_owned(), OTHER));
    }
    if [own.network(), own.broadcast()].contains(&address) {
        return Err((format!("no host of {} can have that address", own.trunc()), OTHER));
    }
    Ok((interface, own.addr()))
}

/// The steps after nodes have left the swarm for good.
pub fn after_removal(view: &ClusterView<'_>, leaving: &[NodeName]) -> Phase<Vec<Step>> {
    let of_node =
        |node| [absent(), super::projects::unit(&[])].map(|unit| super::own_units::step(view, node, unit));
    let steps = leaving.iter().flat_map(of_node).flatten();
    Phase { name: PhaseName::Floating, steps: steps.collect() }
}

/// The nodes that cannot take an address over, or that may hold one which the inventory does not have.
pub fn outdated(view: &ClusterView<'_>) -> Option<Finding> {
    let differs = |(node, host): &(&Node, &Host)| {
        let wanted = wanted(view.inventory, node, host, &Texts::new(&view.inventory.templates, node));
        host.facts.surroundings.floating.is_off
            || wanted.map_or(true, |it| super::own_units::step(view, &node.name, it).is_some())
    };
    // One that refuses to start has a finding with the cause.
    let may_start = |(_, host): &(&Node, &Host)| host.facts.surroundings.floating.refusal.is_none();
    let nodes: Vec<_> =
        view.seen().filter(may_start).filter(differs).map(|(node, _)| node.name.clone()).collect();
    let message = format!(
        "skep's keepalived on {} is off, is not enabled, or has outdated addresses or checks",
        skep_base::words::list(&nodes)
    );
    (!nodes.is_empty())
        .then(|| Finding::new(&nodes, message, "run `skep up`").cured_by(NextCommand::up("sets it up")))
}
