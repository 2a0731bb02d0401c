//! Finds members of the swarm that are probably still booting, for example after a power cut.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use skep_docker::MemberState;
use skep_exec::apply;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Host;
use skep_plan::cluster::labelled_name;
use skep_plan::cluster::membership::OurSwarm;
use skep_plan::cluster::quorum::quorum;

use crate::run::{Fleet, Run, Unobserved};

/// How long a board may take to boot.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

/// The same for `skep start`, after a power cut.
pub(super) const AFTER_POWER_CUT: Duration = Duration::from_secs(180);
/// How much later than all others a board may come up.
const LATE: Duration = Duration::from_secs(20);

impl Run<'_> {
    /// Whether most managers answer, and the other nodes have had their time since the last engine has started.
    pub(super) fn has_booted(&self, fleet: &Fleet, read_at: &BTreeMap<NodeName, Instant>) -> bool {
        let managers = || self.inventory.managers();
        let is_old = |(name, host): (&NodeName, &Host)| {
            let ms = host.engine().map_or(0, |engine| host.facts.clock.unix_ms - engine.started_unix_ms);
            let age = Duration::from_millis(ms.try_into().unwrap_or_default());
            read_at.get(name).is_none_or(|read| age + read.elapsed() >= LATE)
        };
        let there = managers().filter(|node| fleet.hosts.contains_key(&node.name)).count();
        there >= quorum(managers().count()) && fleet.hosts.iter().all(is_old)
    }

    /// The members among the hosts that skep missed. Without those that the managers know to be off, because they do not
    /// come back by themselves.
    pub(crate) fn missed_members(
        &self,
        fleet: &Fleet,
        missed: &BTreeMap<NodeName, Unobserved>,
    ) -> BTreeSet<NodeName> {
        if !self.policy.follows_inventory || missed.is_empty() {
            return BTreeSet::new();
        }
        let members = match self.view(fleet).membership().ours.as_ref() {
            None => apply::past_members(&apply::state_dir(), &self.inventory.name),
            Some(swarm) => members_not_down(swarm),
        };
        members.into_iter().filter(|name| missed.contains_key(name)).collect()
    }
}

fn members_not_down(swarm: &OurSwarm) -> BTreeSet<NodeName> {
    let records = swarm.nodes.iter().filter(|record| record.state != MemberState::Down);
    records.filter_map(labelled_name).cloned().map(NodeName).collect()
}
