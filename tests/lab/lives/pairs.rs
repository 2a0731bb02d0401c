//! Which kinds of steps have followed each other, in all runs on this computer. Each life adds a line to one file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::Write;

use super::kinds::KINDS;
use super::life::{Life, Setting};

/// The best of so many new seeds gets a life.
const CANDIDATES: u64 = 200;
/// A step of a kind that has run less often than this counts as much as three new pairs.
const ENOUGH: usize = 8;

#[derive(Default)]
pub(super) struct Pairs {
    seen: BTreeSet<[&'static str; 2]>,
    /// How often each kind has run.
    steps: BTreeMap<&'static str, usize>,
    last_seed: u64,
}

fn names(life: &Life) -> Vec<&'static str> {
    life.steps.iter().map(|step| step.kind.name).collect()
}

fn pairs(names: &[&'static str]) -> BTreeSet<[&'static str; 2]> {
    names.array_windows().copied().collect()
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
        names.iter().for_each(|name| *self.steps.entry(name).or_default() += 1);
        self.last_seed = self.last_seed.max(seed);
    }

    fn count(&self, kind: &str) -> usize {
        self.steps.get(kind).copied().unwrap_or(0)
    }

    /// How much a life would add to those that have run.
    fn gain(&self, life: &Life) -> usize {
        let names = names(life);
        let rare = BTreeSet::from_iter(names.iter().filter(|name| self.count(name) < ENOUGH));
        pairs(&names).difference(&self.seen).count() + 3 * rare.len()
    }

    /// Notes the steps that have done something.
    pub(super) fn add(seed: u64, done: &Life) {
        append(seed, &names(&done.until(usize::MAX)));
    }

    /// Lives with seeds that have not run. They are noted at once, so that a run beside this one takes others.
    pub(super) fn choose(mut self, setting: &Setting, runs: u64) -> Vec<Life> {
        let best = |_| {
            let lives = (1..=CANDIDATES).map(|offset| Life::of(setting, self.last_seed + offset));
            let life = lives.max_by_key(|life| self.gain(life)).expect("a candidate");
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
            "how often each kind has run, and a letter for each kind that has followed it; columns are in the order of the rows"
        )?;
        for first in KINDS {
            let cell =
                |name: &'static str| if self.seen.contains(&[first.name, name]) { &name[..1] } else { "." };
            let cells = String::from_iter(KINDS.iter().map(|next| cell(next.name)));
            writeln!(f, "{:10} {:3} {cells}", first.name, self.count(first.name))?;
        }
        write!(
            f,
            "in all runs, {} steps have seen {} of {} pairs",
            self.steps.values().sum::<usize>(),
            self.seen.len(),
            KINDS.len().pow(2)
        )
    }
}
