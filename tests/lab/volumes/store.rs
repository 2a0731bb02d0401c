//! A swarm whose services make a new store in an empty folder, as nearly all applications do.

use std::fs;

use skep_lab::Spec;

use super::{NAS, skep, to_nas};
use crate::support::Bench;

pub(crate) const RESTIC: &str = "/usr/local/lib/skep/skep-backup backup restic";

/// The keys of such a service. Its store is `/data/page`.
pub(super) const STORE: &str = r#"
x-store: &store
  image: page
  command: [sh, -c, "trap exit TERM; [ -s /data/page ] || echo fresh >/data/page; sleep infinity & wait"]
  deploy: {restart_policy: {delay: 1s}, update_config: {monitor: 1s}}
"#;

/// A lab whose NAS also has the image `page`.
pub(crate) fn lab(test: &str, nodes: usize, release: Option<&str>) -> Bench {
    let (release, packages) = (release.map(str::to_owned), &["docker-registry", "python3"]);
    let bench = Bench::up(test, Spec { nodes, engine: true, release, packages, ..Spec::default() });
    bench.on(
        NAS,
        "printf 'version: 0.1\\nstorage: {filesystem: {rootdirectory: /srv/registry}}\\nhttp: {addr: \":5000\"}\\n' >/etc/docker/registry/config.yml
         install -d -o docker-registry /srv/registry && systemctl restart docker-registry",
    );
    push_image(&bench, "page", "bin/sh bin/sleep bin/cat");
    bench
}

/// Gives the NAS an image with these programs.
pub(crate) fn push_image(bench: &Bench, name: &str, programs: &str) {
    let script = format!(
        "cd / && tar -ch {programs} $(ldd {programs} | grep -o '/lib[^ ]*' | sort -u) | docker import - localhost:5000/library/{name}
         for try in $(seq 30); do docker push -q localhost:5000/library/{name} && break; sleep 1; done"
    );
    bench.on(NAS, &script);
}

/// The section `engine`, with which nodes find that image.
pub(crate) fn mirror(bench: &Bench) -> String {
    format!("engine: {{options: {{registry-mirrors: [\"http://{}:5000\"]}}}}\n", bench.address(NAS))
}

/// Writes an inventory with these nodes, of which the first is the manager.
pub(crate) fn inventory(bench: &Bench, nodes: &[&str], stacks: &str, backup: &str) {
    let roles: Vec<_> =
        nodes.iter().map(|node| (*node, if *node == nodes[0] { "manager" } else { "worker" })).collect();
    bench.inventory(&roles, &format!("{}stacks: {stacks}\n{}", mirror(bench), to_nas(bench, backup)));
}

pub(crate) fn write(bench: &Bench, file: &str, services: &str) {
    fs::write(bench.file(file), format!("{STORE}{services}")).expect("the stack is written");
}

pub(crate) fn in_task(service: &str, script: &str) -> String {
    format!("docker exec $(docker ps -q -f name={service}) sh -c '{script}'")
}

/// Waits until a service runs on a node, with this page.
#[track_caller]
pub(crate) fn shows(bench: &Bench, node: &str, service: &str, page: &str) {
    bench.settles_to(node, &format!("{} 2>&1; true", in_task(service, "cat /data/page")), page);
}

/// Switches a worker off, and waits until the swarm has noticed.
pub(crate) fn switch_off(bench: &Bench, node: &str) {
    bench.lab().stop_node(node).expect("the node goes off");
    bench.settles("n1", |members| members.contains(&format!("{node} Down")));
}

pub(crate) fn switch_on(bench: &Bench, node: &str) {
    bench.lab().start_node(node).expect("the node boots");
    bench.awake(&[node]);
    bench.settles("n1", |members| members.contains(&format!("{node} Ready")));
}

/// Loses all machines and all journals, and lets `up` begin again.
pub(super) fn lose_all(bench: &Bench, nodes: &[&str]) -> crate::support::Run {
    nodes.iter().for_each(|node| bench.lab().stop_node(node).expect("the node is lost"));
    fs::remove_dir_all(bench.state()).expect("the journals are lost");
    nodes.iter().for_each(|node| flash_again(bench, node));
    skep(bench, "up")
}

/// Boots a lost node, and takes from it all but its packages.
pub(crate) fn flash_again(bench: &Bench, node: &str) {
    bench.lab().start_node(node).expect("the node boots");
    bench.on(
        node,
        "systemctl stop docker docker.socket 'skep-backup*'; ctr -n moby task ls -q | xargs -r ctr -n moby task rm -f
         rm -rf /var/lib/docker /var/lib/skep/backup /etc/skep /var/cache/skep-backup /var/log/starts /srv/app
         systemctl reset-failed; systemctl start docker",
    );
}
