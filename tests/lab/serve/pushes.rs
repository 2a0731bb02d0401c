//! A repository on an SSH server.

use std::env::consts::ARCH;
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use age::secrecy::ExposeSecret;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{HOST_NETWORK, House, ON_HOST, PUSH, local, service};
use crate::support::Bench;

const NODES: [(&str, &str); 2] = [("n1", "manager"), ("n2", "worker")];
const IMAGE: &str = "localhost:1/sh:1";
const SECRETS: [&str; 2] = ["open-barley-0815", "open-sesame-4711"];

fn inventory(house: &House, serve: &str) {
    let url = format!("git@{}:home/stacks.git", house.bench.address("n1"));
    let serve = format!(
        "serve: {{on: n1, repository: {{url: '{url}'}}, every: 1h, age_key: age.key, git_crypt_key: crypt.key, {serve}}}\n"
    );
    house.bench.inventory(&NODES, &format!("{REST}{serve}"));
}

const REST: &str =
    "files: {site: {from: site, to: /srv/site, restart: true}}\nstacks: {web: {files: [web.yml]}}\n";

fn stack(house: &House, services: &str, rest: &str) {
    let app = service("app", IMAGE, &format!("configs: [greeting], {ON_HOST}"));
    let page = service("page", IMAGE, &format!("volumes: ['./site:/site:ro'], {ON_HOST}"));
    let networks = "networks: {host: {external: true}, edge: {external: true}}\n";
    let networks = if services.contains("edge") { networks } else { HOST_NETWORK };
    house.write(
        "web.yml",
        format!(
            "services:\n{app}{page}{services}configs: {{greeting: {{file: greeting}}}}\n{networks}{rest}"
        ),
    );
}

pub(super) fn pushes() {
    let house = House { bench: Bench::with_registry("serve", 2, None) };
    #[expect(deprecated, reason = "the age of Debian 12 knows no other kind of key")]
    let key = age::x25519::Identity::generate();
    let secret = install(&house, &key);
    a_hint_deploys_the_head(&house, &secret);
    requests_are_limited(&house, &secret);
    a_bad_commit_changes_nothing(&house);
    secrets_are_decrypted(&house, &key);
    the_user_keeps_the_last_word(&house);
    kills_lose_nothing(&house, &secret);
    its_own_node_may_restart(&house, &secret);
    hosts_change_only_if_allowed(&house);
    a_changed_server_is_refused(&house);

    house.bench.inventory(&NODES, REST);
    house.skep("up --yes").exits(0).prints("remove `skep serve`").prints("take the login");
    for (node, _) in NODES {
        let left = "ls -d /etc/skep /var/lib/skep-serve* /etc/systemd/system/skep-serve* /usr/local/lib/skep 2>/dev/null
            grep -s skep-serve /etc/passwd /root/.ssh/authorized_keys; true";
        assert_eq!(house.bench.on(node, left), "", "{node}");
    }
    house.skep("plan --exit-code").exits(0);
    local::the_users_computer_is_a_node(&house);
}

/// Returns the secret of the webhooks.
fn install(house: &House, key: &age::x25519::Identity) -> String {
    house.write("age.key", format!("{}\r\n", key.to_string().expose_secret()));
    let field = |id: u8, value: &[u8]| [&[0, 0, 0, id, 0, 0, 0, value.len() as u8], value].concat();
    let fields = [field(1, &[0; 4]), field(3, &[7; 32]), field(5, &[9; 64])].concat();
    house.write("crypt.key", [b"\0GITCRYPTKEY\0\0\0\x02\0\0\0\0", &fields[..], &[0; 4]].concat());
    house.write("greeting", "hello");
    house.write("site/index", "first");
    stack(house, "", "");
    inventory(house, "");
    house.image("n1", IMAGE, "1");
    // Each plan takes the sum of the manager's program on both sides, which costs seconds for a debug build. The other
    // tests install the real one.
    house.put_skep("n1");
    house.write(&format!("skep-{ARCH}"), "#!/bin/sh\nexec /usr/bin/skep \"$@\"\n");
    let up = house
        .skep("up --yes")
        .exits(0)
        .prints("install and start `skep serve`")
        .says("ssh-ed25519 ")
        .never("whsec_");
    eprintln!("{}", up.stderr);
    house.skep("plan --exit-code").exits(0);
    house.repository();
    let commit = house.push(&["cluster.yml", "web.yml", "greeting", "site/index"]);
    house.skep("serve now").exits(1).prints("add the key that `skep serve webhook` prints");
    house.skep("serve status").exits(1).prints("Permission denied");
    let authorize = format!(
        "mkdir /srv/git/.ssh; echo '{}' >/srv/git/.ssh/authorized_keys",
        house.webhook("ssh-ed25519")
    );
    house.bench.on("n1", &authorize);
    let before = house.inspect("web_app", ".Version.Index");
    house
        .skep("serve now")
        .exits(0)
        .prints(&format!("commit {commit:.7}: $(touch /run/skep-serve/ran) {{{{ 7*7 }}}}"));
    assert_eq!(house.inspect("web_app", ".Version.Index"), before, "it runs as the commit says already");
    house.skep("serve status").exits(0).prints("deployed").never("will change");
    let exposure =
        "test ! -e /run/skep-serve/ran && systemd-analyze security --threshold=20 skep-serve | tail -1";
    eprintln!(
        "{}",
        house.bench.on(
            "n1",
            &format!("set -e; {exposure}; systemd-analyze security --threshold=20 skep-serve >/dev/null")
        )
    );
    house.webhook("whsec_")
}

fn a_hint_deploys_the_head(house: &House, secret: &str) {
    house.write("greeting", "good morning");
    let commit = house.push(&["greeting"]);
    let page = house.inspect("web_page", ".Version.Index");
    assert_eq!(house.hook("n1", "another-secret-entirely", PUSH), Some(401));
    assert_eq!(house.hook("n1", secret, &PUSH.replace("heads", "tags")), Some(200));
    house.shows("web_app", "/greeting", "hello");
    assert_eq!(house.hook("n1", secret, PUSH), Some(202));
    house.shows("web_app", "/greeting", "good morning");
    // The first one may still report the poll of the webhook.
    house.skep("serve now").exits(0);
    house.skep("serve now").exits(0).prints("nothing is new");
    assert_eq!(house.inspect("web_app", "index .Spec.Labels \"skep.commit\""), commit);
    assert_eq!(house.inspect("web_page", ".Version.Index"), page);
    house.skep("plan --exit-code").exits(0);
    let log =
        house.skep("serve log").exits(0).prints("signature or secret").prints("skep follows the branch main");
    eprintln!("{}", log.never(secret).stdout);

    house.bench.on("n1", "cd /srv/work; git reset -q --hard HEAD~");
    house.write("greeting", "forced");
    house.push(&["greeting"]);
    house.skep("serve now").exits(0);
    house.shows("web_app", "/greeting", "forced");
    house.bench.on("n1", "git -C /srv/git/home/stacks.git update-ref -d refs/heads/main");
    house.skep("serve now").exits(1).prints("has no branch main, so the stacks stay");
    house.push(&[]);
}

fn requests_are_limited(house: &House, secret: &str) {
    assert_eq!(house.send("n1", "POST /hook HTTP/1.1\r\ncontent-length: 30000000", ""), Some(413));
    assert_eq!(house.send("n1", "GET /hook/../etc HTTP/1.1", ""), Some(401));
    let silent: Vec<_> =
        (0..40).map(|_| TcpStream::connect((house.bench.address("n1"), 9327)).unwrap()).collect();
    assert_eq!(house.send("n1", "GET /healthz HTTP/1.1", ""), Some(200));
    drop(silent);
    // In the unit's own view of the files, the journal becomes a device that is always full.
    let inside = "nsenter -m -t $(systemctl show -P MainPID skep-serve)";
    house.bench.on("n1", &format!("{inside} mount --bind /dev/full /var/lib/skep-serve/journal.jsonl"));
    assert_eq!(house.hook("n1", secret, PUSH), Some(503));
    house.bench.on("n1", &format!("{inside} umount -l /var/lib/skep-serve/journal.jsonl"));
    house.skep("serve webhook --rotate").exits(0).never(secret);
    for secret in [secret, &house.webhook("whsec_")] {
        assert_eq!(house.hook("n1", secret, PUSH), Some(202));
    }
}

fn a_bad_commit_changes_nothing(house: &House) {
    let before = house.inspect("web_app", ".Version.Index");
    house.write("greeting", "not yet");
    stack(house, "  odd: {image: x, ports: [eighty]}\n", "");
    house.push(&["greeting", "web.yml"]);
    for _ in 0..2 {
        house.skep("serve now").exits(1).prints("web.yml:4:");
    }
    eprintln!("{}", house.skep("serve status").exits(1).prints("web.yml:4:").stdout);
    stack(house, "", "secrets: {run: {command: touch /run/skep-serve/ran}}\n");
    let text = std::fs::read_to_string(house.bench.file("web.yml")).unwrap();
    house.write("web.yml", text.replace("configs: [greeting]", "secrets: [run]"));
    house.push(&["web.yml"]);
    house.skep("serve now").exits(1).prints("serve.commands");
    house.bench.on("n1", "test ! -e /run/skep-serve/ran");
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);
}

fn secrets_are_decrypted(house: &House, key: &age::x25519::Identity) {
    house.write("one.age", age::encrypt(&key.to_public(), SECRETS[0].as_bytes()).unwrap());
    let clean = format!(
        "printf {} | git-crypt clean --key-file=/etc/skep/serve/git-crypt-key | base64 -w0",
        SECRETS[1]
    );
    house.write("two", STANDARD.decode(house.bench.on("n1", &clean)).unwrap());
    let rest = "secrets: {one: {file: one.age}, two: {file: two}}\n";
    stack(
        house,
        &service("db", IMAGE, "secrets: [one, two], networks: [edge]")
            .replace("deploy: {", "deploy: {endpoint_mode: dnsrr, "),
        rest,
    );
    house.push(&["web.yml", "one.age", "two"]);
    house
        .skep("serve now")
        .exits(0)
        .prints("made the external network edge")
        .never(SECRETS[0])
        .never(SECRETS[1]);
    house.shows("web_db", "/run/secrets/one /run/secrets/two", &SECRETS.concat());
    let search =
        "grep -rl open- /var/lib/skep-serve /run/skep-serve; journalctl -u skep-serve | grep open-; true";
    assert_eq!(house.bench.on("n1", search), "");
    stack(house, "", "");
    house.push(&["web.yml"]);
    house.skep("serve now").exits(0);
    assert_eq!(house.bench.on("n1", "docker service ls -q -f name=web_db"), "");
}

fn the_user_keeps_the_last_word(house: &House) {
    house.bench.on("n1", "docker service scale -d web_app=2; docker service rm web_page");
    house.push(&[]);
    house.skep("serve now").exits(0);
    assert_eq!(house.bench.on("n1", "docker service ls --format '{{.Name}}'"), "web_app\n");
    house.skep("serve pause wbe").exits(2);
    house.skep("serve pause web/app").exits(0);
    house.write("greeting", "after the pause");
    house.push(&["greeting"]);
    house.skep("serve now").exits(0);
    house.skep("serve status").exits(0).prints("web/app");
    assert_eq!(house.inspect("web_app", ".Spec.Mode.Replicated.Replicas"), "2");
    house.skep("serve resume").exits(0);
    house.shows("web_app", "/greeting", "after the pause");
    assert_eq!(house.inspect("web_app", ".Spec.Mode.Replicated.Replicas"), "1");
}

/// 1,000 webhooks and 20 kills, while one commit is deployed.
fn kills_lose_nothing(house: &House, secret: &str) {
    let count = |what: &str| house.bench.on("n1", what).trim().parse::<usize>().unwrap();
    let (stored, tasks) =
        ("grep -c '\"accepted\"' /var/lib/skep-serve/journal.jsonl", "docker service ps -q web_app");
    let (before, old_tasks) = (count(stored), house.bench.on("n1", tasks));
    house.write("greeting", "in spite of all");
    house.push(&["greeting"]);
    let began = std::time::Instant::now();
    for round in 0..20 {
        thread::scope(|scope| {
            for _ in 0..5 {
                scope.spawn(|| {
                    for _ in 0..10 {
                        let accepted = |_| {
                            let answer = house.hook("n1", secret, PUSH);
                            answer.is_none().then(|| thread::sleep(Duration::from_millis(100)));
                            answer == Some(202)
                        };
                        assert!((0..600).any(accepted), "it does not come back");
                    }
                });
            }
            // The time grows, so that kills meet each stage of a deploy.
            scope.spawn(|| {
                let wait = "until [ -e /run/skep-serve/listens ]; do sleep 0.05; done";
                house.bench.on(
                    "n1",
                    &format!(
                        "{wait}; sleep {}e-3; systemctl kill -s KILL skep-serve; sleep 0.2",
                        round * round * 4
                    ),
                );
            });
        });
    }
    eprintln!("1,000 webhooks and 20 kills took {:?}", began.elapsed());
    house.shows("web_app", "/greeting", "in spite of all");
    assert!(count(stored) >= before + 1000);
    house.bench.settles_to("n1", "ls /run/skep-serve/listens 2>/dev/null | wc -l", "1");
    house.skep("serve now").exits(0);
    let new_tasks = house.bench.on("n1", tasks);
    assert_eq!(new_tasks.lines().filter(|task| !old_tasks.contains(task)).count(), 1, "it was deployed once");
}

/// A hint outlasts a restart of the engine. After a reboot, no hint is needed.
fn its_own_node_may_restart(house: &House, secret: &str) {
    let (journal, process) = ("/var/lib/skep-serve/journal.jsonl", "systemctl show -P MainPID skep-serve");
    let before = house.bench.on("n1", &format!("systemctl stop docker docker.socket; {process}"));
    house.write("greeting", "without an engine");
    house.push(&["greeting"]);
    assert_eq!(house.hook("n1", secret, PUSH), Some(202));
    house.bench.settles_to("n1", &format!("tail -1 {journal} | grep -c 'went_well.:false'; true"), "1");
    assert_eq!(house.send("n1", "GET /healthz HTTP/1.1", ""), Some(503));
    assert_eq!(house.bench.on("n1", &format!("systemctl start docker; {process}")), before);
    house.shows("web_app", "/greeting", "without an engine");
    house.skep("serve now").exits(0);

    house.write("greeting", "after the reboot");
    house.push(&["greeting"]);
    house.bench.lab().stop_node("n1").unwrap();
    house.bench.lab().start_node("n1").unwrap();
    house.bench.awake(&["n1"]);
    house.shows("web_app", "/greeting", "after the reboot");
    house.skep("serve now").exits(0);
    house.bench.settles("n1", |members| members.iter().all(|member| member.contains("Ready")));
}

fn hosts_change_only_if_allowed(house: &House) {
    house.skep("up --yes").exits(0);
    house.write("site/index", "second");
    house.push(&["site/index"]);
    let page = house.inspect("web_page", ".Spec.TaskTemplate.ContainerSpec.Labels");
    house.skep("serve now").exits(0).prints("waiting for `skep up`: files.site, web_page");
    assert_eq!(house.inspect("web_page", ".Spec.TaskTemplate.ContainerSpec.Labels"), page);
    inventory(house, "hosts: true");
    house.push(&["cluster.yml"]);
    house.skep("up --yes").exits(0).prints("let `skep serve` log in as root");
    house.skep("plan --exit-code").exits(0);
    house.skep("serve now").exits(0);
    let task = house.bench.on("n1", "docker ps -q -f name=web_page");
    house.write("site/index", "third");
    // `skep serve` has no sudo, so it must still log in to its own node.
    let text = std::fs::read_to_string(house.bench.inventory_path()).unwrap();
    house.write("cluster.yml", local::with_local_n1(&text));
    house.push(&["cluster.yml", "site/index"]);
    house.write("cluster.yml", text);
    eprintln!("{}", house.skep("serve now").exits(0).never("waiting").stdout);
    house.shows("web_page", "/site/index", "third");
    assert_ne!(house.bench.on("n1", "docker ps -q -f name=web_page"), task);
    assert_eq!(house.bench.on("n2", "cat /srv/site/index"), "third");
    house.skep("plan --exit-code --trust-inventory").exits(0);
}

fn a_changed_server_is_refused(house: &House) {
    house
        .bench
        .on("n1", "cd /etc/skep/serve; echo $(cut -d' ' -f1 git_hosts | head -1) $(cat key.pub) >git_hosts");
    house.skep("serve now").exits(1).prints("another host key");
    let fingerprint =
        house.bench.on("n1", "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub | cut -d' ' -f2");
    let text = std::fs::read_to_string(house.bench.inventory_path()).unwrap();
    house.write(
        "cluster.yml",
        text.replace(".git'}", &format!(".git', host_key: '{}'}}", fingerprint.trim())),
    );
    house.push(&["cluster.yml"]);
    house.skep("up --yes").exits(0);
    house.skep("serve now").exits(0);
}
