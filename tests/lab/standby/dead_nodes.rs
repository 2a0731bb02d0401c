//! The work of a dead node comes back as it ran, and only with its data.

use std::fs;

use super::{NODES, lab, sections, write_page};
use crate::lost::kill_at;
use crate::support::Bench;
use crate::volumes::store::{self, in_task, shows, switch_off, switch_on};
use crate::volumes::{NAS, skep};

const OTHER_FILES: &str =
    "echo other >$(docker volume inspect -f '{{.Mountpoint}}' $(docker volume create shop_sales))/page";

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

/// n2 dies with its two projects, and n4 has other files in the volume of `shop`. Returns the command that replaces n2.
fn with_used_spare(bench: &Bench) -> String {
    with_two_projects(bench);
    bench.on("n4", OTHER_FILES);
    switch_off(bench, "n2");
    format!("node replace n2 root@{}", bench.address("n4"))
}

/// The project `shop` has a backup, but the new machine has files in its volume. The project `late` has none.
pub(super) fn replace_without_data() {
    let bench = &lab("no-data", None);
    let replace = &with_used_spare(bench);
    skep(bench, replace)
        .exits(1)
        .prints("get late from your files")
        .prints("late stays stopped: there is no copy of late_sales")
        .says("`skep stack start shop`");
    assert_eq!(bench.on("n4", "docker ps -qf name=-till"), "");
    skep(bench, "stack start shop")
        .exits(1)
        .prints("help: first run `skep volume restore shop_sales --on n2`\n");
    for command in ["volume restore shop_sales", "stack start shop"] {
        skep(bench, command).exits(0).never("starts with nothing");
    }
    skep(bench, "stack start late").exits(0).prints("late starts with nothing in late_sales");
    shows(bench, "n4", "shop-till", "sold");
    assert_ne!(bench.on("n4", "docker inspect -f '{{.Config.Hostname}}' shop-till-1"), "edited\n");
    skep(bench, replace).exits(0).never("stays stopped");
}

/// The repeated command cannot know whose files the new machine has in the volume of `shop`. Its advice must end the replacement.
pub(super) fn killed_replace_with_other_files() {
    let bench = &lab("other-files", None);
    let replace = &with_used_spare(bench);
    kill_at(bench, replace, "label skep.node=n2");
    skep(bench, replace).exits(1).says("`skep volume restore shop_sales`").says("`skep stack start shop`");
    assert_eq!(bench.on("n4", "docker ps -qf name=-till"), "");
    skep(bench, "volume restore shop_sales").exits(0).prints("leave the project shop stopped");
    let reminder = "shop is stopped until `skep stack start shop`";
    skep(bench, replace).exits(0).says(reminder);
    skep(bench, "stack start shop").exits(0);
    skep(bench, replace).exits(0).never(reminder);
    shows(bench, "n4", "shop-till", "sold");
    assert_ne!(bench.on("n4", "docker inspect -f '{{.Config.Hostname}}' shop-till-1"), "edited\n");
    skep(bench, "up").exits(0);
    assert_eq!(bench.on("n4", "docker ps -qf name=late-till"), "");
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

/// The new machine has other files in both volumes of a service. Each help names one of them.
pub(super) fn replace_two_volumes() {
    let bench = &lab("two-volumes", None);
    let web = "services: {db: {<<: *store, volumes: ['db:/data', 'log:/log']}}\nvolumes: {db: , log: }\n";
    store::write(bench, "web.yml", web);
    for (node, volume) in [("n2", "web_log"), ("n4", "web_log"), ("n4", "web_db")] {
        bench.on(node, &OTHER_FILES.replace("shop_sales", volume));
    }
    bench.inventory(&NODES[..2], &sections(bench, "to: nodes"));
    skep(bench, "up").exits(0);
    skep(bench, "volume backup").exits(0);
    switch_off(bench, "n2");
    let replace = &format!("node replace n2 root@{}", bench.address("n4"));
    for volume in ["web_db", "web_log"] {
        skep(bench, replace).exits(1).says(&format!("`skep volume restore {volume}`"));
        assert_eq!(bench.on("n4", "docker ps -qf name=web_db"), "");
        skep(bench, &format!("volume restore {volume}")).exits(0);
    }
    shows(bench, "n4", "web_db", "first");
    skep(bench, replace).exits(0);
}

/// A machine that has had its first login keeps its host name.
pub(super) fn replace_host_name() {
    let bench = &lab("host-name", None);
    let on_n2 = "deploy: {placement: {constraints: [node.hostname == n2]}}";
    store::write(
        bench,
        "web.yml",
        &format!("services: {{db: {{<<: *store, {on_n2}, volumes: ['db:/data']}}}}\nvolumes: {{db: }}\n"),
    );
    bench.inventory(&NODES[..2], &sections(bench, "to: nodes"));
    skep(bench, "up").exits(0);
    skep(bench, "volume backup").exits(0);
    switch_off(bench, "n2");
    let (replace, rename) = (
        &format!("node replace n2 root@{}", bench.address("n4")),
        "hostnamectl set-hostname n2; systemctl restart docker",
    );
    skep(bench, replace).exits(1).says("the new machine of n2 is called n4").says(rename);
    bench.on("n4", rename);
    shows(bench, "n4", "web_db", "first");
    skep(bench, replace).exits(0);
}

/// Only the lost node meets the constraint, and no deployment can change that while the data are missing.
pub(super) fn lost_with_constraint(has_pin: bool) {
    let bench = &lab("constraint", None);
    let write = |constraints: &str| {
        let deploy = format!("deploy: {{placement: {{constraints: [{constraints}]}}}}");
        let web =
            format!("services: {{db: {{<<: *store, {deploy}, volumes: ['db:/data']}}}}\nvolumes: {{db: }}\n");
        store::write(bench, "web.yml", &web);
    };
    write("node.role == worker");
    bench.inventory(&NODES[..2], &sections(bench, "to: nodes"));
    skep(bench, "up").exits(0);
    skep(bench, "volume backup").exits(0);
    let pin = "'node.labels.skep.volume.web_db == here'";
    let (error, add) = if has_pin {
        ("error: web_db waits for web_db", String::new())
    } else {
        bench.on("n1", &format!("docker service update --quiet --constraint-rm {pin} web_db"));
        ("error: web_db: no node meets the constraint", format!(" --constraint-add {pin}"))
    };
    switch_off(bench, "n2");
    skep(bench, "node lost n2")
        .exits(1)
        .prints("web_db cannot move")
        .says(error)
        .never("verified")
        .never("next:");
    skep(bench, "status").exits(1).never("has not yet gone to the other nodes");
    skep(bench, "node lost n2").exits(1).says(error);

    let update = &format!("docker service update --detach{add} --constraint-rm 'node.role == worker' web_db");
    skep(bench, "volume restore web_db --on n1").exits(6).prints(update);
    write("");
    bench.on("n1", update);
    skep(bench, "volume restore web_db --on n1").exits(0);
    shows(bench, "n1", "web_db", "first");
    skep(bench, "up").exits(0);
}

/// n2 has `web_db`, and a backup of it.
fn with_service_on_worker(bench: &Bench) {
    let on_n2 = "deploy: {placement: {constraints: [node.role == worker]}}";
    let web =
        format!("services: {{db: {{<<: *store, {on_n2}, volumes: ['db:/data']}}}}\nvolumes: {{db: }}\n");
    store::write(bench, "web.yml", &web);
    bench.inventory(&NODES[..2], &sections(bench, "to: nodes"));
    skep(bench, "up").exits(0);
    skep(bench, "volume backup").exits(0);
}

/// Without its pin, the swarm starts `web_db` on n1, with an empty volume.
fn unpin(bench: &Bench) {
    let free =
        "--constraint-rm 'node.role == worker' --constraint-rm 'node.labels.skep.volume.web_db == here'";
    bench.on("n1", &format!("docker service update --detach --restart-delay 30s {free} web_db"));
    shows(bench, "n1", "web_db", "fresh");
}

/// The service goes back to its data, and what it has written meanwhile is kept.
pub(super) fn replaced_without_pin() {
    let bench = &lab("new-no-pin", None);
    with_service_on_worker(bench);
    switch_off(bench, "n2");
    unpin(bench);
    skep(bench, &format!("node replace n2 root@{}", bench.address("n4")))
        .exits(0)
        .prints("one with the rule `skip` starts empty")
        .prints("moves to n2");
    shows(bench, "n4", "web_db", "first");
    assert_eq!(bench.on("n1", "cat /var/lib/docker/volumes/web_db/_data/page").trim(), "fresh");
    skep(bench, "status").prints("web_db has 2 copies");
}

/// A backup copies the empty volume too. The restore must not take the delay of the service's restart for a failure.
pub(super) fn lost_without_pin() {
    let bench = &lab("no-pin", None);
    with_service_on_worker(bench);
    let image =
        bench.on("n1", "docker service inspect -f '{{.Spec.TaskTemplate.ContainerSpec.Image}}' web_db");
    let options =
        "--quiet --no-resolve-image --name late --constraint node.role==worker --mount src=late,dst=/data";
    bench.on("n1", &format!("docker service create {options} --entrypoint sleep {} 9999", image.trim()));
    switch_off(bench, "n2");
    bench.on("n1", "docker service update --detach --constraint-rm node.role==worker late");
    unpin(bench);

    let (error, restore) =
        ("has started web_db on n1, without what n2 had in web_db", "volume restore web_db --of n2 --on n1");
    skep(bench, "volume restore --lost n2").prints(error).never("no service of the swarm");
    skep(bench, "node lost n2")
        .exits(1)
        .prints("late starts without what n2 had in late")
        .prints(error)
        .says(error)
        .says(restore)
        .never("verified");
    skep(bench, "volume backup").exits(0);
    skep(bench, "node lost n2").exits(1).says(error);
    skep(bench, restore).exits(0);
    shows(bench, "n1", "web_db", "first");
    skep(bench, "node lost n2").exits(0).never(error);
}

/// n4 holds the backups of n2. n1 has stood in for it, and has the only copy after both are lost.
pub(super) fn lost_with_holder(holder_was_back: bool) {
    let bench = &lab("with-holder", None);
    let shop = "services: {till: {<<: *store, deploy: {}, volumes: ['sales:/data']}}\nvolumes: {sales: }\n";
    store::write(bench, "shop.yml", shop);
    let stacks = "stacks: {shop: {files: [shop.yml], compose_on: n2}, ";
    bench.inventory(&NODES, &sections(bench, "to: nodes").replace("stacks: {", stacks));
    skep(bench, "up").exits(0);
    let back_up = |page: &str| {
        write_page(bench, "n2", page);
        bench.on("n2", &in_task("shop-till", &format!("echo {page} >/data/page")));
        bench.on("n2", "systemctl start skep-backup@nightly");
    };
    switch_off(bench, "n4");
    back_up("older");
    if holder_was_back {
        switch_on(bench, "n4");
        back_up("newer");
        switch_off(bench, "n4");
    }
    store::write(bench, "shop.yml", &shop.replace("deploy: {}", "deploy: {}, hostname: edited"));

    switch_off(bench, "n2");
    if holder_was_back {
        skep(bench, "volume restore web_db --on n1").exits(6).prints("n4");
    }
    skep(bench, "node lost n2 n4").exits(0).never("no copy");
    shows(bench, "n1", "web_db", "older");
    shows(bench, "n1", "shop-till", "older");
    assert_ne!(bench.on("n1", "docker inspect -f '{{.Config.Hostname}}' shop-till-1"), "edited\n");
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
