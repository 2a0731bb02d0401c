//! What a shutdown or a power cut leaves behind, and skep's way back. Only its advice is followed.

use crate::support::{Bench, OLDER, Test, at_once as skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("after_a_shutdown_everything_names_skep_start", shutdown),
        ("damaged_files_of_an_engine_are_named_and_cured", damaged),
        ("a_port_that_an_engine_keeps_after_a_power_cut_is_freed", kept_port),
        ("a_proxy_without_a_container_costs_no_restart_and_a_kept_port_only_one", other_proxy),
        ("options_that_would_stop_an_engine_are_known_before_and_old_ones_go", options),
    ]
}

const TWO: [(&str, &str); 2] = [("n1", "manager"), ("n2", "worker")];
const CREATE: &str = "docker service create -q --no-resolve-image --stop-grace-period 0s --restart-delay 1s --name web --mode global";
const REPLICAS: &str = "docker service ls --format '{{.Replicas}}' 2>/dev/null; true";

fn swarm(bench: &Bench, nodes: &[(&str, &str)], rest: &str, flags: &str) {
    bench.inventory(nodes, rest);
    skep(bench, "up").exits(0);
    bench.give_sleeper(&Vec::from_iter(nodes.iter().map(|(name, _)| *name)));
    bench.on("n1", "docker network create -d overlay inner");
    bench.on("n1", &format!("{CREATE} --network inner --endpoint-mode dnsrr {flags} sleeper"));
}

fn shutdown() {
    let bench = &Bench::with_engine("shutdown", 2);
    TWO.iter().for_each(|(node, _)| drop(bench.on(node, "mkdir /srv/web")));
    swarm(bench, &TWO, "serve: {on: n1, page: true}\n", "--mount type=bind,src=/srv/web,dst=/srv");
    skep(bench, "shutdown").exits(0);
    TWO.iter().for_each(|(node, _)| bench.lab().stop_node(node).unwrap());
    for command in [
        "swarm unlock",
        "status",
        "plan --exit-code",
        "audit",
        "stack ls",
        "serve status",
        "volume ls",
        "node ls",
        "outdated",
    ] {
        let run = skep(bench, &format!("{command} --connect-timeout=1"))
            .never("no manager is locked")
            .never("all is");
        assert_ne!(run.code, 0, "{command} has seen nothing:\n{}{}", run.stdout, run.stderr);
    }
    TWO.iter().for_each(|(node, _)| bench.lab().start_node(node).unwrap());
    bench.awake(&["n1", "n2"]);
    bench.settles("n1", |members| members.iter().all(|member| member.contains("Ready")));
    let status = skep(bench, "status").exits(1).prints("run `skep start`").never("node activate");
    assert_eq!(status.stdout.matches("error:").count(), 1, "{}", status.stdout);
    skep(bench, "serve now").exits(0).prints("wait until `skep start`");

    bench.on("n2", "rmdir /srv/web");
    skep(bench, "start").exits(1).says("web: 1/2 running");
    bench.on("n2", "(sleep 25; mkdir /srv/web) >/dev/null 2>&1 &");
    skep(bench, "start").exits(0).says(" s for web");
    assert_eq!(bench.on("n1", REPLICAS), "2/2\n");
}

fn damaged() {
    let bench = &Bench::with_engine("damaged", 2);
    swarm(bench, &TWO, "", "");
    let (file, key) =
        (bench.file("swarm.age").display().to_string(), bench.lab().key().display().to_string());
    skep(bench, &format!("swarm backup -o {file} -r {key}.pub")).exits(0);
    let stop = "systemctl stop docker docker.socket containerd; cd /var/lib/docker";
    let start = "systemctl reset-failed; systemctl start --no-block docker";
    let zeros =
        "dd if=/dev/zero of=$file bs=4096 seek=2 count=$(($(stat -c %s $file) / 4096 - 2)) conv=notrunc";
    for (node, file, damage, line) in [
        ("n2", "network/files/local-kv.db", zeros, "panic: "),
        ("n2", "swarm/worker/tasks.db", zeros, "panic: "),
        ("n2", "network/files/local-kv.db", "shred -zn0 $file", "invalid database"),
        ("n1", "swarm/worker/tasks.db", "shred -zn0 $file", "invalid database"),
        ("n2", "swarm/state.json", ": >$file", "empty"),
        ("n1", "swarm/docker-state.json", ": >$file", "empty"),
        ("n2", "/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db", zeros, "panic: "),
    ] {
        bench.on(
            node,
            &format!(
                "{stop}; file={file}; since=$(date +%s); {damage}; sleep 1; {start}
            until journalctl --since @$since | grep -q 'Failed with result\\|invalid database'; do sleep 1; done"
            ),
        );
        skep(bench, "status")
            .exits(1)
            .prints(&format!("{file} is damaged"))
            .prints(line)
            .prints("run `skep up`");
        skep(bench, "up").exits(0);
        bench.settles_to("n1", REPLICAS, "2/2");
    }

    let log = "printf damaged | dd of=$(ls swarm/raft/wal*/*.wal) bs=1 seek=3000 conv=notrunc";
    bench.on("n1", &format!("{stop}; {log}; systemctl start docker"));
    for command in ["status", "up"] {
        let restore = format!("run `skep swarm restore {file}`");
        skep(bench, command)
            .exits(1)
            .prints("the log of the manager n1 is damaged")
            .prints(&restore)
            .never("swarm recover");
    }
    skep(bench, "swarm recover").exits(6).prints("skep swarm restore").never("HTTP");
    skep(bench, &format!("swarm restore {file} --identity {key}")).exits(0);
    bench.settles_to("n1", REPLICAS, "2/2");
}

/// If the power fails just after a task has got its port, the engine has stored the port, but not yet the task's sandbox. That
/// moment is hard to meet, so the test takes the sandbox out of the engine's file.
fn kept_port() {
    let bench = &Bench::with_registry("kept-port", 1, Some(OLDER));
    swarm(bench, &TWO[..1], "firewall: true\n", "-p published=8080,target=80,mode=host");
    bench.on(
        "n1",
        "kill -STOP $(cat /run/docker.pid)
        perl -0777 -pi -e 's|v1.0/sandbox/|v1.0/sandboy/|g' /var/lib/docker/network/files/local-kv.db",
    );
    bench.lab().stop_node("n1").unwrap();
    bench.lab().start_node("n1").unwrap();
    let error =
        "docker service ps web --no-trunc 2>/dev/null | grep -o -m1 'port is already allocated'; true";
    bench.settles_to("n1", error, "port is already allocated");
    bench.on("n1", "sleep 5");
    skep(bench, "status").exits(1).prints("the engine of n1 keeps 8080/tcp").prints("run `skep up`");
    skep(bench, "up").exits(0).prints("restart docker");
    bench.settles_to("n1", "docker ps -q | wc -l", "1");
    skep(bench, "up").exits(0).prints("Nothing to do");
}

/// A proxy that outlasts its engine stands for all that a later Docker may do with its ports.
fn other_proxy() {
    let bench = &Bench::with_engine("proxy", 1);
    swarm(bench, &TWO[..1], "", "");
    let flags = "-proto tcp -host-ip 127.0.0.2 -host-port 8081 -container-ip 127.0.0.1 -container-port 9";
    bench.on(
        "n1",
        &format!("systemd-run sh -c 'exec docker-proxy {flags} 3>/dev/null'; sleep 6; pgrep -x docker-proxy"),
    );
    skep(bench, "status").exits(0);
    skep(bench, "up").exits(0).prints("Nothing to do");

    // The second container is denied a port of that number.
    let run = "docker run -d -p 127.0.0.1:8081:80";
    bench.on("n1", &format!("{run} --name first sleeper; {run} sleeper; docker rm -f first"));
    let stack = "services: {app: {image: localhost/sleeper, deploy: {endpoint_mode: dnsrr}}}";
    bench.on("n1", "docker tag sleeper localhost/sleeper");
    std::fs::write(bench.file("new.yml"), stack).unwrap();
    bench.inventory(&TWO[..1], "stacks: {new: {files: [new.yml]}}\n");
    skep(bench, "up").exits(0).prints("restart docker");
    assert_eq!(bench.on("n1", "docker ps -qf name=new_app | wc -l"), "1\n");
    skep(bench, "up").exits(0).never("restart docker");
    crate::common::advice::follow(bench, &["status"], "keeps 8081/tcp");
}

fn options() {
    let bench = &Bench::with_engine("options", 1);
    let with = |options: &str| bench.inventory(&TWO[..1], &format!("engine: {{options: {{{options}}}}}\n"));
    bench.on("n1", "mkdir -p /etc/docker; echo '{\"debug\": false}' >/etc/docker/daemon.json");
    with("mtu: 1400, log-opts: {max-size: 1m}");
    skep(bench, "up").exits(0);
    with("");
    skep(bench, "up").exits(0);
    assert_eq!(bench.on("n1", "tr -d ' \\n' </etc/docker/daemon.json"), r#"{"debug":false}"#);
    skep(bench, "up").exits(0).prints("Nothing to do");

    let folder = "/etc/systemd/system/docker.service.d";
    let unit = "[Service]\\nExecStart=\\nExecStart=/usr/sbin/dockerd -H fd:// --registry-mirror http://localhost:5000\\n";
    bench
        .on("n1", &format!("mkdir -p {folder}; printf '{unit}' >{folder}/own.conf; systemctl daemon-reload"));
    let engine = bench.on("n1", "cat /run/docker.pid");
    with("registry-mirrors: ['http://localhost:5001']");
    skep(bench, "up").exits(1).prints("its command line has `--registry-mirror` too").prints("own.conf");
    assert_eq!(bench.on("n1", "cat /run/docker.pid"), engine);

    with("");
    bench.on("n1", "ip route add 172.17.5.0/24 via $(ip -o route show default | cut -d' ' -f3)");
    skep(bench, "plan").prints("and so hides 172.17.5.0/24");
}
