//! Judges the backups of a node's volumes. The status, the page, messages and the audit all use this.

use super::Finding;
use crate::backup::{Installed, Presence, Snapshot};
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::words::{list, rough_time};

/// A nightly backup may fail once, or find the node off once.
const OLD: u64 = 2 * 86_400;

/// Reports a run, a volume or a weekly test that has failed, and volumes that wait for their restore.
pub fn failed(node: &NodeName, Installed { state, .. }: &Installed) -> Option<Finding> {
    let again = format!("then run `skep volume backup --limit {node}`");
    let finding = |message: String, fault: &Fault, again: &str| {
        let help = fault
            .help
            .as_ref()
            .map_or_else(|| format!("fix the cause, {again}"), |help| format!("{help}; {again}"));
        Finding::warning_of(node, message, help)
    };
    if let Some(fault) = &state.failure {
        return Some(finding(format!("the backup of {node} has failed: {fault}"), fault, &again));
    }
    let awaited: Vec<_> =
        state.volumes.iter().filter(|(_, entry)| entry.presence == Presence::Awaited).collect();
    if let Some((first, _)) = awaited.first() {
        let names = list(&awaited.iter().map(|(name, _)| name).collect::<Vec<_>>());
        let help = format!(
            "run `skep volume restore --all`; to do without one, `skep volume backup {first} --force`"
        );
        return Some(Finding::warning_of(
            node,
            format!("{node} is a new machine, and waits for {names}"),
            help,
        ));
    }
    let failures = state.volumes.iter().filter_map(|(name, entry)| Some((name, entry.failure.as_ref()?)));
    let (names, faults): (Vec<_>, Vec<_>) = failures.unzip();
    if let Some(fault) = faults.first() {
        let message = format!("the backup of {} on {node} has failed: {}", list(&names), fault.cause);
        return Some(finding(message, fault, &again));
    }
    let fault = state.check_failure.as_ref()?;
    let again = format!("then run `skep volume backup --check --limit {node}`");
    Some(finding(format!("the weekly test of the backups of {node} has failed: {fault}"), fault, &again))
}

/// Reports backups that are old although a timer should make them. `now` is in seconds since 1970.
pub fn old(node: &NodeName, Installed { state, is_scheduled, .. }: &Installed, now: u64) -> Option<Finding> {
    let copied = state.volumes.iter().filter(|(_, entry)| entry.presence == Presence::Here);
    let oldest = copied.filter_map(|(name, entry)| Some((entry.backup.as_ref()?.time, name))).min();
    let is_old = |time: u64| *is_scheduled && now.saturating_sub(time) > OLD;
    let (message, help) = if is_old(state.ran) {
        let message = format!("no backup has run on {node} for {}", rough_time(now - state.ran));
        (message, format!("look at `systemctl status skep-backup.timer` and at the clock of {node}"))
    } else {
        let (time, name) = oldest.filter(|(time, _)| is_old(*time))?;
        let message = format!("the newest backup of {name} on {node} is {} old", rough_time(now - time));
        (message, format!("run `skep volume backup --limit {node}`"))
    };
    Some(Finding::warning_of(node, message, help))
}

/// `5 h old`.
pub fn age(snapshot: &Snapshot, now: u64) -> String {
    format!("{} old", rough_time(now.saturating_sub(snapshot.time)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::State;

    fn installed(change: impl FnOnce(&mut State)) -> Installed {
        let mut state =
            State::parse(include_bytes!("../../../../tests/fixtures/volumes/state-v1.json")).unwrap();
        change(&mut state);
        Installed { state, is_scheduled: true, ..Installed::default() }
    }

    fn web_db(state: &mut State) -> &mut crate::backup::Entry {
        state.volumes.get_mut("web_db").unwrap()
    }

    #[test]
    fn each_sort_of_failure_is_reported() {
        let message = |change: fn(&mut State)| failed(&"n2".into(), &installed(change)).map(|it| it.message);
        let frozen = "the backup of web_db on n2 has failed: the freeze: it was ended after 600 s";
        assert_eq!(message(|_| ()).unwrap(), frozen);
        assert_eq!(message(|state| web_db(state).failure = None), None);
        let awaited = message(|state| web_db(state).presence = Presence::Awaited);
        assert_eq!(awaited.unwrap(), "n2 is a new machine, and waits for web_db");
        let run = message(|state| state.failure = Some(Fault::new("/mnt", "nothing is mounted there")));
        assert_eq!(run.unwrap(), "the backup of n2 has failed: /mnt: nothing is mounted there");
        let test = message(|state| state.check_failure = web_db(state).failure.take());
        assert!(test.unwrap().starts_with("the weekly test of the backups of n2 has failed"));
    }

    #[test]
    fn a_backup_is_old_after_two_days_unless_its_volume_is_gone_or_no_timer_runs() {
        let mut has = installed(|_| ());
        let after = |has: &Installed, hours: u64| old(&"n2".into(), has, has.state.ran + hours * 3600);
        assert_eq!(after(&has, 23), None);
        assert_eq!(after(&has, 25).unwrap().message, "the newest backup of web_db on n2 is 2 days old");
        assert_eq!(after(&has, 72).unwrap().message, "no backup has run on n2 for 3 days");
        has.is_scheduled = false;
        assert_eq!(after(&has, 72), None);
    }
}
