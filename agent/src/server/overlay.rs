//! `skep-agent overlay [ADDRESS…]`: tries whether packets of an overlay network reach other nodes.
//!
//! Each member has an address of its own in the network `ingress`, so this needs no image and no container.

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

use super::Streams;
use crate::facts::network;
use crate::host::{Host, at_once, platform};

/// The first argument of the agent.
pub const COMMAND: &str = "overlay";

/// The network namespace in which the engine has that address.
const NAMESPACE: &str = "/run/docker/netns/ingress_sbox";

/// Its interface in `ingress`. The other one leads to the host.
const INTERFACE: &str = "eth0";

/// No service publishes this port, so the other node refuses the connection. That is an answer.
const CLOSED_PORT: u16 = 1;

/// How long each try waits, in milliseconds. The first packet to a new member is often lost, and the kernel would repeat it only
/// after a second.
const TRIES: [u64; 3] = [100, 300, 1100];

/// Prints the addresses that do not answer. Without any, prints the node's own. Prints nothing if it has none.
pub(super) fn run(addresses: &[&str]) -> io::Result<()> {
    let mut streams = Streams::greet()?;
    if File::open(NAMESPACE).and_then(|namespace| platform::enter_network(&namespace)).is_err() {
        return Ok(());
    }
    let peers: Vec<IpAddr> = addresses.iter().filter_map(|address| address.parse().ok()).collect();
    let printed = if peers.is_empty() { Vec::from_iter(own_address()) } else { silent(&peers) };
    for address in printed {
        write!(streams.output, "{address} ")?;
    }
    Ok(())
}

/// The virtual addresses of services come after it.
fn own_address() -> Option<IpAddr> {
    let interface = network::read().into_iter().find(|interface| interface.name == INTERFACE)?;
    interface.addresses.first().map(|(address, _)| *address)
}

fn silent(peers: &[IpAddr]) -> Vec<IpAddr> {
    at_once(peers, |peer| (!answers(*peer)).then_some(*peer)).into_iter().flatten().collect()
}

fn answers(peer: IpAddr) -> bool {
    TRIES.into_iter().any(|limit| answers_within(peer, Duration::from_millis(limit)))
}

fn answers_within(peer: IpAddr, limit: Duration) -> bool {
    // An earlier try would stand in for what the engine no longer knows about that node.
    let _ = Host::real().run("ip", &["neighbour", "flush", "to", &peer.to_string()]);
    match TcpStream::connect_timeout(&SocketAddr::new(peer, CLOSED_PORT), limit) {
        Ok(_) => true,
        Err(error) => error.kind() == ErrorKind::ConnectionRefused,
    }
}
