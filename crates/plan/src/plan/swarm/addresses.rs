//! Gives the swarm the new addresses of its members.
//!
//! While the others have a quorum, a manager joins again. Without a quorum, and for the only manager, the addresses are
//! written to the files of all managers. Managers that have kept their address come first, so a run that is killed
//! always leaves a manager with its old address, and the next run sees that.

use std::collections::BTreeMap;
use std::net::IpAddr;

use skep_agent::facts::engine::failure::Damaged;
use skep_base::words::list;
use skep_inventory::model::Node;

use crate::cluster::leaderless::{are_all_read, blank_hosts};
use crate::cluster::membership::{NodeStanding, is_manager};
use crate::cluster::new_address::{self, NewAddress};
use crate::cluster::on_disk::{OnDisk, ip};
use crate::cluster::quorum::quorum;
use crate::cluster::{ClusterView, Finding, Host};
use crate::plan::Step;
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::steps::Planner;

/// A host with the files of our swarm.
struct Member<'a> {
    node: &'a Node,
    host: &'a Host,
    files: OnDisk,
    has_moved: bool,
    /// The address that it should advertise. None if the user has to name it first.
    wanted: Option<IpAddr>,
}

/// Empty if no manager answers, and the hosts are in several swarms.
fn members<'a>(view: &'a ClusterView<'_>) -> Vec<Member<'a>> {
    let member = |(node, host)| {
        let (has_moved, wanted) = (NewAddress::of(node, host).is_some(), new_address::wanted(node, host));
        Some(Member { node, host, files: OnDisk::read(host)?, has_moved, wanted })
    };
    let mut all: Vec<_> = view.seen().filter_map(member).collect();
    match &view.membership().ours {
        Some(ours) => all.retain(|it| {
            it.files.swarm == ours.cluster.id && view.membership().by_id(&it.files.node_id).is_some()
        }),
        None if all.iter().any(|it| it.files.swarm != all[0].files.swarm) => all.clear(),
        None => {}
    }
    all.sort_by_key(|it| (!it.files.manager, it.has_moved));
    all
}

/// Whether the files of all managers have to change. Fails if they have to, and skep cannot change them all.
fn all_managers_change(view: &ClusterView<'_>, members: &[Member<'_>]) -> Result<bool, Finding> {
    let (membership, managers) =
        (view.membership(), Vec::from_iter(members.iter().filter(|it| it.files.manager)));
    let is_blocked = |it: &&Member<'_>| it.wanted.is_none() || membership.has_damaged_log(&it.node.name);
    if !managers.iter().any(|it| it.has_moved) || managers.iter().any(is_blocked) {
        return Ok(false);
    }
    if membership.ours.is_some() {
        return Ok(membership.managers().total == 1
            && managers.iter().all(|it| view.choices.includes(&it.node.name)));
    }
    let known = managers.iter().max_by_key(|it| it.files.log).map(|it| &it.host.facts.swarm_files.managers);
    let is_here = |id: &String| {
        managers.iter().any(|it| it.files.node_id == *id && view.choices.includes(&it.node.name))
    };
    let missing =
        Vec::from_iter(known.into_iter().flatten().filter(|(id, _)| !is_here(id)).map(|(_, at)| ip(at)));
    let needed = quorum(managers.len().max(known.map_or(0, BTreeMap::len)));
    // Enough of them have kept their addresses, and only have to choose a leader.
    if managers.iter().filter(|it| !it.has_moved).count() >= needed {
        return Ok(false);
    }
    if missing.is_empty() {
        return Ok(true);
    }
    let unread = Vec::from_iter(
        view.inventory.managers().map(|node| &node.name).filter(|name| !view.hosts.contains_key(*name)),
    );
    let who =
        if unread.is_empty() { String::new() } else { format!("; skep has not read {}", list(&unread)) };
    let message = format!(
        "all managers must get the new addresses together, and skep misses the manager that had {}{who}",
        list(&missing)
    );
    let blank = blank_hosts(membership, &missing);
    // A blank host with a new address is not recognised. But the missing managers can never decide without these.
    let is_dispensable = managers.len() >= needed
        && managers.len() + missing.len() == known.map_or(0, BTreeMap::len)
        && are_all_read(membership);
    let help = match () {
        () if blank.len() == missing.len() => {
            format!("the swarm's state is gone from {}: `skep swarm recover` starts it again from the rest", list(&blank))
        }
        () if is_dispensable => "all hosts answer, and none has its state: `skep swarm recover` continues without it".to_owned(),
        () => "switch it on, check its address in the inventory, and run `skep up` for all nodes; only if it is lost for \
               good: `skep swarm recover`"
            .to_owned(),
    };
    Err(Finding::new(&Vec::from_iter(view.hosts.keys().cloned()), message, help))
}

/// Whether `skep up` gives a swarm without a leader its quorum back.
pub(super) fn are_healed_by_up(view: &ClusterView<'_>) -> bool {
    all_managers_change(view, &members(view)) == Ok(true)
}

impl Planner<'_> {
    /// Returns whether the rest of the swarm can only be planned afterwards.
    pub(super) fn follow_addresses(&mut self) -> bool {
        let (view, membership, members) = (self.view, self.membership, members(self.view));
        let all_change = match all_managers_change(view, &members) {
            Ok(all_change) => all_change,
            Err(problem) => {
                self.plan.problems.push(problem);
                return true;
            }
        };
        let managers = members.iter().filter(|it| it.files.manager);
        let managers =
            BTreeMap::from_iter(managers.filter_map(|it| Some((it.files.node_id.clone(), it.wanted?))));
        let has_managers = all_change || membership.ours.is_some();
        for Member { node, host, files, has_moved, wanted } in &members {
            let (Some(advertise), true) = (*wanted, view.choices.includes(&node.name)) else { continue };
            let failure = host.facts.engine_setup.failure.as_ref();
            let is_damaged = failure.is_some_and(|it| matches!(it.damaged, Some((Damaged::Addresses, _))));
            let is_cut_off = matches!(membership.standing(&node.name), NodeStanding::CutOff { .. });
            let moves = match files.manager {
                true => all_change,
                false => {
                    has_managers
                        && !is_cut_off
                        && (*has_moved || knows_no_manager(host, &managers) || membership.is_stranded(host))
                }
            };
            self.plan.warnings.extend(other_family(node, host, advertise));
            if moves || is_damaged {
                let (root, managers) = (host.facts.swarm_files.data_directory().to_owned(), managers.clone());
                let log = files.manager && all_change;
                // The address stays until the log has the new one too.
                let old = new_address::advertised(host).filter(|_| !moves);
                let action = SwarmAction::Readdress {
                    root,
                    advertise: old.unwrap_or(advertise),
                    managers,
                    log,
                    locked: log && files.locked,
                };
                self.plan.steps.push(Step::swarm(&node.name, action));
            } else if *has_moved && !is_cut_off && membership.by_id(&files.node_id).is_some_and(is_manager) {
                self.add(&node.name, |planner| planner.rejoin(node, &files.node_id, "it has a new address"));
            }
        }
        all_change || (membership.ours.is_none() && !self.plan.steps.is_empty())
    }
}

/// Running tasks keep sending to the old addresses of the other family.
fn other_family(node: &Node, host: &Host, new: IpAddr) -> Option<Finding> {
    let old = new_address::advertised(host)?;
    let message = format!(
        "{} changes between IPv4 and IPv6, so running tasks reach it only after they restart",
        node.name
    );
    let help = "after this run: `skep stack restart STACK` for each stack";
    (old.is_ipv4() != new.is_ipv4()).then(|| Finding::warning_of(&node.name, message, help))
}

/// Whether all managers that a worker knows have other addresses now.
fn knows_no_manager(host: &Host, managers: &BTreeMap<String, IpAddr>) -> bool {
    let known = host.facts.swarm_files.managers.iter();
    let are_right =
        Vec::from_iter(known.filter_map(|(id, at)| Some(managers.get(id)?.to_string() == ip(at))));
    !are_right.is_empty() && !are_right.contains(&true)
}
