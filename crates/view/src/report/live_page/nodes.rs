//! The swarm, and a card for each node.

use serde_json::{Value, json};
use skep_base::words::{size, small_size};
use skep_docker::Availability;
use skep_inventory::model::{NodeName, Role};
use skep_plan::cluster::Severity;
use skep_plan::cluster::health::{Missing, NodeHealth};
use skep_watch::details::TaskDetails;
use skep_watch::usage::{Disk, NodeUsage, Portion};
use skep_watch::{ProblemKind, Subject};

use super::problems::{current, worst};
use crate::report::html::{Sign, lost, sign};
use crate::report::status::{display_name, prospect, state, title_of_missing};
use crate::report::{Overview, Tone};

/// A member of the swarm, or a node of the inventory that is not one.
struct Node<'a> {
    /// Its key in the maps of the overview.
    key: NodeName,
    /// The ID of its card.
    id: String,
    name: String,
    member: Option<&'a NodeHealth>,
    sign: Sign,
    state: String,
}

fn all(overview: &Overview) -> Vec<Node<'_>> {
    let health = &overview.status.health;
    let missing = health.missing.iter().map(|Missing { name, why }| Node {
        key: name.clone(),
        id: format!("missing-{name}"),
        name: name.0.clone(),
        member: None,
        sign: lost(overview.status.obstacles.get(name)),
        state: why.clone(),
    });
    health.nodes.iter().map(|node| member(overview, node)).chain(missing).collect()
}

fn member<'a>(overview: &Overview, node: &'a NodeHealth) -> Node<'a> {
    let key = node.name.clone().unwrap_or_else(|| NodeName(node.hostname.clone()));
    let subject = Subject::Node(key.clone());
    let problem = worst(overview, |problem| problem.subject == subject);
    let (severity, state) = if overview.outdated.is_some() {
        (Severity::Unknown, format!("was {}", state(node)))
    } else if !node.is_up() {
        (Severity::Error, state(node))
    } else if node.availability != Availability::Active {
        (Severity::Warning, node.availability.to_string())
    } else {
        (Severity::Ok, state(node))
    };
    let (id, name) = (format!("node-{}", node.node_id), display_name(node));
    Node { key, id, name, member: Some(node), sign: sign(severity.min(problem)), state }
}

impl Node<'_> {
    fn leads(&self, overview: &Overview) -> bool {
        overview.outdated.is_none() && self.member.is_some_and(|member| member.leader)
    }
}

pub(super) fn swarm(overview: &Overview) -> Value {
    let (health, nodes) = (&overview.status.health, all(overview));
    let (severity, prospect) = match prospect(&overview.status) {
        (Tone::Bad, words) => (Severity::Error, words),
        _ if overview.outdated.is_some() => (Severity::Unknown, "no manager answers".to_owned()),
        (Tone::Warn, words) => (Severity::Warning, words),
        (_, words) => (Severity::Ok, words),
    };
    let quorum = (health.quorum > 0 && overview.outdated.is_none()).then(|| {
        format!("{} of {} up, {} needed", health.managers.reachable, health.managers.total, health.quorum)
    });
    let tile = |node: &Node<'_>| json!({"id": node.id, "name": node.name, "sign": node.sign, "state": node.state, "leads": node.leads(overview)});
    let tiles = |role: Option<Role>| {
        nodes.iter().filter(|node| node.member.map(|member| member.role) == role).map(tile).collect::<Value>()
    };
    json!({
        "sign": sign(severity),
        "prospect": prospect,
        "leader": nodes.iter().find(|node| node.leads(overview)).map(|node| &node.name),
        "groups": [
            {"title": "managers", "note": quorum, "tiles": tiles(Some(Role::Manager))},
            {"title": "workers", "note": null, "tiles": tiles(Some(Role::Worker))},
            {"title": title_of_missing(health), "note": null, "tiles": tiles(None)},
        ],
    })
}

pub(super) fn cards(overview: &Overview) -> Value {
    json!({"nodes": all(overview).iter().map(|node| card(overview, node)).collect::<Value>()})
}

fn card(overview: &Overview, node: &Node<'_>) -> Value {
    let usage = overview.status.usage.get(&node.key);
    let tasks = overview.nodes.get(&node.key).map_or(&[][..], |details| &details.tasks);
    let facts = node.member.map(|member| {
        let engine = format!("engine {}", member.engine_version);
        let held = overview.status.floating.iter().filter(|(_, carriers)| carriers.contains(&node.key));
        let held = held.map(|(address, _)| format!("holds {address}"));
        [member.addr.clone()]
            .into_iter()
            .chain(held)
            .chain([member.architecture.clone(), engine])
            .collect::<Vec<_>>()
    });
    json!({
        "id": node.id,
        "name": node.name,
        "sign": node.sign,
        "state": node.state,
        "leads": node.leads(overview),
        "role": node.member.map(|member| member.role),
        "is_stranger": node.member.is_some_and(|member| member.name.is_none()),
        "facts": facts,
        "fault": overview.status.unreachable.get(&node.key).map(ToString::to_string),
        "why_unread": lost(overview.status.obstacles.get(&node.key)).word,
        "gauges": usage.map(|usage| gauges(overview, &node.key, usage)),
        "heat": usage.and_then(|usage| usage.heat),
        "under_voltage": usage.is_some_and(|usage| usage.under_voltage),
        "tasks": tasks.iter().map(task).collect::<Value>(),
        "is_uncounted": tasks.iter().any(|task| task.is_uncounted),
    })
}

fn gauges(overview: &Overview, name: &NodeName, usage: &NodeUsage) -> Vec<Value> {
    let gauge = |name: &str, percent: Option<u8>, note: &str, class: &str| json!({"name": name, "percent": percent, "note": note, "class": class});
    let whole = |portion: Portion| format!("of {}", size(portion.total));
    let mut gauges = vec![
        gauge("memory", Some(usage.memory.percent()), &whole(usage.memory), ""),
        gauge("CPU", usage.processor, "", ""),
    ];
    // A bar has a colour only if there is a problem, so the page has no limits of its own.
    let (subject, kinds) =
        (Subject::Node(name.clone()), [ProblemKind::DiskFull, ProblemKind::DiskNearlyFull]);
    let problem =
        current(overview).find(|problem| problem.subject == subject && kinds.contains(&problem.kind));
    let fullest = usage.disks.iter().map(Disk::percent).max();
    gauges.extend(usage.disks.iter().map(|disk| {
        let note =
            if disk.percent() > disk.bytes.percent() { "of inodes".to_owned() } else { whole(disk.bytes) };
        let problem = problem.filter(|_| Some(disk.percent()) == fullest);
        let class = problem.map_or("", |problem| sign(problem.finding.severity).class);
        gauge(&format!("disk {}", disk.path.display()), Some(disk.percent()), &note, class)
    }));
    gauges
}

fn task(task: &TaskDetails) -> Value {
    json!({"name": task.name, "state": task.state, "memory": task.memory.map(small_size), "processor": task.processor})
}
