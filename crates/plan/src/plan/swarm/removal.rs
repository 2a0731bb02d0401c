//! Plans how nodes leave the swarm for good.

mod parity;

use skep_agent::backup::folders::labelled_volume;
use skep_agent::facts::SwarmNode;
use skep_base::words::list;
use skep_docker::{Availability, MemberState, NODE_LABEL};
use skep_inventory::hardware;
use skep_inventory::model::NodeName;

use crate::cluster::membership::{Membership, NodeStanding, Unknown, is_manager, kept, turn_to_go};
use crate::cluster::obstacle::{self, why_unread};
use crate::cluster::quorum::{Managers, Shift};
use crate::cluster::remedy::remedy;
use crate::cluster::volume_labels::Place;
use crate::cluster::{ClusterView, Finding, Holdings, is_labelled, kept_labels, restoring};
use crate::plan::swarm::SwarmAction;
use crate::plan::{PhaseName, Plan, Step};

/// The plan after which `nodes` are no longer in the swarm. Nodes that are in no swarm need no step.
pub fn removal(view: &ClusterView<'_>, nodes: &[NodeName]) -> Plan {
    let membership = view.membership();
    let mut managers = membership.managers();
    let mut nodes: Vec<_> = nodes.iter().collect();
    nodes.sort_by_key(|name| record(membership, name).map(turn_to_go));
    all_or_nothing(nodes.into_iter().map(|name| leave(membership, &mut managers, name)))
}

/// The plan after which all nodes have left, and the swarm has ended with what it `holds`. The tasks stop first, so that
/// none moves from node to node.
pub fn of_all(view: &ClusterView<'_>, holds: Holdings) -> Plan {
    let membership = view.membership();
    let mut nodes = Vec::from_iter(view.inventory.nodes.iter().map(|node| node.name.clone()));
    let Some(roster) = &membership.ours else { return removal(view, &nodes) };
    let is_listed = |member: &SwarmNode| {
        nodes.iter().filter_map(|name| record(membership, name)).any(|own| own.id == member.id)
    };
    let others = Vec::from_iter(membership.records().filter(|it| !is_listed(it)).map(|it| &it.hostname));
    if !others.is_empty() {
        let message = format!("the swarm has members that are not in the inventory: {}", list(&others));
        let help = "add them with `skep node add` to end the swarm; docs/leave.md says how to keep it";
        return Plan::refused(vec![Finding::new(&[], message, help)]);
    }
    let leader = membership.records().find(|member| member.leader);
    let last = leader.and_then(|leader| membership.name_of(leader)).unwrap_or(&roster.via);
    nodes.retain(|name| name != last);
    let leaving = removal(view, &nodes);
    if !leaving.refusals.is_empty() {
        return leaving;
    }
    let mut steps = Vec::new();
    if holds.services > 0 {
        steps.push(Step::swarm(last, SwarmAction::PauseTasks));
    }
    steps.extend(leaving.steps().map(|(_, step)| step.clone()));
    let end = SwarmAction::End { swarm: roster.cluster.id.clone(), name: view.inventory.name.clone(), holds };
    steps.push(Step::swarm(last, end));
    Plan::of(PhaseName::Swarm, steps)
}

/// What becomes of the labels of a node that leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LabelsAfter {
    /// It gets them back with its next join.
    Kept,
    /// It leaves the inventory too.
    Forgotten,
}

/// The [`removal`] with an odd number of managers at its end, after the steps that keep or forget the labels of these nodes.
pub fn with_labels(view: &ClusterView<'_>, nodes: &[NodeName], after: LabelsAfter) -> Plan {
    let mut plan = parity::keep_odd(view, nodes, removal(view, nodes));
    let membership = view.membership();
    let before = kept_labels::all(membership);
    let Some(via) = view.manager().filter(|_| plan.refusals.is_empty()) else { return plan };
    let mut wanted = before.clone();
    for (name, record) in nodes.iter().filter_map(|name| Some((name, record(membership, name)?))) {
        let (mut labels, listed) = (kept(record).0, view.inventory.node(name).map(|node| &node.labels));
        // Its name stays among them, so there always is a step to which the gate can add new pins.
        labels.retain(|key, _| {
            !key.starts_with(hardware::LABEL) && listed.is_none_or(|it| !it.contains_key(key))
        });
        labels.insert(NODE_LABEL.to_owned(), name.0.clone());
        let is_only =
            |key: &String| membership.records().filter(|it| it.labels.contains_key(key)).count() == 1;
        for (key, value) in
            labels.iter_mut().filter(|(key, _)| labelled_volume(key).is_some() && is_only(key))
        {
            // Its services start again only after skep has seen the data. No node that left earlier has them.
            *value = Place::Lost.to_string();
            wanted.values_mut().for_each(|other| drop(other.remove(key)));
        }
        wanted.insert(name.clone(), labels);
    }
    for (_, labels) in
        wanted.iter_mut().filter(|(name, _)| after == LabelsAfter::Forgotten && nodes.contains(name))
    {
        labels.clear();
    }
    wanted.retain(|name, labels| before.get(name).map_or(!labels.is_empty(), |before| before != labels));
    let steps =
        wanted.into_iter().map(|(name, labels)| Step::swarm(&via, SwarmAction::KeepLabels { name, labels }));
    plan.phases.splice(..0, Plan::of(PhaseName::Labels, steps.collect()).phases);
    plan
}

/// The plan after which `nodes` have this availability: `active` or `drain`.
pub fn availability(view: &ClusterView<'_>, nodes: &[NodeName], wanted: Availability) -> Plan {
    if let Some(unfinished) = restoring::unfinished(view)
        && wanted == Availability::Active
    {
        return Plan::refused(vec![unfinished]);
    }
    all_or_nothing(nodes.iter().map(|name| {
        let Some((record, via)) = record(view.membership(), name).zip(view.manager()) else {
            let message = format!("{name} is not in the swarm, or no manager answers");
            return Err(Finding::of(
                name,
                message,
                "`skep status` shows the swarm, `skep up` lets nodes join it",
            ));
        };
        let node_id = record.id.clone();
        let action = SwarmAction::SetAvailability { node_id, name: name.0.clone(), availability: wanted };
        Ok((record.availability != wanted).then(|| Step::swarm(&via, action)))
    }))
}

/// A plan with these steps, or without any if one of the nodes is refused.
fn all_or_nothing(planned: impl Iterator<Item = Result<Option<Step>, Finding>>) -> Plan {
    let mut refusals = Vec::new();
    let steps = planned.filter_map(|step| step.map_err(|refusal| refusals.push(refusal)).ok()?).collect();
    if refusals.is_empty() { Plan::of(PhaseName::Swarm, steps) } else { Plan::refused(refusals) }
}

/// The member that the node is, or else the one that skep labelled with its name.
fn record<'m>(membership: &'m Membership, name: &NodeName) -> Option<&'m SwarmNode> {
    membership.record(name).or_else(|| membership.records().find(|record| is_labelled(record, name)))
}

/// The step that takes a node out of the swarm. None if it is in none.
fn leave(membership: &Membership, managers: &mut Managers, name: &NodeName) -> Result<Option<Step>, Finding> {
    use NodeStanding::{Member, Outside};
    let mut lose = |record: &SwarmNode, shift| match (is_manager(record), managers.total) {
        (false, _) => Ok(()),
        (true, 1) => {
            let message = format!("{name} is the only manager: without it, the swarm is lost");
            Err(Finding::of(name, message, "make another node a manager first: `skep node promote`"))
        }
        (true, _) => managers.shift(shift, "remove", name),
    };
    let is_outside =
        |standing: &NodeStanding| matches!(standing, Outside | NodeStanding::Unknown(Unknown::Unreachable));
    match (membership.standing(name), record(membership, name), &membership.ours) {
        (Outside, None, _) | (NodeStanding::Unknown(_), None, Some(_)) => Ok(None),
        (Member { node_id, role, .. }, Some(record), _) => {
            lose(record, Shift::Demote)?;
            Ok(Some(Step::swarm(name, SwarmAction::Leave { node_id: node_id.clone(), role: *role })))
        }
        (NodeStanding::Unknown(_) | Outside, Some(record), Some(roster))
            if record.state == MemberState::Down =>
        {
            lose(record, Shift::Forget)?;
            let (node_id, labels) = (record.id.clone(), kept(record).0);
            Ok(Some(Step::swarm(&roster.via, SwarmAction::Remove { node_id, name: name.0.clone(), labels })))
        }
        (NodeStanding::Unknown(_), Some(_), _) if membership.obstacles.contains_key(name) => {
            let why = why_unread(std::slice::from_ref(name), &membership.obstacles, "");
            let help = format!(
                "{}, or switch it off and wait until `skep status` shows that it is down",
                obstacle::help(&name.0)
            );
            Err(Finding::of(name, format!("{name} still works in the swarm, but {why}"), help))
        }
        (NodeStanding::Unknown(_), Some(_), _) => {
            let help =
                "let SSH reach it, or switch it off and wait until `skep status` shows that it is down";
            Err(Finding::of(name, format!("{name} does not answer skep, but still works in the swarm"), help))
        }
        // No host that answers is in a swarm.
        (_, None, None) if membership.standings.values().all(is_outside) => Ok(None),
        (standing, ..) => {
            let message = format!("skep cannot tell how {name} leaves the swarm");
            Err(Finding::of(name, message, remedy(&name.0, standing, membership)))
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role;

    use super::*;
    use crate::world::{World, down, lead};

    /// The steps and refusals for a swarm in which `off` are down and do not answer.
    fn planned(roles: &[(&str, Role)], off: &[&str], leaving: &[&str]) -> (Vec<String>, Vec<String>) {
        let mut world =
            World::new("home").manager("n1").manager("n2").manager("n3").worker("n4").worker("n5");
        let record = |(name, role): &(&str, Role)| {
            let record = world.member(name, *role);
            if off.contains(name) { down(record) } else { record }
        };
        let records = lead(roles.iter().map(record).collect());
        world = world.roster("c1", Some("home"), records);
        for name in off {
            world = world.off(name);
        }
        let names: Vec<NodeName> = leaving.iter().map(|name| NodeName::from(*name)).collect();
        let plan = removal(&world.view(), &names);
        let steps = plan.steps().map(|(_, step)| format!("{} {}", step.node, step.action.describe().title));
        (steps.collect(), plan.refusals.into_iter().map(|finding| finding.message).collect())
    }

    const M: Role = Role::Manager;
    const W: Role = Role::Worker;

    #[test]
    fn workers_leave_before_managers_and_the_dead_are_removed_by_others() {
        let roles = [("n1", M), ("n2", M), ("n3", M), ("n4", W)];
        let (steps, refusals) = planned(&roles, &[], &["n3", "n4", "n5"]);
        assert_eq!(steps, ["n4 leave the swarm, as worker", "n3 leave the swarm, as manager"]);
        assert_eq!(refusals, [""; 0]);
        let (steps, refusals) = planned(&roles, &["n3"], &["n3"]);
        assert_eq!(steps, ["n1 remove the member n3 (id-n3), which is not in the inventory"]);
        assert_eq!(refusals, [""; 0]);
    }

    #[test]
    fn a_dead_manager_leaves_first_and_the_leader_last() {
        let roles = [("n1", M), ("n2", M), ("n3", M)];
        let (steps, _) = planned(&roles, &[], &["n1", "n2"]);
        assert_eq!(steps, ["n2 leave the swarm, as manager", "n1 leave the swarm, as manager"]);
        let (steps, _) = planned(&roles, &["n3"], &["n2", "n3"]);
        let dead = "n1 remove the member n3 (id-n3), which is not in the inventory";
        assert_eq!(steps, [dead, "n2 leave the swarm, as manager"]);
    }

    #[test]
    fn a_host_that_was_never_reached_needs_no_step() {
        let names = ["n2".into()];
        let bare = World::new("home").manager("n1").worker("n2").off("n2");
        assert_eq!(removal(&bare.view(), &names), Plan::new(Vec::new()));
    }

    #[test]
    fn no_quorum_is_given_up() {
        let (steps, refusals) = planned(&[("n1", M), ("n4", W)], &[], &["n1"]);
        assert!(steps.is_empty() && refusals[0].contains("is the only manager"), "{refusals:?}");
        let three = [("n1", M), ("n2", M), ("n3", M)];
        let (steps, refusals) = planned(&three, &["n3"], &["n2"]);
        assert!(steps.is_empty() && refusals[0].contains("cannot remove n2"), "{refusals:?}");
    }

    /// The steps in the swarm and the findings, if the inventory gives three managers and a worker these roles.
    fn with_roles(wanted: [Role; 4], leaving: &str, limit: Option<&str>) -> Vec<String> {
        let members = [("n1", M), ("n2", M), ("n3", M), ("n4", W)];
        let world = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
        let mut world = world.swarm("c1", Some("home"), &members);
        world.inventory.nodes.iter_mut().zip(wanted).for_each(|(node, role)| node.role = role);
        world.choices.limit = limit.map(|node| [node.into()].into());
        let plan = with_labels(&world.view(), &[leaving.into()], LabelsAfter::Forgotten);
        let steps = plan.steps().map(|(_, step)| format!("{} {}", step.node, step.action.describe().title));
        steps
            .chain(plan.warnings.iter().chain(&plan.refusals).map(|finding| finding.message.clone()))
            .collect()
    }

    #[test]
    fn a_manager_that_leaves_has_a_partner() {
        let leaves = |node: &str| format!("{node} leave the swarm, as manager");
        assert_eq!(with_roles([M, W, M, W], "n3", None), [&leaves("n3"), "n2 demote to worker"]);
        assert_eq!(with_roles([M, W, M, W], "n1", None), ["n2 demote to worker", &leaves("n1")]);
        assert_eq!(with_roles([M, M, M, M], "n3", None), ["n4 promote to manager", &leaves("n3")]);
        assert_eq!(with_roles([M, W, M, W], "n4", None), ["n4 leave the swarm, as worker"]);
        let for_now = with_roles([M, M, M, W], "n3", None);
        assert!(for_now[1] == "n2 demote to worker" && for_now[2].contains("worker for now"), "{for_now:?}");
        let limited = with_roles([M, W, M, W], "n3", Some("n3"));
        assert!(limited[0].starts_with("the swarm would have 2 managers"), "{limited:?}");
    }
}
