//! A rule for a folder covers all files below it.

use super::skep;
use super::store::{self, RESTIC, in_task, lose_all, shows, switch_off, switch_on};

const FILES: &str = "cd /srv/app; cat notes wiki/settings wiki/db/page | xargs";

pub(super) fn all_below() {
    let bench = &store::lab("below", 3, None);
    bench.lab().stop_node("n2").expect("the spare node goes off");
    bench.on("n1", "mkdir -p /srv/app/wiki/db /srv/app/cache");
    bench.on("n1", "cd /srv/app; echo notes >notes; echo settings >wiki/settings; echo big >cache/film");
    store::write(bench, "web.yml", "services: {db: {<<: *store, volumes: [/srv/app/wiki/db:/data]}}\n");
    let rules = "  volumes: {/srv/app: freeze, /srv/app/cache: skip}\n";
    store::inventory(bench, &["n1"], "{web: {files: [web.yml]}}", rules);
    skep(bench, "up").exits(0);
    bench.on("n1", &in_task("web_db", "echo first >/data/page"));
    skep(bench, "volume backup").exits(0);
    let stored = format!("{RESTIC} n1 ls --tag volume=/srv/app latest | grep ^/ | xargs");
    assert_eq!(bench.on("n1", &stored), "/app /app/notes /app/wiki /app/wiki/settings\n");

    let task = bench.on("n1", "docker ps -q");
    bench.on("n1", &format!("rm /srv/app/wiki/settings; {}", in_task("web_db", "echo second >/data/page")));
    skep(bench, "volume restore /srv/app").exits(0).prints("leave out /srv/app/wiki/db");
    assert_eq!(bench.on("n1", FILES), "notes settings second\n");
    assert_eq!(bench.on("n1", "cat /srv/app/cache/film; docker ps -q"), format!("big\n{task}"));

    skep(bench, "volume backup /srv/app").exits(0);
    lose_all(bench, &["n1"]).exits(0);
    shows(bench, "n1", "web_db", "second");
    assert_eq!(bench.on("n1", FILES), "notes settings second\n");
    skep(bench, "status").exits(0);
}

pub(super) fn on_two_nodes() {
    let bench = &store::lab("two-folders", 3, None);
    for node in ["n1", "n2"] {
        bench.on(node, &format!("mkdir -p /srv/app; echo {node} >/srv/app/notes"));
    }
    store::inventory(bench, &["n1", "n2"], "{}", "  volumes: {/srv/app: freeze}\n");
    skep(bench, "up").exits(0);
    skep(bench, "volume backup").exits(0);
    for node in ["n1", "n2"] {
        bench.on(node, "rm /srv/app/notes; touch /srv/app/other");
        skep(bench, &format!("volume restore /srv/app --on {node}")).exits(0);
        assert_eq!(bench.on(node, "cat /srv/app/notes"), format!("{node}\n"));
    }
}

/// Only the backup of the folder above it shows that a node may have the files of a new service.
pub(super) fn on_a_node_that_is_off() {
    let bench = &store::lab("folder-off", 3, None);
    bench.on("n1", "mkdir -p /srv/app/db /srv/app/new");
    bench.on("n2", "mkdir -p /srv/app/db; echo rows >/srv/app/db/page");
    let rules = "  volumes: {/srv/app: freeze}\n";
    store::inventory(bench, &["n1", "n2"], "{}", rules);
    skep(bench, "up").exits(0);
    skep(bench, "volume backup").exits(0);
    switch_off(bench, "n2");

    for (stack, folder) in [("web", "db"), ("blog", "new")] {
        let text = format!("services: {{db: {{<<: *store, volumes: [/srv/app/{folder}:/data]}}}}\n");
        store::write(bench, &format!("{stack}.yml"), &text);
    }
    store::inventory(bench, &["n1", "n2"], "{web: {files: [web.yml]}, blog: {files: [blog.yml]}}", rules);
    skep(bench, "stack deploy web").prints("n2 may have them");
    skep(bench, "stack deploy blog").prints("`skep volume use /srv/app/new n1 --empty`");
    assert_eq!(bench.on("n1", "docker service ls -q"), "");
    skep(bench, "volume use /srv/app/new n1 --empty");
    skep(bench, "stack deploy blog");
    bench.settles_to("n1", "docker ps -q -f name=blog_db | wc -l", "1");

    switch_on(bench, "n2");
    skep(bench, "up").exits(0);
    shows(bench, "n2", "web_db", "rows");
}

/// The backup is from before a service bound the folder.
pub(super) fn empty_and_in_use() {
    let bench = &store::lab("in-use", 3, None);
    bench.lab().stop_node("n2").expect("the spare node goes off");
    bench.on("n1", "mkdir -p /srv/app/db; cd /srv/app; echo notes >notes; echo old >db/page");
    let rules = "  volumes: {/srv/app: freeze}\n";
    store::inventory(bench, &["n1"], "{}", rules);
    skep(bench, "up").exits(0);
    skep(bench, "volume ls").exits(0).says("no node has a backup of the chosen folder /srv/app");
    skep(bench, "volume backup").exits(0);
    skep(bench, "volume ls").exits(0).never("no node has a backup");
    bench.on("n1", "rm /srv/app/notes /srv/app/db/page; touch /srv/app/other");
    store::write(bench, "web.yml", "services: {db: {<<: *store, volumes: [/srv/app/db:/data]}}\n");
    store::inventory(bench, &["n1"], "{web: {files: [web.yml]}}", rules);
    skep(bench, "up").exits(0);
    skep(bench, "volume restore /srv/app").exits(0);
    bench.on("n1", &in_task("web_db", "echo new >/data/page"));
    assert_eq!(bench.on("n1", "cat /srv/app/notes /srv/app/db/page | xargs"), "notes new\n");
}
