//! Plans changes of the swarm's secrets: join tokens, root certificate, unlock key.

use skep_agent::facts::SwarmNode;
use skep_docker::MemberState;
use skep_inventory::model::NodeName;

use crate::cluster::health::Health;
use crate::cluster::membership::{Membership, NodeStanding, OurSwarm, is_manager};
use crate::cluster::{ClusterView, Finding, join};
use crate::plan::swarm::SwarmAction;
use crate::plan::{PhaseName, Plan, Step};

/// Replaces both join tokens.
pub fn new_tokens(view: &ClusterView<'_>) -> Plan {
    through_manager(view, |_, _| Ok(Some(SwarmAction::ReplaceTokens)))
}

/// Replaces the root certificate. That only ends once every member has a new certificate, so no member may be off.
pub fn new_root(view: &ClusterView<'_>) -> Plan {
    through_manager(view, |membership, roster| {
        let off = named(membership, roster, |record| record.state != MemberState::Ready);
        let (state, help) = match off.iter().all(|name| view.obstacles.contains_key(name)) {
            true => ("is not ready", "`skep status` shows why"),
            false => {
                ("does not answer", "switch it on; only if it is lost for good, run `skep node rm` for it")
            }
        };
        let message = format!(
            "the root certificate is not replaced while {} {state}: every member needs a new certificate",
            join(&off)
        );
        if off.is_empty() {
            Ok(Some(SwarmAction::ReplaceRoot))
        } else {
            Err(Finding::new(&off, message, help))
        }
    })
}

/// Sets whether managers need the unlock key whenever their engine starts. The swarm forgets its key with the lock.
pub fn lock(view: &ClusterView<'_>, on: bool) -> Plan {
    through_manager(view, |membership, roster| {
        if roster.cluster.autolock == on {
            return Ok(None);
        }
        if !on {
            check_key_is_not_needed(membership, roster, "the lock is not switched off")?;
        }
        Ok(Some(SwarmAction::SetLock { on }))
    })
}

/// Replaces the unlock key.
pub fn new_unlock_key(view: &ClusterView<'_>) -> Plan {
    through_manager(view, |membership, roster| {
        if !roster.cluster.autolock {
            let message = "the swarm has no unlock key, because it is not locked";
            return Err(Finding::new(&[], message, "lock it with `skep swarm lock`"));
        }
        check_key_is_not_needed(membership, roster, "the unlock key is not replaced")?;
        Ok(Some(SwarmAction::ReplaceUnlockKey))
    })
}

/// Fails if a manager is locked or off. It starts only with the present key. `refused` says what skep does not do then.
fn check_key_is_not_needed(membership: &Membership, roster: &OurSwarm, refused: &str) -> Result<(), Finding> {
    // The other managers take a while to notice that one is locked.
    let locked = membership.standings.iter().filter(|(_, standing)| **standing == NodeStanding::Locked);
    let locked = Vec::from_iter(locked.map(|(name, _)| name.clone()));
    if !locked.is_empty() {
        let message = format!("{refused} while {} is locked: it needs the old key", join(&locked));
        let help = "first run `skep swarm unlock`; `skep swarm lock` prints the key";
        return Err(Finding::new(&locked, message, help));
    }
    let off = named(membership, roster, |record| is_manager(record) && !membership.answers(record));
    if !off.is_empty() {
        let message = format!("{refused} while {} is off: it needs the old key", join(&off));
        return Err(Finding::new(&off, message, "bring the manager back first"));
    }
    Ok(())
}

/// The names of the members for which `which` is true.
fn named(membership: &Membership, roster: &OurSwarm, which: impl Fn(&SwarmNode) -> bool) -> Vec<NodeName> {
    let name = |record: &SwarmNode| {
        membership.name_of(record).cloned().unwrap_or_else(|| NodeName(record.hostname.clone()))
    };
    roster.nodes.iter().filter(|record| which(record)).map(name).collect()
}

/// A plan with one step, which a manager does. Refused if no manager answers for the swarm.
pub(crate) fn through_manager(
    view: &ClusterView<'_>,
    action: impl FnOnce(&Membership, &OurSwarm) -> Result<Option<SwarmAction>, Finding>,
) -> Plan {
    let membership = view.membership();
    let Some(roster) = &membership.ours else { return Plan::refused(Health::of(view).findings(view)) };
    match action(membership, roster) {
        Err(refusal) => Plan::refused(vec![refusal]),
        Ok(action) => {
            Plan::of(PhaseName::Swarm, Vec::from_iter(action.map(|it| Step::swarm(&roster.via, it))))
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role;

    use super::*;
    use crate::world::{World, down, lead};

    fn three(off: &str) -> World {
        let world = World::new("home").manager("n1").manager("n2").manager("n3").worker("n4");
        let roles =
            [("n1", Role::Manager), ("n2", Role::Manager), ("n3", Role::Manager), ("n4", Role::Worker)];
        let record = |(name, role): (&str, Role)| {
            let record = world.member(name, role);
            if name == off { down(record) } else { record }
        };
        let records = lead(roles.map(record).to_vec());
        world.roster("c1", Some("home"), records)
    }

    fn told(plan: &Plan) -> Vec<String> {
        let steps = plan.steps().map(|(_, step)| format!("{}: {}", step.node, step.action.describe().title));
        steps.chain(plan.refusals.iter().map(|refusal| refusal.message.clone())).collect()
    }

    #[test]
    fn secrets_stay_while_a_member_that_needs_them_is_off() {
        assert_eq!(
            told(&new_root(&three("").view())),
            ["n1: replace the swarm's root certificate, and the certificates of all members"]
        );
        assert!(told(&new_root(&three("n4").view()))[0].contains("while n4 does not answer"));
        let locked = |off| three(off).options(|cluster| cluster.autolock = true);
        assert_eq!(told(&new_unlock_key(&locked("n4").view())), ["n1: replace the unlock key"]);
        assert!(told(&new_unlock_key(&locked("n3").view()))[0].contains("while n3 is off"));
        assert!(told(&new_unlock_key(&three("").view()))[0].contains("it is not locked"));
        assert!(told(&lock(&locked("n3").view(), false))[0].contains("not switched off while n3 is off"));
        assert!(told(&lock(&locked("n4").view(), false))[0].starts_with("n1: switch the lock off"));
        assert_eq!(lock(&locked("").view(), true), Plan::new(Vec::new()));
        assert_eq!(told(&lock(&three("").view(), true)).len(), 1);
    }

    #[test]
    fn without_a_manager_nothing_is_replaced() {
        let bare = World::new("home").manager("n1");
        assert!(told(&new_tokens(&bare.view()))[0].contains("no manager answers"));
    }
}
