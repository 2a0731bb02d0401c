//! Labels a node for each volume that a stack follows, if no node has that label yet.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::stack::Manager;
use crate::cluster::Finding;
use crate::cluster::volume_labels::{Place, VOLUME_LABEL};
use crate::docker::Node;
use crate::engine::{Engine, Error};
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::run::workflow::Workflow;
use crate::stack::convert::Stack;
use crate::stack::pins::{self, NewLabel};
use crate::stack::plan::Observed;
use crate::volumes::first_label::{self, Holders};

/// The labels that a deployment adds, and why it cannot add others.
pub(super) async fn plan(
    flow: &Workflow<'_>,
    stack: &Stack,
    observed: &Observed,
) -> (Vec<NewLabel>, Vec<Finding>) {
    let mut volumes: BTreeSet<_> =
        stack.services.iter().flat_map(|service| pins::of(&service.spec)).collect();
    volumes.retain(|volume| observed.nodes.iter().all(|node| pins::place(node, volume).is_none()));
    if volumes.is_empty() {
        return Default::default();
    }
    let has = async |session: &HostSession| {
        let volumes = Manager::new(session).api().volumes().await;
        let volumes = volumes.map_err(|error| Fault::new(session.node(), error))?;
        Ok(volumes.into_iter().map(|volume| volume.name).collect())
    };
    let seen = flow.on_nodes(|_| true, has).await.into_iter();
    let holders: Holders = seen.map(|(node, volumes)| (node, volumes.ok())).collect();
    first_label::choose(&volumes, stack, observed, &holders)
}

/// The swarm as it will be with these labels.
pub(super) fn with(observed: &Observed, labels: &[NewLabel]) -> Observed {
    let mut observed = observed.clone();
    for NewLabel { volume, node_id, .. } in labels {
        for node in observed.nodes.iter_mut().filter(|node| Node(node).id() == node_id) {
            Node::set_label(node, &format!("{VOLUME_LABEL}{volume}"), &Place::Here.to_string());
        }
    }
    observed
}

pub(super) async fn set(manager: &Manager, labels: &[NewLabel]) -> Result<(), Error> {
    for NewLabel { volume, node_id, .. } in labels {
        let label = BTreeMap::from([(format!("{VOLUME_LABEL}{volume}"), Place::Here.to_string())]);
        Engine::connect(manager.api().apart()).await?.set_labels(node_id, &label, &BTreeSet::new()).await?;
    }
    Ok(())
}
