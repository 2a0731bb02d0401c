//! Advice for a swarm whose managers have no quorum. None of it loses what the swarm holds.

use std::collections::BTreeSet;
use std::net::IpAddr;

use skep_agent::facts::Engine;
use skep_agent::facts::engine::log::LogEnd;
use skep_base::words::list;
use skep_inventory::model::NodeName;

use crate::cluster::Host;
use crate::cluster::membership::{Membership, NodeStanding, Unknown};
use crate::cluster::on_disk::{OnDisk, ip};
use crate::cluster::quorum::quorum;

/// What to do if skep reaches members, but no manager answers for their swarm. `managers` are the addresses (`IP:port`)
/// of all managers that these members know.
pub(crate) fn help(membership: &Membership, managers: &BTreeSet<&String>) -> String {
    let own: Vec<(&NodeName, &OnDisk)> =
        membership.on_disk.iter().filter(|(_, files)| files.manager).collect();
    if let Some(cause) = own.iter().find_map(|(name, _)| membership.causes.get(*name)) {
        return cause.help();
    }
    let total = managers.len().max(own.len());
    if total == 0 {
        return "bring back its managers".to_owned();
    }
    // During an election, a manager may not answer at all.
    let at_work = |name: &NodeName| {
        matches!(
            membership.standing(name),
            NodeStanding::Unplaced { .. } | NodeStanding::Unknown(Unknown::Silent { .. })
        )
    };
    let latest = own.iter().filter_map(|(_, files)| files.log).max();
    let (voters, others): (Vec<_>, Vec<_>) = own.iter().partition(|(_, files)| can_vote(files.log, latest));
    let up = voters.iter().filter(|(name, _)| at_work(name)).count();
    if up >= quorum(total) {
        return "the managers are choosing a leader: try again in a few seconds; if this lasts, check that \
                they reach each other on 2377/tcp, or continue without one of them: `skep swarm recover --lost NODE`"
            .to_owned();
    }
    if own.len() == total && !others.is_empty() {
        let names: Vec<_> = others.iter().map(|(name, _)| name).collect();
        return format!(
            "{} lost power while becoming a manager, and cannot vote: {RECOVER} starts the swarm again, and loses nothing",
            list(&names)
        );
    }
    let known = managers.iter().map(|addr| addr.as_str()).collect::<Vec<_>>().join(", ");
    if !membership.blocked_managers.is_empty() {
        return super::obstacle::help(&list(&membership.blocked_managers));
    }
    if own.is_empty() {
        return format!(
            "switch on its managers ({known}); if one of them is not in the inventory, add it, at least until \
             others have its role; if they are lost, `skep node lost NODE` goes on without them"
        );
    }
    let blank = blank_hosts(membership, &Vec::from_iter(managers.iter().map(|manager| ip(manager))));
    if total < blank.len() + quorum(total) {
        return format!(
            "the swarm's state is gone from {}, so too few managers are left: {RECOVER} starts it again from the rest",
            list(&blank)
        );
    }
    let known = if known.is_empty() { String::new() } else { format!(" ({known})") };
    format!(
        "bring back enough of its managers{known}: {} of {total} have to run. If they have new addresses, `skep scan` finds them; only if they are lost for good: {RECOVER}",
        quorum(total)
    )
}

/// The hosts that have the addresses of these managers, and are in no swarm. None is named while a host is not read: a
/// manager may have moved, and another host may have its old address.
pub(crate) fn blank_hosts<'m>(membership: &'m Membership, managers: &[&str]) -> Vec<&'m NodeName> {
    let is_blank = |(name, addresses): &(&NodeName, &Vec<String>)| {
        matches!(membership.standing(name), NodeStanding::Outside)
            && addresses.iter().any(|own| managers.contains(&own.as_str()))
    };
    membership
        .addresses
        .iter()
        .filter(|_| are_all_read(membership))
        .filter(is_blank)
        .map(|(name, _)| name)
        .collect()
}

/// Whether skep knows of each node in which swarm it is.
pub(crate) fn are_all_read(membership: &Membership) -> bool {
    membership.standings.values().all(|it| !matches!(it, NodeStanding::Unknown(_)))
}

/// The command that starts the swarm again with one manager.
const RECOVER: &str = "`skep swarm recover`";

/// Whether a manager can vote. It cannot if its log ends before the last decided change of members, because it does not
/// know who asks. This is so if it lost power while it became a manager.
pub(crate) fn can_vote(own: Option<LogEnd>, latest: Option<LogEnd>) -> bool {
    latest.is_none_or(|latest| own.is_some_and(|own| own.index >= latest.members))
}

/// Whether a manager counts for the swarm of the manager `via`, but cannot vote. While it is joining, this passes within
/// seconds.
pub(super) fn takes_no_part(host: &Host, via: Option<&Host>) -> bool {
    let Engine::Running(running) = &host.facts.engine else { return false };
    let has_no_leader = running.swarm.cluster.as_ref().is_some_and(|cluster| cluster.nodes.is_err());
    has_no_leader && via.is_some_and(|via| !can_vote(host.facts.swarm_files.log, via.facts.swarm_files.log))
}

/// The only manager that knows who the managers are, if skep reaches all others and none of them does. They lost power
/// while they became managers, and cannot vote, because they do not know the address of the first. The swarm waits for
/// their votes forever, and loses nothing if it continues without them.
pub(crate) fn only_one_that_knows(membership: &Membership) -> Option<(&NodeName, IpAddr)> {
    let managers = || membership.on_disk.iter().filter(|(_, files)| files.manager);
    let (name, files) =
        managers().filter(|(_, files)| files.log.is_some()).max_by_key(|(_, files)| files.log)?;
    let NodeStanding::Unplaced { managers: known, .. } = membership.standing(name) else { return None };
    let others: Vec<&NodeName> = managers().map(|(other, _)| other).filter(|other| *other != name).collect();
    let knows = |other: &&NodeName| can_vote(membership.on_disk[*other].log, files.log);
    let is_at_hand = |addr: &String| {
        ip(addr) == files.address
            || others.iter().any(|other| membership.addresses[*other].iter().any(|own| own == ip(addr)))
    };
    let is_sure = !files.locked && !files.expired && !others.is_empty();
    let is_only_one = !others.iter().any(knows) && known.len() > 1 && known.iter().all(is_at_hand);
    (is_sure && is_only_one).then(|| Some((name, files.address.parse().ok()?)))?
}

/// What to do about a manager that does not work if it may be the only one of its swarm. None if other managers are
/// known.
pub(crate) fn alone(name: &str, membership: &Membership) -> Option<String> {
    let name = &NodeName(name.to_owned());
    membership.on_disk.get(name).filter(|files| files.manager)?;
    let others = membership.on_disk.iter().any(|(other, files)| other != name && files.manager);
    (!others).then(|| {
        format!("do not let {name} leave: the swarm would be gone. If it is the only manager: {RECOVER}")
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn files(manager: bool, index: u64) -> OnDisk {
        OnDisk {
            swarm: "c1".to_owned(),
            node_id: "id".to_owned(),
            address: format!("192.168.2.{index}"),
            manager,
            expired: false,
            locked: false,
            log: manager.then_some(LogEnd { term: 2, index, members: 0 }),
        }
    }

    fn membership(hosts: &[(&str, OnDisk, NodeStanding)]) -> Membership {
        let named = |name: &str| NodeName::from(name);
        Membership {
            causes: Default::default(),
            obstacles: Default::default(),
            blocked_managers: Vec::new(),
            ours: None,
            others: Vec::new(),
            standings: hosts.iter().map(|(name, _, standing)| (named(name), standing.clone())).collect(),
            on_disk: hosts.iter().map(|(name, files, _)| (named(name), files.clone())).collect(),
            split: Vec::new(),
            addresses: BTreeMap::new(),
            hostnames: BTreeMap::new(),
        }
    }

    fn unplaced() -> NodeStanding {
        NodeStanding::Unplaced { node_id: "id".to_owned(), cause: String::new(), managers: Vec::new() }
    }

    fn told(hosts: &[(&str, OnDisk, NodeStanding)], managers: usize) -> String {
        let managers: Vec<String> = (1..=managers).map(|n| format!("192.168.2.{n}:2377")).collect();
        help(&membership(hosts), &managers.iter().collect())
    }

    #[test]
    fn a_passing_moment_is_waited_for() {
        let two = [("n1", files(true, 5), unplaced()), ("n2", files(true, 6), unplaced())];
        let told = told(&two, 3);
        assert!(told.contains("choosing a leader") && told.contains("--lost NODE"), "{told}");
    }

    #[test]
    fn a_quorum_that_is_lost_for_good_has_its_own_command() {
        let (n1, n2) = (files(true, 5), files(true, 6));
        let left = [("n1", n1, unplaced()), ("n2", n2, unplaced()), ("n3", files(false, 0), unplaced())];
        let told = told(&left, 5);
        assert!(
            told.contains("3 of 5 have to run. If they have new addresses, `skep scan` finds them; only if they are lost for good: `skep swarm recover`"),
            "{told}"
        );
    }

    #[test]
    fn managers_without_their_state_are_not_searched_for() {
        let mut seen = membership(&[("n1", files(true, 1), unplaced())]);
        let managers = Vec::from_iter((1..=3).map(|n| format!("192.168.2.{n}:2377")));
        for (number, advice) in [(2, "bring back"), (3, "the swarm's state is gone from n2 and n3")] {
            let name = NodeName(format!("n{number}"));
            seen.standings.insert(name.clone(), NodeStanding::Outside);
            seen.addresses.insert(name, vec![format!("192.168.2.{number}")]);
            assert!(help(&seen, &managers.iter().collect()).starts_with(advice));
        }
    }

    #[test]
    fn a_manager_that_never_took_part_is_gone_on_without() {
        let known = |count: usize| NodeStanding::Unplaced {
            node_id: "id".to_owned(),
            cause: String::new(),
            managers: (1..=count).map(|n| format!("192.168.2.{n}:2377")).collect(),
        };
        let silent = || NodeStanding::Unknown(Unknown::Silent { cause: "no answer".to_owned() });
        let never = || OnDisk { log: None, ..files(true, 2) };
        let found = |hosts: &[(&str, OnDisk, NodeStanding)]| {
            let mut membership = membership(hosts);
            let own = |name: &str| vec![format!("192.168.2.{}", &name[1..])];
            membership.addresses = hosts.iter().map(|(name, _, _)| ((*name).into(), own(name))).collect();
            only_one_that_knows(&membership).map(|(name, address)| format!("{name} {address}"))
        };
        let expected = Some("n1 192.168.2.1".to_owned());
        assert_eq!(found(&[("n1", files(true, 1), known(2)), ("n2", never(), silent())]), expected);
        assert_eq!(
            found(&[("n1", files(true, 1), known(2)), ("n2", files(true, 2), silent())]),
            None,
            "it has a log"
        );
        let log = |index, members| Some(LogEnd { term: 2, index, members });
        let first = || OnDisk { log: log(87, 86), ..files(true, 1) };
        let behind = OnDisk { log: log(19, 16), ..files(true, 2) };
        assert_eq!(found(&[("n1", first(), known(2)), ("n2", behind, silent())]), expected);
        let only_slow = OnDisk { log: log(86, 73), ..files(true, 2) };
        assert_eq!(found(&[("n1", first(), known(2)), ("n2", only_slow, silent())]), None, "it can vote");
        assert_eq!(
            found(&[("n1", files(true, 1), known(3)), ("n2", never(), silent())]),
            None,
            "a third is off"
        );
        assert_eq!(found(&[("n1", files(true, 1), known(1))]), None, "it waits for nobody");
        let locked = OnDisk { locked: true, ..files(true, 1) };
        assert_eq!(found(&[("n1", locked, known(2)), ("n2", never(), silent())]), None);
    }

    #[test]
    fn managers_that_cannot_vote_do_not_count() {
        let log = |index, members| Some(LogEnd { term: 2, index, members });
        let with = |log, index| OnDisk { log, ..files(true, index) };
        let whole = log(90, 80);
        let hosts = [
            ("n1", with(whole, 1), unplaced()),
            ("n2", with(whole, 2), unplaced()),
            ("n3", with(log(20, 16), 3), unplaced()),
            ("n4", with(None, 4), unplaced()),
        ];
        let told = told(&hosts, 4);
        assert!(told.starts_with("n3 and n4 lost power") && told.contains("skep swarm recover"), "{told}");
    }

    #[test]
    fn no_new_cluster_is_made_of_a_worker() {
        let worker = told(&[("n1", files(false, 0), unplaced())], 3);
        assert!(
            worker.contains("switch on its managers (192.168.2.1:2377") && !worker.contains("recover"),
            "{worker}"
        );
    }

    #[test]
    fn a_sole_manager_that_expired_never_leaves() {
        let error = || NodeStanding::Error { cause: "x509".to_owned() };
        let expired = OnDisk { expired: true, ..files(true, 5) };
        let told = alone("n1", &membership(&[("n1", expired.clone(), error())])).expect("help");
        assert!(told.contains("skep swarm recover") && !told.contains("swarm leave"), "{told}");
        let beside = [("n1", expired, error()), ("n2", files(true, 6), unplaced())];
        assert_eq!(alone("n1", &membership(&beside)), None);
        assert_eq!(alone("n1", &membership(&[("n1", files(false, 0), error())])), None);
    }
}
