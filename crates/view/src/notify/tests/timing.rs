//! The rules, one by one.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::notify::cases::{Cases, Change};
use crate::notify::rules;

/// Each message as its minute and its title.
fn titles(messages: &[Message]) -> Vec<String> {
    messages.iter().map(|message| format!("{} {}", (message.at - MONDAY) / MINUTE, message.title)).collect()
}

fn told_at(line: &Timeline, times: impl Iterator<Item = i64>) -> Vec<String> {
    titles(&line.replay(&mut Decider::default(), &NotifySettings::default(), times))
}

fn told(line: &Timeline, end: i64) -> Vec<String> {
    told_at(line, looks(0..end, 60))
}

#[test]
fn each_kind_has_its_wait_and_its_level() {
    for (kind, seconds, is_urgent) in [
        (NothingAnswers, 300, true),
        (NoQuorum, 60, true),
        (NodeDown, 300, true),
        (NoSpareManager, 300, true),
        (DiskFailed, 180, true),
        (DiskFull, 600, true),
        (DiskNearlyFull, 600, false),
        (UnderVoltage, 60, false),
        (OutOfMemory, 60, false),
        (DeployFailed, 30, true),
        (UpdateFailed, 30, true),
        (NoTask, 180, true),
        (FloatingAddress, 180, true),
        (FirewallOff, 180, true),
        (Crashes, 30, false),
        (FewTasks, 900, false),
        (NotAsCommitted, 900, false),
        (Certificate, 30, false),
        (BackupFailed, 30, false),
        (OldBackup, 30, false),
    ] {
        let mut line = Timeline::default();
        line.add(0, 3 * DAY, of_node(kind, "n1", "", ""));
        let times = looks(0..HOUR, 10).chain(looks(HOUR..2 * DAY, 3600));
        let messages = line.replay(&mut Decider::default(), &NotifySettings::default(), times);
        assert_eq!((messages[0].at - MONDAY, messages[0].is_urgent()), (seconds, is_urgent), "{kind:?}");
        assert_eq!(messages.len(), if is_urgent { 2 } else { 1 }, "{kind:?}: only high ones repeat");
    }
}

#[test]
fn each_cause_of_a_failed_deployment_gets_its_own_message() {
    let (mut line, failed) = (Timeline::default(), |cause: &str| of_swarm(DeployFailed, cause, ""));
    line.add(0, 5 * MINUTE, failed("commit 1")).add(5 * MINUTE, 3 * MINUTE, failed("commit 2"));
    line.add(10 * MINUTE, 2 * MINUTE, failed("commit 3")).add(14 * MINUTE, 2 * MINUTE, failed("commit 4"));
    line.add(18 * MINUTE, 10 * MINUTE, failed("its key is refused"));
    let begun = [1, 6, 11, 15, 19].map(|minute| format!("{minute} a deployment has failed"));
    assert_eq!(told(&line, HOUR), [&begun[..], &["33 deployments work again".to_owned()]].concat());
}

#[test]
fn what_is_unknown_neither_begins_nor_ends() {
    let mut line = Timeline::default();
    line.add(0, HOUR, of_service(NoTask, "db_main", "", &[])).add(30 * MINUTE, HOUR, no_quorum());
    let wanted = [
        "3 db_main does not run",
        "31 the swarm has no leader",
        "95 the swarm has a leader again; db_main runs again",
    ];
    assert_eq!(told(&line, 3 * HOUR), wanted);

    let mut line = Timeline::default();
    line.add(0, 30 * MINUTE, disk("n1", 99)).add(30 * MINUTE, HOUR, down("n1")).add(
        90 * MINUTE,
        DAY,
        disk("n1", 99),
    );
    assert_eq!(told(&line, 3 * HOUR), ["10 a disk of n1 is full", "35 n1 is down", "95 n1 is back"]);
}

#[test]
fn an_effect_that_outlasts_its_cause_or_comes_much_later_is_told() {
    let mut line = Timeline::default();
    line.add(0, HOUR, down("n2")).add(0, DAY, unplaced("db_main", "n2")).add(
        30 * MINUTE,
        DAY,
        unplaced("web_app", "n2"),
    );
    let wanted = ["5 n2 is down", "33 web_app does not run", "63 db_main does not run", "65 n2 is back"];
    assert_eq!(told(&line, 2 * HOUR), wanted);
}

#[test]
fn crashes_that_still_count_after_a_repair_are_no_news() {
    let mut line = Timeline::default();
    line.add(0, 20 * MINUTE, of_service(NoTask, "db_main", "", &[]));
    line.add(MINUTE, 29 * MINUTE, of_service(Crashes, "db_main", "", &[]));
    assert_eq!(told(&line, HOUR), ["3 db_main does not run", "30 db_main runs again"]);
}

#[test]
fn work_is_silent_for_five_minutes_more_but_not_for_ever() {
    let mut line = Timeline::default();
    line.work(0, 20 * MINUTE, node("n2")).add(0, DAY, down("n2")).add(0, DAY, down("n3"));
    line.work(0, DAY, Subject::Service("db_main".into())).add(0, DAY, of_service(NoTask, "db_main", "", &[]));
    assert_eq!(told(&line, 2 * HOUR), ["5 n3 is down", "25 n2 is down", "60 db_main does not run"]);
}

#[test]
fn a_node_that_came_and_went_and_stays_down_is_told_again() {
    let mut line = Timeline::default();
    for turn in 0..6 {
        line.add(turn * 10 * MINUTE, if turn < 5 { MINUTE } else { 2 * HOUR }, down("n2"));
    }
    assert_eq!(told(&line, 4 * HOUR), ["30 n2 is down (comes and goes)", "110 n2 is down", "175 n2 is back"]);
}

#[test]
fn lack_of_memory_is_told_once_a_day() {
    let mut line = Timeline::default();
    for turn in 0..5 {
        line.add(turn * 7 * HOUR, 10 * MINUTE, of_node(OutOfMemory, "n1", "", ""));
    }
    assert_eq!(told(&line, 2 * DAY), ["1 n1 ran out of memory", "1681 n1 ran out of memory"]);
}

#[test]
fn after_a_gap_a_problem_waits_again_once() {
    let mut line = Timeline::default();
    line.add(0, 3 * HOUR + 2 * MINUTE, down("n2"));
    assert_eq!(told_at(&line, [0].into_iter().chain(looks(3 * HOUR..4 * HOUR, 60))), [""; 0]);
    assert_eq!(told_at(&line, looks(0..6 * HOUR, 3600)), ["120 n2 is down", "300 n2 is back"]);
}

#[test]
fn a_clock_that_is_set_back_delays_nothing() {
    let mut line = Timeline::default();
    line.add(0, 30 * MINUTE, down("n2")).add(300 * DAY, DAY, down("n2"));
    let times = [300 * DAY].into_iter().chain(looks(0..HOUR, 60));
    assert_eq!(told_at(&line, times), ["5 n2 is down", "35 n2 is back"]);
}

#[test]
fn warnings_wait_for_the_morning_and_high_ones_pass() {
    let mut line = Timeline::default();
    line.add(HOUR, DAY, disk("n1", 91)).add(2 * HOUR, 10 * MINUTE, of_node(OutOfMemory, "n1", "", ""));
    line.add(3 * HOUR, HOUR, down("n2"));
    let settings = NotifySettings { quiet_hours: Some("22:00-07:00".into()), ..NotifySettings::default() };
    let messages = line.replay(&mut Decider::default(), &settings, looks(0..9 * HOUR, 60));
    assert_eq!(
        titles(&messages),
        ["185 n2 is down", "245 n2 is back", "420 n1 ran out of memory (2 messages that had to wait)"]
    );
    let summary = &messages[2].text;
    assert!(summary.contains("02:01 UTC: n1 ran out of memory") && !messages[2].is_urgent(), "{summary}");
    assert!(summary.ends_with("Wrong now: a disk of n1 is nearly full."), "{summary}");
}

#[test]
fn the_last_message_of_a_day_says_so_and_the_rest_follows() {
    let mut line = Timeline::default();
    for turn in 0..12 {
        line.add(turn * 2 * HOUR, HOUR, down("n2"));
    }
    let settings = NotifySettings { messages_per_day: 3, ..NotifySettings::default() };
    let messages = line.replay(&mut Decider::default(), &settings, looks(0..DAY + HOUR, 60));
    assert_eq!(
        titles(&messages),
        ["5 n2 is down", "65 n2 is back", "125 n2 is down", "1440 n2 is back (21 messages that had to wait)"]
    );
    let says_so: Vec<_> = messages.iter().map(|message| message.text.contains("limit of 3")).collect();
    assert_eq!(says_so, [false, false, true, false]);
    assert!(messages[3].text.starts_with("1 older message not shown\n"), "{}", messages[3].text);
}

#[test]
fn another_manager_neither_repeats_nor_forgets() {
    let mut line = Timeline::default();
    line.add(0, HOUR, down("n2")).add(0, HOUR, unplaced("db_main", "n2"));
    let (settings, mut first, mut second) =
        (NotifySettings::default(), Decider::default(), Decider::default());
    assert_eq!(titles(&line.replay(&mut first, &settings, looks(0..6 * MINUTE, 60))), ["5 n2 is down"]);
    let told = first.told();
    line.replay(&mut first, &settings, looks(6 * MINUTE..30 * MINUTE, 60));
    assert!(first.told() == told && told.len() < 300, "{told}");

    second.take_over("damaged");
    second.take_over(&told);
    assert_eq!(
        titles(&line.replay(&mut second, &settings, looks(30 * MINUTE..2 * HOUR, 60))),
        ["65 n2 is back"]
    );
    // The second one knows better than the old text, and the first one learns from it.
    second.take_over(&told);
    first.take_over(&second.told());
    for decider in [&mut first, &mut second] {
        assert_eq!(line.replay(decider, &settings, looks(2 * HOUR..3 * HOUR, 60)), []);
    }
}

fn any_problem() -> impl Strategy<Value = Problem> {
    let of_db = [UpdateFailed, NoTask, Crashes, FewTasks].map(|kind| of_service(kind, "db_main", "", &[]));
    let others =
        [down("n1"), down("n2"), unplaced("web_app", "n1"), disk("n1", 91), disk("n1", 99), no_quorum()];
    proptest::sample::select([&of_db[..], &others, &[no_spare(), nothing_answers()]].concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn nothing_is_over_that_has_not_begun_and_all_that_has_begun_ends(
        faults in proptest::collection::vec((0..3 * HOUR, 1..HOUR, any_problem()), 0..25),
        steps in proptest::collection::vec(prop_oneof![20 => 10..300_i64, 1 => -HOUR..HOUR], 120),
    ) {
        let mut line = Timeline::default();
        for (from, length, problem) in faults {
            line.add(from, length, problem);
        }
        let jumpy = steps.into_iter().scan(0, |time, step| { *time += step; Some(*time) });
        let (mut cases, mut open) = (Cases::default(), BTreeSet::new());
        for time in jumpy.chain(looks(5 * DAY..7 * DAY, 4 * 3600)) {
            let look = line.look(time);
            for news in cases.advance(&look, true) {
                for case in news.cases {
                    let is_there = look.problems.iter().any(|one| one.kind == case.kind && one.subject == case.subject);
                    prop_assert_eq!(is_there, news.change != Change::Over);
                    let key = (case.kind, case.subject);
                    match news.change {
                        Change::Over => {
                            prop_assert!(open.remove(&key), "{:?} had not begun", key);
                            let is_ended = |(kind, subject): &(_, _)| {
                                let is_there = look.problems.iter().any(|one| one.kind == *kind && one.subject == *subject);
                                *subject == key.1 && rules::outranks(key.0, *kind) && !is_there
                            };
                            open.retain(|other| !is_ended(other));
                        }
                        Change::Lasts => prop_assert!(open.contains(&key)),
                        Change::Begun => prop_assert!(open.insert(key) || case.flaps),
                        Change::Flaps => drop(open.insert(key)),
                    }
                }
            }
        }
        prop_assert_eq!(open, BTreeSet::new());
    }
}

#[test]
fn an_open_warning_about_backups_silences_no_later_cause() {
    let failed = |sum| {
        let mut problem = disk("n1", 99);
        problem.kind = BackupFailed;
        problem.finding.cause = skep_plan::cluster::Cause::Several(sum);
        problem
    };
    let mut line = Timeline::default();
    line.add(0, HOUR, failed(1)).add(HOUR, DAY, failed(2));
    assert_eq!(told(&line, 3 * HOUR).len(), 2);
}
