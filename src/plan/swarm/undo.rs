//! Undoes what a run did to the swarm, with the same quorum rules as any other plan.
//!
//! A manager leaves only if the remaining managers keep their quorum. A swarm is ended only by the undo of the run that
//! made it, and only if nothing is left in it.

mod come_back;
mod depart;

use std::collections::{BTreeMap, BTreeSet};

use crate::cluster::membership::{Membership, OurSwarm};
use crate::cluster::quorum::Managers;
use crate::cluster::{Finding, Holdings, SWARM_LABEL, View};
use crate::facts::SwarmNode;
use crate::inventory::model::{NodeName, Role};
use crate::plan::Plan;
use crate::plan::swarm::{SwarmAction, SwarmReceipt};
use crate::words::even_managers;

/// Plans the undo in the swarm. First call `membership` for all steps, the last step first. Then call `actions` for
/// each step.
pub(crate) struct Undo {
    membership: Membership,
    holdings: Holdings,
    managers: Managers,
    /// The number of managers before the undo.
    before: usize,
    /// Nodes that leave.
    leaving: BTreeSet<NodeName>,
    /// Nodes whose membership is decided, with the actions for it.
    settled: BTreeMap<NodeName, Vec<SwarmAction>>,
    /// Whether the swarm exists, or an earlier action makes it again.
    is_there: bool,
    refusals: Vec<Finding>,
    problems: Vec<Finding>,
    warnings: Vec<Finding>,
}

impl Undo {
    pub(crate) fn new(view: &View<'_>, holdings: Holdings) -> Self {
        let membership = view.membership().clone();
        let managers = membership.managers();
        let is_there = membership.ours.is_some();
        Self {
            membership,
            holdings,
            managers,
            before: managers.total,
            leaving: BTreeSet::new(),
            settled: BTreeMap::new(),
            is_there,
            refusals: Vec::new(),
            problems: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Nodes that leave the swarm.
    pub(crate) fn leaving(&self) -> &BTreeSet<NodeName> {
        &self.leaving
    }

    /// Decides which nodes join, leave or change their role to undo one step.
    pub(crate) fn membership(&mut self, node: &NodeName, done: &SwarmAction, receipt: Option<&SwarmReceipt>) {
        let actions = match (done, receipt) {
            (SwarmAction::Init { .. }, Some(SwarmReceipt::Member { swarm, node_id })) => {
                self.dissolve(node, done, swarm, node_id)
            }
            (SwarmAction::Join { .. }, Some(SwarmReceipt::Member { swarm, node_id })) => {
                self.leave(node, swarm, node_id)
            }
            (SwarmAction::Init { .. } | SwarmAction::Join { .. }, _) => {
                self.problem(
                    node,
                    format!(
                        "the run's journal does not say which member {node} became, so the node stays in the \
                         swarm"
                    ),
                    format!("if you still want to undo its join, run `skep swarm leave {node}`"),
                );
                Vec::new()
            }
            (SwarmAction::Promote { node_id }, _) if !was(receipt, Role::Manager) => {
                self.role(node, node_id, Role::Worker)
            }
            (SwarmAction::Demote { node_id }, _) if !was(receipt, Role::Worker) => {
                self.role(node, node_id, Role::Manager)
            }
            (SwarmAction::Leave { .. } | SwarmAction::Dissolve { .. }, Some(SwarmReceipt::Left { .. })) => {
                self.come_back(node, done, receipt)
            }
            _ => return,
        };
        self.settled.entry(node.clone()).or_default().extend(actions);
    }

    /// The actions that undo one step, in order.
    pub(crate) fn actions(
        &mut self,
        node: &NodeName,
        done: &SwarmAction,
        receipt: Option<&SwarmReceipt>,
    ) -> Vec<SwarmAction> {
        match (done, receipt) {
            (SwarmAction::Label { .. }, Some(SwarmReceipt::Labels { node_id, before, after })) => {
                self.labels(node, node_id, before, after)
            }
            (SwarmAction::SetAvailability { node_id, name, availability }, _) => {
                self.availability(node_id, name, availability).into_iter().collect()
            }
            (SwarmAction::Configure { task_history }, Some(SwarmReceipt::TaskHistory { before })) => {
                self.task_history(*task_history, *before)
            }
            (SwarmAction::Adopt { name }, _) => match &self.membership.ours {
                Some(roster) if !roster.adopted => vec![SwarmAction::Release { name: name.clone() }],
                _ => Vec::new(),
            },
            (SwarmAction::Rename { from, to }, _) => {
                let name =
                    self.membership.ours.as_ref().and_then(|roster| roster.cluster.labels.get(SWARM_LABEL));
                Vec::from_iter(
                    (name == Some(to)).then(|| SwarmAction::Rename { from: to.clone(), to: from.clone() }),
                )
            }
            (SwarmAction::Release { .. }, _) if self.membership.ours.is_none() => {
                let help = "take it over again with `skep up --adopt SWARM-ID`".to_owned();
                self.warn(node, "the swarm that was given up is not taken over again".to_owned(), help);
                Vec::new()
            }
            (SwarmAction::Forget { node_id, .. }, _) => {
                let message = format!("the dead record {node_id}, which the run removed, is not restored");
                self.warn(node, message, "nothing is lost: the node of this record had left".to_owned());
                Vec::new()
            }
            (SwarmAction::Label { .. } | SwarmAction::Configure { .. }, None) => {
                let message = "the run's journal does not say what was there before".to_owned();
                let what = done.describe().title;
                self.warn(node, format!("{node}: `{what}` stays: {message}"), "undo it by hand".to_owned());
                Vec::new()
            }
            // The first step about a node's membership returns all actions for it.
            _ => self.settled.remove(node).unwrap_or_default(),
        }
    }

    /// Adds the findings to the plan.
    pub(crate) fn finish(self, plan: &mut Plan) {
        let total = self.managers.total;
        let changed = plan.steps().any(|(_, step)| matches!(step.action, crate::plan::Action::Swarm(_)));
        if changed && total > 0 && total.is_multiple_of(2) {
            let finding = Finding::new(
                &[],
                format!("the swarm would have {total} managers: {}", even_managers(total)),
                "run `skep up`, which finishes what the inventory asks for, or undo the runs after this one first",
            );
            // An undo that does not change the number of managers makes nothing worse.
            let findings = if total == self.before { &mut plan.warnings } else { &mut plan.refusals };
            findings.push(finding);
        }
        plan.refusals.extend(self.refusals);
        plan.problems.extend(self.problems);
        plan.warnings.extend(self.warnings);
    }

    /// The roster of this swarm, if it is ours and one of its managers answers.
    fn roster(&self, swarm: &str) -> Option<&OurSwarm> {
        self.membership.ours.as_ref().filter(|roster| roster.cluster.id == swarm)
    }

    fn record(&self, swarm: &str, node_id: &str) -> Option<&SwarmNode> {
        self.roster(swarm)?.nodes.iter().find(|record| record.id == node_id)
    }

    /// Lets a node run tasks again, or drains it again, if that is still as the run left it.
    fn availability(&self, node_id: &str, name: &str, set: &str) -> Option<SwarmAction> {
        let mut records = self.membership.records();
        records.find(|record| record.id == node_id && record.availability == set)?;
        let availability = if set == "drain" { "active" } else { "drain" };
        Some(SwarmAction::SetAvailability {
            node_id: node_id.to_owned(),
            name: name.to_owned(),
            availability: availability.to_owned(),
        })
    }

    /// Restores labels that were not changed since the run.
    fn labels(
        &mut self,
        node: &NodeName,
        node_id: &str,
        before: &BTreeMap<String, Option<String>>,
        after: &BTreeMap<String, Option<String>>,
    ) -> Vec<SwarmAction> {
        let records = self.membership.records();
        let record = records.into_iter().find(|record| record.id == node_id);
        let Some(has) = record.filter(|_| !self.leaving.contains(node)).map(|record| record.labels.clone())
        else {
            return Vec::new();
        };
        let (mut labels, mut remove) = (BTreeMap::new(), BTreeSet::new());
        for (key, before) in before {
            let now = has.get(key);
            match () {
                () if now == before.as_ref() => {}
                () if now != after.get(key).and_then(Option::as_ref) => self.warn(
                    node,
                    format!("the label {key} of {node} was changed since; it is left as it is"),
                    format!("it is {} now", now.map_or("not set", String::as_str)),
                ),
                () => match before {
                    Some(value) => drop(labels.insert(key.clone(), value.clone())),
                    None => drop(remove.insert(key.clone())),
                },
            }
        }
        if labels.is_empty() && remove.is_empty() {
            return Vec::new();
        }
        vec![SwarmAction::Label { node_id: Some(node_id.to_owned()), labels, remove }]
    }

    fn task_history(&mut self, after: i64, before: i64) -> Vec<SwarmAction> {
        let Some(roster) = self.membership.ours.as_ref().filter(|_| self.managers.total > 0) else {
            return Vec::new();
        };
        match roster.cluster.task_history {
            Some(now) if now == before => Vec::new(),
            Some(now) if now == after => vec![SwarmAction::Configure { task_history: before }],
            _ => {
                let via = roster.via.clone();
                let message =
                    "the number of finished tasks that the swarm keeps was changed since; it stays as it is";
                self.warn(&via, message.to_owned(), format!("it was {before} before that run"));
                Vec::new()
            }
        }
    }

    fn problem(&mut self, node: &NodeName, message: String, help: String) {
        self.problems.push(Finding::of(node, message, help));
    }

    fn warn(&mut self, node: &NodeName, message: String, help: String) {
        self.warnings.push(Finding::of(node, message, help));
    }
}

/// Whether the member already had this role, so that the step changed nothing.
fn was(receipt: Option<&SwarmReceipt>, role: Role) -> bool {
    matches!(receipt, Some(SwarmReceipt::Role { before, .. }) if *before == role)
}
