//! Decides which run continues if several start at the same time.
//!
//! Each run takes the lock of a host when it reaches the host, so each may hold some of the locks. The run that holds
//! the lock of the first host waits for the others. The others stop and release their locks.

use std::time::Duration;

use jiff::Timestamp;
use skep_agent::wire::LockOwner;
use skep_inventory::model::NodeName;

/// How long other runs may take to stop. They stop only after they have heard from all their hosts.
pub(crate) const GIVING_WAY: Duration = Duration::from_secs(45);

/// A run that started longer ago than this is already working, and does not stop.
const AT_ONCE: Duration = Duration::from_secs(60);

/// Whether a run that holds the locks of the hosts `held` should wait for the locks of the hosts `busy`.
pub(crate) fn is_ours<'n>(
    held: impl Iterator<Item = &'n NodeName>,
    busy: &[(NodeName, LockOwner)],
    now: Timestamp,
) -> bool {
    let begins = |owner: &LockOwner| {
        let age = owner.since.parse::<Timestamp>().ok().map(|since| now.duration_since(since).unsigned_abs());
        !owner.finishing && age.is_some_and(|age| age < AT_ONCE)
    };
    let first = held.min();
    let first_busy = busy.iter().map(|(name, _)| name).min();
    first.is_some() && first < first_busy && busy.iter().all(|(_, owner)| begins(owner))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_run_with_the_first_host_goes_on() {
        let now: Timestamp = "2026-08-01T10:00:20Z".parse().unwrap();
        let owner = |since: &str| LockOwner {
            who: "pi".into(),
            host: "laptop".into(),
            reason: "skep up".into(),
            since: since.into(),
            run: "r".into(),
            finishing: false,
            holder: None,
        };
        let turn = |held: &[&str], busy: &[&str], since: &str| {
            let held: Vec<NodeName> = held.iter().map(|name| NodeName::from(*name)).collect();
            let busy: Vec<_> = busy.iter().map(|name| (NodeName::from(*name), owner(since))).collect();
            is_ours(held.iter(), &busy, now)
        };
        let just_now = "2026-08-01T10:00:19Z";
        assert!(turn(&["n1"], &["n2", "n3"], just_now));
        assert!(!turn(&["n2"], &["n1", "n3"], just_now));
        assert!(!turn(&[], &["n1"], just_now));
        assert!(!turn(&["n1"], &["n2"], "2026-08-01T09:58:00Z"), "that one is at work");
        assert!(!turn(&["n1"], &["n2"], "?"));
    }
}
