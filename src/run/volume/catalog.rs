//! Reads the volumes of all nodes, the state of their backups, and the services.

use futures_util::future::{join, join_all};

use crate::apply::backup::stored_state;
use crate::apply::stack::Manager;
use crate::backup::volume::{SHARE, Volume, VolumeKind};
use crate::fleet::HostSession;
use crate::inventory::model::{Inventory, NodeName};
use crate::inventory::sharing::served;
use crate::plan::backup::has_target;
use crate::run::stack::manager;
use crate::run::workflow::Workflow;
use crate::volumes::Catalog;

/// Whether the engines measure their volumes. That reads all their folders.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Sizes {
    Yes,
    No,
}

/// Asks all nodes at once. The states of `others` come from their repositories, unless these nodes have one themselves.
pub(crate) async fn read(flow: &Workflow<'_>, others: &[NodeName], sizes: Sizes) -> Catalog {
    let Workflow { run, observation, .. } = flow;
    let mut catalog =
        Catalog { now: jiff::Timestamp::now().as_second().unsigned_abs(), ..Catalog::default() };
    for (node, host) in &observation.hosts {
        catalog.states.extend(host.facts.backup.as_ref().map(|has| (node.clone(), has.state.clone())));
    }
    catalog.ready = catalog.states.keys().cloned().collect();
    let engines = observation
        .sessions
        .iter()
        .filter(|(node, _)| observation.hosts.get(*node).is_some_and(|it| it.engine().is_some()));
    let listed = join_all(engines.map(async |(node, session)| {
        let engine = Manager::new(session);
        let volumes = engine.api().volumes().await;
        let measured = if sizes == Sizes::Yes { engine.api().volume_sizes().await.ok() } else { None };
        (node.clone(), volumes, measured)
    }));
    let unknown = others.iter().filter(|node| !catalog.ready.contains(node));
    let stored = join_all(
        unknown.map(async |node| Some((node.clone(), stored_state(reader(flow)?, node).await.ok()?))),
    );
    let swarm = async { manager::of(run, observation)?.running().await.ok() };
    let ((listed, stored), swarm) = join(join(listed, stored), swarm).await;
    for (node, volumes, measured) in listed {
        let Ok(mut volumes) = volumes else { continue };
        volumes.extend(shares(run.inventory, &node));
        catalog.sizes.insert(node.clone(), measured.unwrap_or_default());
        catalog.volumes.insert(node, volumes);
    }
    catalog.states.extend(stored.into_iter().flatten());
    Catalog { swarm: swarm.unwrap_or_default(), is_unwanted: run.inventory.backup.is_none(), ..catalog }
}

/// The nodes of the inventory that do not answer.
pub(crate) fn silent(flow: &Workflow<'_>) -> Vec<NodeName> {
    let names = flow.run.inventory.nodes.iter().map(|node| node.name.clone());
    names.filter(|name| !flow.observation.hosts.contains_key(name)).collect()
}

/// A node that can read the repositories. One whose last run has worked comes first.
pub(crate) fn reader<'f>(flow: &'f Workflow<'_>) -> Option<&'f HostSession> {
    let hosts =
        flow.observation.hosts.iter().filter_map(|(node, host)| Some((node, host.facts.backup.as_ref()?)));
    flow.observation.sessions.get(hosts.min_by_key(|(_, has)| has.state.failure.is_some())?.0)
}

fn shares<'i>(inventory: &'i Inventory, node: &'i NodeName) -> impl Iterator<Item = Volume> {
    let copied =
        served(inventory, node).filter(|share| inventory.backup.iter().all(|it| !has_target(share, &it.to)));
    copied.map(|share| Volume {
        name: format!("{SHARE}{}", share.name),
        kind: VolumeKind::Share,
        path: share.path.clone(),
        ..Volume::default()
    })
}
