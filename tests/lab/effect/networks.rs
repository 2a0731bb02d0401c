//! Addresses with which a swarm looks healthy, or broken, and is not.

use super::{NODES, overlay_passes, printed, swarm};
use crate::support::{Bench, Run, confirmed as skep, lasting};

pub(super) fn second_address() {
    let bench = &Bench::with_engine("effect-source", 2);
    let second = bench.ip(77);
    let interface = printed(bench, "n2", &format!("ip -o route get {} | cut -d' ' -f3", bench.address("n1")));
    bench.on("n2", &format!("ip address add {second}/24 dev {interface}"));
    bench.inventory(&[NODES[0], ("n2", &format!("worker, advertise: {second}"))], "");
    let up = skep(bench, "up").exits(1).prints(&format!("n2 advertises {second}, but sends from"));
    let up = up.says("packets of overlay networks do not pass");
    skep(bench, "audit").exits(4).prints("overlay-ipv6");

    assert!(!overlay_passes(bench, "n1", "n2"));
    let (_, advice) = up.stdout.split_once("sudo ").unwrap();
    bench.on("n2", advice.split('`').next().unwrap());
    assert_eq!(lasting(60, || (!overlay_passes(bench, "n1", "n2")).then_some(())), None);
    skep(bench, "status").exits(1).prints("run `skep up`, which tries it again");
    skep(bench, "up").exits(0);
    skep(bench, "status").exits(0).never("sends from");
}

pub(super) fn vpn() {
    let bench = &Bench::with_engine("effect-vpn", 2);
    let address = bench.ip(77);
    let connect = format!(
        "ip address add {address}/32 dev host0; ip route prepend {}/24 dev host0 src {address}",
        bench.ip(0)
    );
    bench.on("n2", &connect);
    bench.inventory(&[NODES[0], ("n2", &format!("worker, advertise: {address}"))], "");
    skep(bench, "up").exits(0);
    let member = || printed(bench, "n2", "docker info -f '{{.Swarm.NodeID}} {{.Swarm.NodeAddr}}'");
    let before = member();

    bench.on("n2", &format!("ip address delete {address}/32 dev host0"));
    skep(bench, "status").exits(1).prints("a VPN or another interface that is down");
    assert_ne!(skep(bench, "up").code, 0);
    bench.on("n2", &connect);
    let red_status = lasting(90, || Some(skep(bench, "status")).filter(|status| status.code != 0));
    assert!(red_status.is_none(), "{red_status:?}");
    assert_eq!(member(), before);
}

pub(super) fn other_family() {
    let bench = &swarm("effect-family", 1);
    bench.on("n1", "ip address add fd00:5e::1/64 dev host0 nodad");
    bench.inventory(&[("n1", "manager, advertise: 'fd00:5e::1'")], "");
    skep(bench, "up").exits(0).prints("n1 changes between IPv4 and IPv6").prints("skep stack restart");
    skep(bench, "plan --exit-code").exits(0).never("between IPv4 and IPv6");
}

pub(super) fn blocked_before() {
    let bench = &Bench::with_engine("effect-blocked", 2);
    bench.inventory(&NODES[..2], "");
    skep(bench, "up").exits(0);
    let rule = "INPUT -p udp --dport 4789 -j DROP";
    bench.on("n1", &format!("iptables -I {rule}"));
    skep(bench, "node reboot n2").exits(1).says("packets of overlay networks do not pass");
    bench.on("n1", &format!("iptables -D {rule}"));
    assert_eq!(lasting(60, || (!overlay_passes(bench, "n1", "n2")).then_some(())), None);
}

/// The rule stands in for an engine that the others have lost: one start of the engine adds it, and the next one removes it.
pub(super) fn lost_after_a_restart() {
    let bench = &Bench::with_engine("effect-lost", 2);
    bench.inventory(&NODES[..2], "");
    skep(bench, "up").exits(0);
    let rule = "INPUT -p udp --dport 4789 -j DROP";
    let unit = format!("[Service]\nExecStartPre=sh -c 'iptables -D {rule} || iptables -I {rule}'");
    let folder = "/etc/systemd/system/docker.service.d";
    bench.on(
        "n2",
        &format!("mkdir -p {folder}; echo \"{unit}\" >{folder}/lose.conf; systemctl daemon-reload"),
    );
    bench.inventory(&NODES[..2], "engine: {options: {log-level: warn}}\n");
    skep(bench, "up --limit n2").exits(0).says("restarting its engine once more");
    assert!(overlay_passes(bench, "n1", "n2"));
    assert_eq!(printed(bench, "n1", "docker node ls --format '{{.Availability}}' | xargs"), "Active Active");
}

/// An engine that has left a swarm sometimes stays out of the overlay of the next one, although its ports are open. The rule has
/// that effect until the engine restarts: it drops only the packets of `ingress`, whose number is 4096.
pub(super) fn lost_after_a_second_join() {
    let bench = &swarm("effect-rejoin", 3);
    let folder = "/etc/systemd/system/docker.service.d";
    bench.on(
        "n3",
        &format!(
            "set -e; apt-get update -q; apt-get install -qy nftables; docker swarm leave
             nft 'add table inet lose; add chain inet lose in {{ type filter hook input priority -10; }}'
             nft 'add rule inet lose in udp dport 4789 @th,96,24 4096 drop'
             mkdir -p {folder}; printf '[Service]\\nExecStartPre=nft flush table inet lose' >{folder}/lose.conf
             systemctl daemon-reload"
        ),
    );
    skep(bench, "up").exits(0).prints("the engine of n3 restarts in this plan");
    assert!(overlay_passes(bench, "n1", "n3") && overlay_passes(bench, "n2", "n3"));
    skep(bench, "plan --exit-code").exits(0);
}

/// Before a reboot, skep drops the manager's last gossip. So the workers take it for failed, and keep looking for it.
pub(super) fn reboot_after_demotions() {
    restart_after_demotions(&Bench::with_engine("effect-demoted", 3), "node reboot n1")
        .never("the engine of");
}

pub(super) fn backup_after_demotions() {
    let bench = &Bench::with_engine("demoted-backup", 3);
    let (file, key) = (bench.file("swarm.age"), bench.lab().key());
    restart_after_demotions(bench, &format!("swarm backup -o {} -r {}.pub", file.display(), key.display()))
        .prints("the engine of n2 restarts in this plan")
        .never("once more");
}

/// The workers have started as managers, so each is content with the other one. `command` restarts the engine of n1.
fn restart_after_demotions(bench: &Bench, command: &str) -> Run {
    bench.inventory(&[("n1", "manager"), ("n2", "manager"), ("n3", "manager")], "");
    skep(bench, "up").exits(0);
    skep(bench, "node reboot n2 n3").exits(0);
    skep(bench, "node demote n2 n3").exits(0);
    let run = skep(bench, command).exits(0);
    assert!(overlay_passes(bench, "n1", "n2") && overlay_passes(bench, "n1", "n3"));
    run
}

/// The engines find each other some time after their boot. The firewall rule makes that time longer than a start takes.
pub(super) fn after_a_shutdown() {
    let bench = &swarm("effect-start", 2);
    skep(bench, "shutdown").exits(0);
    for node in ["n1", "n2"] {
        bench.lab().stop_node(node).unwrap();
        bench.lab().start_node(node).unwrap();
    }
    let rule = "INPUT -p udp --dport 4789 -j DROP";
    bench.on("n2", &format!("iptables -I {rule}; systemd-run -q sh -c 'sleep 60; iptables -D {rule}'"));
    skep(bench, "start").exits(0);
    assert!(overlay_passes(bench, "n1", "n2"));
}
