//! Whether a node has room for one more task. These are the scheduler's filters, apart from constraints and platforms.

use std::fmt;

use skep_docker::{Member, Port, Spec, SwarmSnapshot};

use super::plugins;

/// Why a node that fits a service cannot take a task of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoRoom {
    /// Other tasks have reserved too much of this.
    Reserved(String),
    /// Another task has this port of the host.
    Port(String),
    /// It has as many tasks of the service as `max_replicas_per_node` allows.
    Replicas,
    /// It lacks this volume plugin.
    Plugin(String),
}

/// The specification of each task that the scheduler counts on a member.
pub fn tasks_on<'s>(member: &Member, swarm: &'s SwarmSnapshot) -> Vec<&'s Spec> {
    let tasks = swarm.tasks.iter().filter(|task| task.is_on(member) && task.should_run());
    tasks.filter_map(|task| Some(swarm.services.iter().find(|service| service.has(task))?.spec())).collect()
}

/// None if a member with these tasks can take one more of `spec`, or if it has not described itself yet.
pub fn lacks_room(spec: &Spec, member: &Member, tasks: &[&Spec]) -> Option<NoRoom> {
    used_up(spec, member, tasks)
        .or_else(|| taken_port(spec, tasks))
        .or_else(|| enough_replicas(spec, tasks))
        .or_else(|| missing_plugin(spec, member))
}

fn used_up(spec: &Spec, member: &Member, tasks: &[&Spec]) -> Option<NoRoom> {
    let offered = member.resources()?;
    let reserved_by_tasks = |name: &str| -> u64 {
        tasks.iter().filter_map(|task| task.reservations().get(name).copied()).fold(0, u64::saturating_add)
    };
    let is_short = |(name, amount): &(&str, u64)| {
        reserved_by_tasks(name).saturating_add(*amount) > offered.get(name).copied().unwrap_or_default()
    };
    let (name, _) = spec.reservations().into_iter().find(is_short)?;
    Some(NoRoom::Reserved(name.to_owned()))
}

fn taken_port(spec: &Spec, tasks: &[&Spec]) -> Option<NoRoom> {
    let is_taken = |port: &Port<'_>| {
        let mut others = tasks.iter().copied().flat_map(ports_of_host);
        others.any(|other| other.number == port.number && other.protocol == port.protocol)
    };
    ports_of_host(spec).find(is_taken).map(|port| NoRoom::Port(port.to_string()))
}

fn ports_of_host(spec: &Spec) -> impl Iterator<Item = Port<'_>> {
    spec.ports().filter(|port| port.on_host && port.is_fixed())
}

fn enough_replicas(spec: &Spec, tasks: &[&Spec]) -> Option<NoRoom> {
    let own = tasks.iter().filter(|task| task.name() == spec.name()).count() as u64;
    (own >= spec.tasks_per_node()?).then_some(NoRoom::Replicas)
}

fn missing_plugin(spec: &Spec, member: &Member) -> Option<NoRoom> {
    let installed = member.volume_plugins();
    // Each engine reports at least `local`.
    if installed.is_empty() {
        return None;
    }
    let driver = plugins::drivers(spec).find(|driver| !plugins::is_among(driver, &installed))?;
    Some(NoRoom::Plugin(driver.to_owned()))
}

impl NoRoom {
    /// How the task gets a node.
    pub fn help(&self) -> &'static str {
        match self {
            Self::Reserved(_) => "lower `reservations` of this service or of others, or add a node",
            Self::Port(_) => "publish that port without `mode: host`, or add a node",
            Self::Replicas => "raise its `max_replicas_per_node`, or add a node",
            Self::Plugin(_) => "list that plugin under `plugins` in the inventory, and run `skep up`",
        }
    }
}

impl fmt::Display for NoRoom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reserved(resource) => write!(f, "no other node has the {resource} that it reserves"),
            Self::Port(port) => write!(f, "its port {port} is taken on the other nodes"),
            Self::Replicas => f.write_str("the other nodes have its `max_replicas_per_node`"),
            Self::Plugin(name) => write!(f, "no other node has its volume plugin {name}"),
        }
    }
}
