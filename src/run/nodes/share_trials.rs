//! Lets nodes try to mount shares.

use std::collections::BTreeSet;

use skep_agent::host::Fault;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{NodeName, Share};
use skep_plan::cluster::{Finding, Host, Severity};
use skep_plan::plan::Plan;
use skep_stack::share_trial::{CommonVersion, Trial, VERSIONS, missing_on};
use skep_stack::share_volumes::Versions;
use skep_stack::trial::{self, Volume, VolumeTrouble};

use super::connections::Connections;

/// The most that one round of trials may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// Mounts volumes on a node for a moment. Returns those that fail.
pub(crate) async fn try_volumes(
    session: &HostSession,
    volumes: &BTreeSet<Volume>,
) -> Result<BTreeSet<(Volume, VolumeTrouble)>, Fault> {
    if volumes.is_empty() {
        return Ok(BTreeSet::new());
    }
    let printed = session.output_of(&trial::script(volumes), MOST_PRINTED).await?;
    Ok(trial::faults(volumes, &String::from_utf8_lossy(&printed)))
}

/// Runs trials on a node, all at once. A NAS gets one round for each version until it takes one.
async fn on_node<'i>(session: &HostSession, mut trials: Vec<Trial<'i>>) -> Result<Vec<Trial<'i>>, Fault> {
    loop {
        let attempts = BTreeSet::from_iter(trials.iter().filter_map(Trial::next_attempt).cloned());
        if attempts.is_empty() {
            return Ok(trials);
        }
        let faults = try_volumes(session, &attempts).await?;
        trials.iter_mut().for_each(|trial| trial.record(&faults));
    }
}

/// What keeps the chosen nodes from the shares that they lack and that `is_due` selects. It is only a warning for a share without
/// `mount`, because no task on that node may need it.
pub(crate) async fn of_missing_shares(
    connections: Connections<'_>,
    plan: &Plan,
    is_due: impl Fn(&NodeName, &Host, &Share) -> bool,
) -> Vec<Finding> {
    let view = connections.view();
    let due_on = |node: &NodeName| {
        let Some(host) = view.hosts.get(node).filter(|_| view.choices.includes(node)) else {
            return Vec::new();
        };
        Vec::from_iter(
            missing_on(&view, plan, node, host).into_iter().filter(|share| is_due(node, host, share)),
        )
    };
    let try_all = async |session: &HostSession| {
        let trials =
            due_on(session.node()).into_iter().map(|share| Trial::of(share, view.inventory)).collect();
        on_node(session, trials).await
    };
    let mut findings = Vec::new();
    for (node, trials) in connections.answers("the shares", |node| !due_on(node).is_empty(), try_all).await {
        for trial in trials {
            let severity = if trial.share.mount.is_some() { Severity::Error } else { Severity::Warning };
            findings.extend(trial.finding(&node, view.inventory).map(|finding| finding.counted_as(severity)));
        }
    }
    findings
}

/// Adds the highest version of NFS with which all nodes of a group can mount a share. The next group is asked only if the server
/// lets no node of this one in. The trial of the volume itself reports the nodes that fail here.
pub(crate) async fn add_version(
    connections: Connections<'_>,
    share: &Share,
    groups: &[Vec<NodeName>],
    versions: &mut Versions,
) {
    for nodes in groups {
        let mut highest = VERSIONS[0].to_owned();
        while !versions.contains_key(&share.name) {
            match compare_nodes(connections, share, nodes, &highest).await {
                CommonVersion::Found(version) => _ = versions.insert(share.name.clone(), version),
                CommonVersion::AtMost(version) => highest = version,
                CommonVersion::Unmounted => break,
                CommonVersion::Unreachable => return,
            }
        }
    }
}

async fn compare_nodes(
    connections: Connections<'_>,
    share: &Share,
    nodes: &[NodeName],
    highest: &str,
) -> CommonVersion {
    let inventory = connections.run.inventory;
    let try_it = async |session: &HostSession| {
        on_node(session, vec![Trial::of(share, inventory).at_most(highest)]).await
    };
    let answers =
        connections.on_nodes(|node| nodes.contains(node) && connections.has_login(node), try_it).await;
    let trials = Vec::from_iter(answers.into_iter().filter_map(|(_, trials)| trials.ok()).flatten());
    CommonVersion::of(&trials)
}
