//! Undoes changes of labels, availabilities and the swarm's own options, unless they were changed again since.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::Availability;
use skep_inventory::model::NodeName;

use super::{SwarmUndo, Undone};
use crate::cluster::{Finding, SWARM_LABEL};
use crate::plan::swarm::{SwarmAction, SwarmReceipt};

impl SwarmUndo<'_> {
    /// Lets a node run tasks again, or drains it again.
    pub(crate) fn availability(&self, node_id: &str, name: &str, set: Availability) -> Undone {
        let record = self.membership.by_id(node_id).filter(|record| record.availability == set);
        let availability =
            if set == Availability::Drain { Availability::Active } else { Availability::Drain };
        let action =
            SwarmAction::SetAvailability { node_id: node_id.into(), name: name.into(), availability };
        Ok(Vec::from_iter(record.and(Some(action))))
    }

    pub(crate) fn labels(
        &mut self,
        node: &NodeName,
        done: &SwarmAction,
        receipt: Option<&SwarmReceipt>,
    ) -> Undone {
        let Some(SwarmReceipt::Labels { node_id, before, after }) = receipt else {
            return unknown(node, done);
        };
        let record = self.membership.by_id(node_id).filter(|_| !self.leaving.contains(node));
        let Some(record) = record else { return Ok(Vec::new()) };
        let (mut labels, mut remove) = (BTreeMap::new(), BTreeSet::new());
        for (key, before) in before {
            let now = record.labels.get(key);
            match before {
                _ if now == before.as_ref() => {}
                _ if now != after.get(key).and_then(Option::as_ref) => {
                    let message = format!("the label {key} of {node} was changed since; it is left as it is");
                    let help = format!("it is {} now", now.map_or("not set", String::as_str));
                    self.findings.push(Finding::warning_of(node, message, help));
                }
                Some(value) => drop(labels.insert(key.clone(), value.clone())),
                None => drop(remove.insert(key.clone())),
            }
        }
        let differs = !labels.is_empty() || !remove.is_empty();
        Ok(Vec::from_iter(differs.then(|| SwarmAction::Label {
            node_id: Some(node_id.clone()),
            labels,
            remove,
        })))
    }

    pub(crate) fn task_history(&self, node: &NodeName, set: i64, receipt: Option<&SwarmReceipt>) -> Undone {
        let Some(&SwarmReceipt::TaskHistory { before }) = receipt else {
            return unknown(node, &SwarmAction::Configure { task_history: set });
        };
        let roster = self.membership.ours.as_ref().filter(|_| self.managers.total > 0);
        match roster.filter(|roster| roster.cluster.task_history != Some(before)) {
            None => Ok(Vec::new()),
            Some(roster) if roster.cluster.task_history == Some(set) => {
                Ok(vec![SwarmAction::Configure { task_history: before }])
            }
            Some(roster) => {
                let message =
                    "the number of finished tasks that the swarm keeps was changed since; it stays as it is";
                Err(Finding::warning_of(&roster.via, message, format!("it was {before} before that run")))
            }
        }
    }

    pub(crate) fn adoption(&self, name: &str) -> Undone {
        let labelled = self.membership.ours.iter().filter(|roster| !roster.adopted);
        Ok(labelled.map(|_| SwarmAction::Release { name: name.to_owned() }).collect())
    }

    pub(crate) fn name(&self, from: &str, to: &String) -> Undone {
        let renamed =
            self.membership.ours.iter().filter(|ours| ours.cluster.labels.get(SWARM_LABEL) == Some(to));
        Ok(renamed.map(|_| SwarmAction::Rename { from: to.clone(), to: from.to_owned() }).collect())
    }

    /// None if the swarm was taken over again already.
    pub(crate) fn not_taken_over(&self, node: &NodeName) -> Option<Finding> {
        let message = "the swarm that was given up is not adopted again";
        let help = "adopt it again with `skep up --adopt SWARM-ID`";
        self.membership.ours.is_none().then(|| Finding::warning_of(node, message, help))
    }

    pub(crate) fn not_restored(&self, node: &NodeName, node_id: &str) -> Finding {
        let message = format!("the dead record {node_id}, which the run removed, is not restored");
        Finding::warning_of(node, message, "nothing is lost: the node of this record had left")
    }
}

fn unknown(node: &NodeName, done: &SwarmAction) -> Undone {
    let message =
        format!("{node}: `{}` stays: the run's journal does not say what was there before", done.title());
    Err(Finding::warning_of(node, message, "undo it by hand"))
}
