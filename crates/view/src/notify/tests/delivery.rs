//! A notifier with its file and its servers.

use std::fs;
use std::os::unix::fs::MetadataExt;

use skep_inventory::notify::{ShellCommand, Target};

use super::server::{Server, open};
use super::*;
use crate::notify::{Delivery, Notifier};

const NTFY: &str = "ntfy+http://HOST/hunter2";

fn n2_down(length: i64) -> Timeline {
    Timeline::default().add(0, length, down("n2")).clone()
}

/// Each try as its minute and its title, with `!` if it has failed.
fn tries(time: i64, deliveries: Vec<Delivery>) -> impl Iterator<Item = String> {
    let one = move |one: Delivery| {
        format!("{} {}{}", time / MINUTE, one.title, if one.result.is_ok() { "" } else { "!" })
    };
    deliveries.into_iter().map(one)
}

async fn run(notifier: &mut Notifier, line: &Timeline, span: Range<i64>) -> Vec<String> {
    let mut all = Vec::new();
    for time in looks(span, 60) {
        all.extend(tries(time, notifier.step(&line.look(time)).await));
    }
    all
}

/// Each look has a new notifier, as from cron.
async fn run_from_cron(
    settings: &NotifySettings,
    folder: &tempfile::TempDir,
    line: &Timeline,
    span: Range<i64>,
) -> Vec<String> {
    let mut all = Vec::new();
    for time in looks(span, 60) {
        all.extend(run(&mut open(settings, folder), line, time..time + 1).await);
    }
    all
}

#[tokio::test]
async fn a_restart_neither_repeats_nor_forgets() {
    let (server, folder, line) = (Server::start().await, tempfile::tempdir().unwrap(), n2_down(20 * MINUTE));
    let settings = server.settings(NTFY);
    assert_eq!(run_from_cron(&settings, &folder, &line, 0..10 * MINUTE).await, ["5 n2 is down"]);
    assert_eq!(open(&settings, &folder).since(&down("n2")), Some(line.look(0).at));

    // With a second name, the file keeps its inode, and no later file can get the same.
    let path = folder.path().join("state.json");
    fs::hard_link(&path, folder.path().join("before")).unwrap();
    assert_eq!(run_from_cron(&settings, &folder, &line, 10 * MINUTE..20 * MINUTE).await, [""; 0]);
    assert_eq!(fs::metadata(&path).unwrap().nlink(), 2, "nothing has changed, so nothing is written");

    assert_eq!(run_from_cron(&settings, &folder, &line, 20 * MINUTE..HOUR).await, ["25 n2 is back"]);
    assert_eq!(server.take().iter().map(|one| one.json()["priority"].clone()).collect::<Vec<_>>(), [4, 2]);
}

#[tokio::test]
async fn a_server_that_was_away_gets_one_summary() {
    let (away, there, folder) = (Server::start().await, Server::start().await, tempfile::tempdir().unwrap());
    let mut settings = away.settings(NTFY);
    settings.targets.extend(there.settings(NTFY).targets);
    let (mut notifier, line) = (open(&settings, &folder), n2_down(10 * MINUTE));
    (0..6).for_each(|_| away.cut());
    let mut failed = run(&mut notifier, &line, 0..16 * MINUTE).await;
    failed.retain(|one| one.ends_with('!'));
    let down = [5, 6, 7, 9, 13].map(|minute| format!("{minute} n2 is down!"));
    assert_eq!(failed, [&down[..], &["15 n2 is back (2 messages in one)!".to_owned()]].concat());
    let waits = notifier.notes().into_iter().find(|note| !note.is_well).unwrap().text;
    assert!(waits.starts_with("2 messages for ntfy at 127.0.0.1:") && waits.contains("closed"), "{waits}");
    let stored = fs::read_to_string(folder.path().join("state.json")).unwrap();
    assert!(!format!("{waits}{stored}{}", notifier.told()).contains("hunter2"));

    drop(notifier);
    assert_eq!(
        run_from_cron(&settings, &folder, &line, 16 * MINUTE..30 * MINUTE).await,
        ["16 n2 is back (2 messages in one)"]
    );
    let summary = away.take().pop().unwrap().json()["message"].to_string();
    assert!(
        summary.contains("00:05 UTC: n2 is down") && summary.contains("00:15 UTC: n2 is back"),
        "{summary}"
    );
    assert_eq!(there.take().len(), 2);
}

#[tokio::test]
async fn a_server_is_left_alone_as_long_as_it_asks() {
    for (headers, body) in [
        (&[("retry-after", "900")][..], ""),
        (&[("retry-after", "Mon, 04 Jan 2027 00:20:00 GMT")], ""),
        (&[], r#"{"retry_after": 899.2}"#),
        (&[], r#"{"parameters": {"retry_after": 900}}"#),
        (&[], r#"{"retry_after_ms": 900000}"#),
    ] {
        let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
        server.answer(429, headers, body);
        let tries =
            run_from_cron(&server.settings(NTFY), &folder, &n2_down(10 * MINUTE), 0..25 * MINUTE).await;
        assert_eq!(tries, ["5 n2 is down!", "20 n2 is back (2 messages in one)"], "{headers:?} {body}");
    }
}

#[tokio::test]
async fn a_corrected_address_learns_what_is_wrong() {
    let (server, folder, line) = (Server::start().await, tempfile::tempdir().unwrap(), n2_down(DAY));
    server.answer(403, &[], "");
    assert_eq!(run_from_cron(&server.settings(NTFY), &folder, &line, 0..6 * MINUTE).await, ["5 n2 is down!"]);
    let corrected = server.settings("ntfy+http://token@HOST/home");
    assert_eq!(run_from_cron(&corrected, &folder, &line, HOUR..HOUR + 9 * MINUTE).await, ["65 n2 is down"]);
}

#[tokio::test]
async fn a_heartbeat_follows_only_a_complete_look() {
    let (server, folder, mut line) =
        (Server::start().await, tempfile::tempdir().unwrap(), Timeline::default());
    line.add(8 * MINUTE, 10 * MINUTE, no_quorum());
    let settings =
        NotifySettings { heartbeat: Some(server.at("http://HOST/ping?a=b")), ..NotifySettings::default() };
    let (mut notifier, mut beats) = (open(&settings, &folder), Vec::new());
    server.answer(500, &[], "");
    assert_eq!(run(&mut notifier, &line, 0..1).await, ["0 heartbeat!"]);
    assert!(notifier.notes().iter().any(|note| note.name == "heartbeat" && !note.is_well));
    server.take();
    for minute in 1..25 {
        assert_eq!(notifier.step(&line.look(minute * MINUTE)).await, []);
        beats
            .extend(server.take().iter().map(|one| format!("{minute} {} {}", one.head.method, one.head.uri)));
    }
    assert_eq!(beats, [1, 6, 18, 23].map(|minute| format!("{minute} GET /ping?a=b")));
}

#[tokio::test]
async fn a_test_reaches_each_target_and_the_heartbeat() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    let mut settings =
        NotifySettings { heartbeat: Some(server.at("http://HOST/ping")), ..server.settings(NTFY) };
    settings.targets.push(Target::Command(ShellCommand("false".into())));
    let mut notifier = open(&settings, &folder);
    // `spawn` also shows that the futures can be sent to another thread.
    let test =
        tokio::spawn(async move { [notifier.test().await, notifier.step(&Look::default()).await].concat() });
    assert_eq!(
        tries(0, test.await.unwrap()).collect::<Vec<_>>(),
        ["0 test message", "0 test message!", "0 heartbeat"]
    );
    assert_eq!(server.take().len(), 2);
}

#[test]
fn the_file_is_locked_and_a_damaged_one_is_set_aside() {
    let (folder, settings) = (tempfile::tempdir().unwrap(), NotifySettings::default());
    let path = folder.path().join("state.json");
    fs::write(&path, "{\"version\": 1, \"dec").unwrap();
    let notifier = open(&settings, &folder);
    assert!(notifier.notes().iter().any(|note| note.text.contains("state.json.damaged") && !note.is_well));
    assert_eq!(
        fs::read_to_string(folder.path().join("state.json.damaged")).unwrap(),
        "{\"version\": 1, \"dec"
    );
    let second = Notifier::open(settings.clone(), "home", None, &path).err().unwrap();
    assert_eq!(second.kind(), std::io::ErrorKind::WouldBlock);
    drop(notifier);
    assert!(open(&settings, &folder).notes().iter().all(|note| note.is_well));
}

#[tokio::test]
async fn a_state_that_cannot_be_stored_stops_no_message() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    let mut notifier = open(&server.settings(NTFY), &folder);
    folder.close().unwrap();
    assert_eq!(
        run(&mut notifier, &n2_down(DAY), 0..9 * MINUTE).await,
        ["0 state of messages!", "5 n2 is down"]
    );
}

#[tokio::test]
async fn a_state_of_version_1_is_read() {
    let folder = tempfile::tempdir().unwrap();
    let settings = NotifySettings {
        targets: vec![Target::Command(ShellCommand("true".into()))],
        ..NotifySettings::default()
    };
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/notify/state-v1.json");
    fs::copy(sample, folder.path().join("state.json")).unwrap();
    let mut line = Timeline::default();
    line.add(0, DAY, disk("n1", 91));
    let tries = run(&mut open(&settings, &folder), &line, HOUR..HOUR + 9 * MINUTE).await;
    assert_eq!(tries, ["60 a disk of n1 is nearly full (2 messages in one)", "65 n2 is back"]);
}
