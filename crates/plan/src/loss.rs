//! `skep node lost`: who takes the place of lost nodes, and how the swarm goes on without them.

pub mod edit;
pub mod swarm;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::peers::Peer;
use skep_docker::{Availability, Member, MemberRole, SwarmSnapshot};
use skep_inventory::hardware;
use skep_inventory::model::{Node, NodeName, Role};

use crate::away;
use crate::cluster::placement::eligible;
use crate::cluster::{ClusterView, Finding, failing};
use crate::plan::projects::can_run_projects;

/// Who gets what the inventory has given to lost nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reassignment {
    /// For each lost node, the one that gets its projects, shares and files.
    pub successors: BTreeMap<NodeName, NodeName>,
    /// The managers afterwards. Their number is odd, and the first one answers.
    pub managers: Vec<NodeName>,
}

impl Reassignment {
    /// `chosen` is the user's choice of a successor. `swarm` is empty without a leader.
    pub fn of(
        view: &ClusterView<'_>,
        swarm: &SwarmSnapshot,
        lost: &[NodeName],
        chosen: Option<&NodeName>,
    ) -> Result<Self, Finding> {
        let sound = Vec::from_iter(
            view.inventory.nodes.iter().filter(|node| !lost.contains(&node.name) && is_sound(view, node)),
        );
        let mut successors = BTreeMap::new();
        for node in lost {
            let candidates = sound.iter().filter(|other| chosen.is_none_or(|chosen| other.name == *chosen));
            let successor = candidates
                .min_by_key(|other| Drawbacks::of(view, node, &other.name))
                .ok_or_else(|| no_successor(node, chosen))?;
            successors.insert(node.clone(), successor.name.clone());
        }
        Ok(Self { successors, managers: managers(view, swarm, lost) })
    }

    /// The role that a node has afterwards.
    pub fn role(&self, node: &NodeName) -> Role {
        if self.managers.contains(node) { Role::Manager } else { Role::Worker }
    }

    /// The members afterwards. Without a leader, the inventory and the hosts describe them.
    pub fn members(&self, view: &ClusterView<'_>, swarm: &SwarmSnapshot) -> Vec<Member> {
        let mut members = Vec::new();
        for (node, host) in view.seen().filter(|(node, _)| !self.successors.contains_key(&node.name)) {
            let role =
                if self.role(&node.name) == Role::Manager { MemberRole::Manager } else { MemberRole::Worker };
            let listed =
                swarm.members.iter().find(|member| member.name() == node.name.0 && !member.is_down());
            let mut member = listed
                .cloned()
                .unwrap_or_else(|| Member::expected(&node.name.0, role, &host.facts.kernel.machine));
            member.set_role(role);
            node.labels.iter().for_each(|(key, value)| member.set_label(key, value));
            for path in view.inventory.hardware(&node.name).devices.values() {
                member.set_label(&hardware::label(path), "true");
            }
            if member.is_paused() {
                member.set_availability(Availability::Active);
            }
            members.push(member);
        }
        members
    }
}

/// What speaks against a successor, the weightiest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Drawbacks {
    lacks_compose: bool,
    missing_disks: usize,
    is_drained: bool,
    has_other_architecture: bool,
    /// The holder of the backups needs no network for the restore.
    is_not_holder: bool,
    room: Reverse<Option<u64>>,
}

impl Drawbacks {
    fn of(view: &ClusterView<'_>, lost: &NodeName, successor: &NodeName) -> Self {
        let inventory = view.inventory;
        let host = &view.hosts[successor];
        let membership = view.membership();
        let holder = host.facts.backup.as_ref().and_then(|has| Peer::holder_of(&has.peers, &lost.0));
        Self {
            lacks_compose: !can_run_projects(inventory, lost, host),
            missing_disks: inventory
                .hardware(lost)
                .disks
                .keys()
                .filter(|at| !inventory.hardware(successor).disks.contains_key(*at))
                .count(),
            is_drained: membership
                .named(successor)
                .is_some_and(|record| record.availability == Availability::Drain)
                || away::all(view).contains(successor),
            has_other_architecture: membership
                .named(lost)
                .is_some_and(|record| record.architecture != host.facts.kernel.machine),
            is_not_holder: holder.is_none_or(|holder| holder.name != successor.0),
            room: Reverse(host.facts.swarm_files.free.map(|bytes| bytes >> 30)),
        }
    }
}

fn is_sound(view: &ClusterView<'_>, node: &Node) -> bool {
    view.hosts.get(&node.name).is_some_and(|host| host.engine().is_some() && failing::of(host).is_none())
}

fn no_successor(lost: &NodeName, chosen: Option<&NodeName>) -> Finding {
    match chosen {
        Some(chosen) => Finding::new(
            &[],
            format!("{chosen} cannot take the work of {lost}: it is lost, off or failing"),
            "leave out `--to`",
        ),
        None => Finding::new(
            &[],
            format!("no other node works, so none can take the work of {lost}"),
            format!("switch one on, or run `skep node replace {lost} HOST`"),
        ),
    }
}

/// As many as before, if there are enough nodes.
fn managers(view: &ClusterView<'_>, swarm: &SwarmSnapshot, lost: &[NodeName]) -> Vec<NodeName> {
    let inventory = view.inventory;
    let needed = only_as_managers(swarm);
    let mut nodes = Vec::from_iter(inventory.nodes.iter().filter(|node| !lost.contains(&node.name)));
    nodes.retain(|node| node.role == Role::Manager || is_sound(view, node));
    nodes.sort_by_key(|node| {
        let serves = inventory.serve.iter().any(|serve| serve.policy.on.contains(&node.name));
        let leads = view.membership().named(&node.name).is_some_and(|record| record.leader);
        let is_away = away::all(view).contains(&node.name);
        Reverse((
            node.role == Role::Manager,
            is_sound(view, node),
            !is_away,
            needed.contains(&*node.name.0),
            serves,
            leads,
        ))
    });
    let most = nodes.len().min(inventory.managers().count());
    nodes.truncate(most.saturating_sub(1) | 1);
    nodes.sort_by_key(|node| !is_sound(view, node));
    nodes.into_iter().map(|node| node.name.clone()).collect()
}

/// The members that are the only place of a service, and only while they are managers.
fn only_as_managers(swarm: &SwarmSnapshot) -> BTreeSet<&str> {
    let only_place = |spec| {
        let [only] = eligible(spec, &swarm.members)[..] else { return None };
        let mut demoted = only.clone();
        demoted.set_role(MemberRole::Worker);
        eligible(spec, &[demoted]).is_empty().then(|| only.name())
    };
    swarm.specs().filter_map(only_place).collect()
}
