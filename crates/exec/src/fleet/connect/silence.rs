//! Finds out that a host is off, sooner than a login does.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use skep_inventory::model::Node;
use skep_ssh::{ConnectError, ConnectFailure, Route, SshConfig, Target, Unreachable};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::given;

/// Even a busy kernel reacts to a connection within this time.
pub const SILENCE: Duration = Duration::from_secs(2);

const POLL: Duration = Duration::from_millis(100);

/// Whether nothing at the address of a node reacts in this time. False if the way to the node may be longer: through a name,
/// another host or a search.
pub async fn is_silent(node: &Node, limit: Duration) -> bool {
    let Ok(target) = SshConfig::of_user().target(given(node)).await else { return false };
    is_silent_at(node, &target, limit).await
}

async fn is_silent_at(node: &Node, target: &Target, limit: Duration) -> bool {
    let (Route::Direct, None, Ok(address)) = (&target.route, &node.mac, target.host.parse::<IpAddr>()) else {
        return false;
    };
    timeout(limit, TcpStream::connect(SocketAddr::new(address, target.port))).await.is_err()
}

/// Ends if the swarm has a node as down, and its address is silent too. Never ends if the user waits longer than usual for
/// that node.
pub(super) async fn of_node_that_is_down(
    node: &Node,
    target: Target,
    options: &skep_ssh::Options,
    limit: impl Fn() -> Option<Duration>,
) -> ConnectError {
    let is_patient = !options.retry_for.is_zero() || target.connect_timeout > Some(options.connect_timeout);
    let after = loop {
        match limit() {
            Some(limit) => break limit,
            None => sleep(POLL).await,
        }
    };
    if is_patient || !is_silent_at(node, &target, after).await {
        return std::future::pending().await;
    }
    let cause = Unreachable::Timeout { doing: "the connection attempt", after };
    ConnectError { target: Box::new(target), cause: Box::new(ConnectFailure::Unreachable(cause)) }
}
