//! Updates that were tried again after the backup to which a rollback goes back.

use skep_agent::backup::Snapshot;
use skep_plan::cluster::Finding;

use super::Catalog;
use super::before_update::Saved;

/// The name under which a service's backup is made if no rollback should lead there.
pub(crate) fn failing(service: &str) -> String {
    format!("{service} (failing)")
}

/// A warning if the restored backup is not the one from before the last update. Only the user knows whether the first
/// try has spoilt the data, or whether the old version has worked with them since.
pub fn warning(catalog: &Catalog, service: &str, saved: &Saved<'_>) -> Option<Finding> {
    let Saved { volume, of, .. } = saved;
    let later = last_try(&catalog.states.get(*of)?.volumes.get(*volume)?.history, service, saved.snapshot)?;
    let message = format!(
        "{service} was updated again after this backup, so {volume} also loses what was written between the tries"
    );
    let help = format!(
        "to keep that, leave out `--data`, or do nothing if it has its old image again; `skep volume restore {volume} \
         --from {:.8}` then gives the data from before the last try",
        later.id
    );
    Some(Finding::warning(message).remedy(help))
}

fn last_try<'h>(history: &'h [Snapshot], service: &str, restored: &Snapshot) -> Option<&'h Snapshot> {
    let names = [service.to_owned(), failing(service)];
    let is_before_update =
        |snapshot: &&Snapshot| names.iter().any(|name| snapshot.image_before_update(name).is_some());
    let later = history.iter().filter(|snapshot| snapshot.time > restored.time);
    later.filter(is_before_update).max_by_key(|snapshot| snapshot.time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_update_of_the_same_service_counts() {
        let made = |time, service: Option<&str>| Snapshot {
            time,
            before_update: service.map(|service| (service.to_owned(), String::new())),
            ..Snapshot::default()
        };
        let first = made(1, Some("web_db"));
        let mut history = vec![first.clone(), made(2, None), made(3, Some("web_app"))];
        assert_eq!(last_try(&history, "web_db", &first), None);
        history.extend([made(5, Some("web_db (failing)")), made(4, Some("web_db"))]);
        assert_eq!(last_try(&history, "web_db", &first).map(|snapshot| snapshot.time), Some(5));
    }
}
