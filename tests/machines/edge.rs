//! A floating address and the firewall with what lab nodes lack: the routing mesh and the kernel's NFS server.

use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_the_mesh_answers_at_a_floating_address_and_nfs_only_to_its_clients", run)]
}

const STACK: &str = "services:
  app:
    image: localhost/app
    command: [python3, -m, http.server, '80']
    volumes: [/usr:/usr:ro]
    ports: ['8080:80', '8081:80']
    deploy: {placement: {constraints: [node.role == manager]}}
";

/// n1 is the stranger, and n2 and n3 are machines.
fn run() {
    let spec = Spec {
        nodes: 1,
        machines: vec![Arch::Amd64; 2],
        engine: true,
        packages: &["python3"],
        ..Spec::default()
    };
    let bench = Bench::up("kernel-edge", spec);
    let (n2, n3) = (bench.address("n2"), bench.address("n3"));
    let address = bench.ip(50);
    bench.on("n2", "cd / && tar -c bin lib lib64 | docker import - localhost/app");
    std::fs::write(bench.file("web.yml"), STACK).unwrap();
    let sections = format!(
        "stacks: {{web: {{files: [web.yml]}}}}\nfirewall: {{limit: {{8081: []}}}}\n\
         floating: {{web: {{address: {address}, port: 8080, on: [n3]}}}}\n\
         shares: {{data: {{server: n2, path: /srv/data, clients: [{n3}], mount: {{at: /mnt/data}}}}}}\n"
    );
    bench.inventory(&[("n2", "manager"), ("n3", "worker")], &sections);
    bench.skep(&["up", "--yes"]).exits(0).says(&format!("{address} is on n3"));
    bench.on("n2", "echo shared >/srv/data/file");
    assert_eq!(bench.on("n3", "cat /mnt/data/file"), "shared\n");

    // The task is on the other node, so its answer has crossed the overlay network.
    let ask = format!(
        "from urllib.request import *; print(build_opener(ProxyHandler({{}})).open('http://{address}:8080').status)"
    );
    bench.settles_to("n1", &format!("python3 -c \"{ask}\" 2>&1; true"), "200");
    // From Docker 29.8 on, each node has a proxy for each port of the mesh.
    bench.skep(&["status"]).exits(0);
    bench.skep(&["up", "--yes"]).exits(0).prints("Nothing to do");
    let reaches = |from: &str, to: &str| {
        !bench.on(from, &format!("timeout 5 bash -c 'echo >/dev/tcp/{to}' && echo open; true")).is_empty()
    };
    for (to, port) in [(&n2, 2049), (&n2, 111), (&n2, 2377), (&n2, 8081), (&address, 8081)] {
        assert!(
            reaches("n3", &format!("{to}/{port}")) && !reaches("n1", &format!("{to}/{port}")),
            "{to}:{port}"
        );
    }
    // The engine still holds the port, but the mesh has no task behind it.
    bench.on("n2", "docker service scale -d web_app=0");
    bench.settles_within(
        Duration::from_secs(180),
        "n3",
        &format!("ip -o address show to {address} | wc -l"),
        "0",
    );
}
