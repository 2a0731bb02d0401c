//! Undoes what a run did to the swarm, with the same quorum rules as any other plan.
//!
//! A manager leaves only if the remaining managers keep their quorum. A swarm is ended only by the undo of the run that
//! made it, and only if nothing is left in it.

mod come_back;
mod depart;
mod options;

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::facts::Engine;
use skep_base::words::even_managers;
use skep_inventory::model::NodeName;

use crate::cluster::membership::Membership;
use crate::cluster::quorum::Managers;
use crate::cluster::{ClusterView, Finding, Holdings};
use crate::plan::Plan;
use crate::plan::swarm::{SwarmAction, SwarmReceipt};

/// The help if the swarm is not in a state for the undo.
const LOOK_AND_REPEAT: &str = "look at `skep status`, then run the undo again";

/// The actions that undo a step, or why there are none. The severity says whether the undo fails because of that.
pub(crate) type Undone = Result<Vec<SwarmAction>, Finding>;

/// Plans the undo in the swarm. First call `membership` for all steps, the last step first. Then call `actions` for
/// each step.
pub(crate) struct SwarmUndo<'a> {
    view: &'a ClusterView<'a>,
    membership: &'a Membership,
    holdings: Holdings,
    managers: Managers,
    /// Nodes that leave the swarm.
    pub(crate) leaving: BTreeSet<NodeName>,
    /// Nodes whose membership is decided, with the actions for it.
    settled: BTreeMap<NodeName, Vec<SwarmAction>>,
    /// Whether the swarm exists, or an earlier action makes it again.
    is_there: bool,
    refusals: Vec<Finding>,
    findings: Vec<Finding>,
}

impl<'a> SwarmUndo<'a> {
    pub(crate) fn new(view: &'a ClusterView<'_>, holdings: Holdings) -> Self {
        let (membership, (leaving, settled, refusals, findings)) = (view.membership(), Default::default());
        let (managers, is_there) = (membership.managers(), membership.ours.is_some());
        Self { view, membership, holdings, managers, leaving, settled, is_there, refusals, findings }
    }

    /// Decides which nodes join, leave or change their role to undo one step.
    pub(crate) fn membership(&mut self, node: &NodeName, done: &SwarmAction, receipt: Option<&SwarmReceipt>) {
        if done.is_undone_first()
            && let Some(actions) = self.plan(node, done, receipt)
        {
            self.settled.entry(node.clone()).or_default().extend(actions);
        }
    }

    /// The actions that undo one step, in order.
    pub(crate) fn actions(
        &mut self,
        node: &NodeName,
        done: &SwarmAction,
        receipt: Option<&SwarmReceipt>,
    ) -> Vec<SwarmAction> {
        let own = if done.is_undone_first() { None } else { self.plan(node, done, receipt) };
        // The first step about a node's membership returns all actions for it.
        own.or_else(|| self.settled.remove(node)).unwrap_or_default()
    }

    fn plan(
        &mut self,
        node: &NodeName,
        done: &SwarmAction,
        receipt: Option<&SwarmReceipt>,
    ) -> Option<Vec<SwarmAction>> {
        // Without an answer, the step would seem to have gone with its swarm.
        if !self.is_there
            && let Some((silent, _)) =
                self.view.hosts.iter().find(|(_, host)| matches!(host.facts.engine, Engine::Silent { .. }))
        {
            let message = format!("the engine of {silent} does not answer, so skep cannot read the swarm");
            Finding::of(silent, message, LOOK_AND_REPEAT).merge_into(&mut self.findings);
            return None;
        }
        Some(
            done.undo(node, receipt, self)?
                .map_err(|finding| self.findings.push(finding))
                .unwrap_or_default(),
        )
    }

    /// Adds the findings to the plan.
    pub(crate) fn finish(self, plan: &mut Plan) {
        let total = self.managers.total;
        if plan.swarm_actions().next().is_some() && total > 0 && total.is_multiple_of(2) {
            let finding = Finding::new(
                &[],
                format!("the swarm would have {total} managers: {}", even_managers(total)),
                "run `skep up`, which finishes what the inventory asks for, or undo the runs after this one first",
            );
            // An undo that does not change the number of managers makes nothing worse.
            match total == self.membership.managers().total {
                true => plan.warn([finding]),
                false => plan.refusals.push(finding),
            }
        }
        if total % 2 == 1 {
            plan.warn(super::refusal::fewer_to_lose(self.membership.managers(), self.managers));
        }
        plan.refusals.extend(self.refusals);
        plan.report(self.findings);
    }
}
