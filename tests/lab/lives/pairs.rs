//! Which kinds of steps have followed each other, in all runs on this computer. Each life adds a line to one file.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::Write;

use super::kinds::KINDS;
use super::life::{Life, Setting};

/// The best of so many new seeds gets a life.
const CANDIDATES: u64 = 200;

#[derive(Default)]
pub(super) struct Pairs {
    seen: BTreeSet<[&'static str; 2]>,
    steps: usize,
    last_seed: u64,
}

fn names(life: &Life) -> Vec<&'static str> {
    life.steps.iter().map(|step| step.kind.name).collect()
}

fn pairs(names: &[&'static str]) -> BTreeSet<[&'static str; 2]> {
    names.windows(2).map(|pair| [pair[0], pair[1]]).collect()
}

fn append(seed: u64, names: &[&str]) {
    let file = OpenOptions::new().create(true).append(true).open(super::folder().join("pairs"));
    let line = format!("{seed} {}\n", names.join(" "));
    file.and_then(|mut file| file.write_all(line.as_bytes())).expect("the pairs are written");
}

impl Pairs {
    pub(super) fn read() -> Self {
        let mut pairs = Self::default();
        for line in fs::read_to_string(super::folder().join("pairs")).unwrap_or_default().lines() {
            let (seed, names) = line.split_once(' ').unwrap_or_default();
            let known = |name| KINDS.iter().map(|kind| kind.name).find(|known| *known == name);
            pairs.note(seed.parse().unwrap_or(0), &Vec::from_iter(names.split(' ').filter_map(known)));
        }
        pairs
    }

    fn note(&mut self, seed: u64, names: &[&'static str]) {
        self.seen.extend(pairs(names));
        self.steps += names.len();
        self.last_seed = self.last_seed.max(seed);
    }

    /// Notes the steps that have done something.
    pub(super) fn add(seed: u64, done: &Life) {
        append(seed, &names(&done.until(usize::MAX)));
    }

    /// Lives with seeds that have not run. They are noted at once, so that a run beside this one takes others.
    pub(super) fn choose(mut self, setting: &Setting, runs: u64) -> Vec<Life> {
        let best = |_| {
            let new = |life: &Life| pairs(&names(life)).difference(&self.seen).count();
            let lives = (1..=CANDIDATES).map(|offset| Life::of(setting, self.last_seed + offset));
            let life = lives.max_by_key(new).expect("a candidate");
            self.note(life.seed, &names(&life));
            append(life.seed, &[]);
            life
        };
        (0..runs).map(best).collect()
    }
}

impl fmt::Display for Pairs {
    /// A row for each first step, with a letter in the column of each step that has followed it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "a letter for each kind that has followed the kind of the row; columns are in the order of the rows"
        )?;
        for first in KINDS {
            let cell =
                |name: &'static str| if self.seen.contains(&[first.name, name]) { &name[..1] } else { "." };
            writeln!(f, "{:10} {}", first.name, String::from_iter(KINDS.iter().map(|next| cell(next.name))))?;
        }
        write!(
            f,
            "in all runs, {} steps have seen {} of {} pairs",
            self.steps,
            self.seen.len(),
            KINDS.len().pow(2)
        )
    }
}
