//! Stacks with `compose_on`, which Debian's Docker Compose runs.

pub(crate) mod whole_host;

use std::fs;
use std::time::Duration;

use skep_lab::Spec;

use crate::import::containers::IMAGE;
use crate::support::{Bench, Test, confirmed as skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("a_whole_compose_host_is_taken_as_it_is_and_outlives_its_node", whole_host::life),
        ("a_project_is_deployed_changed_taken_back_and_removed", commands),
        ("a_project_in_an_overlay_outlasts_drains_reboots_and_power_cuts", overlay),
        ("a_single_container_is_made_again_once_with_all_its_settings", single_container),
        ("a_project_follows_its_data_and_never_starts_empty", moves),
    ]
}

pub(crate) const NODES: [(&str, &str); 2] = [("n1", "manager"), ("n2", "worker")];
const RUNNING: &str = "docker ps --format '{{.Names}}' | cut -d. -f1 | sort | xargs";

const HOME: &str = r#"x-box: &box {image: "localhost/box:1", init: true, restart: always}
services:
  vpn: {<<: *box, ports: ["127.0.0.1:8080:80"], environment: {VERSION: one}}
  web:
    <<: *box
    network_mode: service:vpn
    command: [sh, -c, 'echo "serves $$0"; echo hello >>/www/index.html; exec httpd -f -h /www']
    volumes: [./www:/www]
  db: {<<: *box, user: "1000", secrets: [key], volumes: [rows:/kept]}
  once: {image: "localhost/box:1", command: [sh, -c, "echo ran >>/www/once"], volumes: [./www:/www]}
secrets: {key: {file: key.txt}}
volumes: {rows: {}}
"#;

/// Nodes with an engine and an image, and without Compose.
pub(crate) fn bench(nodes: usize) -> Bench {
    let bench =
        Bench::up("project", Spec { nodes, engine: true, packages: &["busybox-static"], ..Spec::default() });
    for (node, _) in &NODES[..nodes] {
        bench.on(node, IMAGE);
    }
    write(&bench, "key.txt", "open-sesame");
    bench
}

pub(crate) fn write(bench: &Bench, name: &str, text: &str) {
    fs::write(bench.file(name), text).unwrap();
}

fn commands() {
    let bench = &bench(1);
    let page = || bench.on("n1", "busybox wget -qO- 127.0.0.1:8080");
    let database = || bench.on("n1", "docker inspect -f '{{.State.Pid}}' home-db-1");
    write(bench, "home.yml", HOME);
    bench.inventory(&NODES[..1], "stacks: {home: {files: [home.yml], compose_on: n1}}\n");
    skep(bench, "up").exits(0).prints("docker-compose").prints("create  service home_web").never("sesame");
    assert_eq!(page(), "hello\n");
    assert_eq!(bench.try_on("n1", &format!("busybox wget -qO- {}:8080", bench.address("n1"))), None);
    assert_eq!(bench.try_on("n1", "runuser -u nobody ls /var/lib/skep-projects"), None);
    skep(bench, "plan --exit-code").exits(0);
    assert_eq!(
        bench.skep(&["stack", "exec", "home_db", "cat", "/run/secrets/key"]).exits(0).stdout,
        "open-sesame"
    );
    skep(bench, "stack ls").exits(0).prints("home (Compose on n1)").prints("4/4");
    skep(bench, "stack ps home").exits(0).prints("home-once-1").prints("exited (0)");
    skep(bench, "stack logs home web").exits(0).prints("web-1@n1 | serves sh");
    skep(bench, "stack rollback home").exits(1).says("no previous version");

    let before = database();
    let second = &HOME.replace("one}", "two}");
    write(bench, "home.yml", second);
    skep(bench, "up").exits(0).prints("recreates home-vpn-1").prints("recreates home-web-1");
    assert_eq!(page(), "hello\nhello\n");
    assert_eq!(database(), before);

    write(
        bench,
        "home.yml",
        &second.replace("user:", "restart: no, command: cat /run/secrets/key /gone, user:"),
    );
    skep(bench, "stack deploy home").exits(1).says("the last one runs again").says("/gone").never("sesame");
    skep(bench, "status").exits(0).prints("home_db");
    write(bench, "home.yml", second);
    skep(bench, "stack diff home --exit-code").exits(0);

    bench.on("n1", "docker pause home-web-1");
    skep(bench, "stack ls").exits(0).prints("3/4");
    let status = bench.skep(&["status"]).exits(1).prints("its container is paused").stdout;
    let cure = status.split('`').find_map(|code| code.split_once("ssh n1 ")).unwrap().1;
    bench.on("n1", cure);
    skep(bench, "status").exits(0).never("has ended");
    for restarts in 1..=3 {
        bench.on("n1", "kill -KILL $(docker inspect -f '{{.State.Pid}}' home-db-1)");
        let state = "docker inspect -f '{{.RestartCount}} {{.State.Status}}' home-db-1";
        bench.settles_within(Duration::from_secs(60), "n1", state, &format!("{restarts} running"));
    }
    skep(bench, "status").prints("home_db: its container on n1 has ended 3 times");
    bench.on("n1", "docker stop home-web-1");
    skep(bench, "status").exits(1).prints("home_web").says("skep -i");
    write(bench, "key.txt", "other-sesame");
    skep(bench, "up").exits(0).prints("start   service home_web").prints("secrets.key").never("sesame");
    assert_eq!(bench.on("n1", "docker exec home-db-1 cat /run/secrets/key"), "other-sesame");
    skep(bench, "stack restart home_vpn").exits(0).prints("restarts home-web-1");
    assert_eq!(page().lines().count(), 4);
    bench.on("n1", "docker restart home-vpn-1");
    skep(bench, "status").exits(1).prints("has cut it off");
    skep(bench, "up").exits(0).prints("recreates home-web-1");
    assert_eq!(page().lines().count(), 5);

    skep(bench, "stack rm home").exits(0).prints("with home-db-1").prints("/kept in home-web-1");
    assert_eq!(
        bench.on("n1", "docker ps -aq; ls /var/lib/skep-projects; cat /srv/compose/home/www/once"),
        "ran\n"
    );
    bench.on("n1", "docker volume inspect home_rows");
    bench.inventory(&NODES[..1], "");
    skep(bench, "up").exits(0).never("keep running");
    bench.on("n1", "test ! -e /etc/skep-projects");
}

const PROXY: &str = "services:
  proxy: {image: 'localhost/box:1', init: true, networks: [front], volumes: [{type: tmpfs, target: /kept}],
          deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.role == manager]}}}
networks: {front: {name: front, attachable: true}}";

fn overlay() {
    let bench = &bench(2);
    let joined = HOME
        .replace("environment:", "networks: [front], environment:")
        .replace("user:", "restart: no, user:");
    write(bench, "home.yml", &(joined + "networks: {front: {external: true}}"));
    write(bench, "edge.yml", PROXY);
    bench.inventory(
        &NODES,
        "stacks: {edge: {files: [edge.yml]}, home: {files: [home.yml], compose_on: n2, needs: [edge]}}\n",
    );
    let all = "home-db-1 home-vpn-1 home-web-1";
    let is_served = || {
        assert_eq!(bench.on("n2", RUNNING).trim(), all);
        bench.succeeds_on("n1", "timeout 5 docker exec $(docker ps -q) wget -qO- vpn | grep hello");
    };
    skep(bench, "up").exits(0);
    is_served();
    skep(bench, "node drain n2").exits(0).never("home_web");
    is_served();
    skep(bench, "node activate n2").exits(0);
    skep(bench, "node reboot n2").exits(0).prints("stops with the engine of n2");
    is_served();

    bench.lab().stop_node("n2").unwrap();
    bench.settles("n1", |members| members[1].contains("Down"));
    skep(bench, "status --wait 0").exits(5).prints("wait for n2, which is down: home_db, home_once");
    bench.lab().start_node("n2").unwrap();
    bench.settles_to("n2", RUNNING, all);
    is_served();
    assert_eq!(bench.on("n2", "cat /srv/compose/home/www/once"), "ran\n");

    // Without skep's unit, the container without a restart policy stays down.
    bench.on("n2", "systemctl disable --now skep-projects");
    skep(bench, "node reboot n2").exits(1).says("home_db");
    skep(bench, "up").exits(0);
    is_served();

    skep(bench, "shutdown").exits(0).prints("stops with n2");
    for (node, _) in NODES {
        bench.lab().stop_node(node).unwrap();
        bench.lab().start_node(node).unwrap();
    }
    skep(bench, "start").exits(0);
    is_served();
    bench.inventory(&NODES, "");
    skep(bench, "node rm n2").exits(0).prints("stays on n2, without skep");
    bench.on("n2", "docker exec home-db-1 cat /run/secrets/key; test ! -e /etc/skep-projects");
}

const RUN: &str = r#"docker network create --subnet 172.29.7.0/24 inner
docker run -d --init --name Old.box --restart unless-stopped --pid host --network inner --ip 172.29.7.9 -p 127.0.0.1:81:80 \
    --tmpfs /a:exec,uid=5 --shm-size 80m --domainname lan --cap-add NET_ADMIN -e 'ODD={{.Node.ID}} $HOME' -e API_TOKEN=sesame localhost/box:1
docker exec Old.box sh -c 'echo first >/kept/file'"#;

const SETTINGS: &str = r#"docker inspect -f '{{with .HostConfig}}{{.PidMode}} {{.PortBindings}} {{.Tmpfs}} {{.ShmSize}} {{.RestartPolicy}}{{end}}
{{.Config.Domainname}} {{.NetworkSettings.Networks.inner.IPAddress}}' Old.box; docker exec Old.box sh -c 'echo $ODD $API_TOKEN; cat /kept/file'"#;

fn single_container() {
    let bench = &bench(1);
    bench.on("n1", RUN);
    let before = bench.on("n1", SETTINGS);
    bench.init_from("n1");
    skep(bench, "stack import").exits(0).prints("Old.box");
    skep(bench, "stack import Old.box").exits(0).says("Compose runs Old.box").never("sesame").never("loses");
    skep(bench, "stack import --all").exits(0).says("Nothing to do");
    let file = "stacks/old-box/compose.yml";
    let good = fs::read_to_string(bench.file(file)).unwrap();
    write(bench, file, &good.replace("    pid:", "    working_dir: /bin/busybox\n    pid:"));
    skep(bench, "up").exits(1).says("the last one runs again");
    assert_eq!(bench.on("n1", SETTINGS), before);

    write(bench, file, &good);
    skep(bench, "up").exits(0).prints("recreates Old.box");
    assert_eq!(bench.on("n1", SETTINGS), before);
    assert_eq!(bench.on("n1", "docker compose -p old-box ps --format '{{.Name}}'"), "Old.box\n");
    assert_eq!(bench.on("n1", RUNNING), "Old\n");
    skep(bench, "plan --exit-code").exits(0);

    // The files of this project are gone.
    bench.on("n1", "echo 'services: {web: {image: \"localhost/box:1\", init: true}}' | docker compose -p wiki -f - up -d");
    bench.on("n1", "docker exec wiki-web-1 sh -c 'echo page >/kept/file'");
    skep(bench, "stack import wiki --compose").exits(0).prints("recreates wiki-web-1");
    for command in ["up", "stack rm wiki", "up"] {
        skep(bench, command).exits(0);
    }
    assert_eq!(bench.on("n1", "docker exec wiki-web-1 cat /kept/file"), "page\n");
}

fn moves() {
    let bench = &bench(2);
    write(bench, "home.yml", HOME);
    write(bench, "password", "barley-and-rye");
    let run_on = |node: &str| {
        let backup = format!(
            "{{to: 'sftp:root@{}:/srv/backup', credentials: {}, password: {{file: password}}, volumes: {{/srv/compose: freeze}}}}",
            bench.address("n1"),
            bench.lab().key().display()
        );
        bench.inventory(
            &NODES,
            &format!("backup: {backup}\nstacks: {{home: {{files: [home.yml], compose_on: {node}}}}}\n"),
        );
        skep(bench, "up")
    };
    let rows = |node| bench.on(node, "docker exec home-db-1 cat /kept/rows");
    let add_row =
        |row: &str| bench.on("n2", &format!("docker exec -u 0 home-db-1 sh -c 'echo {row} >>/kept/rows'"));
    bench.on("n1", "mkdir /srv/backup");
    run_on("n2").exits(0);
    add_row("first");
    skep(bench, "volume backup").exits(0);
    add_row("wrong");
    skep(bench, "volume restore home_rows").exits(0).prints("stop the project home");
    assert_eq!(rows("n2"), "first\n");
    add_row("newest");

    skep(bench, "volume move home_rows n1").exits(6).prints("change its `compose_on`");
    bench.on("n2", "docker exec home-web-1 sh -c 'echo mine >/kept/file'");
    bench.on("n1", "printf '#!/bin/sh\\ncase $1 in --extract) exit 2; esac; exec /bin/tar \"$@\"' | install /dev/stdin /usr/local/bin/tar");
    run_on("n1").exits(1).says("runs again on n2");
    assert_eq!(rows("n2"), "first\nnewest\n");
    bench.on("n1", "rm /usr/local/bin/tar");
    for (old, new) in [("n2", "n1"), ("n1", "n2")] {
        run_on(new).exits(0).prints(&format!("home_rows from {old}"));
        assert_eq!(rows(new), "first\nnewest\n");
        assert_eq!(bench.on(new, "docker exec home-web-1 cat /kept/file"), "mine\n");
        assert_eq!(bench.on(old, "docker ps -aq"), "");
        skep(bench, "status").exits(0).never("warning");
        skep(bench, "plan --exit-code").exits(0);
    }

    // A project that was removed takes nothing along.
    skep(bench, "stack rm home").exits(0);
    let refused = run_on("n1").exits(1).prints("without the data of home_rows, which are on n2");
    assert_eq!(bench.on("n1", "docker ps -aq"), "");
    for command in refused.stdout.split('`').filter(|part| part.starts_with("skep volume move")) {
        skep(bench, &command["skep ".len()..]).exits(0);
    }
    run_on("n1").exits(0);
    assert_eq!(rows("n1"), "first\nnewest\n");
    assert_eq!(bench.on("n1", "grep -c hello /srv/compose/home/www/index.html"), "6\n");
    skep(bench, "status").exits(0);

    let inventory = fs::read_to_string(bench.inventory_path()).unwrap();
    fs::write(bench.inventory_path(), inventory.replace("{home: {", "{house: {was: home, ")).unwrap();
    skep(bench, "up").exits(1).prints("`skep stack rm home`");
    skep(bench, "stack rm home").exits(0);
    skep(bench, "up").exits(0).never(", empty");
    assert_eq!(bench.on("n1", "docker exec house-db-1 cat /kept/rows"), "first\nnewest\n");
}
