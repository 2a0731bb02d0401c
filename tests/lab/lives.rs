//! Random lives of a home: commands, edits and faults in any order, with the rules of the checker after each step.
//!
//! `docs/contributing/README.md` says how to run more of them, how to repeat and shrink one, and how to add a kind of step.

mod advice;
mod calm;
mod commands;
mod edits;
mod effect;
mod failing;
mod faults;
mod files;
mod home;
mod import;
mod judge;
mod keys;
mod kinds;
mod life;
mod machines;
mod others;
mod pairs;
mod planted;
mod project;
mod rare;
mod rows;
mod served;
mod shapes;
mod stopwatch;
mod unfinished;

use std::fs;
use std::path::PathBuf;

use crate::common::random::number;
use crate::support::Test;
use home::{Failure, Home};
use life::{Feature, Life, Setting};
use machines::Machines;
use pairs::Pairs;

pub(crate) fn trials() -> Vec<Test> {
    let lives: Vec<Test> = vec![
        ("a_short_life_keeps_all_rules", || follow(SHORT)),
        ("a_life_with_rare_steps_keeps_all_rules", || follow(RARE)),
        ("a_life_with_a_project_and_a_job_keeps_all_rules", || follow(SERVED)),
        ("a_life_with_a_new_login_keeps_all_rules", || follow(NEW_LOGIN)),
        ("lives_of_a_home_keep_all_rules", || run(&HOME)),
        ("lives_of_a_disturbed_swarm_keep_all_rules", || run(&SWARM)),
        ("lives_of_volumes_keep_all_rules", || run(&VOLUMES)),
        ("lives_of_pushes_keep_all_rules", || run(&PUSHES)),
    ];
    [lives, planted::trials()].concat()
}

const HOME: Setting =
    Setting { nodes: &[3, 4], always: &[], sometimes: &Feature::ALL, kinds: &[], steps: 30 };
const SWARM: Setting =
    Setting { nodes: &[5], always: &[], sometimes: &[], kinds: &["disturb", "up", "role", "add"], steps: 12 };
const VOLUMES: Setting = Setting {
    nodes: &[3],
    always: &[Feature::Backup],
    sometimes: &[Feature::Folder, Feature::Disk],
    kinds: &[
        "up", "drain", "activate", "remove", "leave", "stack-rm", "backup", "move", "restore", "advice",
        "rename", "night", "power", "blank", "disk", "replace", "heal",
    ],
    steps: 15,
};
const PUSHES: Setting = Setting {
    nodes: &[1],
    always: &[Feature::Serve],
    sometimes: &[],
    kinds: &["push", "by-hand", "version", "rename", "kill-serve", "advice"],
    steps: 12,
};

/// A script, so that it stays the same if the kinds change.
const SHORT: &str = "1 trixie 3 3 Backup
    add 235
    move 48
    power 533
    up 950
    setting 870
    replace 522";

/// What the lives of seed 1 lack.
const RARE: &str = "2 trixie 3 3 Backup Floating Firewall Disk
    cable 7     # of a node with data, whose next task waits for it
    heal 0
    address 7   # of all boards, behind the firewall
    up 0
    away 7      # the registry, so a global service cannot start on the new node
    add 0
    heal 0
    import 0
    leave 7
    up 0
    disk 0
    heal 0
    blank 7";

const SERVED: &str = "4 trixie 3 3 Backup Serve Floating Shapes Holders Project
    project 1
    job 1
    go-back 1
    shape 3
    lost 1
    heal 0      # the node may reject the one task that a restart policy allows
    up 0
    stack-rm 0
    job 1       # so the stack exists, without the service of the floating address
    advice 0";

/// New machines need images, and the swarm has an old login for them. The holders must learn their keys.
const NEW_LOGIN: &str = "5 trixie 3 1 Backup Floating Folder Holders
    login 1
    purge 1
    add 1
    replace 1
    heal 0
    advice 0
    total-loss 1   # with all backups, so the folder has to start empty";

/// Where runs keep the pairs that they have seen, and the scripts and logs of their lives.
fn folder() -> PathBuf {
    let usual = || PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("lives");
    let folder = std::env::var_os("SKEP_LIFE_DIR").map_or_else(usual, PathBuf::from);
    fs::create_dir_all(&folder).expect("a folder for the lives");
    folder
}

/// Without variables, the life of seed 1. `SKEP_RANDOM_RUNS` alone chooses the seeds that have the most new pairs.
fn run(setting: &Setting) {
    if let Ok(text) = std::env::var("SKEP_LIFE") {
        let life = Life::read(&text);
        return if number("SKEP_SHRINK").is_some() { shrink(life) } else { drop(live(vec![life])) };
    }
    let mut lives = match (number("SKEP_RANDOM_SEED"), number("SKEP_RANDOM_RUNS")) {
        (None, Some(runs)) => Pairs::read().choose(setting, runs),
        (first, runs) => (first.unwrap_or(1)..)
            .take(runs.unwrap_or(1) as usize)
            .map(|seed| Life::of(setting, seed))
            .collect(),
    };
    lives.sort_by(|one, other| one.release.cmp(&other.release));
    live(lives);
}

/// Lives the life that a script describes. Each of its steps must find something to work on.
pub(crate) fn follow(script: &str) {
    let lived = live(vec![Life::read(script)]);
    let idle = lived.iter().flat_map(|life| &life.steps).find(|step| step.done.is_empty());
    assert_eq!(idle.map(|step| step.kind.name), None, "this step has done nothing");
}

/// Lives of one release share a lab. Each begins with blank cards. Returns them with what their steps have done.
fn live(lives: Vec<Life>) -> Vec<Life> {
    let most_failures = number("SKEP_LIFE_FAILURES").unwrap_or(5) as usize;
    let (mut lived, mut failed) = (Vec::new(), Vec::new());
    for lives in lives.chunk_by(|one, other| one.release == other.release) {
        let mut machines = Machines::new(&lives[0].release);
        for life in lives {
            let (done, failures) = Home::live(&mut machines, life, most_failures);
            Pairs::add(life.seed, &done);
            for Failure { step, broken } in &failures {
                println!("seed {}, step {step}: {broken}", life.seed);
            }
            if let Some(first) = failures.first() {
                let life = done.until(first.step);
                let file = keep(&life, &life.name());
                println!("{}to shrink it: SKEP_SHRINK=1 sh {file}", life.script());
                failed.push(life.seed);
            }
            lived.push(done);
        }
    }
    println!("{}; the logs are in {}", Pairs::read(), folder().display());
    assert!(failed.is_empty(), "the lives of these seeds have broken rules: {failed:?}");
    lived
}

/// Writes the script of a life to a file. Returns its path.
fn keep(life: &Life, name: &str) -> String {
    let file = folder().join(format!("{name}.sh"));
    fs::write(&file, life.script()).expect("the script is written");
    file.display().to_string()
}

/// Leaves the shortest life that breaks the same rule in `SEED-short.sh`, and its output in `SEED-short.log`.
fn shrink(life: Life) {
    let (mut machines, name) = (Machines::new(&life.release), format!("{}-short", life.seed));
    let mut rule = None;
    let mut fails = |life: &Life| {
        let (done, failures) = Home::live(&mut machines, life, 1);
        let first =
            failures.first().filter(|first| *rule.get_or_insert(first.broken.rule) == first.broken.rule);
        let verdict = first.map_or("it does not fail so".to_owned(), |first| first.broken.to_string());
        println!("with {} steps, {verdict}", life.steps.len());
        let step = first?.step;
        fs::copy(folder().join(format!("{}.log", life.name())), folder().join(format!("{name}.log")))
            .expect("a log");
        Some(done.until(step))
    };
    let shortest = fails(&life).expect("this life breaks no rule, so it cannot be shrunk").shrunk(fails);
    println!("the fewest steps, in {}:\n{}", keep(&shortest, &name), shortest.script());
}
