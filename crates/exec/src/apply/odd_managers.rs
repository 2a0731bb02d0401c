//! Keeps the number of managers odd after a node has failed.
//!
//! A plan changes managers in pairs. If a node fails before its turn, the last change of the plan has no partner.

use skep_agent::facts::SwarmNode;
use skep_agent::host::Fault;
use skep_base::words::even_managers;
use skep_inventory::model::{NodeName, Role};
use skep_plan::cluster::membership::{can_vote, is_manager};
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::{Plan, Step};

use super::{Executor, locked};

impl Executor<'_> {
    /// Why a step must not change the managers. None if it may.
    pub(super) async fn lacks_partner(&self, step: &Step) -> Option<Fault> {
        if let Some(fault) = Box::pin(self.unreached_partner(step)).await {
            return Some(fault);
        }
        let failed = self.failed_nodes();
        if failed.is_empty() || !may_change_managers(step.action.of_swarm()?) {
            return None;
        }
        let read = async |again| Ok(self.swarm.manager(&step.node, again).await?.1.nodes().await?);
        match Box::pin(self.through(&step.node, read)).await {
            Ok(members) => unpaired(self.plan, step, &failed, &members),
            Err(fault) => Some(fault),
        }
    }

    /// Before the first node becomes a manager, the ports of those that are promoted later are tried.
    async fn unreached_partner(&self, step: &Step) -> Option<Fault> {
        let is_promotion = |step: &&Step| matches!(step.action.of_swarm(), Some(SwarmAction::Promote { .. }));
        let is_join = |step: &&Step| {
            matches!(step.action.of_swarm(), Some(SwarmAction::Join { role: Role::Manager, .. }))
        };
        let steps = self.plan.steps().map(|(_, step)| step);
        let gains = Vec::from_iter(steps.filter(|step| is_promotion(step) || is_join(step)));
        let (_, later) = gains.split_first().filter(|(first, _)| **first == step)?;
        for Step { node: partner, .. } in later.iter().copied().filter(is_promotion) {
            // If its engine cannot be asked, its own step says why.
            let Ok(engine) = self.swarm.engine(partner).await else { continue };
            let Ok(local) = engine.local().await else { continue };
            if let Err(fault) = self.swarm.may_be_promoted(partner, &local.node_addr).await {
                let cause = format!("is a worker for now, because {partner} {}", fault.cause);
                return Some(Fault { what: step.node.to_string(), cause, ..fault });
            }
        }
        None
    }

    fn failed_nodes(&self) -> Vec<NodeName> {
        let accounts = locked(&self.accounts);
        accounts.iter().filter(|(_, account)| account.fault.is_some()).map(|(node, _)| node.clone()).collect()
    }
}

/// The step by which a new manager joins as a worker instead. None for any other step.
pub(super) fn as_worker(step: &Step) -> Option<Step> {
    let &SwarmAction::Join { advertise, .. } = step.action.of_swarm()? else { return None };
    Some(Step::swarm(&step.node, SwarmAction::Join { role: Role::Worker, advertise }))
}

fn may_change_managers(action: &SwarmAction) -> bool {
    use SwarmAction::{Demote, Leave, Rejoin, Remove};
    action.adds_manager() || matches!(action, Demote { .. } | Leave { .. } | Rejoin { .. } | Remove { .. })
}

/// How an action changes the number of managers. The record of a dead manager may always go.
fn change_of_count(action: &SwarmAction, members: &[SwarmNode]) -> isize {
    use SwarmAction::{Demote, Join, Leave, Promote, Rejoin, Remove};
    let manager = |id: &String| members.iter().find(|member| member.id == *id && is_manager(member));
    match action {
        Join { role: Role::Manager, .. } | Promote { .. } => 1,
        Rejoin { node_id, role, .. } => {
            isize::from(*role == Role::Manager) - isize::from(manager(node_id).is_some())
        }
        Demote { .. } | Leave { role: Role::Manager, .. } => -1,
        Remove { node_id, .. } if manager(node_id).is_some_and(|record| can_vote(record, members)) => -1,
        _ => 0,
    }
}

/// The fault if `step`, a step of the plan, would make the number of managers even for good.
fn unpaired(plan: &Plan, step: &Step, failed: &[NodeName], members: &[SwarmNode]) -> Option<Fault> {
    let change = |step: &Step| step.action.of_swarm().map_or(0, |action| change_of_count(action, members));
    let changes = Vec::from_iter(plan.steps().map(|(_, step)| step).filter(|step| change(step) != 0));
    let culprit = &changes.iter().find(|step| failed.contains(&step.node))?.node;
    let last = changes.iter().rfind(|step| !failed.contains(&step.node))?;
    let after =
        members.iter().filter(|member| is_manager(member)).count().checked_add_signed(change(step))?;
    if *last != step || !after.is_multiple_of(2) || after == 0 {
        return None;
    }
    let outcome =
        if change(step) > 0 { "is a worker for now" } else { "does not take a manager away for now" };
    let cause = format!("{outcome}, because {culprit} has failed, and {}", even_managers(after));
    Some(
        Fault::new(&step.node, cause)
            .help(format!("repair {culprit} first, then run the same command again")),
    )
}

#[cfg(test)]
mod tests {
    use skep_plan::plan::PhaseName;
    use skep_world::{ip, record};

    use super::*;

    fn join(node: &str) -> Step {
        Step::swarm(&node.into(), SwarmAction::Join { role: Role::Manager, advertise: ip(9) })
    }

    fn demote(node: &str) -> Step {
        Step::swarm(&node.into(), SwarmAction::Demote { node_id: node.to_owned() })
    }

    /// The number of managers after the steps of the nodes that have not failed.
    fn managers_after(mut managers: usize, steps: &[Step], failed: &[&str]) -> usize {
        let plan = Plan::of(PhaseName::Swarm, steps.to_vec());
        let failed = Vec::from_iter(failed.iter().map(|node| NodeName::from(*node)));
        for step in steps.iter().filter(|step| !failed.contains(&step.node)) {
            let members =
                Vec::from_iter((1..=managers).map(|n| record(&format!("n{n}"), Role::Manager, ip(n))));
            if unpaired(&plan, step, &failed, &members).is_none() {
                let change = change_of_count(step.action.of_swarm().unwrap(), &members);
                managers = managers.checked_add_signed(change).unwrap();
            }
        }
        managers
    }

    #[test]
    fn new_managers_join_in_pairs_whichever_have_failed() {
        let steps = ["n2", "n3", "n4", "n5"].map(join);
        assert_eq!(managers_after(1, &steps[..2], &["n2"]), 1);
        assert_eq!(managers_after(1, &steps[..2], &["n3"]), 1);
        assert_eq!(managers_after(1, &steps, &["n3"]), 3);
        assert_eq!(managers_after(1, &steps, &["n2", "n5"]), 3);
        assert_eq!(managers_after(1, &steps, &["n2", "n3", "n4"]), 1);
        assert_eq!(managers_after(1, &steps, &["a-worker"]), 5);
    }

    #[test]
    fn a_manager_stays_if_its_successor_has_failed() {
        assert_eq!(managers_after(3, &[join("n4"), demote("n3")], &["n4"]), 3);
        assert_eq!(managers_after(3, &[demote("n2"), demote("n3")], &["n2"]), 3);
    }
}
