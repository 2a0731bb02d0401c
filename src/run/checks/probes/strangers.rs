//! Connects from this computer to the ports that only nodes need.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use skep_exec::apply::Sessions;
use skep_inventory::model::{Node, NodeName};
use skep_plan::checks::member_settings::MemberSettings;
use skep_plan::cluster::data_path::GOSSIP;
use skep_plan::cluster::{ClusterView, Host};
use skep_plan::plan::firewall::NFS_PORTS;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// A closed port gives no answer.
const LIMIT: Duration = Duration::from_secs(1);

/// The open ports of the nodes to which SSH connects directly. Empty if this computer is a node itself.
pub(super) async fn open_ports(view: &ClusterView<'_>, sessions: &Sessions) -> BTreeMap<NodeName, Vec<u16>> {
    let is_node = view.inventory.nodes.iter().any(|node| node.login.is_this_computer);
    let is_direct =
        |(node, _): &(&Node, &Host)| !is_node && sessions.get(&node.name).is_some_and(|it| it.is_direct());
    let control_port = MemberSettings::of(view).control_port();
    let ports = async |(node, _): (&Node, &Host)| {
        let host = node.host_name.as_ref().unwrap_or(&node.address).as_str();
        let is_open =
            async |port| timeout(LIMIT, TcpStream::connect((host, port))).await.ok()?.ok().map(|_| port);
        let open = join_all([NFS_PORTS[0], control_port, GOSSIP].map(is_open)).await;
        (node.name.clone(), open.into_iter().flatten().collect())
    };
    join_all(view.seen().filter(is_direct).map(ports)).await.into_iter().collect()
}
