//! Checks that the hosts that a plan has changed have kept their routes and bridges.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use skep_agent::resource::{Change, Progress};
use skep_gate::Difference;
use skep_inventory::model::NodeName;
use skep_plan::checks::routing::Routing;
use skep_plan::cluster::Finding;
use skep_plan::plan::Action;
use skep_wait::Wait;

use super::Executor;

/// How long DHCP and the advertisements of a router may take after a boot.
const SETTLING: Duration = Duration::from_secs(20);

/// Whether an action starts programs or changes the kernel, so that the host's network may change.
pub(super) fn may_change_network(action: &Action) -> bool {
    use Change::{Module, OwnUnit, Packages, Sysctl, Unit};
    match action {
        Action::Change(Packages(_) | Unit(_) | Module(_) | Sysctl(_) | OwnUnit(_) | Change::Networkd(_)) => {
            true
        }
        Action::Swarm(action) if action.makes_a_member() => true,
        Action::PowerOff => false,
        other => other.effect().stops_engine(),
    }
}

impl Executor<'_> {
    /// What these nodes did in their networks before the plan, and no longer do.
    pub(super) async fn compare_routing(&self, nodes: &BTreeSet<NodeName>) -> Vec<Difference> {
        let losses = join_all(nodes.iter().map(|node| self.lasting_losses(node))).await;
        losses.into_iter().flatten().map(Difference::from).collect()
    }

    async fn lasting_losses(&self, node: &NodeName) -> Vec<Finding> {
        let (Some(before), Some(session)) = (self.swarm.readings.routing.get(node), self.sessions.get(node))
        else {
            return Vec::new();
        };
        let mut wait = Wait::new(format!("the routes of {node}"), SETTLING).every(Duration::from_secs(2));
        loop {
            let losses = match session.survey(Vec::new()).await {
                Ok(survey) => {
                    before.losses(node, &Routing::of(&survey.facts), &self.swarm.readings.addresses)
                }
                Err(cause) => {
                    let message = format!("skep cannot check that {node} has kept its routes: {cause}");
                    vec![Finding::of(node, message, "run `skep audit`")]
                }
            };
            if losses.is_empty() || self.stop.is_asked() || !wait.goes_on().await {
                return losses;
            }
            self.reporter(node)(Progress::text("waiting for its routes and bridges"));
        }
    }
}
