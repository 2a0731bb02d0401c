//! Each node's membership in the swarm, and members that the inventory does not have.

use super::super::engine::{INFO, without_name};
use super::NODES;
use crate::audit::{Check, CheckInput, Family};
use crate::cluster::health::Health;
use crate::cluster::membership::{Membership, NodeStanding};
use crate::cluster::remedy::remedy;
use crate::cluster::{Finding, Severity};
use crate::inventory::model::Node;
use crate::plan::swarm::{outsiders, refusal};

pub(in crate::audit) const NODE: Check = Check {
    id: "swarm-node",
    family: Family::Swarm,
    title: "the node is a healthy member",
    explanation: "The check finds each node in the swarm by the node ID that its own engine reports, never \
        by its host name, and compares it with the managers' records. It is a note if the node is in no \
        swarm yet, because `skep up` lets it join. It is an error if the node is down, unreachable for the \
        other managers, locked, in an error state (such as with an expired certificate) or in another swarm. \
        Each has its own fix. Another role than in the inventory is a warning, and so is a join that \
        continues in the background. A drained or paused node is a note. If the engine does not answer, the \
        state is unknown.",
    examine: nodes,
};

fn nodes(case: &CheckInput<'_>) -> Vec<Finding> {
    let (health, membership) = (Health::of(case.view), case.view.membership());
    let is_member = |node: &&Node| health.nodes.iter().any(|member| member.name.as_ref() == Some(&node.name));
    let nodes = case.inventory().nodes.iter();
    // A host that was not reached is judged only if the managers have a record of it.
    let judged = nodes.filter(|node| is_member(node) || case.view.hosts.contains_key(&node.name));
    judged.map(|node| place(node, &health, membership).about([node.name.clone()])).collect()
}

fn place(node: &Node, health: &Health, membership: &Membership) -> Finding {
    let (name, standing) = (&node.name, membership.standing(&node.name));
    let Some(member) = health.nodes.iter().find(|member| member.name.as_ref() == Some(name)) else {
        let missing = health.missing.iter().find(|missing| missing.name == *name);
        let why = missing.map_or("not in the swarm", |missing| &missing.why);
        let why = if *standing == NodeStanding::Outside { format!("{why} yet") } else { why.to_owned() };
        let finding = Finding::rated(severity(standing), why).seen(INFO, state(standing));
        return finding.remedy(remedy(&name.0, standing, membership));
    };
    let seen = |finding: Finding| {
        let reachable = member.reachability.as_ref().map(|word| format!(", {word}")).unwrap_or_default();
        finding.seen(
            NODES,
            format!(
                "{}: {}, {}, {}{reachable}",
                member.node_id, member.role, member.state, member.availability
            ),
        )
    };
    if let Some(finding) = health.node_finding(node, membership) {
        let role = member.state == "ready" && member.role != node.role;
        let severity = if role { Severity::Warning } else { Severity::Error };
        let message = without_name(&finding.message, name).to_owned();
        return seen(Finding::rated(severity, message)).remedy(finding.help());
    }
    match member.availability.as_str() {
        "active" => seen(Finding::ok(format!("a {} of the swarm, ready", member.role))),
        other => {
            let message = format!("a {} of the swarm, but on {other}: it gets no tasks", member.role);
            seen(Finding::note(message)).remedy(format!(
                "to end that, run `docker node update --availability active {}` on a manager",
                member.node_id
            ))
        }
    }
}

/// How bad it is that a node is not a member, by the reason.
fn severity(standing: &NodeStanding) -> Severity {
    match standing {
        NodeStanding::Outside => Severity::Note,
        NodeStanding::Pending => Severity::Warning,
        NodeStanding::Unknown(_) => Severity::Unknown,
        NodeStanding::Member { .. }
        | NodeStanding::CutOff { .. }
        | NodeStanding::Foreign { .. }
        | NodeStanding::Unplaced { .. }
        | NodeStanding::Error { .. }
        | NodeStanding::Locked => Severity::Error,
    }
}

/// What the engine reports, as evidence.
pub(super) fn state(standing: &NodeStanding) -> String {
    match standing {
        NodeStanding::Outside => "LocalNodeState inactive".to_owned(),
        NodeStanding::Pending => "LocalNodeState pending".to_owned(),
        NodeStanding::Locked => "LocalNodeState locked".to_owned(),
        NodeStanding::Error { cause } => format!("LocalNodeState error: {cause}"),
        NodeStanding::Unknown(_) => "no answer".to_owned(),
        NodeStanding::Member { node_id, .. }
        | NodeStanding::CutOff { node_id, .. }
        | NodeStanding::Foreign { node_id, .. }
        | NodeStanding::Unplaced { node_id, .. } => {
            format!("NodeID {node_id}")
        }
    }
}

pub(in crate::audit) const MEMBERS: Check = Check {
    id: "swarm-members",
    family: Family::Swarm,
    title: "all members are in the inventory",
    explanation: "A manager lists the members of the swarm. Two hosts with one node ID are copies of one \
        card: an error. So is another machine whose label `skep.node` has the name of a node, because it is \
        unclear which of the two is meant. Members that the inventory lacks are a warning: managers among \
        them count in every quorum, and skep does not maintain them. Dead records of a node that was set up again \
        are a warning, too, and `skep up` removes them.",
    examine: members,
};

fn members(case: &CheckInput<'_>) -> Vec<Finding> {
    let membership = case.view.membership();
    let mut verdicts: Vec<Finding> = refusal::clones(case.view)
        .iter()
        .chain(&refusal::rivals(membership))
        .map(|finding| {
            finding
                .clone()
                .counted_as(Severity::Error)
                .seen(NODES, "node IDs and the label skep.node")
                .about(finding.nodes.clone())
        })
        .collect();
    let Some(roster) = &membership.ours else { return verdicts };
    if let Some(finding) = outsiders::warning(case.inventory(), membership, roster) {
        verdicts.push(
            finding
                .counted_as(Severity::Warning)
                .seen(NODES, format!("{} members", roster.nodes.len()))
                .about([]),
        );
    }
    for node in &case.inventory().nodes {
        for record in membership.ghosts(&node.name) {
            let message = format!(
                "the swarm still has a dead record from an earlier setup of this node: {} ({}, {})",
                record.id, record.role, record.state
            );
            let warning = Finding::warning(message).seen(NODES, &record.id).remedy("`skep up` removes it");
            verdicts.push(warning.about([node.name.clone()]));
        }
    }
    if verdicts.is_empty() {
        let ok = Finding::ok("all members are in the inventory")
            .seen(NODES, format!("{} members", roster.nodes.len()));
        verdicts.push(ok.about([]));
    }
    verdicts
}
