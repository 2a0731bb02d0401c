//! A commit neither starts a service without its pin, nor gives its files a second writer.

use std::env::consts::ARCH;

use super::{HOST_NETWORK, House, IDLE, ON_HOST};
use crate::support::Bench;

const IMAGE: &str = "localhost:1/sh:1";

pub(super) fn pins_and_writers() {
    let house = &install();
    push_database(house, "replicas: 1");
    house.skep("serve now").exits(0).prints("waiting for `skep up`: web_db");
    assert_eq!(house.bench.on("n1", "docker service ls -q -f name=web_db"), "");
    house.skep("up --yes").exits(0).prints("n1 as the node of");
    house.skep("serve now").exits(0);

    push_database(house, "replicas: 1, labels: {version: two}");
    house.skep("serve now").exits(0).never("waiting for");
    assert_eq!(house.inspect("web_db", ".Spec.Labels.version"), "two");
    let constraints = house.inspect("web_db", ".Spec.TaskTemplate.Placement.Constraints");
    assert_eq!(constraints, "[node.labels.skep.folder.srv.apps.db == here]");

    push_database(house, "replicas: 2");
    house.skep("serve now").exits(1).prints("two tasks can write to `/srv/apps/db`");
    assert_eq!(house.inspect("web_db", ".Spec.Mode.Replicated.Replicas"), "1");
}

fn install() -> House {
    let house = House { bench: Bench::with_registry("served-data", 1, None) };
    house.image("n1", IMAGE, "1");
    house.put_skep("n1");
    house.write(&format!("skep-{ARCH}"), "#!/bin/sh\nexec /usr/bin/skep \"$@\"\n");
    house.write("password", "open barley");
    house.bench.on("n1", "mkdir -p /srv/apps/db");
    let address = house.bench.address("n1");
    let key = house.bench.lab().key();
    let sections = format!(
        "stacks: {{web: {{files: [web.yml]}}}}
serve: {{on: n1, repository: {{url: 'git@{address}:home/stacks.git'}}, every: 1h}}
backup: {{to: 'sftp:root@{address}:/srv/backup', password: {{file: password}}, credentials: {}, volumes: {{/srv/apps: freeze}}}}\n",
        key.display()
    );
    house.bench.inventory(&[("n1", "manager")], &sections);
    write_stack(&house, "");
    house.skep("up --yes").exits(0);
    house.repository();
    let key = house.webhook("ssh-ed25519");
    house.bench.on("n1", &format!("mkdir /srv/git/.ssh; echo '{key}' >/srv/git/.ssh/authorized_keys"));
    house.push(&["cluster.yml", "web.yml"]);
    house.skep("serve now").exits(0);
    house
}

fn write_stack(house: &House, more: &str) {
    let app = super::service("app", IMAGE, ON_HOST);
    house.write("web.yml", format!("services:\n{app}{more}{HOST_NETWORK}"));
}

fn push_database(house: &House, deploy: &str) {
    let deploy = format!("deploy: {{update_config: {{monitor: 1s}}, {deploy}}}");
    let keys = format!("image: '{IMAGE}', command: ['{IDLE}'], volumes: [/srv/apps/db:/data], {ON_HOST}");
    write_stack(house, &format!("  db: {{{keys}, {deploy}}}\n"));
    house.push(&["cluster.yml", "web.yml"]);
}
