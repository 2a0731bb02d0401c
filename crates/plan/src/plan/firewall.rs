//! A table of nftables that closes ports to strangers.
//!
//! Its chain comes after connection tracking and before Docker rewrites published ports, so it sees the port that the
//! client has named. It only names ports to close, so it cannot lock SSH out.

mod members;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use ipnet::IpNet;
use skep_agent::facts::Support;
use skep_agent::resource::{Problem, own_unit};
use skep_base::words::list;
use skep_inventory::firewall::{Firewall, Limit};
use skep_inventory::model::{Inventory, Node, NodeName};
use skep_inventory::{is_everyone, network, sharing};

pub(super) use members::Members;

use super::{Phase, PhaseName, Step, floating, own_units};
use crate::cluster::data_path::GOSSIP;
use crate::cluster::{ClusterView, Finding, Host, NextCommand, PORT, advertise};

/// The name of its unit.
pub const NAME: &str = "skep-firewall";
const RULES: &str = "nftables.conf";

/// The ports of NFS and of rpcbind.
pub const NFS_PORTS: [u16; 2] = [2049, 111];

/// The unit of a node. It has no files if the inventory has no firewall.
pub(super) fn wanted(
    inventory: &Inventory,
    node: &Node,
    host: &Host,
    members: &Members,
) -> Result<own_unit::Desired, Problem> {
    let Some(firewall) = inventory.firewall.as_ref() else { return Ok(absent()) };
    if lacks_nftables(host) && firewall.is_auto {
        return Ok(absent());
    }
    if lacks_nftables(host) {
        let help = "boot a kernel that has it (Debian's and Armbian's current ones do), or remove `firewall`";
        return Err(Problem::new("its kernel lacks CONFIG_NF_TABLES, which `firewall` needs", help));
    }
    let rules: String =
        rules(inventory, firewall, node, host, members).iter().map(|rule| format!("    {rule}\n")).collect();
    let text = format!(
        "# Written by skep from its inventory; `skep up` puts it back.\ndefine data_path = {}\n\
         table inet skep\ndelete table inet skep\ntable inet skep {{\n  chain guard {{\n    \
         type filter hook prerouting priority -150; policy accept;\n{rules}  }}\n}}\n",
        members.data_path
    );
    let limited = firewall.limits.iter().filter(|limit| limit.protocols.contains(&"tcp")).map(Limit::numbers);
    let files = [
        (own_unit::unit_file(NAME), include_str!("firewall/unit.service").to_owned()),
        (own_unit::folder(NAME).join(RULES), text),
        (own_unit::folder(NAME).join("keep.sh"), include_str!("firewall/keep.sh").to_owned()),
    ];
    let check = include_str!("firewall/check.sh").replace("@LIMITED@", &Vec::from_iter(limited).join(" "));
    Ok(own_unit::Desired { files: files.into(), check, ..absent() })
}

fn lacks_nftables(host: &Host) -> bool {
    matches!(host.facts.kernel.options.get("NF_TABLES"), Some(Support::Missing | Support::ModuleMissing))
}

fn absent() -> own_unit::Desired {
    own_unit::Desired { name: NAME.to_owned(), ..Default::default() }
}

fn rules(
    inventory: &Inventory,
    firewall: &Firewall,
    node: &Node,
    host: &Host,
    members: &Members,
) -> Vec<String> {
    let mut rules = vec![r#"iifname "lo" accept"#.to_owned(), "ct direction reply accept".to_owned()];
    if !firewall.limits.is_empty() {
        // A neighbour could route to the address of a container, and so avoid its published port.
        rules.push(
            r#"iifname != "docker*" fib daddr type unicast fib daddr oifname "docker_gwbridge" counter drop"#
                .to_owned(),
        );
    }
    // These packets only pass through. A broadcast does not, and would reach the sockets of the swarm.
    rules.push("fib daddr type unicast accept".to_owned());
    if let Ok(Some(clients)) = nfs_clients(inventory, node, host) {
        let limit = |port| Limit { ports: port..=port, protocols: &["tcp", "udp"], from: clients.clone() };
        rules.extend(NFS_PORTS.map(limit).iter().flat_map(limit_rules));
    }
    rules.extend(members.rules());
    let control = members.control_ports.get(&node.name).unwrap_or(&PORT);
    rules.push(format!("tcp dport {{ {control}, {GOSSIP} }} counter drop"));
    rules.push(format!("udp dport {{ $data_path, {GOSSIP} }} counter drop"));
    match host.text(floating::USERS_FILE).is_some_and(|text| !text.trim().is_empty()) {
        // The user's own keepalived may have peers outside the swarm. With `meta l4proto`, nftables up to 1.0.2 aborts
        // when it lists this rule.
        true => rules.extend(
            floating::of_node(inventory, &node.name)
                .map(|one| format!("ip protocol 112 @th,8,8 {} counter drop # VRRP", one.router_id())),
        ),
        false => rules.push("meta l4proto 112 counter drop # VRRP".to_owned()),
    }
    if !firewall.limits.is_empty() {
        let names = host.facts.network.iter().map(|interface| &interface.name);
        let own = names.filter(|name| name.starts_with("br-") && !advertise::is_containers(name));
        let except: String = own.map(|name| format!("iifname != {name:?} ")).collect();
        rules.extend([r#"iifname "docker*" accept"#.to_owned(), format!(r#"iifname "br-*" {except}accept"#)]);
        rules.extend(firewall.limits.iter().flat_map(limit_rules));
    }
    rules
}

/// `ip saddr` only matches IPv4, so a plain drop follows the accepts.
fn limit_rules(limit: &Limit) -> Vec<String> {
    let mut rules = Vec::new();
    for protocol in limit.protocols {
        let port = format!("{protocol} dport {}", limit.numbers());
        rules.extend(
            limit.from.iter().map(|from| format!("{port} {} saddr {from} accept", family(from.addr()))),
        );
        rules.push(format!("{port} counter drop"));
    }
    rules
}

fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "ip" } else { "ip6" }
}

/// Who may reach the NFS server of a node, for skep's shares and for the user's own exports. None if the node has no
/// share.
///
/// # Errors
/// Returns a client that the firewall cannot follow, such as a name.
pub fn nfs_clients(inventory: &Inventory, node: &Node, host: &Host) -> Result<Option<Vec<IpNet>>, String> {
    let mut clients: Vec<_> =
        sharing::served(inventory, &node.name).flat_map(|share| &share.clients).collect();
    if clients.is_empty() {
        return Ok(None);
    }
    clients.extend(
        host.exports().into_iter().flat_map(|exports| &exports.other).map(|other| &other.entry.client),
    );
    let read = |client: &String| {
        let with_mask = || {
            let (address, mask) = client.split_once('/')?;
            IpNet::with_netmask(address.parse().ok()?, mask.parse().ok()?).ok()
        };
        network(client).or_else(with_mask).map(|network| network.trunc()).ok_or_else(|| client.clone())
    };
    let mut networks = clients.into_iter().map(read).collect::<Result<Vec<_>, _>>()?;
    networks.sort();
    networks.dedup();
    Ok(Some(networks))
}

/// Whether a step outside `--limit` is needed, because its node would shut one of the chosen nodes out, or would stay
/// open to a machine that has left.
pub(super) fn admits_chosen(view: &ClusterView<'_>, members: &Members, change: &own_unit::Change) -> bool {
    let Some(before) = change.before.get(&own_unit::folder(NAME).join(RULES)) else { return false };
    let mut needed = view.chosen().flat_map(|node| members.rules_of(&node.name.0));
    let admits = needed.any(|rule| !before.lines().any(|line| line.trim() == rule));
    let is_gone =
        |line: &str| line.ends_with(members::OTHERS) && members.rules().all(|rule| rule != line.trim());
    !change.after.files.is_empty() && (admits || before.lines().any(is_gone))
}

/// What the firewall leaves open.
pub(super) fn warnings(view: &ClusterView<'_>) -> Vec<Finding> {
    let Some(firewall) = &view.inventory.firewall else { return Vec::new() };
    let without =
        view.seen().filter(|(_, host)| firewall.is_auto && lacks_nftables(host)).map(|(node, _)| {
            let statement = "it gets no firewall, because its kernel lacks CONFIG_NF_TABLES";
            Finding::on_node(&node.name, statement, "boot a kernel that has it")
        });
    let open = view.seen().filter_map(|(node, host)| {
        let client = nfs_clients(view.inventory, node, host).err().filter(|client| !is_everyone(client))?;
        let message = format!(
            "the firewall leaves NFS of {} open, because the client `{client}` is not an address",
            node.name
        );
        Some(Finding::of(&node.name, message, "write the clients of its exports as addresses or networks"))
    });
    without.chain(open).collect()
}

/// The steps after nodes have left the swarm for good: they lose their firewall, and the others close to them.
pub fn after_removal(view: &ClusterView<'_>, leaving: &[NodeName]) -> Phase<Vec<Step>> {
    let members = Members::of(view, leaving);
    let steps = view.seen().filter_map(|(node, host)| {
        let desired = match leaving.contains(&node.name) {
            true => absent(),
            false if view.inventory.firewall.is_none() || host.own_unit(NAME)?.files.is_empty() => {
                return None;
            }
            false => wanted(view.inventory, node, host, &members).ok()?,
        };
        own_units::step(view, &node.name, desired)
    });
    Phase { name: PhaseName::Firewall, steps: steps.collect() }
}

/// None unless a node has the firewall, and that does not run. This needs no inventory.
pub fn stopped(node: &NodeName, host: &Host) -> Option<Finding> {
    let message = format!("the firewall of {node} is off, so its ports are open to the whole network");
    host.facts
        .surroundings
        .firewall_is_off
        .then(|| Finding::of(node, message, "run `skep up`").cured_by(NextCommand::up("starts it")))
}

/// The nodes that do not have the firewall of the inventory now. None if there are none.
pub fn outdated(view: &ClusterView<'_>) -> Option<Finding> {
    view.inventory.firewall.as_ref()?;
    let members = Members::of(view, &[]);
    // Some boards have a new hardware address after each boot. The others still hear them by their IP address.
    let lasting = |files: &BTreeMap<PathBuf, String>| {
        let lines = files.values().flat_map(|text| text.lines());
        String::from_iter(lines.filter(|line| !line.contains(members::VRRP_FROM)))
    };
    let differs = |(node, host): &(&Node, &Host)| {
        wanted(view.inventory, node, host, &members).map_or(true, |it| {
            let is_off = |now: &own_unit::Observed| !now.runs && !it.files.is_empty();
            host.own_unit(NAME).is_some_and(|now| is_off(now) || lasting(&now.files) != lasting(&it.files))
        })
    };
    // One that is off has a finding of its own.
    let nodes: Vec<_> = view
        .seen()
        .filter(|(_, host)| !host.facts.surroundings.firewall_is_off)
        .filter(differs)
        .map(|(node, _)| node.name.clone())
        .collect();
    let message = format!(
        "the firewall of {} is off, is not enabled, or has other rules than the inventory",
        list(&nodes)
    );
    (!nodes.is_empty())
        .then(|| Finding::new(&nodes, message, "run `skep up`").cured_by(NextCommand::up("sets it up")))
}
