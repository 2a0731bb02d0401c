//! The ports that the members of a swarm need among themselves.
//!
//! Gossip has a fixed port. The port of overlay networks is chosen when the swarm is made
//! (`docker swarm init --data-path-port`), and only managers know it.

use skep_agent::facts::engine::DATA_PATH_PORT;

use crate::cluster::membership::Membership;
use crate::cluster::{ClusterView, PORT};

/// The port of the gossip among all members.
pub const GOSSIP: u16 = 7946;

/// The port that overlay networks send their packets to. Without a swarm, this is the port of the swarm that skep would
/// make.
pub fn port(view: &ClusterView<'_>) -> u16 {
    view.membership().data_path_port()
}

impl Membership {
    /// See [`port`].
    pub fn data_path_port(&self) -> u16 {
        self.ours.as_ref().map_or(DATA_PATH_PORT, |roster| roster.cluster.data_path_port)
    }
}

/// All ports of a swarm, for messages.
pub fn all_ports(data_path_port: u16) -> String {
    format!("{PORT}/tcp, {GOSSIP}/tcp and udp, and {data_path_port}/udp")
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role::{Manager, Worker};

    use super::*;
    use crate::world::World;

    #[test]
    fn the_managers_tell_the_port_and_a_new_swarm_has_dockers_own() {
        let bare = World::new("home").manager("n1").worker("n2");
        assert_eq!(port(&bare.view()), 4789);
        let members = [("n1", Manager), ("n2", Worker)];
        let made = bare.clone().swarm("s1", Some("home"), &members);
        let other = made.options(|cluster| cluster.data_path_port = 7777);
        assert_eq!(port(&other.view()), 7777);
        // The port of somebody else's swarm does not matter.
        let foreign = bare.swarm("s1", Some("office"), &members[..1]);
        assert_eq!(port(&foreign.options(|cluster| cluster.data_path_port = 7777).view()), 4789);
        assert_eq!(all_ports(7777), "2377/tcp, 7946/tcp and udp, and 7777/udp");
    }
}
