//! Finds the hosts of a network that answer SSH, and what can be seen of them without a login.

mod by_mac;
mod identify;
mod known;
mod name;
mod neighbours;
mod range;

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream;

pub use by_mac::by_mac;
pub use known::{InventoryMatch, identify_nodes};
pub use range::{RangeError, addresses, own, parse};

use crate::{HostKey, HostPreview, glimpse};

/// How many addresses to try at once. Most addresses of a network are unused, and only cost waiting time.
const AT_ONCE: usize = 256;

/// A host that answers SSH.
#[derive(Debug, Clone)]
pub struct Found {
    /// Its address.
    pub address: IpAddr,
    /// Its own name on the local link, from multicast DNS.
    pub name: Option<String>,
    /// The hardware address of its network card. None if it is not on the same link.
    pub mac: Option<String>,
    /// Its system, as far as the identification line shows it.
    pub system: Option<String>,
    /// The identification line of its SSH server.
    pub identification: String,
    /// Its host key. None if it did not show one.
    pub key: Option<HostKey>,
}

impl Found {
    /// Its maker, as far as the hardware address shows it.
    pub fn machine(&self) -> Option<&'static str> {
        self.mac.as_deref().and_then(identify::machine)
    }
}

/// Tries all these addresses. Returns the hosts that answer, sorted by address.
pub async fn scan(addresses: &[IpAddr], port: u16, limit: Duration) -> Vec<Found> {
    let look = |address: IpAddr| async move {
        let glimpse = glimpse(SocketAddr::new(address, port), limit).await.ok().flatten()?;
        let name = name::name(address, limit).await;
        Some((address, name, glimpse))
    };
    let looks = stream::iter(addresses.iter().copied().map(look)).buffer_unordered(AT_ONCE);
    let answers: Vec<_> = looks.filter_map(std::future::ready).collect().await;
    // Read the table afterwards: then it contains every host that answered.
    let mut macs = neighbours::read().await;
    let mut found: Vec<Found> = answers
        .into_iter()
        .map(|(address, name, HostPreview { identification, key })| Found {
            address,
            name,
            mac: macs.remove(&address),
            system: identify::system(&identification),
            identification,
            key,
        })
        .collect();
    found.sort_by_key(|host| host.address);
    found
}
