//! Three nodes and nothing else. SQLite and Postgres write numbered rows, with `every: 1m`, and a node loses its power.
//!
//! `SKEP_RANDOM_SEED` gives other moments. With `-- --nocapture`, it prints a line for each cut.

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use skep_lab::Spec;

use crate::common::random::{Random, number};
use crate::support::{Bench, Test, lasting};
use crate::volumes::{PASSWORD, listed, skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("databases_outlast_power_cuts_1_to_5", || run(0..5)),
        ("databases_outlast_power_cuts_6_to_10", || run(5..10)),
        ("databases_outlast_power_cuts_11_to_15", || run(10..15)),
        ("databases_outlast_power_cuts_16_to_20", || run(15..20)),
    ]
}

const KINDS: [&str; 2] = ["postgres", "sqlite"];
const NODES: [&str; 3] = ["n1", "n2", "n3"];
const TWO_INTERVALS: Duration = Duration::from_secs(120);

/// Each start checks the whole database first, and notes its rows.
const STACK: &str = r#"
x-db: &db
  image: localhost/db
  entrypoint: [sh, -c, '/db $$0 check /data >/notes/$$0.sound && exec /db $$0 run /data']
  environment: {ROWS_AT_ONCE: 1}
  deploy: {restart_policy: {delay: 1s}}
services:
  postgres: {<<: *db, command: [postgres], volumes: ["postgres:/data", "/srv/notes:/notes"]}
  sqlite: {<<: *db, command: [sqlite], volumes: ["sqlite:/data", "/srv/notes:/notes"]}
volumes: {postgres: , sqlite: }
"#;
const SECTIONS: &str = "stacks: {db: {files: [db.yml]}}
backup:
  to: nodes
  password: {file: backup.password}
  volumes: {db_postgres: {every: 1m}, db_sqlite: {every: 1m}, /srv/notes: cache}
";

/// Which node loses its power, and when.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Cut {
    Home,
    HomeInCopy,
    HomeInFreeze,
    HolderInCopy,
}

struct Home<'b> {
    bench: &'b Bench,
    /// The node of the databases.
    node: &'static str,
    /// When each of them had confirmed which row.
    confirmed: Vec<(Instant, [u64; 2])>,
}

fn run(cuts: Range<u64>) {
    let packages = &["postgresql", "mariadb-server", "sqlite3", "restic"];
    let bench = &Bench::up("cuts", Spec { nodes: 3, engine: true, packages, ..Spec::default() });
    set_up(bench);
    let mut home = Home { bench, node: "n1", confirmed: Vec::new() };
    for cut in cuts {
        // Later cuts restore from the repository whose holder has lost its power.
        let kind =
            [Cut::HolderInCopy, Cut::Home, Cut::HomeInCopy, Cut::HomeInFreeze, Cut::Home][cut as usize % 5];
        let result = home.cut(kind, &mut Random(cut + 20 * number("SKEP_RANDOM_SEED").unwrap_or(0)));
        println!("cut {}, {kind:?}: {result}", cut + 1);
    }
    skep(bench, &format!("volume backup --check --limit {}", home.node)).exits(0);
    for node in NODES {
        assert_eq!(bench.on(node, "cat /srv/notes/empty 2>/dev/null; docker ps -qf status=paused"), "");
    }
}

fn set_up(bench: &Bench) {
    for node in NODES {
        bench.copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/volumes/db.sh"), node, "/db");
        bench.on(
            node,
            &format!(
                "{}docker tag db localhost/db; systemctl mask -q --now postgresql mariadb",
                include_str!("volumes/image.sh")
            ),
        );
    }
    for kind in KINDS {
        let script = format!(
            "set -e; chmod 711 /var/lib/docker; docker volume create db_{kind}
             data=/var/lib/docker/volumes/db_{kind}/_data; chown nobody: $data; chmod 700 $data
             cd /; setpriv --reuid nobody --regid nogroup --clear-groups /db {kind} init $data"
        );
        bench.on("n1", &script);
    }
    fs::write(bench.file("db.yml"), STACK).unwrap();
    fs::write(bench.file("backup.password"), PASSWORD).unwrap();
    bench.inventory(&NODES.map(|node| (node, "manager")), SECTIONS);
    skep(bench, "up").exits(0);
}

impl Home<'_> {
    fn cut(&mut self, kind: Cut, random: &mut Random) -> String {
        let bench = self.bench;
        let holder = NODES[(NODES.iter().position(|node| *node == self.node).unwrap() + 1) % 3];
        let victim = if kind == Cut::HolderInCopy { holder } else { self.node };
        self.await_moment(kind, random);
        let cut = Instant::now();
        bench.lab().stop_node(victim).unwrap();
        let witness = NODES.into_iter().find(|node| *node != victim).unwrap();
        let is_down =
            || bench.members(witness).iter().any(|member| member.starts_with(&format!("{victim} Down")));
        assert_eq!(lasting(120, || (!is_down()).then_some(victim)), None);

        let result = if victim == holder { self.without_holder() } else { self.take_over(holder, cut) };
        bench.lab().start_node(victim).unwrap();
        bench.awake(&[victim]);
        bench.settles(witness, |members| members.iter().all(|member| member.contains("Ready")));
        assert_eq!(bench.on(victim, "docker ps -q; rm -f /srv/notes/postgres* /srv/notes/sqlite*"), "");
        if victim == holder {
            let is_behind = |row: &serde_json::Value| {
                row["standby"].is_object() && row["standby"]["behind"].as_u64().is_none_or(|age| age > 50)
            };
            assert_eq!(
                lasting(240, || {
                    self.watch(Duration::from_secs(10));
                    listed(bench).into_iter().find(is_behind)
                }),
                None
            );
        }
        result
    }

    /// The databases have written for over two intervals by then, so the copy of their arrival is too old.
    fn await_moment(&mut self, kind: Cut, random: &mut Random) {
        let wanted = if kind == Cut::HolderInCopy { Duration::from_secs(50) } else { TWO_INTERVALS };
        self.watch(
            wanted
                .saturating_sub(self.confirmed.first().map_or(Duration::ZERO, |(first, _)| first.elapsed())),
        );
        let (sign, most) = match kind {
            Cut::Home => return self.watch(Duration::from_millis(random.below(60_000))),
            Cut::HomeInFreeze => ("frozen", 100),
            Cut::HomeInCopy | Cut::HolderInCopy => ("pipe", 4000),
        };
        let sign = self.bench.path_on(self.node, &format!("/run/skep-backup/frequent.{sign}"));
        let begun = Instant::now();
        while !sign.exists() {
            assert!(begun.elapsed() < TWO_INTERVALS, "no copy begins");
            self.watch(Duration::from_millis(20));
        }
        self.watch(Duration::from_millis(random.below(most)));
    }

    fn watch(&mut self, time: Duration) {
        let begun = Instant::now();
        while begun.elapsed() < time {
            if self.confirmed.last().is_none_or(|(last, _)| last.elapsed() > Duration::from_millis(500)) {
                self.confirmed.push((Instant::now(), KINDS.map(|kind| self.noted(kind).unwrap_or(0))));
            }
            sleep(Duration::from_millis(20));
        }
    }

    /// The last number in a file of the databases.
    fn noted(&self, file: &str) -> Option<u64> {
        let text = fs::read_to_string(self.bench.path_on(self.node, &format!("/srv/notes/{file}"))).ok()?;
        text.lines().next_back()?.parse().ok()
    }

    fn without_holder(&mut self) -> String {
        skep(self.bench, "status")
            .prints(&format!("on {} have no copy", self.node))
            .never("--lost")
            .never("from its copy");
        for kind in KINDS {
            let before = self.noted(kind);
            assert_eq!(lasting(60, || (self.noted(kind) <= before).then_some(kind)), None, "it stays frozen");
        }
        "both go on writing".to_owned()
    }

    fn take_over(&mut self, holder: &'static str, cut: Instant) -> String {
        let status = skep(self.bench, "status").stdout;
        let advice = format!("`skep node lost {}` starts it from its copy (", self.node);
        assert!(status.matches(&advice).count() == KINDS.len(), "{status}");
        // The node comes back for the next cuts, so it stays a member.
        skep(self.bench, &format!("volume restore --lost {}", self.node)).exits(0);
        self.node = holder;
        let before = std::mem::take(&mut self.confirmed);
        let mut lacks = Vec::new();
        for (place, kind) in KINDS.into_iter().enumerate() {
            assert_eq!(lasting(120, || self.noted(kind).is_none().then_some(kind)), None, "it is not sound");
            let rows = self.noted(&format!("{kind}.sound")).unwrap();
            let whole = before.iter().rfind(|(_, confirmed)| confirmed[place] <= rows);
            let lack = whole.map(|(until, _)| cut - *until);
            assert!(
                lack.is_some_and(|lack| lack <= TWO_INTERVALS),
                "{kind} has {rows} rows, and lacks {lack:?}\n{status}"
            );
            lacks.push(format!("{kind} lacks {} s", lack.unwrap().as_secs()));
        }
        self.watch(Duration::from_millis(1));
        lacks.join(", ")
    }
}
