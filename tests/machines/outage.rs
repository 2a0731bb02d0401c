//! A server with an NFSv4 root of its own, as OpenMediaVault has, serves a share. Then its NFS server stops.

use std::fs;
use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Test, confirmed as skep};
use crate::common::phone::Phone;

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_a_share_below_a_root_is_mounted_and_its_outage_is_named", run)]
}

const STACK: &str = "
x-task: &task {image: localhost/sleeper, networks: [host], stop_grace_period: 0s, deploy: {placement: {constraints: [node.hostname == n3]}}}
networks: {host: {external: true}}
services:
  reader: {<<: *task, volumes: ['/mnt/docs:/docs']}
  other: {<<: *task}
";

/// n1 is a lab node, and watches. n2 serves the share, and n3 mounts it.
fn run() {
    let spec = Spec {
        nodes: 1,
        machines: vec![Arch::Amd64; 2],
        engine: true,
        packages: &["python3"],
        ..Spec::default()
    };
    let bench = &Bench::up("outage", spec);
    let phone = Phone::listen(bench);
    let source = format!("{}:/docs", bench.address("n2"));
    set_up(bench, &phone);
    skep(bench, "status").exits(0);
    has_metric(bench, &format!(r#"skep_share_up{{share="{source}"}} 1"#));

    bench.on("n2", "systemctl stop nfs-server");
    let error = format!("the share docs ({source}) is not served, so web_reader hangs");
    skep(bench, "status").exits(1).prints(&error).prints("hangs on the share").prints("run `skep up`");
    has_metric(bench, &format!(r#"skep_share_hanging_service{{share="{source}",service="web_reader"}} 1"#));
    assert!(get(bench, "").contains("so web_reader hangs"));
    let audit = skep(bench, "audit").exits(4).stdout;
    assert!(
        audit.lines().any(|line| line.trim().starts_with("n2 ") && line.contains("not ready")),
        "{audit}"
    );
    phone.gets(&format!("{source} does not answer n3, so web_reader hangs"));
    skep(bench, "up").exits(0);
    skep(bench, "status").exits(0);

    bench.on("n3", "systemctl stop docker docker.socket mnt-docs.mount");
    bench.on("n2", "systemctl stop nfs-server");
    bench.on("n3", "systemctl start --no-block docker");
    skep(bench, "status")
        .exits(1)
        .prints("the engine of n3 waits for the share at /mnt/docs")
        .never("stopped");
}

fn set_up(bench: &Bench, phone: &Phone) {
    let client = bench.address("n3");
    bench.on("n2", &format!("mkdir -p /export /etc/exports.d; echo '/export {client}(ro,fsid=0,no_subtree_check)' >/etc/exports.d/own.exports"));
    // Like OpenMediaVault. A plain folder would get the root's `ro`.
    bench.on("n2", "mkdir -p /srv/docs /export/docs; mount --bind /srv/docs /export/docs");
    bench.give_sleeper(&["n3"]);
    bench.on("n3", "docker tag sleeper localhost/sleeper");
    fs::write(bench.file("web.yml"), STACK).unwrap();
    let write = |remote: &str| {
        let sections = format!(
            "stacks: {{web: {{files: [web.yml]}}}}\nserve: {{on: n1, page: true}}\nnotify: ntfy+http://{}/home\n\
             shares: {{docs: {{server: n2, path: /export/docs, clients: [{client}], mount: {{at: /mnt/docs, on: [n3]{remote}}}}}}}\n",
            phone.address
        );
        bench.inventory(&[("n1", "manager"), ("n2", "worker"), ("n3", "worker")], &sections);
    };
    write("");
    skep(bench, "plan").prints("write `remote: /docs`").never("remove `fsid=0`");
    write(", remote: /docs");
    skep(bench, "up").exits(0);
    bench.on("n2", "echo shared >/export/docs/file");
    bench.settles_within(Duration::from_secs(120), "n3", "cat /mnt/docs/file", "shared");
}

fn get(bench: &Bench, path: &str) -> String {
    let open = format!("build_opener(ProxyHandler({{}})).open('http://localhost:9328/{path}')");
    bench
        .try_on("n1", &format!("python3 -c \"from urllib.request import *; print({open}.read().decode())\""))
        .unwrap_or_default()
}

fn has_metric(bench: &Bench, sample: &str) {
    assert_eq!(
        super::support::lasting(120, || Some(get(bench, "metrics")).filter(|all| !all.contains(sample))),
        None
    );
}
