//! One plan and one question for a command whose work has several parts, or several runs.

use std::fmt;
use std::mem::take;
use std::sync::{Arc, Mutex};

use skep_agent::host::locked;
use skep_event::Event;
use skep_event::agreement::Agreement;
use skep_event::part::Part;
use skep_stack::plan::ServiceAction;
use skep_view::report::{self, Cue};

use crate::run::console::shared_reporter::SharedReporter;
use crate::run::options::{Caller, Common};

/// What the user has been shown and has answered. All runs of a command share it.
#[derive(Clone)]
pub(crate) struct Dialogue {
    pub(crate) reporter: SharedReporter,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    answer: Answer,
    agreement: Agreement,
    /// The part that was planned last.
    current: Option<Part>,
    /// The parts after it, which the first question is about too.
    later: Vec<Part>,
    /// Whether the first answer is also about steps that cannot be planned yet. Services are down until those are done.
    is_outline: bool,
}

impl State {
    fn covers(&self, part: &Part) -> bool {
        self.agreement.covers(part) || (self.is_outline && !removes_service(part))
    }
}

/// The answer to the first question.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Answer {
    #[default]
    Open,
    Yes,
    No,
}

impl Common {
    /// These options with a dialogue. JSON, `--quiet` and `skep serve` have none, because nobody reads their plan first.
    pub(crate) fn with_one_plan(&self) -> Self {
        if self.dialogue.is_some() || self.json || self.quiet || self.caller != Caller::User {
            return self.clone();
        }
        let reporter = SharedReporter::new(report::reporter(&self.printer()));
        reporter.cue(Cue::Gather);
        Self { dialogue: Some(Dialogue { reporter, state: Arc::default() }), ..self.clone() }
    }

    /// The dialogue, if its first question is still to come.
    pub(crate) fn open_dialogue(&self) -> Option<&Dialogue> {
        self.dialogue.as_ref().filter(|dialogue| locked(&dialogue.state).answer == Answer::Open)
    }

    /// Whether the user has said no to the whole plan.
    pub(crate) fn is_declined(&self) -> bool {
        self.dialogue.as_ref().is_some_and(|dialogue| locked(&dialogue.state).answer == Answer::No)
    }

    /// Whether the user would get a question about this part.
    pub(crate) fn would_ask(&self, part: &Part) -> bool {
        !self.yes && self.dialogue.as_ref().is_none_or(|dialogue| !locked(&dialogue.state).covers(part))
    }

    /// Passes a cue on, if there is a dialogue.
    pub(crate) fn cue(&self, cue: Cue) {
        if let Some(dialogue) = &self.dialogue {
            dialogue.reporter.cue(cue);
        }
    }
}

impl Dialogue {
    pub(crate) fn note(&self, event: &Event) {
        if let Some(part) = Part::of(event) {
            locked(&self.state).current = Some(part);
        }
    }

    /// Sets the parts that follow the one which is planned next.
    pub(crate) fn foresee(&self, later: Vec<Part>) {
        locked(&self.state).later = later;
    }

    /// The same for the parts of a restore.
    pub(crate) fn foresee_restore(&self, later: Vec<Part>) {
        self.foresee(later);
        locked(&self.state).agreement.add_restore();
    }

    /// Adds the parts that bring shares to their new servers. These say that all their users start again.
    pub(crate) fn foresee_shares(&self, parts: Vec<Part>) {
        let mut state = locked(&self.state);
        state.later.splice(..0, parts);
        state.is_outline = true;
    }

    /// Sets the parts of `skep node lost`, which say what will be true.
    pub(crate) fn foresee_outline(&self, later: Vec<Part>) {
        self.foresee(later);
        locked(&self.state).is_outline = true;
    }

    /// Whether the current part may be done. Shows it and calls `ask`, unless an earlier answer holds for it.
    pub(crate) fn allows(&self, ask: impl FnOnce() -> bool) -> bool {
        let mut state = locked(&self.state);
        let current = state.current.take();
        let is_covered = current.as_ref().is_some_and(|part| state.covers(part));
        match state.answer {
            Answer::No => return false,
            Answer::Yes if is_covered => return true,
            Answer::Yes | Answer::Open => {}
        }
        let later = take(&mut state.later);
        drop(state);
        later.iter().for_each(|part| self.reporter.cue(Cue::Foresee(part.clone())));
        self.reporter.cue(Cue::Present);
        let agrees = ask();
        let mut state = locked(&self.state);
        if agrees {
            current.iter().chain(&later).for_each(|part| state.agreement.add(part));
        }
        if state.answer == Answer::Open {
            state.answer = if agrees { Answer::Yes } else { Answer::No };
        }
        agrees
    }
}

fn removes_service(part: &Part) -> bool {
    matches!(part, Part::Stack(plan) if plan.services.iter().any(|service| service.fate == ServiceAction::Removed))
}

impl fmt::Debug for Dialogue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Dialogue").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use skep_plan::plan::swarm::SwarmAction;
    use skep_plan::plan::{PhaseName, Plan, Step};
    use skep_view::report::{Reporter, Status};

    use super::*;

    struct Silent;

    impl Reporter for Silent {
        fn event(&mut self, _: &Event) {}

        fn status(&mut self, _: &Status) {}

        fn audit(&mut self, _: &skep_audit::Report, _: Option<&skep_audit::Changes>) {}
    }

    fn restart(node: &str) -> Plan {
        let action = SwarmAction::RestartEngine { node_id: node.to_owned() };
        Plan::of(PhaseName::Swarm, vec![Step::swarm(&node.into(), action)])
    }

    /// The first question shows the restarts of n1 and n2. Returns the nodes that got a question, and those that may restart.
    fn restarts(answer: bool) -> (Vec<&'static str>, Vec<&'static str>) {
        let dialogue = Dialogue { reporter: SharedReporter::new(Box::new(Silent)), state: Arc::default() };
        dialogue.foresee(vec![restart("n2").into()]);
        let mut asked = Vec::new();
        let mut allowed = vec!["n1", "n2", "n3"];
        allowed.retain(|node| {
            dialogue.note(&Event::Planned { plan: restart(node) });
            dialogue.allows(|| {
                asked.push(*node);
                answer
            })
        });
        (asked, allowed)
    }

    #[test]
    fn a_yes_holds_for_what_was_shown_and_a_no_for_everything() {
        assert_eq!(restarts(true), (vec!["n1", "n3"], vec!["n1", "n2", "n3"]));
        assert_eq!(restarts(false), (vec!["n1"], vec![]));
    }
}
