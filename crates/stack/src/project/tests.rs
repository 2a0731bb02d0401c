use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use serde_json::json;
use skep_docker::ConfigKind;
use skep_inventory::SecretSource;
use skep_inventory::model::Stack;

use super::patience::{Pace, Patience, Start};
use super::secrets::Object;
use super::{earlier, parts};
use crate::compose::{Document, bind_on_node};
use crate::load::{Project, Request, load};
use crate::sync::local::Source;

fn document(keys: &str) -> Document {
    let text =
        format!("name: home\nservices: {{web: {{image: box, {keys}}}}}\nsecrets: {{key: {{file: k}}}}");
    Document::of(&Project::of_text(&text, BTreeMap::new()), &[])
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
    let local = super::local::read(&project, &Document::of(&project, &[]), &inventory, Source::Commit);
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
    assert_eq!(document.memory.anonymous["db"]["/kept"], "0a1b");
    document.memory.files.roots.insert("/a/${odd".into());
    assert!(!document.text().contains('$'));
    assert_eq!(Document::read(document.text().as_bytes()).unwrap().memory, document.memory);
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
