//! Debian's registry reports pushes to an outer instance on n2, which passes them on to n1.

use std::path::Path;

use super::{House, service};
use crate::support::Bench;

const NODES: [(&str, &str); 2] = [("n1", "manager"), ("n2", "worker")];
const TAG: &str = "localhost:5000/app:1";

fn publish(house: &House, tag: &str, version: &str) {
    house.image("n1", tag, version);
    house.bench.on("n1", &format!("docker push -q {tag}"));
}

/// Starts the registry with this end of its settings.
fn registry(house: &House, rest: &str) {
    let settings = format!(
        "version: 0.1\nstorage: {{filesystem: {{rootdirectory: /srv/registry}}}}\nhttp: {{addr: \":5000\"}}\n{rest}"
    );
    let start = "install -d -o docker-registry /srv/registry && systemctl restart docker-registry
        until ss -Hltn 'sport = :5000' | grep -q .; do sleep 0.1; done";
    house.bench.on("n1", &format!("echo '{settings}' >/etc/docker/registry/config.yml; {start}"));
}

pub(super) fn images() {
    let house = House { bench: Bench::with_registry("images", 2, None) };
    let inventory = |rest: &str| {
        let serve = format!("serve: {{on: n1, every: 50m, images: {{web/*: update, web/db: tell}}, {rest}}}");
        house.bench.inventory(&NODES, &format!("stacks: {{web: {{files: [web.yml]}}}}\n{serve}\n"));
    };
    registry(&house, "");
    publish(&house, TAG, "1");
    publish(&house, &format!("{TAG}0"), "10");
    let services = [service("app", TAG, ""), service("db", TAG, ""), service("ten", &format!("{TAG}0"), "")];
    house.write("web.yml", format!("services:\n{}", services.concat()));
    inventory("");
    house.skep("up --yes").exits(0);
    house.skep("outdated --exit-code").exits(0);
    let secret = house.webhook("whsec_");
    let restart_outer = outer(&house, &secret);
    let (url, header) = (
        format!("http://{}:9327/hook", house.bench.address("n2")),
        format!("Authorization: [Bearer {secret}]"),
    );
    let endpoint =
        format!("name: skep, url: \"{url}\", headers: {{{header}}}, timeout: 5s, threshold: 5, backoff: 1s");
    registry(&house, &format!("notifications: {{endpoints: [{{{endpoint}}}]}}"));

    let others = || ["web_db", "web_ten"].map(|service| house.inspect(service, ".Version.Index"));
    let before = others();
    publish(&house, TAG, "2");
    house.shows("web_app", "/version", "2");
    house.skep("serve now").exits(0);
    assert_eq!(others(), before);
    eprintln!("{}", house.skep("serve log").prints("a registry reports the image app:1").stdout);
    house.skep("serve status").exits(0).prints("web_db").prints("has a newer image").never("web_app");
    house.skep("outdated --exit-code").exits(3).prints("web_db").never("web_app");

    the_outer_one_keeps_a_hint(&house, &restart_outer);
    a_broken_image_is_tried_once(&house, &secret);

    let hour: u8 = house.bench.on("n1", "date +%H").trim().parse().unwrap();
    let text = std::fs::read_to_string(house.bench.inventory_path()).unwrap();
    publish(&house, TAG, "4");
    house.shows("web_app", "/version", "4");
    house.skep("serve now").exits(0);
    let window = format!("window: '{}:00-{}:00', every:", (hour + 3) % 24, (hour + 4) % 24);
    house.write("cluster.yml", text.replace("every:", &window));
    house.skep("up --yes").exits(0).prints("restart `skep serve` with its new settings.json");
    publish(&house, TAG, "5");
    house.skep("serve now").exits(0);
    house.skep("serve status").exits(0).prints("waits for the window");
    house.shows("web_app", "/version", "4");
}

/// Starts the outer instance, from the image of `cargo dist` if that is there. Returns the command that restarts it.
fn outer(house: &House, secret: &str) -> String {
    let arguments = format!("serve --forward http://{}:9327 --secret-file", house.bench.address("n1"));
    house.bench.on("n2", &format!("echo {secret} >/srv/secret"));
    let arch = std::env::consts::ARCH;
    let image = format!(
        "{}/target/dist/skep-{}-{arch}-image.tar.gz",
        env!("CARGO_MANIFEST_DIR"),
        env!("CARGO_PKG_VERSION")
    );
    let (start, restart) = if Path::new(&image).is_file() {
        house.bench.copy(Path::new(&image), "n2", "/srv/image.tar.gz");
        let options = "--name outer --read-only --cap-drop ALL --network host -v /srv/secret:/secret";
        let run = format!("docker run -d {options} skep:{} {arguments} /secret", env!("CARGO_PKG_VERSION"));
        (format!("docker load -qi /srv/image.tar.gz && {run}"), "docker restart -t 0 outer")
    } else {
        assert!(std::env::var("SKEP_REQUIRE").is_err(), "{image} is missing: `cargo dist` makes it");
        house.bench.copy(Path::new(env!("CARGO_BIN_EXE_skep")), "n2", "/srv/skep");
        let unit = "systemd-run -q -u outer -p KillSignal=KILL -E XDG_STATE_HOME=/var/lib";
        (format!("chmod +x /srv/skep && {unit} /srv/skep {arguments} /srv/secret"), "systemctl restart outer")
    };
    house.bench.on("n2", &start);
    restart.to_owned()
}

/// The inner instance cannot be reached, and the outer one is killed meanwhile.
fn the_outer_one_keeps_a_hint(house: &House, restart_outer: &str) {
    let rule = "INPUT -p tcp --dport 9327 -j REJECT";
    house.bench.on("n1", &format!("iptables -I {rule}"));
    publish(house, TAG, "3");
    let health =
        "python3 -c 'import urllib.request as u; print(u.urlopen(\"http://localhost:9327/healthz\").read())'";
    house.bench.settles_to("n2", &format!("{health} | grep -c 'does not take' || true"), "1");
    house.bench.on("n2", restart_outer);
    house.shows("web_app", "/version", "2");
    house.bench.on("n1", &format!("iptables -D {rule}"));
    house.shows("web_app", "/version", "3");
}

fn a_broken_image_is_tried_once(house: &House, secret: &str) {
    publish(house, TAG, "broken");
    let looks = "grep -c '\"looked\"' /var/lib/skep-serve/journal.jsonl";
    house.bench.settles_to(
        "n1",
        "grep -c 'not try this image again' /var/lib/skep-serve/journal.jsonl || true",
        "1",
    );
    house.skep("serve status").exits(1).prints("its update failed");
    house.shows("web_app", "/version", "3");
    house.bench.settles_to(
        "n1",
        "docker service inspect web_app -f '{{.UpdateStatus.State}}'",
        "rollback_completed",
    );
    let (before, looked) = (house.inspect("web_app", ".Version.Index"), house.bench.on("n1", looks));
    let hub = r#"{"push_data":{"tag":"1"},"repository":{"repo_name":"app"}}"#;
    let head = format!("POST /hook/{secret} HTTP/1.1\r\ncontent-length: {}", hub.len());
    assert_eq!(house.send("n2", &head, hub), Some(202));
    house.bench.settles_to(
        "n1",
        &format!("[ $({looks}) -gt {} ] && echo more || true", looked.trim()),
        "more",
    );
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);
    house.skep("serve status").exits(1);
}
