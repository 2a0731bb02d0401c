//! Journals as they lie on disc: those of each version stay readable, to the end or as far as they go.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use skep_event::Event;
use skep_exec::apply::{Ending, Record};
use skep_plan::plan::swarm::{SwarmAction, SwarmReceipt};
use skep_plan::plan::undo::PastAction;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/journal")
}

fn text(name: &str) -> String {
    fs::read_to_string(folder().join(name)).unwrap()
}

fn record(name: &str) -> Record {
    let record = Record::parse("r1", &text(name));
    assert_eq!((record.unread, record.cut), (0, false), "{name}");
    record
}

#[test]
fn every_line_of_every_version_is_read() {
    let names =
        fs::read_dir(folder()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut count = 0;
    for name in names {
        let record = record(&name);
        assert_eq!(record.events.len(), text(&name).lines().count());
        assert!(record.started().is_some() && record.summary().is_some(), "{name}");
        count += 1;
    }
    assert_eq!(count, 3);
}

#[test]
fn what_was_done_is_known_with_what_was_there_before() {
    let record = record("up.jsonl");
    assert_eq!((record.ending(), record.changes()), (Ending::Failed, 12));
    let past_run = record.past_run();
    assert_eq!((past_run.cluster.as_str(), past_run.list.len(), past_run.unread), ("home", 12, 0));
    assert!(past_run.open.is_empty() && past_run.machines.len() == 2 && past_run.made_a_swarm());
    for done in &past_run.list {
        match &done.what {
            PastAction::Change(receipt) => {
                assert!(receipt.undo().is_some_and(|change| change.key().is_some()))
            }
            PastAction::Swarm(action, receipt) => assert!(receipt.is_some(), "{action:?}"),
        }
    }
    let keys = past_run.keys();
    assert_eq!(keys.values().map(Vec::len).collect::<Vec<_>>(), [4, 4]);
}

#[test]
fn an_undo_is_a_run_with_receipts_of_its_own() {
    let record = record("undo.jsonl");
    assert!(matches!(record.started(), Some(Event::Started { undoes: Some(_), .. })));
    let left = |what: &PastAction| matches!(what, PastAction::Swarm(_, Some(SwarmReceipt::Left { .. })));
    let past_run = record.past_run();
    assert_eq!((record.ending(), past_run.list.len()), (Ending::Ok, 10));
    assert_eq!(past_run.list.iter().filter(|done| left(&done.what)).count(), 2);
}

#[test]
fn an_older_journal_tells_the_steps_but_not_the_members() {
    let past_run = record("up-0.1-without-swarm.jsonl").past_run();
    assert_eq!((past_run.cluster.as_str(), past_run.list.len()), ("", 12));
    let told = |what: &PastAction| {
        matches!(what, PastAction::Swarm(SwarmAction::Init { .. } | SwarmAction::Join { .. }, None))
    };
    assert_eq!(past_run.list.iter().filter(|done| told(&done.what)).count(), 2);
}

#[test]
fn a_journal_cut_anywhere_tells_what_came_before() {
    let (text, whole) = (text("up.jsonl"), record("up.jsonl"));
    let mut killed = 0;
    for end in (0..text.len()).step_by(37) {
        let cut = Record::parse("r1", &text[..text.floor_char_boundary(end)]);
        assert!(whole.events.starts_with(&cut.events) && cut.unread == 0, "cut at {end}");
        killed += usize::from(cut.ending() == Ending::Killed);
        assert!(whole.past_run().list.starts_with(&cut.past_run().list));
        assert!(cut.past_run().open.len() <= 2);
    }
    assert!(killed > 50);
    let middle = text.find("\"step_done\"").unwrap();
    let past_run = Record::parse("r1", &text[..middle]).past_run();
    assert_eq!(past_run.open.values().next().map(String::as_str), Some("write /etc/docker/daemon.json"));
}

#[test]
fn old_plans_have_turns_and_are_written_as_the_same_steps() {
    let steps = |event: &Value| -> Vec<(Value, Value, Value)> {
        let of_phase = |phase: &Value| {
            let step =
                |step: &Value| (phase["name"].clone(), step["node"].clone(), step["action"]["swarm"].clone());
            phase["steps"].as_array().unwrap().iter().map(step).collect::<Vec<_>>()
        };
        event["plan"]["phases"].as_array().unwrap().iter().flat_map(of_phase).collect()
    };
    let text = text("undo.jsonl");
    let line = text.lines().find(|line| line.contains(r#""event":"planned""#)).unwrap();
    let event: Event = serde_json::from_str(line).unwrap();
    assert_eq!(steps(&serde_json::to_value(&event).unwrap()), steps(&serde_json::from_str(line).unwrap()));

    let Event::Planned { plan } = event else { panic!("{event:?}") };
    let alone: Vec<_> = plan.phases[0].steps.turns().iter().map(|turn| turn.node.clone()).collect();
    assert_eq!(alone, [Some("n2".into()), Some("n1".into())]);
}
