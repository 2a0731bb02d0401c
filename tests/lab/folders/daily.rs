//! Real Caddy and Mosquitto, with their settings beside the compose file. Backups, `serve` and the firewall are on.

use skep_lab::Spec;

use crate::common::laptop::{self, Laptop, NODE, with_skep};
use crate::projects::whole_host::{STARTS, give_git_and_key};
use crate::support::Bench;

const FIRST: &str = "n2";
const SECOND: &str = "n3";
const FOLDER: &str = "/srv/compose/home";
const PUSH: &str =
    "git add inventory/cluster.yml inventory/home && git commit -qm more && git push -qu origin main";
const CA: &str = "cat /srv/compose/home/data/caddy/pki/authorities/local/root.crt";

struct Home<'a> {
    bench: &'a Bench,
    laptop: Laptop<'a>,
}

pub(super) fn life() {
    let mut bench = Bench::up("daily", laptop::spec());
    let packages = &["caddy", "mosquitto", "mosquitto-clients", "curl"];
    bench.grow_to(Spec { nodes: 3, engine: true, packages, ..Spec::default() });
    let home = Home { bench: &bench, laptop: with_skep(|files| Laptop::beside(&bench, files, &[])) };
    home.deploy();
    let ca = bench.on(FIRST, CA);
    home.edit();
    home.change_on_the_node();
    home.compose_by_hand();
    home.update();
    home.night();
    home.move_away();
    assert_eq!(bench.on(SECOND, CA), ca);
    home.leave();
}

impl Home<'_> {
    fn deploy(&self) {
        let bench = self.bench;
        let [laptop, first, second] = [NODE, FIRST, SECOND].map(|node| bench.address(node));
        for node in [FIRST, SECOND] {
            bench.on(node, &format!(
                "systemctl disable --now caddy mosquitto
                 echo '{{\"insecure-registries\": [\"{laptop}:5001\"]}}' >/etc/docker/daemon.json; sleep 1; systemctl restart docker"
            ));
        }
        self.publish(SECOND, 1);
        give_git_and_key(bench, &self.laptop);
        self.run(&format!(
            "LAPTOP={laptop} FIRST={first} SECOND={second}\n{}",
            include_str!("daily_files.sh")
        ));
        self.shows("skep up", "2 files, ");
        let key = bench.on(FIRST, "cat /etc/skep/serve/key.pub");
        self.run(&format!("echo '{}' >>.ssh/authorized_keys", key.trim()));
        self.restarts_nothing(FIRST, || {
            self.run(&format!("{PUSH} && skep serve now && skep plan --exit-code"))
        });
        self.retain("kept");
        self.answers(FIRST, "one", "kept");
        self.shows("skep status", &format!("http://{first}:80"));
    }

    fn edit(&self) {
        self.run(&format!("sed -i s/one/two/ inventory/home/Caddyfile && {PUSH} && skep serve now"));
        self.answers(FIRST, "two", "kept");
        self.shows(
            "echo 'retain_available true' >>inventory/home/mosquitto/mosquitto.conf; skep up",
            "recreates home-mqtt-1",
        );
        self.run(&format!("{PUSH} && skep serve now"));
        self.shows("echo '}' >>inventory/home/Caddyfile; ! skep up", "the last one runs again");
        self.answers(FIRST, "two", "kept");
        self.shows("skep status", "then `skep up`, before you commit");
        self.run("git checkout inventory/home && skep plan --exit-code");

        self.run("sed -i s/two/wrong/ inventory/home/Caddyfile; skep up");
        self.shows("skep status", "git commit -a");
        self.run("skep stack rollback home");
        self.answers(FIRST, "two", "kept");
        self.shows("skep status", "then `skep up`, before you commit");
        self.run("git checkout inventory/home && skep plan --exit-code");
    }

    fn change_on_the_node(&self) {
        self.bench
            .on(FIRST, &format!("cd {FOLDER}; sed -i s/two/node/ Caddyfile; docker compose restart web"));
        self.shows("skep up", "n2 keeps its own version of");
        self.answers(FIRST, "node", "kept");
        for (edit, choice, page) in [
            ("echo old >inventory/home/mosquitto/mosquitto.db", "--keep", "node"),
            ("sed -i s/two/three/ inventory/home/Caddyfile", "--overwrite", "three"),
        ] {
            self.bench.on(FIRST, &format!("chmod 604 {FOLDER}/Caddyfile"));
            let refused = self.shows(&format!("{edit}; ! skep up"), "both you and n2 have changed");
            self.answers(FIRST, "node", "kept");
            self.run(refused.split('`').find(|part| part.contains(choice) && part.contains(FOLDER)).unwrap());
            self.answers(FIRST, page, "kept");
        }
        self.bench.on(FIRST, &format!("grep -r 'respond node' {FOLDER}/.skep-replaced"));
        self.run("skep stack rollback home");
        self.answers(FIRST, "node", "kept");
        self.run("skep up");
        self.answers(FIRST, "three", "kept");
        assert_eq!(self.bench.on(FIRST, &format!("stat -c %a {FOLDER}/Caddyfile")), "604\n");
        self.restarts_nothing(FIRST, || {
            self.run(&format!("{PUSH} && skep serve now && skep plan --exit-code"))
        });
    }

    fn compose_by_hand(&self) {
        self.is_at_home(FIRST);
        self.publish(SECOND, 2);
        self.shows("skep outdated", "home_web");
        self.bench.on(FIRST, &format!("cd {FOLDER}; docker compose pull && docker compose up -d --wait"));
        self.restarts_nothing(FIRST, || self.run("skep up && skep outdated --exit-code"));
        self.run(&format!("sed -i s/three/four/ inventory/home/Caddyfile && {PUSH} && skep serve now"));
        assert_eq!(self.versions(FIRST), "2 2");
    }

    fn update(&self) {
        self.publish(SECOND, 3);
        self.run("skep serve now");
        assert_eq!(self.versions(FIRST), "2 3");
        self.retain("spoilt");
        self.run("skep stack rollback home mqtt --data && skep serve now");
        assert_eq!(self.versions(FIRST), "2 2");
        self.answers(FIRST, "four", "kept");
        self.is_at_home(FIRST);
        self.run("skep stack deploy home");
        assert_eq!(self.versions(FIRST), "3 2");
        self.run("skep stack deploy home --retry-image home_mqtt");
        assert_eq!(self.versions(FIRST), "3 3");
        self.is_at_home(FIRST);
    }

    fn night(&self) {
        self.bench.on(
            FIRST,
            "systemctl start skep-backup@nightly; docker pause home-mqtt-1; docker unpause home-mqtt-1",
        );
        self.bench.on(FIRST, "docker ps | grep unhealthy");
        self.restarts_nothing(FIRST, || self.run("skep status && skep up"));
        self.shows("skep volume ls", "/srv/compose/home/mosquitto");
    }

    fn move_away(&self) {
        self.retain("newest");
        // More than the controller can keep for a receiver that is slow to begin.
        self.bench.on(FIRST, &format!("head -c 150M /dev/zero >{FOLDER}/data/large; chown 1000 {FOLDER}"));
        let slow = "printf '#!/bin/sh\\n[ $1 != --extract ] || sleep 10; exec /bin/tar \"$@\"' | install /dev/stdin /usr/local/bin/tar";
        self.bench.on(SECOND, slow);
        let shown = self.shows(
            "sed -i 's/compose_on: n2/compose_on: n3/' inventory/cluster.yml; skep up",
            "./data from n2",
        );
        assert_eq!(shown.matches("[y/N]").count(), 1);
        self.answers(SECOND, "four", "newest");
        let moved = format!("cd {FOLDER}; stat -Lc %u compose.yaml; stat -c %s data/large; rm data/large");
        assert_eq!(self.bench.on(SECOND, &moved), "1000\n157286400\n");
        assert_eq!(self.bench.on(FIRST, "docker ps -aq"), "");
        self.run(&format!(
            "{PUSH} && skep serve now && skep plan --exit-code && skep volume backup && skep status"
        ));
        self.bench.succeeds_on(
            FIRST,
            "curl -sNm 8 'localhost:9328/?events=1&logs=home_mqtt' | grep 'mosquitto version'",
        );
        self.bench.succeeds_on(SECOND, "! grep -sa 'timestamp[s].--tail' /proc/[0-9]*/cmdline");
    }

    fn leave(&self) {
        let purge =
            "sed -i '/^stacks:/d; /^serve:/d' inventory/cluster.yml; skep up && skep node rm n3 --purge";
        self.shows(purge, "/var/lib/skep-projects stays");
        self.answers(SECOND, "four", "newest");
        self.is_at_home(SECOND);
        self.publish(FIRST, 4);
        self.bench.on(SECOND, &format!("cd {FOLDER}; docker compose pull && docker compose up -d --wait"));
        assert_eq!(self.versions(SECOND), "4 4");
        self.answers(SECOND, "four", "newest");
    }

    fn is_at_home(&self, node: &str) {
        let by_hand = format!(
            "set -e; cd {FOLDER}; docker compose up -d; docker compose ps | grep home-web-1
             docker compose logs | grep 'mosquitto version'; docker compose ls | grep '/home/compose.yaml$'"
        );
        self.restarts_nothing(node, || self.bench.on(node, &by_hand));
    }

    fn restarts_nothing(&self, node: &str, work: impl FnOnce() -> String) {
        let before = self.bench.on(node, STARTS);
        let printed = work();
        assert_eq!(self.bench.on(node, STARTS), before, "{printed}");
    }

    fn answers(&self, node: &str, page: &str, message: &str) {
        self.bench.settles_to(NODE, &format!("curl -s {} || true", self.bench.address(node)), page);
        self.bench.settles_to(node, "mosquitto_sub -h 127.0.0.1 -t door -C 1 -W 5 || true", message);
    }

    fn retain(&self, message: &str) {
        self.bench.on(FIRST, &format!("mosquitto_pub -h 127.0.0.1 -t door -q 1 -r -m {message}"));
        self.bench.succeeds_on(FIRST, &format!("grep -a {message} {FOLDER}/mosquitto/mosquitto.db"));
    }

    fn versions(&self, node: &str) -> String {
        self.bench
            .on(node, "for name in web mqtt; do docker exec home-$name-1 /bin/cat /version; done | xargs")
            .trim()
            .to_owned()
    }

    fn publish(&self, from: &str, version: u8) {
        let registry = self.bench.address(NODE);
        self.bench.on(
            from,
            &format!("REGISTRY={registry}:5001 VERSION={version}\n{}", include_str!("daily_images.sh")),
        );
    }

    fn shows(&self, script: &str, text: &str) -> String {
        let shown = self.run(script);
        assert!(shown.contains(text), "{text}");
        shown
    }

    /// Returns what it prints, without line breaks.
    fn run(&self, script: &str) -> String {
        Vec::from_iter(self.laptop.run(script).split_whitespace()).join(" ")
    }
}
