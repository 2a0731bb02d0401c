//! Which program has a port of the swarm on a host. Packets arrive there even if it is not the engine.

use skep_agent::facts::port_holders::{PortHolders, Program};
use skep_plan::cluster::data_path::GOSSIP;

use crate::Protocol;

/// The name of the engine's process.
const ENGINE: &str = "dockerd";

/// Who has a port.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PortOwner<'h> {
    /// The engine, or the kernel for it.
    Engine,
    /// Another program.
    Other(Protocol, &'h Program),
    /// Nobody.
    Free,
}

/// Who has a port that the engine needs. Gossip needs both TCP and UDP: an engine that cannot have one of them has
/// neither. The port of overlay networks belongs to the kernel, which is not a program and has no name.
pub(crate) fn hold(holders: &PortHolders) -> PortOwner<'_> {
    let is_engine = |program: &Program| program.name == ENGINE;
    let gossip = holders.port == GOSSIP;
    let protocols = [(Protocol::Tcp, &holders.tcp), (Protocol::Udp, &holders.udp)];
    let needed = || protocols.into_iter().filter(|(protocol, _)| gossip || *protocol == Protocol::Udp);
    if gossip && needed().all(|(_, programs)| programs.iter().any(is_engine)) {
        return PortOwner::Engine;
    }
    let others = needed().flat_map(|(protocol, programs)| programs.iter().map(move |own| (protocol, own)));
    let mut others = others.filter(|(_, program)| !is_engine(program));
    match others.find(|(_, program)| gossip || !program.name.is_empty()) {
        Some((protocol, program)) => PortOwner::Other(protocol, program),
        None if needed().any(|(_, programs)| !programs.is_empty()) => PortOwner::Engine,
        None => PortOwner::Free,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_engine_has_its_gossip_whole_or_not_at_all() {
        let program = |name: &str| Program { name: name.into(), pid: 7, service: None };
        let (engine, speaker, unnamed) = (program("dockerd"), program("speaker"), Program::default());
        let (tcp, udp) = (Protocol::Tcp, Protocol::Udp);
        let one = |program: &Program| vec![program.clone()];
        let table = [
            (7946, one(&engine), one(&engine), PortOwner::Engine),
            (7946, vec![], vec![], PortOwner::Free),
            (7946, one(&speaker), one(&speaker), PortOwner::Other(tcp, &speaker)),
            (7946, vec![], one(&speaker), PortOwner::Other(udp, &speaker)),
            (7946, one(&engine), one(&unnamed), PortOwner::Other(udp, &unnamed)),
            (4789, vec![], vec![], PortOwner::Free),
            (4789, vec![], one(&unnamed), PortOwner::Engine),
            (4789, one(&speaker), one(&unnamed), PortOwner::Engine),
            (4789, vec![], one(&speaker), PortOwner::Other(udp, &speaker)),
        ];
        for (port, tcp, udp, expected) in table {
            let holders = PortHolders { port, tcp, udp };
            assert_eq!(hold(&holders), expected, "{holders:?}");
        }
    }
}
