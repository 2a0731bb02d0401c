//! Members of the swarm that are not in the inventory.
//!
//! Managers count in every quorum, so skep removes those that it added itself, and dead ones. Other members are only reported, because
//! somebody else may need them.

use skep_agent::backup::folders::labelled_volume;
use skep_agent::facts::SwarmNode;
use skep_docker::MemberState;
use skep_inventory::model::{Inventory, Node, NodeName};

use crate::cluster::membership::{
    Membership, NodeStanding, OurSwarm, is_manager, kept, role_differs, turn_to_go,
};
use crate::cluster::quorum::Shift;
use crate::cluster::{ClusterView, Finding, Standing, labelled_name};
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::steps::Planner;
use crate::plan::{PhaseName, Plan, Step};

/// Warns of members that are not in the inventory and stay in the swarm.
pub fn warning(inventory: &Inventory, membership: &Membership, roster: &OurSwarm) -> Option<Finding> {
    let stay = strangers(membership, roster).filter(|record| !leaves(inventory, membership, record));
    let stay: Vec<&SwarmNode> = stay.collect();
    let managers = stay.iter().filter(|record| is_manager(record)).count();
    let hostname = |node: &SwarmNode| match node.hostname.as_str() {
        "" => "still joining".to_owned(),
        hostname => hostname.to_owned(),
    };
    let list: Vec<String> =
        stay.iter().map(|node| format!("{} ({}, {})", node.id, hostname(node), node.role)).collect();
    let counted = match managers {
        0 => String::new(),
        1 => "; one of them is a manager and counts in every quorum".to_owned(),
        some => format!("; {some} of them are managers and count in every quorum"),
    };
    let message =
        format!("the swarm has members that are not in the inventory: {}{counted}", list.join(", "));
    (!stay.is_empty())
        .then(|| Finding::new(&[], message, "add them to the inventory").standing(Standing::OtherMembers))
}

impl Planner<'_> {
    /// Removes members that are not in the inventory: dead ones before other nodes take their place, living ones
    /// afterwards.
    pub(super) fn remove_outsiders(&mut self, roster: &OurSwarm, alive: bool) {
        let (view, membership) = (self.view, self.membership);
        // Nodes outside `--limit` are not changed, and members that are not in the inventory are always outside.
        let leaves =
            |record: &&SwarmNode| view.choices.limit.is_none() && leaves(view.inventory, membership, record);
        let mut leaving = Vec::from_iter(strangers(membership, roster).filter(leaves));
        leaving.retain(|record| membership.answers(record) == alive);
        leaving.sort_by_key(|record| turn_to_go(record));
        for record in leaving {
            let name = NodeName(labelled_name(record).unwrap_or(&record.hostname).clone());
            if !self.parity.keeps(&name) {
                self.add(&roster.via, |planner| planner.remove(name, record, alive));
            }
        }
    }

    fn remove(&mut self, name: NodeName, record: &SwarmNode, alive: bool) -> Result<SwarmAction, Finding> {
        if is_manager(record) {
            self.managers.shift(Shift::loss(alive), "remove", &name)?;
        }
        if alive {
            self.parity.lost = Some(name.clone());
            let message =
                format!("{name} is not in the inventory: it leaves the swarm, and its volumes stay on it");
            self.plan.warnings.push(Finding::new(&[], message, "to keep it, add it to the inventory"));
        }
        Ok(SwarmAction::Remove { node_id: record.id.clone(), name: name.0, labels: kept(record).0 })
    }
}

/// Removes the workers that only a restored backup knows: skep has added them, and they are down and not in the inventory. A
/// record with the label of a volume stays, because it says where those data were.
pub fn after_restore(view: &ClusterView<'_>) -> Plan {
    let has_no_data = |record: &SwarmNode| record.labels.keys().all(|key| labelled_volume(key).is_none());
    Plan::of(PhaseName::Swarm, remove_dead_workers(view.membership(), has_no_data))
}

/// Removes the workers that skep has added, that are down and not in the inventory, and for which `which` is true.
pub(crate) fn remove_dead_workers(membership: &Membership, which: impl Fn(&SwarmNode) -> bool) -> Vec<Step> {
    let Some(roster) = &membership.ours else { return Vec::new() };
    let is_dead = |record: &SwarmNode| record.state == MemberState::Down && !is_manager(record);
    let step = |record: &SwarmNode| {
        let name = labelled_name(record)?.clone();
        let action = SwarmAction::Remove { node_id: record.id.clone(), name, labels: kept(record).0 };
        Some(Step::swarm(&roster.via, action))
    };
    strangers(membership, roster).filter(|record| is_dead(record) && which(record)).filter_map(step).collect()
}

/// The members that are not in the inventory.
pub fn strangers<'m>(
    membership: &'m Membership,
    roster: &'m OurSwarm,
) -> impl Iterator<Item = &'m SwarmNode> {
    // A host that is still joining or recovering cannot report its node ID, but the label shows which record it has.
    let joining = |record: &SwarmNode| {
        use NodeStanding::{CutOff, Error, Locked, Pending};
        let standing = labelled_name(record).map(|label| membership.standing(&NodeName(label.clone())));
        matches!(standing, Some(Pending | CutOff { .. } | Error { .. } | Locked))
    };
    roster.nodes.iter().filter(move |record| {
        membership.name_of(record).is_none() && !joining(record) && !membership.is_ghost(record)
    })
}

/// Whether skep removes a member that is not in the inventory. It removes managers that it added itself, dead
/// managers, and records that a failed join or a forced new cluster left behind.
pub(super) fn leaves(inventory: &Inventory, membership: &Membership, record: &SwarmNode) -> bool {
    // A record with the address of a node may belong to that node under another name, while the node is off.
    let has_its_address = |node: &Node| {
        node.address == record.addr
            || node.advertise.is_some_and(|address| address.to_string() == record.addr)
    };
    let known = inventory.nodes.iter().any(has_its_address);
    if labelled_name(record).is_some() {
        return !known && (is_manager(record) || role_differs(record));
    }
    if record.state != MemberState::Down {
        return false;
    }
    if is_manager(record) {
        // Without a label, the record may belong to any node that cannot report its ID.
        let is_placed = |standing| matches!(standing, &NodeStanding::Member { .. } | &NodeStanding::Outside);
        return !known && !membership.answers(record) && membership.standings.values().all(is_placed);
    }
    // A record without a hostname got a certificate, but its node has never come.
    role_differs(record) || record.hostname.is_empty()
}

#[cfg(test)]
mod tests {
    use skep_docker::{MemberRole, NODE_LABEL};
    use skep_inventory::model::Role;

    use super::*;
    use crate::cluster::Choices;
    use crate::cluster::quorum::Managers;
    use crate::plan::Action;
    use crate::plan::swarm::steps::steps;
    use crate::world::{World, down, lead, record};

    const NODES: [(&str, Role); 4] =
        [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Manager), ("n4", Role::Worker)];

    /// Four nodes that are in the inventory, and a fifth that is no longer in it.
    fn with(change: impl Fn(SwarmNode) -> SwarmNode, roles: &[(&str, Role)]) -> (World, Vec<SwarmNode>) {
        let world = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
        let mut nodes: Vec<_> = roles.iter().map(|(name, role)| world.member(name, *role)).collect();
        let mut old = record("old", Role::Manager, "192.168.2.77".parse().unwrap());
        old.labels.insert(NODE_LABEL.to_owned(), "n9".to_owned());
        nodes.push(change(old));
        (world, lead(nodes))
    }

    fn planned(world: World, nodes: Vec<SwarmNode>) -> (Vec<String>, usize) {
        let plan = steps(&world.roster("c1", Some("home"), nodes).view());
        let action = |action: &Action| match action {
            Action::Swarm(SwarmAction::Remove { node_id, .. }) => format!("remove {node_id}"),
            other => other.describe().title,
        };
        (plan.steps.iter().map(|step| action(&step.action)).collect(), plan.problems.len())
    }

    #[test]
    fn a_dead_manager_goes_before_another_takes_its_place() {
        let roles =
            [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Worker), ("n4", Role::Worker)];
        let (world, nodes) = with(down, &roles);
        assert_eq!(
            planned(world, nodes),
            (vec!["remove old".to_owned(), "promote to manager".to_owned()], 0)
        );
    }

    #[test]
    fn a_living_manager_goes_after_its_successor_has_come() {
        let roles =
            [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Worker), ("n4", Role::Worker)];
        let (world, nodes) = with(|old| old, &roles);
        assert_eq!(
            planned(world, nodes),
            (vec!["promote to manager".to_owned(), "remove old".to_owned()], 0)
        );
    }

    #[test]
    fn a_living_manager_stays_while_its_successor_cannot_come() {
        let roles = [("n1", Role::Manager), ("n2", Role::Manager), ("n4", Role::Worker)];
        let (world, nodes) = with(|old| old, &roles);
        let plan = steps(&world.roster("c1", Some("home"), nodes).off("n3").view());
        assert_eq!(plan.steps, []);
        assert!(plan.problems.iter().any(|it| it.message.starts_with("n9 is a manager for now")), "{plan:?}");
    }

    #[test]
    fn what_may_be_somebody_elses_stays_and_an_even_number_is_a_problem() {
        let by_hand = |old: SwarmNode| SwarmNode { labels: Default::default(), ..old };
        let (world, nodes) = with(by_hand, &NODES);
        assert_eq!(planned(world, nodes), (vec![], 1), "a manager that joined by hand");
        let (mut world, nodes) = with(|old| old, &NODES);
        world.choices = Choices { limit: Some([NodeName::from("n1")].into()), ..Choices::default() };
        assert_eq!(planned(world, nodes).0, [""; 0], "outside the limit");
        let worker = |old: SwarmNode| SwarmNode { role: MemberRole::Worker, reachability: None, ..old };
        let (world, nodes) = with(worker, &NODES);
        assert_eq!(planned(world, nodes), (vec![], 0), "a worker");
    }

    #[test]
    fn a_node_with_another_name_that_is_off_is_not_removed() {
        let at_home = |old: SwarmNode| SwarmNode { addr: "192.168.2.4".to_owned(), ..down(old) };
        let (world, nodes) = with(at_home, &NODES[..3]);
        assert_eq!(planned(world.off("n4"), nodes).0, [""; 0]);
    }

    #[test]
    fn what_a_failed_join_left_is_removed_and_counts_as_nobody() {
        let left = |old: SwarmNode| SwarmNode { labels: Default::default(), reachability: None, ..down(old) };
        let (world, nodes) = with(left, &NODES);
        assert_eq!(planned(world, nodes), (vec!["remove old".to_owned()], 0));
        let never_came = |old| SwarmNode { hostname: String::new(), role: MemberRole::Worker, ..left(old) };
        let (world, nodes) = with(never_came, &NODES);
        assert_eq!(planned(world, nodes), (vec!["remove old".to_owned()], 0));
    }

    #[test]
    fn a_dead_manager_of_a_swarm_made_by_hand_goes_unless_it_may_be_a_node_that_is_off() {
        let dead = |old: SwarmNode| SwarmNode { labels: Default::default(), ..down(old) };
        let (world, nodes) = with(dead, &NODES);
        assert_eq!(planned(world, nodes), (vec!["remove old".to_owned()], 0));
        let (world, nodes) = with(dead, &NODES[..3]);
        assert_eq!(planned(world.off("n4"), nodes).0, [""; 0]);
    }

    #[test]
    fn the_old_record_of_a_manager_that_has_joined_again_does_not_vote_and_goes() {
        let twin = |old: SwarmNode| SwarmNode {
            labels: Default::default(),
            state: MemberState::Down,
            addr: "192.168.2.3".to_owned(),
            ..old
        };
        let (world, nodes) = with(twin, &NODES);
        assert_eq!(Managers::on_record(&nodes), Managers { total: 4, reachable: 3 });
        assert_eq!(planned(world, nodes), (vec!["remove its old, dead record old".to_owned()], 0));
    }
}
