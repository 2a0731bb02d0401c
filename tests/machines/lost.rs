//! The only manager serves a share, and loses its power while services write to it. Later the share moves to a third node.

use std::fs;
use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Test, confirmed as skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_the_only_manager_is_lost_with_its_share", run)]
}

/// Each writer keeps its file open, so the kernel has unwritten rows when the server goes.
const STACK: &str = r#"
x-writer: &writer
  image: localhost/shell
  entrypoint: [/bin/sh, -c, "trap exit TERM; exec >>/data/$$0; echo start; while sleep 2; do echo row; done"]
  user: "1000:1000"
  networks: [host]
  deploy: {placement: {constraints: [node.labels.skep.node == n3]}}
services:
  bound: {<<: *writer, command: [bound], volumes: ['/mnt/docs:/data']}
  volume: {<<: *writer, command: [volume], volumes: ['docs:/data']}
volumes: {docs: {share: docs}}
networks: {host: {external: true}}
"#;
const IMAGE: &str = "cd /; tar -ch bin/sh bin/sleep $(ldd bin/sh bin/sleep | grep -o '/lib[^ ]*' | sort -u) | docker import - localhost/shell";
const FILES: [&str; 2] = ["/srv/docs/bound", "/srv/docs/volume"];
/// The rows of two intervals.
const MAY_BE_LOST: usize = 60;
const LIMIT: Duration = Duration::from_secs(400);

fn run() {
    let bench = &Bench::up(
        "lost",
        Spec { nodes: 0, machines: vec![Arch::Amd64; 3], engine: true, ..Spec::default() },
    );
    let printed = |command: &str| {
        let run = skep(bench, command).exits(0);
        println!("$ skep {command}\n{}{}", run.stdout, run.stderr);
    };
    set_up(bench);
    let enough = MAY_BE_LOST + 10;
    bench.settles_within(LIMIT, "n1", &format!("head -{enough} {} | wc -l", FILES[0]), &enough.to_string());
    let boot = bench.on("n3", "cat /proc/sys/kernel/random/boot_id");
    let before = rows(bench, "n1");
    bench.lab().stop_node("n1").unwrap();

    skep(bench, "status").exits(5).says("node lost n1`");
    printed("node lost n1");
    goes_on(bench, "n2", &before, MAY_BE_LOST);

    let inventory = fs::read_to_string(bench.inventory_path()).unwrap();
    fs::write(bench.inventory_path(), inventory.replace("server: n2", "server: n3")).unwrap();
    printed("up");
    goes_on(bench, "n3", &rows(bench, "n2"), 0);
    assert_eq!(bench.on("n3", "cat /proc/sys/kernel/random/boot_id"), boot);

    bench.lab().start_node("n1").unwrap();
    bench.succeeds_on("n1", "docker node ls");
    let purge = format!("node rm {} --purge", bench.address("n1"));
    skep(bench, "status").exits(1).prints(&purge);
    printed(&purge);
    assert_eq!(bench.on("n1", "exportfs -s; ls /srv/docs"), "bound\nvolume\n");
    printed("status");
}

fn set_up(bench: &Bench) {
    bench.on("n3", IMAGE);
    fs::write(bench.file("web.yml"), STACK).unwrap();
    fs::write(bench.file("password"), "barley and rye").unwrap();
    let sections = format!(
        "stacks: {{web: {{files: [web.yml]}}}}
backup: {{to: nodes, password: {{file: password}}, volumes: {{shares/docs: {{every: 1m}}}}}}
shares:
  docs:
    server: n1
    path: /srv/docs
    clients: [{}]
    options: [rw, sync, no_subtree_check, all_squash, anonuid=1000, anongid=1000]
    mount: {{at: /mnt/docs}}\n",
        bench.lab().subnet()
    );
    bench.inventory(&[("n1", "manager"), ("n2", "worker"), ("n3", "worker")], &sections);
    skep(bench, "up").exits(0);
}

fn rows(bench: &Bench, server: &str) -> [String; 2] {
    FILES.map(|file| bench.on(server, &format!("cat {file}")))
}

/// Both services write to this server, after the rows that they had `before`.
#[track_caller]
fn goes_on(bench: &Bench, server: &str, before: &[String; 2], may_be_lost: usize) {
    skep(bench, "status").exits(0);
    skep(bench, "plan --exit-code").exits(0);
    for (file, before) in FILES.into_iter().zip(before) {
        let starts = before.matches("start").count();
        bench.settles_within(
            LIMIT,
            server,
            &format!("echo $(($(grep -c start {file}) > {starts})) $(stat -c %u {file})"),
            "1 1000",
        );
        let after = bench.on(server, &format!("cat {file}"));
        let kept = before.lines().zip(after.lines()).take_while(|(old, new)| old == new).count();
        println!("{file} on {server} has {kept} of {} rows", before.lines().count());
        assert!(before.lines().count() - kept <= may_be_lost);
    }
}
