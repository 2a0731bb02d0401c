//! A stranger on the nodes' bridge tries each port, over IPv4 and IPv6.

use super::{LINK, NODES, STRANGER, lab, skep};
use crate::support::Bench;

/// Prints the TCP ports that answer, and sends a datagram to each UDP port and an advert of VRRP.
const TRY: &str = r#"
import socket, sys
address = sys.argv[1]
family = socket.AF_INET6 if ":" in address else socket.AF_INET
for port in (7946, 4789):
    socket.socket(family, socket.SOCK_DGRAM).sendto(b"stranger", (address, port))
socket.socket(family, socket.SOCK_RAW, 112).sendto(b"stranger", (address, 0))
for port in (22, 2377, 7946, 8080):
    connection = socket.socket(family)
    connection.settimeout(1)
    if connection.connect_ex((address, port)) == 0:
        print(port, end=" ")
"#;

/// Counts what comes through skep's chain.
const COUNT: &str = "nft 'add table inet seen; delete table inet seen; add table inet seen
    add chain inet seen in { type filter hook input priority 0; }
    add rule inet seen in udp dport { 7946, 4789 } udp length 16 counter; add rule inet seen in meta l4proto 112 counter'";

/// The TCP ports of n1 that the stranger reaches, and how many of its three packets arrive.
fn reached(bench: &Bench, address: &str) -> (String, usize) {
    bench.on("n1", COUNT);
    let ports = bench.on(STRANGER, &format!("python3 -c '{TRY}' {address}"));
    let counts = bench.on("n1", "nft list table inet seen | sed -n 's/.*packets \\([0-9]*\\).*/\\1/p'");
    (ports.trim().to_owned(), counts.lines().map(|count| count.parse::<usize>().unwrap()).sum())
}

#[track_caller]
fn reaches(bench: &Bench, ports: &str, packets: usize) {
    for (node, number) in [("n1", 1), (STRANGER, 4)] {
        bench.on(node, &format!("ip address replace fd00:5e::{number}/64 dev {LINK} nodad"));
    }
    for address in [&*bench.address("n1"), "fd00:5e::1"] {
        assert_eq!(reached(bench, address), (ports.to_owned(), packets), "{address}");
    }
}

fn inventory(bench: &Bench, nodes: usize, firewall: &str) {
    bench.inventory(
        &NODES[..nodes],
        &format!("stacks: {{web: {{files: [web.yml]}}}}\nfirewall: {firewall}\n"),
    );
}

pub(super) fn run() {
    let bench = &lab("firewall");
    inventory(bench, 2, "false");
    skep(bench, "up").exits(0);
    bench.on("n1", "apt-get install -qy nftables");
    reaches(bench, "22 2377 7946 8080", 3);
    skep(bench, "audit -v").prints("reaches 2377/tcp and 7946/tcp").prints("`firewall: true`");

    inventory(bench, 2, "true");
    skep(bench, "up -v").exits(0).prints("tcp dport { 2377, 7946 } counter drop");
    reaches(bench, "22 8080", 0);
    inventory(bench, 2, &format!("{{limit: {{8080: [{}, 'fd00:5e::4']}}}}", bench.address(STRANGER)));
    skep(bench, "up").exits(0);
    reaches(bench, "22 8080", 0);
    let limit = format!("{{limit: {{8000-8100/tcp: [{}]}}}}", bench.ip(99));
    inventory(bench, 2, &limit);
    skep(bench, "up").exits(0);
    reaches(bench, "22", 0);
    no_way_around(bench);
    skep(bench, "up").exits(0).prints("Nothing to do");

    for change in ["insert rule inet skep guard accept", "flush table inet skep"] {
        bench.on("n1", &format!("nft {change}; sleep 3"));
        reaches(bench, "22", 0);
    }
    bench.on("n1", "systemctl enable --now nftables");
    bench.settles_to("n1", "nft list tables | grep -c skep; true", "1");
    bench.on("n1", "systemctl restart docker");
    bench.awake(&["n1"]);
    reaches(bench, "22", 0);
    bench.lab().stop_node("n1").unwrap();
    bench.lab().start_node("n1").unwrap();
    bench.awake(&["n1"]);
    bench.settles("n1", |members| members.iter().all(|member| member.contains("Ready")));
    reaches(bench, "22", 0);
    // The engine may have kept a port of the host. One run must bring the tasks back then.
    bench.on("n1", "sleep 6");
    skep(bench, "up").exits(0);
    bench.settles_to("n1", "docker ps -qf name=web_app | wc -l", "1");

    a_member_misses_a_new_node(bench, &limit);
    reaches(bench, "22", 0);
    bench.on(
        "n1",
        "printf 'Port 22\\nPort 2200\\n' >/etc/ssh/sshd_config.d/ports.conf; systemctl restart ssh",
    );
    inventory(bench, 3, "{limit: {2000-2300: []}}");
    skep(bench, "up --limit n1").exits(1).says("sshd uses the port 2200");
    inventory(bench, 3, &limit);
    skep(bench, "node rm n3").exits(0);
    assert_eq!(bench.on("n3", "nft list tables | grep skep; true"), "");
    assert!(!bench.on("n1", "nft list table inet skep").contains(&bench.address("n3")));
    skep(bench, "up").exits(0).prints("Nothing to do");
}

/// Containers and members reach a limited port. A route to the container, and a broadcast, do not help a stranger.
fn no_way_around(bench: &Bench) {
    let (n1, connect) = (bench.address("n1"), "timeout 2 bash -c 'echo >/dev/tcp/'$to && echo open; true");
    let in_container =
        format!("docker run --rm -v /usr:/usr:ro localhost/app bash -c 'echo >/dev/tcp/{n1}/8080'");
    bench.on("n1", &in_container);
    assert_eq!(bench.on("n2", &format!("to={n1}/8080; {connect}")), "open\n");
    let task = bench.on("n1", "docker network inspect -f '{{range $id, $it := .Containers}}{{if ne $id \"ingress-sbox\"}}{{$it.IPv4Address}}{{end}}{{end}}' docker_gwbridge");
    let task = task.split('/').next().unwrap();
    assert_eq!(bench.on(STRANGER, &format!("ip route add {task} via {n1}; to={task}/80; {connect}")), "");
    bench.on("n1", COUNT);
    let broadcast =
        "import socket as s; u = s.socket(2, 2); u.setsockopt(1, s.SO_BROADCAST, 1); u.sendto(b'stranger', ";
    bench.on(STRANGER, &format!("python3 -c \"{broadcast}('{}', 4789))\"", bench.ip(255)));
    assert!(!bench.on("n1", "nft list table inet seen").contains("packets 1"));
}

fn a_member_misses_a_new_node(bench: &Bench, firewall: &str) {
    bench.lab().stop_node("n2").unwrap();
    bench.settles("n1", |members| members.iter().any(|member| member.contains("n2 Down")));
    inventory(bench, 3, firewall);
    skep(bench, "up --limit n3").prints("the firewall of n2 is not changed");
    bench.settles("n1", |members| members.iter().any(|member| member.contains("n3 Ready")));
    bench.lab().start_node("n2").unwrap();
    bench.awake(&["n2"]);
    skep(bench, "status").exits(1).prints("the firewall of n2 is off, is not enabled, or has other rules");
    skep(bench, "up").exits(0);
    skep(bench, "status").exits(0);
}
