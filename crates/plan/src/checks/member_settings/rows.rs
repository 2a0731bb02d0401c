//! The table of the settings: what the members have of each, and what that means for a new node.
//!
//! It has the options of `docker swarm init` and `join`, the engine's options, and the networks that Docker makes for itself.
//! `--cert-expiry`, `--dispatcher-heartbeat`, `--external-ca`, `--max-snapshots`, `--snapshot-interval`, `--task-history-limit`
//! and the network `ingress` need no row: they are part of the swarm's state, and depend on nothing of a host.

use std::collections::BTreeSet;
use std::net::IpAddr;

use skep_agent::facts::engine::DATA_PATH_PORT;
use skep_agent::facts::links::is_dockers_bridge;
use skep_base::words::list;
use skep_docker::Availability;
use skep_inventory::model::{Inventory, Node, Role};

use super::{JoinOptions, MemberSettings, common};
use crate::cluster::membership::is_manager;
use crate::cluster::{Finding, Host, PORT, advertise};
use crate::rules::{engine_options, pools};

/// One setting of the members.
#[derive(Debug)]
pub struct Row {
    /// Docker's name for the setting.
    pub name: &'static str,
    /// What the members have. None if that is Docker's default, or if the inventory says it.
    pub(super) value: fn(&MemberSettings<'_>) -> Option<String>,
    judge: fn(&MemberSettings<'_>, &Newcomer<'_>) -> Option<Verdict>,
}

/// All settings.
pub const ROWS: [Row; 9] = [
    Row { name: "--advertise-addr", value: |_| None, judge: advertised_address },
    Row { name: "--listen-addr", value: listen_value, judge: listen },
    Row {
        name: "--data-path-addr",
        value: |members| Some(members.data_path.as_ref()?.to_string()),
        judge: data_path,
    },
    // The swarm gives the port to each member. The check of ports and the firewall ask the managers for it.
    Row { name: "--data-path-port", value: data_path_port_value, judge: |_, _| None },
    Row { name: "--default-addr-pool", value: |_| None, judge: address_pool },
    Row {
        name: "--autolock",
        value: |members| members.cluster?.autolock.then(|| "on".to_owned()),
        judge: autolock,
    },
    Row { name: "--availability", value: availability_value, judge: availability },
    Row { name: "docker_gwbridge", value: gateway_bridge_value, judge: gateway_bridge },
    Row { name: "daemon.json", value: |_| None, judge: engine_options },
];

/// Options of an engine that describe its own host, or that each package sets.
const OF_EACH_HOST: [&str; 10] = [
    "containerd",
    "data-root",
    "hosts",
    "labels",
    "node-generic-resources",
    "runtimes",
    "tlscacert",
    "tlscert",
    "tlskey",
    "tlsverify",
];

/// A node that is going to join.
struct Newcomer<'a> {
    inventory: &'a Inventory,
    node: &'a Node,
    host: &'a Host,
    options: JoinOptions,
}

enum Verdict {
    /// The newcomer gets the setting, with this value.
    Gets(String),
    /// A warning if it joins but differs from the members, an error if it would not work as a member.
    Found(Finding),
}

/// What all rows mean for a new node.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The settings that skep carries over, such as `--data-path-addr 10.9.0.4`.
    pub carried: Vec<String>,
    /// Warnings about those that it does not, and errors that keep the node out.
    pub findings: Vec<Finding>,
}

impl MemberSettings<'_> {
    /// Compares a host that is in no swarm with the members.
    pub fn compare(&self, inventory: &Inventory, node: &Node, host: &Host) -> Outcome {
        let newcomer = Newcomer { inventory, node, host, options: self.join_options(node, host) };
        let mut outcome = Outcome::default();
        for row in &ROWS {
            match (row.judge)(self, &newcomer) {
                Some(Verdict::Gets(value)) => outcome.carried.push(format!("{} {value}", row.name)),
                Some(Verdict::Found(finding)) => outcome.findings.push(finding),
                None => {}
            }
        }
        outcome
    }
}

/// If the node has no address in the members' network, [`advertise::apart`] warns.
fn advertised_address(
    members: &MemberSettings<'_>,
    Newcomer { node, host, .. }: &Newcomer<'_>,
) -> Option<Verdict> {
    if let Some(hidden) = members.members.iter().find_map(|member| hidden_manager(member, node)) {
        return Some(Verdict::Found(hidden));
    }
    let address = members.address(node, host).ok()?;
    (advertise::choose(node, &host.facts.network) != Ok(address))
        .then(|| Verdict::Gets(address.addr().to_string()))
}

/// The error if a manager advertises an address that each host has for itself.
fn hidden_manager(member: &Host, newcomer: &Node) -> Option<Finding> {
    let address: IpAddr =
        member.engine().filter(|engine| engine.swarm.control)?.swarm.node_addr.parse().ok()?;
    let is_on_bridge =
        member.facts.network.iter().any(|link| link.has(address) && is_dockers_bridge(&link.name));
    if !address.is_loopback() && !is_on_bridge {
        return None;
    }
    let (manager, name) = (&member.facts.system.hostname, &newcomer.name);
    let message = format!(
        "the manager {manager} advertises {address}, which {name} cannot reach: only its own host has it"
    );
    let own = advertise::own(&member.facts.network)
        .next()
        .map_or("ADDRESS".to_owned(), |own| own.addr().to_string());
    let help = format!(
        "write `advertise: {own}` to that manager in the inventory, and run `skep up` before you add {name}"
    );
    Some(Finding::of(name, message, help))
}

fn listen_value(members: &MemberSettings<'_>) -> Option<String> {
    let port = members.control_port();
    if members.listen_on_one_address {
        return Some(format!("port {port} of the advertised address"));
    }
    (port != PORT).then(|| format!("port {port}"))
}

fn listen(members: &MemberSettings<'_>, _: &Newcomer<'_>) -> Option<Verdict> {
    listen_value(members).map(|value| Verdict::Gets(format!("with {value}")))
}

fn data_path(
    members: &MemberSettings<'_>,
    Newcomer { node, host, options, .. }: &Newcomer<'_>,
) -> Option<Verdict> {
    let network = members.data_path.as_ref()?;
    if let Some(address) = options.data_path {
        return Some(Verdict::Gets(address.to_string()));
    }
    if network.address_of(host).or_else(|| network.address_towards(host)).is_some() {
        return None;
    }
    let name = &node.name;
    let message = format!(
        "{name} has no address in {network}, which the members use for overlay networks (`--data-path-addr`)"
    );
    Some(Verdict::Found(Finding::of(
        name,
        message,
        format!("give {name} an address in that network, or a route to it"),
    )))
}

fn data_path_port_value(members: &MemberSettings<'_>) -> Option<String> {
    let port = members.cluster?.data_path_port;
    (port != DATA_PATH_PORT).then(|| port.to_string())
}

fn address_pool(members: &MemberSettings<'_>, Newcomer { node, host, .. }: &Newcomer<'_>) -> Option<Verdict> {
    let pool = &members.cluster?.address_pool;
    if let Some((bridge, who)) = pools::bridges_among_overlays(&host.facts, pool) {
        let message = format!(
            "overlay networks come from {}, and {} has a network of Docker there, {who}: no task of an overlay network with that subnet starts on it",
            list(pool),
            node.name
        );
        return Some(Verdict::Found(Finding::warning_of(
            &node.name,
            message,
            pools::bridge_remedy(&node.name, &bridge),
        )));
    }
    let hidden = |host: &Host| pools::hidden_by_overlays(&host.facts, pool);
    let who = hidden(host)?;
    // The audit reports what concerns the members too.
    if members.members.iter().any(|member| hidden(member).is_some()) {
        return None;
    }
    let name = &node.name;
    let message = format!(
        "overlay networks come from {}, and one of them may hide {who} from the tasks of {name}",
        list(pool)
    );
    Some(Verdict::Found(Finding::warning_of(
        name,
        message,
        "the pool is fixed; give new overlay networks another `subnet`",
    )))
}

fn autolock(members: &MemberSettings<'_>, newcomer: &Newcomer<'_>) -> Option<Verdict> {
    let is_locked = members.cluster?.autolock && newcomer.node.role == Role::Manager;
    is_locked.then(|| Verdict::Gets("(it needs the unlock key after each boot)".to_owned()))
}

/// Some swarms keep all tasks off their managers.
fn availability_value(members: &MemberSettings<'_>) -> Option<String> {
    let records = members.cluster?.nodes.as_ref().ok()?;
    let of_managers = records.iter().filter(|record| is_manager(record));
    let availability = common(of_managers.map(|record| crate::cluster::membership::kept(record).1))?;
    (availability == Availability::Drain).then(|| "drain for all managers".to_owned())
}

fn availability(members: &MemberSettings<'_>, Newcomer { node, .. }: &Newcomer<'_>) -> Option<Verdict> {
    if node.role != Role::Manager || availability_value(members).is_none() {
        return None;
    }
    let name = &node.name;
    let message = format!("all managers are drained, but {name} will run tasks");
    Some(Verdict::Found(Finding::warning_of(
        name,
        message,
        format!("to keep tasks off it, run `skep node drain {name}` afterwards"),
    )))
}

fn gateway_bridge_value(members: &MemberSettings<'_>) -> Option<String> {
    let bridge = &members.gateway_bridge;
    let options = bridge.options.iter().map(|(name, value)| format!("{name}={value}"));
    let parts = Vec::from_iter(bridge.subnets.iter().cloned().chain(options));
    (!parts.is_empty()).then(|| parts.join(" "))
}

fn gateway_bridge(
    members: &MemberSettings<'_>,
    Newcomer { node, host, .. }: &Newcomer<'_>,
) -> Option<Verdict> {
    let (name, value) = (&node.name, gateway_bridge_value(members)?);
    let differs = |why: String, help: String| {
        let message = format!("the members have docker_gwbridge with {value}, but {name} {why}");
        Some(Verdict::Found(Finding::warning_of(name, message, help)))
    };
    if host.facts.network.iter().any(|link| link.name == skep_docker::GatewayBridge::NAME) {
        let help = format!("to give it theirs, first run `docker network rm docker_gwbridge` on {name}");
        return differs("keeps the one that it has".to_owned(), help);
    }
    if let Some(who) = members.neighbour_in_gateway_bridge(host) {
        let help = "check that the rules of your packet filters allow for that".to_owned();
        return differs(format!("gets another subnet, because it has {who}"), help);
    }
    Some(Verdict::Gets(value))
}

/// Names only the options, because their values may be secret.
fn engine_options(
    members: &MemberSettings<'_>,
    Newcomer { inventory, node, host, .. }: &Newcomer<'_>,
) -> Option<Verdict> {
    let names = |host: &Host| {
        let flags = host.facts.engine_setup.flags.iter().map(|flag| engine_options::of_flag(flag).to_owned());
        BTreeSet::from_iter(
            engine_options::configured(inventory, host).into_iter().map(|(name, _)| name).chain(flags),
        )
    };
    let shared = members.members.iter().map(|member| names(member)).reduce(|all, next| &all & &next)?;
    let lacking = &shared - &names(host);
    let lacking = lacking.iter().filter(|name| !OF_EACH_HOST.contains(&name.as_str()));
    let lacking = Vec::from_iter(lacking.map(|name| format!("`{name}`")));
    if lacking.is_empty() {
        return None;
    }
    let message =
        format!("the engines of all members have {}, but that of {} will not", list(&lacking), node.name);
    let help = "to give it the same, move these options to `engine.options` in the inventory";
    Some(Verdict::Found(Finding::warning_of(&node.name, message, help)))
}
