//! Upgrades of Debian's own package of the engine, which does not restart it.

use std::fs;

use super::{NODES, printed, running, server, swarm, write_stack};
use crate::support::{Bench, confirmed as skep};

/// Offers the installed `docker.io` under a higher version. `change` is a command that may alter its files in `p`.
fn offer(bench: &Bench, suffix: &str, change: &str) {
    offer_on(bench, &NODES.map(|(node, _)| node), suffix, change);
}

pub(crate) fn offer_on(bench: &Bench, nodes: &[&str], suffix: &str, change: &str) {
    let build = format!(
        "set -e; mkdir -p /var/tmp/newer; cd /var/tmp/newer; rm -rf p
        [ -e original ] || {{ apt-get update -qq; apt-get download -qq docker.io; mv docker.io_*.deb original; }}
        dpkg-deb -R original p; sed -i 's/^Version: .*/&{suffix}/' p/DEBIAN/control; {change}
        dpkg-deb -Znone -b p new.deb >/dev/null; rm -r p
        {{ dpkg-deb -f new.deb; echo Filename: ./new.deb; echo Size: $(stat -c %s new.deb)
          echo SHA256: $(sha256sum new.deb | cut -d' ' -f1); }} >Packages"
    );
    bench.on(nodes[0], &build);
    for &node in nodes {
        bench.on(node, "mkdir -p /var/tmp/newer; echo 'deb [trusted=yes] file:/var/tmp/newer ./' >/etc/apt/sources.list.d/newer.list");
        for file in ["/var/tmp/newer/new.deb", "/var/tmp/newer/Packages"] {
            if node != nodes[0] {
                fs::copy(bench.path_on(nodes[0], file), bench.path_on(node, file)).unwrap();
            }
        }
    }
}

fn runs_installed_engine(bench: &Bench, node: &str) -> bool {
    !printed(bench, node, "readlink /proc/$(cat /run/docker.pid)/exe").ends_with("(deleted)")
}

fn versions(bench: &Bench) -> [String; 3] {
    NODES.map(|(node, _)| printed(bench, node, "dpkg-query -W -f '${Version}' docker.io | sed 's/.*+//'"))
}

pub(super) fn engine() {
    let bench = &swarm("effect-upgrade", 3);
    skep(bench, &write_stack(bench, &[server("each", "mode: global", "")])).exits(0);
    offer(bench, "+good", "");

    // As unattended-upgrades does.
    bench.on(
        "n3",
        "apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -qq docker.io >/dev/null",
    );
    assert!(!runs_installed_engine(bench, "n3"));
    skep(bench, "status").prints("n3 still runs Docker");
    skep(bench, "audit --no-ports").prints("n3 still runs Docker");
    skep(bench, "upgrade engine").exits(0);
    for (node, _) in NODES {
        assert!(runs_installed_engine(bench, node), "{node}");
        assert_eq!(running(bench, node), "web_each");
    }
    skep(bench, "upgrade engine").exits(0).prints("Nothing to do");

    offer(bench, "+goodbye", "printf '#!/bin/sh\\nexit 1\\n' >p/usr/sbin/dockerd");
    skep(bench, "upgrade engine --limit n2,n3").exits(1).says("--allow-downgrades");
    assert_eq!(versions(bench), ["good", "goodbye", "good"]);
    for limit in ["n2,n3", "n3"] {
        let again = skep(bench, &format!("upgrade engine --limit {limit}"));
        again.exits(6).prints("n2 is down, and its last upgrade may be the cause");
    }
    assert_eq!(versions(bench), ["good", "goodbye", "good"]);

    offer(bench, "+mended", "");
    let events = skep(bench, "upgrade engine --json").exits(0).events();
    let first = events.iter().find(|event| event["event"] == "step_started").unwrap();
    assert_eq!(first["node"], "n2");
    assert_eq!(versions(bench), ["mended"; 3]);
    assert_eq!(NODES.map(|(node, _)| running(bench, node)), ["web_each"; 3]);
}
