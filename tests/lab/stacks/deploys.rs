//! A deploy ends with the truth, also the second time, on engines 20.10, 26.1 and 28.5. And the commands for daily use.

use std::fs;
use std::io::{BufRead, BufReader};

use skep_stack::first_copy::FirstCopy;
use skep_stack::trial::Volume;

use crate::support::{Bench, NEWEST, Run, Test};

pub(super) fn trials() -> Vec<Test> {
    vec![
        ("deploys_end_with_the_truth_on_engine_20", || truth("bookworm")),
        ("deploys_end_with_the_truth_on_engine_26", || truth("trixie")),
        ("deploys_end_with_the_truth_on_engine_28", || truth(NEWEST)),
        ("deploys_move_ports_and_tasks_can_be_read_and_entered", daily_use),
    ]
}

/// A program that runs until it is asked to stop.
pub(crate) const IDLE: &str = "trap exit TERM; sleep 9999 & wait";

/// The manager n1 and the worker n2, with an image that has a shell.
pub(crate) fn swarm(release: Option<&str>) -> Bench {
    let bench = Bench::with_registry("deploys", 2, release);
    bench.inventory(&[("n1", "manager"), ("n2", "worker")], "");
    for node in ["n1", "n2"] {
        bench.on(
            node,
            "mkdir /srv/flags /srv/same; cd /; p='bin/sh bin/sleep bin/cat'
            tar -ch $p $(ldd $p | grep -o '/lib[^ ]*' | sort -u) 2>/dev/null |
            docker import -c 'ENV PATH=/bin' -c 'ENTRYPOINT [\"sh\", \"-c\"]' - localhost:1/sh:1",
        );
    }
    bench.skep(&["up", "--yes"]).exits(0);
    bench
}

pub(crate) fn service(name: &str, script: &str, deploy: &str, rest: &str) -> String {
    format!(
        "  {name}: {{image: 'localhost:1/sh:1', command: ['{script}'], deploy: {{restart_policy: {{delay: 1s}}, {deploy}}}, {rest}}}\n"
    )
}

pub(crate) fn deploy(bench: &Bench, stack: &str, services: &str, more: &[&str]) -> Run {
    let file = bench.file(&format!("{stack}.yml"));
    fs::write(&file, format!("services:\n{services}")).unwrap();
    let command = [
        "stack",
        "deploy",
        stack,
        "-c",
        file.to_str().unwrap(),
        "-y",
        "--resolve-image=never",
        "--timeout=150",
    ];
    bench.skep(&[&command, more].concat())
}

fn truth(release: &str) {
    let bench = swarm(Some(release));
    std::thread::scope(|scope| {
        for case in [crash, stopped_update, slow_host_port, same_tasks, unhealthy, unallocated, first_copy] {
            let bench = &bench;
            scope.spawn(move || case(bench));
        }
    });
    node_off(&bench);
    unread_node(&bench);
}

/// A bound folder stands for a share that does not squash root.
fn first_copy(bench: &Bench) {
    bench.on(
        "n1",
        "set -e; cd $(mktemp -d); mkdir empty; install -d -o 999 -m 700 own; touch own/file
        tar -c empty own | docker import -c 'VOLUME /music/ /deep/cache /empty /own' - localhost:1/volumes:1",
    );
    for (target, expected) in
        [("/music", "1000 770"), ("/deep", "1000 770"), ("/empty", "0 755"), ("/own", "999 700 file")]
    {
        let folder = format!("/srv/first-copy{target}");
        bench.on("n1", &format!("install -d -o 1000 -m 770 {folder}"));
        let copy = FirstCopy {
            service: "app".into(),
            image: "localhost:1/volumes:1".into(),
            volume: Volume {
                name: "data".into(),
                kind: "none".into(),
                options: "bind".into(),
                device: folder.clone(),
            },
            subpath: String::new(),
            target: target.into(),
        };
        bench.on("n1", &copy.script());
        let found = bench.on("n1", &format!("echo $(stat -c '%u %a' {folder}; ls -A {folder})"));
        assert_eq!(found.trim(), expected, "{target}");
    }
}

fn crash(bench: &Bench) {
    let services = service("db", "echo oops; exit 3", "endpoint_mode: dnsrr", "tty: true")
        + &service("app", IDLE, "", "depends_on: {db: {condition: service_healthy}}");
    for _ in 0..2 {
        deploy(bench, "crash", &services, &[])
            .exits(1)
            .says("crash_db  non-zero exit (3)")
            .says("| oops")
            .says("not deployed, because crash_db");
    }
    bench.skep(&["status"]).exits(1).prints("crash_db: 0/1 running: non-zero exit (3)");
    bench.skep(&["stack", "ls"]).exits(0).prints("crash_db: non-zero exit (3)");
    bench.skep(&["stack", "rm", "crash", "-y"]).exits(0);
}

fn unallocated(bench: &Bench) {
    bench.on("n1", "docker network create -d overlay --subnet 10.99.0.0/24 first");
    let with = |network: &str| {
        deploy(
            bench,
            "net",
            &format!("{}networks: {{own: {network}}}\n", service("app", IDLE, "", "networks: [own]")),
            &[],
        )
    };
    with("{ipam: {config: [{subnet: 10.99.0.0/16}]}}").exits(1).says("overlaps 10.99.0.0/24 of `first`");
    with("{ipam: {config: [{subnet: 10.98.0.0/24}]}}").exits(0);
    bench.on(
        "n1",
        "docker network create -d overlay --subnet 10.99.0.0/16 second
        docker service create -d --no-resolve-image --name stuck --network second localhost:1/sh:1",
    );
    with("{external: true, name: second}").exits(1).prints("cannot allocate the network `second`");
    bench
        .skep(&["status"])
        .exits(1)
        .prints("stuck: 0/1 running: the swarm cannot allocate the network `second`");
    bench.on("n1", "docker service rm stuck net_app");
}

fn unhealthy(bench: &Bench) {
    let sick = service(
        "a",
        "trap \"exit 0\" TERM; sleep 9999 & wait",
        "",
        "healthcheck: {test: exit 1, interval: 1s, retries: 1}",
    );
    // As after Ctrl-C: all is sent, and nobody has waited.
    deploy(bench, "sick", &sick, &["--detach"]).exits(0);
    deploy(bench, "sick", &sick, &[]).exits(1).says("its health check failed").never("matches");
    bench.skep(&["stack", "rm", "sick", "-y"]).exits(0);
}

fn stopped_update(bench: &Bench) {
    let settings = "replicas: 2, update_config: {monitor: 8s, delay: 7s}, placement: {constraints: [Node.Role == manager]}";
    let version = |script: &str| {
        deploy(bench, "paused", &service("a", script, settings, "volumes: ['/srv/flags:/flags:ro']"), &[])
    };
    version(IDLE).exits(0);
    let new = format!("cat /flags/ready || exit 4; {IDLE}");
    for _ in 0..2 {
        version(&new)
            .exits(1)
            .says("stopped with 1 task of the old version: non-zero exit (4)")
            .never("matches");
    }
    let file = bench.file("paused.yml");
    bench
        .skep(&["stack", "deploy", "paused", "-c", file.to_str().unwrap(), "-yd", "--resolve-image=never"])
        .exits(1)
        .says("without `--detach`");
    bench.on("n1", "touch /srv/flags/ready");
    version(&new).exits(0).prints("resume");
    assert_eq!(bench.on("n1", "docker ps --no-trunc -f name=paused_a | grep -c ready"), "2\n");
    version(&new).exits(0).prints("matches its files");
}

fn slow_host_port(bench: &Bench) {
    let rest = "stop_grace_period: 14s, ports: [{target: 80, published: 8001, mode: host}]";
    let version = |script, order: &str| {
        deploy(
            bench,
            "slow",
            &service(
                "a",
                script,
                &format!("mode: global, update_config: {{parallelism: 0, order: {order}}}"),
                rest,
            ),
            &[],
        )
    };
    version("sleep 9999", "stop-first").exits(0).prints(&format!("http://{}:8001", bench.address("n1")));
    version(IDLE, "start-first").exits(1).prints("never ends");
    version(IDLE, "stop-first").exits(0);
}

fn same_tasks(bench: &Bench) {
    let version = |label: u8, rest: &str| {
        let rest = format!(
            "oom_score_adj: 5, healthcheck: {{disable: false, start_interval: 1s}}, environment: {{T: '{{{{ x }}}}', {rest}"
        );
        deploy(bench, "same", &service("a", IDLE, &format!("labels: [v={label}]"), &rest), &[]).exits(0)
    };
    let first = "}, volumes: ['/srv/same/:/f']";
    let is_old = bench.on("n1", "docker version -f '{{.Server.Version}}'").as_str() < "27";
    assert_eq!(version(1, first).stdout.contains("`oom_score_adj` needs engine 27"), is_old);
    version(1, first).prints("matches its files");
    bench.on("n1", "docker service update -q --no-resolve-image --env-add A=1 same_a");
    let tasks = || bench.on("n1", "docker service ps -q same_a");
    let before = tasks();
    version(2, "A: 1}, volumes: ['/srv/same:/f']").prints("its tasks keep running");
    bench.skep(&["stack", "exec", "same_a", "sh", "-c", "echo $T"]).exits(0).prints("{{ x }}");
    assert_eq!(tasks(), before);
}

/// The update of an ordinary service waits until the swarm knows that the node is down.
fn unread_node(bench: &Bench) {
    let version = |script: &str| deploy(bench, "unread", &service("a", script, "mode: global", ""), &[]);
    bench.settles_to("n1", "docker node ls | grep -c Ready", "2");
    version(IDLE).exits(0);
    bench.on("n2", "systemctl kill -s STOP docker.service");
    let new = format!(": new; {IDLE}");
    version(&new).exits(1).prints("skep cannot read n2");
    bench.settles_to("n1", "docker node ls | grep -c Down", "1");
    version(&new).exits(0);
    bench.on("n1", "docker ps --no-trunc -f name=unread_a | grep ': new'");
    bench.on("n2", "systemctl kill -s CONT docker.service");
}

fn node_off(bench: &Bench) {
    let version = |script: &str, [a, b]: [&str; 2]| {
        // Without this label, a node that does not answer holds the update up.
        let services = service("a", script, &format!("mode: {a}, labels: {{skep.anywhere: 'true'}}"), "")
            + &service("b", "exit 0", &format!("mode: {b}-job"), "");
        deploy(bench, "off", &services, &[])
    };
    version(IDLE, ["global", "replicated"]).exits(0);
    // A node that loses power reports nothing more.
    bench.on("n2", "systemctl kill -s STOP docker.service");
    let new = format!(": new; {IDLE}");
    // If the update begins with n2, it hangs there.
    version(&new, ["global", "replicated"]).says("n2 went down");
    version(&new, ["global", "replicated"]).exits(0);
    bench.on("n1", "docker ps --no-trunc -f name=off_a | grep ': new'");
    version(&new, ["replicated", "global"]).exits(0).says("off_a  1/1 running").says("off_b  finished");
    bench.skep(&["stack", "rm", "off", "slow", "same", "paused", "-y"]).exits(0);
    assert_eq!(bench.on("n1", "docker service ls -q"), "");
    bench.settles_to("n1", "docker network ls -qf name=off_", "");
    bench.on("n2", "systemctl kill -s CONT docker.service");
}

fn daily_use() {
    let bench = swarm(None);
    moving_ports(&bench);
    let counts = "trap exit TERM; echo hello; while sleep 1; do echo tick; done";
    let on = |node: &str| format!("placement: {{constraints: [node.ip == {}/32]}}", bench.address(node));
    let quiet: String =
        (0..10).map(|number| service(&format!("q{number}"), IDLE, "replicas: 0", "")).collect();
    deploy(
        &bench,
        "web",
        &(service("a", counts, &on("n1"), "") + &service("z", counts, &on("n2"), "tty: true") + &quiet),
        &[],
    )
    .exits(0);
    logs(&bench);

    let bytes: Vec<u8> = (0..=255).cycle().take(3 << 20).collect();
    fs::write(bench.file("input"), &bytes).unwrap();
    for way in [&["stack", "exec", "z.1@n2", "sh", "-c"][..], &["ssh", "n2"]] {
        let mut command = bench.command(&[way, &["cat; echo end >&2; exit 7"]].concat());
        let output = command.stdin(fs::File::open(bench.file("input")).unwrap()).output().unwrap();
        assert_eq!((output.status.code(), &*String::from_utf8_lossy(&output.stderr)), (Some(7), "end\n"));
        assert!(output.stdout == bytes, "{way:?}: {} bytes", output.stdout.len());
    }
    bench.skep(&["stack", "exec", "web/q0"]).exits(1).says("has no running task");
}

fn moving_ports(bench: &Bench) {
    let publish = |ports: &[(&str, u16)]| {
        let one =
            |(name, port): &(&str, u16)| service(name, IDLE, "replicas: 0", &format!("ports: ['{port}:80']"));
        deploy(bench, "ports", &ports.iter().map(one).collect::<String>(), &["--prune"]).exits(0)
    };
    for ports in [
        &[("web", 8090)][..],
        &[("admin", 8090), ("web", 8091)],
        &[("admin", 8091), ("web", 8090)],
        &[("new", 8090)],
    ] {
        publish(ports);
        publish(ports).prints("matches its files");
    }
    bench.on("n2", "systemd-run -q python3 -m http.server 8002");
    bench.settles_to("n2", "ss -Hltn sport 8002 | wc -l", "1");
    let refused = |rest| deploy(bench, "no", &service("a", IDLE, "mode: global", rest), &[]).exits(1);
    refused("ports: [{target: 80, published: 8002, mode: host}]").prints("python3 has the port 8002 on n2");
    refused("logging: {driver: loki}").prints("`loki` is missing on n1 and n2");
    let later = service(
        "a",
        IDLE,
        "mode: global, placement: {constraints: [node.labels.gpu == yes]}",
        "logging: {driver: local}",
    );
    deploy(bench, "later", &later, &[]).exits(0).prints("warning: later_a: no node meets");
}

fn logs(bench: &Bench) {
    let lines = bench
        .skep(&["stack", "logs", "web", "a", "z", "--json", "--since=1h", "--grep=^t"])
        .exits(0)
        .never("hello")
        .events();
    assert!(
        lines
            .iter()
            .map(|line| line["time"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap())
            .is_sorted()
    );
    assert!(lines.chunk_by(|one, next| one["node"] == next["node"]).count() > 3, "{lines:?}");
    bench.skep(&["stack", "logs", "web_a", "--since=2s"]).exits(0).never("hello");

    let mut follower = bench.start(&["stack", "logs", "web", "-f", "--tail=1"]);
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines().map(Result::unwrap).take(300);
    lines.next();
    bench.skep(&["stack", "restart", "web_z", "-y"]).exits(0);
    let has_new_task = lines.any(|line| line == "web_z.1@n2 | hello");
    follower.kill().unwrap();
    follower.wait().unwrap();
    assert!(has_new_task);

    let restarted = bench.on("n2", "docker ps -q -f name=web_z");
    bench.skep(&["stack", "rollback", "web_z", "-y"]).exits(1).says("the last change of web_z was a restart");
    assert_eq!(bench.on("n2", "docker ps -q -f name=web_z"), restarted);
}
