//! How stages end, and which ones may follow.

use crate::run::exit::Halt;
use crate::run::stages::{Need, Stage};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::run) enum Outcome {
    /// Later stages can build on it. Single nodes may have failed.
    Done,
    /// It is not done, but services can run.
    Usable,
    /// It is not done. The failed steps and the findings of the run say why, and make the exit code.
    Open,
    Halted(Halt),
}

impl Outcome {
    pub(in crate::run) const FAILED: Self = Self::Halted(Halt::Failed);

    pub(in crate::run) fn of(went_well: bool) -> Self {
        if went_well { Self::Done } else { Self::FAILED }
    }

    /// The outcome of a stage whose last plan may have been halted. A late refusal stays a failure, because the run may
    /// have changed something.
    pub(in crate::run) fn unless(self, halt: Option<Halt>) -> Self {
        match (self, halt) {
            (Self::Halted(_), _) | (_, None) => self,
            (_, Some(halt)) => Self::Halted(halt),
        }
    }
}

/// The stages that have run, in their order.
#[derive(Default)]
pub(in crate::run) struct Outcomes(Vec<(Stage, Outcome)>);

impl Outcomes {
    pub(in crate::run) fn add(&mut self, stage: Stage, outcome: Outcome) {
        self.0.push((stage, outcome));
    }

    pub(in crate::run) fn meet(&self, needs: &[Need]) -> bool {
        let was = |stage, outcome| self.0.contains(&(stage, outcome));
        needs.iter().all(|need| match *need {
            Need::Done(stage) => was(stage, Outcome::Done),
            Need::Usable(stage) => was(stage, Outcome::Done) || was(stage, Outcome::Usable),
        })
    }

    /// Whether a stage has come to its end, well or not.
    pub(in crate::run) fn has_tried(&self, stage: Stage) -> bool {
        [Outcome::Done, Outcome::FAILED].iter().any(|outcome| self.0.contains(&(stage, *outcome)))
    }

    /// Why the first stage has halted. None if none has.
    pub(in crate::run) fn halt(&self) -> Option<Halt> {
        self.0.iter().find_map(|(_, outcome)| match outcome {
            Outcome::Halted(halt) => Some(*halt),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::stages::STAGES;
    use crate::run::stages::Stage::*;

    /// The stages that do not run if one has this outcome, and all others succeed.
    fn left_out(odd: Stage, outcome: Outcome) -> Vec<Stage> {
        let mut outcomes = Outcomes::default();
        let mut left_out = Vec::new();
        for (stage, needs) in STAGES {
            if outcomes.meet(needs) {
                outcomes.add(*stage, if *stage == odd { outcome } else { Outcome::Done });
            } else {
                left_out.push(*stage);
            }
        }
        left_out
    }

    #[test]
    fn a_stage_holds_up_only_those_that_need_it() {
        assert_eq!(left_out(Hosts, Outcome::Done), []);
        assert_eq!(
            left_out(Stacks, Outcome::FAILED),
            [OtherStacks, EndOfRestore, FirstTasks, Standbys, FloatingAddresses]
        );
        assert_eq!(left_out(Swarm, Outcome::Usable), [FirstTasks, Standbys, Serve, FloatingAddresses]);
        assert!(left_out(Data, Outcome::FAILED).contains(&Stacks));
    }

    #[test]
    fn a_refusal_that_the_stage_calls_a_failure_does_not_say_that_nothing_was_changed() {
        assert_eq!(Outcome::FAILED.unless(Some(Halt::Refused)), Outcome::FAILED);
        assert_eq!(Outcome::Open.unless(Some(Halt::Refused)), Outcome::Halted(Halt::Refused));
    }
}
