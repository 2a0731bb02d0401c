//! Lets the engine wait for DHCP in a home with its own DNS server.
//!
//! A container that starts while its host has no name server keeps Docker's public ones, which know no local names.

use skep_agent::resource::{Key, Resource, dropin};
use skep_inventory::floating::Probe;

use super::engine::UNIT;
use super::wait_for_shares::unit_word;
use crate::checks::name_servers;
use crate::cluster::{ClusterView, Host};

/// The engine reads the second file if the first one names systemd-resolved.
const WAIT: &str = "until grep -hs ^nameserver /etc/resolv.conf /run/systemd/resolve/resolv.conf | grep -qv 127.0.0.53; \
                    do sleep 0.2; done";

fn with_text(text: String) -> Resource {
    Resource::Dropin(dropin::Desired {
        unit: UNIT.to_owned(),
        name: "30-skep-dns.conf".to_owned(),
        text,
        restart: false,
    })
}

pub(super) fn key() -> Key {
    with_text(String::new()).key()
}

/// The drop-in, which is empty in other homes. None if the host does not know its name servers now.
pub(super) fn wanted(view: &ClusterView<'_>, host: &Host) -> Option<Resource> {
    let floats = view.inventory.floating.iter().any(|floating| matches!(floating.probe, Probe::Dns(_)));
    let servers = Vec::from_iter(name_servers::of_host(host));
    if floats || servers.iter().any(|server| name_servers::is_in_swarm(view, *server)) {
        return Some(with_text(format!(
            "# Written by skep: containers must get the name server of this network.\n\
             [Service]\nExecStartPre=-/usr/bin/timeout 45 /bin/sh -c {}\n",
            unit_word(WAIT)
        )));
    }
    (!servers.is_empty()).then(|| with_text(String::new()))
}
