//! `skep node lost` in a home with a database, a project, a job, `serve`, a floating address and the firewall.

mod returns;

use std::fs;
use std::io::{BufRead, BufReader};
use std::time::Duration;

use crate::common::advice::next;
use crate::common::failing::READ_ONLY;
use crate::support::{Bench, Test, lasting};
use crate::volumes::{PASSWORD, skep, store};

pub(crate) fn trials() -> Vec<Test> {
    let own: Vec<Test> = vec![
        ("the_only_manager_is_lost_with_serve", || power_cut("worker", "n1")),
        ("a_worker_is_lost_with_a_database", || power_cut("worker", "n2")),
        ("a_worker_is_lost_with_a_project", || power_cut("worker", "n4")),
        ("one_of_three_managers_is_lost_with_serve", || power_cut("manager", "n1")),
        ("one_of_three_managers_is_lost_with_a_database", || power_cut("manager", "n2")),
        ("one_of_three_managers_is_lost_with_a_project", || power_cut("manager", "n4")),
        ("the_only_manager_is_lost_and_its_backup_goes_on", from_backup),
        ("two_managers_are_lost_and_a_killed_run_carries_on", two_at_once),
        ("lost_nodes_that_still_answer_lose_no_row", still_answering),
        ("tasks_on_a_read_only_node_stop_before_its_last_copy", writable_volume),
        ("a_new_swarm_starts_no_service_without_its_data", without_copies),
        ("a_stop_and_a_node_that_is_away_are_calm", on_purpose),
        ("managers_that_were_given_up_get_no_key", locked),
    ];
    [own, returns::trials()].concat()
}

/// Each start adds a line `start`, and each second a line `row`.
const WRITER: &str = r#"image: page, command: [sh, -c, "trap exit TERM; echo start >>/data/rows; while sleep 1; do echo row >>/data/rows; done"]"#;
const LISTENER: &str = r#"image: perl, ports: [{published: 8080, target: 80, mode: host}],
    command: [perl, -e, "socket S, 2, 1, 0; bind S, pack 'Snx12', 2, 80; listen S, 9; 1 while accept C, S"]"#;
const VOLUMES: [&str; 2] = ["web_db", "shed_data"];
/// The rows of two intervals.
const MAY_BE_LOST: usize = 120;

struct Home {
    bench: Bench,
    /// The nodes in the inventory.
    nodes: Vec<&'static str>,
}

impl Home {
    /// n1 serves, and n4 has the project. `role` is that of n2 and n4. Each node keeps the backups of the one before it.
    fn new(role: &str, database_on: &str, more: &str) -> Self {
        let bench = store::lab("lost", 4, None);
        store::push_image(&bench, "perl", "bin/perl");
        bench.on(
            database_on,
            "docker volume create web_db; echo first >/var/lib/docker/volumes/web_db/_data/rows",
        );
        let web = format!("services:
  db: {{{WRITER}, volumes: ['db:/data'], deploy: {{update_config: {{monitor: 1s}}}}}}
  each: {{{LISTENER}, stop_grace_period: 1s, deploy: {{mode: global}}}}
  job: {{image: page, command: [sleep, '1'], deploy: {{mode: replicated-job, labels: {{skep.schedule: '* * * * *'}}}}}}
volumes: {{db: }}\n");
        fs::write(bench.file("web.yml"), web).unwrap();
        fs::write(bench.file("shed.yml"), format!("services: {{app: {{{WRITER}, restart: always, volumes: ['data:/data']}}}}\nvolumes: {{data: }}\n")).unwrap();
        fs::write(bench.file("password"), PASSWORD).unwrap();
        let sections = format!("{}stacks: {{web: {{files: [web.yml]}}, shed: {{files: [shed.yml], compose_on: n4}}}}
backup: {{to: nodes, password: {{file: password}}, volumes: {{web_db: {{every: 1m}}, shed_data: {{every: 1m}}}}{more}}}
serve: {{on: n1, page: true}}
floating: {{page: {{address: {}, port: 8080}}}}
firewall: true\n", store::mirror(&bench), bench.ip(50));
        bench.inventory(&[("n1", "manager"), ("n2", role), ("n4", role)], &sections);
        skep(&bench, "up").exits(0);
        Self { bench, nodes: vec!["n1", "n2", "n4"] }
    }

    /// The nodes on which a container writes to a volume.
    fn writers(&self, volume: &str) -> Vec<&'static str> {
        let writes = |node: &&str| {
            self.bench.try_on(node, &format!("docker ps -qf volume={volume} | grep .")).is_some()
        };
        self.nodes.iter().copied().filter(writes).collect()
    }

    #[track_caller]
    fn rows(&self, volume: &str) -> String {
        let [node] = self.writers(volume)[..] else {
            panic!("{volume} is written on {:?}", self.writers(volume))
        };
        self.rows_on(node, volume)
    }

    fn rows_on(&self, node: &str, volume: &str) -> String {
        self.bench.on(node, &format!("cat /var/lib/docker/volumes/{volume}/_data/rows"))
    }

    fn switch_off(&mut self, node: &str) {
        self.bench.lab().stop_node(node).unwrap();
        self.nodes.retain(|own| *own != node);
    }

    /// Runs the command that the status prints.
    fn follow_status(&self, expected: &str) {
        let status = self.bench.skep(&["status"]);
        let printed = format!("{}{}", status.stdout, status.stderr);
        assert!(
            status.code != 0 && next(&printed).iter().any(|command| command.ends_with(expected)),
            "{printed}"
        );
        println!("{printed}");
        self.run(expected);
    }

    #[track_caller]
    fn run(&self, command: &str) -> String {
        let run = skep(&self.bench, command).exits(0);
        println!("$ skep {command}\n{}{}", run.stdout, run.stderr);
        run.stdout
    }

    #[track_caller]
    fn is_well(&self) {
        self.run("status");
        skep(&self.bench, "plan --exit-code").exits(0);
    }

    /// `before` are the rows of the volumes at the loss.
    #[track_caller]
    fn has_all_back(&self, before: &[String; 2], may_be_lost: usize) {
        for (volume, before) in VOLUMES.into_iter().zip(before) {
            let after = self.rows(volume);
            let kept = before.lines().zip(after.lines()).take_while(|(old, new)| old == new).count();
            let lost = before.lines().count() - kept;
            println!("{volume} has lost {lost} of {} rows", kept + lost);
            assert!(lost <= may_be_lost && after.lines().count() >= kept);
        }
        self.is_well();
        let manager =
            self.nodes.iter().find(|node| self.bench.try_on(node, "docker node ls").is_some()).unwrap();
        assert_eq!(self.bench.members(manager).len(), self.nodes.len());
        assert_eq!(self.bench.on(manager, "docker node ls -qf role=manager | wc -l"), "1\n");
        self.bench.on(manager, &format!("bash -c ': </dev/tcp/{}/8080'", self.bench.ip(50)));
        let number = "docker service inspect -f '{{.Spec.TaskTemplate.ForceUpdate}}' web_job";
        self.bench
            .succeeds_on(manager, &format!("[ $({number}) -gt {} ]", self.bench.on(manager, number).trim()));
    }

    /// The lost machine boots, is named, and is purged. Its data stay.
    fn welcomes_back(&self, node: &str) {
        let bench = &self.bench;
        bench.lab().start_node(node).unwrap();
        bench.awake(&[node]);
        let purge = format!("node rm {} --purge", bench.address(node));
        let volumes = bench.on(node, "ls /var/lib/docker/volumes/*/_data; true");
        println!(
            "{}",
            bench
                .skep(&["status"])
                .prints(&format!("the old machine of {node} is on again"))
                .prints(&purge)
                .stdout
        );
        assert!(!self.run(&purge).contains("the inventory"));
        bench.on(node, "systemctl restart docker");
        let left = "docker ps -q; docker info -f '{{.Swarm.LocalNodeState}}'; systemctl list-units --no-legend --state active 'skep-*' | sed /skep-lab/d";
        assert_eq!(bench.on(node, left), "inactive\n");
        assert_eq!(bench.on(node, "ls /var/lib/docker/volumes/*/_data; true"), volumes);
        assert_eq!(
            lasting(30, || Some(bench.skep(&["status"])).filter(|run| run.code != 0).map(|run| run.stdout)),
            None
        );
        self.is_well();
    }

    /// The rows that a backup has for sure.
    fn back_up(&self) -> [String; 2] {
        let rows = VOLUMES.map(|volume| self.rows(volume));
        skep(&self.bench, "volume backup").exits(0);
        rows
    }
}

/// Only the timers make copies.
fn power_cut(role: &str, node: &str) {
    let mut home = Home::new(role, if node == "n1" { "n1" } else { "n2" }, "");
    let enough = MAY_BE_LOST + 10;
    let count = format!("head -{enough} /var/lib/docker/volumes/shed_data/_data/rows | wc -l");
    home.bench.settles_within(Duration::from_secs(300), "n4", &count, &enough.to_string());
    let before = VOLUMES.map(|volume| home.rows(volume));
    home.switch_off(node);
    home.follow_status(&format!("node lost {node}"));
    home.has_all_back(&before, MAY_BE_LOST);
    skep(&home.bench, &format!("node lost {node}")).exits(0).prints("Nothing to do");
    home.welcomes_back(node);
}

fn from_backup() {
    let mut home = Home::new("worker", "n1", "");
    let key = home.bench.lab().key().display().to_string();
    home.bench.on("n1", "echo word | docker secret create by-hand -");
    home.run(&format!("swarm backup -r {key}.pub -o {}", home.bench.file("swarm.age").display()));
    let before = home.back_up();

    home.bench.on("n1", "systemctl stop ssh");
    skep(&home.bench, "node lost n1 --new-swarm").exits(6).prints("may still work in the swarm");
    home.switch_off("n1");
    assert!(home.run(&format!("node lost n1 -k {key}")).contains("start the swarm of the backup"));
    home.has_all_back(&before, 0);
    home.bench.on("n2", "docker secret inspect by-hand");
    home.welcomes_back("n1");
}

/// Kills a command when a step with these words begins.
pub(crate) fn kill_at(bench: &Bench, command: &str, moment: &str) {
    let mut run = bench.start(&Vec::from_iter(command.split(' ').chain(["--yes", "--json"])));
    let mut events = BufReader::new(run.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap)
        .inspect(|event| println!("{event:.300}"));
    assert!(
        events.any(|event| event.contains("step_started") && event.contains(moment)),
        "no step: {moment}"
    );
    run.kill().unwrap();
    run.wait().unwrap();
}

fn two_at_once() {
    let mut home = Home::new("manager", "n2", ", holders: [n1]");
    let before = home.back_up();
    home.switch_off("n2");
    home.switch_off("n4");
    skep(&home.bench, "node lost n2").exits(6).prints("skep node lost n2 n4");
    for moment in ["start the swarm", "firewall", "put the files into", "note that it has the real copy"] {
        kill_at(&home.bench, "node lost n2 n4", moment);
    }
    home.run("node lost n2 n4");
    home.has_all_back(&before, 0);
}

/// The first one is read-only. The second one works, and is the only manager.
fn still_answering() {
    let mut home = Home::new("worker", "n1", "");
    let before = VOLUMES.map(|volume| home.rows(volume));
    home.bench.on("n4", READ_ONLY);
    assert!(
        home.run("node lost n4 --to n1").contains("back up what it can read, stop its work, and switch off")
    );
    home.nodes.retain(|node| *node != "n4");
    // The job may have had a run on the read-only node. That is an error until its next run has ended.
    let failed_run =
        || Some(home.bench.skep(&["status"]).stdout).filter(|status| status.contains("has failed on n4"));
    assert_eq!(lasting(150, failed_run), None);
    home.has_all_back(&before, 0);

    home.run("node lost n1");
    home.nodes.retain(|node| *node != "n1");
    assert_eq!(home.bench.on("n1", "docker ps -q"), "");
    home.has_all_back(&VOLUMES.map(|volume| home.rows_on("n1", volume)), 0);
}

/// The volume is on another disk than the system, so its task goes on writing.
fn writable_volume() {
    let mut home = Home::new("worker", "n2", "");
    let folder = "/var/lib/docker/volumes/web_db/_data";
    home.bench.on("n2", &format!("mount --bind {folder} {folder}"));
    home.run("stack restart web_db");
    home.bench.on("n2", READ_ONLY);
    home.bench.succeeds_on(
        "n2",
        &format!("had=$(wc -l <{folder}/rows); sleep 2; [ $(wc -l <{folder}/rows) -gt $had ]"),
    );
    let mut last_rows = fs::File::open(home.bench.path_on("n2", &format!("{folder}/rows"))).unwrap();
    home.run("node lost n2");
    home.nodes.retain(|node| *node != "n2");
    assert!(home.rows("web_db").starts_with(&std::io::read_to_string(&mut last_rows).unwrap()));
}

/// The home has no backups. `kept` has its volume on the node that survives.
fn without_copies() {
    let bench = &store::lab("no-copies", 3, None);
    for (node, volume) in [("n1", "web_gone"), ("n2", "web_kept")] {
        bench.on(
            node,
            &format!("docker volume create {volume}; echo old >/var/lib/docker/volumes/{volume}/_data/page"),
        );
    }
    let service = |name| {
        format!(
            "{name}: {{<<: *store, volumes: ['{name}:/data'], deploy: {{placement: {{constraints: [node.labels.skep.volume.web_{name} == here]}}}}}}"
        )
    };
    store::write(
        bench,
        "web.yml",
        &format!("services: {{{}, {}}}\nvolumes: {{gone: , kept: }}\n", service("gone"), service("kept")),
    );
    let sections = format!("{}stacks: {{web: {{files: [web.yml]}}}}\n", store::mirror(bench));
    bench.inventory(&[("n1", "manager"), ("n2", "worker")], &sections);
    skep(bench, "up").exits(0);
    bench.lab().stop_node("n1").unwrap();

    bench
        .skep(&["node", "lost", "n1"])
        .prints("`skep stack start web_gone` starts it without those data")
        .says(" node lost n1 --yes\n");
    kill_at(bench, "node lost n1", "skep.node=n2");
    skep(bench, "status").exits(1).prints("`skep node lost n1`");
    skep(bench, "up").exits(6).says("`skep node lost n1`");
    skep(bench, "node lost n1").exits(0).never("error");
    skep(bench, "status").exits(0);
    skep(bench, "plan --exit-code").exits(0);
    store::shows(bench, "n2", "web_kept", "old");
    assert_eq!(bench.on("n2", "docker service ps -q web_gone"), "");
    skep(bench, "stack start web_gone").exits(0).prints("may start empty");
    store::shows(bench, "n2", "web_gone", "fresh");

    bench.lab().start_node("n1").unwrap();
    bench.awake(&["n1"]);
    bench.succeeds_on("n1", "docker node ls && mkdir /var/lib/docker/swarm.skep-old && touch /var/lib/docker/swarm.skep-old/state.json");
    skep(bench, "status").exits(1).prints("the old machine of n1 is on again");
    skep(bench, &format!("node rm {} --purge", bench.address("n1"))).exits(0);
}

fn on_purpose() {
    let home = Home::new("worker", "n2", "");
    let bench = &home.bench;
    let nothing_runs =
        || home.nodes.iter().for_each(|node| assert_eq!(bench.on(node, "docker ps -q"), "", "{node}"));
    for stack in ["web", "shed"] {
        home.run(&format!("stack stop {stack}"));
        home.run(&format!("stack stop {stack}"));
        skep(bench, &format!("stack restart {stack}")).exits(1).says("skep stack start");
    }
    bench.on("n4", "systemctl restart docker");
    bench.settles("n1", |members| members.contains(&"n4 Ready".to_owned()));
    nothing_runs();
    assert_eq!(home.run("status").matches("stopped until").count(), 4);
    home.is_well();
    for file in ["web.yml", "shed.yml"].map(|name| bench.file(name)) {
        fs::write(&file, fs::read_to_string(&file).unwrap().replace("echo start", "echo edited")).unwrap();
    }
    home.run("up");
    nothing_runs();
    home.run("stack start web");
    home.run("stack start shed");
    assert!(VOLUMES.iter().all(|volume| home.rows(volume).contains("row\nedited")));
    home.is_well();

    skep(bench, "node away n1").exits(6).prints("too few managers");
    for (node, volume) in ["n2", "n4"].into_iter().zip(VOLUMES) {
        home.run(&format!("node away {node}"));
        store::switch_off(bench, node);
        skep(bench, "status").exits(0).prints(&format!("waits for {node}, which is away")).never("error");
        home.run("up");
        home.is_well();
        store::switch_on(bench, node);
        home.run(&format!("node activate {node}"));
        bench.succeeds_on(node, &format!("docker ps -qf volume={volume} | grep ."));
    }
}

/// First beside a manager that works, then after a power cut of all.
fn locked() {
    let bench = &Bench::with_engine("given-up", 3);
    bench.inventory(&[("n1", "manager"), ("n2", "manager"), ("n3", "manager")], "");
    skep(bench, "up").exits(0);
    fs::write(bench.file("key"), skep(bench, "swarm lock").exits(0).stdout).unwrap();
    let with_key = |words: &str| {
        let mut command = bench.command(&Vec::from_iter(words.split(' ')));
        println!("{:?}", command.stdin(fs::File::open(bench.file("key")).unwrap()).output().unwrap());
    };
    ["n2", "n3"].iter().for_each(|node| bench.lab().stop_node(node).unwrap());
    with_key("swarm recover --lost n2,n3 --yes");
    ["n2", "n3"].iter().for_each(|node| bench.lab().start_node(node).unwrap());
    bench.awake(&["n2", "n3"]);
    for on_first in ["true", "systemctl restart docker"] {
        bench.on("n1", on_first);
        with_key("swarm unlock");
        let states =
            ["n1", "n2", "n3"].map(|node| bench.on(node, "docker info -f '{{.Swarm.LocalNodeState}}'"));
        assert_eq!(states.concat(), "active\nlocked\nlocked\n");
    }
    skep(bench, "status").exits(1).never("swarm unlock");
    skep(bench, "up").exits(0);
    assert_eq!(bench.members("n2"), ["n1 Ready Leader", "n2 Ready Reachable", "n3 Ready Reachable"]);
}
