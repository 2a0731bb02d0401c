//! The kernel makes a machine's root read-only while SQLite writes to it. The command of the status gets each confirmed row out.

use std::fs;
use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Test, confirmed as skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("on_machines_sqlite_leaves_a_worker_whose_root_is_read_only", || run("worker")),
        ("on_machines_sqlite_leaves_a_manager_whose_root_is_read_only", || run("manager")),
    ]
}

/// A row is confirmed once its number is in a file in the node's memory.
const STACK: &str = r#"
services:
  db:
    image: localhost/sqlite
    entrypoint: [/bin/sh, -c]
    command: ["trap exit TERM; while sleep 0.5; do n=$$(sqlite3 /data/db 'insert into log values (null, random()) returning *') && echo $$n >>/confirmed/rows; done"]
    volumes: ["db:/data", "/run/lock:/confirmed"]
    networks: [host]
volumes: {db: }
networks: {host: {external: true}}
"#;
const SQLITE: &str = "sqlite3 -cmd '.timeout 20000' /var/lib/docker/volumes/web_db/_data/db";
const IMAGE: &str = "cd /; all='bin/sh bin/sleep bin/sqlite3'
    tar -ch $all $(ldd $all | grep -o '/lib[^ ]*' | sort -u) | docker import - localhost/sqlite";

/// n3 is the machine.
fn run(role: &str) {
    let packages = &["sqlite3", "restic"];
    let bench = &Bench::up(
        "card",
        Spec { nodes: 2, machines: vec![Arch::Amd64], engine: true, packages, ..Spec::default() },
    );
    bench.on("n3", "command -v sqlite3 || { apt-get update -q && apt-get install -qy sqlite3; }");
    ["n1", "n2", "n3"].iter().for_each(|node| drop(bench.on(node, IMAGE)));
    bench.on(
        "n3",
        &format!("docker volume create web_db; {SQLITE} 'create table log (n integer primary key, word)'"),
    );
    fs::write(bench.file("web.yml"), STACK).unwrap();
    fs::write(bench.file("password"), "barley and rye").unwrap();
    let sections = "stacks: {web: {files: [web.yml]}}\nbackup: {to: nodes, password: {file: password}}\n";
    bench.inventory(&[("n1", "manager"), ("n2", role), ("n3", role)], sections);
    skep(bench, "up").exits(0);
    bench.settles_within(Duration::from_secs(120), "n3", "head -10 /run/lock/rows | wc -l", "10");

    // Without its agent, the node is like one that an older skep has set up.
    bench.on(
        "n3",
        "rm /var/lib/skep/agent-*; echo u >/proc/sysrq-trigger; while touch /etc/probe; do sleep 1; done",
    );
    // A manager cannot store this, so its engine ends.
    bench.succeeds_on("n1", "docker node update --label-add news=1 n1");
    let status = skep(bench, "status").exits(1).prints("the system disk / of n3 is read-only").stdout;
    let command = status.split('`').find_map(|code| code.strip_prefix("skep volume move ")).expect(&status);
    skep(bench, &format!("volume move {command}")).exits(0);

    let new = command.rsplit(' ').next().unwrap();
    let confirmed = bench.on("n3", "cat /run/lock/rows");
    bench.succeeds_on(new, "test -s /run/lock/rows");
    let rows = bench.on(new, &format!("{SQLITE} 'pragma integrity_check; select * from log'"));
    assert!(rows.starts_with(&format!("ok\n{confirmed}")), "{rows} lacks some of {confirmed}");
    assert_eq!(bench.on("n3", "pgrep -fc 'trap [e]xit'; true"), "0\n");
    println!("{status}{} confirmed rows have arrived on {new}", confirmed.lines().count());
}
