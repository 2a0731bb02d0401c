//! New machines and restored swarms start no service before it has its data and its newest files.

use std::fs;

use super::skep;
use super::store::{self, flash_again, in_task, shows, switch_off};
use crate::support::Bench;

const WEB: &str = "{web: {files: [web.yml]}}";

/// Each task notes its version and its page when it starts. `web` has several tasks, so it gets rolling updates.
fn write_stack(bench: &Bench, version: &str) {
    let stack = format!(
        r#"
x-noted: &noted
  <<: *store
  command: [sh, -c, "trap exit TERM; echo {version} $$(cat /data/page) >>/log/starts; sleep infinity & wait"]
services:
  db: {{<<: *noted, volumes: [db:/data, /var/log:/log]}}
  web: {{<<: *noted, volumes: [/var/log:/log], deploy: {{replicas: 2, update_config: {{monitor: 1s}}}}}}
volumes: {{db: }}
"#
    );
    store::write(bench, "web.yml", &stack);
}

/// A swarm whose database is on `home`, and has a backup.
fn set_up(bench: &Bench, nodes: &[&str], home: &str) {
    write_stack(bench, "old");
    bench.on(home, "docker volume create web_db; echo rows >/var/lib/docker/volumes/web_db/_data/page");
    store::inventory(bench, nodes, WEB, "");
    skep(bench, "up").exits(0);
    shows(bench, home, "web_db", "rows");
    skep(bench, "volume backup").exits(0);
}

/// Returns the command that restores the swarm, without a file.
fn back_up_swarm(bench: &Bench) -> String {
    let key = bench.lab().key().display().to_string();
    skep(bench, &format!("swarm backup -r {key}.pub -o {}", bench.file("swarm.age").display())).exits(0);
    format!("swarm restore --identity {key}")
}

fn lose(bench: &Bench, nodes: &[&str]) {
    for node in nodes {
        bench.lab().stop_node(node).expect("the node is lost");
    }
    fs::remove_dir_all(bench.state()).expect("the journals are lost");
}

fn starts(bench: &Bench, node: &str) -> String {
    bench.on(node, "sort -u /var/log/starts 2>/dev/null; true")
}

pub(super) fn late_node() {
    let bench = &store::lab("late-node", 3, None);
    set_up(bench, &["n1", "n2"], "n1");
    let restore = back_up_swarm(bench);
    skep(bench, "volume move web_db n2").exits(0);
    skep(bench, "volume backup web_db --limit n1").exits(6).prints("is on n2, which `--limit` leaves out");
    bench.on("n2", &in_task("web_db", "echo moved >/data/page"));
    skep(bench, "volume backup").exits(0);
    write_stack(bench, "new");

    lose(bench, &["n1", "n2"]);
    flash_again(bench, "n1");
    let restored = skep(bench, &restore);
    bench.settles_to("n1", "docker ps -q -f name=web_web | wc -l", "2");
    assert_eq!(starts(bench, "n1"), "new\n", "{}{}", restored.stdout, restored.stderr);
    assert_eq!(bench.on("n1", "docker volume ls -q"), "");
    restored.exits(1).prints("web_db: it waits for");

    flash_again(bench, "n2");
    skep(bench, "up").exits(0);
    shows(bench, "n2", "web_db", "moved");
    assert_eq!(starts(bench, "n2"), "new moved\n");
    skep(bench, "status").exits(0);
}

pub(super) fn other_name() {
    let bench = &store::lab("other-name", 3, None);
    set_up(bench, &["n1", "n2"], "n1");
    // The nodes and the swarm itself are in a snapshot then, and not in the log.
    bench.on(
        "n1",
        "docker swarm update --snapshot-interval 10
         for number in $(seq 15); do echo word | docker secret create word$number -; done
         ls /var/lib/docker/swarm/raft/snap-v3-encrypted/*.snap",
    );
    let restore = back_up_swarm(bench);
    lose(bench, &["n1", "n2"]);
    flash_again(bench, "n1");
    flash_again(bench, "n2");
    let right = fs::read_to_string(bench.inventory_path()).expect("the inventory");
    fs::write(bench.inventory_path(), right.replace("  n1: ", "  first: "))
        .expect("the inventory is written");

    let from_file = format!("{restore} {}", bench.file("swarm.age").display());
    skep(bench, &from_file).exits(2).says("`--node first`");
    skep(bench, &format!("{restore} --node n9")).exits(2).says("`--node` names n9");
    bench.on("n1", "test ! -e /etc/skep");
    // Only a node with the password can read the name in the stored backup.
    skep(bench, &restore).exits(2).says("`--node first`");

    // The stack cannot be deployed, so nothing starts.
    fs::write(bench.inventory_path(), right).expect("the inventory is written");
    write_stack(bench, "new");
    let stack = fs::read_to_string(bench.file("web.yml")).expect("the stack");
    let broken =
        stack.replace("services:\n", "networks: {default: {external: true, name: gone}}\nservices:\n");
    fs::write(bench.file("web.yml"), broken).expect("the stack is written");
    let unfinished = skep(bench, &restore).exits(1).says("the restore of the swarm is not finished");
    unfinished.never("had the availability").never("stays down").never("the old machine");
    skep(bench, "status").prints("the restore of the swarm is not finished");
    skep(bench, "node activate n1").exits(6).prints("run `skep up`");
    assert_eq!(bench.on("n1", "docker node ls --format '{{.Availability}}' | xargs"), "Pause Pause\n");
    assert_eq!(starts(bench, "n1") + &starts(bench, "n2"), "");

    write_stack(bench, "new");
    skep(bench, "up").exits(0);
    shows(bench, "n1", "web_db", "rows");
    assert!(!(starts(bench, "n1") + &starts(bench, "n2")).contains("old"));
    skep(bench, "status").exits(0).never("not finished");
}

pub(super) fn former_member() {
    let bench = &store::lab("former-member", 4, None);
    set_up(bench, &["n1", "n2", "n4"], "n2");
    skep(bench, "node rm n4").exits(0);
    switch_off(bench, "n2");
    skep(bench, &format!("node replace n2 root@{}", bench.address("n4"))).exits(0);
    shows(bench, "n4", "web_db", "rows");
}
