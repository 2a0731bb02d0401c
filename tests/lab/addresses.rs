//! Nodes get new addresses, and `skep up` gives them to the swarm.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;

use crate::support::{Bench, Run, Test, at_once as skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("one_of_three_managers_and_a_worker_get_new_addresses", some),
        ("all_nodes_get_new_addresses_and_the_run_is_killed", all),
        ("all_nodes_get_new_addresses_and_a_manager_a_new_card", one_is_blank),
        ("the_only_manager_of_a_locked_swarm_gets_a_new_address", only),
        ("serve_has_a_floating_address_in_a_second_network", second_network),
    ]
}

const FOUR: [(&str, &str); 4] = [("n1", "manager"), ("n2", "manager"), ("n3", "manager"), ("n4", "worker")];
const TWO: [(&str, &str); 2] = [("n1", "manager"), ("n2", "worker")];

/// Each task answers with the name of its node.
const STACK: &str = r#"
x-task: &task {image: localhost/app, stop_grace_period: 0s}
volumes: {rows: {}}
configs: {app: {file: ./app.py}}
secrets: {word: {file: ./word}}
services:
  app:
    <<: *task
    command: [python3, /app.py]
    configs: [{source: app, target: /app.py}]
    secrets: [word]
    volumes: [/usr:/usr:ro]
    environment: {NODE: "{{.Node.Hostname}}"}
    ports: [{published: 8080, target: 80, mode: host}]
    deploy: {mode: global, endpoint_mode: dnsrr, restart_policy: {delay: 1s}, update_config: {monitor: 1s}}
  db:
    <<: *task
    command: [sleep, infinity]
    volumes: [/usr:/usr:ro, rows:/rows]
    deploy:
      {endpoint_mode: dnsrr, placement: {constraints: [node.labels.room==cellar]}, restart_policy: {delay: 1s}, update_config: {monitor: 1s}}
"#;

/// Asks all tasks through the overlay network.
const ASK: &str = r#"docker exec $(docker ps -qf name=web_app) python3 -c '
import socket
for ip in socket.gethostbyname_ex("tasks.app")[2]:
    task = socket.create_connection((ip, 80), 2); task.send(b"\n"); print(task.recv(9).decode())' 2>/dev/null | sort | xargs"#;

/// A swarm with the stack, a firewall and a floating address. `db` is the node with the volume.
fn home(test: &str, nodes: &[(&str, &str)], db: &str, more: impl Fn(&Bench) -> String) -> Bench {
    let bench = Bench::with_registry(test, nodes.len(), None);
    for (node, _) in nodes {
        bench.on(node, "cd / && tar -c bin lib $(ls -d lib64) | docker import - localhost/app");
    }
    for (name, text) in [("web.yml", STACK), ("app.py", include_str!("edge/app.py")), ("word", "sesame")] {
        fs::write(bench.file(name), text).unwrap();
    }
    bench.inventory(nodes, "firewall: true\n");
    skep(&bench, "up").exits(0);
    bench.on("n1", &format!("docker node update --label-add room=cellar {db}"));
    let floating = format!("floating: {{web: {{address: {}, port: 8080}}}}", bench.ip(50));
    bench.inventory(
        nodes,
        &format!("firewall: true\nstacks: {{web: {{files: [web.yml]}}}}\n{floating}\n{}", more(&bench)),
    );
    skep(&bench, "up").exits(0);
    bench.on(db, "echo row >/var/lib/docker/volumes/web_rows/_data/rows");
    bench
}

/// The nodes lose their power, and boot with these addresses. The user writes them to the inventory.
fn readdress(bench: &Bench, new: &[(&str, u8)]) {
    let files = [bench.inventory_path(), bench.lab().known_hosts()];
    let mut texts = files.each_ref().map(|file| fs::read_to_string(file).unwrap());
    for (node, number) in new {
        let (old, new) = (bench.address(node), bench.ip(*number));
        bench.on(node, &format!("sed -i 's|{old}/|{new}/|' /etc/network/interfaces; sync"));
        texts = texts.map(|text| {
            text.replace(&format!("{old},"), &format!("@{node},"))
                .replace(&format!("{old} "), &format!("@{node} "))
        });
    }
    for (node, number) in new {
        texts = texts.map(|text| text.replace(&format!("@{node}"), &bench.ip(*number)));
    }
    files.iter().zip(texts).for_each(|(file, text)| fs::write(file, text).unwrap());
    power_cut(bench, &Vec::from_iter(new.iter().map(|(node, _)| *node)));
}

pub(crate) fn power_cut(bench: &Bench, nodes: &[&str]) {
    for node in nodes {
        bench.on(node, "touch /run/before; (sleep 2; systemctl reboot -ff) >/dev/null 2>&1 &");
    }
    for node in nodes {
        bench.succeeds_on(
            node,
            "test ! -e /run/before && systemctl is-active docker && systemctl is-active ssh",
        );
    }
}

/// The first error or warning is about the address.
#[track_caller]
fn names_first(run: Run, node: &str) {
    let first = run.stdout.lines().find(|line| line.starts_with("error") || line.starts_with("warning"));
    assert!(first.is_some_and(|line| line.contains(&format!("{node} has the address"))), "{}", run.stdout);
    run.never("swarm leave").never("choosing a leader").never("swarm recover");
}

#[track_caller]
fn all_works(bench: &Bench, nodes: &[(&str, &str)], db: &str, old: &[&str]) {
    let names = Vec::from_iter(nodes.iter().map(|(name, _)| *name));
    for node in &names {
        bench.settles_to(node, ASK, &names.join(" "));
        assert_eq!(
            bench.on(node, "docker exec $(docker ps -qf name=web_app) cat /run/secrets/word"),
            "sesame"
        );
        let known = bench.on(node, "cat /var/lib/docker/swarm/*.json; nft list table inet skep; docker info");
        for old in old.iter().map(|node| bench.address(node)) {
            assert!(
                !known.split([' ', '"', ':', '\n']).any(|word| word == old),
                "{node} knows {old}:\n{known}"
            );
        }
    }
    bench.settles_to(db, "docker ps -qf name=web_db | xargs -rI. docker exec . cat /rows/rows", "row");
    bench.on("n1", &format!("bash -c 'echo >/dev/tcp/{}/8080'", bench.ip(50)));
    skep(bench, "up").exits(0).prints("Nothing to do");
    skep(bench, "status").exits(0).prints("room=cellar");
}

fn some() {
    let bench = &home("some-move", &FOUR, "n3", |_| String::new());
    readdress(bench, &[("n3", 113), ("n4", 114)]);
    names_first(skep(bench, "status").exits(1), "n3");
    let plan = skep(bench, "plan").never("swarm leave").never("choosing a leader").never("swarm recover");
    names_first(plan.never("cannot look up the image"), "n3");
    skep(bench, "audit --no-ports").prints("errors\n  n3           has the address").never("swarm leave");
    skep(bench, "up").exits(0).never("error:").never("its record is gone");
    skep(bench, "undo last").exits(6).prints("has written addresses");
    all_works(bench, &FOUR, "n3", &["n3", "n4"]);
}

/// n1 gets the old address of n2. The logs have snapshots.
fn all() {
    let bench = &home("all-move", &FOUR, "n4", |_| String::new());
    bench.on("n1", "docker swarm update --snapshot-interval 10 && for i in $(seq 12); do docker node update --label-add i=$i n1; done");
    bench.on("n3", "ls /var/lib/docker/swarm/raft/snap-v3-encrypted/*.snap");
    let members = "docker node ls --format '{{.ID}}' | sort";
    let before = bench.on("n1", members);
    readdress(bench, &[("n1", 12), ("n2", 112), ("n3", 113), ("n4", 114)]);
    names_first(skep(bench, "status").exits(1), "n1");
    skep(bench, "swarm recover").exits(6).prints("run `skep up`");

    let inventory = fs::read_to_string(bench.inventory_path()).unwrap();
    let without_n3 = inventory.replace(&bench.ip(113), &bench.address("n3"));
    let plan = bench.skep_elsewhere(&without_n3, &["plan", "--wait=0", "--connect-timeout=2"]);
    plan.prints(&format!("the manager that had {}", bench.address("n3"))).never("those of the managers");

    let mut run = bench.start(&["up", "--yes", "--json"]);
    let mut events = BufReader::new(run.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(events.any(|event| event.contains("starting docker")), "no engine was restarted");
    run.kill().and_then(|()| run.wait()).unwrap();
    power_cut(bench, &["n1"]);
    bench.skep(&["up", "--yes"]).exits(0);
    assert_eq!(bench.on("n1", members), before);
    all_works(bench, &FOUR, "n4", &["n1", "n3", "n4"]);

    // Each two managers have a quorum after their restart.
    for (off, on) in [("n1", "n2"), ("n2", "n3"), ("n3", "n1")] {
        bench.on(off, "systemctl stop docker docker.socket");
        bench.settles_to(on, "docker node update --label-add i=0 n1 2>/dev/null; true", "n1");
        bench.on(off, "systemctl start docker");
        bench.settles(on, |members| {
            members.iter().all(|it| it.contains("Ready") && !it.contains("Unreachable"))
        });
    }
}

/// Nothing tells that n3 was the missing manager.
fn one_is_blank() {
    let bench = &home("blank-moves", &FOUR, "n4", |_| String::new());
    bench.on("n3", "systemctl stop docker docker.socket; rm -r /var/lib/docker/swarm");
    readdress(bench, &[("n1", 111), ("n2", 112), ("n3", 113), ("n4", 114)]);
    skep(bench, "up").exits(1).prints("`skep swarm recover` continues without it").never("switch it on");
    skep(bench, "swarm recover").exits(0);
    all_works(bench, &FOUR, "n4", &["n1", "n2", "n3", "n4"]);
}

/// With `serve`, and backups on the worker.
fn only() {
    let bench = &home("only-moves", &TWO, "n1", |bench| {
        fs::write(bench.file("password"), "correct horse").unwrap();
        bench.on("n2", "mkdir /srv/backup");
        let (key, nas) = (bench.lab().key(), bench.address("n2"));
        let backup = format!(
            "{{to: sftp:root@{nas}:/srv/backup, password: {{file: password}}, credentials: {}}}",
            key.display()
        );
        format!("serve: {{on: n1, page: true}}\nbackup: {backup}\n")
    });
    let [file, identity] =
        [bench.file("swarm.age"), bench.lab().key()].map(|path| path.display().to_string());
    skep(bench, &format!("swarm backup -o {file} -r {identity}.pub")).exits(0);
    let key = skep(bench, "swarm lock").exits(0).stdout;
    readdress(bench, &[("n1", 111)]);
    names_first(skep(bench, "status").exits(1), "n1");
    let mut up = bench.command(&["up", "--yes"]);
    let mut up = up.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    up.stdin.take().unwrap().write_all(key.as_bytes()).unwrap();
    Run::of(&up.wait_with_output().unwrap()).exits(0).never("SWMKEY");
    bench.on(
        "n1",
        "grep -q ENCRYPTED /var/lib/docker/swarm/certificates/swarm-node.key && ! ls /run/skep-swarm*",
    );
    all_works(bench, &TWO, "n1", &["n1"]);
    skep(bench, "volume backup").exits(0);
    assert!(bench.on("n1", "cat /etc/skep/serve/nodes.json").contains(&bench.ip(111)));

    // The backup is from before the move.
    bench.on("n1", "docker swarm leave --force");
    skep(bench, &format!("swarm restore {file} --identity {identity}")).exits(0);
    all_works(bench, &TWO, "n1", &["n1"]);

    // A worker that joins later must not be sent to the old address.
    skep(bench, "swarm leave n2").exits(0);
    skep(bench, "up").exits(0);
    all_works(bench, &TWO, "n1", &["n1"]);
}

fn second_network() {
    let bench = &Bench::with_registry("second-network", 3, None);
    for number in 1..=3 {
        let link = "ip link add second link host0 type macvlan mode bridge; ip link set second up";
        bench.on(&format!("n{number}"), &format!("{link}; ip address add 198.18.0.{number}/24 dev second"));
    }
    fs::write(bench.file("password"), "correct horse").unwrap();
    let floating =
        "floating: {page: {address: 198.18.0.50, port: 9328}, hooks: {address: 198.18.0.51, port: 9327}}";
    let serve = "serve: {on: [n1, n2], page: {password: {file: password}}}";
    bench.inventory(&FOUR[..3], &format!("firewall: true\n{serve}\n{floating}\n"));
    skep(bench, "up").exits(0).says("198.18.0.50 is on n");
    bench.on("n1", "sleep 8");
    let holders =
        ["n1", "n2", "n3"].map(|node| bench.on(node, "ip -o address show to 198.18.0.50").lines().count());
    assert_eq!(holders.iter().sum::<usize>(), 1);
    let page = "import http.client as h; c = h.HTTPConnection('198.18.0.50', 9328); c.request('GET', '/'); print(c.getresponse().read())";
    let page = bench.on("n3", &format!("python3 -c \"{page}\""));
    assert!(page.contains("<form") && !page.contains("has no name"), "{page}");
    skep(bench, "serve webhook").exits(0).prints("http://198.18.0.51:9327/hook");
    skep(bench, "status").exits(0);
}
