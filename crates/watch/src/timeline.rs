//! Remembers since when each problem exists, and those that have just ended.

use jiff::{SignedDuration, Timestamp};

use super::details::DatedProblem;
use super::{Look, Problem, ProblemKind, Subject};

/// How long a problem is listed after its end.
const KEPT: SignedDuration = SignedDuration::from_hours(1);

/// When each problem began and ended.
#[derive(Default)]
pub struct Timeline(Vec<DatedProblem>);

impl Timeline {
    /// `earlier` knows when a problem began before this process did.
    pub fn add(&mut self, look: &Look, earlier: impl Fn(&Problem) -> Option<Timestamp>) {
        let mut before = std::mem::take(&mut self.0);
        for problem in look.shown() {
            let is_it = |known: &mut DatedProblem| is_continued(&known.problem, problem);
            let open = before.extract_if(.., is_it).filter(|known| known.ended.is_none());
            let since = open.map(|known| known.since).chain(earlier(problem)).min().unwrap_or(look.at);
            self.0.push(DatedProblem { problem: problem.clone(), since, ended: None });
        }
        for known in before.iter_mut().filter(|known| look.knows(&known.problem)) {
            known.ended.get_or_insert(look.at);
        }
        before.retain(|known| known.ended.is_none_or(|ended| look.at.duration_since(ended).abs() < KEPT));
        before.sort_by_key(|known| known.ended.map(std::cmp::Reverse));
        self.0.extend(before);
    }

    /// The current ones, and those that have ended lately.
    pub fn problems(&self) -> &[DatedProblem] {
        &self.0
    }
}

/// A problem that only gets better or worse keeps its time.
fn is_continued(before: &Problem, now: &Problem) -> bool {
    use ProblemKind::{DiskFull, DiskNearlyFull};
    let is_gradual = matches!(now.subject, Subject::Service(_))
        || [before.kind, now.kind].iter().all(|kind| [DiskFull, DiskNearlyFull].contains(kind));
    before.is_same(now) || (is_gradual && before.subject == now.subject)
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::Finding;

    use super::*;

    #[test]
    fn a_problem_keeps_its_time_until_a_look_knows_that_it_is_gone() {
        let mut timeline = Timeline::default();
        let mut look = |minute: i64, kinds: &[ProblemKind], is_complete| {
            let problem = |kind: &ProblemKind| {
                Problem::new(
                    *kind,
                    Subject::Service("web".to_owned()),
                    Finding::error(format!("at {minute}")),
                )
            };
            let (at, problems) =
                (Timestamp::from_second(minute * 60).unwrap(), kinds.iter().map(problem).collect());
            timeline.add(&Look { at, problems, is_complete, ..Look::default() }, |_| None);
            let minutes = |at: Timestamp| at.as_second() / 60;
            Vec::from_iter(timeline.problems().iter().map(|one| (minutes(one.since), one.ended.map(minutes))))
        };
        assert_eq!(look(1, &[ProblemKind::FewTasks], true), [(1, None)]);
        assert_eq!(look(2, &[ProblemKind::NoTask, ProblemKind::Crashes], true), [(1, None)]);
        assert_eq!(look(3, &[], false), [(1, None)]);
        assert_eq!(look(4, &[], true), [(1, Some(4))]);
        assert_eq!(look(5, &[ProblemKind::NoTask], true), [(5, None)]);
        assert_eq!(look(6, &[], true), [(5, Some(6))]);
        assert_eq!(look(66, &[], true), []);
    }
}
