//! Judges the backups of a node's volumes. The status, the page, messages and the audit all use this.

use skep_agent::backup::volume::SHARE;
use skep_agent::backup::{Entry, Installed, Presence, Snapshot, State, unreadable};
use skep_agent::host::Fault;
use skep_base::words::{count, list, rough_time, small_size, typed_word};
use skep_inventory::model::NodeName;

use super::{ClusterView, Finding, Standing};

/// A nightly backup may fail once, or find the node off once.
const OLD: u64 = 2 * 86_400;

/// All that is wrong with the backups of a node, at any target, the worst first.
pub fn all_failed(node: &NodeName, has: &Installed) -> Vec<Finding> {
    with_causes(node, has).into_iter().map(|(_, finding)| finding).collect()
}

/// The same, each with a name for its cause that stays the same while the words change.
pub fn with_causes(node: &NodeName, has: &Installed) -> Vec<(String, Finding)> {
    let mut all = Vec::from_iter(damaged(node, has).into_iter().map(|found| ("damage".to_owned(), found)));
    all.extend(after_restore(node, has, |_| true).into_iter().map(|found| (found.message.clone(), found)));
    // Each known cause has a help of its own.
    all.extend(failed_runs(node, has).into_iter().map(|found| (found.help(), found)));
    all.extend(
        has.state.volumes.iter().filter_map(|(name, entry)| Some((name.clone(), shrunk(node, name, entry)?))),
    );
    all
}

/// Reports the repositories of a node that are known to be damaged.
pub fn damaged(node: &NodeName, has: &Installed) -> Vec<Finding> {
    has.states().filter_map(|state| damage(node, state)).collect()
}

/// Reports the files that the last backups could not read.
pub(super) fn unreadable(node: &NodeName, has: &Installed) -> Option<Finding> {
    let copied = has.state.volumes.iter().filter(|(_, entry)| entry.presence.is_copied());
    let all = Vec::from_iter(copied.filter_map(|(name, entry)| Some((name, unreadable::in_entry(entry)?))));
    let word = typed_word(all.first()?.0);
    let files = list(&Vec::from_iter(all.iter().map(|(name, files)| format!("{files} in {name}"))));
    let help = format!(
        "`skep volume ls {word}` shows the last whole backup, and `skep volume restore {word} --path FILE --from ID` brings a file \
         back; or delete the file; then run `skep volume backup --limit {node}`, and plan to replace that disk"
    );
    Some(Finding::of(node, format!("{node} cannot read {files}, so its newest backup is incomplete"), help))
}

/// The failure of the last backup, for each target that has one.
pub fn failed_runs(node: &NodeName, has: &Installed) -> Vec<Finding> {
    let at_target = |(number, state): (usize, &State)| {
        let to = if number == 0 { String::new() } else { format!(" to {}", state.repository) };
        failure(node, state, &to)
    };
    has.states().enumerate().filter_map(at_target).collect()
}

fn damage(node: &NodeName, state: &State) -> Option<Finding> {
    let message = format!("the backups of {node} are damaged: {}", state.damage.as_ref()?);
    Some(Finding::warning_of(node, message, format!("run `skep volume repair --limit {node}`")))
}

/// What a restore has left for the user to do, with the volumes that are meant.
pub fn after_restore(node: &NodeName, has: &Installed, is_meant: impl Fn(&String) -> bool) -> Vec<Finding> {
    let (mut all, volumes) = (Vec::new(), &has.state.volumes);
    let accept = |name: &str| format!("`skep volume backup {} --force`", typed_word(name));
    let awaits = |state: &State| {
        let awaited = state.volumes.iter().filter(|(name, entry)| {
            entry.presence == Presence::Awaited
                && is_meant(name)
                && volumes
                    .get(*name)
                    .is_none_or(|first| first.presence == Presence::Awaited && !first.is_found)
        });
        Vec::from_iter(awaited.map(|(name, _)| name.clone()))
    };
    if let Some((number, awaited)) =
        has.states().map(awaits).enumerate().find(|(_, awaited)| !awaited.is_empty())
    {
        let target = if number == 0 { String::new() } else { format!(" --target {}", number + 1) };
        let help =
            format!("run `skep volume restore --all{target}`; to do without one, {}", accept(&awaited[0]));
        all.push(Finding::warning_of(
            node,
            format!("{node} is a new machine, and waits for {}", list(&awaited)),
            help,
        ));
    }
    for (name, entry) in volumes.iter().filter(|(name, _)| is_meant(name)) {
        if entry.is_found {
            let word = typed_word(name);
            let message = format!(
                "{node} is a new machine, and its files in {name} may not be those of the earlier one"
            );
            let keep = if name.starts_with(SHARE) || entry.left_out.is_some() {
                accept(name)
            } else {
                format!("`skep volume use {word} {node}`")
            };
            let help = format!("{keep} keeps them; `skep volume restore {word}` replaces them by the backup");
            all.push(Finding::warning_of(node, message, help));
        }
        if let Some(missing) = &entry.missing {
            let message = format!(
                "{name} on {node} was restored without files that are damaged in its backup: {missing}"
            );
            let help = format!(
                "an older backup or another target may have them; to do without them, run {}",
                accept(name)
            );
            all.push(Finding::warning_of(node, message, help));
        }
        if entry.is_held {
            let message =
                format!("{name} on {node} has a restored dump, and gets no new one until you have loaded it");
            let help = format!(
                "load it into its database, for example through `skep stack exec SERVICE`; then run {}",
                accept(name)
            );
            all.push(Finding::warning_of(node, message, help));
        }
    }
    all
}

/// Reports a run, a volume or a weekly test that has failed. `to` names a target that is not the first one.
fn failure(node: &NodeName, state: &State, to: &str) -> Option<Finding> {
    let again = format!("then run `skep volume backup --limit {node}`");
    let finding = |message: String, fault: &Fault, again: &str| {
        let help = fault
            .help
            .as_ref()
            .map_or_else(|| format!("fix the cause, {again}"), |help| format!("{help}; {again}"));
        Finding::warning_of(node, message, help)
    };
    if let Some(fault) = &state.failure {
        return Some(finding(format!("the backup of {node}{to} has failed: {fault}"), fault, &again));
    }
    let volumes = state.volumes.iter().filter(|(_, entry)| {
        entry.presence != Presence::Awaited && !entry.is_held && unreadable::in_entry(entry).is_none()
    });
    let (names, faults): (Vec<_>, Vec<_>) =
        volumes.filter_map(|(name, entry)| Some((name, entry.failure.as_ref()?))).unzip();
    if let Some(fault) = faults.first() {
        return Some(finding(
            format!("the backup of {} on {node}{to} has failed: {}", list(&names), fault.cause),
            fault,
            &again,
        ));
    }
    let fault = state.check_failure.as_ref()?;
    let again = format!("then run `skep volume backup --check --limit {node}`");
    Some(finding(format!("the weekly test of the backups of {node}{to} has failed: {fault}"), fault, &again))
}

/// Reports a volume whose newest backup is much smaller than an earlier one.
pub fn shrunk(node: &NodeName, name: &str, entry: &Entry) -> Option<Finding> {
    if entry.presence == Presence::Gone {
        return None;
    }
    let earlier = entry.larger.as_ref()?;
    let last = entry.backup.as_ref()?;
    let word = typed_word(name);
    let message = format!(
        "{name} on {node} has shrunk from {} to {}",
        contents(earlier.bytes, earlier.files),
        contents(last.bytes, last.files)
    );
    let help = format!(
        "if it has lost data, run `skep volume restore {word} --from {:.8}`; else `skep volume backup {word} --force`",
        earlier.id
    );
    Some(Finding::warning_of(node, message, help))
}

/// The same for the volumes of a node that does not answer, from the notes of its holders.
pub fn shrunk_by_holders(view: &ClusterView<'_>, node: &NodeName) -> Vec<Finding> {
    let held = view.hosts.values().flat_map(|host| &host.facts.surroundings.holding.repositories);
    let newest =
        |state: &&State| state.volumes.values().filter_map(|it| Some(it.backup.as_ref()?.time)).max();
    let state = held.filter(|state| state.repository == node.0).max_by_key(newest);
    let volumes = state.into_iter().flat_map(|state| &state.volumes);
    let found = volumes.filter_map(|(name, entry)| shrunk(node, name, entry));
    found
        .map(|found| {
            let help = format!("when {node} is back or replaced: {}", found.help());
            Finding::warning_of(node, found.message, help)
        })
        .collect()
}

/// `46 MiB in 1270 files`.
pub fn contents(bytes: u64, files: u64) -> String {
    format!("{} in {}", small_size(bytes), count(files, "file"))
}

/// Reports a node whose backups are all on its own disks.
pub fn on_node(node: &NodeName, has: &Installed) -> Option<Finding> {
    let message = format!("the backups of {node} are on a disk of {node}, so they are lost together with it");
    let help = if has.peers.is_empty() {
        "add `nodes`, a NAS or a bucket to `backup.to`, which takes a list"
    } else {
        "add a second holder; or add a NAS or a bucket to `backup.to`, which takes a list"
    };
    has.states()
        .all(|state| state.is_on_node)
        .then(|| Finding::warning_of(node, message, help).standing(Standing::BackupsOnNode))
}

/// Reports backups that are old although a timer should make them. `now` is in seconds since 1970.
pub fn old(node: &NodeName, has: &Installed, now: u64) -> Option<Finding> {
    let copied =
        has.states().flat_map(|state| &state.volumes).filter(|(_, entry)| entry.presence == Presence::Here);
    let oldest = copied.filter_map(|(name, entry)| Some((entry.backup.as_ref()?.time, name))).min();
    let is_old = |time: u64| has.is_scheduled && now.saturating_sub(time) > OLD;
    let (message, help) = if is_old(has.state.ran) {
        let message = format!("no backup has run on {node} for {}", rough_time(now - has.state.ran));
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

    fn installed(change: impl FnOnce(&mut State)) -> Installed {
        let mut state =
            State::parse(include_bytes!("../../../../tests/fixtures/volumes/state-v1.json")).unwrap();
        change(&mut state);
        Installed { state, is_scheduled: true, ..Installed::default() }
    }

    fn web_db(state: &mut State) -> &mut Entry {
        state.volumes.get_mut("web_db").unwrap()
    }

    #[test]
    fn each_sort_of_failure_is_reported() {
        let message = |change: fn(&mut State)| {
            all_failed(&"n2".into(), &installed(change)).into_iter().next().map(|it| it.message)
        };
        let frozen = "the backup of web_db on n2 has failed: the freeze: it was ended after 600 s";
        assert_eq!(message(|_| ()).unwrap(), frozen);
        assert_eq!(message(|state| web_db(state).failure = None), None);
        let awaited = message(|state| web_db(state).presence = Presence::Awaited);
        assert_eq!(awaited.unwrap(), "n2 is a new machine, and waits for web_db");
        let run = message(|state| state.failure = Some(Fault::new("/mnt", "nothing is mounted there")));
        assert_eq!(run.unwrap(), "the backup of n2 has failed: /mnt: nothing is mounted there");
        let test = message(|state| state.check_failure = web_db(state).failure.take());
        assert!(test.unwrap().starts_with("the weekly test of the backups of n2 has failed"));
        let damage = message(|state| state.damage = Some(Fault::new("/mnt/n2", "invalid data")));
        assert_eq!(damage.unwrap(), "the backups of n2 are damaged: /mnt/n2: invalid data");
        let shrunk = message(|state| {
            let entry = web_db(state);
            (entry.failure, entry.larger) =
                (None, entry.backup.replace(Snapshot { bytes: 2000, files: 1, ..Snapshot::default() }));
        });
        assert_eq!(shrunk.unwrap(), "web_db on n2 has shrunk from 46 MiB in 1270 files to 2 KiB in 1 file");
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
