//! The reads that have failed in a run which goes on. The next plan warns of each, or else the end of the run does.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Mutex;

use skep_agent::facts::Engine;
use skep_agent::host::locked;
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Host};
use skep_plan::plan::{Exclusion, Plan};

#[derive(Default)]
pub(crate) struct Unread(Mutex<State>);

#[derive(Default)]
struct State {
    waiting: Vec<Finding>,
    /// The messages of all warnings so far. A stage may plan twice.
    known: BTreeSet<String>,
    lacks_labels: bool,
}

impl Unread {
    /// The value of an answer. After a fault, the user learns that skep cannot check `what`.
    pub(crate) fn note<T>(&self, what: &str, answer: Result<T, impl Display>) -> Option<T> {
        answer.map_err(|fault| self.failed(what, fault)).ok()
    }

    pub(crate) fn failed(&self, what: &str, fault: impl Display) {
        self.add(Finding::warning(format!("skep cannot check {what}: {fault}")));
    }

    /// The same for the swarm with the labels of volumes. After a fault, no plan of this run may move or replace data.
    pub(crate) fn labels<T>(&self, answer: Result<T, impl Display>) -> Option<T> {
        locked(&self.0).lacks_labels |= answer.is_err();
        self.note("which services use the volumes, and which copies are the real ones", answer)
    }

    /// Notes the engines that do not answer, unless an error of the plan is about their nodes.
    pub(crate) fn silent_engines(&self, hosts: &BTreeMap<NodeName, Host>, plan: &Plan) {
        for (node, host) in hosts {
            let is_named = plan.problems.iter().any(|problem| problem.nodes.contains(node));
            if let Engine::Silent { cause } = &host.facts.engine
                && !is_named
            {
                self.failed(&format!("what runs on {node}, because its engine does not answer"), cause);
            }
        }
    }

    pub(crate) fn add(&self, warning: Finding) {
        let mut state = locked(&self.0);
        if state.known.insert(warning.message.clone()) {
            state.waiting.push(warning);
        }
    }

    /// The warnings that the user has not seen.
    pub(crate) fn take(&self) -> Vec<Finding> {
        std::mem::take(&mut locked(&self.0).waiting)
    }

    /// Why a plan must not rely on what is known.
    pub(crate) fn refusal(&self, plan: &Plan) -> Option<Finding> {
        let changes_data = plan.steps().any(|(_, step)| step.action.exclusion() == Exclusion::Data);
        let message = "the swarm could not be read, so skep moves and replaces no data";
        let help = "run this again when `skep status` shows the services";
        (changes_data && locked(&self.0).lacks_labels).then(|| Finding::new(&[], message, help))
    }
}

#[cfg(test)]
mod tests {
    use skep_plan::plan::backup::BackupAction;
    use skep_plan::plan::{Action, PhaseName, Step};

    use super::*;

    #[test]
    fn without_the_labels_no_data_change_and_the_user_is_warned_once() {
        let plan = |action| {
            Plan::of(PhaseName::Backup, vec![Step { node: "n1".into(), action: Action::Backup(action) }])
        };
        let pin = plan(BackupAction::Pin { service: "db".into(), volumes: vec!["rows".into()] });
        let unread = Unread::default();
        assert_eq!(unread.labels(Ok::<_, &str>(1)), Some(1));
        assert_eq!(unread.refusal(&pin), None);
        for warnings in [1, 0] {
            assert_eq!(unread.labels(Err::<u8, _>("no leader")), None);
            assert_eq!(unread.take().len(), warnings);
        }
        assert!(unread.refusal(&pin).is_some());
        assert_eq!(unread.refusal(&plan(BackupAction::Check)), None);
    }
}
