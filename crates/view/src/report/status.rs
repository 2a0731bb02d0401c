//! `skep status`: shows the cluster, its leader, and how many managers it can lose.

mod boxes;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use boxes::Item;
use console::measure_text_width;
use serde::{Deserialize, Serialize};
use skep_agent::host::Fault;
use skep_base::words::{count, needed, size};
use skep_docker::{Availability, MemberState, NODE_LABEL, Reachability};
use skep_inventory::model::{NodeName, Role};
use skep_plan::away;
use skep_plan::cluster::Obstacle;
use skep_plan::cluster::health::{Health, Missing, NodeHealth, NodeRef};
use skep_plan::cluster::{Finding, NextCommand, own_labels};
use skep_stack::health::{Condition, ServiceHealth};
use skep_watch::usage::{NodeUsage, Portion};
use skep_watch::{Look, ProblemKind, Subject};

use super::errors::{Level, findings};
use super::surface::{Surface, Tone};
use super::table::{Cell, Table};
use super::text::clean;

/// Version of [`Status`]'s JSON form. Raise it when an old reader would misread a new status.
pub const STATUS_VERSION: u32 = 1;

/// The state of the cluster. Its JSON form is public: one line with `"event":"status"` among the events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename = "status")]
pub struct Status {
    /// Version of the JSON form.
    pub version: u32,
    /// Members, leader and quorum.
    pub health: Health,
    /// Hosts of the inventory that could not be reached, and why.
    pub unreachable: BTreeMap<NodeName, Fault>,
    /// The obstacles of those of them that have one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub obstacles: BTreeMap<NodeName, Obstacle>,
    /// Differences from the inventory. Empty if there are none.
    pub findings: Vec<Finding>,
    /// The services of the swarm.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceHealth>,
    /// Where people reach each service: URLs, or `IP:PORT/PROTOCOL`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub addresses: BTreeMap<String, Vec<String>>,
    /// The nodes that hold each floating address. It should be one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub floating: BTreeMap<Ipv4Addr, Vec<NodeName>>,
    /// What each node uses, if it answered.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub usage: BTreeMap<NodeName, NodeUsage>,
    /// What works, but badly or not for long. These do not change the exit code.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Finding>,
}

impl Status {
    /// A status in the current version of the JSON form.
    pub fn new(health: Health, unreachable: BTreeMap<NodeName, Fault>, findings: Vec<Finding>) -> Self {
        let (obstacles, services, addresses, floating, usage, warnings) = Default::default();
        Self {
            version: STATUS_VERSION,
            health,
            unreachable,
            obstacles,
            findings,
            services,
            addresses,
            floating,
            usage,
            warnings,
        }
    }

    /// The status without the findings that only repeat the fault of a host with an obstacle.
    pub fn without_repetitions(&self) -> Self {
        let is_blocked = |node: &NodeName| self.obstacles.contains_key(node);
        let is_nothing_known =
            self.health.cluster.is_none() && self.health.missing.iter().all(|node| is_blocked(&node.name));
        let repeats = |finding: &Finding| match finding.nodes.as_slice() {
            [] => is_nothing_known && !self.obstacles.is_empty(),
            nodes => nodes.iter().all(|node| is_blocked(node) && self.health.member(node).is_none()),
        };
        Self {
            findings: self.findings.iter().filter(|finding| !repeats(finding)).cloned().collect(),
            ..self.clone()
        }
    }

    /// One error for each member that is down and does not answer: with the cause, and with what the swarm risks. A failed
    /// commit comes last, because trying it again does not help while the swarm has other errors.
    pub fn by_cause(mut self, look: &Look) -> Self {
        let mut take = |kind: ProblemKind, subject: Subject| {
            let problem = look.problems.iter().find(|it| it.kind == kind && it.subject == subject)?;
            let at = self.findings.iter().position(|finding| *finding == problem.finding)?;
            Some(self.findings.remove(at))
        };
        let mut merged = Vec::new();
        for (node, fault) in self.unreachable.iter().filter(|(node, _)| !self.obstacles.contains_key(*node)) {
            let Some(down) = take(ProblemKind::NodeDown, Subject::Node(node.clone())) else { continue };
            let is_manager = self.health.member(node).is_some_and(|member| member.role == Role::Manager);
            let risk = is_manager.then(|| take(ProblemKind::NoSpareManager, Subject::Swarm)).flatten();
            let lines =
                [down.message.clone(), fault.to_string()].into_iter().chain(risk.map(|it| it.message));
            let help = fault.help.clone().unwrap_or_else(|| down.help());
            merged.push(
                Finding::of(node, Vec::from_iter(lines).join("\n"), help).seen(&fault.what, &fault.cause),
            );
        }
        let commit = take(ProblemKind::DeployFailed, Subject::Swarm);
        if !self.findings.is_empty() {
            // Services wait for a move or a restore that was interrupted.
            merged.extend(
                self.warnings.extract_if(.., |it| matches!(it.next.as_deref(), Some(NextCommand::Finish(_)))),
            );
        }
        self.findings.splice(..0, merged);
        self.findings.extend(commit);
        self
    }
}

/// The drawing, the table of all members, and the findings. If no finding says why a host was not reached, the run's
/// summary does, as for every command.
pub fn status(status: &Status, surface: &Surface) -> String {
    let mut blocks = vec![headline(status, surface)];
    blocks.extend(boxes::draw(&groups(&status.health, surface), surface));
    blocks.push(table(status).render(surface));
    blocks.push(floating(status));
    blocks.extend((!status.services.is_empty()).then(|| services(status).render(surface)));
    blocks.extend(findings(Level::Error, &status.findings, surface));
    blocks.extend(findings(Level::Warning, &status.warnings, surface));
    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n")
}

fn headline(status: &Status, surface: &Surface) -> String {
    let health = &status.health;
    let title = surface.paint(Tone::Strong, &format!("swarm {}", clean(&health.name)));
    let mut parts = vec![title];
    if health.cluster.is_some() {
        parts.push(managers(health, surface));
    }
    let (tone, prospect) = prospect(status);
    let dot = format!("  {}  ", surface.paint(Tone::Dim, surface.symbols().dot));
    let (start, prospect) = (parts.join(&dot), surface.paint(tone, &prospect));
    let line = format!("{start}{dot}{prospect}");
    if surface.width.is_some_and(|room| measure_text_width(&line) > room) {
        format!("{start}\n{prospect}")
    } else {
        line
    }
}

fn managers(health: &Health, surface: &Surface) -> String {
    let number = count(health.managers.total, "manager");
    match &health.leader {
        Some(leader) => format!("{number}, leader {}", surface.paint(Tone::Strong, &name(leader))),
        None => format!("{number}, {}", surface.paint(Tone::Bad, "no leader")),
    }
}

/// How many managers the swarm can lose, in words.
pub(super) fn prospect(Status { health, obstacles, .. }: &Status) -> (Tone, String) {
    let (total, reachable) = (health.managers.total, health.managers.reachable);
    if health.cluster.is_none() {
        let why = if obstacles.is_empty() { "no manager answers" } else { "no manager could be read" };
        return (Tone::Bad, why.to_owned());
    }
    if health.leader.is_none() || reachable < health.quorum {
        let needed = needed(health.quorum);
        return (Tone::Bad, format!("no quorum: {reachable} of {total} answer, {needed}"));
    }
    let more = if reachable < total { "more " } else { "" };
    match health.tolerance {
        0 if total == 1 => (Tone::Warn, "losing this manager means losing the swarm".to_owned()),
        0 if more.is_empty() => (Tone::Warn, "does not survive the loss of a manager".to_owned()),
        0 => (Tone::Warn, "does not survive the loss of another manager".to_owned()),
        losses => (Tone::Good, format!("survives the loss of {}", count(losses, &format!("{more}manager")))),
    }
}

fn groups(health: &Health, surface: &Surface) -> Vec<(String, Vec<Item>)> {
    let of =
        |role| health.nodes.iter().filter(move |node| node.role == role).map(|node| member(node, surface));
    let missing = health.missing.iter().map(|Missing { name, .. }| Item {
        sign: surface.symbols().down,
        tone: Tone::Bad,
        name: clean(&name.0),
        note: String::new(),
    });
    let quorum = match health.quorum {
        0 => "managers".to_owned(),
        quorum => format!(
            "managers: {} of {} up, {quorum} needed",
            health.managers.reachable, health.managers.total
        ),
    };
    vec![
        (quorum, of(Role::Manager).collect()),
        ("workers".to_owned(), of(Role::Worker).collect()),
        (title_of_missing(health).to_owned(), missing.collect()),
    ]
}

/// The title above the nodes that are not known as members. Only a manager knows who is one.
pub(super) fn title_of_missing(health: &Health) -> &'static str {
    if health.cluster.is_some() { "not in the swarm" } else { "nodes" }
}

fn member(node: &NodeHealth, surface: &Surface) -> Item {
    let symbols = surface.symbols();
    let sign = if node.is_up() { symbols.up } else { symbols.down };
    let (sign, tone, note) = if is_away(node) {
        (sign, Tone::Dim, "away".to_owned())
    } else if !node.is_up() {
        (sign, Tone::Bad, state(node))
    } else if node.availability != Availability::Active {
        (sign, Tone::Warn, node.availability.to_string())
    } else if node.leader {
        (symbols.leader, Tone::Good, "leader".to_owned())
    } else {
        (sign, Tone::Good, String::new())
    };
    Item { sign, tone, name: display_name(node), note }
}

fn is_away(node: &NodeHealth) -> bool {
    away::is_away(node.availability, &node.labels)
}

/// The state of a node. If a manager is ready but takes no part in the raft store, this is its reachability.
pub(super) fn state(node: &NodeHealth) -> String {
    match node.reachability {
        Some(reachability) if node.state == MemberState::Ready && reachability != Reachability::Reachable => {
            reachability.to_string()
        }
        _ => node.state.to_string(),
    }
}

fn table(Status { health, usage, .. }: &Status) -> Table<'static> {
    let mut table = Table::new(&[
        "node",
        "role",
        "state",
        "availability",
        "address",
        "memory",
        "disk",
        "engine",
        "arch",
        "labels",
        "remark",
    ])
    .with_optional(&["availability", "labels", "engine", "arch", "address"]);
    for node in &health.nodes {
        let role = if node.leader { "leader".to_owned() } else { node.role.to_string() };
        let availability = match node.availability {
            Availability::Active => Cell::from("active"),
            _ if is_away(node) => Cell::new("away", Tone::Dim),
            other => Cell::new(other.as_str(), Tone::Warn),
        };
        let usage = node.name.as_ref().and_then(|name| usage.get(name));
        table.row(vec![
            Cell::new(display_name(node), Tone::Strong),
            Cell::from(role),
            Cell::new(
                state(node),
                if node.is_up() {
                    Tone::Good
                } else if is_away(node) {
                    Tone::Dim
                } else {
                    Tone::Bad
                },
            ),
            availability,
            Cell::from(&node.addr),
            portion(usage.map(|usage| usage.memory)),
            portion(usage.and_then(|usage| Some(usage.disks.first()?.bytes))),
            Cell::from(&node.engine_version),
            Cell::from(&node.architecture),
            Cell::new(labels(node), Tone::Dim),
            Cell::new(if node.name.is_none() { "not in the inventory" } else { "" }, Tone::Warn),
        ]);
    }
    for Missing { name, why } in &health.missing {
        table.row(vec![Cell::new(&name.0, Tone::Strong), Cell::from(""), Cell::new(why, Tone::Bad)]);
    }
    table
}

fn floating(status: &Status) -> String {
    let lines = status.floating.iter().map(|(address, carriers)| match carriers.as_slice() {
        [] => format!("{address} is on none of the nodes that answer"),
        carriers => format!("{address} is on {}", clean(&skep_base::words::list(carriers))),
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn portion(portion: Option<Portion>) -> Cell {
    let known = portion.filter(|portion| portion.total > 0);
    known
        .map(|portion| format!("{} % of {}", portion.percent(), size(portion.total)))
        .unwrap_or_default()
        .into()
}

fn services(status: &Status) -> Table<'static> {
    let mut table = Table::new(&["service", "state", "address"]);
    for health in &status.services {
        let addresses = status.addresses.get(&health.service).map(|all| all.join(" ")).unwrap_or_default();
        // The reason of a failure stands below the table, unless the numbers alone would look well.
        let looks_well = health.condition == Condition::Failed && health.running == health.wanted;
        let state = if health.needs_help() && !health.rests() && !looks_well {
            format!("{}/{} running", health.running, health.wanted)
        } else {
            health.summary()
        };
        table.row(vec![
            Cell::new(&health.service, Tone::Strong),
            Cell::new(state, health.condition.into()),
            addresses.into(),
        ]);
    }
    table
}

impl From<Condition> for Tone {
    fn from(condition: Condition) -> Self {
        match condition {
            Condition::Finished | Condition::Running => Self::Good,
            Condition::Starting => Self::Warn,
            Condition::Stopped | Condition::Failed => Self::Bad,
        }
    }
}

/// The labels of a node, without those that repeat its name, its other labels, its devices and its projects.
fn labels(node: &NodeHealth) -> String {
    let own = node.labels.iter().filter(|(key, _)| {
        ![NODE_LABEL, own_labels::LABEL, skep_docker::AWAY].contains(&key.as_str())
            && !key.starts_with(skep_inventory::hardware::LABEL)
            && !key.starts_with(skep_stack::compose::LABEL)
    });
    own.map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
}

/// The name of a node in the inventory. If it is not in the inventory, its hostname in brackets.
pub(super) fn display_name(node: &NodeHealth) -> String {
    match &node.name {
        Some(name) => clean(&name.0),
        None => format!("({})", clean(&node.hostname)),
    }
}

fn name(node: &NodeRef) -> String {
    clean(node.name.as_ref().map_or(&node.hostname, |name| &name.0))
}

#[cfg(test)]
mod tests;
