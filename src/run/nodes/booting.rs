//! Finds members of the swarm that are probably still booting, for example after a power cut.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_exec::apply;
use skep_inventory::model::NodeName;
use skep_plan::cluster::labelled_name;
use skep_plan::cluster::membership::OurSwarm;

use crate::run::{Fleet, Run, Unobserved};

/// How long a board may take to boot.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

impl Run<'_> {
    /// The members among the hosts that skep missed. Without those that the managers know to be off, because they do not
    /// come back by themselves.
    pub(crate) fn missed_members(
        &self,
        fleet: &Fleet,
        missed: &BTreeMap<NodeName, Unobserved>,
    ) -> BTreeSet<NodeName> {
        if !self.command.follows_inventory() || missed.is_empty() {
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
    let records = swarm.nodes.iter().filter(|record| record.state != "down");
    records.filter_map(labelled_name).cloned().map(NodeName).collect()
}
