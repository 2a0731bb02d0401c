//! The switch of a real Compose project harms nothing else on its host.

use std::fs;

use skep_lab::Spec;

use super::containers::IMAGE;
use crate::support::{Bench, confirmed};

const RUNNING: &str = "docker ps --format '{{.Names}}' | cut -d. -f1 | sort | xargs";

/// A swarm of one node, on which the project `blog` runs. `keys` are those of its service `web`.
fn host(keys: &str, rest: &str) -> Bench {
    let packages = &["busybox-static", "docker-compose"];
    let bench = Bench::up("switch", Spec { nodes: 1, engine: true, packages, ..Spec::default() });
    bench.on("n1", IMAGE);
    bench.on("n1", "mkdir /srv/blog");
    let file = format!(
        "services:\n  web: {{image: 'localhost/box:1', init: true, volumes: [./kept:/kept], {keys}}}\n{rest}"
    );
    fs::write(bench.path_on("n1", "/srv/blog/compose.yaml"), file).unwrap();
    bench.on("n1", "cd /srv/blog; docker compose up -d");
    bench.init_from("n1");
    confirmed(&bench, "up").exits(0);
    bench
}

pub(super) fn neighbours() {
    let network = "networks: {default: {driver_opts: {com.docker.network.driver.mtu: 1400}}}";
    let bench =
        &host("domainname: lan, mem_reservation: 64m, tmpfs: ['/a:uid=5'], ports: ['7010-7020:80']", network);
    bench.on(
        "n1",
        "docker network create -o com.docker.network.bridge.host_binding_ipv4=127.0.0.1 inner &&
         docker run -d --init --name admin --network inner -p 9000:80 localhost/box:1 &&
         docker run -d --init --name system --security-opt systempaths=unconfined localhost/box:1",
    );
    confirmed(bench, "stack import admin --swarm").exits(6).says("its port 80 only on 127.0.0.1");
    confirmed(bench, "stack import system --swarm").exits(6).says("`security_opt: systempaths`");

    bench.on("n1", "docker node update --availability drain n1");
    confirmed(bench, "stack import blog").exits(1).says("nothing was written");
    assert!(!bench.file("stacks").exists());
    bench.on("n1", "docker node update --availability active n1");
    let import = confirmed(bench, "stack import blog")
        .exits(0)
        .says("web loses `domainname`")
        .says("`tmpfs with uid`");
    let import = import.says("without `com.docker.network.driver.mtu=1400`");

    // These neighbours come after the import.
    for (network, error) in
        [("container:blog-web-1", "uses the network of"), ("blog_default", "with late (stopped)")]
    {
        bench.on("n1", &format!("docker create --name late --network {network} localhost/box:1"));
        confirmed(bench, "up").exits(1).prints(error);
        assert_eq!(bench.on("n1", RUNNING), "admin blog-web-1 system\n");
        bench.on("n1", "docker rm late");
    }
    confirmed(bench, "up").exits(0);
    let task = import.stderr.split('`').find(|part| part.starts_with("$(docker ps")).unwrap();
    assert!(bench.on("n1", &format!("docker port {task}")).contains(":7010"));

    // The container had no restart policy.
    bench.on("n1", "docker node update --availability drain n1");
    bench.settles_to("n1", RUNNING, "admin system");
    bench.on("n1", "docker node update --availability active n1");
    bench.settles_to("n1", RUNNING, "admin blog_web system");
}

pub(super) fn supervised() {
    // The deployment lasts until the check passes, and in a task, that needs the file.
    let check = "healthcheck: {test: 'cat /kept/ready', interval: 1s, start_period: 10m}";
    let bench = &host(&format!("restart: always, {check}"), "");
    confirmed(bench, "stack import blog").exits(0);
    let is_refused = || {
        confirmed(bench, "up").exits(1).says("something on n1 has started blog-web-1 again");
        assert_eq!(bench.on("n1", RUNNING), "blog-web-1\n");
        assert_eq!(bench.on("n1", "docker service ls -q"), "");
        assert_eq!(
            bench.on("n1", "docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' blog-web-1"),
            "always\n"
        );
    };

    bench.on("n1", "systemd-run -u blog -p Restart=always -p WorkingDirectory=/srv/blog docker compose up");
    bench.succeeds_on("n1", "journalctl -u blog | grep Attaching");
    is_refused();
    bench.on("n1", "systemctl stop blog; docker start blog-web-1");

    bench.on(
        "n1",
        "systemd-run sh -c 'until docker ps | grep blog_web; do sleep 1; done; docker start blog-web-1'",
    );
    is_refused();

    bench.on("n1", "touch /srv/blog/kept/ready");
    confirmed(bench, "up").exits(0);
    assert_eq!(bench.on("n1", RUNNING), "blog_web\n");
}

pub(super) fn stopped_replica() {
    let bench = &host("restart: always, deploy: {replicas: 2}", "");
    bench.on(
        "n1",
        "docker stop blog-web-2 &&
         docker run -d --init --name own -l com.docker.compose.project=blog -l com.docker.compose.service=web localhost/box:1",
    );
    confirmed(bench, "stack import blog").exits(0);
    confirmed(bench, "up").exits(0);
    assert_eq!(bench.on("n1", RUNNING), "blog_web own\n");
    assert_eq!(bench.on("n1", "docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' blog-web-2"), "no\n");
    confirmed(bench, "stack switch-back blog").exits(0);
    assert_eq!(bench.on("n1", RUNNING), "blog-web-1 own\n");
}
