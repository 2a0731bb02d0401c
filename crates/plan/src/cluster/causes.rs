//! What is wrong on a host itself, and explains why its swarm misses it: a new address, a damaged file, or an old list
//! of managers.

use std::collections::BTreeMap;

use skep_agent::facts::engine::failure::{Damaged, Failure};
use skep_agent::host::failing::Failing;
use skep_agent::marks::ENGINE_RESTARTED;
use skep_base::words::{list, typed_word};
use skep_docker::MemberState;
use skep_inventory::model::{Node, NodeName, Role};

use crate::cluster::membership::{Membership, NodeStanding, is_manager};
use crate::cluster::new_address::NewAddress;
use crate::cluster::on_disk::OnDisk;
use crate::cluster::quorum::quorum;
use crate::cluster::{ClusterView, Finding, Host, NextCommand, early_start, failing, lost};

impl Membership {
    /// The cause for each host that has one.
    pub(super) fn find_causes(&self, view: &ClusterView<'_>) -> BTreeMap<NodeName, Finding> {
        let cause = |node: &Node, host: &Host| {
            let is_ours =
                !matches!(self.standing(&node.name), NodeStanding::Foreign { .. } | NodeStanding::Outside);
            let moved = || Some(NewAddress::of(node, host).filter(|_| is_ours)?.finding(node));
            let is_stranded = || {
                let message = format!(
                    "{} does not find its swarm: all managers have changed while it was away",
                    node.name
                );
                let next = NextCommand::up("writes the addresses of the new managers to its files");
                self.is_stranded(host).then(|| Finding::fixed_by(&node.name, message, next))
            };
            // An engine ends or hangs if its disk fails. Its own words would lead to a restart.
            let is_out = host.engine().is_none()
                || self.named(&node.name).is_some_and(|it| it.state == MemberState::Down)
                || matches!(self.standing(&node.name), NodeStanding::Error { .. });
            let failing =
                failing::of(host).filter(|it| is_ours && is_out && !matches!(it, Failing::Errors(_)));
            let own = failing
                .map(|it| failing::described(&node.name, it))
                .or_else(|| no_start(&node.name, host))
                .or_else(|| early_start::finding(&node.name, host))
                .or_else(|| self.damaged_log(view, &node.name));
            own.or_else(moved).or_else(is_stranded)
        };
        view.seen().filter_map(|(node, host)| Some((node.name.clone(), cause(node, host)?))).collect()
    }

    /// Whether a worker is down, and none of the managers that it asks is one any more.
    pub(crate) fn is_stranded(&self, host: &Host) -> bool {
        let known = &host.facts.swarm_files.managers;
        let record = OnDisk::read(host).and_then(|files| self.by_id(&files.node_id));
        record.is_some_and(|record| record.state == MemberState::Down && !is_manager(record))
            && !known.is_empty()
            && !known.keys().any(|id| self.by_id(id).is_some_and(is_manager))
    }

    /// Whether waiting does not help: each unsettled node has a cause, or too few managers have none.
    pub fn is_explained(&self) -> bool {
        let has_cause = |node: &NodeName| self.causes.contains_key(node);
        let managers =
            Vec::from_iter(self.on_disk.iter().filter(|(_, files)| files.manager).map(|(node, _)| node));
        match self.ours {
            _ if self.causes.is_empty() => false,
            Some(_) => self.unsettled_nodes().iter().all(has_cause),
            None => managers.iter().filter(|node| !has_cause(node)).count() < quorum(managers.len()),
        }
    }

    /// Whether the node is a manager whose engine cannot read its log.
    pub(crate) fn has_damaged_log(&self, node: &NodeName) -> bool {
        matches!(self.standing(node), NodeStanding::Error { cause } if cause.contains("can't initialize raft node"))
    }

    /// If the swarm has a leader, the manager only has to join again.
    fn damaged_log(&self, view: &ClusterView<'_>, node: &NodeName) -> Option<Finding> {
        let NodeStanding::Error { cause } = self.standing(node) else { return None };
        let is_other_manager = |other: &Node| {
            let is_off = !view.hosts.contains_key(&other.name)
                && view.hosts[node].facts.swarm_files.managers.len() > 1;
            (is_off && other.role == Role::Manager)
                || self
                    .on_disk
                    .get(&other.name)
                    .is_some_and(|files| files.manager && !self.has_damaged_log(&other.name))
        };
        let help = match view.inventory.nodes.iter().any(is_other_manager) {
            true => {
                "bring back the other managers, then run `skep up`; if they are too few: `skep swarm recover`"
                    .to_owned()
            }
            false => format!("no other manager has a log, so only a backup helps: {}", lost::restore(view)),
        };
        let message =
            format!("the log of the manager {node} is damaged: {}", cause.rsplit("raft node: ").next()?);
        (self.ours.is_none() && self.has_damaged_log(node)).then(|| Finding::of(node, message, help))
    }
}

/// Whether `skep up` cures it. It does not if something would be lost that the file may still hold.
pub(crate) fn is_curable(damaged: Damaged, host: &Host) -> bool {
    let files = &host.facts.swarm_files;
    let engine_has_all_images = files.has_classic_store && !files.has_containerd_images;
    damaged != Damaged::Containerd || engine_has_all_images
}

fn no_start(node: &NodeName, host: &Host) -> Option<Finding> {
    let Failure { unit, line, damaged } = host.facts.engine_setup.failure.as_ref()?;
    let Some((damaged, path)) = damaged else {
        let help = format!("look at `journalctl -u {unit} -e` on {node}; `skep up` starts it again");
        return Some(Finding::of(node, format!("{unit} does not start on {node}: {line}"), help));
    };
    let file = typed_word(&path.to_string_lossy());
    let message = format!("{unit} does not work on {node}, because {file} is damaged: {line}");
    let effect = match damaged {
        Damaged::Addresses => "writes it again",
        Damaged::Tasks => "sets it aside; the managers send its tasks again",
        Damaged::Networks => {
            "sets it aside; the networks of the swarm come back by themselves, and \
             `docker compose up --force-recreate` makes those of other containers again"
        }
        Damaged::Containerd if is_curable(*damaged, host) => {
            "sets it aside; the engine has its own list of images and containers"
        }
        Damaged::Containerd => {
            // Run again, the command must leave the new file alone. The damage of a later boot gets another name.
            let aside = typed_word(&format!("{}.damaged-{:.8}", path.display(), host.facts.system.boot_id));
            let help = format!(
                "on {node}, run `mv -n {file} {aside}`, then `skep up`; the volumes stay, but the node has to get all \
                 its images again"
            );
            return Some(Finding::of(node, message, help));
        }
    };
    Some(Finding::fixed_by(node, message, NextCommand::up(effect)))
}

/// The finding if the engine of a node keeps ports for tasks that are gone.
pub fn kept_ports(node: &NodeName, host: &Host) -> Option<Finding> {
    let ports = &host.facts.engine_setup.kept_ports;
    if ports.is_empty() {
        return None;
    }
    let message = format!(
        "the engine of {node} keeps {} for a task that is gone, so no other task gets it",
        list(ports)
    );
    if host.text(ENGINE_RESTARTED).is_some() {
        let help = format!("skep has restarted that engine before, so run `skep node reboot {node}`");
        return Some(Finding::of(node, message, help));
    }
    Some(Finding::fixed_by(node, message, NextCommand::up("restarts that engine")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, down, ip, lead, record};

    #[test]
    fn old_files_of_the_classic_store_do_not_make_the_images_of_containerd_expendable() {
        let mut world = World::new("home").manager("n1");
        world.facts_mut("n1").swarm_files.has_classic_store = true;
        assert!(is_curable(Damaged::Containerd, world.host_mut("n1")));
        world.facts_mut("n1").swarm_files.has_containerd_images = true;
        assert!(!is_curable(Damaged::Containerd, world.host_mut("n1")));
    }

    #[test]
    fn a_worker_that_is_down_and_knows_no_manager_of_today_is_stranded() {
        for (known, is_down, is_stranded) in
            [("id-gone", true, true), ("id-n1", true, false), ("id-gone", false, false)]
        {
            let mut world = World::new("home").manager("n1").worker("n2");
            let files = &mut world.facts_mut("n2").swarm_files;
            files.certificate = include_str!("../../../../tests/fixtures/audit/swarm-node.crt").to_owned();
            files.managers.insert(known.to_owned(), "192.168.2.9:2377".to_owned());
            let worker = record(&OnDisk::read(world.host_mut("n2")).unwrap().node_id, Role::Worker, ip(2));
            let members =
                vec![world.member("n1", Role::Manager), if is_down { down(worker) } else { worker }];
            let world = world.roster("c1", Some("home"), lead(members));
            let causes = Vec::from_iter(world.view().membership().causes.values().map(Finding::help));
            assert_eq!(
                causes.concat().contains("addresses of the new managers"),
                is_stranded,
                "{known}: {causes:?}"
            );
        }
    }
}
