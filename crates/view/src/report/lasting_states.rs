//! In a log, a step has one line. What it is doing meanwhile gets a line only if it lasts, so that a wait has its reason.

use std::collections::BTreeMap;

use skep_event::Event;
use skep_inventory::model::NodeName;

/// How many seconds a state must last.
const SECONDS: u32 = 10;

/// The present state of each node or service, with its age in seconds.
#[derive(Debug, Default)]
pub(super) struct LastingStates(BTreeMap<NodeName, (String, u32)>);

impl LastingStates {
    pub(super) fn note(&mut self, subject: &NodeName, state: String) {
        if self.0.get(subject).is_none_or(|(known, _)| *known != state) {
            self.0.insert(subject.clone(), (state, 0));
        }
    }

    /// Forgets the states that an event ends.
    pub(super) fn apply(&mut self, event: &Event) {
        match event {
            Event::StepProgress { node, progress } if progress.total > 0 => drop(self.0.remove(node)),
            Event::StepDone { node, .. } | Event::StepFailed { node, .. } => drop(self.0.remove(node)),
            Event::ServiceDone { service, .. } | Event::ServiceFailed { service, .. } => {
                self.0.remove(&service.as_str().into());
            }
            Event::Planned { .. } | Event::Verified { .. } | Event::Finished { .. } => {
                self.0.clear();
            }
            _ => {}
        }
    }

    /// Counts a second. Returns the states that have just lasted long enough.
    pub(super) fn tick(&mut self) -> Vec<(NodeName, String)> {
        self.0.values_mut().for_each(|(_, age)| *age += 1);
        let due = self.0.iter().filter(|(_, (_, age))| *age == SECONDS);
        due.map(|(subject, (state, _))| (subject.clone(), state.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_state_that_lasts_gets_a_line_and_only_one() {
        let mut states = LastingStates::default();
        let mut lines = Vec::new();
        for second in 0..60 {
            states.note(&"n1".into(), format!("state {}", second / 5));
            states.note(&"n2".into(), "waiting for apt".to_owned());
            lines.extend(states.tick());
        }
        assert_eq!(lines, [("n2".into(), "waiting for apt".to_owned())]);
    }
}
