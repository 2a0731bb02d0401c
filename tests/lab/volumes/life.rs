//! Ten random events in the life of one service. After each, it has its newest data or its newest backup, or it waits
//! and the status says why.
//!
//! `SKEP_RANDOM_RUNS=30 SKEP_RANDOM_SEED=1 cargo test --test lab random_life -- --nocapture` tries 30 lives.

use super::skep;
use super::store::{self, flash_again, in_task, lose_all, shows, switch_off, switch_on};
use crate::random::{Random, number};
use crate::support::Bench;

const NODES: [&str; 3] = ["n1", "n2", "n4"];

pub(super) fn run() {
    let bench = &store::lab("life", 4, None);
    store::write(bench, "web.yml", "services: {db: {<<: *store, volumes: [db:/data]}}\nvolumes: {db: }\n");
    let mut life = Life { bench, stack: "web", home: "n1", page: "fresh".to_owned(), backup: String::new() };
    life.deploy().exits(0);
    life.back_up();
    let first = number("SKEP_RANDOM_SEED").unwrap_or(1);
    for seed in first..first + number("SKEP_RANDOM_RUNS").unwrap_or(1) {
        let random = &mut Random(seed);
        for step in 0..10 {
            life.write(format!("{seed}.{step}"));
            if random.below(3) == 0 {
                life.back_up();
            }
            let event = life.event(random);
            println!("{seed}.{step}  {event}: {} on {}", life.page, life.home);
            life.check();
        }
    }
}

/// What the service must have.
struct Life<'b> {
    bench: &'b Bench,
    stack: &'static str,
    home: &'static str,
    page: String,
    backup: String,
}

impl Life<'_> {
    fn service(&self) -> String {
        format!("{}_db", self.stack)
    }

    fn deploy(&self) -> crate::support::Run {
        let was = if self.stack == "web" { "" } else { ", was: web" };
        store::inventory(self.bench, &NODES, &format!("{{{}: {{files: [web.yml]{was}}}}}", self.stack), "");
        skep(self.bench, "up --trust-inventory")
    }

    fn write(&mut self, page: String) {
        self.bench.on(self.home, &in_task(&self.service(), &format!("echo {page} >/data/page")));
        self.page = page;
    }

    fn back_up(&mut self) {
        skep(self.bench, "volume backup web_db").exits(0);
        self.backup.clone_from(&self.page);
    }

    fn check(&self) {
        shows(self.bench, self.home, &self.service(), &self.page);
        for node in NODES.iter().filter(|node| **node != self.home) {
            self.bench.settles_to(node, "docker ps -q", "");
        }
    }

    fn waits(&self, cause: &str) {
        self.bench.settles_to("n1", &format!("docker service ps {} | grep -c Pending", self.service()), "1");
        skep(self.bench, "status --json").prints(&format!("it waits for {}, which {cause}", self.home));
    }

    fn event(&mut self, random: &mut Random) -> &'static str {
        let (bench, home) = (self.bench, self.home);
        let others: Vec<_> = NODES.into_iter().filter(|node| *node != home).collect();
        let other = others[random.below(2) as usize];
        let run = |words: &str| drop(skep(bench, words).exits(0));
        // The only manager has to stay.
        let (name, falls_back) = match random.below(10) {
            kind @ (0 | 1) if home != "n1" => {
                switch_off(bench, home);
                self.waits("is down");
                if kind == 1 {
                    run(&format!("volume restore web_db --on {other}"));
                    self.home = other;
                }
                switch_on(bench, home);
                (["outage", "outage with a restore"][kind as usize], kind == 1)
            }
            2 if home != "n1" => {
                switch_off(bench, home);
                flash_again(bench, home);
                self.deploy().exits(0);
                ("replace", true)
            }
            3 => {
                run(&format!("node drain {home}"));
                self.waits("has web_db and takes no tasks");
                run(&format!("node activate {home}"));
                ("drain", false)
            }
            4 => {
                self.stack = ["site", "web"][usize::from(self.stack == "site")];
                self.deploy().exits(0);
                ("rename", false)
            }
            5 => {
                run(&format!("stack rm {}", self.stack));
                let is_pruned = random.below(2) == 0;
                if is_pruned {
                    bench.settles_to(home, "docker volume rm -f web_db >/dev/null 2>&1; docker volume ls -q | grep -cx web_db; true", "0");
                    self.deploy().exits(1).prints(&format!("skep volume restore web_db --on {home}"));
                    run(&format!("volume restore web_db --on {home}"));
                }
                self.deploy().exits(0);
                ("removal", is_pruned)
            }
            6 => {
                run("volume restore web_db");
                ("restore", true)
            }
            7 => {
                lose_all(bench, &NODES).exits(0);
                ("loss of all", true)
            }
            _ => {
                run(&format!("volume move web_db {other}"));
                (self.home, self.backup) = (other, self.page.clone());
                ("move", false)
            }
        };
        if falls_back {
            self.page.clone_from(&self.backup);
        }
        name
    }
}
