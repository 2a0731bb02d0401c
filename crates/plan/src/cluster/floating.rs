//! Which nodes hold the floating addresses now.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use skep_base::words::list;
use skep_docker::{Availability, MemberState};
use skep_inventory::floating::Floating;
use skep_inventory::model::NodeName;

use super::{ClusterView, Finding};

/// Each address with the port of its service. `skep serve` has no inventory, so the nodes' own lists count too.
pub fn sockets(view: &ClusterView<'_>) -> BTreeSet<SocketAddrV4> {
    let wanted: BTreeSet<_> = view.inventory.floating.iter().map(Floating::socket).collect();
    let offered = view.hosts.values().flat_map(|host| &host.facts.surroundings.floating.offered);
    if wanted.is_empty() { offered.copied().collect() } else { wanted }
}

/// The carriers of each address among the nodes that answer.
pub fn carriers(view: &ClusterView<'_>) -> BTreeMap<Ipv4Addr, Vec<NodeName>> {
    sockets(view).iter().map(|socket| (*socket.ip(), carriers_of(view, *socket.ip()))).collect()
}

fn carriers_of(view: &ClusterView<'_>, address: Ipv4Addr) -> Vec<NodeName> {
    let carriers =
        view.hosts.iter().filter(|(_, host)| host.facts.surroundings.floating.held.contains(&address));
    carriers.map(|(name, _)| name.clone()).collect()
}

/// What to do if keepalived does not accept a configuration that skep has written.
pub(crate) const REFUSED_HELP: &str = "the interface must exist, and only root may write to bash and the folders above it \
                                       (`namei -l $(which bash)`); then run `skep up`";

/// The nodes whose keepalived does not start, and the addresses that have no carrier, or several.
pub fn findings(view: &ClusterView<'_>) -> Vec<Finding> {
    findings_of(view, sockets(view), &|_| false)
}

/// The [`findings`] for some of the addresses. `awaits_deployment` says whether no service publishes a port, while the
/// inventory has stacks.
pub(crate) fn findings_of(
    view: &ClusterView<'_>,
    sockets: BTreeSet<SocketAddrV4>,
    awaits_deployment: &dyn Fn(u16) -> bool,
) -> Vec<Finding> {
    let refusals = view.hosts.iter().filter_map(|(node, host)| {
        let cause = host.facts.surroundings.floating.refusal.as_ref()?;
        let message = format!(
            "{node} cannot hold a floating address, because keepalived refuses its settings: {cause}"
        );
        Some(Finding::of(node, message, REFUSED_HELP))
    });
    refusals
        .chain(sockets.into_iter().filter_map(|socket| finding(view, socket, awaits_deployment)))
        .collect()
}

fn finding(
    view: &ClusterView<'_>,
    socket: SocketAddrV4,
    awaits_deployment: &dyn Fn(u16) -> bool,
) -> Option<Finding> {
    let (address, carriers) = (*socket.ip(), carriers_of(view, *socket.ip()));
    if carriers.len() > 1 {
        let help = "they do not hear each other's VRRP: `skep up` renews an old firewall of skep; with ufw, run \
                    `ufw allow to 224.0.0.18` on each; Wi-Fi or a switch must pass multicast between them";
        return Some(Finding::new(
            &carriers,
            format!("several nodes hold the address {address}: {}", list(&carriers)),
            help,
        ));
    }
    let wanted = view.inventory.floating.iter().find(|floating| floating.address == address);
    let may_hold_unseen = |name: &NodeName| {
        let is_off = view.membership().named(name).is_none_or(|record| record.state == MemberState::Down);
        !view.hosts.contains_key(name) && !is_off && wanted.is_none_or(|floating| floating.on.contains(name))
    };
    if !carriers.is_empty()
        || view.hosts.is_empty()
        || view.inventory.nodes.iter().any(|node| may_hold_unseen(&node.name))
    {
        return None;
    }
    let is_stopped = |host: &super::Host| host.facts.surroundings.floating.is_off;
    let is_set_up =
        |host: &super::Host| host.facts.surroundings.floating.offered.contains(&socket) && !is_stopped(host);
    let help = match wanted {
        _ if !view.hosts.values().any(is_set_up) => {
            "no node that answers runs a keepalived with this address: run `skep up`".to_owned()
        }
        Some(floating) if is_drained(view, floating) => {
            "all of its nodes are drained: run `skep node activate` for one".to_owned()
        }
        _ if awaits_deployment(socket.port()) => format!(
            "no service publishes port {}: `skep up` deploys what is missing of the inventory's stacks; if another program \
             has that port, check that it runs",
            socket.port()
        ),
        _ => format!(
            "a node takes it while port {} answers there{}: `skep stack ls` shows whether the service runs, and \
             `journalctl -u skep-floating` on a node what keepalived does",
            socket.port(),
            wanted.filter(|it| it.protocol() == "udp").map_or("", |_| " and knows the name of `dns`"),
        ),
    };
    Some(Finding::new(&[], format!("no node holds the address {address}"), help))
}

/// Whether none of its nodes runs tasks.
fn is_drained(view: &ClusterView<'_>, floating: &Floating) -> bool {
    let runs_tasks = |name: &NodeName| {
        view.membership()
            .named(name)
            .is_some_and(|it| it.availability != Availability::Drain && it.state != MemberState::Down)
    };
    view.manager().is_some() && !floating.on.iter().any(runs_tasks)
}
