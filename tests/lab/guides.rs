//! The example that opens each guide, on the boards of the first hour.

use std::fs;

use super::addresses::power_cut;
use super::first_hour::{BOARDS, bench, differences, laptop, publish};
use super::laptop::NODE;
use super::support::Test;

pub(crate) fn trials() -> Vec<Test> {
    vec![("the_guides_show_what_skep_prints", guides)]
}

/// The laptop is also the NAS, the git server and the server for messages.
const SERVERS: &str = r#"
apt-get update -q && apt-get install -qy --no-install-recommends git
install -d -o pi /backup
systemd-run python3 -c 'from http.server import *
class Ntfy(BaseHTTPRequestHandler):
    def do_POST(self): self.rfile.read(int(self.headers["content-length"])); self.send_response(200); self.end_headers()
HTTPServer(("", 8099), Ntfy).serve_forever()'"#;

const ACCOUNTS: &str = "ssh-keygen -qt ed25519 -N '' -f inventory/nas.key && cat inventory/nas.key.pub >>.ssh/authorized_keys
git config --global user.name pi && git config --global user.email pi@localhost && git config --global push.default current
git init -qb main --bare home.git && git init -qb main && git remote add origin home.git";

fn guides() {
    let bench = &bench("guides");
    let laptop = laptop(bench);
    for heading in ["Write the inventory", "Make the swarm", "Run a page"] {
        laptop.follow(heading);
    }
    bench.on(NODE, SERVERS);
    laptop.run(ACCOUNTS);
    let mut found = Vec::new();
    let mut follow = |name: &str, heading: &str| {
        let page = fs::read_to_string(format!("{}/docs/{name}.md", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let wrong = differences(laptop.follow_page(&page, heading));
        found.extend(wrong.iter().map(|what| format!("{name}.md: {what}")));
    };
    bench.on(BOARDS[1], "systemctl disable docker");
    follow("audit", "");
    bench.on(BOARDS[1], "systemctl enable docker");
    ["login", "boards", "page", "up"].into_iter().for_each(|name| follow(name, ""));
    laptop.run("sed -i '/^files:/,$d' inventory/cluster.yml");
    ["sharing", "swarm", "engine"].into_iter().for_each(|name| follow(name, ""));
    publish(&laptop, "2");
    ["downloads", "stacks", "backup", "volumes", "safeguards"].into_iter().for_each(|name| follow(name, ""));
    laptop.run("skep node activate n3");
    follow("network", "");

    follow("serve", "");
    let key =
        bench.on(BOARDS[0], "ssh-keygen -yf /etc/skep/serve/key 2>/dev/null || cat /etc/skep/serve/key.pub");
    laptop.run(&format!("echo '{}' >>.ssh/authorized_keys", key.trim()));
    follow("serve", "The first push");
    follow("messages", "");

    let old = bench.address(BOARDS[2]);
    let new = format!("{}.113", old.rsplit_once('.').unwrap().0);
    bench.on(BOARDS[2], &format!("sed -i 's|{old}/|{new}/|' /etc/network/interfaces; sync"));
    power_cut(bench, &BOARDS[2..]);
    follow("new-address", "");

    let disk = super::hardware::attach(bench, BOARDS[1], "300M", "e2fsprogs");
    let link = "/dev/disk/by-id/usb-Samsung_T7_S5T4";
    bench.on(BOARDS[1], &format!("mkdir -p /dev/disk/by-id; ln -s {disk} {link}"));
    let keys = "disks: {/srv/data: {id: usb-Samsung_T7_S5T4, format: ext4}}, \
                devices: {zigbee: /dev/serial/by-id/usb-ITead_Sonoff-if00-port0}";
    laptop.run(&format!("sed -i 's|^  n2: {{|&{keys}, |' inventory/cluster.yml"));
    follow("hardware", "");
    assert!(found.is_empty(), "{}", found.join("\n"));
}
