//! Decides which node has which repository of the target `nodes`.
//!
//! What the holders have on their disks is the truth. For one that is off, the settings of the other nodes stand in.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use skep_agent::backup::peers::{HOST_KEY, Holding, Peer};
use skep_agent::host::failing::Failing;
use skep_inventory::backup::OnNodes;
use skep_inventory::model::{Node, NodeName};

use crate::cluster::{ClusterView, advertise, failing};

/// Where the repositories are after a plan, and how they get there.
#[derive(Debug, Default)]
pub(super) struct Assignment {
    /// The nodes that stay.
    pub(super) peers: Vec<Peer>,
    /// The repositories that get another holder, each with its present one.
    pub(super) moves: Vec<(String, Peer)>,
    /// The nodes whose repositories begin again, each with the holder that had the last one.
    pub(super) lost: BTreeMap<String, String>,
}

/// Whether a repository has backups of the node that holds it, which would be lost together with their data.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Nearness {
    Apart,
    EarlierName,
    Own,
}

struct Assigner<'a> {
    view: &'a ClusterView<'a>,
    wanted: &'a OnNodes,
    leaving: &'a [NodeName],
    assignment: Assignment,
}

impl Assignment {
    /// `leaving` are about to leave the inventory.
    pub(super) fn of(view: &ClusterView<'_>, wanted: &OnNodes, leaving: &[NodeName]) -> Self {
        let staying = || view.inventory.nodes.iter().filter(|node| !leaving.contains(&node.name));
        let peers = staying().filter_map(|node| peer(view, node)).collect();
        let mut assigner = Assigner { view, wanted, leaving, assignment: Self { peers, ..Self::default() } };

        let mut names: BTreeSet<_> = noted_peers(view).flat_map(|peer| peer.holds.clone()).collect();
        for (_, holding) in holdings(view) {
            names.extend(
                holding
                    .repositories
                    .iter()
                    .map(|state| state.repository.clone())
                    .chain(holding.leaving.clone()),
            );
        }
        names.extend(view.seen().map(|(node, _)| node.name.0.clone()));
        // Those that stay come first, so that the others go to the holders with the fewest.
        let open: Vec<_> = names.iter().filter(|name| !assigner.keep(name)).collect();
        open.into_iter().for_each(|name| assigner.place(name));
        for peer in &mut assigner.assignment.peers {
            peer.holds.sort();
            let name = &peer.name.as_str().into();
            peer.is_spare =
                peer.holds.is_empty() && wanted.holders.contains(name) && !is_read_only(view, name);
        }
        assigner.assignment
    }
}

impl<'a> Assigner<'a> {
    /// Leaves a repository where it is, if it may stay there.
    fn keep(&mut self, name: &str) -> bool {
        let closed = self.closed_on(name);
        let Some(holder) = self.holder(name) else { return false };
        let now = if self.wanted.holders.contains(&holder.name) && !is_read_only(self.view, &holder.name) {
            self.nearness(name, &holder.name)
        } else {
            Nearness::Own
        };
        // All nodes have to learn of a new holder.
        let may_move = !is_read_only(self.view, &name.into())
            && self.view.seen().all(|(node, _)| gets_settings(self.view, &node.name));
        let moves = may_move && self.candidates().any(|other| self.nearness(name, other) < now);
        if moves || self.leaving.contains(&holder.name) {
            return false;
        }
        self.give(name, &holder.name);
        // A move was killed before it had removed the old files.
        if let Some(old) = closed
            && self.view.hosts.contains_key(&holder.name)
        {
            self.move_from(name, old);
        }
        true
    }

    fn place(&mut self, name: &str) {
        let source = self
            .holder(name)
            .or(self.closed_on(name))
            .filter(|node| self.view.hosts.contains_key(&node.name));
        let noted = self.noted_holders(name).next();
        let is_needed = self.view.hosts.contains_key(&name.into()) && !self.leaving.contains(&name.into());
        let rank = |other: &&NodeName| {
            let is_closed_there = source.is_some_and(|source| source.name == **other);
            // A new machine may have the data disk of the last holder.
            let had_it = noted == Some(&other.0);
            (
                self.nearness(name, other),
                is_closed_there,
                !had_it,
                self.load(other),
                other.0.as_str() < name,
                other.0.clone(),
            )
        };
        let Some(holder) = self.candidates().min_by_key(rank) else { return };
        match source {
            Some(source) => self.move_from(name, source),
            None if is_needed => self.assignment.lost.extend(noted.map(|old| (name.to_owned(), old.clone()))),
            None => return,
        }
        self.give(name, holder);
    }

    /// The node that has a repository now. One that has come back may have an older one with the same name.
    fn holder(&self, name: &str) -> Option<&'a Node> {
        let view = self.view;
        let has_it = |node: &&Node| {
            view.hosts.get(&node.name).is_none_or(|host| host.facts.surroundings.holding.has(name))
        };
        let mut noted =
            self.noted_holders(name).filter_map(|holder| view.inventory.node(&holder.as_str().into()));
        noted.find(has_it).or_else(|| view.seen().map(|(node, _)| node).find(has_it))
    }

    fn closed_on(&self, name: &str) -> Option<&'a Node> {
        holdings(self.view)
            .find(|(_, holding)| holding.leaving.iter().any(|own| own == name))
            .map(|(node, _)| node)
    }

    /// The holders of a repository in the settings of all nodes. Its own node knows best.
    fn noted_holders(&self, name: &str) -> impl Iterator<Item = &'a String> {
        // A disk that takes no files keeps its old settings.
        let (stale, current): (Vec<_>, Vec<_>) =
            self.view.hosts.values().partition(|host| failing::stops_writes(host));
        let hosts = self.view.hosts.get(&name.into()).into_iter().chain(current).chain(stale);
        hosts.filter_map(move |host| Some(&Peer::holder_of(&host.facts.backup.as_ref()?.peers, name)?.name))
    }

    /// The holders that can get a repository now.
    fn candidates(&self) -> impl Iterator<Item = &'a NodeName> {
        let stays = |node: &NodeName| self.assignment.peers.iter().any(|peer| peer.name == node.0);
        let is_sound =
            |node: &NodeName| self.view.hosts.get(node).is_some_and(|host| failing::of(host).is_none());
        self.wanted.holders.iter().filter(move |node| is_sound(node) && stays(node))
    }

    fn nearness(&self, name: &str, node: &NodeName) -> Nearness {
        if node.0 == name {
            return Nearness::Own;
        }
        let has = self.view.hosts.get(node).and_then(|host| host.facts.backup.as_ref());
        let mut earlier = has.into_iter().flat_map(|has| has.states()).flat_map(|state| &state.earlier);
        if earlier.any(|own| own == name) { Nearness::EarlierName } else { Nearness::Apart }
    }

    fn load(&self, node: &NodeName) -> usize {
        let held =
            self.assignment.peers.iter().filter(|peer| peer.name == node.0).flat_map(|peer| &peer.holds);
        held.filter(|name| self.view.inventory.node(&name.as_str().into()).is_some()).count()
    }

    fn give(&mut self, name: &str, holder: &NodeName) {
        for peer in self.assignment.peers.iter_mut().filter(|peer| peer.name == holder.0) {
            peer.holds.push(name.to_owned());
        }
    }

    fn move_from(&mut self, name: &str, source: &Node) {
        self.assignment.moves.extend(peer(self.view, source).map(|source| (name.to_owned(), source)));
    }
}

pub(super) fn is_read_only(view: &ClusterView<'_>, node: &NodeName) -> bool {
    matches!(view.hosts.get(node).and_then(failing::of), Some(Failing::ReadOnly(_)))
}

/// Whether this run may change the settings of a node.
pub(super) fn gets_settings(view: &ClusterView<'_>, node: &NodeName) -> bool {
    view.choices.includes(node) || must_follow_chosen(view, node)
}

/// Whether a node already has backups on nodes, and a chosen machine is new to it, or has lost its repository.
pub(super) fn must_follow_chosen(view: &ClusterView<'_>, node: &NodeName) -> bool {
    let has = view.hosts.get(node).and_then(|host| host.facts.backup.as_ref());
    let Some(noted) = has.map(|has| &has.peers).filter(|peers| !peers.is_empty()) else { return false };
    let is_new = |now: Peer| noted.iter().all(|then| now != without_duties(then));
    let has_lost_it = |other: &Node, holding: &Holding| {
        Peer::holder_of(noted, &node.0).is_some_and(|holder| holder.name == other.name.0)
            && !holding.has(&node.0)
    };
    let mut chosen = holdings(view).filter(|(other, _)| view.choices.includes(&other.name));
    chosen.any(|(other, holding)| peer(view, other).is_some_and(is_new) || has_lost_it(other, holding))
}

fn holdings<'a>(view: &ClusterView<'a>) -> impl Iterator<Item = (&'a Node, &'a Holding)> {
    view.seen().map(|(node, host)| (node, &host.facts.surroundings.holding))
}

fn noted_peers<'a>(view: &ClusterView<'a>) -> impl Iterator<Item = &'a Peer> {
    view.hosts.values().flat_map(|host| &host.facts.backup).flat_map(|has| &has.peers)
}

/// A node without its repositories. None if its key is not known.
fn peer(view: &ClusterView<'_>, node: &Node) -> Option<Peer> {
    let Some(host) = view.hosts.get(&node.name) else {
        let noted = noted_peers(view).find(|peer| peer.name == node.name.0)?;
        return Some(without_duties(noted));
    };
    let line = host.text(&format!("{HOST_KEY}.pub"))?;
    let key = line.strip_prefix("ssh-ed25519 ")?.split_whitespace().next()?;
    // The name server may be on the node that is lost.
    let advertised = advertise::current(node, &host.facts).ok().map(|address| address.addr());
    let address = advertised.or(node.address.parse::<IpAddr>().ok())?;
    Some(Peer {
        name: node.name.0.clone(),
        address: address.to_string(),
        port: node.login.port.unwrap_or(22),
        key: format!("ssh-ed25519 {key}"),
        ..Peer::default()
    })
}

fn without_duties(peer: &Peer) -> Peer {
    Peer { holds: Vec::new(), is_spare: false, ..peer.clone() }
}

#[cfg(test)]
mod tests;
