//! The life of a house with backups, on the newest engine and restic: nights, mistakes, and the loss of all machines.

use std::fs;

use super::store::{self, RESTIC, flash_again, in_task, shows};
use super::{NAS, PASSWORD, listed, skep, to_nas};
use crate::common::advice::follow;
use crate::support::Bench;

/// `notes` follows its volume by its file. skep pins `wiki` to a node. A task that finds no page notes that.
const STACK: &str = r#"
x-page: &page
  image: page
  command: [sh, -c, "trap exit TERM; [ -s /data/page ] || echo empty >>/tmp/log/starts; sleep infinity & wait"]
services:
  notes:
    <<: *page
    volumes: [notes:/data, dumps:/dumps, cache:/cache, /var/log:/tmp/log]
    deploy: {placement: {constraints: [node.labels.skep.volume.web_notes == here]}, restart_policy: {delay: 1s}, endpoint_mode: dnsrr}
  wiki:
    <<: *page
    volumes: [wiki:/data, /var/log:/tmp/log]
    depends_on: {notes: {condition: service_healthy}}   # so it gets the other node
    deploy: {restart_policy: {delay: 1s}}
volumes: {notes: , dumps: , cache: , wiki: }
"#;
const RULES: &str = "  keep: {daily: 1, weekly: 0, monthly: 0}\n  volumes:\n    web_cache: cache\n    web_dumps: {before: cat /data/page >/dumps/all}\n";

pub(super) fn run() {
    let bench = store::lab("house", 5, None);
    set_up(&bench);
    nights(&bench);
    wrong_settings(&bench);
    mistakes(&bench);
    a_move_that_fails(&bench);
    all_machines_are_lost(&bench);
    a_machine_is_replaced(&bench);
    all_machines_are_lost_without_a_backup_of_the_swarm(&bench);
}

/// The inventory, with these lab nodes as the worker n1 and the manager n2.
fn write_inventory(bench: &Bench, [worker, manager]: [&str; 2]) {
    let mirror = store::mirror(bench);
    let rest = format!("{mirror}stacks: {{web: {{files: [web.yml]}}}}\n{}", to_nas(bench, RULES));
    bench.inventory(&[(worker, "worker"), (manager, "manager")], &rest);
    let text = fs::read_to_string(bench.inventory_path()).expect("the inventory");
    let text = text.replace(&format!("  {manager}: "), "  n2: ").replace(&format!("  {worker}: "), "  n1: ");
    fs::write(bench.inventory_path(), text).expect("the inventory is written");
}

fn set_up(bench: &Bench) {
    bench.on(NAS, "mkdir /srv/backup; mount -t tmpfs -o size=200M nas /srv/backup");
    // The manager has the data of an earlier life, so the first deployment must label it.
    bench
        .on("n2", "docker volume create web_notes; echo first >/var/lib/docker/volumes/web_notes/_data/page");
    fs::write(bench.file("web.yml"), STACK).expect("the stack is written");
    write_inventory(bench, ["n1", "n2"]);
    skep(bench, "up").exits(0).prints("daily at 03:00").prints("n2 as the node of the volume web_notes");
    shows(bench, "n2", "web_notes", "first");
    shows(bench, "n1", "web_wiki", "cat: /data/page: No such file or directory");
    bench.on("n1", &format!("{}; rm /var/log/starts", in_task("web_wiki", "echo wiki >/data/page")));
    skep(bench, "plan --exit-code").exits(0);
    assert_eq!(bench.on("n2", "systemctl is-active skep-backup.timer").trim(), "active");
    let time =
        "systemd-analyze calendar \"$(sed -n s/^OnCalendar=//p /etc/systemd/system/skep-backup.timer)\"";
    assert!(bench.on("n2", time).contains("Normalized form: *-*-* 03:00:00"));
}

/// The timer's unit works without the controller, and plain restic reads what it has written.
fn nights(bench: &Bench) {
    // A backup from another folder and of another image gets too old like all others.
    let old = "backup --host n1 --time '2026-01-02 03:00:00' --tag volume=web_wiki,image=old /etc/hostname";
    bench.on("n1", &format!("{RESTIC} n1 {old}"));
    assert_eq!(bench.on("n1", &format!("{RESTIC} n1 snapshots | grep -c image=old")).trim(), "1");
    for node in ["n1", "n2"] {
        bench.on(node, "systemctl start $(systemctl show -P Unit skep-backup.timer)");
    }
    let journal = bench.on("n2", "journalctl -o cat -u 'skep-backup@*'");
    assert!(
        journal.contains("for a test: its 1 files are whole") && !journal.contains(PASSWORD),
        "{journal}"
    );
    let backups =
        listed(bench).into_iter().map(|row| format!("{} {}", row["volume"], row["backup"]["files"]));
    let wanted = [r#""web_wiki" 1"#, r#""web_cache" null"#, r#""web_dumps" 1"#, r#""web_notes" 1"#];
    assert_eq!(backups.collect::<Vec<_>>(), wanted);
    assert_eq!(skep(bench, "volume ls web_wiki --json").exits(0).events().len(), 1);
    assert_eq!(
        bench.on("n1", &format!("{RESTIC} n2 dump --tag volume=web_dumps latest _data/all")),
        "first\n"
    );
    assert_eq!(bench.on("n1", &format!("{RESTIC} n2 snapshots --json --tag unfinished")).trim(), "[]");
    skep(bench, "node drain n2 --json").prints("web_notes (backup ").prints("skep volume move web_cache n1");
    skep(bench, "node activate n2").exits(0);
    shows(bench, "n2", "web_notes", "first");
}

/// Settings that cannot open the repository are refused, and the old ones stay.
fn wrong_settings(bench: &Bench) {
    let right = fs::read_to_string(bench.inventory_path()).expect("the inventory");
    fs::write(bench.file("backup.password"), "another").expect("the password is written");
    skep(bench, "up --limit n1").exits(1).says("wrong password");
    let unmounted = "backup: {to: /mnt/nas/backup, password: {file: backup.password}}\n";
    let hosts = right.split("backup:\n").next().expect("the rest of the inventory");
    fs::write(bench.inventory_path(), format!("{hosts}{unmounted}")).expect("the inventory is written");
    skep(bench, "up --limit n1").exits(1).says("nothing is mounted there");
    assert_eq!(bench.on("n1", "ls -d /mnt/nas /run/skep-backup-new 2>/dev/null; true"), "");
    write_inventory(bench, ["n1", "n2"]);
    // A computer without the password can still plan.
    fs::remove_file(bench.file("backup.password")).expect("the password is removed");
    skep(bench, "plan --exit-code").exits(0);
    write_inventory(bench, ["n1", "n2"]);
}

fn mistakes(bench: &Bench) {
    // Half a dump is not a backup.
    let page = "/var/lib/docker/volumes/web_notes/_data/page";
    bench.on("n2", &format!("mv {page} /root"));
    skep(bench, "volume backup web_dumps")
        .exits(1)
        .says("its `before` command: exit code 1: cat: /data/page");
    bench.on("n2", &format!("mv /root/page {page}"));
    // An emptied volume must not become the newest backup.
    bench.on("n1", "rm /var/lib/docker/volumes/web_wiki/_data/page");
    skep(bench, "volume backup web_wiki").exits(1).says("it had files, and is empty now");
    skep(bench, "audit --no-ports --json").prints("the backup of web_wiki on n1 has failed");
    skep(bench, "volume restore wiki").exits(6).prints("did you mean `web_wiki`?");
    skep(bench, "volume restore web_wiki --from 2020-01-01").exits(6).prints("n1 has no such backup");
    follow(bench, &["volume", "backup", "web_wiki", "--wait=0"], "it had files, and is empty now").exits(0);
    shows(bench, "n1", "web_wiki", "wiki");
    // The constraint that the restore has added stays, although the file does not have it.
    skep(bench, "stack diff web --exit-code").exits(0);
    bench.on(
        "n2",
        "docker service update --detach --constraint-rm 'node.labels.skep.volume.web_wiki == here' web_wiki
                    docker node update --label-rm skep.volume.web_wiki n1",
    );
}

/// The NAS is full when the stopped service's last changes are copied. The service runs on its old node again.
fn a_move_that_fails(bench: &Bench) {
    let last_words =
        "trap 'cat /dev/urandom >/cache/last & sleep 1; kill $!; exit' TERM; sleep infinity & wait";
    fs::write(
        bench.file("last.yml"),
        STACK.replace("trap exit TERM;", &format!("{};", last_words.replace('$', "$$"))),
    )
    .expect("the stack is written");
    skep(bench, &format!("stack deploy web --service notes -c {}", bench.file("last.yml").display()))
        .exits(0);
    bench.on(NAS, "mount -o remount,size=2M /srv/backup");
    skep(bench, "volume move web_notes n1").exits(1).says("have room");
    shows(bench, "n2", "web_notes", "first");
    bench.on(NAS, "mount -o remount,size=200M /srv/backup");
    skep(bench, "stack deploy web --service notes").exits(0);
    bench.on(
        "n2",
        &format!(
            "rm /var/lib/docker/volumes/web_cache/_data/last; {}",
            in_task("web_notes", "echo second >/data/page")
        ),
    );
}

/// The drill of docs/bad-day.md.
fn all_machines_are_lost(bench: &Bench) {
    let key = bench.lab().key().display().to_string();
    skep(bench, "volume backup").exits(0);
    skep(bench, &format!("swarm backup -r {key}.pub -o {}", bench.file("lost.age").display())).exits(0);
    for node in ["n1", "n2"] {
        bench.lab().stop_node(node).expect("the node is lost");
    }
    fs::remove_file(bench.file("lost.age")).expect("the file is lost");
    fs::remove_dir_all(bench.state()).expect("the journals are lost");

    bench.on(
        "n5",
        &format!(
            "ip address add {}/24 dev $(ls /sys/class/net | grep -m1 -e ^host -e ^eth)",
            bench.address("n2")
        ),
    );
    write_inventory(bench, ["n4", "n5"]);
    skep(bench, &format!("swarm restore --identity {key}")).exits(0);
    skep(bench, "volume restore --all").exits(0).says("no volume is lost");
    shows(bench, "n4", "web_wiki", "wiki");
    shows(bench, "n5", "web_notes", "second");
    assert_none_started_empty(bench, &["n4", "n5"]);
    skep(bench, "status").exits(0).never("backup of");
}

fn a_machine_is_replaced(bench: &Bench) {
    bench.on("n4", &in_task("web_wiki", "echo third >/data/page"));
    skep(bench, "volume backup web_wiki").exits(0);
    bench.lab().stop_node("n4").expect("the node is lost");
    flash_again(bench, "n1");
    bench.settles("n5", |members| members.iter().any(|member| member == "n4 Down"));
    skep(bench, "volume ls").exits(5).prints("its node does not answer");
    let replace = format!("node replace n1 root@{}", bench.address("n1"));
    skep(bench, &replace).exits(0).prints("these volumes stay on the old machine of n1: web_wiki (backup ");
    shows(bench, "n1", "web_wiki", "third");
    assert_none_started_empty(bench, &["n1", "n5"]);
}

/// The shorter drill: a new swarm from nothing but the inventory, the target and the password.
fn all_machines_are_lost_without_a_backup_of_the_swarm(bench: &Bench) {
    for node in ["n1", "n5"] {
        bench.lab().stop_node(node).expect("the node is lost");
    }
    fs::remove_dir_all(bench.state()).expect("the journals are lost");
    ["n1", "n2"].iter().for_each(|node| flash_again(bench, node));
    write_inventory(bench, ["n1", "n2"]);
    skep(bench, "up").exits(0);
    shows(bench, "n1", "web_wiki", "third");
    shows(bench, "n2", "web_notes", "second");
    assert_none_started_empty(bench, &["n1", "n2"]);
}

fn assert_none_started_empty(bench: &Bench, nodes: &[&str]) {
    for node in nodes {
        assert_eq!(bench.on(node, "cat /var/log/starts 2>/dev/null; true"), "", "on {node}");
    }
}
