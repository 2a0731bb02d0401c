//! Nodes that are off on purpose. They are drained, and have a label until `skep node activate`.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::peers::Peer;
use skep_docker::{AWAY, Availability};
use skep_inventory::model::NodeName;
use skep_inventory::sharing;

use crate::absent::Absent;
use crate::cluster::floating::{self, carriers, sockets};
use crate::cluster::membership::is_manager;
use crate::cluster::quorum::quorum;
use crate::cluster::{ClusterView, Finding, Host, join, labelled_name};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::removal::availability;
use crate::plan::{PhaseName, Plan, Step};

/// Whether a member with this availability and these labels is away.
pub fn is_away(availability: Availability, labels: &BTreeMap<String, String>) -> bool {
    availability == Availability::Drain && labels.contains_key(AWAY)
}

/// The nodes that are away, if this host is a manager.
pub fn known_to(host: &Host) -> impl Iterator<Item = NodeName> {
    let records = host.records().into_iter().flatten();
    records
        .filter(|record| is_away(record.availability, &record.labels))
        .filter_map(labelled_name)
        .cloned()
        .map(NodeName)
}

/// The nodes that are away. If no manager lists the members, the notes of the hosts know them.
pub fn all(view: &ClusterView<'_>) -> BTreeSet<NodeName> {
    if view.hosts.values().any(|host| host.records().is_some()) {
        return view.hosts.values().flat_map(known_to).collect();
    }
    Absent::of(view).away
}

/// Whether a node has the label. An activation that was killed has ended its drain, and left that.
pub fn is_labelled(view: &ClusterView<'_>, node: &NodeName) -> bool {
    view.membership().named(node).is_some_and(|record| record.labels.contains_key(AWAY))
}

/// The nodes that are away, and do not answer.
pub fn off(view: &ClusterView<'_>) -> BTreeSet<NodeName> {
    all(view).into_iter().filter(|node| !view.hosts.contains_key(node)).collect()
}

/// The plan of `skep node away`.
pub fn leave(view: &ClusterView<'_>, nodes: &[NodeName]) -> Plan {
    if let Some(refusal) = costs_quorum(view, nodes) {
        return Plan::refused(vec![refusal]);
    }
    let mut plan = with_label(view, nodes, Availability::Drain, Some("true"));
    for share in nodes.iter().flat_map(|node| sharing::served(view.inventory, node)) {
        let message = format!("what uses the share {} hangs while {} is off", share.name, share.server);
        plan.warn([Finding::warning(message)
            .remedy("first stop that with `skep stack stop`, or give the share another `server`")]);
    }
    for (node, holder) in losing_holder(view, nodes).filter(|(node, _)| !has_stand_in(view, node, nodes)) {
        plan.warn([Finding::warning(format!(
            "{node} gets no backups on another node while {holder} is off"
        ))
        .remedy("add a node to `backup.holders`, or a second target to `backup.to`")]);
    }
    plan
}

/// The nodes that stay on, and whose backups another holder takes while these nodes are away.
pub fn needing_stand_in<'v>(
    view: &'v ClusterView<'_>,
    leaving: &'v [NodeName],
) -> impl Iterator<Item = &'v NodeName> {
    losing_holder(view, leaving).map(|(node, _)| node).filter(|node| has_stand_in(view, node, leaving))
}

/// Each node that stays on while the holder of its backups leaves, with the name of that holder.
fn losing_holder<'v>(
    view: &'v ClusterView<'_>,
    leaving: &'v [NodeName],
) -> impl Iterator<Item = (&'v NodeName, &'v str)> {
    view.hosts.iter().filter(|(node, _)| !leaving.contains(node)).filter_map(|(node, host)| {
        let holder = &*Peer::holder_of(&host.facts.backup.as_ref()?.peers, &node.0)?.name;
        leaving.contains(&holder.into()).then_some((node, holder))
    })
}

fn has_stand_in(view: &ClusterView<'_>, node: &NodeName, leaving: &[NodeName]) -> bool {
    let off = off(view);
    let stays = |name: NodeName| name != *node && !leaving.contains(&name) && !off.contains(&name);
    let mut peers = view.hosts[node].facts.backup.iter().flat_map(|has| &has.peers);
    peers.any(|peer| peer.takes_backups() && stays(peer.name.as_str().into()))
}

/// The plan of `skep node activate`.
pub fn activate(view: &ClusterView<'_>, nodes: &[NodeName]) -> Plan {
    with_label(view, nodes, Availability::Active, None)
}

/// The findings about floating addresses, without those that no node holds because their service `rests`.
pub fn floating_findings(
    view: &ClusterView<'_>,
    awaits_deployment: &dyn Fn(u16) -> bool,
    rests: impl Fn(u16) -> bool,
) -> Vec<Finding> {
    let carriers = carriers(view);
    let mut needed = sockets(view);
    needed.retain(|socket| !carriers[socket.ip()].is_empty() || !rests(socket.port()));
    floating::findings_of(view, needed, awaits_deployment)
}

fn with_label(view: &ClusterView<'_>, nodes: &[NodeName], wanted: Availability, value: Option<&str>) -> Plan {
    let mut plan = availability(view, nodes, wanted);
    let (Some(via), []) = (view.manager(), &plan.refusals[..]) else { return plan };
    let records = nodes.iter().filter_map(|node| view.membership().named(node));
    let steps = records.filter(|record| record.labels.contains_key(AWAY) != value.is_some()).map(|record| {
        let labels = BTreeMap::from_iter(value.map(|value| (AWAY.to_owned(), value.to_owned())));
        let remove = BTreeSet::from_iter(value.is_none().then(|| AWAY.to_owned()));
        Step::swarm(&via, SwarmAction::Label { node_id: Some(record.id.clone()), labels, remove })
    });
    plan.phases.extend(Plan::of(PhaseName::Labels, steps.collect()).phases);
    plan
}

fn costs_quorum(view: &ClusterView<'_>, nodes: &[NodeName]) -> Option<Finding> {
    let membership = view.membership();
    let leaving = Vec::from_iter(
        nodes.iter().filter_map(|node| membership.named(node)).filter(|record| is_manager(record)),
    );
    let others = membership
        .records()
        .filter(|record| !leaving.contains(record) && !is_away(record.availability, &record.labels));
    let staying = others.filter(|record| membership.answers(record)).count();
    if leaving.is_empty() || staying >= quorum(membership.managers().total) {
        return None;
    }
    let message = format!("without {}, the swarm has too few managers", join(nodes));
    Some(Finding::new(
        nodes,
        message,
        "first give that role to other nodes; `skep shutdown` switches all nodes off",
    ))
}
