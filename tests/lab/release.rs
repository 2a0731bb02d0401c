//! Debian's registry wants a login, and reports pushes to an outer instance, which passes them on.

use std::env::consts::ARCH;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::common::registry;
use crate::serve::{HOST_NETWORK, House, ON_HOST, service};
use crate::support::{Bench, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("serve_follows_images_through_an_outer_instance", images)]
}

const JOURNAL: &str = "/var/lib/skep-serve/journal.jsonl";
/// The ports of the outer instances.
const OF_UNIT: u16 = 9328;
const OF_CONTAINER: u16 = 9329;

fn images() {
    let house = House { bench: Bench::with_registry("images", 1, None) };
    let secret = install(&house);
    start_unit(&house, &secret);
    let (port, restart_outer) = match current_image() {
        Some(image) => (OF_CONTAINER, start_container(&house, &image)),
        None => (OF_UNIT, "systemctl kill -s KILL outer; systemctl restart outer"),
    };
    let headers = format!("headers: {{Authorization: [Bearer {secret}]}}");
    let endpoint = format!("name: skep, url: \"http://127.0.0.1:{port}/hook\", {headers}");
    registry::configure(
        &house.bench,
        "n1",
        &format!("notifications: {{endpoints: [{{{endpoint}, timeout: 5s, threshold: 5, backoff: 1s}}]}}"),
    );

    only_the_followed_tag_is_updated(&house);
    the_outer_one_keeps_a_hint(&house, port, restart_outer);
    a_broken_image_is_tried_once(&house, &secret);
    another_architecture_is_refused(&house);
    a_login_expires_at_the_pull(&house);
    a_limit_holds_up_only_its_image(&house);
    an_image_waits_for_a_bound_file(&house);
    an_image_waits_for_the_window(&house);
}

/// Returns the secret of the webhooks.
fn install(house: &House) -> String {
    registry::start(&house.bench, "n1");
    house.bench.on("n1", "touch /srv/ten.ini");
    let with_file = &format!("{ON_HOST}, volumes: ['/srv/ten.ini:/ten.ini:ro']");
    let services = [("app", "app:1", ON_HOST), ("db", "app:1", ON_HOST), ("ten", "app:10", with_file)];
    let services =
        services.map(|(name, image, rest)| service(name, &format!("localhost:5000/{image}"), rest));
    publish(house, "app/1", "1");
    publish(house, "app/10", "10");
    house.write("web.yml", format!("{HOST_NETWORK}services:\n{}", services.concat()));
    house.write("config.json", registry::login("localhost:5000"));
    let serve = "on: n1, every: 50m, images: {web/*: update, web/db: tell}, registry_logins: config.json";
    let rest = format!("stacks: {{web: {{files: [web.yml]}}}}\nserve: {{{serve}}}\n");
    house.bench.inventory(&[("n1", "manager")], &rest);
    house.skep("up --yes").exits(0).never("barley");
    house.skep("outdated --exit-code").exits(0);
    house.webhook("whsec_")
}

fn publish(house: &House, tag: &str, version: &str) {
    registry::publish(&house.bench, "n1", tag, version);
}

/// Waits until the journal has a look with this text.
fn reports(house: &House, text: &str) {
    let script = format!("grep -m1 -c '{text}' {JOURNAL}; true");
    house.bench.settles_within(std::time::Duration::from_secs(180), "n1", &script, "1");
}

fn health(house: &House, port: u16) -> Option<String> {
    let (mut stream, mut answer) =
        (TcpStream::connect((house.bench.address("n1"), port)).ok()?, String::new());
    stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").ok()?;
    stream.read_to_string(&mut answer).ok().map(|_| answer)
}

/// Starts an outer instance with the unit of the manual.
fn start_unit(house: &House, secret: &str) {
    let page = include_str!("../../docs/reference/serve.md");
    let unit = page.split_once("```ini\n").unwrap().1.split_once("```").unwrap().0;
    let (before, after) = unit.split_once("http://192.168.2.1:9327/hook").unwrap();
    let script = format!(
        "set -e; cat >/etc/systemd/system/outer.service <<'END'\n{before}http://127.0.0.1:9327/hook --port {OF_UNIT}{after}END
         ln -s /usr/local/lib/skep/serve/skep /usr/bin; umask 077; echo {secret} >/etc/skep-secret; systemctl start outer"
    );
    house.bench.on("n1", &script);
    house.bench.settles_to("n1", &format!("ss -Hltn 'sport = :{OF_UNIT}' | wc -l"), "1");
    // Root runs the agents in this folder, so the unit must leave it alone.
    assert_eq!(house.bench.on("n1", "stat -c '%U %F' /var/lib/skep"), "root directory\n");
}

/// The image of `cargo dist`, unless it is missing or older than its sources.
fn current_image() -> Option<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let image = root.join(format!("target/dist/skep-{}-{ARCH}-image.tar.gz", env!("CARGO_PKG_VERSION")));
    let sources =
        ["src", "crates", "agent/src", "xtask/src", "Cargo.lock"].map(|path| last_change(&root.join(path)));
    if sources.iter().all(|source| *source <= last_change(&image)) {
        return Some(image);
    }
    let why = format!("{} is missing or older than its sources: `cargo dist` makes it", image.display());
    assert!(std::env::var("SKEP_REQUIRE").is_err(), "{why}");
    eprintln!("left out: the outer instance in a container: {why}");
    None
}

/// Of a file, or of the newest file below a folder. None if there is none.
fn last_change(path: &Path) -> Option<SystemTime> {
    match fs::read_dir(path) {
        Ok(entries) => entries.filter_map(|entry| last_change(&entry.unwrap().path())).max(),
        Err(_) => fs::metadata(path).and_then(|file| file.modified()).ok(),
    }
}

/// Returns the command that kills the container and starts it again.
fn start_container(house: &House, image: &Path) -> &'static str {
    house.bench.copy(image, "n1", "/srv/image.tar.gz");
    let options = "--name outer --read-only --cap-drop ALL --network host -v /srv/secret:/secret";
    let arguments = format!("--forward http://127.0.0.1:9327 --secret-file /secret --port {OF_CONTAINER}");
    let run = format!("docker run -d {options} skep:{} serve {arguments}", env!("CARGO_PKG_VERSION"));
    let load = "install -m 644 /etc/skep-secret /srv/secret && docker load -qi /srv/image.tar.gz";
    house.bench.on("n1", &format!("{load} && {run}"));
    "docker restart -t 0 outer"
}

fn only_the_followed_tag_is_updated(house: &House) {
    let others = || ["web_db", "web_ten"].map(|service| house.inspect(service, ".Version.Index"));
    let before = others();
    publish(house, "app/1", "2");
    house.shows("web_app", "/version", "2");
    house.skep("serve now").exits(0);
    assert_eq!(others(), before);
    eprintln!(
        "{}",
        house.skep("serve log").prints("a registry reports the image app:1").never("barley").stdout
    );
    house.skep("serve status").exits(0).prints("web_db").prints("has a newer image").never("web_app");
    // `web_app` is listed too, because the tag 10 is a later major version.
    let rows = house.skep("outdated --exit-code --json").exits(3).events();
    let outdated = rows.iter().filter(|row| row["is_outdated"] == true).map(|row| &row["service"]);
    assert_eq!(Vec::from_iter(outdated), ["web_db"]);
}

/// The inner instance cannot be reached, and the outer one is killed meanwhile.
fn the_outer_one_keeps_a_hint(house: &House, port: u16, restart_outer: &str) {
    let rule = "INPUT -p tcp --dport 9327 -j REJECT";
    house.bench.on("n1", &format!("iptables -I {rule}"));
    publish(house, "app/1", "3");
    assert!((0..600).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(200));
        health(house, port).is_some_and(|answer| answer.contains("does not take"))
    }));
    house.bench.on("n1", restart_outer);
    house.shows("web_app", "/version", "2");
    house.bench.on("n1", &format!("iptables -D {rule}"));
    house.shows("web_app", "/version", "3");
}

fn is_rolled_back(house: &House) {
    house.shows("web_app", "/version", "3");
    let state = "docker service inspect web_app -f '{{.UpdateStatus.State}}'";
    house.bench.settles_to("n1", state, "rollback_completed");
}

fn a_broken_image_is_tried_once(house: &House, secret: &str) {
    publish(house, "app/1", "broken");
    reports(house, "not try this image again");
    house.skep("serve status").exits(1).prints("its update failed");
    is_rolled_back(house);
    let looks = format!("grep -c '\"looked\"' {JOURNAL}");
    let (before, looked) = (house.inspect("web_app", ".Version.Index"), house.bench.on("n1", &looks));
    let hub = r#"{"push_data":{"tag":"1"},"repository":{"repo_name":"app"}}"#;
    let head = format!("POST /hook/{secret} HTTP/1.1\r\ncontent-length: {}", hub.len());
    house.bench.settles_to("n1", &format!("ss -Hltn 'sport = :{OF_UNIT}' | wc -l"), "1");
    assert_eq!(house.send_to("n1", OF_UNIT, &head, hub), Some(202));
    house.bench.settles_to(
        "n1",
        &format!("[ $({looks}) -gt {} ] && echo more || true", looked.trim()),
        "more",
    );
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);
    house.skep("serve status").exits(1);
}

fn another_architecture_is_refused(house: &House) {
    let before = house.inspect("web_app", ".Version.Index");
    registry::publish_for(&house.bench, "n1", "riscv64", "app/1", "foreign");
    reports(house, "the new image lacks the architecture of n1");
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);
}

/// The running task keeps the file that is gone, but its successor could not start.
fn an_image_waits_for_a_bound_file(house: &House) {
    let before = house.inspect("web_ten", ".Version.Index");
    house.bench.on("n1", "rm /srv/ten.ini");
    publish(house, "app/10", "with-file");
    reports(house, "web_ten cannot start again on n1: it binds /srv/ten.ini");
    assert_eq!(house.inspect("web_ten", ".Version.Index"), before);
    house.bench.on("n1", "touch /srv/ten.ini");
    house.skep("serve now");
    house.shows("web_ten", "/version", "with-file");
}

/// The registry names the image, but does not give its layers.
fn a_login_expires_at_the_pull(house: &House) {
    house.bench.on("n1", "touch /run/expired");
    publish(house, "app/1", "4");
    let failures = format!("grep -c 'its update failed' {JOURNAL}");
    house.bench.settles_within(std::time::Duration::from_secs(180), "n1", &failures, "2");
    eprintln!("{}", house.skep("serve log -n 1").exits(0).stdout);
    house.skep("serve status").exits(1).prints("before a task stopped");
    house.shows("web_app", "/version", "3");
    house.bench.on("n1", "rm /run/expired");
    house.skep("serve now").exits(0);
    house.shows("web_app", "/version", "4");
}

/// Docker Hub limits downloads of manifests, and also requests of any kind. skep takes services in the order of their
/// names, so the limit meets it before `web_ten`.
fn a_limit_holds_up_only_its_image(house: &House) {
    let before = house.inspect("web_app", ".Version.Index");
    house.bench.on("n1", "touch /run/limit-HEAD /run/limit-GET");
    publish(house, "app/1", "5");
    house.skep("serve now").exits(1).prints("429 Too Many Requests").never("app:10");
    house.bench.on("n1", "rm /run/limit-HEAD");
    publish(house, "app/10", "11");
    house.shows("web_ten", "/version", "11");
    house.skep("serve now").exits(1).prints("web_app: cannot look up").never("not try this image again");
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);
}

/// The image that the limit has held up still counts as new.
fn an_image_waits_for_the_window(house: &House) {
    let hour: u8 = house.bench.on("n1", "date +%H").trim().parse().unwrap();
    let text = fs::read_to_string(house.bench.inventory_path()).unwrap();
    let window = format!("window: '{}:00-{}:00', every:", (hour + 3) % 24, (hour + 4) % 24);
    house.write("cluster.yml", text.replace("every:", &window));
    house.skep("up --yes").exits(0).prints("restart `skep serve` with its new settings.json");
    house.bench.on("n1", "rm /run/limit-GET");
    house.skep("serve now").exits(0);
    house.skep("serve status").exits(0).prints("waits for its least age, the window or a pause");
    house.shows("web_app", "/version", "4");
}
