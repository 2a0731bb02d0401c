//! What the files of a host say about its swarm membership. skep can read them even if the engine does not answer.

use skep_agent::facts::Engine;
use skep_agent::facts::engine::log::LogEnd;

use crate::cluster::Host;
use crate::cluster::certificate::Certificate;

/// The swarm membership of a host, according to its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OnDisk {
    /// The swarm's ID.
    pub swarm: String,
    /// Its node ID.
    pub node_id: String,
    /// The IP address that it advertises.
    pub address: String,
    /// Whether its certificate is a manager's.
    pub manager: bool,
    /// Whether its certificate has expired.
    pub expired: bool,
    /// Whether it needs the unlock key at each start.
    pub locked: bool,
    /// The end of its raft log, if it is a manager.
    pub log: Option<LogEnd>,
}

impl OnDisk {
    /// Reads the membership. None if the host has no readable certificate.
    pub fn read(host: &Host) -> Option<Self> {
        let files = &host.facts.swarm_files;
        if !host.has_joined() {
            return None;
        }
        let certificate = Certificate::parse(&files.certificate).ok()?;
        // This uses the clock of this computer, because the clock of the host may be wrong.
        let now_ms = host.facts.clock.unix_ms - host.clock_offset_ms;
        Some(Self {
            manager: certificate.is_managers(),
            expired: certificate.until_ms < now_ms,
            swarm: certificate.organization,
            node_id: certificate.common_name,
            address: address(host).to_owned(),
            locked: files.locked,
            log: files.log,
        })
    }
}

/// The IP address that a host advertises. Only its engine knows it if the user gave none when the node joined.
pub(super) fn address(host: &Host) -> &str {
    match (ip(&host.facts.swarm_files.address), &host.facts.engine) {
        ("", Engine::Running(running)) => &running.swarm.node_addr,
        (address, _) => address,
    }
}

/// The IP address in `IP:port`.
pub(crate) fn ip(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(ip, _)| ip).trim_matches(['[', ']'])
}

/// Whether a host still has the certificate of a manager. As long as it has, its engine acts as a manager, even after a
/// restart.
pub fn is_certified_manager(certificate: &str) -> bool {
    Certificate::parse(certificate).is_ok_and(|certificate| certificate.is_managers())
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role;

    use super::*;
    use crate::world::World;

    const NODE_PEM: &str = include_str!("../../../../tests/fixtures/audit/swarm-node.crt");

    #[test]
    fn the_engine_knows_the_address_if_the_files_do_not() {
        let mut world = World::new("home").manager("n1").swarm("c1", Some("home"), &[("n1", Role::Manager)]);
        world.facts_mut("n1").swarm_files.certificate = NODE_PEM.to_owned();
        let address = |world: &mut World| OnDisk::read(world.host_mut("n1")).map(|files| files.address);
        assert_eq!(address(&mut world).as_deref(), Some("192.168.2.1"));
        world.facts_mut("n1").swarm_files.address = "10.0.0.7:2377".to_owned();
        assert_eq!(address(&mut world).as_deref(), Some("10.0.0.7"));
    }
}
