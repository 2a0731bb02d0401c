//! A bad week in a cluster of three managers and five workers.

use proptest::prelude::*;

use super::*;
use crate::notify::message::Queue;

const WEEK: i64 = 7 * DAY + 12 * HOUR;
/// The watcher's own network is down, so nothing can be sent.
const OFFLINE: Range<i64> = at(5, 15, 0)..at(5, 15, 40);

/// Monday is day 0.
const fn at(day: i64, hour: i64, minute: i64) -> i64 {
    day * DAY + hour * HOUR + minute * MINUTE
}

fn week() -> Timeline {
    let mut week = Timeline::default();
    routine(&mut week);
    hardware(&mut week);
    software(&mut week);
    week
}

/// None of this is worth a message.
fn routine(week: &mut Timeline) {
    for day in 0..7 {
        week.add(at(day, 4, 0), 3 * MINUTE, down("n3")).add(at(day, 4, 0), 3 * MINUTE, no_spare());
        week.add(at(day, 4, 0), 4 * MINUTE + 30, unplaced("dns_server", "n3"));
    }
    // A deploy with a slow pull.
    week.work(at(0, 10, 0), 8 * MINUTE, Subject::Service("web_app".into()));
    week.add(at(0, 10, 1), 9 * MINUTE, of_service(NoTask, "web_app", "0/2 running: preparing", &[]));
    // `skep upgrade` takes one node after the other.
    for (turn, name) in (0..).zip(["n1", "n2", "n3", "n4", "n5"]) {
        let start = at(3, 19, 10 * turn);
        week.work(start, 10 * MINUTE, node(name)).add(start + MINUTE, 7 * MINUTE, down(name));
        week.add(start, 9 * MINUTE, of_service(NoTask, "db_main", "0/1 running: no suitable node", &[]));
    }
    week.add(0, WEEK, of_node(Differs, "n8", "n8 is a manager, not a worker", "run `skep up`"));
}

fn hardware(week: &mut Timeline) {
    // A node with a weak supply restarts again and again for three hours.
    let help = "use a stronger power supply or a shorter cable, and power USB disks separately";
    let supply =
        of_node(UnderVoltage, "n6", "the supply of n6 is too weak, which can damage its SD card", help);
    for turn in 0..15 {
        let start = at(0, 14, 12 * turn);
        week.add(start - 3 * MINUTE, 3 * MINUTE, supply.clone());
        week.add(start, (2 + turn % 3 * 2) * MINUTE, down("n6"));
        week.add(start + 30, (2 + turn % 3 * 2) * MINUTE, unplaced("cam_feed", "n6"));
    }
    // A switch dies with five nodes. The swarm notices them one by one, and they return so.
    for (turn, name) in (0..).zip(["n4", "n5", "n6", "n7", "n8"]) {
        week.add(at(2, 2, 10) + 15 * turn, 5 * HOUR + 10 * turn, down(name));
    }
    week.add(at(2, 2, 10), 5 * HOUR + 3 * MINUTE, unplaced("db_main", "n4"));
    week.add(at(2, 2, 11), 5 * HOUR + 2 * MINUTE, unplaced("cam_feed", "n6"));
    week.add(at(2, 2, 11), 5 * HOUR, of_service(FewTasks, "web_app", "1/2 running: n5 went down", &["n5"]));
    // Backups push a disk over 90 % each night. Then it fills up, and is cleaned.
    for (day, turn) in (1..5).flat_map(|day| (0..6).map(move |turn| (day, turn))) {
        week.add(at(day, 0, 20 * turn), 13 * MINUTE, disk("n1", 90));
    }
    week.add(at(4, 6, 0), 3 * HOUR, disk("n1", 93)).add(at(4, 9, 0), 2 * HOUR, disk("n1", 96));
    // One manager dies for more than a day. Meanwhile a second one is off for a while.
    week.add(at(5, 20, 0), 30 * HOUR, down("n2")).add(at(5, 20, 0), 30 * HOUR, no_spare());
    week.add(at(6, 11, 0), 25 * MINUTE, no_quorum()).add(at(6, 11, 0), 25 * MINUTE, down("n3"));
    week.add(OFFLINE.start, OFFLINE.end - OFFLINE.start, nothing_answers());
}

fn software(week: &mut Timeline) {
    // A bad commit is rolled back, and corrected two hours later.
    let again = "`skep serve log` shows more; `skep serve now` tries again";
    let commit = of_swarm(DeployFailed, "commit 3f2a9c1 has failed: web_app was rolled back", again);
    let rolled_back =
        of_service(UpdateFailed, "web_app", "its update was rolled back: non-zero exit (1)", &[]);
    week.work(at(1, 17, 58), 2 * MINUTE, Subject::Service("web_app".into()));
    week.add(at(1, 18, 0), HOUR, rolled_back).add(at(1, 18, 0) + 10, 2 * HOUR, commit);
    // A service runs for one minute of three, for an hour.
    let crashes = "a task has failed 3 times in ten minutes: non-zero exit (137)";
    week.add(at(4, 16, 6), HOUR, of_service(Crashes, "wiki_app", crashes, &[]));
    for turn in 0..20 {
        let stopped = of_service(NoTask, "wiki_app", "0/1 running: non-zero exit (137)", &[]);
        week.add(at(4, 16, 3 * turn), 2 * MINUTE, stopped);
    }
}

/// The messages that arrive. The watcher is started again at the times in `restarts`.
fn arrivals(every: usize, restarts: &[i64]) -> Vec<Message> {
    let (week, settings) = (week(), NotifySettings::default());
    let (mut decider, mut waiting, mut arrived) = (Decider::default(), Queue::default(), Vec::new());
    for time in looks(0..WEEK, every) {
        if restarts.iter().any(|restart| (time..time + every as i64).contains(restart)) {
            decider = serde_json::from_str(&serde_json::to_string(&decider).unwrap()).unwrap();
        }
        week.replay(&mut decider, &settings, [time].into_iter())
            .into_iter()
            .for_each(|one| waiting.push(one));
        if !OFFLINE.contains(&time) {
            arrived.extend(std::mem::take(&mut waiting).merged("in one", &TimeZone::UTC));
        }
    }
    arrived
}

fn heading(message: &Message) -> String {
    let time = Timestamp::from_second(message.at).unwrap().strftime("%a %R");
    format!("{time} {} {}\n", if message.is_urgent() { '!' } else { ' ' }, message.title)
}

#[test]
fn a_bad_week_gives_few_messages() {
    let messages = arrivals(30, &[]);
    let whole = |message: &Message| {
        let lines =
            message.text.lines().map(|line| format!("            {line}").trim_end().to_owned() + "\n");
        heading(message) + &lines.collect::<String>()
    };
    let text: Vec<_> = messages.iter().map(whole).collect();
    insta::assert_snapshot!("week", format!("{} messages\n\n{}", messages.len(), text.join("\n")));
}

#[test]
fn looks_from_cron_tell_the_same_week() {
    insta::assert_snapshot!("week_from_cron", arrivals(300, &[]).iter().map(heading).collect::<String>());
}

#[test]
fn few_looks_change_the_state() {
    let (week, settings, mut decider) = (week(), NotifySettings::default(), Decider::default());
    let changes = looks(0..WEEK, 60).filter(|time| {
        let before = decider.clone();
        week.replay(&mut decider, &settings, [*time].into_iter());
        before != decider
    });
    let changes = changes.count();
    assert!((100..350).contains(&changes), "{changes} of {} looks", WEEK / 60);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2))]

    #[test]
    fn restarts_change_no_message(restarts in proptest::collection::vec(0..WEEK, 40), during_faults in 0..60 * MINUTE) {
        let faults = [at(0, 14, 0), at(1, 18, 0), at(2, 2, 0), at(2, 7, 0), at(4, 16, 0), at(6, 11, 0)];
        let restarts = [restarts, faults.map(|fault| fault + during_faults).to_vec()].concat();
        prop_assert_eq!(arrivals(120, &restarts), arrivals(120, &[]));
    }
}
