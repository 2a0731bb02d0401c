//! Files that were on the node first, or that `files` places.

use std::fs;

use skep_lab::Spec;

use crate::import::containers::IMAGE;
use crate::projects::whole_host::STARTS;
use crate::projects::{NODES, bench, write};
use crate::support::{Bench, confirmed as skep};

const BY_HAND: &str = r#"set -e; mkdir -p /srv/apps/wiki/pages; cd /srv/apps/wiki
echo ZONE=home >../common.env; echo one >wiki.conf; echo text >pages/first; install -o 5 -m 400 wiki.conf key
cat >docker-compose.yml <<END
x-box: &box {image: "localhost/box:1", init: true, env_file: ../common.env}
services:
  web: {<<: *box, secrets: [key], volumes: [./wiki.conf:/wiki.conf:ro, ./pages:/pages]}
  db: {<<: *box, command: "sleep 9999 && more", ports: ["81:80"], volumes: ["rows:/rows:Z"]}
secrets: {key: {file: key}}
volumes: {rows: {}}
END
docker compose up -d; mkdir ../zone; cd ../zone
echo 'services: {app: {image: "localhost/box:1", init: true, env_file: ../common.env}}' >compose.yaml
docker compose up -d"#;

pub(super) fn imported() {
    let packages = &["busybox-static", "docker-compose"];
    let bench = &Bench::up("own-files", Spec { nodes: 1, engine: true, packages, ..Spec::default() });
    bench.on("n1", IMAGE);
    bench.on("n1", BY_HAND);
    let in_folder = |script: &str| bench.on("n1", &format!("cd /srv/apps/wiki; {script}"));
    let (own, before) = (in_folder("cat docker-compose.yml"), in_folder(STARTS));
    bench.init_from("n1");
    skep(bench, "stack import --all").exits(0);
    skep(bench, "up").exits(0);
    assert_eq!(in_folder(STARTS), before);
    assert_eq!(in_folder("cat *compose.y*"), own);
    assert_eq!(fs::read_to_string(bench.file("stacks/wiki/wiki/wiki.conf")).unwrap(), "one\n");
    assert_eq!(
        fs::read_link(bench.file("stacks/zone/common.env")).unwrap().to_str(),
        Some("../wiki/common.env")
    );
    in_folder("docker compose down; docker compose up -d");
    skep(bench, "plan --exit-code").exits(0);

    write(bench, "stacks/wiki/wiki/wiki.conf", "two\n");
    skep(bench, "up").exits(0).prints(".before-skep").never("wiki-db-1");
    assert_eq!(in_folder("cat docker-compose.yml.before-skep"), own);
    let seen =
        "docker exec wiki-web-1 sh -c 'cat /wiki.conf /pages/first; busybox stat -c %u.%a /run/secrets/key'";
    assert_eq!(in_folder(seen), "two\ntext\n5.400\n");
    let before = in_folder(STARTS);
    in_folder("docker compose up -d");
    assert_eq!(in_folder(STARTS), before);

    in_folder("sed -i s/home/away/ compose.yaml; docker compose up -d");
    write(bench, "stacks/wiki/wiki/wiki.conf", "three\n");
    skep(bench, "up").exits(1).prints("was edited on n1");
    skep(bench, "up --overwrite /srv/apps/wiki/compose.yaml").exits(0);
    in_folder("grep away compose.yaml.before-skep && docker inspect wiki-db-1 | grep ZONE=home");
}

const PLACED: &str = "stacks: {home: {files: [home.yml], compose_on: n1}, web: {files: [web.yml]}}
files: {conf: {from: conf, to: /srv/compose/home/conf}, site: {from: site, to: /srv/site}}\n";

pub(super) fn placed() {
    let bench = &bench(1);
    let service = "image: 'localhost/box:1', init: true";
    write(
        bench,
        "home.yml",
        &format!("services: {{app: {{{service}, command: sh /conf, volumes: ['./conf:/conf']}}}}"),
    );
    write(bench, "web.yml", &format!("services: {{app: {{{service}, volumes: ['/srv/site:/kept']}}}}"));
    fs::create_dir(bench.file("site")).unwrap();
    for (name, text) in [("conf", "sleep 1111"), ("site/rows", "seed"), ("site/page", "one")] {
        write(bench, name, text);
    }
    let seen = || bench.on("n1", "docker exec home-app-1 cat /conf; cat /srv/site/*");
    bench.inventory(&NODES[..1], PLACED);
    skep(bench, "up").exits(0);

    bench.on("n1", "printf +row >>/srv/site/rows; chown -R 7 /srv/site");
    skep(bench, "plan --exit-code").exits(0);
    skep(bench, "stack rm web").exits(0);
    write(bench, "site/page", "two");
    write(bench, "conf", "sleep 2222");
    skep(bench, "up").exits(0);
    assert_eq!(seen(), "sleep 2222twoseed+row");
    assert_eq!(bench.on("n1", "find /srv/site ! -uid 7"), "");
    write(bench, "conf", "exit 3");
    skep(bench, "up").exits(1).says("the last one runs again");
    write(bench, "conf", "sleep 2222");

    write(bench, "site/rows", "other");
    skep(bench, "up").exits(1).prints("--keep /srv/site/rows");
    skep(bench, "up --keep /srv/site/rows").exits(0);
    skep(bench, "plan --exit-code").exits(0);
    assert_eq!(seen(), "sleep 2222twoseed+row");
    skep(bench, "up --overwrite /srv/site/rows").exits(0);
    assert_eq!(seen(), "sleep 2222twoother");
}
