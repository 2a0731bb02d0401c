//! Which of the copies between two nights stay. `keep` decides about all others.

use super::{Entry, Snapshot};

/// So many of the newest frequent copies stay.
const NEWEST: usize = 4;
/// So does the last one of so many earlier hours with copies, because copies carry damage along.
const HOURS: usize = 4;
/// An older copy may be the one that `keep` has chosen for its day.
const OLDEST: u64 = 47 * 3600;
/// So many backups before updates of one service stay, whatever their age.
const UPDATES: usize = 3;

/// The IDs of the snapshots that can go, in the node's own repository or in that on a stand-in.
pub(super) fn surplus(entry: &Entry, stand_in: Option<&String>, now: u64) -> Vec<String> {
    // The copies from before a volume has shrunk may be its only good ones.
    let protected = entry.larger.as_ref().map_or(0, |larger| larger.time);
    let mut kept: Vec<&Snapshot> = Vec::new();
    let mut surplus = Vec::new();
    for copy in
        entry.history.iter().rev().filter(|copy| copy.node.as_ref() == stand_in && copy.time > protected)
    {
        if stays(copy, &kept, now) {
            kept.push(copy);
        } else {
            surplus.push(copy.id.clone());
        }
    }
    surplus
}

/// `newer` are the later copies that stay.
fn stays(copy: &Snapshot, newer: &[&Snapshot], now: u64) -> bool {
    if let Some((service, _)) = &copy.before_update {
        return newer.iter().filter(|other| other.image_before_update(service).is_some()).count() < UPDATES;
    }
    if !copy.is_frequent || now.saturating_sub(copy.time) > OLDEST {
        return true;
    }
    let mut frequent = newer.iter().filter(|other| other.is_frequent);
    let count = frequent.clone().count();
    count < NEWEST || (count < NEWEST + HOURS && frequent.all(|other| other.time / 3600 != copy.time / 3600))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds a copy in each of these minutes, and returns the minutes of those that stay.
    fn after(entry: &mut Entry, minutes: std::ops::Range<u64>, kind: &Snapshot) -> Vec<u64> {
        for minute in minutes {
            entry.history.push(Snapshot { id: minute.to_string(), time: minute * 60, ..kind.clone() });
            let surplus = surplus(entry, None, minute * 60);
            entry.history.retain(|copy| !surplus.contains(&copy.id));
        }
        entry.history.iter().map(|copy| copy.time / 60).collect()
    }

    fn frequent() -> Snapshot {
        Snapshot { is_frequent: true, ..Snapshot::default() }
    }

    #[test]
    fn a_few_recent_copies_stay_beside_the_nightly_one() {
        let entry = &mut Entry::default();
        after(entry, 1..2, &Snapshot::default());
        assert_eq!(after(entry, 2..630, &frequent()), [1, 419, 479, 539, 599, 626, 627, 628, 629]);
    }

    #[test]
    fn the_copies_from_before_a_loss_stay() {
        let entry = &mut Entry::default();
        after(entry, 1..9, &frequent());
        entry.larger = entry.history.last().cloned();
        assert_eq!(after(entry, 9..50, &frequent()), [5, 6, 7, 8, 46, 47, 48, 49]);
    }

    #[test]
    fn each_service_keeps_the_backups_of_its_last_updates() {
        let of = |service: &str| Snapshot {
            before_update: Some((service.into(), "old".into())),
            ..Snapshot::default()
        };
        let entry = &mut Entry::default();
        after(entry, 1..2, &of("db"));
        assert_eq!(after(entry, 2..9, &of("app")), [1, 6, 7, 8]);
    }
}
