//! Finds the hosts whose state skep has to read again before it makes a plan. skep may have read the first host while
//! the last one was still starting.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use skep_inventory::model::NodeName;
use skep_plan::cluster::Host;

/// How old a host's report about a swarm may be.
const STALE: Duration = Duration::from_secs(3);

/// The hosts whose report about a swarm is too old at `now`. The rest of a host's state does not change when other
/// hosts start. A host that is in no swarm reports nothing about one, so its report never gets too old.
pub(crate) fn outdated_hosts(
    hosts: &BTreeMap<NodeName, Host>,
    looked_at: &BTreeMap<NodeName, Instant>,
    now: Instant,
) -> BTreeSet<NodeName> {
    let is_old = |name: &NodeName| looked_at.get(name).is_none_or(|at| now.duration_since(*at) > STALE);
    let old = hosts.iter().filter(|(name, host)| is_old(name) && host.facts.engine.may_be_in_a_swarm());
    old.map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use skep_agent::facts::{Engine, SwarmState};
    use skep_world::{World, outside};

    use super::*;

    #[test]
    fn members_are_looked_at_again_and_only_after_a_while() {
        let mut world = World::new("w");
        let cases = [
            ("absent", Engine::Absent { swarm: false }, false),
            ("absent-left-state", Engine::Absent { swarm: true }, true),
            ("stopped", Engine::Stopped { swarm: false }, false),
            ("stopped-member", Engine::Stopped { swarm: true }, true),
            ("silent", Engine::Silent { cause: "x".to_owned() }, true),
        ];
        for (name, engine, _) in &cases {
            world = world.worker(name).engine(name, engine.clone());
        }
        let states = [
            ("inactive", SwarmState::Inactive, false),
            ("pending", SwarmState::Pending, true),
            ("active", SwarmState::Active, true),
            ("error", SwarmState::Error, true),
            ("locked", SwarmState::Locked, true),
        ];
        for (name, state, _) in &states {
            world = world.worker(name).sees(name, outside(*state));
        }
        let begun = Instant::now();
        let looked_at =
            |at: Instant| world.hosts.keys().map(|name| (name.clone(), at)).collect::<BTreeMap<_, _>>();
        let later = begun + STALE + Duration::from_millis(1);
        let old = outdated_hosts(&world.hosts, &looked_at(begun), later);
        let expected = cases.iter().map(|(name, _, again)| (*name, *again));
        for (name, again) in expected.chain(states.iter().map(|(name, _, again)| (*name, *again))) {
            assert_eq!(old.contains(&NodeName::from(name)), again, "{name}");
        }
        assert_eq!(outdated_hosts(&world.hosts, &looked_at(begun), begun + STALE), BTreeSet::new());
        assert_eq!(outdated_hosts(&world.hosts, &looked_at(later), later), BTreeSet::new());
        // Each by its own time, not by the first one's.
        let mut mixed = looked_at(later);
        mixed.insert(NodeName::from("active"), begun);
        assert_eq!(outdated_hosts(&world.hosts, &mixed, later), BTreeSet::from([NodeName::from("active")]));
    }
}
