//! Seeded lives of one volume under the real planners. `SKEP_LIVES=10000` runs so many; `SKEP_LIFE=17` repeats one.
//!
//! After each event, a restore without options would deliver the newest backup of the newest generation, and no advice
//! discards data that exist. At the end, the advice brings the service back.

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use skep_plan::cluster::volume_labels::Place;

use super::home::{DATA, Home, Target};
use super::*;
use crate::choice::{self, Choice};
use crate::moves::{self, Move};
use crate::restore::{self, Restore};
use crate::snapshots::Listed;
use crate::take_over;
use crate::{Repositories, help_for_waiting, listing, restored, vanished};

const NAMES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];
const EVENTS: usize = 20;

struct Life {
    home: Home,
    random: TestRng,
    story: String,
}

#[test]
fn no_life_restores_old_data_or_is_advised_to_discard_any() {
    lives(Target::Nas);
}

/// The promise of this target is about one lost node, so at most one member is off at a time.
#[test]
fn neither_does_a_life_whose_backups_are_on_its_nodes() {
    lives(Target::Nodes);
}

#[test]
fn the_lives_that_have_found_faults_hold() {
    let seeds = [
        158, 245, 345, 600, 683, 1308, 2126, 2901, 3201, 3292, 3348, 6678, 4237, 4559, 4676, 5648, 6311,
        6462, 6727, 7120, 7618, 7838, 8332, 9262, 9993,
    ];
    let failed =
        seeds.into_iter().filter(|seed| std::panic::catch_unwind(|| live(*seed, Target::Nodes)).is_err());
    assert_eq!(Vec::from_iter(failed), [0; 0]);
    live(9489, Target::Nas);
}

fn lives(target: Target) {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let seeds = number("SKEP_LIFE").map_or(0..number("SKEP_LIVES").unwrap_or(200), |seed| seed..seed + 1);
    // A life that fails prints its story, and the others go on.
    let lives = seeds.clone().map(|seed| std::panic::catch_unwind(|| live(seed, target)).map_err(|_| seed));
    let (restores, failed): (Vec<_>, Vec<_>) = lives.partition(Result::is_ok);
    assert_eq!(failed, []);
    let restores: u64 = restores.into_iter().flatten().sum();
    println!("{restores} restores were checked");
    assert!(restores >= (seeds.end - seeds.start) * 5);
}

/// Returns after how many events a restore was possible.
fn live(seed: u64, target: Target) -> u64 {
    let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
    let (mut life, mut restores) =
        (Life { home: Home::new(target), random, story: format!("life {seed}:") }, 0);
    for _ in 0..EVENTS {
        life.home.now += 3600;
        life.event();
        life.home.assign_holders();
        restores += u64::from(life.check_restore());
        life.check_advice();
    }
    life.recover();
    restores
}

impl Life {
    fn below(&mut self, end: usize) -> usize {
        self.random.next_u32() as usize % end
    }

    /// A machine for which this holds.
    fn any(&mut self, holds: impl Fn(usize, &home::Machine) -> bool) -> Option<usize> {
        let all = Vec::from_iter(
            self.home.machines.iter().enumerate().filter(|(at, it)| holds(*at, it)).map(|it| it.0),
        );
        (!all.is_empty()).then(|| all[self.below(all.len())])
    }

    fn note(&mut self, text: String) {
        self.story += &format!("\n  {text}  {:?}", self.home.labels);
    }

    fn event(&mut self) {
        let on = self.any(|_, it| it.is_member && it.is_on).unwrap();
        // The manager n1 stays.
        let (other, off) = (
            self.any(|at, it| at > 0 && it.is_member && it.is_on),
            self.any(|_, it| it.is_member && !it.is_on),
        );
        let node = |life: &Self, at: usize| life.home.machines[at].node.clone();
        let free = Vec::from_iter(NAMES.into_iter().filter(|name| self.home.member(name).is_none()));
        let free = free.get(self.below(free.len().max(1))).copied();
        let is_quiet = self.unfinished().is_none();
        if let Some(at) = self.home.running() {
            let content = self.home.number();
            self.home.machines[at].files.as_mut().unwrap().content = content;
        }
        match (self.below(16), other, off, free) {
            (0..=2, ..) => {
                for at in 0..self.home.machines.len() {
                    let is_older = self.below(2) == 0;
                    if self.home.machines[at].is_on {
                        self.home.night(at, is_older);
                    }
                }
                self.note("a night".to_owned());
            }
            (3 | 4, ..) => drop(self.run(&format!("move {DATA} {}", node(self, on)), true)),
            (5 | 6, Some(at), ..) if off.is_none() || self.home.target == Target::Nas => {
                let at = self.home.running().filter(|at| *at > 0).unwrap_or(at);
                self.home.machines[at].is_on = false;
                self.note(format!("{} goes off", node(self, at)));
            }
            (7, ..) => {
                if let Some(at) = self.any(|_, it| !it.is_on) {
                    (self.home.machines[at].is_on, self.home.machines[at].skew) =
                        (true, [0, 0, 40_000][self.below(3)]);
                    self.note(format!("a machine of {} comes back", node(self, at)));
                }
            }
            (8 | 9, _, Some(at), _) => {
                let is_carried = self.below(2) == 0;
                let disk = self.home.machines[at].files.take_if(|_| is_carried);
                self.home.machines[at].is_member = false;
                self.home.assign_holders();
                self.join(&node(self, at), disk);
            }
            (10, _, Some(at), _) => {
                self.home.remove(at);
                self.note(format!("{} is removed", node(self, at)));
            }
            (11, .., Some(name)) if self.home.reaches(name) => self.join(name, None),
            (12, Some(at), _, Some(name))
                if is_quiet && self.home.reaches(name) && self.home.reaches(&node(self, at)) =>
            {
                let old = node(self, at);
                self.home.rename(at, name);
                self.note(format!("{old} is renamed to {name}"));
            }
            (13, ..) => drop(self.run(&format!("restore {DATA} --on {}", node(self, on)), true)),
            (14, Some(at), ..) => {
                self.home.machines[at].files = None;
                // If the disk had the engine's data, the node joins again. Without a backup, only that shows the loss.
                if self.home.backups.is_empty() || self.below(2) == 0 {
                    self.home.labels.entry(node(self, at)).and_modify(|place| *place = Place::Lost);
                }
                self.note(format!("{} gets a blank disk", node(self, at)));
            }
            _ => {
                if let Some(command) =
                    self.unfinished().or_else(|| self.chosen(&self.advice(Repositories::NotAsked)?))
                {
                    self.run(&command, true);
                }
            }
        }
    }

    fn join(&mut self, node: &str, disk: Option<home::Files>) {
        self.home.add(node, disk);
        let plan = restored::plan(&self.home.catalog(Repositories::Read), &"n1".into());
        plan.steps().for_each(|(_, step)| self.home.execute(step));
        self.note(format!("a new machine is {node}, with {disk:?}: {}", steps(&plan)));
        self.check_start("up");
    }

    fn unfinished(&self) -> Option<String> {
        let is_on = |node: &String| self.home.member(node).is_some_and(|at| self.home.machines[at].is_on);
        let has_gone = |place: &Place| matches!(place, Place::MovingTo(to) if self.home.member(to).is_none());
        let mut open = self.home.labels.iter().filter(|(node, place)| is_on(node) && !has_gone(place));
        open.find_map(|(_, place)| Some(place.unfinished(DATA)?.replace("skep volume ", "")))
    }

    fn advice(&self, repositories: Repositories) -> Option<String> {
        let catalog = self.home.catalog(repositories);
        Some(
            help_for_waiting(&catalog.swarm.services[0], &catalog)
                .filter(|_| self.home.running().is_none())?
                .1,
        )
    }

    /// The first command of a help. If the help leaves files of unknown origin to the user, they know their disk.
    fn chosen(&self, help: &str) -> Option<String> {
        let first = commands(help).next()?;
        let files = self.home.member(first.rsplit(' ').next()?).and_then(|at| self.home.machines[at].files);
        let is_old =
            files.zip(self.home.newest()).is_some_and(|(files, newest)| files.content < newest.content);
        commands(help).nth(usize::from(help.contains("keeps the files") && is_old)).map(str::to_owned)
    }

    fn plan(&self, command: &str) -> Plan {
        let (catalog, volume) = (self.home.catalog(Repositories::Read), DATA.to_owned());
        let words = Vec::from_iter(command.split(' '));
        let value = |option| Some(NodeName::from(*words.iter().skip_while(|word| **word != option).nth(1)?));
        match words[..] {
            ["move", _, to] => moves::plan(&catalog, &Move { volume, of: None, to: to.into(), force: false }),
            ["use", _, node, ..] => choice::plan(
                &catalog,
                &Choice { volume, node: node.into(), is_empty: words.len() > 3, force: false },
            ),
            ["lost", node] => self.plan(&format!("restore --lost {node}")),
            ["ls"] => Plan::refused(listing::missed(&catalog)),
            ["restore", which, ..] => {
                let volumes = Vec::from_iter((which == DATA).then_some(volume));
                let wanted = Restore { volumes, on: value("--on"), of: value("--of"), ..Restore::default() };
                let routes = match value("--lost") {
                    Some(lost) => take_over::routes(&catalog, &lost, None),
                    None => restore::routes(&catalog, &wanted),
                };
                let chosen = routes.into_iter().map(|route| {
                    let route = route?;
                    let id = catalog.entry(&route.of, DATA).unwrap().backup.clone().unwrap().id;
                    if !self.home.has_snapshot(&id) {
                        return Err(vanished::refusal(&catalog, &route));
                    }
                    let (time, image, repository, top, contents, generation) = Default::default();
                    Ok((route, Listed { id, time, image, repository, top, contents, generation }))
                });
                restore::plan(&catalog, &wanted, chosen.collect())
            }
            _ => panic!("{command}"),
        }
    }

    /// Runs a command, which may be killed. Returns the help of a refusal.
    fn run(&mut self, command: &str, may_be_killed: bool) -> Option<String> {
        if let Some(node) = command.strip_prefix("rm ") {
            self.home.remove(self.home.member(node).unwrap());
            self.home.assign_holders();
            self.note(format!("{node} is given up"));
            return None;
        }
        let plan = self.plan(command);
        let all = plan.steps().count();
        let done = if may_be_killed && self.below(4) == 0 { self.below(all + 1) } else { all };
        plan.steps().take(done.min(1)).for_each(|(_, step)| self.home.stand_in(step));
        let done = plan.steps().take(done).take_while(|(_, step)| !self.home.fails(step)).count();
        plan.steps().take(done).for_each(|(_, step)| self.home.execute(step));
        self.note(format!("{command} ({done} of {all} steps): {}", steps(&plan)));
        self.check_start(command);
        let problem = if command.contains("lost ") { plan.problems.first() } else { None };
        plan.refusals.first().or(problem).map(|refusal| refusal.help())
    }

    /// The service never starts on files that are older than its newest backup.
    fn check_start(&self, command: &str) {
        let files = self.home.running().and_then(|at| self.home.machines[at].files);
        let is_old =
            files.zip(self.home.newest()).is_some_and(|(files, newest)| files.content < newest.content);
        assert!(!is_old, "{command} has started old data\n{}", self.story);
    }

    /// Returns whether a restore is possible.
    fn check_restore(&self) -> bool {
        let delivered = ["restore data", "restore data --on n1", "restore --all --on n1"].map(|command| {
            let plan = self.plan(command);
            let fetched = plan.steps().find_map(|(_, step)| match &step.action {
                Action::Backup(BackupAction::Fetch { snapshot: Some(chosen), .. }) => {
                    Some(self.home.content(&chosen.id))
                }
                _ => None,
            });
            let newest = self.home.newest().map(|files| files.content);
            assert!(
                fetched.is_none() || fetched == newest,
                "{command}: {fetched:?}, not {newest:?}: {}\n{}",
                steps(&plan),
                self.story
            );
            fetched.is_some()
        });
        delivered.contains(&true)
    }

    fn check_advice(&self) {
        for repositories in [Repositories::NotAsked, Repositories::Read] {
            self.advice(repositories).iter().for_each(|help| self.check_help(help));
        }
    }

    fn check_help(&self, help: &str) {
        let members = self.home.machines.iter().filter(|it| it.is_member && it.is_on);
        let (copies, newest) =
            (Vec::from_iter(members.filter_map(|it| Some((&it.node, it.files?)))), self.home.newest());
        let real = copies.iter().find(|(_, files)| files.id == self.home.real.0);
        let Some(first) = self.chosen(help) else { return };
        let is_harmless = match Vec::from_iter(first.split(' '))[..] {
            ["use", _, _, "--empty"] => copies.is_empty() && newest.is_none(),
            ["rm", node] => {
                let at = self.home.member(node).unwrap();
                let is_sure = help.contains("keeps the newest") || help.contains("takes the newest");
                !self.home.machines[at].is_on && (!is_sure || self.home.holds_latest_data(at))
            }
            ["use", _, "NODE"] => real.is_none(),
            ["use", _, node] => {
                let Some((_, files)) = copies.iter().find(|(own, _)| *own == node) else {
                    return assert!(help.contains("looks for a copy"), "{help}\n{}", self.story);
                };
                real.is_none_or(|(_, real)| files.content >= real.content)
                    && newest.is_none_or(|it| files.content >= it.content)
            }
            _ if self.plan(&first).is_empty() => true,
            _ => real.is_none_or(|(_, real)| newest.is_some_and(|newest| newest.content >= real.content)),
        };
        assert!(is_harmless, "{help}\n{copies:?}, backup {newest:?}\n{}", self.story);
    }

    /// The machines that are off stay off.
    fn recover(&mut self) {
        let mut refusal = None;
        for _ in 0..5 {
            if self.home.running().is_some() {
                return;
            }
            let help = refusal.take().or_else(|| self.unfinished().map(|it| format!("`skep volume {it}`")));
            let help = help.or_else(|| self.advice(Repositories::NotAsked)).unwrap_or_default();
            let Some(command) = self.chosen(&help) else { panic!("no command in {help:?}\n{}", self.story) };
            let holder = self.home.machines.iter().find(|it| it.is_member && it.is_on && it.files.is_some());
            let command = command.replace("NODE", holder.map_or("n1", |it| &it.node));
            refusal = self.run(&command, false);
            refusal.iter().for_each(|help| self.check_help(help));
        }
        let is_here = self.home.labels.values().any(|place| *place == Place::Here);
        assert!(is_here && self.home.running().is_some(), "the advice does not end\n{}", self.story);
    }
}

/// The commands about volumes and nodes in a help, without their first two words.
fn commands(help: &str) -> impl Iterator<Item = &str> {
    help.split('`').filter_map(|code| code.strip_prefix("skep volume ").or(code.strip_prefix("skep node ")))
}
