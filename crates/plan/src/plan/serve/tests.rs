use super::*;
use crate::world::{policy, serving as inventory};

const READ: &str = "let `skep serve` log in as root, only to read this node's state, to pull and remove images, and to start backups";
const ALL: &str = "let `skep serve` log in as root";
const SEND_AGENT: &str = "install the agent that reads this node for `skep serve`";
const REVOKE: &str = "take the login of `skep serve` away";

fn sum(text: &str) -> String {
    Content::new(text).sum
}

/// A node that runs the newest skep with these keys.
fn serving(keys: &str) -> Installed {
    let sums = GENERATED.into_iter().map(|name| (name, keys)).chain([("skep", "new"), ("age-key", "own")]);
    let sums = sums.map(|(name, text)| (name.to_owned(), sum(text))).collect();
    Installed { sums, runs: true, login_key: Some(keys.to_owned()), ..Installed::default() }
}

fn with_login(has: Installed, rights: Rights, agent: Option<&str>) -> Installed {
    Installed { authorized: vec![rights.line("a")], has_login_note: true, agent: agent.map(sum), ..has }
}

fn planned(serve: &str, installed: &[Installed], change: impl FnOnce(&mut ServeInput<'_>)) -> Plan {
    let inventory = inventory(serve);
    let names = (1..).map(|number| NodeName(format!("n{number}")));
    let installed: BTreeMap<_, _> = names.zip(installed.iter().cloned()).collect();
    let files = WantedFiles::from([("skep".to_owned(), WantedFile::Sent(Content::new("new")))]);
    let on = inventory.serve.iter().flat_map(|serve| &serve.policy.on);
    let watched = installed.keys().filter(|_| watches(&inventory));
    let mut input = ServeInput {
        inventory: &inventory,
        installed: &installed,
        chosen: installed.keys().cloned().collect(),
        files: on.map(|node| (node.clone(), files.clone())).collect(),
        agents: watched.map(|node| (node.clone(), Content::new("new"))).collect(),
    };
    change(&mut input);
    plan(&input)
}

fn lines(plan: &Plan) -> Vec<String> {
    let line = |step: &Step| match &step.action {
        Action::Serve(ServeAction::Install { files, keys_of, .. }) => {
            format!("{} {files:?} {keys_of}", step.node)
        }
        action => format!("{} {}", step.node, action.describe().title),
    };
    plan.steps().map(|(_, step)| line(step)).collect()
}

fn steps(serve: &str, installed: &[Installed]) -> Vec<String> {
    lines(&planned(serve, installed, |_| ()))
}

#[test]
fn the_first_node_makes_the_keys_and_a_second_run_does_nothing() {
    let steps = |installed: [Installed; 2]| steps("{on: [n1, n2]}", &installed);
    assert_eq!(steps(Default::default()), [r#"n1 ["skep"] n1"#, r#"n2 ["skep"] n1"#]);
    assert_eq!(steps([serving("a"), serving("a")]), [""; 0]);
    assert_eq!(steps([Installed { runs: false, ..serving("a") }, serving("a")]), ["n1 [] n1"]);
}

#[test]
fn what_an_interrupted_run_has_left_is_found() {
    let interrupted = |has| [Installed { is_interrupted: true, ..has }];
    assert_eq!(steps("{on: n1}", &interrupted(serving("a"))), ["n1 [] n1"]);
    assert_eq!(
        steps("", &interrupted(Installed::default())),
        ["n1 remove `skep serve` with its keys and its log"]
    );
}

#[test]
fn the_keys_move_before_their_old_node_loses_them() {
    assert_eq!(
        steps("{on: n1}", &[Installed::default(), serving("a")]),
        [r#"n1 ["skep", "key", "key.pub", "secret"] n2"#, "n2 remove `skep serve` with its keys and its log"]
    );
}

#[test]
fn logins_follow_the_keys_hosts_and_page() {
    let steps = |serve: &str, rights, agent| steps(serve, &[with_login(serving("a"), rights, agent)]);
    let wanted = |titles: &[&str]| titles.iter().map(|title| format!("n1 {title}")).collect::<Vec<_>>();
    let (page, hosts, both) =
        ("{on: n1, page: true}", "{on: n1, hosts: true}", "{on: n1, hosts: true, page: {}}");
    assert_eq!(steps(page, Rights::Read, Some("new")), wanted(&[]));
    assert_eq!(steps(page, Rights::Read, Some("old")), wanted(&[SEND_AGENT]));
    assert_eq!(steps(page, Rights::All, None), wanted(&[READ, SEND_AGENT]));
    assert_eq!(steps(both, Rights::Read, Some("new")), wanted(&[ALL]));
    assert_eq!(steps(hosts, Rights::All, None), wanted(&[]));
    assert_eq!(
        steps(hosts, Rights::All, Some("new")),
        wanted(&["remove the agent that reads this node for `skep serve`"])
    );
    assert_eq!(steps("{on: n1, page: false}", Rights::Read, Some("new")), wanted(&[REVOKE]));
}

#[test]
fn a_login_with_another_key_or_without_its_note_is_written_again() {
    let has = with_login(serving("a"), Rights::All, None);
    let other_key = with_login(serving("b"), Rights::All, None);
    for has in [Installed { has_login_note: false, ..has }, other_key] {
        assert_eq!(steps("{on: n1, hosts: true}", &[has]), [format!("n1 {ALL}")]);
    }
}

#[test]
fn a_login_with_the_deploy_key_gets_its_own_key_together_with_the_manager() {
    let old = Installed { login_key: None, public_key: "a".to_owned(), is_complete: true, ..serving("a") };
    let (serve, old) = ("{on: n1, hosts: true}", [with_login(old, Rights::All, None)]);
    assert_eq!(steps(serve, &old), [&format!("n1 {ALL}"), r#"n1 ["login-key", "login-key.pub"] n1"#]);
    assert_eq!(lines(&planned(serve, &old, |input| input.files.clear())), [""; 0], "it is outside `--limit`");
}

#[test]
fn logins_come_before_a_restart_but_after_the_first_start() {
    let steps = |has| steps("{on: n1, hosts: true}", &[has]);
    assert_eq!(steps(Installed::default()), [r#"n1 ["skep"] n1"#, &format!("n1 {ALL}")]);
    assert_eq!(steps(Installed { runs: false, ..serving("a") }), [&format!("n1 {ALL}"), "n1 [] n1"]);
}

#[test]
fn nodes_that_are_not_chosen_stay_as_they_are() {
    let installed = [serving("a"), Installed::default(), serving("a")];
    let plan = planned("{on: n1, hosts: true}", &installed, |input| input.chosen = ["n2".into()].into());
    assert_eq!(lines(&plan), [format!("n2 {ALL}")]);
}

#[test]
fn a_file_is_removed_or_kept_and_no_plan_shows_its_content() {
    let with = |name: &str, file: WantedFile| {
        planned("{on: n1}", &[serving("a")], |input| {
            input.files.values_mut().for_each(|files| drop(files.insert(name.to_owned(), file.clone())));
        })
    };
    let title = |plan: &Plan| plan.steps().map(|(_, step)| step.action.describe().title).collect::<String>();
    assert_eq!(title(&with("age-key", WantedFile::Absent)), "restart `skep serve` without its age-key");
    let not_here = || WantedFile::NotHere(Fault::new("key.txt", "there is no such file"));
    assert_eq!(with("age-key", not_here()), Plan::default());
    assert_eq!(with("git-crypt-key", not_here()).problems[0].message, "key.txt: there is no such file");
    let plan = with("age-key", WantedFile::Sent(Content::new("barley")));
    assert_eq!(title(&plan), "restart `skep serve` with its new age-key");
    let shown = format!("{plan:?} {}", serde_json::json!(plan));
    assert!(
        !["barley", "98, 97", "98,97", &sum("barley")].iter().any(|part| shown.contains(part)),
        "{shown}"
    );
}

#[test]
fn a_host_that_leaves_the_inventory_loses_the_login() {
    let former = |rights, agent| {
        let mut has = with_login(serving("a"), rights, agent);
        let (name, address) = ("n4".into(), "192.168.2.4".to_owned());
        has.nodes.push(KnownNode { name, address, ..KnownNode::all(&inventory("")).remove(0) });
        has.sums.insert("known_hosts.n4".to_owned(), sum("keys of n4"));
        has
    };
    let (hosts, restart) = ("{on: n1, hosts: true}", "n1 [] n1");
    let by_itself = "n1 take the login of `skep serve` away from n4, which has left the inventory";
    assert_eq!(steps(hosts, &[former(Rights::All, None)]), [by_itself, restart]);
    let plan = planned("{on: n1, page: true}", &[former(Rights::Read, Some("new"))], |_| ());
    assert!(lines(&plan) == [restart] && plan.warnings[0].message.contains("still log in at 192.168.2.4"));

    let other = with_login(Installed::default(), Rights::All, None);
    let it = Installed { host_keys: "keys of n4".to_owned(), ..other.clone() };
    assert_eq!(steps(hosts, &[former(Rights::All, None), it.clone()]), [restart], "it was renamed");
    let answering = [former(Rights::All, None), other.clone(), other, it];
    assert_eq!(steps(hosts, &answering), [&format!("n4 {REVOKE}"), restart]);
}

#[test]
fn the_unit_makes_the_folders_that_the_program_uses() {
    let text = unit_text();
    let folder = |key: &str| text.lines().find_map(|line| line.strip_prefix(key)).unwrap();
    assert_eq!(format!("/var/lib/{}", folder("StateDirectory=")), STATE_FOLDER);
    assert_eq!(format!("/run/{}", folder("RuntimeDirectory=")), RUNTIME_FOLDER);
    assert!(PLACES.iter().all(|(word, _)| !text.contains(word)));
}

#[test]
fn settings_and_steps_of_version_1_are_read() {
    let settings: Settings =
        serde_json::from_str(include_str!("../../../../../tests/fixtures/serve/settings-v1.json")).unwrap();
    assert_eq!((settings.version, settings.policy, settings.watches), (1, policy(), false));
    let steps = r#"[{"install": {"files": ["skep"], "keys_of": "n1", "machine": "x86_64", "programs": null}},
        {"authorize": {"keys_of": "n1"}}]"#;
    let titles = serde_json::from_str::<[ServeAction; 2]>(steps).unwrap().map(|action| action.title());
    assert_eq!(titles, ["restart `skep serve` with its new skep", ALL]);
}
