//! Postgres, MariaDB and SQLite under load: their backups are whole, and no kill loses a row.
//!
//! `SKEP_RANDOM_RUNS=30 cargo test --test lab databases` makes 20 backups and 30 kills. With `-- --nocapture`, it prints
//! a line for each. `SKEP_RANDOM_SEED=11` begins with that kill, after one backup.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Child;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;
use skep_lab::Spec;

use super::{NAS, arguments, listed, skep, to_nas};
use crate::common::random::{Random, number};
use crate::support::Bench;

const KINDS: [&str; 3] = ["postgres", "maria", "sqlite"];
const NODES: [(&str, &str); 2] = [("n1", "manager"), ("n2", "worker")];
const AWAIT_FREEZE: &str = "timeout 110 sh -c 'until [ -s /run/skep-backup/*.frozen ]; do sleep 0.02; done'";

pub(super) fn run() {
    let packages = &["postgresql", "mariadb-server", "sqlite3", "restic"];
    let bench = Bench::up("databases", Spec { nodes: 3, engine: true, packages, ..Spec::default() });
    bench.inventory(&NODES, &to_nas(&bench, ""));
    skep(&bench, "up").exits(0);
    start_databases(&bench);
    let (runs, seed) = (number("SKEP_RANDOM_RUNS"), number("SKEP_RANDOM_SEED"));
    (0..runs.filter(|_| seed.is_none()).map_or(1, |runs| runs * 2 / 3))
        .for_each(|_| back_up_and_check(&bench));
    a_target_that_hangs(&bench);
    // With three seeds in a row, each command is killed once, in each way once.
    let first = seed.unwrap_or(0);
    (first..first + runs.unwrap_or(3)).for_each(|seed| killed(&bench, seed));
    KINDS.iter().filter(|_| runs.is_some()).for_each(|kind| measure_move(&bench, kind));
    // Locks of killed runs would keep this one from removing old backups.
    skep(&bench, "volume backup").exits(0);
    a_share(&bench);
}

/// A server copies its share. Lab nodes may lack NFS, which `up` then reports; the folder is copied all the same.
fn a_share(bench: &Bench) {
    let share =
        format!("shares: {{media: {{server: n1, path: /srv/media, clients: [{}]}}}}\n", bench.lab().subnet());
    bench.inventory(&NODES, &(share + &to_nas(bench, "")));
    bench.on("n1", "mkdir -p /srv/media/web; echo film >/srv/media/web/a; chown -R 1000 /srv/media");
    skep(bench, "up --limit n1").prints("set up backups");
    skep(bench, "volume backup shares/media").exits(0);
    skep(bench, "volume restore shares/media").exits(1).says("it has files");
    skep(bench, "volume restore shares/media --as old").exits(0);
    assert_eq!(bench.on("n1", "cd /srv/media; ls -A; cat old/web/a; rm -r old web/a"), "old\nweb\nfilm\n");
    skep(bench, "volume restore shares/media").exits(0);
    assert_eq!(bench.on("n1", "cd /srv/media; ls -A; stat -c %u web/a; cat web/a"), "web\n1000\nfilm\n");
}

/// All three begin on the worker. SQLite has a health check and is never restarted.
fn start_databases(bench: &Bench) {
    for (node, _) in NODES {
        bench.copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/volumes/db.sh"), node, "/db");
        bench.on(node, include_str!("image.sh"));
    }
    bench.on("n1", "docker node update --availability drain n1");
    for kind in KINDS {
        bench.on(
            "n2",
            &format!(
                "set -e; chmod 711 /var/lib/docker; docker volume create --label kind={kind} {kind}
                 data=$(docker volume inspect -f '{{{{.Mountpoint}}}}' {kind}); chown nobody: $data; chmod 700 $data
                 cd /; setpriv --reuid nobody --regid nogroup --clear-groups /db {kind} init $data"
            ),
        );
        let more = "--restart-condition none --health-cmd 'sleep 0' --health-interval 2s --health-retries 2";
        bench.on(
            "n1",
            &format!(
                "docker service create --detach --no-resolve-image --name {kind} --restart-delay 1s {} \
                 --mount src={kind},dst=/data --mount type=bind,src=/srv/notes,dst=/notes db {kind} run /data",
                if kind == "sqlite" { more } else { "" }
            ),
        );
    }
    assert_eq!(KINDS.map(|kind| runs_on(bench, kind)), ["n2"; 3]);
    bench.on("n1", "docker node update --availability active n1");
    let before = tasks(bench);
    for kind in KINDS {
        skep(bench, &format!("volume move {kind} n2")).exits(0).prints("run only on the node with");
    }
    assert_eq!(tasks(bench), before, "a constraint that changes nothing has replaced a task");
}

/// The numbers that a database has confirmed: first on its earlier node, then on the other one.
fn confirmed(bench: &Bench, kind: &str, earlier: &str) -> Vec<u64> {
    let notes = [earlier, other_than(earlier)]
        .map(|node| bench.on(node, &format!("cat /srv/notes/{kind} 2>/dev/null; true")));
    notes.iter().flat_map(|text| text.lines()).filter_map(|line| line.parse().ok()).collect()
}

/// Waits until a database writes on exactly one node, and returns that node.
fn runs_on(bench: &Bench, kind: &str) -> &'static str {
    let deadline = Instant::now() + Duration::from_secs(180);
    let sizes =
        || NODES.map(|(node, _)| bench.on(node, &format!("stat -c %s /srv/notes/{kind} 2>/dev/null; true")));
    loop {
        let before = sizes();
        sleep(Duration::from_secs(1));
        let after = sizes();
        match [0, 1].map(|node| before[node] != after[node]) {
            [true, false] => return "n1",
            [false, true] => return "n2",
            writes => assert!(Instant::now() < deadline, "{kind} writes on n1 and n2: {writes:?}"),
        }
    }
}

fn other_than(node: &str) -> &'static str {
    if node == "n1" { "n2" } else { "n1" }
}

fn tasks(bench: &Bench) -> String {
    bench.on("n1", "docker service ps -q postgres maria sqlite | sort")
}

fn back_up_and_check(bench: &Bench) {
    let last = |kind| confirmed(bench, kind, "n2").into_iter().max().expect("a row");
    let (least, before) = (KINDS.map(last), tasks(bench));
    let events = skep(bench, "volume backup --json").exits(0).events();
    assert_eq!(tasks(bench), before, "a freeze has ended a task");
    let texts = events.iter().filter_map(|event| event["progress"]["text"].as_str());
    let frozen: Vec<_> =
        texts.filter_map(|text| text.strip_prefix("its containers were frozen for ")).collect();
    assert_eq!(frozen.len(), 3, "{events:?}");
    let rows = KINDS.map(|kind| rows_in_backup(bench, kind));
    assert!(
        rows.iter().zip(least).all(|(rows, least)| *rows >= least),
        "{rows:?} rows, confirmed were {least:?}"
    );
    println!("backup: whole, with {rows:?} rows; frozen for {}", frozen.join(", "));
}

/// Restores the newest backup beside the volume, and lets the database check it.
fn rows_in_backup(bench: &Bench, kind: &str) -> u64 {
    skep(bench, &format!("volume restore {kind} --as look --on n2")).exits(0);
    let check =
        format!("docker run --rm -v look:/data db {kind} check /data && docker volume rm look >/dev/null");
    bench.on("n2", &check).trim().parse().expect("the number of rows")
}

/// The NAS stops answering while a container is frozen. The freeze ends at its limit, and the next run is green.
fn a_target_that_hangs(bench: &Bench) {
    bench.inventory(&NODES, &to_nas(bench, "  longest_freeze: 3\n"));
    skep(bench, "up").exits(0);
    let mut run = bench.start(&arguments("volume backup sqlite"));
    let rule = format!("OUTPUT -d {} -j DROP", bench.address(NAS));
    bench.on("n2", &format!("{AWAIT_FREEZE} && iptables -I {rule}"));
    bench.settles_to("n2", "ls /run/skep-backup | grep -c frozen; docker ps -q -f status=paused", "0");
    bench.on("n2", &format!("iptables -D {rule}"));
    assert_eq!(run.wait().expect("skep ends").code(), Some(1));
    let failure = "the backup of sqlite on n2 has failed: the freeze: it was ended after 3 s";
    skep(bench, "status --json").prints(failure);
    let refused = skep(bench, "volume move sqlite n1").exits(6);
    refused
        .prints("without its files in /srv/notes")
        .prints("write `/srv/notes: cache`")
        .never("skep.anywhere");
    bench.inventory(&NODES, &to_nas(bench, "  volumes: {/srv/notes: cache}\n"));
    skep(bench, "up").exits(0);
    skep(bench, "volume backup sqlite").exits(0);
    skep(bench, "status --json").exits(0).never("has failed");
}

/// Prints the time from the last transaction on the old node to the first one on the new node.
fn measure_move(bench: &Bench, kind: &str) {
    let (home, notes) = (runs_on(bench, kind), format!("/srv/notes/{kind}"));
    let other = other_than(home);
    bench.on(other, &format!("rm -f {notes}"));
    let mut run = bench.start(&arguments(&format!("volume move {kind} {other} --quiet")));
    let first = bench.on(other, &format!("until [ -s {notes} ]; do sleep 0.05; done; date +%s.%N"));
    let [first, last] = [first, bench.on(home, &format!("date -r {notes} +%s.%N"))]
        .map(|time| time.trim().parse::<f64>().expect("a time"));
    assert!(run.wait().expect("skep ends").success());
    assert_nothing_lost(bench, kind, home, None);
    let size = bench.on(other, &format!("du -sh /var/lib/docker/volumes/{kind} | cut -f1"));
    println!("move: {kind} with {} was down for {:.1} s", size.trim(), first - last);
}

/// What is killed.
#[derive(Debug, Clone, Copy)]
enum Victim {
    Job,
    Skep,
    Power,
}

/// Kills a command at a random moment, and runs it again.
fn killed(bench: &Bench, seed: u64) {
    let random = &mut Random(seed);
    let kind = KINDS[random.below(3) as usize];
    let home = runs_on(bench, kind);
    let other = other_than(home);
    let (command, ends_on, steps) = match seed % 3 {
        0 => (format!("volume backup {kind}"), home, 1),
        1 => (format!("volume move {kind} {other}"), other, 12),
        _ => (format!("volume restore {kind}"), home, 6),
    };
    let victim = [Victim::Job, Victim::Skep, Victim::Power][((seed + seed / 3) % 3) as usize];
    let restored = command.contains("restore").then(|| rows_in_backup(bench, kind));

    let mut run = bench.start(&arguments(&format!("{command} --json")));
    let step = await_step(&mut run, random.below(steps));
    // Most backups are hit in their freeze, where a kill can do harm.
    if steps == 1 && seed % 4 != 3 {
        bench.on(home, AWAIT_FREEZE);
    }
    sleep(Duration::from_millis(random.below(if steps == 1 { 400 } else { 1200 })));
    kill(bench, victim, &mut run, if random.below(2) == 0 { home } else { ends_on });
    let code = run.wait().expect("skep ends").code();
    NODES.iter().for_each(|(node, _)| bench.settles_to(node, "docker ps -q -f status=paused", ""));

    skep(bench, &command).exits(0);
    if matches!(victim, Victim::Power) {
        bench.on("n1", "docker service update --detach --force sqlite");
    }
    assert_eq!(runs_on(bench, kind), ends_on, "seed {seed}");
    assert_nothing_lost(bench, kind, home, restored);
    let copies = listed(bench).into_iter().filter(|row| row["volume"] == kind && row["state"] == "current");
    assert_eq!(copies.map(|row| row["node"].clone()).collect::<Vec<_>>(), [ends_on], "seed {seed}");
    println!("{seed:>4}  {command:<24}  {:<5}  at `{step:.44}`, exit code {code:?}", format!("{victim:?}"));
}

fn kill(bench: &Bench, victim: Victim, run: &mut Child, node: &str) {
    match victim {
        Victim::Job => NODES
            .iter()
            .for_each(|(node, _)| _ = bench.on(node, "systemctl kill -s KILL 'skep-backup@*'; true")),
        Victim::Skep => run.kill().expect("skep is killed"),
        Victim::Power => {
            bench.lab().stop_node(node).expect("the node goes off");
            bench.lab().start_node(node).expect("the node boots");
            bench.awake(&[node]);
            bench.settles("n1", |members| members == ["n1 Ready Leader", "n2 Ready"]);
        }
    }
}

/// Reads the events of a run until the step with this number begins. Returns its title.
fn await_step(run: &mut Child, number: u64) -> String {
    let mut lines = BufReader::new(run.stdout.take().expect("its events")).lines().map_while(Result::ok);
    let events = lines.by_ref().map(|line| serde_json::from_str::<Value>(&line).expect("an event"));
    let step = events.filter(|event| event["event"] == "step_started").nth(number as usize);
    // A run whose output is closed would end in another way.
    std::thread::spawn(move || lines.for_each(drop));
    step.expect("the run has so many steps")["title"].as_str().expect("a title").to_owned()
}

/// A database that has lost rows confirms their numbers again. After a restore it must, but only above the `restored` rows.
fn assert_nothing_lost(bench: &Bench, kind: &str, earlier: &str, restored: Option<u64>) {
    let numbers = confirmed(bench, kind, earlier);
    let first_again = numbers.windows(2).find(|pair| pair[1] <= pair[0]).map(|pair| pair[1]);
    assert_eq!(first_again.is_some(), restored.is_some(), "{kind} has confirmed {first_again:?} twice");
    assert!(
        first_again.zip(restored).is_none_or(|(again, rows)| again > rows),
        "{first_again:?}, {restored:?}"
    );
    for (node, _) in NODES {
        assert_eq!(bench.on(node, "cat /srv/notes/empty 2>/dev/null; true"), "", "started empty on {node}");
        bench.on(node, &format!("truncate -c -s 0 /srv/notes/{kind}"));
    }
}
