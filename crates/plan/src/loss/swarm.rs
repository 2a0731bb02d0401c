//! How the swarm goes on without lost nodes.

use skep_agent::facts::SwarmNode;
use skep_docker::MemberState;
use skep_inventory::model::{NodeName, Role};

use super::Reassignment;
use crate::away;
use crate::cluster::membership::{NodeStanding, is_manager, kept, role_differs};
use crate::cluster::quorum::quorum;
use crate::cluster::{ClusterView, Finding, failing, is_labelled, join};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::outsiders::remove_dead_workers;
use crate::plan::{PhaseName, Plan, Step};

/// What is left of the swarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Left {
    /// It keeps a leader.
    Quorum,
    /// Too few managers for that.
    Minority,
    /// No manager.
    Workers,
}

/// Fails if a node that is not called lost may know more.
pub fn left(view: &ClusterView<'_>, lost: &[NodeName]) -> Result<Left, Finding> {
    let membership = view.membership();
    let managers = managers_left(view, lost);
    let leaving = lost.iter().filter(|node| can_leave(view, node) && is_managing(view, node)).count();
    if membership.ours.is_some() && managers + leaving >= quorum(membership.managers().total) {
        return Ok(Left::Quorum);
    }
    let others = view
        .inventory
        .nodes
        .iter()
        .filter(|node| !lost.contains(&node.name) && (managers == 0 || node.role == Role::Manager));
    let unread = Vec::from_iter(
        others
            .map(|node| node.name.clone())
            .filter(|node| matches!(membership.standing(node), NodeStanding::Unknown(_))),
    );
    if unread.is_empty() {
        return Ok(if managers > 0 { Left::Minority } else { Left::Workers });
    }
    let all = Vec::from_iter(lost.iter().chain(&unread).map(|node| &*node.0)).join(" ");
    let away = Vec::from_iter(away::all(view).into_iter().filter(|node| unread.contains(node)));
    if !away.is_empty() {
        let message = format!(
            "the swarm has to start again, but {} is away, and its data would stay behind",
            join(&away)
        );
        return Err(Finding::new(
            &[],
            message,
            format!("switch it on, and run this again; only if it is lost too, run `skep node lost {all}`"),
        ));
    }
    let message = format!(
        "the swarm has to start again, but {} may still have the old one, and cannot be read",
        join(&unread)
    );
    Err(Finding::new(&[], message, format!("switch it on; if it is lost too, run `skep node lost {all}`")))
}

/// How many other hosts have the state of the swarm.
pub fn managers_left(view: &ClusterView<'_>, lost: &[NodeName]) -> usize {
    view.hosts.keys().filter(|node| !lost.contains(node) && is_managing(view, node)).count()
}

/// Whether a node works well enough to leave the swarm by itself.
pub fn can_leave(view: &ClusterView<'_>, node: &NodeName) -> bool {
    matches!(view.membership().standing(node), NodeStanding::Member { ready: true, .. })
        && !failing::stops_writes(&view.hosts[node])
}

/// Makes the first of the next managers one now, so that the only manager can leave.
pub fn hand_over(view: &ClusterView<'_>, reassignment: &Reassignment) -> Plan {
    let next =
        reassignment.managers.iter().take(1).filter_map(|node| Some((node, view.membership().record(node)?)));
    let steps = next
        .filter(|(_, record)| !is_manager(record))
        .map(|(node, record)| Step::swarm(node, SwarmAction::Promote { node_id: record.id.clone() }));
    Plan::of(PhaseName::Swarm, steps.collect())
}

/// Lets these hosts forget their swarm. Its files stay beside their old place.
pub fn set_aside(view: &ClusterView<'_>, which: impl Fn(&NodeName) -> bool) -> Plan {
    let members = view.hosts.iter().filter(|(node, host)| which(node) && host.has_joined());
    let steps = members.map(|(node, host)| {
        Step::swarm(node, SwarmAction::SetAside { root: host.facts.swarm_files.data_directory().to_owned() })
    });
    Plan::of(PhaseName::Engine, steps.collect())
}

/// The lost nodes that the swarm has not given up, although they do not answer skep.
pub fn still_counted(view: &ClusterView<'_>, lost: &[NodeName]) -> Vec<NodeName> {
    let membership = view.membership();
    let is_of_a_host =
        |record: &SwarmNode| membership.name_of(record).is_some_and(|node| view.hosts.contains_key(node));
    let counts = |node: &&NodeName| {
        membership.records().any(|record| {
            is_labelled(record, node) && record.state != MemberState::Down && !is_of_a_host(record)
        })
    };
    lost.iter().filter(counts).cloned().collect()
}

/// Removes the lost workers, once they have left the inventory. The plan of the hosts removes managers, and keeps their number
/// odd. A node that has started the backup of a lost manager has its record, and loses its labels.
pub fn forget(view: &ClusterView<'_>, lost: &[NodeName]) -> Plan {
    let membership = view.membership();
    let is_lost = |record: &&SwarmNode| lost.iter().any(|node| is_labelled(record, node));
    let mut steps = remove_dead_workers(membership, |record| is_lost(&record) && !role_differs(record));
    for node in view.hosts.keys() {
        if let Some(record) = membership.record(node).filter(is_lost) {
            let remove = kept(record).0.into_keys().collect();
            steps.push(Step::swarm(
                node,
                SwarmAction::Label { node_id: Some(record.id.clone()), labels: [].into(), remove },
            ));
        }
    }
    Plan::of(PhaseName::Swarm, steps)
}

fn is_managing(view: &ClusterView<'_>, node: &NodeName) -> bool {
    let membership = view.membership();
    match &membership.ours {
        Some(_) => matches!(membership.standing(node), NodeStanding::Member { role: Role::Manager, .. }),
        None => membership.on_disk.get(node).is_some_and(|files| files.manager),
    }
}
