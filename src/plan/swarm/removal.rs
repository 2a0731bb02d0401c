//! Plans how nodes leave the swarm for good.

use crate::cluster::is_labelled;
use crate::cluster::membership::{Membership, NodeStanding, OurSwarm, Unknown, is_manager, kept};
use crate::cluster::quorum::{Managers, Shift};
use crate::cluster::remedy::remedy;
use crate::cluster::{Finding, View};
use crate::facts::SwarmNode;
use crate::inventory::model::{NodeName, Role};
use crate::plan::swarm::{SwarmAction, refusal};
use crate::plan::{Phase, PhaseName, Plan, Step};

/// The plan after which `nodes` are no longer in the swarm. Workers leave first. Nodes that are in no swarm need no step.
pub fn removal(view: &View<'_>, nodes: &[NodeName]) -> Plan {
    let membership = view.membership();
    let managers = membership.managers();
    let mut leaving = Leaving { membership, managers, steps: Vec::new(), refusals: Vec::new() };
    let is_manager = |name: &&NodeName| leaving.record(name).is_some_and(is_manager);
    let (last, first): (Vec<_>, Vec<_>) = nodes.iter().partition(is_manager);
    first.into_iter().chain(last).for_each(|name| leaving.leaves(name));
    all_or_nothing(leaving.steps, leaving.refusals)
}

/// The plan after which `nodes` have this availability: `active` or `drain`.
pub fn availability(view: &View<'_>, nodes: &[NodeName], wanted: &str) -> Plan {
    let membership = view.membership();
    let (mut steps, mut refusals) = (Vec::new(), Vec::new());
    for name in nodes {
        let labelled = |record: &&SwarmNode| is_labelled(record, name);
        let records = membership.records();
        let via = membership.ours.as_ref().map(|roster| &roster.via);
        match (membership.record(name).or_else(|| records.into_iter().find(labelled)), via) {
            (Some(record), Some(_)) if record.availability == wanted => {}
            (Some(record), Some(via)) => {
                let (node_id, availability) = (record.id.clone(), wanted.to_owned());
                let action = SwarmAction::SetAvailability { node_id, name: name.0.clone(), availability };
                steps.push(Step::swarm(via, action));
            }
            _ => refusals.push(Finding::of(
                name,
                format!("{name} is not in the swarm, or no manager answers"),
                "`skep status` shows the swarm, `skep up` lets nodes join it",
            )),
        }
    }
    all_or_nothing(steps, refusals)
}

/// A plan with these steps, or without any if one of the nodes is refused.
fn all_or_nothing(steps: Vec<Step>, refusals: Vec<Finding>) -> Plan {
    let phases = match steps.is_empty() || !refusals.is_empty() {
        true => Vec::new(),
        false => vec![Phase { name: PhaseName::Swarm, steps }],
    };
    Plan { refusals, ..Plan::new(phases) }
}

struct Leaving<'a> {
    membership: &'a Membership,
    managers: Managers,
    steps: Vec<Step>,
    refusals: Vec<Finding>,
}

impl Leaving<'_> {
    /// The member that skep labelled with this name.
    fn record(&self, name: &NodeName) -> Option<&SwarmNode> {
        let records = self.membership.records();
        records.into_iter().find(|record| match self.membership.standing(name) {
            NodeStanding::Member { node_id, .. } => record.id == *node_id,
            _ => is_labelled(record, name),
        })
    }

    fn leaves(&mut self, name: &NodeName) {
        match (self.membership.standing(name).clone(), self.record(name).cloned(), &self.membership.ours) {
            (NodeStanding::Outside, None, _) => {}
            (NodeStanding::Member { node_id, role, .. }, _, _) => {
                if role == Role::Worker || self.may_lose(name, Shift::Demote) {
                    self.step(name, SwarmAction::Leave { node_id, role });
                }
            }
            (NodeStanding::Unknown(_) | NodeStanding::Outside, Some(record), Some(OurSwarm { via, .. }))
                if record.state == "down" =>
            {
                if !is_manager(&record) || self.may_lose(name, Shift::Forget) {
                    self.step(
                        via,
                        SwarmAction::Remove {
                            labels: kept(&record).0,
                            node_id: record.id,
                            name: name.0.clone(),
                        },
                    );
                }
            }
            (NodeStanding::Unknown(_), Some(_), _) => self.refuse(
                name,
                format!("{name} does not answer skep, but still works in the swarm"),
                "let SSH reach it, or switch it off and wait until `skep status` shows that it is down"
                    .to_owned(),
            ),
            (NodeStanding::Unknown(_), None, Some(_)) => {}
            (NodeStanding::Unknown(Unknown::Unreachable), None, None) if self.is_before_swarm() => {}
            (standing, ..) => self.refuse(
                name,
                format!("skep cannot tell how {name} leaves the swarm"),
                remedy(&name.0, &standing, self.membership),
            ),
        }
    }

    /// Whether no host that answers is in a swarm.
    fn is_before_swarm(&self) -> bool {
        let outside = |standing: &NodeStanding| {
            matches!(standing, NodeStanding::Outside | NodeStanding::Unknown(Unknown::Unreachable))
        };
        self.membership.standings.values().all(outside)
    }

    /// Whether the others keep a quorum without this manager. If not, adds a refusal.
    fn may_lose(&mut self, name: &NodeName, shift: Shift) -> bool {
        if self.managers.total == 1 {
            let message = format!("{name} is the only manager: without it, the swarm is lost");
            self.refuse(name, message, "make another node a manager first: `skep node promote`".to_owned());
            return false;
        }
        match self.managers.after(shift) {
            Some(after) => self.managers = after,
            None => self.refusals.push(refusal::no_quorum(name, "remove", self.managers)),
        }
        self.refusals.is_empty()
    }

    fn refuse(&mut self, name: &NodeName, message: String, help: String) {
        self.refusals.push(Finding::of(name, message, help));
    }

    fn step(&mut self, node: &NodeName, action: SwarmAction) {
        self.steps.push(Step::swarm(node, action));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::world::{World, down, lead};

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
}
