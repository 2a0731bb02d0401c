//! Two of three managers serve, from a repository behind HTTP with a login. They watch all three for a page.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use skep_agent::wire::{self, Answer, Reply, frame};

use super::{House, PUSH, service};
use crate::common::advice::follow_with;
use crate::support::{Bench, lasting};

const NODES: [(&str, &str); 3] = [("n1", "manager"), ("n2", "manager"), ("n3", "manager")];
const IMAGE: &str = "localhost:1/sh:1";
/// In seconds. Raft's connections have no limit of their own. If no packet has closed the one to a manager that lost its
/// power, the leader only learns of the boot at TCP's next retransmission, up to 120 s later. An election follows.
const BACK_AFTER_POWER_CUT: u64 = 120 + 60;

/// n2 acts, and n1 stands by. The repository is still to be made.
fn two_that_serve() -> House {
    let house = House { bench: Bench::with_registry("standby", 3, None) };
    let repository = format!("{{url: 'http://{}:8000/home/stacks.git'}}", house.bench.address("n1"));
    let keys = "every: 1h, git_credentials: login, page: {password: {file: password}}";
    let serve = format!("serve: {{on: [n2, n1], repository: {repository}, {keys}}}");
    house.bench.inventory(&NODES, &format!("stacks: {{web: {{files: [web.yml]}}}}\n{serve}\n"));
    house.write("password", "pearl barley\n");
    house.write("login", "\u{feff}Username=pi\r\npassword=open barley\r\n");
    house.write("greeting", "hello");
    house.write(
        "web.yml",
        format!(
            "services:\n{}configs: {{greeting: {{file: greeting}}}}\n",
            service("app", IMAGE, "configs: [greeting]")
        ),
    );
    house.image("n1", IMAGE, "1");
    let page = format!("The page is at http://{}:9328/", house.bench.address("n2"));
    house.skep("up --yes").exits(0).prints("only to read this node's state").says(&page).never("barley");
    house.skep("up --yes").exits(0).never("skep serve");
    house
}

pub(super) fn standby() {
    let house = two_that_serve();
    house.repository();
    house.push(&["cluster.yml", "web.yml", "greeting"]);
    let server = include_str!("git_http.py");
    house.bench.on(
        "n1",
        &format!(
            "cat >/srv/git_http.py <<'END'\n{server}END\nsystemd-run -q --uid=git python3 /srv/git_http.py"
        ),
    );
    house.bench.settles_to("n1", "ss -Hltn 'sport = :8000' | wc -l", "1");
    house.skep("serve now").exits(0);
    let secret = house.webhook("whsec_");
    let deploys = |text: &str, by: &str| {
        house.write("greeting", text);
        let commit = house.push(&["greeting"]);
        assert_eq!(house.hook("n1", &secret, PUSH), Some(202));
        house.shows("web_app", "/greeting", text);
        house.bench.settles_to(
            by,
            &format!("grep -c 'commit {commit:.7}' /var/lib/skep-serve/journal.jsonl || true"),
            "1",
        );
    };

    deploys("passed on", "n2");
    eprintln!("{}", house.skep("serve status").exits(0).prints("stands by for n2").stdout);
    house.skep("node drain n2 --yes").exits(0);
    deploys("while drained", "n1");
    house.skep("node activate n2 --yes").exits(0);
    never_two_at_once(&house, &secret);

    house.bench.lab().stop_node("n2").unwrap();
    deploys("while off", "n1");
    house.bench.on("n3", "systemctl stop docker docker.socket");
    house.write("greeting", "without a quorum");
    house.push(&["greeting"]);
    assert_eq!(house.hook("n1", &secret, PUSH), Some(202));
    assert!((0..30).any(|_| {
        std::thread::sleep(std::time::Duration::from_secs(1));
        house.send("n1", "GET /healthz HTTP/1.1", "") == Some(503)
    }));
    house.bench.on("n3", "systemctl start docker");
    let script = "docker exec $(docker ps -q -f name=web_app | head -1) cat /greeting 2>/dev/null || true";
    house.bench.settles_within(std::time::Duration::from_secs(180), "n1", script, "without a quorum");
    nothing_is_left(&house);
}

pub(super) fn late_boot() {
    let house = House { bench: Bench::with_registry("late-boot", 3, None) };
    house.bench.inventory(&NODES, "serve: {on: [n1, n2], every: 1h, images: {'*': tell}}\n");
    house.skep("up --yes").exits(0);
    let settles_to = |text: &str| {
        let is_right = |status: &String| status.contains(text) && status.matches("acts;").count() == 1;
        assert_eq!(
            lasting(60, || Some(house.skep("serve status").stdout).filter(|status| !is_right(status))),
            None
        );
    };
    house.bench.on("n1", "systemctl stop skep-serve");
    house.bench.on("n2", "systemctl restart skep-serve");
    settles_to("does not run");
    house.bench.on("n1", "systemctl start skep-serve");
    settles_to("stands by for n1");
}

pub(super) fn account() {
    let house = House { bench: Bench::with_registry("serve-account", 1, None) };
    let nodes = [("n1", "manager, first_login: {account: admin}")];
    let keys = "/home/admin/.ssh/authorized_keys";
    house.bench.inventory(&nodes, "serve: {on: n1, page: true}\n");
    house.skep("up --yes").exits(0);
    house.skep("plan --exit-code").exits(0);
    let own = house.bench.on("n1", &format!("cat {keys}"));

    // As an earlier skep did.
    house.bench.on("n1", &format!("grep skep-serve-login /root/.ssh/authorized_keys >>{keys}"));
    house.bench.inventory(&nodes, "");
    house.skep("up --yes").exits(0);
    assert_eq!(house.bench.on("n1", &format!("cat {keys}")), own);
}

/// Asks n3 with the key that n1 has.
pub(super) fn login() {
    let house = two_that_serve();
    let ssh = format!(
        "setpriv --reuid skep-serve --regid skep-serve --clear-groups ssh -F /dev/null -o BatchMode=yes \
         -i /etc/skep/serve/login-key -o UserKnownHostsFile=/etc/skep/serve/known_hosts.n3 root@{}",
        house.bench.address("n3")
    );
    let ask = format!("printf 'touch /run/ran\\n\\n' | {ssh} 'touch /run/ran' | base64 -w0");
    let printed = STANDARD.decode(house.bench.on("n1", &ask)).unwrap();
    let mut frames = printed.strip_prefix(format!("{}\n", wire::hello()).as_bytes()).unwrap();
    for _ in 0..2 {
        let reply: Reply = frame::read(&mut frames).unwrap().unwrap();
        let Answer::Survey { facts, .. } = reply.body else { panic!("{reply:?}") };
        assert!(facts.system.hostname == "n3" && facts.usage.is_some() && facts.engine.may_be_in_a_swarm());
    }
    let text = String::from_utf8_lossy(&printed);
    assert!(frames.is_empty() && !text.contains("SWMTKN") && !text.contains("PRIVATE KEY"));
    house.bench.on("n3", "test ! -e /run/ran");
    let forward = house.bench.on("n1", &format!("{ssh} -W 127.0.0.1:22 </dev/null 2>&1; true"));
    assert!(forward.contains("administratively prohibited"), "{forward}");
    house.bench.on("n1", r"grep -Eqx 'scrypt.13.8.4.[0-9a-f]+.[0-9a-f]{64}' /etc/skep/serve/page-password");
}

/// n3 misses the run that removes `skep serve` from the others.
fn nothing_is_left(house: &House) {
    house.bench.lab().start_node("n2").unwrap();
    house.bench.on("n2", "systemctl start docker");
    let is_back = |member: &String| member.ends_with("Ready Reachable") || member.ends_with("Ready Leader");
    let late = || Some(house.bench.members("n1")).filter(|members| !members.iter().all(is_back));
    assert_eq!(lasting(BACK_AFTER_POWER_CUT, late), None);
    house.bench.inventory(&NODES, "");
    house.skep("up --yes --limit n1,n2").exits(0).prints("remove `skep serve`");
    house.skep("up --yes").exits(0).prints("take the login of `skep serve` away");
    for (node, _) in NODES {
        let left = "ls -d /etc/skep /var/lib/skep-serve* /usr/local/lib/skep 2>/dev/null
            grep -s skep-serve /etc/passwd /root/.ssh/authorized_keys; true";
        assert_eq!(house.bench.on(node, left), "", "{node}");
    }
}

/// n2 is in a long deploy, and n1 cannot reach it. Then n2 dies with the lease.
fn never_two_at_once(house: &House, secret: &str) {
    let ledger = "docker config inspect skep-serve -f '{{index .Spec.Labels \"skep.serve\"}}'";
    let holder = format!("{ledger} | grep -o 'lease\":.\"n.' | tail -c3");
    house.bench.on("n1", "touch /run/git-waits");
    house.write("greeting", "once");
    house.push(&["greeting"]);
    assert_eq!(house.hook("n2", secret, PUSH), Some(202));
    house.bench.settles_to("n1", &holder, "n2");
    house.bench.on("n2", "iptables -I INPUT -p tcp --dport 9327 -j REJECT");
    assert_eq!(house.hook("n1", secret, PUSH), Some(202));
    house.bench.settles_to(
        "n1",
        "grep -m1 -c 'n2 is deploying' /var/lib/skep-serve/journal.jsonl || true",
        "1",
    );
    house.bench.on("n2", "systemctl kill -s KILL skep-serve; systemctl stop skep-serve");
    house.bench.on("n1", "rm /run/git-waits");
    house.shows("web_app", "/greeting", "while drained");
    house.skep("serve now").exits(0);
    house.shows("web_app", "/greeting", "once");
    house.skep("serve status").exits(1).prints("does not run; `skep up` starts it");
    follow_with(
        &house.bench,
        &|words| house.skep(&words.join(" ")),
        &["status"],
        "`skep serve` does not run on n2",
    )
    .exits(0);
}
