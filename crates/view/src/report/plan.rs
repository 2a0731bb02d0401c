//! The parts of a plan as one text: all steps, what happens to services, the warnings, the errors, and one line that sums up.

mod groups;
mod rows;
mod steps;
mod verdict;

use std::collections::BTreeSet;

use skep_event::part::Part;
use skep_plan::cluster::Finding;
use skep_plan::plan::task_effect::Interruption;
use steps::Columns;
pub(super) use verdict::changes;

use super::errors::{Level, findings};
use super::seen::Nodes;
use super::surface::Surface;
use super::{interruptions, stack, warnings};

/// What one text shows.
#[derive(Debug, Default)]
pub(super) struct PlanText {
    pub(super) parts: Vec<Part>,
    /// What is wrong with stacks now, but may be right after the earlier parts, each with its stack.
    pub(super) open: Vec<(String, Finding)>,
    /// Warnings that belong to no part.
    pub(super) warnings: Vec<Finding>,
    /// The texts that skep has written to hosts earlier.
    pub(super) own_texts: BTreeSet<String>,
}

impl PlanText {
    pub(super) fn of(part: impl Into<Part>) -> Self {
        Self { parts: vec![part.into()], ..Self::default() }
    }

    /// The text with its last line.
    pub(super) fn whole(&self, nodes: &Nodes, surface: &Surface) -> String {
        let mut blocks = self.blocks(nodes, surface);
        blocks.push(verdict::verdict(&self.parts, nodes, surface));
        // Without steps and errors, there is nothing to set apart.
        let is_idle = self.steps(nodes, surface).is_empty() && self.findings(nodes).1.is_empty();
        blocks.join(if is_idle && !surface.verbose { "\n" } else { "\n\n" })
    }

    /// Everything above the last line.
    pub(super) fn blocks(&self, nodes: &Nodes, surface: &Surface) -> Vec<String> {
        let mut blocks = vec![self.steps(nodes, surface).join("\n")];
        blocks.extend(interruptions::table(&self.interruptions(), surface));
        let (warnings, errors) = self.findings(nodes);
        blocks.extend(warnings::blocks(&warnings, surface));
        blocks.extend(findings(Level::Error, &errors, surface));
        blocks.retain(|block| !block.is_empty());
        blocks
    }

    fn steps(&self, nodes: &Nodes, surface: &Surface) -> Vec<String> {
        let mut parts = self.parts.clone();
        let last_hooks = steps::take_last_hooks(&mut parts, surface);
        let sections =
            Vec::from_iter(parts.iter().map(|part| steps::sections(part, &self.own_texts, surface)));
        let columns = Columns::of(sections.iter().flatten().chain(&last_hooks), &nodes.all, surface);
        let mut lines = Vec::new();
        for (part, sections) in parts.iter().zip(&sections) {
            lines.extend(sections.iter().flat_map(|section| columns.lines(section)));
            if let Part::Stack(plan) = part {
                let open = self.open.iter().filter(|(stack, _)| *stack == plan.stack);
                lines.extend(stack::lines(plan, open.map(|(_, finding)| finding), surface));
            }
        }
        lines.extend(last_hooks.iter().flat_map(|section| columns.lines(section)));
        lines
    }

    /// A part that is refused stops no task.
    fn interruptions(&self) -> Vec<Interruption> {
        let of_part = |part: &Part| match part {
            Part::Hosts(plan) if plan.refusals.is_empty() => plan.interruptions.clone(),
            Part::Stack(plan) if plan.problems.is_empty() => plan.interruptions.clone(),
            _ => Vec::new(),
        };
        self.parts.iter().flat_map(of_part).collect()
    }

    /// The warnings and the errors. If a host cannot be read, its fault is the error, and what follows is a warning.
    fn findings(&self, nodes: &Nodes) -> (Vec<Finding>, Vec<Finding>) {
        let mut warnings = self.warnings.clone();
        let mut errors = Vec::new();
        for part in &self.parts {
            match part {
                Part::Hosts(plan) => {
                    let (following, problems): (Vec<_>, Vec<_>) = plan
                        .problems
                        .iter()
                        .cloned()
                        .partition(|problem| nodes.follows_from_obstacles(problem));
                    warnings.extend_from_slice(&plan.warnings);
                    if nodes.seen() > 0 {
                        warnings.extend(following);
                    }
                    errors.extend(problems);
                    errors.extend_from_slice(&plan.refusals);
                }
                Part::Stack(plan) => {
                    warnings.extend_from_slice(&plan.warnings);
                    errors.extend_from_slice(&plan.problems);
                }
                Part::Intended(_) => {}
            }
        }
        warnings.retain(|warning| errors.iter().all(|error| error.message != warning.message));
        (warnings, errors)
    }
}

#[cfg(test)]
mod tests;
