//! A case for each rule. A rule that no case needs fails the last test.

use std::path::PathBuf;

use skep_agent::backup::{Entry, Presence, RealCopy, Snapshot};
use skep_agent::facts::hardware::{DataDisk, DiskState};

use super::Whereabouts::{Away, InBackups, Nowhere, OnItsNode, OnOtherNode, Unsure};
use super::*;
use crate::catalog::MissingDisk;
use crate::copies::Measure;
use crate::tests::swarm;

const DATA: &str = "data";
const FOLDER: &str = "/mnt/disk/photos";

struct Case {
    story: &'static str,
    catalog: Catalog,
    volume: &'static str,
    expected: Whereabouts,
}

impl Catalog {
    /// The node has made a backup with files in this generation.
    fn generation(mut self, node: &str, generation: u64) -> Self {
        let backup = Some(Snapshot { generation, files: 1, ..Snapshot::default() });
        let entry = Entry { generation, backup, ..Entry::default() };
        self.states.entry(node.into()).or_default().volumes.insert(DATA.to_owned(), entry);
        self
    }

    fn with_entry(mut self, node: &str, change: impl FnOnce(&mut Entry)) -> Self {
        change(self.states.entry(node.into()).or_default().volumes.entry(DATA.to_owned()).or_default());
        self
    }

    /// The node had the label when it left the swarm.
    fn left_with(mut self, node: &str, volume: &str) -> Self {
        self.left.insert(volume.to_owned(), node.into());
        self
    }

    fn emptied(mut self, node: &str) -> Self {
        self.measures.insert((node.into(), DATA.to_owned()), Measure::default());
        self
    }

    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }
}

fn on_n2() -> Catalog {
    swarm().has("n2", DATA).generation("n2", 1).label("n2", "here")
}

fn without_label() -> Catalog {
    swarm().has("n2", DATA).left_with("n2", DATA)
}

fn case(story: &'static str, catalog: Catalog, expected: Whereabouts) -> Case {
    Case { story, catalog, volume: DATA, expected }
}

fn cases_at_home() -> Vec<Case> {
    let n2 = || NodeName::from("n2");
    let disk = DataDisk {
        at: PathBuf::from("/var/lib/docker"),
        is_own: true,
        state: DiskState::Missing,
        pool: None,
    };
    let unmounted = MissingDisk { node: n2(), disk: disk.clone(), has_volumes: true };
    let awaited = || on_n2().with_entry("n2", |entry| entry.presence = Presence::Awaited);
    let noted_by_n1 = |catalog: &mut Catalog| {
        let note = RealCopy { node: "n9".to_owned(), time: 1 };
        catalog.states.entry("n1".into()).or_default().real.insert(DATA.to_owned(), note);
    };
    vec![
        case("the usual case", on_n2(), OnItsNode(n2())),
        case("the node has joined again", without_label(), OnOtherNode(n2())),
        case(
            "the node has left the inventory",
            on_n2().off("n2").with(|it| _ = it.former.insert(n2())),
            InBackups,
        ),
        case(
            "no label, and the backups were not read",
            without_label().with(|it| it.repositories = Repositories::NotAsked),
            Unsure(Vec::new()),
        ),
        case("files that no backup knows", without_label().generation("n3", 2), Unsure(vec![n2()])),
        case("an older generation", without_label().generation("n2", 1).generation("n3", 2), InBackups),
        case(
            "a restore was killed, and the old copy has a later backup",
            without_label()
                .with_entry("n2", |entry| entry.generation = 5)
                .generation("n3", 1)
                .with_entry("n3", |entry| entry.backup.as_mut().unwrap().time = 6),
            Unsure(vec![n2()]),
        ),
        case("a label counts more than a generation", on_n2().generation("n3", 2), OnItsNode(n2())),
        case(
            "the disk is missing",
            on_n2().with(|it| it.missing_disks.push(unmounted)),
            Away(n2(), Some(disk)),
        ),
        case("the node is off", on_n2().off("n2"), Away(n2(), None)),
        case(
            "only skep cannot reach the node",
            on_n2().with(|it| _ = it.volumes.remove(&n2())),
            OnItsNode(n2()),
        ),
        case("the node is off, and had lost its data", on_n2().label("n2", "lost").off("n2"), InBackups),
        case("only a note names a node that is gone", swarm().with(noted_by_n1), Nowhere),
        case("a new machine awaits its restore", awaited(), InBackups),
        case(
            "it has found files",
            awaited().with_entry("n2", |entry| entry.is_found = true),
            Unsure(vec![n2()]),
        ),
        case("the files are gone", on_n2().emptied("n2"), InBackups),
        case("a new volume", swarm().label("n2", "here"), OnItsNode(n2())),
        case(
            "started empty",
            on_n2().emptied("n2").with_entry("n2", |entry| entry.is_new = true),
            OnItsNode(n2()),
        ),
        Case {
            story: "skep has not checked the folder",
            catalog: swarm().left_with("n2", FOLDER).with(|it| it.lacks_folders = true),
            volume: FOLDER,
            expected: OnOtherNode(n2()),
        },
    ]
}

fn cases_elsewhere() -> Vec<Case> {
    let nodes = |names: &[&str]| names.iter().map(|name| NodeName::from(*name)).collect();
    let lost = || on_n2().emptied("n2");
    let lost_without_backup = || swarm().label("n2", "lost").off("n2");
    let silent = || swarm().backup("n3", DATA, Presence::Here).off("n3");
    vec![
        case(
            "two copies without a history",
            swarm().has("n1", DATA).has("n2", DATA).backup("n1", DATA, Presence::Here),
            Unsure(nodes(&["n1", "n2"])),
        ),
        case("one of two copies is on a silent node", silent().has("n1", DATA), Unsure(nodes(&["n1", "n3"]))),
        case("only a silent node has one", silent(), Away("n3".into(), None)),
        case(
            "a copy of the newest generation",
            lost().has("n3", DATA).generation("n3", 1),
            OnOtherNode("n3".into()),
        ),
        case("a copy that the backups do not know", lost().has("n3", DATA), InBackups),
        case("an old copy, and no backup", lost_without_backup().has("n3", DATA), OnOtherNode("n3".into())),
        case(
            "two old copies",
            lost_without_backup().has("n1", DATA).has("n3", DATA),
            Unsure(nodes(&["n1", "n3"])),
        ),
        case("nothing is left", lost_without_backup(), Nowhere),
        case("a member was not read", lost_without_backup().off("n3"), Unsure(Vec::new())),
        Case {
            story: "the disk of a dead board is at another node",
            catalog: swarm()
                .has("n3", FOLDER)
                .with(|it| it.layout.disks.push(("n3".into(), "/mnt/disk".into()))),
            volume: FOLDER,
            expected: Unsure(nodes(&["n3"])),
        },
    ]
}

fn cases() -> impl Iterator<Item = Case> {
    cases_at_home().into_iter().chain(cases_elsewhere())
}

#[test]
fn each_case_has_its_answer() {
    for Case { story, catalog, volume, expected } in cases() {
        assert_eq!(catalog.whereabouts(volume), expected, "{story}");
    }
}

#[test]
fn a_copy_counts_if_the_labelled_node_has_lost_the_data() {
    let catalog = on_n2().emptied("n2").has("n3", DATA).generation("n3", 1);
    assert_eq!(catalog.current(DATA), ["n3".into()]);
    assert_eq!(catalog.meant_nodes(DATA), ["n2".into()]);
}

#[test]
fn without_any_one_rule_a_case_gets_a_wrong_answer() {
    let is_wrong = |first: &[at_home::Rule], second: &[elsewhere::Rule]| {
        cases().any(|Case { catalog, volume, expected, .. }| {
            let home = catalog.home(volume);
            let found = match home.as_ref().map(|home| Home::of(&catalog, volume, home).judge(first)) {
                Some(Ruling::Found(found)) => found,
                _ => Search::of(&catalog, volume, home.as_ref()).judge(second),
            };
            found != expected
        })
    };
    fn without<T: Copy>(rules: &[T], number: usize) -> Vec<T> {
        [&rules[..number], &rules[number + 1..]].concat()
    }
    assert!(!is_wrong(at_home::RULES, elsewhere::RULES));
    for number in 0..at_home::RULES.len() {
        assert!(is_wrong(&without(at_home::RULES, number), elsewhere::RULES), "rule {number} at home");
    }
    for number in 0..elsewhere::RULES.len() {
        assert!(is_wrong(at_home::RULES, &without(elsewhere::RULES, number)), "rule {number} elsewhere");
    }
}
