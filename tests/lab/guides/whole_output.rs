//! All that a user sees on a terminal, in a home with each feature. Lab nodes have no NFS, so the same story runs a second time
//! with a machine that serves and mounts a share.
//!
//! `tests/fixtures/output` has the texts, and `SKEP_BLESS=1` writes them again. Each warning in them is checked on the nodes.

use std::fs;
use std::time::Duration;

use regex_lite::Regex;
use skep_lab::{Arch, Spec};

use crate::common::laptop::{self, BOARDS, Laptop, NODE, with_skep};
use crate::harness::Program;
use crate::support::{Bench, Test};

pub(crate) fn trials(program: Program) -> Vec<Test> {
    match program {
        Program::Lab => {
            vec![("a_whole_home_has_one_plan_one_question_and_one_screen", || life(Program::Lab))]
        }
        Program::Machines => {
            vec![("on_machines_a_home_with_a_share_has_one_plan_one_question_and_one_screen", || {
                life(Program::Machines)
            })]
        }
    }
}

/// The machines that replace the boards after the total loss.
const NEW_BOARDS: [&str; 3] = ["n5", "n6", "n7"];

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/output");

const REPLICAS: &str = "docker service ls --format '{{.Name}} {{.Replicas}}' | xargs";
const ROWS: &str = "/var/lib/docker/volumes/web_rows/_data/rows";

struct Home<'a> {
    bench: &'a Bench,
    laptop: Laptop<'a>,
    has_share: bool,
    /// The outputs that are not as their files say.
    differences: Vec<String>,
}

/// The laptop, the boards, and those that replace them. With a share, each third board is a machine.
fn bench(has_share: bool) -> Bench {
    let mut bench = Bench::up("output", laptop::spec());
    if has_share {
        bench.grow_to(Spec { nodes: 3, machines: vec![Arch::Amd64], ..Spec::default() });
        bench.grow_to(Spec { nodes: 5, machines: vec![Arch::Amd64; 2], ..Spec::default() });
    } else {
        bench.grow(7, false);
    }
    bench
}

fn life(program: Program) {
    let has_share = program == Program::Machines;
    let bench = bench(has_share);
    let laptop = with_skep(|files| Laptop::beside(&bench, files, &BOARDS));
    let mut home = Home { bench: &bench, laptop, has_share, differences: Vec::new() };
    home.write_files();
    home.first_and_second_up();
    home.audit();
    home.drain();
    home.owed_steps();
    home.dead_node();
    home.total_loss();
    assert!(home.differences.is_empty(), "{}", home.differences.join("\n"));
}

impl Home<'_> {
    fn write_files(&self) {
        let bench = self.bench;
        bench.on(
            NODE,
            "apt-get update -q && apt-get install -qy --no-install-recommends git; install -d -o pi /backup",
        );
        bench.on(NODE, &format!("cat >/srv/idle.pl <<'END'\n{}END", fixture("idle.pl")));
        bench.on(NODE, "systemd-run --quiet busybox httpd -f -p 8000 -h /srv");
        let sum = bench.on(NODE, "sha256sum /srv/idle.pl");
        let share = if self.has_share { fixture("share/home.sh") } else { String::new() };
        let mut script = fixture("home.sh")
            .replace("# SHARE", &share)
            .replace("NETWORK", &self.network())
            .replace("PLUGIN_SUM", &sum[..64]);
        for (number, node) in [NODE].iter().chain(&BOARDS).chain(&NEW_BOARDS).enumerate() {
            script = script.replace(&format!("ADDRESS{number}"), &bench.address(node));
        }
        self.laptop.run(&script);
        let key = bench.on(NODE, "cat ~pi/.ssh/id_ed25519.pub");
        for board in BOARDS.iter().chain(&NEW_BOARDS) {
            bench.on(
                board,
                &format!("echo '{}' >>/root/.ssh/authorized_keys; mknod /dev/stick c 10 229", key.trim()),
            );
        }
    }

    fn first_and_second_up(&mut self) {
        let plan = self.laptop.run("skep plan");
        assert!(plan.lines().count() <= 50 && plan.contains("create  service web_db"), "{plan}");
        self.be_patient_with_the_machine();
        let first = self.compare("first-up", "skep up");
        assert!(first.starts_with(&plan), "`skep up` shows the same plan");
        assert_eq!(first.matches("[y/N]").count(), 1);
        assert_eq!(self.bench.on(BOARDS[0], REPLICAS).trim(), "web_app 3/3 web_db 1/1 web_sensor 1/1");
        self.bench.on(BOARDS[1], "docker info -f '{{.Plugins.Volume}}' | grep -w idle");
        self.bench.on(BOARDS[2], &format!("echo kept >{ROWS}"));
        if self.has_share {
            self.on_third_board("echo shared >$(findmnt -nt nfs,nfs4 -o TARGET)/film");
        }

        let key = self.bench.on(BOARDS[0], "cat /etc/skep/serve/key.pub");
        self.laptop.run(&format!("echo '{}' >>.ssh/authorized_keys; skep serve now", key.trim()));
        assert!(self.compare("second-up", "skep up").lines().count() <= 5);
        self.laptop.run("skep volume backup && skep swarm backup -y -r .ssh/id_ed25519.pub -o swarm.age");
    }

    fn audit(&mut self) {
        self.bench.on(BOARDS[1], "systemctl disable docker");
        self.compare("audit", "skep audit");
        self.bench.on(BOARDS[1], "! systemctl is-enabled docker && systemctl enable docker");
    }

    fn drain(&mut self) {
        self.compare("drain", "skep node drain n3");
        self.bench.settles_to(BOARDS[0], REPLICAS, "web_app 2/2 web_db 0/1 web_sensor 0/1");
        assert_eq!(self.bench.on(BOARDS[2], &format!("cat {ROWS}")), "kept\n", "the volume stays on n3");
        self.laptop.run("skep node activate n3");
    }

    /// The status names each command that is owed, until none is.
    fn owed_steps(&self) {
        let mut command = "echo second >inventory/site/index.html";
        for (owed, next) in [
            ("git commit -a", "git commit -qam page"),
            ("git push", "git push -q; skep serve now"),
            ("skep up", "git commit -q --allow-empty -m more; git push -q"),
            ("skep serve now", "skep serve now"),
            ("skep up", "skep up; skep serve now"),
        ] {
            let status = self.laptop.run(&format!("{command}; skep status"));
            assert!(status.trim_end().ends_with(&format!("next:\n  {owed}")), "{status}");
            command = next;
        }
        self.laptop.run(command);
        assert!(!self.laptop.run("skep status").contains("next:"));

        self.bench.on(BOARDS[1], "mv /etc/docker/daemon.json /root");
        let status = self.laptop.run("skep status");
        assert!(status.trim_end().ends_with("next:\n  skep up"), "{status}");
        self.bench.on(BOARDS[1], "mv /root/daemon.json /etc/docker");
    }

    fn dead_node(&mut self) {
        self.bench.lab().stop_node(BOARDS[2]).unwrap();
        let waiting = "docker service ps web_db web_sensor | grep -c 'no suitable node'; true";
        self.bench.settles_within(Duration::from_secs(240), BOARDS[0], waiting, "2");
        self.bench.settles(BOARDS[0], |members| members[2].ends_with("Down Unreachable"));
        self.compare("status", "skep status --wait 0; test $? = 5");
    }

    /// The new machines get the addresses of the lost ones, as they would from the router.
    fn total_loss(&mut self) {
        let bench = self.bench;
        for board in &BOARDS[..2] {
            bench.lab().stop_node(board).unwrap();
        }
        for (lost, new) in BOARDS.iter().zip(NEW_BOARDS) {
            bench.on(
                new,
                &format!(
                    "sed -i 's|{}/|{}/|' /etc/network/interfaces; sync",
                    bench.address(new),
                    bench.address(lost)
                ),
            );
            bench.on(new, "(sleep 2; systemctl reboot -ff) >/dev/null 2>&1 &");
        }
        for board in BOARDS {
            let answers = format!(
                "ip neighbour flush all; ssh-keyscan {} | grep -c ed25519; true",
                bench.address(board)
            );
            bench.settles_within(Duration::from_secs(600), NODE, &answers, "1");
        }
        let addresses = BOARDS.map(|board| bench.address(board)).join(" ");
        self.laptop.run(&format!(
            "rm -r .local/state/skep; ssh-keyscan -T 60 {addresses} {} >.ssh/known_hosts",
            bench.address(NODE)
        ));
        self.on_third_board("test -e /dev/stick || mknod /dev/stick c 10 229");

        let restore = self.compare("restore", "skep swarm restore --identity .ssh/id_ed25519");
        assert_eq!(restore.matches("[y/N]").count(), 1);
        bench.settles_to(NEW_BOARDS[0], "docker node ls --format '{{.Status}}' | xargs", "Ready Ready Ready");
        assert_eq!(
            self.on_third_board("docker ps --format '{{.Names}}' | cut -d. -f1 | sort | xargs"),
            "web_app web_db web_sensor\n"
        );
        assert_eq!(self.on_third_board(&format!("cat {ROWS}")), "kept\n");
        if self.has_share {
            assert_eq!(self.on_third_board("cat $(findmnt -nt nfs,nfs4 -o TARGET)/film"), "shared\n");
        }
    }

    /// An emulated machine misses heartbeats while it starts tasks. The restore brings this setting back with the swarm.
    fn be_patient_with_the_machine(&self) {
        if self.has_share {
            let script = "until docker swarm update --dispatcher-heartbeat 30s; do sleep 5; done";
            self.bench.on(BOARDS[0], &format!("systemd-run --quiet sh -c '{script}'"));
        }
    }

    /// Goes by the address, because the lab cannot enter a machine that has got another one.
    fn on_third_board(&self, script: &str) -> String {
        let address = self.bench.address(BOARDS[2]);
        self.bench.on(NODE, &format!("runuser -u pi -- ssh root@{address} sh <<'END'\n{script}\nEND"))
    }

    fn network(&self) -> String {
        self.bench.address(NODE).rsplit_once('.').unwrap().0.to_owned()
    }

    /// Runs a command, and compares all that it has shown with a file. Returns what it has shown.
    fn compare(&mut self, name: &str, command: &str) -> String {
        let name = if self.has_share { &format!("share/{name}") } else { name };
        let shown = self.laptop.run(command);
        let text = without_what_varies(&shown.replace(&self.network(), "NET"));
        if std::env::var_os("SKEP_BLESS").is_some() {
            fs::write(format!("{FOLDER}/{name}.txt"), &text).unwrap();
        }
        // The length of an address or of a time decides how wide a column is.
        if !fixture(&format!("{name}.txt")).split_whitespace().eq(text.split_whitespace()) {
            self.differences.push(format!("`{command}` has not shown {name}.txt, but:\n{text}"));
        }
        shown
    }
}

fn fixture(name: &str) -> String {
    fs::read_to_string(format!("{FOLDER}/{name}")).unwrap()
}

/// Masks what `varies.txt` lists, and sorts the lines of work that ends in any order.
fn without_what_varies(shown: &str) -> String {
    let mut text = shown.to_owned() + "\n";
    for (pattern, mask) in fixture("varies.txt").lines().filter_map(|line| line.split_once(" =>")) {
        text = Regex::new(pattern).unwrap().replace_all(&text, mask.trim()).into_owned();
    }
    let mut lines = Vec::from_iter(text.lines());
    lines
        .chunk_by_mut(|one, next| one.starts_with('✔') && next.starts_with('✔'))
        .for_each(<[&str]>::sort_unstable);
    lines.join("\n") + "\n"
}
