//! Turns news into the words of a message: what and why, since when, what it takes along, and what to do.

use jiff::tz::TimeZone;
use skep_agent::mask::masked;
use skep_base::words::{count, list, rough_time, shortened};
use skep_plan::cluster::Cause;
use skep_watch::{Look, Problem, ProblemKind, Subject};

use super::cases::{Change, News};
use super::message::{Message, MessageKind, time_of_day};
use super::rules;

/// The most characters of a finding. A long one must not push the next command out of the message.
const LONGEST_LINE: usize = 300;
/// The most findings in a message.
const MOST_LINES: usize = 5;
/// The most names in a title.
const MOST_NAMES: usize = 3;

pub(super) fn message(news: &News<'_>, look: &Look, zone: &TimeZone) -> Message {
    let now = look.at.as_second();
    let subjects = news.cases.iter().map(|case| (case.kind, &case.subject));
    let (what, over) = headlines(subjects, MOST_NAMES);
    let since = news.cases.iter().map(|case| case.since).min().unwrap_or(now).min(now);
    let began = format!("Since {}.", time_of_day(since, now, zone));
    let unsteady = "No more messages about this until it has been steady for an hour.";
    let (kind, title, lines) = match news.change {
        Change::Begun => (MessageKind::Problem, what, details(news, began)),
        Change::Flaps => {
            let times = format!("This is the fourth time within an hour. {unsteady}");
            let is_known = news.cases.iter().all(|case| case.told.is_some());
            let kind = if is_known { MessageKind::Reminder } else { MessageKind::Problem };
            (kind, format!("{what} (comes and goes)"), details(news, times))
        }
        Change::Lasts => {
            let state = if news.cases.iter().all(|case| case.flaps) {
                "still comes and goes"
            } else {
                "daily reminder"
            };
            (MessageKind::Reminder, format!("{what} ({state})"), details(news, began))
        }
        Change::Over => {
            let gone = news.cases.iter().filter_map(|case| case.gone).max().unwrap_or(now);
            let lasted = rough_time(gone.saturating_sub(since).try_into().unwrap_or(0));
            let ended = format!("It ended at {}, after {lasted}.", time_of_day(gone, now, zone));
            (MessageKind::Over, over, vec![ended, present(look)])
        }
    };
    let is_all_well =
        look.is_complete && look.problems.iter().all(|problem| rules::rule(problem.kind).is_none());
    Message { at: now, kind, level: news.level, title, text: lines.join("\n"), is_all_well }
}

/// What is wrong in a look, as one line.
pub(super) fn present(look: &Look) -> String {
    let mut problems: Vec<_> = look.problems.iter().filter(|one| rules::rule(one.kind).is_some()).collect();
    problems.sort_by_key(|problem| problem.kind);
    match problems.as_slice() {
        [] if look.is_complete => "No problem is left.".to_owned(),
        [] => "The state of the swarm is not known now.".to_owned(),
        _ => format!("Wrong now: {}.", summary(&problems)),
    }
}

fn details(news: &News<'_>, times: String) -> Vec<String> {
    let mut lines: Vec<_> =
        news.problems.iter().take(MOST_LINES).map(|one| statement(one, news.problems.len())).collect();
    if news.problems.len() > MOST_LINES {
        lines.push(format!("and {} more", news.problems.len() - MOST_LINES));
    }
    lines.push(times);
    if !news.effects.is_empty() {
        lines.push(format!("With it: {}.", summary(&news.effects)));
    }
    lines.extend(remedy(&news.problems));
    // The way to bring back a service that waits for its data is not that of its node.
    let waiting = news.effects.iter().filter(|effect| effect.finding.cause == Cause::WaitsForData);
    lines.extend(
        waiting
            .take(MOST_NAMES)
            .map(|effect| format!("For {}: {}", name(&effect.subject), plain(&effect.finding.help()))),
    );
    lines
}

/// The finding of a job ends with lines of its log. Several jobs share the room for them.
fn statement(problem: &Problem, problems: usize) -> String {
    let message = &problem.finding.message;
    let (ProblemKind::JobFailed, Some((first, log))) = (problem.kind, message.split_once('\n')) else {
        return plain(message);
    };
    let skipped = log.lines().count().saturating_sub((MOST_LINES / problems).max(1));
    Vec::from_iter([first].into_iter().chain(log.lines().skip(skipped)).map(plain)).join("\n")
}

/// The remedies of problems of one kind differ only in their names, so the first stands for all.
fn remedy(problems: &[&Problem]) -> Option<String> {
    let first = problems.iter().find(|problem| !problem.finding.remedy.is_empty())?;
    let remedy = plain(&first.finding.remedy.join("; "));
    Some(match problems.iter().all(|other| other.finding.remedy == first.finding.remedy) {
        true => format!("Next: {remedy}"),
        false => format!("Next, for {}: {remedy}", name(&first.subject)),
    })
}

fn summary(problems: &[&Problem]) -> String {
    let (what, _over) = headlines(problems.iter().map(|one| (one.kind, &one.subject)), MOST_LINES);
    what
}

/// The words for problems, such as `n2 and n3 are down; web_app does not run`, and those for their end. Problems of one kind
/// must follow each other.
fn headlines<'s>(
    problems: impl Iterator<Item = (ProblemKind, &'s Subject)>,
    most: usize,
) -> (String, String) {
    let problems: Vec<_> = problems.map(|(kind, subject)| (phrases(kind, subject), subject)).collect();
    let (mut begun, mut over) = (Vec::new(), Vec::new());
    for group in problems.chunk_by(|one, other| one.0 == other.0) {
        let (of_problem, of_end) = group[0].0;
        let subjects: Vec<_> = group.iter().map(|(_, subject)| *subject).collect();
        begun.push(fill(of_problem, &subjects, most));
        over.push(fill(of_end, &subjects, most));
    }
    (begun.join("; "), over.join("; "))
}

/// The words for a problem and for its end. `{}` stands for the names, and `is|are` is chosen by their number.
fn phrases(kind: ProblemKind, first: &Subject) -> (&'static str, &'static str) {
    match kind {
        ProblemKind::NothingAnswers => ("no node answers", "nodes answer again"),
        ProblemKind::NoQuorum => ("the swarm has no leader", "the swarm has a leader again"),
        ProblemKind::NodeDown => ("{} is|are down", "{} is|are back"),
        ProblemKind::NoSpareManager => ("no more manager may fail", "the swarm has a spare manager again"),
        ProblemKind::DiskFailed if *first == Subject::Swarm => {
            ("a share does not work", "the shares work again")
        }
        ProblemKind::DiskFailed => ("a disk of {} is missing or read-only", "the disks of {} work again"),
        ProblemKind::DiskFull => ("a disk of {} is full", "the disk of {} is no longer full"),
        ProblemKind::DiskNearlyFull => ("a disk of {} is nearly full", "the disk of {} has room again"),
        ProblemKind::UnderVoltage => ("{} has|have too little power", ""),
        ProblemKind::OutOfMemory => ("{} ran out of memory", ""),
        ProblemKind::DeployFailed if matches!(first, Subject::Node(_)) => {
            ("automatic updates have stopped", "automatic updates run again")
        }
        ProblemKind::DeployFailed => ("a deployment has failed", "deployments work again"),
        ProblemKind::UpdateFailed => {
            ("the update of {} has failed", "{} is|are steady after the failed update")
        }
        ProblemKind::RolledBack => ("the update of {} was rolled back", ""),
        ProblemKind::FirewallOff => ("the firewall of {} is off", "the firewall of {} is on again"),
        ProblemKind::FloatingAddress => {
            ("a floating address is on no node, or on several", "each floating address is on one node again")
        }
        ProblemKind::TwoWriters if matches!(first, Subject::Node(_)) => (
            "the old machine|machines of {} is|are on again",
            "the old machine|machines of {} is|are off or purged",
        ),
        ProblemKind::TwoWriters => {
            ("the files of {} have two writers", "the files of {} have one writer again")
        }
        ProblemKind::NoTask => ("{} does|do not run", "{} runs|run again"),
        ProblemKind::Crashes => ("{} keeps|keep crashing", "{} has|have stopped crashing"),
        ProblemKind::FewTasks => ("{} has|have too few tasks", "{} has|have all tasks again"),
        ProblemKind::JobFailed => ("the job|jobs {} did not succeed", "the job|jobs {} works|work again"),
        ProblemKind::Certificate => ("the certificate of {} ends soon", "the certificate of {} is renewed"),
        ProblemKind::BackupFailed => ("the backup of {} has failed", "the backup of {} works again"),
        ProblemKind::OldBackup if matches!(first, Subject::Node(_)) => {
            ("the backup of {} is old", "{} has|have a new backup")
        }
        ProblemKind::OldBackup => ("the backup of the swarm is old", "the swarm has a new backup"),
        ProblemKind::NotAsCommitted => {
            ("the swarm differs from the last commit", "the swarm is as the last commit says")
        }
        ProblemKind::Differs => ("{} differs|differ from the inventory", ""),
    }
}

fn fill(phrase: &str, subjects: &[&Subject], most: usize) -> String {
    let names = match subjects {
        [Subject::Node(_), ..] if subjects.len() > most => count(subjects.len(), "node"),
        _ if subjects.len() > most => count(subjects.len(), "service"),
        _ => list(&subjects.iter().map(|subject| name(subject)).collect::<Vec<_>>()),
    };
    let word = |word| match str::split_once(word, '|') {
        Some((one, _)) if subjects.len() == 1 => one,
        Some((_, several)) => several,
        None if word == "{}" => names.as_str(),
        None => word,
    };
    phrase.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

fn name(subject: &Subject) -> String {
    match subject {
        Subject::Swarm => "the swarm".to_owned(),
        Subject::Node(node) => plain(&node.0),
        Subject::Service(service) => plain(service),
    }
}

/// Text from the cluster as one short line, without passwords and without marks that change the direction of writing.
fn plain(text: &str) -> String {
    let is_gap = |c: char| {
        c.is_whitespace()
            || c.is_control()
            || matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    let line = masked(text).split(is_gap).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    shortened(&line, LONGEST_LINE)
}
