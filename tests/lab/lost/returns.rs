//! A loss after an unfinished day, and the board that comes back.

use std::fs;
use std::time::Duration;

use super::kill_at;
use crate::common::advice::next;
use crate::common::phone::Phone;
use crate::support::{Bench, Test};
use crate::volumes::{PASSWORD, skep, store};

pub(super) fn trials() -> Vec<Test> {
    vec![
        ("a_loss_after_an_unfinished_day_deploys_no_edit", unfinished_day),
        ("the_only_manager_comes_back_while_only_serve_watches", only_serve_watches),
    ]
}

/// Each second, it adds a line with its variable, its bound file and its secret.
const WRITER: &str = r#"image: page, command: [sh, -c, "trap exit TERM; while sleep 1; do echo $$WORD $$(cat /word /run/secrets/word) >>/data/rows; done"],
    secrets: [word]"#;
const QUICK: &str = "deploy: {restart_policy: {delay: 1s}, update_config: {monitor: 1s}}";

/// Writes this word into all files of the stack `web` and of the projects `shed` and `yard`.
fn write_word(bench: &Bench, word: &str) {
    let service =
        format!("{WRITER}, environment: {{WORD: {word}}}, volumes: ['data:/data', './word:/word:ro']");
    let rest = "volumes: {data: }\nsecrets: {word: {file: word}}\n";
    let idle = format!(
        "image: page, command: [sleep, infinity], stop_grace_period: 0s, environment: {{WORD: {word}}}"
    );
    fs::write(bench.file("word"), word).unwrap();
    fs::write(bench.file("placed"), word).unwrap();
    let web = format!("services:\n  db: {{{service}, {QUICK}}}\n  idle: {{{idle}, {QUICK}}}\n{rest}");
    fs::write(bench.file("web.yml"), web).unwrap();
    for name in ["shed", "yard"] {
        let project = format!("services:\n  app: {{{service}, restart: always, ports: ['8080:80']}}\n{rest}");
        fs::write(bench.file(&format!("{name}.yml")), project).unwrap();
    }
}

/// `db` and `shed` have their data on `home`, and `yard` is on n4.
fn set_up(bench: &Bench, roles: &[(&str, &str)], home: &str, more: &str) {
    bench.on(home, "docker volume create web_data; echo first >/var/lib/docker/volumes/web_data/_data/rows");
    write_word(bench, "old");
    fs::write(bench.file("password"), PASSWORD).unwrap();
    let sections = format!(
        "{}stacks: {{web: {{files: [web.yml]}}, shed: {{files: [shed.yml], compose_on: {home}}}, yard: {{files: [yard.yml], compose_on: n4}}}}
files: {{word: {{from: placed, to: /etc/placed}}}}
backup: {{to: nodes, password: {{file: password}}}}
{more}\n",
        store::mirror(bench)
    );
    bench.inventory(roles, &sections);
    shown(bench, "up");
    shown(bench, "volume backup");
}

#[track_caller]
fn shown(bench: &Bench, command: &str) -> String {
    let run = skep(bench, command).exits(0);
    println!("$ skep {command}\n{}{}", run.stdout, run.stderr);
    run.stdout
}

/// Waits until a volume gets rows with this word from its variable, its file and its secret.
#[track_caller]
fn writes(bench: &Bench, node: &str, volume: &str, word: &str) {
    let rows = format!("/var/lib/docker/volumes/{volume}/_data/rows");
    let new_row = format!("had=$(wc -l <{rows}); sleep 2; tail -n +$((had + 1)) {rows} | tail -1");
    bench.settles_to(node, &new_row, &format!("{word} {word}{word}"));
}

fn unfinished_day() {
    let bench = &store::lab("unfinished", 5, None);
    set_up(bench, &[("n1", "manager"), ("n2", "manager"), ("n4", "manager"), ("n5", "worker")], "n2", "");
    write_word(bench, "new");
    shown(bench, "stack deploy web --service idle");
    shown(bench, "stack rollback web idle");
    fs::write(
        bench.file("bad.yml"),
        format!("services: {{app: {{image: page, command: [sh, -c, 'exit 1'], {QUICK}}}}}"),
    )
    .unwrap();
    skep(bench, &format!("stack deploy bad -c {}", bench.file("bad.yml").display())).exits(1);
    bench.on("n1", "docker service update -dq --constraint-add node.labels.skep.node==n1 bad_app");
    shown(bench, "node away n5");
    store::switch_off(bench, "n5");
    let untouched = || {
        let services = bench.on("n1", "docker service inspect -f '{{json .Spec}}' web_db web_idle bad_app");
        (services, bench.on("n4", "docker ps -qf name=yard"), bench.on("n1", "cat /etc/placed"))
    };
    let before = untouched();
    let old_inventory = bench.file("old.yml");
    fs::copy(bench.file("cluster.yml"), &old_inventory).unwrap();

    // n4 has the backups of n2, but `yard` has the port of `shed` there.
    bench.lab().stop_node("n2").unwrap();
    bench.settles("n1", |members| members.iter().any(|member| member.starts_with("n2 Down")));
    let plan = bench
        .skep(&["node", "lost", "n2"])
        .prints("`stacks.shed.compose_on: n1`")
        .prints("run shed as it ran");
    println!("{}", plan.never("WORD").stdout);
    bench
        .skep(&["node", "lost", "n2", "--to", "n4"])
        .prints("shed cannot start on n4: the port 8080/tcp is in use");
    kill_at(bench, "node lost n2", "put the files into");

    // Another computer has only the inventory.
    fs::remove_dir_all(bench.state()).unwrap();
    for command in ["up", "stack deploy shed"] {
        skep(bench, command).exits(6).says("`skep node lost n2`");
    }
    shown(bench, "node lost n2");
    assert_eq!(untouched(), before);
    writes(bench, "n1", "shed_data", "old");
    writes(bench, "n1", "web_data", "old");
    bench.skep(&["status"]).never("has not yet gone");
    let new_inventory = fs::read(bench.file("cluster.yml")).unwrap();
    fs::rename(old_inventory, bench.file("cluster.yml")).unwrap();
    bench.skep(&["status"]).prints("is older than the inventory that the swarm follows");
    fs::write(bench.file("cluster.yml"), new_inventory).unwrap();

    shown(bench, "stack rm bad");
    shown(bench, "up");
    for (node, volume) in [("n1", "shed_data"), ("n1", "web_data"), ("n4", "yard_data")] {
        writes(bench, node, volume, "new");
    }
    comes_back(bench);
}

/// The old machine of n2 writes rows that no backup has, and is added again.
fn comes_back(bench: &Bench) {
    bench.lab().start_node("n2").unwrap();
    bench.awake(&["n2"]);
    writes(bench, "n2", "shed_data", "old");
    shown(bench, &format!("node add root@{} --name n2", bench.address("n2")));
    assert_eq!(bench.on("n2", "docker ps -aqf name=shed"), "");
    let labels = bench.on("n1", "docker node inspect -f '{{.Spec.Labels}}' $(docker node ls -q)");
    assert_eq!(labels.matches("skep.project.shed").count(), 1, "{labels}");
    skep(bench, "plan --exit-code").exits(0);
    assert_eq!(shown(bench, "status").matches("shed_app").count(), 1);

    let sweep = skep(bench, "volume rm --old").exits(5).says("skep cannot read n5");
    sweep.says("shed_data stays on n2: it has writes that no backup has");
    bench.on("n2", "docker volume inspect shed_data");
    skep(bench, "volume rm shed_data --limit n2").exits(0).prints("with writes that no backup has");
    assert_eq!(bench.try_on("n2", "docker volume inspect shed_data"), None);
    bench.skep(&["runs"]).prints("volume rm");
}

fn only_serve_watches() {
    let bench = &store::lab("returns", 4, None);
    let phone = Phone::listen(bench);
    let serve = format!(
        "serve: {{on: n1, every: 1m, images: {{web: tell}}}}\nnotify: ntfy+http://{}/topic",
        phone.address
    );
    set_up(bench, &[("n1", "manager"), ("n2", "worker"), ("n4", "worker")], "n1", &serve);

    let plan = shown(bench, "node away n4");
    assert!(plan.contains("stop the project yard") && plan.contains("until `skep node activate`"));
    assert_eq!(bench.on("n4", "docker ps -q"), "");
    bench.on("n2", "grep n2+n1 /var/lib/skep/backup/stand-in");
    skep(bench, "node away n4").exits(0).prints("Nothing to do");
    skep(bench, "plan --exit-code").exits(0);
    shown(bench, "status");
    store::switch_off(bench, "n4");

    bench.lab().stop_node("n1").unwrap();
    let status = bench.skep(&["status"]);
    let printed = format!("{}{}", status.stdout, status.stderr);
    assert!(next(&printed).iter().any(|command| command.ends_with("node lost n1")), "{printed}");
    skep(bench, "node lost n1").exits(6).prints("n4 is away");
    bench.lab().start_node("n4").unwrap();
    bench.awake(&["n4"]);
    write_word(bench, "new");
    assert!(shown(bench, "node lost n1").contains("deploy web from your files"));
    bench.on("n2", "docker node ls -qf node.label=skep.away | grep .");
    writes(bench, "n2", "web_data", "new");
    writes(bench, "n2", "shed_data", "old");
    shown(bench, "node activate n4");
    writes(bench, "n4", "yard_data", "old");

    bench.lab().start_node("n1").unwrap();
    phone.gets("the old machine of n1 is on again");
    let waits = "grep -qs 'the other nodes have left this swarm' /var/lib/skep-serve/journal.jsonl ||
        journalctl -u skep-serve | grep -q 'the other nodes have left this swarm'; echo $?";
    bench.settles_within(Duration::from_secs(180), "n1", waits, "0");
}
