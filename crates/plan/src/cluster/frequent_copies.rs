//! Judges the copies that nodes keep for each other, and those of volumes with `every`.

use skep_agent::backup::folders::interval_for;
use skep_agent::backup::peers::{Holding, NODES, Peer};
use skep_agent::backup::standby::Pace;
use skep_agent::backup::volume::SHARE;
use skep_agent::backup::{Entry, Installed, Snapshot, stand_in};
use skep_base::words::{list, rough_time};
use skep_docker::MemberState;
use skep_inventory::model::NodeName;

use super::{ClusterView, Finding, NextCommand};

/// A copy is late if it is older than so many intervals.
const LATE: u64 = 3;

/// Reports the volumes of a node whose holder is down, or has lost their repository.
pub fn without_copy(view: &ClusterView<'_>, node: &NodeName) -> Option<Finding> {
    let host = view.hosts.get(node)?;
    let has = host.facts.backup.as_ref()?;
    let holder = &NodeName(Peer::holder_of(&has.peers, &node.0)?.name.clone());
    // The state only learns with the next backup that a volume has gone.
    let listed = host.engine().and(host.facts.usage.as_ref()).map(|usage| &usage.volumes);
    let exists = |name: &String| name.starts_with(SHARE) || listed.is_none_or(|all| all.contains(name));
    let copied =
        has.state.volumes.iter().filter(|(name, entry)| {
            entry.presence.is_copied() && exists(name) && !is_on_stand_in(view, entry)
        });
    let volumes = Some(Vec::from_iter(copied.map(|(name, _)| name))).filter(|all| !all.is_empty())?;
    let has_other_target = has.states().any(|state| !state.repository.starts_with(NODES));
    let lack = format!(
        "{} on {node} {} no copy{}",
        list(&volumes),
        if volumes.len() == 1 { "has" } else { "have" },
        if has_other_target { " on another node" } else { "" }
    );
    match view.hosts.get(holder) {
        Some(host) if host.facts.surroundings.holding.has(&node.0) => None,
        // Without its login, `skep serve` cannot look into that folder.
        Some(host) if host.facts.backup.is_none() && host.engine().is_some() => None,
        Some(_) => {
            let message = format!("{lack}: {holder} no longer has the backups of {node}");
            let help = "check that it has its disk; then run `skep up`";
            Some(Finding::warning_of(node, message, help).cured_by(NextCommand::up("makes new backups")))
        }
        None if view.membership().named(holder).is_some_and(|record| record.state == MemberState::Down) => {
            let may_stand_in = |peer: &Peer| {
                peer.takes_backups()
                    && peer.name != node.0
                    && view.hosts.contains_key(&peer.name.as_str().into())
            };
            let meanwhile = if has.peers.iter().any(may_stand_in) {
                format!(", or let `skep volume backup --limit {node}` copy to another holder")
            } else {
                String::new()
            };
            let help = format!(
                "switch {holder} on{meanwhile}; if it is lost, `skep node lost {holder}` makes new copies"
            );
            Some(Finding::warning_of(node, format!("{lack}: {holder} keeps its backups, and is down"), help))
        }
        None => None,
    }
}

/// Whether the newest backup is on a stand-in that answers.
fn is_on_stand_in(view: &ClusterView<'_>, entry: &Entry) -> bool {
    entry.backup.as_ref().and_then(stand_in_of).is_some_and(|(_, holder)| view.hosts.contains_key(&holder))
}

/// The name under which a stand-in has a backup, and that stand-in. None for a backup on the usual holder.
fn stand_in_of(backup: &Snapshot) -> Option<(&str, NodeName)> {
    let repository = backup.node.as_deref()?;
    let holder = stand_in::of_repository(repository)?;
    Some((repository.strip_suffix(holder)?.strip_suffix('+')?, holder.into()))
}

/// The stand-in that has taken a backup with it: it has left, or no longer has the repository, as with a new machine.
/// `holding` gives None for a node whose repositories are unknown.
pub fn lost_stand_in<'a>(
    backup: &Snapshot,
    has_left: impl Fn(&NodeName) -> bool,
    holding: impl Fn(&NodeName) -> Option<&'a Holding>,
) -> Option<NodeName> {
    let (of, holder) = stand_in_of(backup)?;
    let lacks_it = |holding: &Holding| holding.standing_in.iter().all(|state| state.repository != of);
    (has_left(&holder) || holding(&holder).is_some_and(lacks_it)).then_some(holder)
}

/// Reports the copies that are late. `now` is in seconds since 1970.
pub fn late(node: &NodeName, has: &Installed, now: u64) -> Option<Finding> {
    let since = has.readiness.as_ref()?.since;
    // A failure is reported with its cause.
    let has_failed =
        |pace: &Pace| has.state.volumes.get(&pace.volume).is_some_and(|entry| entry.failure.is_some());
    let is_late = |(pace, every): &(&Pace, u64)| {
        now.saturating_sub(pace.current.max(since)) > LATE * pace.interval(*every)
            && pace.current > 0
            && !has_failed(pace)
    };
    let described = |(pace, every): (&Pace, u64)| {
        format!(
            "{} ({} old, every {})",
            pace.volume,
            rough_time(now.saturating_sub(pace.current)),
            rough_time(every)
        )
    };
    let late: Vec<_> = paces(has).filter(is_late).map(described).collect();
    let help = format!(
        "on {node}, `systemctl status skep-backup-frequent.timer 'skep-backup@*'` shows whether the timer is stopped, or a long job runs"
    );
    (!late.is_empty())
        .then(|| Finding::warning_of(node, format!("copies of {node} are late: {}", late.join(", ")), help))
}

/// Reports the volumes that are copied less often than their rule says.
pub fn slowed(node: &NodeName, has: &Installed) -> Vec<Finding> {
    let finding = |(pace, every): (&Pace, u64)| {
        let minutes = pace.interval(every).div_ceil(60);
        let message = format!(
            "{} on {node} is copied only every {minutes} min: a freeze takes {:.1} s, and freezes may take 1 % of the time",
            pace.volume,
            pace.frozen as f64 / 1000.0
        );
        Finding::warning_of(node, message, format!("write `every: {minutes}m`, or copy a dump with `before`"))
    };
    paces(has).filter(|(pace, every)| pace.interval(*every) > *every).map(finding).collect()
}

/// Each with the interval of its rule.
fn paces(has: &Installed) -> impl Iterator<Item = (&Pace, u64)> {
    has.readiness.iter().flat_map(|own| {
        own.paces.iter().filter_map(|pace| Some((pace, interval_for(&own.every, &pace.volume)?)))
    })
}
