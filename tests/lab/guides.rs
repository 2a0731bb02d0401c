//! The example that opens each guide, on the boards of the first hour.

mod bad_day;
pub(crate) mod https;
mod one_board;
mod whole_output;

use std::fs;

use skep_lab::Spec;

use crate::addresses::power_cut;
use crate::boards::first_hour::{bench, differences, laptop};
use crate::common::laptop::{self, BOARDS, Laptop, NODE, publish, with_skep};
use crate::harness::Program;
use crate::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    let own: Vec<Test> = vec![
        ("the_guides_show_what_skep_prints", guides),
        ("the_guide_for_a_docker_host_shows_what_skep_prints", docker_host),
        ("an_application_gets_https_as_its_guide_says", https::follow_guide),
        ("one_board_grows_to_three_as_its_guide_says", one_board::follow_guide),
        ("the_bad_day_goes_as_its_page_says", bad_day::follow_guide),
    ];
    [own, whole_output::trials(Program::Lab)].concat()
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

/// Another user of the laptop, with a home and a key of its own. It has got the secrets by hand.
const SECOND_COMPUTER: &str = r#"set -e; apt-get install -qy --no-install-recommends docker-cli; useradd -m desk
runuser -l desk -c 'mkdir -m 700 .ssh; ssh-keygen -qt ed25519 -N "" -f .ssh/id_ed25519'
cp ~desk/.ssh/id_ed25519.pub ~pi/desk.pub
install -o desk -m 600 ~pi/inventory/nas.key ~pi/inventory/backup.password ~pi/ntfy.txt ~desk
chmod a+rx ~pi; git config --system safe.directory '*'"#;

const ON_SECOND_COMPUTER: &str = "set -e; git clone -q /home/pi/home.git; cd home
mv ~/nas.key ~/backup.password inventory; skep status --accept-new-host-keys; skep plan";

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
    follow("sharing", "");
    laptop.run("skep stack rm pages && rm -r pages pages.yml");
    follow("sharing", "Placed files");
    ["swarm", "engine"].into_iter().for_each(|name| follow(name, ""));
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
    follow("jobs", "");

    bench.on(NODE, SECOND_COMPUTER);
    follow("computers", "The plain `docker` command");
    follow("computers", "A second computer");
    laptop.run("git add inventory/cluster.yml *.yml && git commit -qm 'Add the rest' && git push -q");
    let second = format!("runuser -l desk -c '{ON_SECOND_COMPUTER}' 2>&1");
    let printed = bench.on(NODE, &second);
    assert!(printed.contains("Nothing to do"), "{printed}");

    let old = bench.address(BOARDS[2]);
    let new = bench.ip(113);
    bench.on(BOARDS[2], &format!("sed -i 's|{old}/|{new}/|' /etc/network/interfaces; sync"));
    power_cut(bench, &BOARDS[2..]);
    follow("new-address", "");

    let disk = crate::hardware::attach(bench, BOARDS[1], "300M", "e2fsprogs");
    let link = "/dev/disk/by-id/usb-Samsung_T7_S5T4";
    bench.on(BOARDS[1], &format!("mkdir -p /dev/disk/by-id; ln -s {disk} {link}"));
    let keys = "disks: {/srv/data: {id: usb-Samsung_T7_S5T4, format: ext4}}, \
                devices: {zigbee: /dev/serial/by-id/usb-ITead_Sonoff-if00-port0}";
    laptop.run(&format!("sed -i 's|^  n2: {{|&{keys}, |' inventory/cluster.yml"));
    follow("hardware", "");
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// This guide begins with a host that runs Docker Compose.
fn docker_host() {
    let mut bench = Bench::up("docker-host", laptop::spec());
    bench.grow_to(Spec { nodes: 2, engine: true, packages: &["docker-compose"], ..Spec::default() });
    let laptop = with_skep(|files| Laptop::beside(&bench, files, &BOARDS[..1]));
    let (key, registry) = (
        laptop.run("ssh-keygen -qt ed25519 -N '' -f .ssh/id_ed25519 && cat .ssh/id_ed25519.pub"),
        bench.address(NODE) + ":5000",
    );
    let host = format!(
        r#"set -e; echo '{}' >>/root/.ssh/authorized_keys; hostname pi; echo pi >/etc/hostname
        echo '{{"insecure-registries": ["{registry}"]}}' >/etc/docker/daemon.json; sleep 1; systemctl restart docker
        mkdir -p /srv/blog/www; cd /srv/blog; echo hello >www/index.html
        echo 'services: {{web: {{image: "{registry}/busybox:stable", command: httpd -f -h /www, init: true, restart: always,
            ports: ["8080:80"], volumes: ["./www:/www:ro"]}}}}' >compose.yaml
        docker compose up -d; docker run -d --init --name monitor --pid host {registry}/busybox:stable httpd -f"#,
        key.trim()
    );
    bench.on(BOARDS[0], &host);
    // A younger container counts as starting.
    bench.succeeds_on(BOARDS[0], "! docker ps | grep -E 'Up (Less|[1-4] second)'");
    let follow = |heading| laptop.follow_page(include_str!("../../docs/import.md"), heading);
    assert_eq!(differences(["", "From Compose into the swarm"].map(follow).concat()), [""; 0]);
}
