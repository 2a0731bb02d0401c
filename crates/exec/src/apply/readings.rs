//! What the executor needs of the hosts, as they were read for the plan.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use skep_engine::Binding;
use skep_inventory::model::NodeName;
use skep_plan::checks::member_settings::{JoinOptions, MemberSettings};
use skep_plan::checks::routing::Routing;
use skep_plan::cluster::{ClusterView, PORT};

/// What the hosts were like before a plan.
#[derive(Debug, Default)]
pub struct Readings {
    join_options: BTreeMap<NodeName, JoinOptions>,
    /// The ports at which the nodes listen once they are promoted.
    control_ports: BTreeMap<NodeName, u16>,
    pub(super) routing: BTreeMap<NodeName, Routing>,
    /// The addresses at which the nodes reach each other.
    pub(super) addresses: BTreeSet<IpAddr>,
}

impl Readings {
    /// The readings of all hosts that have answered.
    pub fn of(view: &ClusterView<'_>) -> Self {
        let mut readings = Self::default();
        let settings = MemberSettings::of(view);
        for (node, host) in view.seen() {
            readings.join_options.insert(node.name.clone(), settings.join_options(node, host));
            readings.routing.insert(node.name.clone(), Routing::of(&host.facts));
            if let Some(endpoints) = settings.endpoints(node, host) {
                readings.control_ports.insert(node.name.clone(), endpoints.control_port);
                readings.addresses.extend([endpoints.address.addr(), endpoints.data_path]);
            }
        }
        readings
    }

    /// The addresses of a node's next join.
    pub(super) fn binding(&self, node: &NodeName, advertise: IpAddr) -> Binding {
        Binding { advertise, options: self.join_options.get(node).cloned().unwrap_or_default() }
    }

    /// The port at which a member listens once it is promoted.
    pub(super) fn control_port(&self, node: &NodeName) -> u16 {
        self.control_ports.get(node).copied().unwrap_or(PORT)
    }
}
