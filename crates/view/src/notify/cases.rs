//! Follows each problem from look to look, and finds what is due to be reported.
//!
//! Only the times of changes are kept, never the time of the last look. So a look that finds nothing new changes nothing.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use skep_watch::{Look, Problem, ProblemKind, Subject};

use super::rules::{self, DAY, HOUR, Level, MINUTE};

/// The silence after work on a node or a service.
const AFTER_WORK: i64 = 5 * MINUTE;
/// Work that hangs must not hide a problem for ever.
const LONGEST_SILENCE: i64 = HOUR;
/// What begins this long after a cause was reported is news of its own.
const LATE_EFFECT: i64 = 5 * MINUTE;
/// If something is overdue by this much, the watcher was off or the clock has jumped.
const GAP: i64 = 20 * MINUTE;
/// Looks from cron are a few seconds early or late. Without this, a message could wait for one more.
const JITTER: i64 = 5;
/// How much sooner a problem joins a message about its like. Nodes behind one switch are noticed in different looks.
const ALONG: i64 = 5 * MINUTE;
/// The calm for a problem that has returned twice. Without it, its end would be reported just before its third return.
const DOUBTFUL_CALM: i64 = 15 * MINUTE;
/// The first time and three returns within an hour mean that a problem comes and goes.
const FLAPS: usize = 4;

/// One problem over time. Times are Unix seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Case {
    pub(super) kind: ProblemKind,
    pub(super) subject: Subject,
    /// When it began. Once it is reported, a return does not change this.
    pub(super) since: i64,
    /// When it began or last returned.
    appeared: i64,
    /// When its wait began. None while a cause explains it.
    waits_from: Option<i64>,
    /// Whether its wait has begun again after a gap. That happens once, or rare looks would never report anything.
    has_waited_again: bool,
    pub(super) gone: Option<i64>,
    /// The last times that it appeared without a cause, in the last hour.
    appearances: Vec<i64>,
    /// When it was last reported. None again once it is over.
    pub(super) told: Option<i64>,
    /// Whether it was reported as coming and going.
    pub(super) flaps: bool,
    /// See [`rules::cause`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cause: Option<String>,
    /// Whether it was reported, but with another cause.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_new_cause: bool,
}

/// Work on a node or a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Work {
    subject: Subject,
    ended: Option<i64>,
}

/// What there is to report about a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    Over,
    Begun,
    Flaps,
    Lasts,
}

/// What one message reports.
pub(super) struct News<'l> {
    pub(super) change: Change,
    pub(super) level: Level,
    /// Causes first. Unless they are over, all are of one kind.
    pub(super) cases: Vec<Case>,
    /// Their problems in this look.
    pub(super) problems: Vec<&'l Problem>,
    /// What they take along.
    pub(super) effects: Vec<&'l Problem>,
}

/// All problems that are there, were reported, or were there in the last hour.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cases {
    /// Causes first.
    pub(super) cases: Vec<Case>,
    work: Vec<Work>,
}

impl Case {
    pub(super) fn new(kind: ProblemKind, subject: Subject, now: i64) -> Self {
        Self {
            kind,
            subject,
            since: now,
            appeared: now,
            waits_from: Some(now),
            has_waited_again: false,
            gone: None,
            appearances: vec![now],
            told: None,
            flaps: false,
            cause: None,
            has_new_cause: false,
        }
    }

    /// A case that another watcher has reported. It counts as having appeared at the next look, so that the effects in that
    /// look are not news.
    pub(super) fn taken_over(self) -> Self {
        Self { appeared: i64::MAX, ..self }
    }

    pub(super) fn forget_told(&mut self) {
        (self.told, self.flaps, self.waits_from) = (None, false, None);
    }

    fn is(&self, problem: &Problem) -> bool {
        self.kind == problem.kind && self.subject == problem.subject
    }

    fn rule(&self) -> (i64, Level) {
        rules::rule(self.kind).unwrap_or((DAY, Level::Warning))
    }

    fn is_unknown(&self, look: &Look) -> bool {
        rules::is_unknown(self.kind, &self.subject, look.problems.iter().any(|one| self.is(one)), look)
    }

    /// Its problem, if the look knows that it is there.
    fn problem<'l>(&self, look: &'l Look) -> Option<&'l Problem> {
        look.problems.iter().find(|problem| self.is(problem)).filter(|_| !self.is_unknown(look))
    }

    fn observe(&mut self, look: &Look, now: i64) {
        // After the clock was set back, nothing may wait for a time in the far future.
        let times = [&mut self.waits_from, &mut self.gone, &mut self.told].into_iter().flatten();
        times.chain([&mut self.appeared]).for_each(|time| *time = now.min(*time));
        if self.is_unknown(look) {
            return;
        }
        if let Some(cause) = self.problem(look).and_then(rules::cause)
            && self.cause.replace(cause.clone()).is_some_and(|earlier| earlier != cause)
        {
            let (told, new) = (self.told, Self::new(self.kind, self.subject.clone(), now));
            *self = Self { told, cause: Some(cause), has_new_cause: told.is_some(), ..new };
        }
        match (self.problem(look), self.gone) {
            (None, None) => self.gone = Some(now),
            (Some(_), Some(_)) => self.returned(now),
            _ => {}
        }
    }

    fn returned(&mut self, now: i64) {
        self.appearances.retain(|time| (0..HOUR).contains(&(now - time)));
        self.appearances.push(now);
        self.appearances.drain(..self.appearances.len().saturating_sub(FLAPS));
        (self.gone, self.appeared, self.waits_from, self.has_waited_again) = (None, now, Some(now), false);
        if self.told.is_none() {
            self.since = now;
        }
    }

    fn is_forgotten(&self, now: i64) -> bool {
        match (self.gone, self.told) {
            (None, _) => false,
            (Some(gone), None) => now - gone >= HOUR,
            (Some(_), Some(told)) => rules::is_event(self.kind) && now - told >= DAY,
        }
    }

    fn mark_told(&mut self, change: Change, now: i64) {
        (self.told, self.has_new_cause) = ((change != Change::Over).then_some(now), false);
        match change {
            Change::Over | Change::Begun if self.flaps => {
                (self.flaps, self.appearances) = (false, Vec::new())
            }
            Change::Flaps => self.flaps = true,
            _ => {}
        }
    }
}

/// When a case has something to report.
struct Due {
    index: usize,
    change: Change,
    at: i64,
    /// From when it may join a message about its like.
    earliest: i64,
}

impl Cases {
    /// When a problem began, if it is there.
    pub(super) fn since(&self, problem: &Problem) -> Option<Timestamp> {
        let case = self.cases.iter().find(|case| case.is(problem) && case.gone.is_none())?;
        Timestamp::from_second(if rules::is_event(case.kind) { case.appeared } else { case.since }).ok()
    }

    /// Takes in a look. Returns what to report, and counts that as reported. Reminders wait unless `may_remind`.
    pub(super) fn advance<'l>(&mut self, look: &'l Look, may_remind: bool) -> Vec<News<'l>> {
        let now = look.at.as_second();
        self.note_work(look, now);
        self.note_problems(look, now);
        self.note_causes(look, now);
        let mut due: Vec<_> = (0..self.cases.len()).filter_map(|index| self.due(index, look)).collect();
        due.retain(|due| (may_remind || due.change != Change::Lasts) && !self.waits_again(due, now));
        let group = |due: &Due| {
            let case = &self.cases[due.index];
            (due.change, std::cmp::Reverse(case.rule().1), (due.change != Change::Over).then_some(case.kind))
        };
        due.retain(|due| due.earliest - JITTER <= now);
        due.sort_by_key(group);
        let groups = due.chunk_by(|one, other| group(one) == group(other));
        let groups: Vec<_> = groups.filter(|group| group.iter().any(|due| due.at - JITTER <= now)).collect();
        let news = groups.iter().map(|group| self.news(group, look)).collect();
        groups.into_iter().flatten().for_each(|due| self.mark_told(due, now));
        news
    }

    fn note_work(&mut self, look: &Look, now: i64) {
        let nodes = look.busy.nodes.iter().cloned().map(Subject::Node);
        let busy: Vec<_> = nodes.chain(look.busy.services.iter().cloned().map(Subject::Service)).collect();
        for work in &mut self.work {
            work.ended = (!busy.contains(&work.subject)).then(|| work.ended.unwrap_or(now).min(now));
        }
        self.work.retain(|work| work.ended.is_none_or(|ended| now - ended < HOUR));
        for subject in busy {
            if !self.work.iter().any(|work| work.subject == subject) {
                self.work.push(Work { subject, ended: None });
            }
        }
    }

    fn note_problems(&mut self, look: &Look, now: i64) {
        self.cases.retain(|case| !case.is_forgotten(now));
        self.cases.iter_mut().for_each(|case| case.observe(look, now));
        for problem in look.problems.iter().filter(|problem| rules::rule(problem.kind).is_some()) {
            let case = Case {
                cause: rules::cause(problem),
                ..Case::new(problem.kind, problem.subject.clone(), now)
            };
            if !case.is_unknown(look) && !self.cases.iter().any(|case| case.is(problem)) {
                self.cases.push(case);
            }
        }
        self.cases.sort_by(|one, other| (one.kind, &one.subject).cmp(&(other.kind, &other.subject)));
    }

    /// An effect gets its whole wait after its cause has gone: a service needs time to start on a node that is back.
    fn note_causes(&mut self, look: &Look, now: i64) {
        for index in 0..self.cases.len() {
            let case = &self.cases[index];
            let Some(problem) = case.problem(look) else { continue };
            let has_cause = self.cases.iter().any(|cause| is_cause(cause, case, problem));
            let is_expected = has_cause || self.silent_until(case) > now;
            let case = &mut self.cases[index];
            case.waits_from = if has_cause { None } else { case.waits_from.or(Some(now)) };
            if is_expected {
                case.appearances.clear();
            }
        }
    }

    fn silent_until(&self, case: &Case) -> i64 {
        let work =
            self.work.iter().filter(|work| rules::is_caused_by_work(case.kind, &case.subject, &work.subject));
        let ends = work.map(|work| work.ended.map_or(i64::MAX, |ended| ended + AFTER_WORK));
        ends.max().unwrap_or(0).min(case.appeared + LONGEST_SILENCE)
    }

    /// The other cases of the same subject.
    fn beside<'c>(&'c self, case: &'c Case) -> impl Iterator<Item = &'c Case> {
        self.cases.iter().filter(|other| other.subject == case.subject && other.kind != case.kind)
    }

    fn due(&self, index: usize, look: &Look) -> Option<Due> {
        let case = &self.cases[index];
        if case.is_unknown(look) {
            return None;
        }
        let (change, from, wait) = match case.gone {
            Some(gone) => (Change::Over, gone, self.calm(case)?),
            None => self.next_while_there(case)?,
        };
        let silence = if change == Change::Over { 0 } else { self.silent_until(case) };
        let at = silence.max(from + wait);
        Some(Due { index, change, at, earliest: silence.max(from + (wait - ALONG).max(0)) })
    }

    /// How long a case must be gone before it is over. None if no end is to be reported now.
    fn calm(&self, case: &Case) -> Option<i64> {
        let goes_on = self.beside(case).any(|other| {
            let is_worse =
                rules::outranks(other.kind, case.kind) && (other.gone.is_none() || other.told.is_some());
            is_worse || (rules::contradicts_end(other.kind) && other.gone.is_none())
        });
        let has_end = case.told.is_some() && !rules::is_event(case.kind) && !goes_on;
        has_end.then(|| match case.appearances.len() + 1 {
            _ if case.flaps => HOUR,
            FLAPS.. => rules::calm(case.kind).max(DOUBTFUL_CALM),
            _ => rules::calm(case.kind),
        })
    }

    /// The next thing to report about a problem that is there, when its wait begins, and how long that is.
    fn next_while_there(&self, case: &Case) -> Option<(Change, i64, i64)> {
        let (from, (wait, level)) = (case.waits_from?, case.rule());
        // That a service keeps crashing already says that its tasks come and go.
        let is_known = self
            .beside(case)
            .filter(|other| other.kind == ProblemKind::Crashes)
            .any(|crashes| crashes.told.is_some() || (crashes.gone.is_none() && case.told.is_some()));
        let flaps = case.appearances.len() >= FLAPS && !case.flaps && !is_known;
        match case.told.filter(|_| !case.has_new_cause) {
            _ if flaps && !rules::hovers(case.kind) => Some((Change::Flaps, from, 0)),
            None => Some((Change::Begun, from, if flaps { 0 } else { wait })),
            Some(told) if case.flaps && (level == Level::Warning || case.appeared + HOUR < told + DAY) => {
                Some((Change::Begun, case.appeared, HOUR))
            }
            Some(told) => (level == Level::High).then_some((Change::Lasts, told, DAY)),
        }
    }

    /// After a power cut, nodes that were seen going down are seen down again, because they are still starting.
    fn waits_again(&mut self, due: &Due, now: i64) -> bool {
        let case = &mut self.cases[due.index];
        let waits = case.told.is_none() && !case.has_waited_again && now - due.at > GAP;
        if waits {
            *case = Case { has_waited_again: true, ..Case::new(case.kind, case.subject.clone(), now) };
        }
        waits
    }

    fn news<'l>(&self, group: &[Due], look: &'l Look) -> News<'l> {
        let cases: Vec<_> = group.iter().map(|due| self.cases[due.index].clone()).collect();
        let (mut causes, mut effects): (Vec<_>, _) = (cases.iter().collect(), Vec::new());
        for (case, problem) in self.cases.iter().filter_map(|case| Some((case, case.problem(look)?))) {
            if causes.iter().any(|cause| is_cause(cause, case, problem)) {
                causes.push(case);
                effects.push(problem);
            }
        }
        let problems = cases.iter().filter_map(|case| case.problem(look)).collect();
        News { change: group[0].change, level: cases[0].rule().1, cases, problems, effects }
    }

    fn mark_told(&mut self, due: &Due, now: i64) {
        let Case { kind, subject, .. } = self.cases[due.index].clone();
        self.cases[due.index].mark_told(due.change, now);
        if due.change == Change::Over {
            // The end of a full disk is also the end of a nearly full one.
            let is_lesser = |case: &&mut Case| case.subject == subject && rules::outranks(kind, case.kind);
            let ended = self.cases.iter_mut().filter(is_lesser).filter(|case| case.gone.is_some());
            ended.for_each(|case| case.mark_told(Change::Over, now));
        }
    }
}

fn is_cause(cause: &Case, effect: &Case, problem: &Problem) -> bool {
    // Crashes count for ten minutes, so they outlast what they came with.
    let outlasts =
        effect.kind == ProblemKind::Crashes && cause.subject == effect.subject && cause.told.is_some();
    // An old cause must not hide new trouble. A worse form of the same trouble may.
    let is_in_time = rules::outranks(cause.kind, effect.kind)
        || cause.told.is_none_or(|told| effect.appeared <= told.max(cause.appeared) + LATE_EFFECT);
    (cause.gone.is_none() || outlasts) && is_in_time && rules::explains(cause.kind, &cause.subject, problem)
}
