//! Reads the volumes of all nodes, the state of their backups, and the services.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join;
use skep_agent::backup::folders::{folder_name, is_folder};
use skep_agent::backup::places::{SETTINGS, state_file};
use skep_agent::backup::stored::{Answer, Question};
use skep_agent::backup::volume::{SHARE, Volume, VolumeKind};
use skep_agent::backup::{State, lost};
use skep_agent::host::Fault;
use skep_docker::{Mount, Spec, SwarmSnapshot};
use skep_exec::apply::backup::{held_snapshots, stored_states};
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::sharing::served;
use skep_plan::cluster::Finding;
use skep_plan::plan::backup::has_target;
use skep_stack::local_files::data_of;
use skep_stack::pins;
use skep_volumes::copies::is_unique;
use skep_volumes::{Catalog, Repositories, listing};

use super::measure::{Depth, Measured, measure};
use crate::run::nodes::connections::Connections;
use crate::run::nodes::manager;
use crate::run::options::Caller;

/// Whether the engines measure their volumes. That reads all their folders.
#[derive(Clone, Copy, PartialEq, Default)]
pub(crate) enum Sizes {
    Yes,
    #[default]
    No,
}

/// Whether the repositories are read. Nodes that answer know their own backups.
#[derive(Clone, Copy, PartialEq, Default)]
pub(crate) enum History {
    #[default]
    Whole,
    OfNodesThatAnswer,
}

/// What a command needs to know.
#[derive(Default)]
pub(crate) struct Wanted<'a> {
    pub(crate) history: History,
    pub(crate) sizes: Sizes,
    /// The volumes and folders that the command is about.
    pub(crate) names: &'a [String],
    /// The number of the target whose states are read.
    pub(crate) target: usize,
    /// Services that the swarm may not have yet.
    pub(crate) specs: &'a [Spec],
}

/// Asks all nodes at once, for a run that has read its hosts.
pub(crate) async fn read(connections: Connections<'_>, history: History) -> Catalog {
    read_for(connections, &Wanted { history, ..Wanted::default() }).await
}

/// The same, with more choices.
pub(crate) async fn read_for(connections: Connections<'_>, wanted: &Wanted<'_>) -> Catalog {
    let swarm = async {
        match manager::of(connections.run, connections.fleet) {
            Some(manager) => manager.task_snapshot().await,
            None => Ok(SwarmSnapshot::default()),
        }
    };
    let has_engine =
        |node: &NodeName| connections.fleet.hosts.get(node).is_some_and(|host| host.engine().is_some());
    let (catalog, swarm) = join(of_nodes(connections, has_engine, wanted), swarm).await;
    let swarm = connections.run.unread.labels(swarm).unwrap_or_default();
    complete(connections, Catalog { swarm, ..catalog }, wanted).await
}

/// The same for a deployment, which may have read no host. It does not wait for nodes that the swarm has given up.
pub(crate) async fn for_deployment(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
    names: &[String],
    specs: &[Spec],
) -> Catalog {
    let is_up = |node: &NodeName| {
        swarm.members.iter().any(|member| member.inventory_name() == Some(&node.0) && !member.is_down())
    };
    let wanted = Wanted { names, specs, ..Wanted::default() };
    let catalog = of_nodes(connections, is_up, &wanted).await;
    complete(connections, Catalog { swarm: swarm.clone(), ..catalog }, &wanted).await
}

async fn of_nodes(
    connections: Connections<'_>,
    is_asked: impl Fn(&NodeName) -> bool,
    wanted: &Wanted<'_>,
) -> Catalog {
    let inventory = connections.run.inventory;
    let hosts = &connections.fleet.hosts;
    // `skep serve` may only read facts.
    let mut catalog = Catalog::of_view(
        &connections.view(),
        wanted.target,
        jiff::Timestamp::now().as_second().unsigned_abs(),
    );
    catalog.lacks_folders = connections.run.common.caller == Caller::ServeAlone;
    let ask = async |session: &HostSession| {
        let engine = Manager::new(session);
        let volumes = engine.api().volumes().await.map_err(|error| Fault::new(session.node(), error))?;
        let sizes = if wanted.sizes == Sizes::Yes { engine.api().volume_sizes().await.ok() } else { None };
        let lacks_facts = inventory.backup.is_some() && !hosts.contains_key(session.node());
        let state = if lacks_facts { own_state(connections, session).await } else { None };
        Ok((volumes, sizes, state))
    };
    for (node, answer) in connections.on_nodes(is_asked, ask).await {
        let Ok((mut volumes, sizes, state)) = answer else { continue };
        volumes.extend(shares(inventory, &node));
        catalog.sizes.insert(node.clone(), sizes.unwrap_or_default());
        catalog.states.extend(state.map(|state| (node.clone(), state)));
        catalog.volumes.insert(node, volumes);
    }
    Catalog { ready: catalog.states.keys().cloned().collect(), ..catalog }
}

/// None if the node has no backups, or cannot say. Its repository is asked then.
async fn own_state(connections: Connections<'_>, session: &HostSession) -> Option<State> {
    let file = state_file(0);
    let read = async {
        let text = session
            .output_of(&format!("[ ! -d {SETTINGS} ] || [ ! -e {file} ] || cat {file}"), 64 << 20)
            .await?;
        if text.is_empty() { Ok(None) } else { State::parse(&text).map(Some) }
    };
    connections.run.unread.note(&format!("which backups {} has", session.node()), read.await)?
}

/// Adds the states of other nodes, the folders that no container has now, and the sizes of copies.
async fn complete(connections: Connections<'_>, mut catalog: Catalog, wanted: &Wanted<'_>) -> Catalog {
    if wanted.history == History::Whole {
        add_stored(connections, &mut catalog, wanted).await;
    }
    let paths: BTreeMap<_, _> =
        catalog.volumes.keys().map(|node| (node.clone(), to_measure(&catalog, node, wanted))).collect();
    let ask = async |session: &HostSession| measure(session, &paths[session.node()]).await;
    let unread = &connections.run.unread;
    let is_asked = |node: &NodeName| {
        connections.has_login(node) && paths.get(node).is_some_and(|paths| !paths.is_empty())
    };
    for (node, answer) in connections.on_nodes(is_asked, ask).await {
        let measured = answer.unwrap_or_else(|fault| Measured::failed(&paths[&node], &fault));
        for (name, fault) in &measured.unread {
            let message = format!("{name} on {node} cannot be read, and may have your data: {}", fault.cause);
            let of_disk = || format!("on {node}, `journalctl -k` shows errors of its disks");
            unread.add(Finding::warning_of(&node, message, fault.help.clone().unwrap_or_else(of_disk)));
        }
        for (name, ..) in paths[&node].iter().filter(|(name, ..)| is_folder(name)) {
            list_folder(&mut catalog, &node, name, &measured, wanted);
        }
        catalog.measures.extend(measured.found);
    }
    catalog
}

/// Keeps a folder among the volumes of a node, or adds it, if it is in use or may have data.
fn list_folder(catalog: &mut Catalog, node: &NodeName, name: &str, measured: &Measured, wanted: &Wanted<'_>) {
    let found = measured.found.get(&(node.clone(), name.to_owned()));
    let entry = catalog.states.get(node).and_then(|state| state.volumes.get(name));
    let is_new = entry.is_some_and(|entry| entry.is_new);
    // Users make an empty folder on each node, because the swarm binds only what exists.
    let may_have_data =
        measured.unread.contains_key(name) || found.is_some_and(|found| found.files > 0 || is_new);
    let is_followed = is_followed(catalog, name, wanted);
    let volumes = catalog.volumes.entry(node.clone()).or_default();
    let own = volumes.iter().position(|volume| volume.name == name).map(|place| volumes.remove(place));
    let is_used = own.as_ref().is_some_and(|own| own.alive().next().is_some());
    let kind =
        if found.is_some_and(|found| found.is_remote) { VolumeKind::Elsewhere } else { VolumeKind::Folder };
    if is_used || (may_have_data && (is_followed || own.is_some())) {
        volumes.push(Volume { kind, ..own.unwrap_or_else(|| Volume::folder(name)) });
    }
}

/// Reads all repositories of the target, whatever the inventory names. Other targets may be slow, and are read only for a volume that a node may have lost.
async fn add_stored(connections: Connections<'_>, catalog: &mut Catalog, wanted: &Wanted<'_>) {
    let inventory = connections.run.inventory;
    let reader = catalog.ready.iter().min_by_key(|node| catalog.states[node].failure.is_some()).cloned();
    let known: BTreeSet<_> = catalog.states.keys().map(|node| node.0.clone()).collect();
    let named = &inventory.nodes.iter().map(|node| node.name.0.clone()).collect::<BTreeSet<_>>() - &known;
    let ask = async |target| {
        let question = Question { target, named: named.clone(), all_but: Some(known.clone()) };
        let read = async |session: &HostSession| Ok(stored_states(session, &question).await);
        connections.on_nodes(|node| Some(node) == reader.as_ref(), read).await.pop()?.1.ok()
    };
    let Some(Answer { states, fault }) = ask(wanted.target).await else { return };
    catalog.repositories = fault.map_or(Repositories::Read, Repositories::Failed);
    catalog.states.extend(states.into_iter().map(|(node, state)| (NodeName(node), state)));
    catalog.former = catalog.states.keys().filter(|node| inventory.node(node).is_none()).cloned().collect();
    let is_missed = |name: &String| {
        let name = &catalog.data_name(name);
        catalog.newest_backup(name).is_none()
            && catalog.volumes.values().flatten().all(|own| own.name != *name)
    };
    if wanted.names.iter().any(is_missed) || !listing::missed(catalog).is_empty() {
        let targets = inventory.backup.as_ref().map_or(0, |backup| backup.targets().count());
        for target in (0..targets).filter(|target| *target != wanted.target) {
            let states = ask(target).await.into_iter().flat_map(|answer| answer.states.into_values());
            states.for_each(|state| catalog.add_other_target(target, &state));
        }
    }
}

/// Asks the target whether it still has the backups that these nodes have noted.
pub(crate) async fn confirm_backups(
    connections: Connections<'_>,
    catalog: &mut Catalog,
    nodes: &[NodeName],
    target: usize,
) {
    let nodes = Vec::from_iter(catalog.noted_repositories(nodes));
    if let Repositories::Failed(fault) = &catalog.repositories {
        // A second question would wait as long as the first one.
        catalog.held = nodes.into_iter().map(|node| (node, Err(fault.clone()))).collect();
    } else if !nodes.is_empty()
        && let Some(reader) = reader(connections)
    {
        catalog.held = held_snapshots(reader, &lost::Question { target, nodes }).await;
    }
}

/// The paths to look at on a node, each with its name among the volumes.
fn to_measure(catalog: &Catalog, node: &NodeName, wanted: &Wanted<'_>) -> Vec<(String, String, Depth)> {
    let specs = || catalog.swarm.specs().chain(wanted.specs);
    let names: Vec<_> = wanted.names.iter().map(|name| catalog.data_name(name)).collect();
    let noted = catalog.states.values().flat_map(|state| state.volumes.keys().cloned());
    let folders: BTreeSet<_> = specs()
        .flat_map(data_of)
        .chain(noted)
        .chain(names.clone())
        .filter(|name| is_folder(name) && is_followed(catalog, name, wanted))
        .collect();
    let depth = if wanted.sizes == Sizes::Yes { Depth::All } else { Depth::FirstFile };
    let mut paths: Vec<_> = folders.iter().map(|name| (name.clone(), name.clone(), depth)).collect();
    let bound = wanted.specs.iter().flat_map(|spec| spec.mounts()).filter_map(Mount::path_of_node);
    let bound: BTreeSet<_> = bound.map(|path| folder_name(path).unwrap_or_else(|| path.to_owned())).collect();
    paths.extend(bound.difference(&folders).map(|path| (path.clone(), path.clone(), Depth::FirstFile)));
    for volume in catalog.volumes[node].iter().filter(|volume| volume.kind == VolumeKind::Local) {
        let copies = catalog.volumes.values().flatten().filter(|other| other.name == volume.name).count();
        let is_named = names.contains(&volume.name);
        let path = volume.path.display().to_string();
        match copies > 1 && (is_named || (names.is_empty() && is_unique(&volume.name, specs()))) {
            true => paths.push((volume.name.clone(), path, Depth::All)),
            false => paths.extend(is_named.then(|| (volume.name.clone(), path, Depth::FirstFile))),
        }
    }
    paths
}

/// A folder without backups may have a service that is pinned to it.
fn is_followed(catalog: &Catalog, folder: &str, wanted: &Wanted<'_>) -> bool {
    catalog.is_copied(folder)
        || catalog.swarm.services.iter().any(|service| pins::of(service.spec()).contains(folder))
        || wanted.names.iter().any(|name| catalog.data_name(name) == folder)
}

/// A node that can read the repositories. One whose last run has worked comes first.
pub(crate) fn reader<'f>(connections: Connections<'f>) -> Option<&'f HostSession> {
    let hosts =
        connections.fleet.hosts.iter().filter_map(|(node, host)| Some((node, host.facts.backup.as_ref()?)));
    connections.fleet.sessions.get(hosts.min_by_key(|(_, has)| has.state.failure.is_some())?.0)
}

fn shares<'i>(inventory: &'i Inventory, node: &'i NodeName) -> impl Iterator<Item = Volume> {
    let targets = || inventory.backup.iter().flat_map(|backup| backup.targets());
    let copied = served(inventory, node).filter(move |share| targets().all(|(to, _)| !has_target(share, to)));
    copied.map(|share| Volume {
        name: format!("{SHARE}{}", share.name),
        kind: VolumeKind::Share,
        path: share.path.clone(),
        ..Volume::default()
    })
}
