//! Faults on a time line, and the looks that see them. Times are seconds from a Monday at midnight, in UTC.

mod delivery;
mod formats;
mod server;
mod timing;
mod week;

use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use skep_inventory::model::NodeName;
use skep_inventory::notify::NotifySettings;
use skep_plan::cluster::Finding;
use skep_watch::ProblemKind::{self, *};
use skep_watch::{Look, Problem, Subject};

use super::decide::Decider;
use super::message::Message;
use super::rules::{DAY, HOUR, MINUTE};

/// 2027-01-04.
const MONDAY: i64 = 1_799_020_800;

#[derive(Default, Clone)]
struct Timeline {
    problems: Vec<(Range<i64>, Problem)>,
    work: Vec<(Range<i64>, Subject)>,
}

impl Timeline {
    fn add(&mut self, from: i64, length: i64, problem: Problem) -> &mut Self {
        self.problems.push((from..from + length, problem));
        self
    }

    fn work(&mut self, from: i64, length: i64, subject: Subject) -> &mut Self {
        self.work.push((from..from + length, subject));
        self
    }

    fn look(&self, time: i64) -> Look {
        let mut look = Look { at: Timestamp::from_second(MONDAY + time).unwrap(), ..Look::default() };
        let there = self.problems.iter().filter(|(span, _)| span.contains(&time));
        look.problems = there.map(|(_, problem)| problem.clone()).collect();
        look.problems.sort_by_key(|problem| (problem.kind, problem.subject.clone()));
        look.problems.dedup_by_key(|problem| (problem.kind, problem.subject.clone()));
        look.is_complete = look.problems.iter().all(|problem| problem.kind > NoQuorum);
        if let Some(first) = look.problems.first().filter(|_| !look.is_complete).cloned() {
            look.problems.retain(|problem| first.kind == NoQuorum && problem.kind == NodeDown);
            look.problems.insert(0, first);
        }
        let down = look.problems.iter().filter(|problem| problem.kind == NodeDown);
        look.unread = down.flat_map(|problem| problem.finding.nodes.clone()).collect();
        for (_, subject) in self.work.iter().filter(|(span, _)| span.contains(&time)) {
            match subject.clone() {
                Subject::Node(node) => look.busy.nodes.insert(node),
                Subject::Service(service) => look.busy.services.insert(service),
                Subject::Swarm => unreachable!("the swarm is never busy"),
            };
        }
        look
    }

    fn replay(
        &self,
        decider: &mut Decider,
        settings: &NotifySettings,
        times: impl Iterator<Item = i64>,
    ) -> Vec<Message> {
        times.flat_map(|time| decider.decide(&self.look(time), settings, &TimeZone::UTC)).collect()
    }
}

fn looks(span: Range<i64>, every: usize) -> impl Iterator<Item = i64> {
    span.step_by(every)
}

fn node(name: &str) -> Subject {
    Subject::Node(name.into())
}

fn of_node(kind: ProblemKind, name: &str, message: &str, help: &str) -> Problem {
    Problem { kind, subject: node(name), finding: Finding::of(&name.into(), message, help) }
}

fn of_swarm(kind: ProblemKind, message: &str, help: &str) -> Problem {
    Problem { kind, subject: Subject::Swarm, finding: Finding::new(&[], message, help) }
}

/// `lost` are the nodes whose loss explains it.
fn of_service(kind: ProblemKind, name: &str, state: &str, lost: &[&str]) -> Problem {
    let stack = name.split('_').next().unwrap();
    let help = format!("see `skep stack ps {stack}` and `skep stack logs {name}`");
    let lost: Vec<NodeName> = lost.iter().map(|name| (*name).into()).collect();
    let finding = Finding::new(&lost, format!("{name}: {state}"), help);
    Problem { kind, subject: Subject::Service(name.to_owned()), finding }
}

fn down(name: &str) -> Problem {
    let help = format!("check that {name} is on and its engine runs: `systemctl status docker` there");
    of_node(NodeDown, name, &format!("{name} is down, not ready"), &help)
}

fn unplaced(name: &str, lost: &str) -> Problem {
    of_service(NoTask, name, &format!("0/1 running: no suitable node; {lost} went down"), &[lost])
}

fn disk(name: &str, percent: u8) -> Problem {
    let kind = if percent < 95 { DiskNearlyFull } else { DiskFull };
    let help = format!("on {name}, `du -x -d2 -h /` shows what uses it");
    of_node(kind, name, &format!("the disk / of {name} is {percent} % full"), &help)
}

fn no_spare() -> Problem {
    let message = "the swarm stops if another manager fails: 2 of 3 answer, 2 are needed";
    of_swarm(NoSpareManager, message, "bring back the managers that are off, or run `skep up`")
}

fn no_quorum() -> Problem {
    let message = "the swarm has no leader: 1 of 3 managers answer, 2 are needed";
    of_swarm(NoQuorum, message, "bring back the managers that are off")
}

fn nothing_answers() -> Problem {
    let message =
        "no manager answers for the swarm home: n1 is not reached, n2 is not reached, n3 is not reached";
    of_swarm(NothingAnswers, message, "check that n1, n2, n3 are on and reachable")
}
