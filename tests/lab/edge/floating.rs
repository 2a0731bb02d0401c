//! A client asks a floating address ten times a second, while its carrier fails or is drained.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::{LINK, NODES, STRANGER, lab, skep};
use crate::support::Bench;

fn inventory(bench: &Bench, floating: &str) {
    bench.inventory(
        &NODES,
        &format!("stacks: {{web: {{files: [web.yml]}}}}\nfirewall: true\nfloating: {{{floating}}}\n"),
    );
}

fn carriers(bench: &Bench, nodes: &[&'static str], address: &str) -> Vec<&'static str> {
    let has = |node: &&str| !bench.on(node, &format!("ip -o address show to {address}")).is_empty();
    nodes.iter().copied().filter(has).collect()
}

/// Waits until this many of these nodes have the address.
#[track_caller]
fn held(bench: &Bench, nodes: &[&'static str], address: &str, count: usize) -> Vec<&'static str> {
    let begun = Instant::now();
    loop {
        let carriers = carriers(bench, nodes, address);
        if carriers.len() == count {
            return carriers;
        }
        assert!(begun.elapsed() < Duration::from_secs(60), "{address} is on {carriers:?}");
        sleep(Duration::from_millis(300));
    }
}

fn names() -> [&'static str; 3] {
    NODES.map(|(name, _)| name)
}

fn start_client(bench: &Bench, address: &str) {
    fs::write(bench.file("client.py"), include_str!("client.py")).unwrap();
    bench.copy(&bench.file("client.py"), STRANGER, "/run/client.py");
    bench.on(
        STRANGER,
        &format!("systemd-run -p StandardOutput=append:/run/answers python3 /run/client.py {address}"),
    );
}

/// Lets something happen to the carrier, waits until another node answers, and prints the longest gap. With
/// `SKEP_TIMED=1`, that must be at most `most` seconds.
fn moves(
    bench: &Bench,
    address: &str,
    what: &str,
    most: f64,
    act: impl FnOnce(&'static str),
) -> &'static str {
    let carrier = held(bench, &names(), address, 1)[0];
    bench.settles_to(STRANGER, "tail -n1 /run/answers | cut -d' ' -f2", carrier);
    gap(bench, what, most, || {
        act(carrier);
        bench.settles_to(STRANGER, &format!("tail -n20 /run/answers | grep -vc {carrier}; true"), "20");
    });
    carrier
}

fn gap(bench: &Bench, what: &str, most: f64, act: impl FnOnce()) {
    bench.on(STRANGER, ": >/run/answers; while [ ! -s /run/answers ]; do sleep 0.1; done");
    act();
    let answers = bench.on(STRANGER, "cut -d' ' -f1 /run/answers");
    let times: Vec<f64> = answers.lines().map(|time| time.parse().unwrap()).collect();
    let gap = times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
    println!("gap after {what}: {gap:.1} s");
    assert!(gap <= most || std::env::var_os("SKEP_TIMED").is_none(), "{what}");
}

/// The drain hands the address over: its carrier has let it go while its own task still answered.
fn drain(bench: &Bench, address: &str) {
    let drained = moves(bench, address, "a drain", 1.0, |carrier| {
        bench.on(carrier, "journalctl --rotate --vacuum-time=1us 2>/dev/null");
        skep(bench, &format!("node drain {carrier}")).exits(0);
    });
    assert!(has_yielded(bench, drained));
    skep(bench, &format!("node activate {drained}")).exits(0);
}

/// Whether the node has given its address up before keepalived's own check has failed.
fn has_yielded(bench: &Bench, node: &str) -> bool {
    let log = bench.on(node, "journalctl -o cat -u skep-floating");
    !log[..log.find("Entering FAULT").expect(&log)].contains("_answers) failed")
}

pub(super) fn hand_overs() {
    let bench = &lab("hand-over");
    let address = &bench.ip(53);
    let floating = format!("dns: {{address: {address}, dns: ten-letter.router.lan, on: [n2, n3]}}");
    // The example's DNS server has this delay.
    let stack = super::STACK.replace("{monitor: 1s}", "{monitor: 1s, delay: 10s}");
    let write = |text: &str| fs::write(bench.file("web.yml"), text).unwrap();
    write(&stack);
    inventory(bench, &floating);
    skep(bench, "up").exits(0);
    start_client(bench, address);
    let carrier = || {
        let carrier = held(bench, &names(), address, 1)[0];
        bench.on(carrier, "sleep 8; journalctl --rotate --vacuum-time=1us 2>/dev/null");
        carrier
    };
    let rolls = |what: &str, command: &str| {
        let carrier = carrier();
        gap(bench, what, 1.0, || {
            skep(bench, command).exits(0);
            sleep(Duration::from_secs(8));
        });
        assert!(has_yielded(bench, carrier), "{what}");
    };
    inventory(bench, &format!("{floating}}}\nengine: {{options: {{log-level: warn}}"));
    rolls("a rolling restart", "up");
    write(&stack.replace("{NODE:", "{NEW: '1', NODE:"));
    rolls("a deployment", "stack deploy web");

    let warning = format!("the address {address} goes away");
    write(&stack.replace("published: 53", "published: 54"));
    for command in [&["stack", "rm", "web"][..], &["swarm", "leave", "n2", "n3"], &["stack", "diff", "web"]] {
        bench.skep(command).prints(&warning);
    }
    // The task ignores its signal, so it serves until the end of its grace period.
    write(
        &super::STACK
            .replace("period: 0s", "period: 10s")
            .replace("mode: global", "placement: {constraints: [node.hostname == n2]}"),
    );
    skep(bench, "stack deploy web").exits(0);
    held(bench, &["n2"], address, 1);
    assert_eq!(carrier(), "n2");
    gap(bench, "a drain of the only task", 0.3, || {
        skep(bench, "node drain n2").exits(0).prints(&warning);
        held(bench, &names(), address, 0);
    });
    assert!(!has_yielded(bench, "n2"));
    // No gap shows an address that goes too early and never comes back.
    let served = bench.on(STRANGER, "awk 'NR == 1 { first = $1 } END { print $1 - first }' /run/answers");
    assert!(served.trim().parse::<f64>().unwrap() >= 10.0, "{served}");
}

pub(super) fn usual() {
    let bench = &lab("floating");
    let (web, dns) = (&bench.ip(50), &bench.ip(53));
    for (floating, cause) in [
        (format!("address: {}, port: 8080", bench.address(STRANGER)), "has the address"),
        (format!("address: {web}, port: 8081"), "nothing publishes the port 8081/tcp"),
        ("address: 198.18.7.7, port: 8080".to_owned(), "outside its network"),
    ] {
        inventory(bench, &format!("web: {{{floating}}}"));
        skep(bench, "up").exits(6).prints(cause).prints("cluster.yml:");
    }
    let both = |name: &str| {
        format!("web: {{address: {web}, port: 8080}}, dns: {{address: {dns}, dns: {name}, on: [n2, n3]}}")
    };
    inventory(bench, &both("ten-letter.router.lan"));
    skep(bench, "up").exits(0).says(&format!("{web} is on n")).says(&format!("{dns} is on n"));
    skep(bench, "up").exits(0).prints("Nothing to do");
    let carrier = held(bench, &names(), web, 1)[0];
    skep(bench, "status")
        .exits(0)
        .prints(&format!("{web} is on {carrier}"))
        .prints(&format!("http://{web}:8080"));
    let audit =
        skep(bench, "audit --json").events().into_iter().map(|event| event.to_string()).collect::<String>();
    assert!(
        audit.contains(&format!("holds {web}")) && audit.contains("reaches no port of the swarm"),
        "{audit}"
    );
    start_client(bench, web);
    drain(bench, web);

    inventory(bench, &both("unknown.lan"));
    skep(bench, "up").exits(6).prints("no DNS server knows `unknown.lan`");
    assert_eq!(carriers(bench, &names(), dns).len(), 1);
    inventory(bench, &both("ten-letter.router.lan"));
    skep(bench, "node drain n2 n3").exits(0).prints(&format!("the address {dns} goes away"));
    held(bench, &names(), dns, 0);
    skep(bench, "status").exits(1).prints(&format!("no node holds the address {dns}"));

    bench.inventory(&NODES, "");
    skep(bench, "up").exits(0).prints("stop and remove skep-floating.service");
    for node in names() {
        assert_eq!(
            bench.on(node, "find /etc -name 'skep-f*'; nft list tables | grep skep; pidof keepalived; true"),
            ""
        );
    }
    held(bench, &names(), web, 0);
    skep(bench, "undo last").exits(0);
    held(bench, &names(), web, 1);
}

pub(super) fn failures() {
    let bench = &lab("failover");
    let address = &bench.ip(50);
    inventory(bench, &format!("web: {{address: {address}, port: 8080, on: [n2, n3]}}"));
    skep(bench, "up").exits(0);
    start_client(bench, address);
    let all_are_ready = || {
        for node in ["n2", "n3"] {
            let state = "journalctl -o cat _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID skep-floating) | grep -o 'Entering [A-Z]*' | tail -n1 | grep -c 'BACKUP\\|MASTER'; true";
            bench.settles_to(node, "docker ps -q | wc -l", "1");
            bench.settles_to(node, state, "1");
        }
    };
    all_are_ready();
    overlay_traffic_of_the_carrier(bench, held(bench, &names(), address, 1)[0]);
    drain(bench, address);
    all_are_ready();
    moves(bench, address, "a stopped task", 6.0, |carrier| {
        drop(bench.on(carrier, "docker kill $(docker ps -q)"))
    });
    all_are_ready();
    let stopped = moves(bench, address, "a stopped engine", 1.0, |carrier| {
        drop(bench.on(carrier, "systemctl stop docker docker.socket"))
    });
    bench.on(stopped, "systemctl start docker");
    all_are_ready();

    // Nothing leaves a node whose link is gone, so its keepalived cannot say goodbye.
    let cut = "nft 'add table inet cut; add chain inet cut out { type filter hook postrouting priority 0; policy drop; }; add rule inet cut out oifname != \"'\"$link\"'\" accept'";
    let off = moves(bench, address, "a power cut", 5.0, |carrier| {
        bench.on(carrier, &format!("link={LINK}; {cut}"));
        bench.lab().stop_node(carrier).unwrap();
    });
    bench.lab().start_node(off).unwrap();
    bench.awake(&[off]);
    all_are_ready();

    let part = "nft 'add table inet part; add chain inet part in { type filter hook input priority 0; }; add rule inet part in meta l4proto 112 drop'";
    ["n2", "n3"].iter().for_each(|node| drop(bench.on(node, part)));
    held(bench, &names(), address, 2);
    skep(bench, "status").exits(1).prints(&format!("several nodes hold the address {address}: n2 and n3"));
    ["n2", "n3"].iter().for_each(|node| drop(bench.on(node, "nft delete table inet part")));
    let carrier = held(bench, &names(), address, 1)[0];
    bench.settles_to(STRANGER, "tail -n1 /run/answers | cut -d' ' -f2", carrier);

    // networkd removes addresses that it does not know. If it leaves the link alone, this has the same effect.
    bench.on(carrier, "systemctl restart systemd-networkd; sleep 2; ip address flush label skep-floating");
    let carrier = held(bench, &names(), address, 1)[0];
    bench.on(STRANGER, ": >/run/answers");
    bench.settles_to(STRANGER, "tail -n1 /run/answers | cut -d' ' -f2", carrier);
    skep(bench, "up").exits(0).prints("Nothing to do");

    skep(bench, "node rm n2").exits(2).says("`n2` is still needed here");
    skep(bench, "shutdown").exits(0);
    for node in names() {
        bench.lab().start_node(node).unwrap();
        bench.awake(&[node]);
    }
    skep(bench, "start").exits(0).says(&format!("{address} is on n"));
    assert_eq!(carriers(bench, &names(), address).len(), 1);
}

fn overlay_traffic_of_the_carrier(bench: &Bench, carrier: &str) {
    bench.on("n1", "docker network create -d overlay --attachable across");
    let run = "docker run --rm --network across -v /usr:/usr:ro";
    bench.on("n1", &format!("{run} -d --name far localhost/app python3 -m http.server 80"));
    let ask = "from urllib.request import *; print(urlopen('http://far', timeout=3).status)";
    bench.settles_to(carrier, &format!("{run} localhost/app python3 -c \"{ask}\" 2>&1; true"), "200");
    bench.on("n1", "docker kill far");
}

/// The keepalived of Debian 12 misses a new interface. A link in a second network stands for a USB adapter.
pub(super) fn odd_hosts() {
    const PLUG_IN: &str = "ip link add usb0 type veth peer usb1; ip link set usb1 up; ip link set usb0 up; ip address add 198.18.0.1/24 dev usb0";
    let (bench, address) = (&Bench::with_registry("odd", 1, Some(crate::support::OLDER)), "198.18.0.50");
    bench.on("n1", PLUG_IN);
    bench.inventory(&NODES[..1], &format!("floating: {{ssh: {{address: {address}, port: 22}}}}\n"));
    skep(bench, "up").exits(0);
    bench.on("n1", &format!("ip link delete usb0; sleep 3; {PLUG_IN}"));
    held(bench, &["n1"], address, 1);

    bench.on("n1", "chmod o+w /usr/bin/bash; systemctl restart skep-floating; sleep 10");
    assert_eq!(carriers(bench, &["n1"], address), [""; 0]);
    skep(bench, "status")
        .exits(1)
        .prints("keepalived refuses its settings")
        .prints("only root may write to bash");
    skep(bench, "up").exits(1).never("template");
    bench.on("n1", "chmod o-w /usr/bin/bash");
    skep(bench, "up").exits(0);
    skep(bench, "status").exits(0).prints(&format!("{address} is on n1"));
}
