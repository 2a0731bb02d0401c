//! A node command does all that follows from its edit of the inventory, and nothing else.

use std::fs;

use super::NODES;
use crate::support::Bench;
use crate::volumes::skep;

const READER: &str = "
services:
  app:
    image: localhost/sleeper
    stop_grace_period: 0s
    volumes: ['./peers:/peers:ro']
    deploy: {placement: {constraints: [node.hostname == n1]}, update_config: {monitor: 1s}}
";

pub(super) fn leave_nothing() {
    let bench = &Bench::with_engine("edits", 3);
    fs::write(bench.file("peers"), "{{ nodes | length }}").unwrap();
    fs::write(bench.file("motto"), "old").unwrap();
    bench.give_sleeper(&["n1"]);
    bench.on("n1", "docker tag sleeper localhost/sleeper");
    fs::write(bench.file("web.yml"), READER).unwrap();
    fs::write(bench.file("app.yml"), READER.split("    deploy").next().unwrap()).unwrap();
    bench.inventory(
        &NODES[..1],
        "serve: {on: n1}\nfirewall: true\nstacks: {web: {files: [web.yml]}, app: {files: [app.yml], compose_on: n1}}\nfiles:\n  peers: {from: peers, to: /srv/peers, template: true, restart: true}\n  motto: {from: motto, to: /srv/motto}\n",
    );
    skep(bench, "up").exits(0);
    let add = format!("node add root@{} root@{}", bench.address("n2"), bench.address("n3"));
    for (command, peers) in
        [(&*add, "3"), ("node promote n2 n3", "3"), ("node demote n2 n3", "3"), ("node rm n3", "2")]
    {
        skep(bench, command).exits(0).never("pending");
        let in_containers = "for pid in $(docker inspect -f '{{.State.Pid}}' $(docker ps -q)); do cat /proc/$pid/root/peers; done";
        assert_eq!(bench.on("n1", in_containers), peers.repeat(2), "{command}");
        skep(bench, "plan --exit-code").exits(0);
    }

    fs::write(bench.file("motto"), "new").unwrap();
    let inventory = fs::read_to_string(bench.inventory_path()).unwrap();
    let limited = format!("firewall: {{limit: {{'8080': [{}/24]}}}}", bench.ip(0));
    fs::write(bench.inventory_path(), inventory.replace("firewall: true", &limited)).unwrap();
    let add = skep(bench, &format!("node add root@{}", bench.address("n3")));
    add.exits(0)
        .prints("also needs changes on n1 and n2")
        .prints("pending changes of `firewall` on n1 and n2");
    assert_eq!(bench.on("n1", "cat /srv/motto"), "old");
    skep(bench, "up").exits(0);

    skep(bench, "node rm n3 --limit n3").exits(0);
    assert_eq!(bench.on("n1", "cat /srv/peers"), "3");
}
