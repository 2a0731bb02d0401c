//! The one summary of a command, which may have several runs.

use std::collections::BTreeSet;
use std::mem::take;

use skep_event::{Event, Outcome, Summary};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Cause;
use skep_plan::plan::PhaseName;

use super::plain::Line;
use super::printer::Printer;
use super::seen::Nodes;
use super::summary::{self, Details, StackResults};

/// The exit codes of a run that has done all that it could: 5 only says that some nodes are off.
const WELL: [u8; 2] = [0, 5];

pub(super) fn is_well(summary: &Summary) -> bool {
    WELL.contains(&summary.exit_code)
}

/// What the end of the output says besides the [`Summary`].
#[derive(Debug, Default)]
pub(super) struct Ending {
    /// The line for a check that has found nothing. It waits, because later work may still fail.
    pub(super) verified: Option<String>,
    /// Whether a plan has said that services cannot reach each other.
    has_unreachable_services: bool,
    pub(super) remark: Option<String>,
    pub(super) next: Option<Vec<String>>,
    pub(super) continues: bool,
    earlier_runs: Vec<Summary>,
    phases: Vec<(PhaseName, u64)>,
    /// The nodes on which a plan has said that something cannot be done.
    incomplete: BTreeSet<NodeName>,
    failed: BTreeSet<NodeName>,
    stacks: StackResults,
}

impl Ending {
    pub(super) fn apply(&mut self, event: &Event) {
        match event {
            Event::Planned { plan } => {
                self.incomplete.extend(plan.problems.iter().flat_map(|it| it.nodes.clone()))
            }
            Event::StackPlanned { plan } => {
                self.has_unreachable_services |=
                    plan.warnings.iter().any(|it| it.cause == Cause::Unreachable);
                if !plan.is_empty() {
                    self.stacks.changed.insert(plan.stack.clone());
                }
            }
            Event::ServiceDone { service, .. } => drop(self.stacks.running.insert(service.clone())),
            Event::ServiceFailed { service, .. } => drop(self.stacks.failed.insert(service.clone())),
            Event::StepFailed { node, .. } => drop(self.failed.insert(node.clone())),
            Event::PhaseDone { phase, ms } => self.phases.push((*phase, *ms)),
            _ => {}
        }
    }

    /// Keeps the summary of a run if another one follows. Returns whether it does.
    pub(super) fn holds_back(&mut self, summary: &Summary) -> bool {
        let holds_back = take(&mut self.continues) && is_well(summary);
        if holds_back {
            self.earlier_runs.push(summary.clone());
            self.verified = None;
        }
        holds_back
    }

    /// The result, then the failures with their fixes, then what to do next. People look at the end of the output first.
    pub(super) fn lines(self, last_run: &Summary, nodes: &Nodes, printer: &Printer) -> Vec<Line> {
        let mut summary = self.with_earlier_runs(last_run);
        if let Some(next) = self.next {
            summary.next = next;
        }
        let mut lines = Vec::new();
        if is_well(&summary) && !self.has_unreachable_services {
            lines.extend(self.verified.map(Line::Err));
        }
        let incomplete = &self.incomplete - &self.failed;
        let details = Details { phases: self.phases, obstacles: nodes.obstacles.clone(), incomplete };
        let stacks = if nodes.plan_is_result { StackResults::default() } else { self.stacks };
        let table = summary::table(&summary, &details, printer.stdout())
            .or_else(|| summary::of_stacks(&summary, &stacks, printer.stdout()));
        lines.extend(table.map(|table| Line::Out(format!("\n{table}"))));
        lines.extend(self.remark.map(Line::Out));
        let failures = summary::failures(&summary, nodes, printer.stderr());
        let last = failures.into_iter().chain(summary::next(&summary, printer.stderr()));
        lines.extend(last.map(|block| Line::Err(format!("\n{block}"))));
        lines
    }

    fn with_earlier_runs(&self, last_run: &Summary) -> Summary {
        let mut all = last_run.clone();
        all.ms += self.earlier_runs.iter().map(|run| run.ms).sum::<u64>();
        for earlier in self.earlier_runs.iter().flat_map(|run| &run.nodes) {
            let Some(node) = all.nodes.iter_mut().find(|node| node.node == earlier.node) else { continue };
            node.changed += earlier.changed;
            node.ms += earlier.ms;
            if node.outcome == Outcome::Ok && node.changed > 0 {
                node.outcome = Outcome::Changed;
            }
        }
        all
    }
}
