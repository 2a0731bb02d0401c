use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;
use skep_agent::project::folder::{FolderState, Found, Record, Version};
use skep_docker::ConfigKind;
use skep_inventory::SecretSource;
use skep_inventory::model::Stack;

use super::local::{LocalFiles, Source};
use super::patience::{Pace, Patience, Start};
use super::secrets::Object;
use super::sync::{FilePlan, Sides, Winners};
use super::{Remembers, earlier, parts};
use crate::compose::{Document, bind_on_node};
use crate::load::{Project, Request, load};

fn document(keys: &str) -> Document {
    let text =
        format!("name: home\nservices: {{web: {{image: box, {keys}}}}}\nsecrets: {{key: {{file: k}}}}");
    Document::of(&Project::of_text(&text, BTreeMap::new()), &[])
}

/// The bound folder `/a` with files such as `db=1`.
fn record(files: &str) -> Record {
    let version = |sum: &str| Version { sha256: sum.to_owned(), ..Version::default() };
    let files = files.split(' ').filter_map(|file| file.split_once('=')).chain([("", "")]);
    let files = files.map(|(name, sum)| (Path::new("/a").join(name), version(sum))).collect();
    Record { roots: ["/a".into()].into(), files }
}

fn node(last: Option<&str>, files: &str) -> FolderState {
    let found = |(path, it): (PathBuf, Version)| {
        (path, if it.is_folder() { Found::Folder } else { Found::File(it.sha256) })
    };
    let found = record(files).files.into_iter().map(found).collect();
    FolderState { record: last.map(record).unwrap_or_default(), found, ..FolderState::default() }
}

fn local(files: &str) -> LocalFiles {
    LocalFiles { record: record(files), source: Source::User((0, 0)), ..LocalFiles::default() }
}

fn compare(local: &LocalFiles, node: &FolderState, winners: &Winners) -> String {
    let FilePlan { changes, news, kept, conflicts, .. } =
        Sides { wanted: &document("volumes: ['/a:/a']"), local, node, winners }.compare();
    let changes = changes.iter().map(|it| (if it.version.is_some() { "put" } else { "remove" }, &it.path));
    let all =
        changes.chain(kept.iter().map(|it| ("keep", it))).chain(conflicts.iter().map(|it| ("conflict", it)));
    let mut words =
        Vec::from_iter(all.map(|(verb, path)| format!("{verb} {}", path.file_name().unwrap().display())));
    words.extend(news.first().map(|_| "restart".to_owned()));
    words.join(", ")
}

#[test]
fn the_side_that_has_changed_a_file_wins() {
    for (last, user, on_node, expected) in [
        (Some("f=1"), "f=1", "f=1 other=1", ""),
        (Some("f=1"), "f=2", "f=1", "put f, restart"),
        (Some("f=1"), "f=1", "f=2", "keep f"),
        (Some("f=1"), "f=1", "", "keep f"),
        (Some("f=1"), "f=2", "f=3", "conflict f"),
        (Some("f=1"), "f=2", "", "conflict f"),
        (Some("f=1"), "f=2", "f=2", "restart"),
        (Some("f=1"), "", "f=1", "remove f, restart"),
        (Some("f=1"), "", "f=2", ""),
        (Some(""), "f=1", "", "put f, restart"),
        (Some(""), "f=1", "f=2", "conflict f"),
        (Some("db=1"), "db=1 db-wal=1", "db=2", "keep db, conflict db-wal"),
        (None, "f=1", "f=1", ""),
        (None, "f=1 g=1", "f=2", "keep f, keep g"),
    ] {
        assert_eq!(
            compare(&local(user), &node(last, on_node), &Winners::default()),
            expected,
            "{last:?}, {user}, {on_node}"
        );
    }
}

#[test]
fn a_chosen_folder_stands_only_for_its_conflicts() {
    let (local, node) = (&local("conf=2 db=1"), &node(Some("conf=1 db=1"), "conf=3 db=9"));
    let choose = |keep: &str, overwrite: &str| {
        compare(local, node, &Winners { keep: vec![keep.into()], overwrite: vec![overwrite.into()] })
    };
    assert_eq!(choose("/b", "/a"), "put conf, keep db, restart");
    assert_eq!(choose("/a", "/a"), "keep conf, keep db");
    assert_eq!(choose("/a", "/a/db"), "put db, keep conf, restart");
}

#[test]
fn what_a_killed_run_has_written_is_not_a_change_of_the_node() {
    let node =
        FolderState { pending: [("/a/f".into(), Some("2".to_owned()))].into(), ..node(Some("f=1"), "f=2") };
    for (user, expected) in [("f=1", "put f, restart"), ("f=2", "restart"), ("f=3", "put f, restart")] {
        assert_eq!(compare(&local(user), &node, &Winners::default()), expected);
    }
}

#[test]
fn nothing_is_removed_that_this_computer_cannot_know() {
    let mut node = node(Some("f=1"), "f=1");
    let mut without_folder = local("");
    without_folder.record.files.clear();
    assert_eq!(compare(&without_folder, &node, &Winners::default()), "");
    let commit = &LocalFiles { source: Source::Commit, ..local("") };
    assert_eq!(compare(commit, &node, &Winners::default()), "remove f, restart");
    node.record.files.values_mut().for_each(|version| version.is_untracked = true);
    assert_eq!(compare(commit, &node, &Winners::default()), "");
}

/// The files of `local`, in the git checkout with this ID. It tracks all but `key`.
fn in_checkout(id: &str, files: &str, mode: u32) -> LocalFiles {
    let mut local = local(files);
    for (path, version) in &mut local.record.files {
        version.mode = if version.is_folder() { 0o755 } else { mode };
        local.paths.insert(path.clone(), path.clone());
    }
    local.note_checkout(id, |path| path.ends_with("key"));
    local
}

#[test]
fn a_fresh_clone_deletes_nothing_and_changes_no_mode_that_it_never_had() {
    let node =
        &FolderState { record: in_checkout("first", "f=1 key=1", 0o600).record, ..node(None, "f=1 key=1") };
    let plan = |local: &LocalFiles, overwrite: &str| {
        let winners = &Winners { keep: Vec::new(), overwrite: vec![overwrite.into()] };
        (
            compare(local, node, winners),
            Sides { wanted: &document("volumes: ['/a:/a']"), local, node, winners }.compare(),
        )
    };
    let clone = &in_checkout("clone", "f=1", 0o644);
    let (words, FilePlan { record, absent, .. }) = plan(clone, "/a");
    assert_eq!((words.as_str(), &record, json!(absent)), ("", &node.record, json!(["/a/key"])));
    assert_eq!(plan(&in_checkout("clone", "f=1 key=1", 0o600), "/b").1.record, node.record);
    let edited = plan(&in_checkout("clone", "f=2", 0o644), "/b").1;
    assert_eq!(edited.record.files[Path::new("/a/f")].mode, 0o600);

    assert_eq!(plan(clone, "/a/key").0, "remove key, restart");
    assert_eq!(plan(clone, "/a/f").0, "put f, restart");
    assert_eq!(plan(&in_checkout("clone", "", 0o644), "/b").0, "remove f, restart");
    let (words, after_pull) = plan(&in_checkout("first", "f=1", 0o644), "/b");
    assert_eq!((words.as_str(), json!(after_pull.former_modes)), ("remove key, restart", json!(["/a/f"])));
    assert!(plan(clone, "/b").1.former_modes.is_empty());
}

#[test]
fn a_file_that_no_build_reads_goes_without_a_restart() {
    let node = &node(Some("f=1 key=1"), "f=1 key=1");
    let local = &LocalFiles { ignored: ["/a/key".into()].into(), ..local("f=1") };
    let plan = Sides { wanted: &document("build: {context: /a}"), local, node, winners: &Winners::default() }
        .compare();
    assert_eq!(
        Vec::from_iter(plan.changes.iter().map(|it| (&*it.path, &it.version))),
        [(Path::new("/a/key"), &None)]
    );
    assert!(plan.news.is_empty());
}

#[test]
fn only_what_the_project_uses_is_sent() {
    let top = tempfile::tempdir().unwrap();
    let text = "services: {web: {build: ., env_file: docs/kept, volumes: ['../shared:/a', '..:/b', '../links:/c', '../keys:/d', '../far:/e']}}";
    for (name, text) in [
        ("home/compose.yml", text),
        ("home/.dockerignore", "**/cache\r\n/docs/\n!docs/kept\nDockerfile\n*.pem"),
        ("home/tls.pem", ""),
        ("vault/backup.pw", ""),
        ("home/.env", ""),
        ("home/.git/config", ""),
        ("home/Dockerfile", ""),
        ("home/docs/cache/old", ""),
        ("home/docs/kept", ""),
        ("links/file", ""),
        ("password", ""),
        ("shared/file", ""),
    ] {
        fs::create_dir_all(top.path().join(name).with_file_name("")).unwrap();
        fs::write(top.path().join(name), text).unwrap();
    }
    std::os::unix::fs::symlink("../password", top.path().join("links/out")).unwrap();
    std::os::unix::fs::symlink("vault", top.path().join("keys")).unwrap();
    let outside = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(outside.path(), top.path().join("far")).unwrap();
    let stack = Stack {
        name: "home".to_owned(),
        files: vec![top.path().join("home/compose.yml")],
        env_files: Vec::new(),
        needs: Vec::new(),
        was: None,
        compose_on: Some("n1".into()),
        folder: Some("/srv/home".into()),
    };
    let mut project = load(&Request { files: stack.files.clone(), ..Request::default() });
    bind_on_node(&mut project, &stack, &[]);
    let mut inventory = skep_world::World::new("home").manager("n1").inventory;
    inventory.nodes[0].login.password = Some(SecretSource::File(top.path().join("vault/backup.pw")));
    inventory.path = top.path().join("cluster.yml");
    inventory.stacks = vec![stack];
    let local = LocalFiles::read(&project, &Document::of(&project, &[]), &inventory, Source::Commit);
    let files =
        Vec::from_iter(local.record.files.iter().filter(|(_, it)| !it.is_folder()).map(|(path, _)| path));
    assert_eq!(
        json!(files),
        json!(["/srv/home/.dockerignore", "/srv/home/Dockerfile", "/srv/home/docs/kept", "/srv/shared/file"])
    );
    assert_eq!(json!(Vec::from_iter(local.unsent.keys())), json!(["/srv", "/srv/keys", "/srv/links"]));
    assert_eq!(json!(local.private), json!(["/srv/home/docs/kept"]));
    assert_eq!(json!(local.outside), json!({"/srv/far": outside.path().canonicalize().unwrap()}));
}

#[test]
fn a_secret_gets_other_rights_only_if_the_user_changes_them() {
    let with_key = |mode, source, earlier: Option<&Document>| {
        let mut wanted = document("secrets: [key]");
        let key = Object {
            kind: ConfigKind::Secret,
            name: "home_key",
            content: b"a",
            of_file: Some((mode, None)),
            source,
        };
        key.add_to(&mut wanted, earlier);
        wanted
    };
    let rights = |document: &Document| {
        parts::stored_names(document).pop_first().unwrap()["files/".len() + 64..].to_owned()
    };
    let first = &with_key(0o600, Source::User((1000, 100)), None);
    assert_eq!(rights(first), ".1000.100.600");
    assert_eq!(rights(&with_key(0o644, Source::Commit, Some(first))), ".1000.100.600");
    assert_eq!(rights(&with_key(0o600, Source::User((501, 20)), Some(first))), ".1000.100.600");
    assert_eq!(rights(&with_key(0o644, Source::User((1000, 100)), Some(first))), ".0.0.644");

    let mut of_older_skep = document("secrets: [key]");
    of_older_skep.set_content(ConfigKind::Secret, "home_key", b"a");
    assert_eq!(rights(&with_key(0o600, Source::User((1000, 100)), Some(&of_older_skep))), "");
}

#[test]
fn a_command_is_compared_as_compose_splits_it_and_an_older_split_stays() {
    let mut text = document("command: 'a \"b;\" #c && d'");
    let differs = |one: &Document, other: &Document| earlier::runs_differently(one, other);
    assert!(!differs(&text, &document("command: [a, 'b;', '#c']")));
    let mut older = document("command: [a, 'b;']");
    assert!(differs(&text, &older));
    earlier::carry_on(&mut text, &mut older);
    assert!(!differs(&text, &older));
}

#[test]
fn the_memory_of_a_version_is_read_and_has_no_variables() {
    let mut document =
        Document::read(include_bytes!("../../../../tests/fixtures/project/memory-v1.json")).unwrap();
    assert_eq!(document.home().unwrap().folder(), "/srv/compose/home");
    assert_eq!(document.memory().anonymous["db"]["/kept"], "0a1b");
    document.memory_mut().files = record("${odd=1");
    assert!(!document.text().contains('$'));
    assert_eq!(Document::read(document.text().as_bytes()).unwrap().memory(), document.memory());
}

#[test]
fn a_slow_start_is_awaited_and_a_crash_is_not() {
    let start =
        |key: &str, pace, restarts| Start { key: key.to_owned(), pace, restarts, has_data: key == "db" };
    let end = |at: &dyn Fn(u64) -> Vec<Start>| {
        let mut patience = Patience::default();
        (0..600).find(|second| !patience.goes_on(&at(*second), Duration::from_secs(*second)))
    };
    assert_eq!(end(&|_| vec![start("db", Pace::Starts, 0), start("web", Pace::Ended, 0)]), None);
    assert_eq!(end(&|_| vec![start("db", Pace::Ended, 0), start("web", Pace::Starts, 0)]), Some(31));
    assert_eq!(end(&|second| vec![start("db", Pace::Struggles, second)]), Some(30));
    assert_eq!(end(&|second| vec![start("db", Pace::Starts, second / 20)]), Some(60));
    assert_eq!(end(&|second| vec![start("db", Pace::Starts, second.min(3))]), None);
    let database = |second| start("db", if second <= 100 { Pace::Starts } else { Pace::Well }, 0);
    assert_eq!(end(&|second| vec![database(second), start("web", Pace::Struggles, second)]), Some(130));
}

#[test]
fn a_rollback_leaves_the_nodes_changes_alone() {
    let earlier = LocalFiles { source: Source::Node, ..local("f=1 g=1") };
    let plan = compare(&earlier, &node(Some("f=2 g=2"), "f=3 g=2"), &Winners::default());
    assert_eq!(plan, "put g, keep f, restart");
}
