//! What the executor needs of the hosts, as they were read for the plan.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use skep_inventory::model::NodeName;
use skep_plan::checks::routing::Routing;
use skep_plan::cluster::{ClusterView, advertise};

/// What the hosts were like before a plan. The types of its steps are promised, and have no room for this.
#[derive(Debug, Default)]
pub struct Readings {
    pub(super) routing: BTreeMap<NodeName, Routing>,
    /// The addresses at which the nodes reach each other.
    pub(super) addresses: BTreeSet<IpAddr>,
}

impl Readings {
    /// The readings of all hosts that have answered.
    pub fn of(view: &ClusterView<'_>) -> Self {
        let mut readings = Self::default();
        for (node, host) in view.seen() {
            readings.routing.insert(node.name.clone(), Routing::of(&host.facts));
            readings.addresses.extend(advertise::current(node, &host.facts).ok().map(|own| own.addr()));
        }
        readings
    }
}
