//! Sends real packets through an overlay network, from node to node.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_agent::server::overlay::COMMAND;
use skep_inventory::model::NodeName;
use skep_plan::cluster::overlay::{Path, peers};

use crate::fleet::HostSession;

/// The result of one try.
pub struct Tried {
    /// The paths on which no packet has passed.
    pub blocked: BTreeSet<Path>,
    /// Whether any member has an address in `ingress`.
    pub(crate) has_ingress: bool,
}

/// Sends to the members that have an address in `ingress`. A sender without one, or without an answer, reaches none.
pub async fn try_paths(
    sessions: &BTreeMap<NodeName, HostSession>,
    senders: &BTreeSet<NodeName>,
    members: &BTreeSet<NodeName>,
) -> Tried {
    let own_address =
        async |node: &NodeName| Some((node.clone(), ask(sessions.get(node)?, &[]).await?.pop()?));
    let addresses: BTreeMap<_, _> =
        join_all(members.iter().map(own_address)).await.into_iter().flatten().collect();
    let attached = addresses.keys().cloned().collect();
    let blocked_from = async |sender: &NodeName| {
        let mut peers = peers(sender, &attached);
        let targets: Vec<_> = peers.iter().map(|peer| addresses[peer].as_str()).collect();
        if addresses.contains_key(sender)
            && let Some(silent) = ask(&sessions[sender], &targets).await
        {
            peers.retain(|peer| silent.contains(&addresses[peer]));
        }
        peers.iter().map(|peer| Path::between(sender, peer)).collect::<Vec<_>>()
    };
    let blocked = join_all(senders.iter().map(blocked_from)).await;
    Tried { blocked: blocked.into_iter().flatten().collect(), has_ingress: !addresses.is_empty() }
}

async fn ask(session: &HostSession, addresses: &[&str]) -> Option<Vec<String>> {
    let printed = session.output_of_agent(&format!("{COMMAND} {}", addresses.join(" ")), "").await.ok()?;
    Some(printed.split_whitespace().map(str::to_owned).collect())
}
