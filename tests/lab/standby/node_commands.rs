//! A node command does all that follows from its edit of the inventory, and nothing else.

use std::fs;

use super::{NODES, lab, sections};
use crate::lost::kill_at;
use crate::support::Bench;
use crate::volumes::store::{self, in_task, shows, switch_off};
use crate::volumes::{NAS, skep};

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

/// n2 runs `shop`, which has a backup and an edit that is not deployed, and `late`, which has no backup.
fn with_two_projects(bench: &Bench) {
    let write = |name: &str, keys: &str| {
        let text = format!(
            "services: {{till: {{<<: *store, {keys}, volumes: ['sales:/data']}}}}\nvolumes: {{sales: }}\n"
        );
        store::write(bench, &format!("{name}.yml"), &text);
    };
    let inventory = |names: &[&str]| {
        let entry = |name: &&str| format!("{name}: {{files: [{name}.yml], compose_on: n2}}, ");
        let stacks = format!("stacks: {{{}", String::from_iter(names.iter().map(entry)));
        bench.inventory(&NODES[..2], &sections(bench, "to: nodes").replace("stacks: {", &stacks));
    };
    ["shop", "late"].into_iter().for_each(|name| write(name, "deploy: {}"));
    inventory(&["shop"]);
    skep(bench, "up").exits(0);
    bench.on("n2", &in_task("shop-till", "echo sold >/data/page"));
    skep(bench, "volume backup").exits(0);
    inventory(&["shop", "late"]);
    skep(bench, "stack deploy late").exits(0);

    write("shop", "deploy: {}, hostname: edited");
}

/// The project `shop` has a backup, but the new machine has files in its volume. The project `late` has none.
pub(super) fn replace_without_data() {
    let bench = &lab("no-data", None);
    with_two_projects(bench);
    bench.on(
        "n4",
        "echo other >$(docker volume inspect -f '{{.Mountpoint}}' $(docker volume create shop_sales))/page",
    );
    switch_off(bench, "n2");
    let replace = &format!("node replace n2 root@{}", bench.address("n4"));
    skep(bench, replace)
        .exits(1)
        .prints("get late from your files")
        .prints("late stays stopped: there is no copy of late_sales")
        .says("`skep stack start shop`");
    assert_eq!(bench.on("n4", "docker ps -qf name=-till"), "");
    for command in ["volume restore shop_sales", "stack start shop", "stack start late"] {
        skep(bench, command).exits(0);
    }
    shows(bench, "n4", "shop-till", "sold");
    assert_ne!(bench.on("n4", "docker inspect -f '{{.Config.Hostname}}' shop-till-1"), "edited\n");
    skep(bench, replace).exits(0).never("stays stopped");
}

/// After the kill, `skep up` would give `shop` its edit, and start `late` empty. A used spare would start `shop` on its old data.
pub(super) fn killed_replace() {
    let bench = &lab("killed", None);
    with_two_projects(bench);
    switch_off(bench, "n2");
    let replace = &format!("node replace n2 root@{}", bench.address("n4"));
    kill_at(bench, replace, "label skep.node=n2");
    let advice = format!("`skep {replace}`");
    skep(bench, "status").prints("the new machine of n2 has not yet got late and shop").prints(&advice);
    for command in ["up", "stack deploy late"] {
        skep(bench, command).exits(6).says(&advice);
    }
    skep(bench, replace).exits(0).prints("late stays stopped");
    shows(bench, "n4", "shop-till", "sold");
    assert_ne!(bench.on("n4", "docker inspect -f '{{.Config.Hostname}}' shop-till-1"), "edited\n");
    assert_eq!(bench.on("n4", "docker ps -qf name=late-till"), "");
    skep(bench, "up").exits(0);

    // The old machine becomes the spare, and has older data.
    bench.lab().start_node("n2").unwrap();
    bench.awake(&["n2"]);
    skep(bench, "status").prints("the old machine of n2 is on again");
    skep(bench, &format!("node rm {} --purge", bench.address("n2"))).exits(0);
    bench.on("n4", &in_task("shop-till", "echo newer >/data/page"));
    skep(bench, "volume backup").exits(0);
    bench.lab().stop_node("n4").unwrap();
    bench.settles("n1", |members| members.iter().any(|member| member.contains("Down")));
    skep(bench, &format!("node replace n2 root@{}", bench.address("n2")))
        .exits(1)
        .prints("get shop as it ran at its last backup");
    assert_eq!(bench.on("n2", "docker ps -qf name=-till"), "");
    for command in ["volume restore shop_sales", "stack start shop"] {
        skep(bench, command).exits(0);
    }
    shows(bench, "n2", "shop-till", "newer");
}

/// n2 has a service and a project, and holds the backups of n1, whose next backup fails.
pub(super) fn replace() {
    let bench = &lab("replace", None);
    store::write(
        bench,
        "shop.yml",
        "services: {till: {<<: *store, deploy: {}, restart: always, volumes: ['sales:/data']}}\nvolumes: {sales: }\n",
    );
    let on_n1 = "deploy: {placement: {constraints: [node.role == manager]}}";
    store::write(
        bench,
        "notes.yml",
        &format!("services: {{app: {{<<: *store, {on_n1}, volumes: ['all:/data']}}}}\nvolumes: {{all: }}\n"),
    );
    let stacks = "stacks: {shop: {files: [shop.yml], compose_on: n2}, notes: {files: [notes.yml]}, ";
    let backup = "to: nodes, volumes: {notes_all: {before: 'test ! -e /data/broken'}}";
    bench.inventory(&NODES[..2], &sections(bench, backup).replace("stacks: {", stacks));
    bench.on(NAS, "systemctl stop docker docker.socket");
    skep(bench, "up").exits(0);
    bench.on("n2", &in_task("shop-till", "echo sold >/data/page"));
    skep(bench, "volume backup").exits(0);

    bench.on("n1", &in_task("notes_app", ": >/data/broken"));
    let shop = fs::read_to_string(bench.file("shop.yml")).unwrap();
    fs::write(bench.file("shop.yml"), shop.replace("deploy: {}", "deploy: {}, hostname: edited")).unwrap();
    switch_off(bench, "n2");
    skep(bench, &format!("node replace n2 root@{}", bench.address("n4")))
        .exits(1)
        .says("notes_all")
        .prints("get shop as it ran at its last backup");
    let hostname = "docker inspect -f '{{.Config.Hostname}}' $(docker ps -qf name=shop-till)";
    assert_ne!(bench.on("n4", hostname), "edited\n");
    fs::write(bench.file("shop.yml"), shop).unwrap();
    shows(bench, "n4", "web_db", "first");
    shows(bench, "n4", "shop-till", "sold");
    bench.on("n1", "rm /var/lib/docker/volumes/notes_all/_data/broken");
    skep(bench, "volume backup").exits(0);
    skep(bench, "plan --exit-code").exits(0);
}
