//! Plans backups of the swarm's state, and how a swarm starts again from a backup or from the state of one manager.

use std::collections::BTreeSet;
use std::path::PathBuf;

use skep_agent::resource::packages::version::is_older;
use skep_docker::Availability;
use skep_inventory::model::{NodeName, Role};

use crate::cluster::backup::Manifest;
use crate::cluster::health::Health;
use crate::cluster::membership::{Membership, NodeStanding, Unknown, kept};
use crate::cluster::obstacle::{self, why_unread};
use crate::cluster::on_disk::{OnDisk, ip};
use crate::cluster::quorum::quorum;
use crate::cluster::{
    ClusterView, Finding, Host, advertise, disk, join, leaderless, restoring, volume_labels,
};
use crate::plan::swarm::secrets::through_manager;
use crate::plan::swarm::{SwarmAction, addresses};
use crate::plan::{Phase, PhaseName, Plan, Step, in_turn};
use crate::rules::source_address;

/// Copies the state of one manager. Its engine stops for that, so it is not the leader if there are others.
pub fn backup(view: &ClusterView<'_>) -> Plan {
    let membership = view.membership();
    let Some(roster) = &membership.ours else {
        return Plan::refused(Health::of(view).findings(view));
    };
    // A later restore would take the paused members for the user's wish.
    if let Some(unfinished) = restoring::unfinished(view) {
        return Plan::refused(vec![unfinished]);
    }
    let may_stop = |name: &NodeName| {
        matches!(membership.standing(name), NodeStanding::Member { role: Role::Manager, ready: true, .. })
    };
    let managers = view.chosen().map(|node| &node.name).filter(|name| may_stop(name));
    // A manager without tasks is best, because nothing has to move. Services with volumes could not move, and would stop.
    let has_volumes = |name: &NodeName| volume_labels::all_places(view).any(|(node, ..)| node == name.0);
    let rank = |name: &&NodeName| {
        let record = membership.record(name);
        record.map(|record| (record.leader, record.availability == Availability::Active, has_volumes(name)))
    };
    let Some(manager) = managers.min_by_key(rank) else {
        let message = format!("no manager of the swarm {} that skep reaches is ready", roster.cluster.id);
        return Plan::refused(vec![Finding::new(&[], message, "look at `skep status`")]);
    };
    let steps = vec![Step::swarm(manager, SwarmAction::SaveState { root: root(&view.hosts[manager]) })];
    let mut found = Plan::default();
    let steps = in_turn::in_turn(view, &BTreeSet::new(), steps, &mut found);
    let plan = if found.problems.is_empty() {
        Plan::of(PhaseName::Engine, steps)
    } else {
        Plan::refused(found.problems)
    };
    Plan { warnings: found.warnings, ..plan }
}

/// Starts the swarm of a backup on `node`. `locked` is whether managers of that swarm need an unlock key. Old managers
/// that answer give up their state first.
pub fn restore(view: &ClusterView<'_>, backup: &Manifest, locked: bool, node: &NodeName) -> Plan {
    let membership = view.membership();
    let mut refusals = Vec::new();
    if let Some(roster) = &membership.ours {
        refusals.push(Finding::of(&roster.via,
            format!("the swarm {} works, so no backup is restored beside it", roster.cluster.id),
            "`skep up` lets missing nodes join it, and `--try` tests the backup on a throwaway node; if `skep up` made \
             an empty swarm by mistake, take that run back with `skep undo`",
        ));
    }
    let Some(host) = view.hosts.get(node) else {
        let (state, help) = match view.obstacles.get(node) {
            Some(obstacle) => (format!("is {}", obstacle.state()), obstacle::help(&node.0)),
            None => ("does not answer".to_owned(), "choose another node with `--node`".to_owned()),
        };
        refusals.push(Finding::of(node, format!("{node}, which the backup comes from, {state}"), help));
        return Plan::refused(refusals);
    };
    refusals.extend(disk::too_full_for_new_manager(view, node));
    let has_address = host.facts.network.iter().flat_map(|interface| &interface.addresses);
    // An engine with one address starts the swarm without the old one, and `skep up` then gives the swarm the new one.
    let has_one = advertise::own(&host.facts.network).filter(|own| own.addr().is_ipv4()).count() == 1;
    if !has_one && !has_address.into_iter().any(|(address, _)| address.to_string() == backup.address) {
        let address = &backup.address;
        // Without the route, its tasks would reach no other node.
        let route = address.parse().ok().and_then(|address| source_address::route_from(address, host));
        let route = route.map(|route| format!(", `{route}`")).unwrap_or_default();
        refusals.push(Finding::of(node,
            format!("{node} does not have the address {address}, at which the swarm of the backup looks for its manager"),
            format!("give {node} this address as a second one: `ip addr add {address}/32 dev eth0`{route}; remove it after the restore, and run `skep up`"),
        ));
    }
    match host.engine().map(|running| &running.version) {
        Some(version) if is_older(version, &backup.engine) => {
            let message =
                format!("Docker {version} on {node} is older than {}, which wrote the backup", backup.engine);
            refusals.push(Finding::of(node, message, "upgrade it first: `skep upgrade engine`"));
        }
        Some(_) => {}
        None => {
            let help = format!("run `skep up --limit {node}` first, or look at `journalctl -u docker` there");
            refusals.push(Finding::of(node, format!("the engine of {node} does not run"), help));
        }
    }
    let Some(advertise) = backup.address.parse().ok().filter(|_| refusals.is_empty()) else {
        return Plan::refused(refusals);
    };
    let revive = SwarmAction::Revive { root: root(host), advertise, from_backup: true, locked };
    let mut plan = alone(view, membership, node, revive);
    if locked {
        let message = "the swarm gets the unlock key of the backup again; a newer key no longer works";
        plan.warn([Finding::warning(message).remedy("afterwards, `skep swarm lock` prints the key")]);
    }
    let unreached: Vec<NodeName> = unreached(view, membership);
    if !unreached.is_empty() {
        let why = why_unread(&unreached, view.obstacles, "did not answer");
        let help = match unreached.iter().any(|name| view.obstacles.contains_key(name)) {
            true => "run `skep up` once skep can read them",
            false => "run `skep up` after you have switched them on",
        };
        plan.warn([Finding::new(
            &unreached,
            format!("{why}: no manager of the old swarm may come back on"),
            help,
        )]);
    }
    plan
}

/// Lets a restored swarm run its tasks.
pub fn end_restore(view: &ClusterView<'_>) -> Plan {
    through_manager(view, |_, roster| {
        let paused = roster.nodes.iter().filter(|record| kept(record).1 == Availability::Pause);
        Ok(Some(SwarmAction::EndRestore { node_ids: paused.map(|record| record.id.clone()).collect() }))
    })
}

/// Starts the swarm again from the manager that knows most, after too many managers were lost. `lost` are nodes that
/// are off for good, according to the user. skep cannot check that.
pub fn recover(view: &ClusterView<'_>, lost: &BTreeSet<NodeName>) -> Plan {
    recovery(view, lost).unwrap_or_else(|refusal| Plan::refused(vec![refusal]))
}

fn recovery(view: &ClusterView<'_>, lost: &BTreeSet<NodeName>) -> Result<Plan, Finding> {
    let membership = view.membership();
    if let Some(roster) = &membership.ours {
        let message = format!("the swarm {} works: there is nothing to recover", roster.cluster.id);
        let help = "`skep status` shows it; `skep up` repairs single nodes, and finishes a rescue that was interrupted";
        return Err(Finding::new(&[], message, help));
    }
    if addresses::are_healed_by_up(view) {
        let message = "the swarm is not lost: its managers only have new addresses";
        return Err(Finding::new(&[], message, "run `skep up`, which gives them to the swarm"));
    }
    // One that answers may be lost too: if it lost power while it joined, it counts but never takes part.
    let is_usable = |name: &NodeName| !lost.contains(name) && !membership.has_damaged_log(name);
    let managers: Vec<(&NodeName, &OnDisk)> =
        membership.on_disk.iter().filter(|(name, files)| files.manager && is_usable(name)).collect();
    let Some((best, files)) = managers.iter().max_by_key(|(_, files)| files.log).copied() else {
        let help = format!("bring back a manager, or {}", crate::cluster::lost::restore(view));
        return Err(Finding::new(&[], "no host that answers has the state of the swarm", help));
    };
    let known = known_managers(membership);
    let total = known.len().max(managers.len());
    // The only manager of a swarm may have an expired certificate, or swarm mode may fail on it for another reason.
    let is_heard =
        |name: &NodeName| !membership.causes.contains_key(name) || view.hosts[name].engine().is_none();
    let voters = managers
        .iter()
        .filter(|(name, own)| leaderless::can_vote(own.log, files.log) && is_heard(name))
        .count();
    if total > 1 && voters >= quorum(total) && !files.expired {
        let message = format!("{voters} of {total} managers answer, which is enough for a quorum");
        return Err(Finding::new(&[], message, leaderless::help(membership, &known.iter().collect())));
    }
    let unsure: Vec<_> =
        unreached(view, membership).into_iter().filter(|name| !lost.contains(name)).collect();
    if !unsure.is_empty() {
        let names = join(&unsure);
        let message =
            format!("{names} may still be running the swarm: starting it here would make a second one");
        let help = match unsure.iter().any(|name| view.obstacles.contains_key(name)) {
            true => obstacle::help(&names),
            false => {
                format!("if they are off for good: `skep swarm recover --lost {}`", names.replace(", ", ","))
            }
        };
        return Err(Finding::new(&unsure, message, help));
    }
    disk::too_full_for_new_manager(view, best).map_or(Ok(()), Err)?;
    let Ok(advertise) = files.address.parse() else {
        let message = format!("the address that {best} advertised is not known");
        return Err(Finding::of(best, message, "restore a backup: `skep swarm restore`"));
    };
    let (root, locked) = (root(&view.hosts[best]), files.locked);
    let revive = SwarmAction::Revive { root, advertise, from_backup: false, locked };
    let mut plan = alone(view, membership, best, revive);
    plan.warnings.push(Finding::warning_of(best,
        format!(
            "{best} has the longest log of the managers that answer; changes of the last moments may be lost if only \
             others had them"
        ),
        "services, secrets, configs, networks and node labels stay as this manager knows them",
    ));
    Ok(plan)
}

/// The other old managers give up their state, then `node` starts the swarm. Two old managers that meet again would
/// form a second swarm.
fn alone(view: &ClusterView<'_>, membership: &Membership, node: &NodeName, revive: SwarmAction) -> Plan {
    let others = membership.on_disk.iter().filter(|(name, files)| files.manager && *name != node);
    let aside = |(name, _): (&NodeName, &OnDisk)| {
        Step::swarm(name, SwarmAction::SetAside { root: root(&view.hosts[name]) })
    };
    let aside = Phase { name: PhaseName::Engine, steps: others.map(aside).collect() };
    Plan::new(vec![aside, Phase { name: PhaseName::Swarm, steps: vec![Step::swarm(node, revive)] }])
}

/// The addresses of all managers that the hosts know of.
fn known_managers(membership: &Membership) -> BTreeSet<String> {
    let known = membership.standings.values().filter_map(|standing| match standing {
        NodeStanding::Unplaced { managers, .. } => Some(managers.clone()),
        _ => None,
    });
    known.flatten().collect()
}

/// Nodes that did not answer, and may be managers.
fn unreached(view: &ClusterView<'_>, membership: &Membership) -> Vec<NodeName> {
    let known = known_managers(membership);
    let may_manage = |address: &str| known.iter().any(|manager| ip(manager) == address);
    let nodes = view.inventory.nodes.iter().filter(|node| {
        let is_silent = *membership.standing(&node.name) == NodeStanding::Unknown(Unknown::Unreachable);
        is_silent && (node.role == Role::Manager || may_manage(&node.address))
    });
    nodes.map(|node| node.name.clone()).collect()
}

/// The data directory of a host's engine.
fn root(host: &Host) -> PathBuf {
    host.facts.swarm_files.data_directory().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, lead};

    #[test]
    fn a_backup_spares_the_leader_and_a_manager_with_a_volume() {
        let stopped = |with_volume: usize| {
            let world = World::new("home").manager("n1").manager("n2").manager("n3");
            let mut records = lead(["n1", "n2", "n3"].map(|name| world.member(name, Role::Manager)).into());
            records[with_volume].labels.insert("skep.volume.db".to_owned(), "here".to_owned());
            let plan = backup(&world.roster("c1", Some("home"), records).view());
            let mut actions = plan.swarm_actions();
            actions.find(|(_, action)| matches!(action, SwarmAction::SaveState { .. })).unwrap().0.to_string()
        };
        assert_eq!([stopped(1), stopped(2)], ["n3", "n2"]);
    }
}
