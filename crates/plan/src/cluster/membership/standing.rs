//! Finds out how one host relates to our swarm, from its engine, its files and the records of the managers.

use skep_agent::facts::engine::Cluster;
use skep_agent::facts::{Engine, Facts, SwarmNode, SwarmState, SwarmView, unmounted};
use skep_inventory::model::NodeName;

use crate::cluster::membership::{
    CutOff, NodeStanding, Other, OurSwarm, Unknown, is_manager, is_ready, role, role_differs,
};
use crate::cluster::on_disk::OnDisk;
use crate::cluster::{ClusterView, Host, SWARM_LABEL, is_labelled, labelled_name};

/// The swarms that hosts of the inventory manage, in the order of the inventory. A manager without a quorum cannot list
/// its nodes, so it is not here.
pub(super) fn managed<'a>(view: &'a ClusterView<'_>) -> Vec<(&'a NodeName, &'a Cluster)> {
    let clusters =
        view.seen().filter_map(|(node, host)| Some((&node.name, host.engine()?.swarm.cluster.as_ref()?)));
    clusters.filter(|(_, cluster)| !cluster.id.is_empty() && cluster.nodes.is_ok()).collect()
}

/// Whether skep made a swarm of this inventory's hosts, under any name: the inventory has all managers that skep added,
/// and each host that answers is a member with its own name.
pub(super) fn is_made_of(view: &ClusterView<'_>, cluster: &Cluster) -> bool {
    let host_of = |record: &SwarmNode| {
        let is_it = |host: &Host| host.engine().is_some_and(|running| running.swarm.node_id == record.id);
        view.hosts.iter().find(|(_, host)| is_it(host)).map(|(name, _)| &name.0)
    };
    let fits = |record: &SwarmNode| match (labelled_name(record), host_of(record)) {
        (label, Some(name)) => label == Some(name),
        (Some(label), None) => !is_manager(record) || view.inventory.node(&label.as_str().into()).is_some(),
        (None, None) => true,
    };
    let records = || cluster.nodes.iter().flatten();
    let is_member = |name: &NodeName| records().any(|record| is_labelled(record, name));
    cluster.labels.contains_key(SWARM_LABEL) && records().all(fits) && view.hosts.keys().all(is_member)
}

/// Whether a host and our managers trust different root certificates. This is so after the restore of a backup that is
/// older than the last `rotate-ca`.
pub(super) fn has_other_root(view: &ClusterView<'_>, host: &Host, roster: &OurSwarm) -> bool {
    let ours = view.hosts.get(&roster.via).and_then(|via| via.facts.swarm_files.trusts.as_ref());
    !roster.cluster.rotating
        && ours.zip(host.facts.swarm_files.trusts.as_ref()).is_some_and(|(ours, its)| ours != its)
}

pub(super) fn addresses(host: &Host) -> Vec<String> {
    let interfaces = host.facts.network.iter();
    let addresses = interfaces.flat_map(|interface| &interface.addresses).map(|(ip, _)| ip);
    // Loopback addresses distinguish nothing, because every host has them.
    addresses.filter(|ip| !ip.is_loopback()).map(ToString::to_string).collect()
}

pub(super) fn others(managed: &[(&NodeName, &Cluster)], ours: Option<&OurSwarm>) -> Vec<Other> {
    let mut others: Vec<Other> = Vec::new();
    for (_, cluster) in managed {
        let is_ours = ours.is_some_and(|roster| roster.cluster.id == cluster.id);
        if !is_ours && others.iter().all(|other| other.id != cluster.id) {
            others.push(Other { id: cluster.id.clone(), label: cluster.labels.get(SWARM_LABEL).cloned() });
        }
    }
    others
}

/// Why a host may be in a swarm although its engine reports none. None if nothing indicates that.
pub(super) fn hidden(facts: &Facts) -> Option<Unknown> {
    let files = &facts.swarm_files;
    let unmounted =
        unmounted::above(&facts.unmounted, files.data_directory()).cloned().map(Unknown::Unmounted);
    unmounted.or_else(|| files.left_behind.clone().map(Unknown::LeftBehind))
}

/// Returns [`NodeStanding::CutOff`] if a host considers itself a member of our swarm, but the swarm does not accept it.
/// Otherwise, returns `standing`.
pub(super) fn cut_off(files: &OnDisk, standing: NodeStanding, ours: Option<&OurSwarm>) -> NodeStanding {
    let Some(roster) = ours.filter(|roster| roster.cluster.id == files.swarm) else { return standing };
    use NodeStanding::{Error, Foreign, Locked, Pending, Unplaced};
    // With their key, managers that were given up would elect a leader of their own.
    let is_given_up =
        standing == Locked && roster.nodes.iter().all(|node| node.id != files.node_id || !is_manager(node));
    let runs = is_given_up || matches!(standing, Pending | Foreign { .. } | Unplaced { .. } | Error { .. });
    let why = match &standing {
        _ if roster.nodes.iter().all(|node| node.id != files.node_id) => CutOff::Removed,
        _ if is_given_up => CutOff::Broken { cause: "the swarm has gone on without this manager".to_owned() },
        _ if files.expired => CutOff::Expired,
        Error { cause } if cause.is_empty() => {
            CutOff::Broken { cause: "the engine gives no reason".to_owned() }
        }
        Error { cause } => CutOff::Broken { cause: cause.clone() },
        Pending if roster.nodes.iter().any(|node| node.id == files.node_id && role_differs(node)) => {
            CutOff::Broken { cause: "a change of its role failed half way".to_owned() }
        }
        _ => return standing,
    };
    if runs { NodeStanding::CutOff { node_id: files.node_id.clone(), why } } else { standing }
}

pub(super) fn without_leader(engine: &Engine, files: &OnDisk) -> NodeStanding {
    let (cause, managers) = match engine {
        Engine::Running(running) => (running.swarm.error.clone(), running.swarm.managers.clone()),
        _ => Default::default(),
    };
    NodeStanding::Unplaced { node_id: files.node_id.clone(), cause, managers }
}

/// Managers of a swarm that has the same ID as ours, but another leader. After somebody has forced a new cluster, there
/// are two such swarms if the old managers still run.
pub(super) fn split(managed: &[(&NodeName, &Cluster)], ours: Option<&OurSwarm>) -> Vec<NodeName> {
    let leader = |nodes: &[SwarmNode]| nodes.iter().find(|node| node.leader).map(|node| node.id.clone());
    let Some(roster) = ours else { return Vec::new() };
    let Some(own) = leader(&roster.nodes) else { return Vec::new() };
    let others = managed.iter().filter(|(_, cluster)| cluster.id == roster.cluster.id);
    let others = others.filter(|(_, cluster)| {
        cluster.nodes.as_ref().ok().and_then(|nodes| leader(nodes)).is_some_and(|other| other != own)
    });
    others.map(|(name, _)| (*name).clone()).collect()
}

pub(super) fn standing(
    engine: &Engine,
    managed: &[(&NodeName, &Cluster)],
    ours: Option<&OurSwarm>,
) -> NodeStanding {
    match engine {
        Engine::Absent { swarm: false } | Engine::Stopped { swarm: false } => NodeStanding::Outside,
        Engine::Absent { swarm: true } => NodeStanding::Unknown(Unknown::Absent),
        Engine::Stopped { swarm: true } => NodeStanding::Unknown(Unknown::Stopped),
        Engine::Silent { cause } => NodeStanding::Unknown(Unknown::Silent { cause: cause.clone() }),
        Engine::Running(running) => match running.swarm.state {
            SwarmState::Inactive => NodeStanding::Outside,
            SwarmState::Pending => NodeStanding::Pending,
            SwarmState::Locked => NodeStanding::Locked,
            SwarmState::Error => NodeStanding::Error { cause: running.swarm.error.clone() },
            SwarmState::Active => active(&running.swarm, managed, ours),
        },
    }
}

/// How a member of some swarm relates to ours. It is a member of ours if our managers have its node ID on record.
fn active(view: &SwarmView, managed: &[(&NodeName, &Cluster)], ours: Option<&OurSwarm>) -> NodeStanding {
    let node_id = view.node_id.clone();
    let managers = view.managers.clone();
    if let Some(record) = ours.and_then(|roster| roster.nodes.iter().find(|node| node.id == node_id)) {
        return NodeStanding::Member { node_id, role: role(record), ready: is_ready(record) };
    }
    let own = view.cluster.as_ref().filter(|cluster| !cluster.id.is_empty());
    let lists = |cluster: &&Cluster| cluster.nodes.iter().flatten().any(|node| node.id == node_id);
    let home = managed.iter().map(|(_, cluster)| *cluster).find(lists).or(own);
    match home {
        Some(cluster) if ours.is_some() || cluster.nodes.is_ok() => {
            NodeStanding::Foreign { cluster: Some(cluster.id.clone()), node_id, managers }
        }
        None if ours.is_some() => NodeStanding::Foreign { cluster: None, node_id, managers },
        _ => {
            let cause = own.and_then(|cluster| cluster.nodes.as_ref().err()).unwrap_or(&view.error).clone();
            NodeStanding::Unplaced { node_id, cause, managers }
        }
    }
}
