//! Reads the volumes of all nodes, the state of their backups, and the services.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join;
use skep_agent::backup::lost;
use skep_agent::backup::stored::{Answer, Question};
use skep_agent::server::data::Measured;
use skep_docker::{Spec, SwarmSnapshot};
use skep_exec::apply::backup::{held_snapshots, stored_states};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::failing;
use skep_volumes::sources::{Asked, Sources};
pub(crate) use skep_volumes::sources::{History, Sizes, Wanted};
use skep_volumes::{Catalog, Repositories, listing};

use crate::run::nodes::connections::Connections;
use crate::run::options::Caller;

/// Asks all nodes at once, for a run that has read its hosts.
pub(crate) async fn read(connections: Connections<'_>, history: History) -> Catalog {
    read_for(connections, &Wanted { history, ..Wanted::default() }).await
}

/// The same, with more choices.
pub(crate) async fn read_for(connections: Connections<'_>, wanted: &Wanted<'_>) -> Catalog {
    let swarm = async {
        match connections.manager() {
            Some(manager) => manager.task_snapshot().await,
            None => Ok(SwarmSnapshot::default()),
        }
    };
    let has_engine = |node: &NodeName| {
        connections
            .fleet
            .hosts
            .get(node)
            .is_some_and(|host| host.engine().is_some() || failing::stops_writes(host))
    };
    let mut sources = sources(connections, SwarmSnapshot::default(), *wanted);
    let ((), swarm) = join(ask_nodes(connections, &mut sources, has_engine), swarm).await;
    sources.swarm = connections.run.unread.labels(swarm).unwrap_or_default();
    complete(connections, sources).await
}

/// The catalog of the first target that `has_copies`, or else of the first one, with its number. `first` was read as `wanted`.
pub(crate) async fn best_target(
    connections: Connections<'_>,
    first: Catalog,
    wanted: Wanted<'_>,
    has_copies: impl Fn(&Catalog) -> bool,
) -> (Catalog, usize) {
    if has_copies(&first) {
        return (first, 0);
    }
    for target in 1..connections.run.inventory.backup.as_ref().map_or(0, |backup| backup.targets().count()) {
        let further = read_for(connections, &Wanted { target, ..wanted }).await;
        if has_copies(&further) {
            return (further, target);
        }
    }
    (first, 0)
}

/// The [`best_target`] for the backups of these nodes.
pub(crate) async fn with_backups_of(connections: Connections<'_>, nodes: &[NodeName]) -> (Catalog, usize) {
    let first = read(connections, History::Whole).await;
    let has_all = |catalog: &Catalog| nodes.iter().all(|node| catalog.states.contains_key(node));
    best_target(connections, first, Wanted::default(), has_all).await
}

/// The catalog for a deployment, which may have read no host. It does not wait for nodes that the swarm has given up.
pub(crate) async fn for_deployment(
    connections: Connections<'_>,
    swarm: &SwarmSnapshot,
    names: &[String],
    specs: &[Spec],
) -> Catalog {
    let is_up = |node: &NodeName| {
        swarm.members.iter().any(|member| member.inventory_name() == Some(&node.0) && !member.is_down())
    };
    let mut sources = sources(connections, swarm.clone(), Wanted { names, specs, ..Wanted::default() });
    ask_nodes(connections, &mut sources, is_up).await;
    complete(connections, sources).await
}

fn sources<'a>(connections: Connections<'a>, swarm: SwarmSnapshot, wanted: Wanted<'a>) -> Sources<'a> {
    let now = jiff::Timestamp::now().as_second().unsigned_abs();
    let asked =
        if connections.run.common.caller == Caller::ServeAlone { Asked::WithLimits } else { Asked::ForData };
    Sources { asked, wanted, ..Sources::of_view(&connections.view(), swarm, now) }
}

/// Adds the states in the repositories, and measures what only the answers have brought to light.
async fn complete(connections: Connections<'_>, mut sources: Sources<'_>) -> Catalog {
    if sources.wanted.history == History::Whole {
        ask_repositories(connections, &mut sources).await;
    }
    let answering = Vec::from_iter(sources.answers.keys().cloned());
    ask_nodes(connections, &mut sources, |node| answering.contains(node)).await;
    sources.unread().into_iter().for_each(|warning| connections.run.unread.add(warning));
    Catalog::new(&sources)
}

/// Sends each of these nodes its open question, if it has one.
async fn ask_nodes(
    connections: Connections<'_>,
    sources: &mut Sources<'_>,
    which: impl Fn(&NodeName) -> bool,
) {
    let catalog = Catalog::new(sources);
    let nodes = connections.run.nodes(|node| which(node) && connections.has_login(node));
    let questions = BTreeMap::from_iter(
        nodes.iter().filter_map(|node| Some((&node.name, sources.question(&catalog, &node.name)?))),
    );
    let ask = async |session: &HostSession| session.call(&questions[session.node()]).await;
    for (node, answer) in connections.on_nodes(|node| questions.contains_key(node), ask).await {
        match (sources.answers.get_mut(&node), answer) {
            (None, answer) => {
                sources.answers.extend(connections.note(&node, "the data", answer).map(|it| (node, it)))
            }
            (Some(first), Ok(more)) => first.measured.extend(more.measured),
            (Some(first), Err(fault)) => {
                let found = Err(fault.help("`skep status` shows why"));
                for (name, &depth) in &questions[&node].measure {
                    first.measured.insert(name.clone(), Measured { depth, found: found.clone() });
                }
            }
        }
    }
}

/// Reads all repositories of the target, whatever the inventory names. Other targets may be slow, and are read only for a volume that a node may have lost.
async fn ask_repositories(connections: Connections<'_>, sources: &mut Sources<'_>) {
    let inventory = connections.run.inventory;
    let Catalog { mut states, holder_of, .. } = Catalog::new(sources);
    let Some(reader) = states.keys().min_by_key(|node| states[node].failure.is_some()).cloned() else {
        return;
    };
    // These nodes cannot read their own states.
    states.retain(|_, state| !(state.is_lost && state.volumes.is_empty()));
    let known = BTreeSet::from_iter(states.into_keys().map(|node| node.0));
    // If a node was lost together with its holder, only a stand-in has its name.
    let stood_in = sources.answers.values().flat_map(|answer| &answer.holding).flat_map(|it| &it.standing_in);
    let names = inventory.nodes.iter().map(|node| &node.name.0).chain(stood_in.map(|note| &note.repository));
    let named = &BTreeSet::from_iter(names.cloned()) - &known;
    let ask = async |target| {
        let holders = holder_of.iter().filter(|(of, _)| !known.contains(&of.0)).map(|(_, holder)| holder);
        let lost = holders.filter(|holder| connections.run.policy.given_up.contains(holder));
        let given_up = lost.map(ToString::to_string).collect();
        let question = Question { target, named: named.clone(), all_but: Some(known.clone()), given_up };
        let read = async |session: &HostSession| Ok(stored_states(session, &question).await);
        let (_, answer) =
            connections.on_nodes(|node| *node == reader && connections.has_login(node), read).await.pop()?;
        Some((target, answer.unwrap_or_else(|fault| Answer { fault: Some(fault), ..Answer::default() })))
    };
    let wanted = sources.wanted;
    sources.stored.extend(ask(wanted.target).await);
    let catalog = Catalog::new(sources);
    let is_missed = |name: &String| {
        let name = &catalog.data_name(name);
        catalog.newest_backup(name).is_none()
            && catalog.volumes.values().flatten().all(|own| own.name != *name)
    };
    if wanted.names.iter().any(is_missed) || !listing::missed(&catalog).is_empty() {
        let targets = inventory.backup.as_ref().map_or(0, |backup| backup.targets().count());
        for target in (0..targets).filter(|target| *target != wanted.target) {
            sources.stored.extend(ask(target).await);
            if let Some(fault) = sources.stored.get(&target).and_then(|answer| answer.fault.as_ref()) {
                connections.run.unread.failed(&format!("the backups at target {}", target + 1), fault);
            }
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

/// A node that can read the repositories. One whose last run has worked comes first.
pub(crate) fn reader<'f>(connections: Connections<'f>) -> Option<&'f HostSession> {
    let hosts = connections.fleet.hosts.iter().filter_map(|(node, host)| {
        Some((failing::stops_writes(host), host.facts.backup.as_ref()?.state.failure.is_some(), node))
    });
    connections.fleet.sessions.get(hosts.min()?.2)
}
