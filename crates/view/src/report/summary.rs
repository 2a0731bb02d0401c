//! How a run ended: the nodes, then the failures with their fixes, then the commands to run next.

use std::collections::BTreeSet;

use skep_agent::host::Fault;
use skep_base::words::count;
use skep_event::{NodeSummary, Outcome, Summary};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Obstacles};
use skep_plan::plan::{CONTROLLER, PhaseName};

use super::ending::is_well;
use super::errors::{Level, fault_as, finding};
use super::plan::changes;
use super::seen::Nodes;
use super::surface::{Surface, Tone};
use super::table::{Cell, Table};
use super::text::{clean, duration, grouped_in_order};

/// If there are more nodes than this, those with nothing to do are only counted.
const QUIET_NODES: usize = 10;

/// What the events of a run add to its summary.
#[derive(Debug, Default)]
pub(super) struct Details {
    /// The finished phases, with the milliseconds that each took.
    pub(super) phases: Vec<(PhaseName, u64)>,
    pub(super) obstacles: Obstacles,
    /// The nodes that have done all their steps, but on which something was impossible.
    pub(super) incomplete: BTreeSet<NodeName>,
}

/// A line that sums up the run. A table of the nodes comes first if one is not done, and `-v` adds the time of each phase.
/// None if no node was changed, stopped or failed, such as after `skep plan`.
pub(super) fn table(summary: &Summary, details: &Details, surface: &Surface) -> Option<String> {
    if !summary.nodes.iter().any(worth_telling) {
        return None;
    }
    let is_done =
        |node: &NodeSummary| matches!(node.outcome, Outcome::Ok | Outcome::Changed | Outcome::Skipped);
    let mut lines = Vec::new();
    if surface.verbose || !summary.nodes.iter().all(is_done) {
        lines.push(nodes_table(summary, details, surface) + "\n");
    }
    lines.push(verdict(summary, details, surface));
    if surface.verbose {
        lines.extend(times(&details.phases).map(|times| surface.paint(Tone::Dim, &times)));
    }
    Some(lines.join("\n"))
}

/// What a run has done in stacks.
#[derive(Debug, Default)]
pub(super) struct StackResults {
    /// The stacks whose plans had something to do.
    pub(super) changed: BTreeSet<String>,
    /// The services for which it has waited until they ran.
    pub(super) running: BTreeSet<String>,
    pub(super) failed: BTreeSet<String>,
}

/// The line for a run on hosts that has worked only on stacks. A command for one stack has no nodes, and ends with its services.
pub(super) fn of_stacks(summary: &Summary, stacks: &StackResults, surface: &Surface) -> Option<String> {
    if summary.nodes.is_empty() {
        return None;
    }
    let time = duration(summary.ms);
    if !is_well(summary) {
        let failed = count(stacks.failed.len(), "service");
        let line = format!("{}: {failed} failed, in {time}.", surface.paint(Tone::Bad, "Incomplete"));
        return (!stacks.failed.is_empty()).then_some(line);
    }
    let work = match (stacks.changed.len(), stacks.running.len()) {
        (0, 0) => return None,
        (0, services) => format!("waited for {}", count(services, "service")),
        (changed, _) => format!("{} changed", count(changed, "stack")),
    };
    Some(format!("{}: {work}, in {time}.", surface.paint(Tone::Good, "Done")))
}

fn nodes_table(summary: &Summary, details: &Details, surface: &Surface) -> String {
    let few = summary.nodes.len() <= QUIET_NODES;
    let shown: Vec<_> = summary.nodes.iter().filter(|node| few || node.outcome != Outcome::Ok).collect();
    let hidden = summary.nodes.len() - shown.len();
    let mut table = Table::new(&["node", "", "outcome", "changed>", "time>"]);
    for node in shown {
        table.row(row(node, details, surface));
    }
    let mut lines = vec![table.render(surface)];
    if hidden > 0 {
        lines.push(surface.paint(Tone::Dim, &format!("{} with nothing to do", count(hidden, "more node"))));
    }
    lines.join("\n")
}

/// The total time of each phase. None if there is only one, because it took as long as the run.
fn times(phases: &[(PhaseName, u64)]) -> Option<String> {
    let total = |(phase, times): (PhaseName, Vec<u64>)| format!("{phase} {}", duration(times.iter().sum()));
    let each: Vec<_> = grouped_in_order(phases.iter().copied()).into_iter().map(total).collect();
    (each.len() > 1).then(|| each.join(", "))
}

fn worth_telling(node: &NodeSummary) -> bool {
    node.changed > 0 || matches!(node.outcome, Outcome::Changed | Outcome::Stopped | Outcome::Failed { .. })
}

fn row(node: &NodeSummary, Details { obstacles, incomplete, .. }: &Details, surface: &Surface) -> Vec<Cell> {
    let symbols = surface.symbols();
    let (sign, tone, outcome) = match node.outcome {
        Outcome::Ok => (symbols.done, Tone::Good, "nothing to do"),
        Outcome::Changed => (symbols.done, Tone::Good, "changed"),
        Outcome::Skipped => (symbols.skipped, Tone::Dim, "skipped"),
        Outcome::Stopped => (symbols.skipped, Tone::Warn, "stopped"),
        Outcome::Failed { .. } if incomplete.contains(&node.node) => {
            (symbols.skipped, Tone::Warn, "incomplete")
        }
        Outcome::Failed { .. } => (symbols.failed, Tone::Bad, "failed"),
        Outcome::Unreachable { .. } => {
            (symbols.failed, Tone::Bad, obstacles.get(&node.node).map_or("unreachable", |it| it.label()))
        }
    };
    let number = |shown: bool, text: String| {
        if shown { Cell::from(text) } else { Cell::new(symbols.skipped, Tone::Dim) }
    };
    vec![
        Cell::from(&node.node.0),
        Cell::new(sign, tone),
        Cell::new(outcome, tone),
        number(node.changed > 0, node.changed.to_string()),
        number(node.ms > 0, duration(node.ms)),
    ]
}

fn verdict(summary: &Summary, Details { obstacles, incomplete, .. }: &Details, surface: &Surface) -> String {
    let changed: usize = summary.nodes.iter().map(|node| node.changed).sum();
    let number =
        |wanted: fn(&Outcome) -> bool| summary.nodes.iter().filter(|node| wanted(&node.outcome)).count();
    let failed = number(|outcome| matches!(outcome, Outcome::Failed { .. }));
    let unreachable = number(|outcome| matches!(outcome, Outcome::Unreachable { .. }));
    let stopped = number(|outcome| matches!(outcome, Outcome::Stopped));
    let (tone, word) = match (failed + unreachable, stopped, summary.exit_code) {
        (_, 0, 0) => (Tone::Good, "Done"),
        (0, 1.., _) => (Tone::Warn, "Stopped"),
        _ => (Tone::Bad, "Incomplete"),
    };
    let touched = summary.nodes.iter().filter(|node| node.changed > 0 && node.node.0 != CONTROLLER).count();
    let mut line = format!("{}: {}", surface.paint(tone, word), changes(changed, touched));
    let has_failed = |node: &&NodeSummary| {
        matches!(node.outcome, Outcome::Failed { .. }) && !incomplete.contains(&node.node)
    };
    let failed = summary.nodes.iter().filter(has_failed).count();
    let is_blocked = |node: &&NodeSummary| {
        matches!(node.outcome, Outcome::Unreachable { .. }) && obstacles.contains_key(&node.node)
    };
    let blocked = summary.nodes.iter().filter(is_blocked).count();
    let unreachable = unreachable - blocked;
    for (number, what) in
        [(failed, "failed"), (unreachable, "unreachable"), (blocked, "not read"), (stopped, "stopped")]
    {
        if number > 0 {
            line.push_str(&format!(", {number} {what}"));
        }
    }
    format!("{line}, in {}.", duration(summary.ms))
}

/// The failures with their nodes, without those that were just shown. They are warnings if the command did its work.
pub(super) fn failures(summary: &Summary, nodes: &Nodes, surface: &Surface) -> Vec<String> {
    let shown: std::collections::BTreeMap<_, _> = nodes.causes().collect();
    let faults = summary.nodes.iter().filter_map(|node| match &node.outcome {
        Outcome::Failed { fault } | Outcome::Unreachable { fault } => Some((&node.node, fault)),
        _ => None,
    });
    let level = if summary.exit_code == 0 { Level::Warning } else { Level::Error };
    fold(
        level,
        faults.filter(|(node, fault)| shown.get(node) != Some(fault) && !nodes.has_shown(node, fault)),
        surface,
    )
}

/// The failures to show before a plan.
pub(super) fn causes(nodes: &Nodes, surface: &Surface) -> Vec<String> {
    fold(Level::Error, nodes.causes(), surface)
}

/// A failure that several nodes share appears once.
fn fold<'a>(
    level: Level,
    faults: impl Iterator<Item = (&'a NodeName, &'a Fault)>,
    surface: &Surface,
) -> Vec<String> {
    let folded = grouped_in_order(faults.map(|(node, fault)| (words(fault, node), (node.clone(), fault))));
    let block = |(_, same): (_, Vec<(NodeName, &Fault)>)| {
        let fault = same[0].1;
        let nodes = Vec::from_iter(same.into_iter().map(|(node, _)| node));
        if nodes.len() > 1 && fault.what == nodes[0].0 {
            let help = fault.help.as_deref().unwrap_or_default();
            return finding(level, &Finding::new(&nodes, &fault.cause, help), surface);
        }
        fault_as(level, &nodes, fault, surface)
    };
    folded.into_iter().map(block).collect()
}

/// What a fault says besides the name of its node.
fn words<'f>(fault: &'f Fault, node: &NodeName) -> [Option<&'f String>; 3] {
    [(fault.what != node.0).then_some(&fault.what), Some(&fault.cause), fault.help.as_ref()]
}

/// The commands to run next. None if nothing is left to do.
pub(super) fn next(summary: &Summary, surface: &Surface) -> Option<String> {
    let commands =
        summary.next.iter().map(|command| format!("  {}", surface.paint(Tone::Accent, &clean(command))));
    let lines: Vec<_> = std::iter::once("next:".to_owned()).chain(commands).collect();
    (lines.len() > 1).then(|| lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::samples::{ended, eventful_summary, no_route, nodes};

    fn summary(exit_code: u8, nodes: Vec<NodeSummary>) -> Summary {
        Summary { exit_code, ms: 62_000, nodes, next: vec![] }
    }

    #[test]
    fn a_run_with_failures() {
        let summary = eventful_summary();
        insta::assert_snapshot!(
            table(&summary, &Details::default(), &Surface::PLAIN).expect("something happened")
        );
        insta::assert_snapshot!(
            "the_failures_of_a_run",
            failures(&summary, &Nodes::default(), &Surface::PLAIN).join("\n")
        );
        assert_eq!(next(&summary, &Surface::PLAIN).as_deref(), Some("next:\n  skep up --limit n2,n3,n4"));
    }

    #[test]
    fn a_run_that_went_well() {
        let nodes = vec![
            ended("n1", Outcome::Changed, 12, 61_000),
            ended("n2", Outcome::Ok, 0, 0),
            ended("n3", Outcome::Skipped, 0, 0),
        ];
        let summary = summary(0, nodes);
        insta::assert_snapshot!(
            table(&summary, &Details::default(), &Surface::PLAIN).expect("something happened")
        );
        insta::assert_snapshot!(
            "a_run_that_went_well_ascii",
            table(
                &summary,
                &Details::default(),
                &Surface { unicode: false, verbose: true, ..Surface::PLAIN }
            )
            .expect("something happened")
        );
        assert!(failures(&summary, &Nodes::default(), &Surface::PLAIN).is_empty());
        assert_eq!(next(&summary, &Surface::PLAIN), None);
    }

    #[test]
    fn a_run_that_did_nothing_has_no_table() {
        assert_eq!(
            table(
                &summary(0, vec![ended("n1", Outcome::Ok, 0, 0), ended("n2", Outcome::Skipped, 0, 0)]),
                &Details::default(),
                &Surface::PLAIN
            ),
            None
        );
        assert_eq!(
            table(
                &summary(5, vec![ended("n4", Outcome::Unreachable { fault: no_route() }, 0, 0)]),
                &Details::default(),
                &Surface::PLAIN
            ),
            None
        );
    }

    #[test]
    fn of_many_nodes_the_idle_ones_are_only_counted() {
        let mut all: Vec<_> = nodes(100).iter().map(|node| ended(&node.0, Outcome::Ok, 0, 0)).collect();
        all[6] = ended("n7", Outcome::Changed, 1, 250);
        insta::assert_snapshot!(
            table(&summary(0, all), &Details::default(), &Surface { verbose: true, ..Surface::PLAIN })
                .expect("something happened")
        );
    }

    #[test]
    fn a_cause_that_nodes_share_is_said_once() {
        let fault = Fault::new("ssh", "connection timed out");
        let all = nodes(60)
            .iter()
            .map(|node| ended(&node.0, Outcome::Unreachable { fault: fault.clone() }, 0, 0))
            .collect();
        assert_eq!(
            failures(&summary(5, all), &Nodes::default(), &Surface::PLAIN),
            ["error: n1…n60: ssh: connection timed out"]
        );
    }

    #[test]
    fn the_parts_of_a_phase_count_together_and_one_phase_needs_no_line() {
        use PhaseName::{Engine, Packages, Swarm};
        let several = [(Packages, 61_000), (Engine, 900), (Swarm, 400), (Engine, 300)];
        assert_eq!(times(&several).as_deref(), Some("packages 1m 01s, engine 1.2s, swarm 0.4s"));
        assert_eq!(times(&[(Swarm, 900), (Swarm, 100)]), None);
        assert_eq!(times(&[]), None);
    }

    #[test]
    fn the_same_cause_on_several_nodes_is_one_error() {
        let faults =
            ["n1", "n2"].map(|node| (NodeName::from(node), Fault::new(node, "it is busy").help("wait")));
        let blocks = fold(Level::Error, faults.iter().map(|(node, fault)| (node, fault)), &Surface::PLAIN);
        assert_eq!(blocks, ["error: n1 n2: it is busy\n  help: wait"]);
    }

    #[test]
    fn a_run_that_has_only_waited_for_services_has_a_summary() {
        let line = |code, stacks| {
            of_stacks(&summary(code, vec![ended("n1", Outcome::Ok, 0, 0)]), &stacks, &Surface::PLAIN)
        };
        let one = || BTreeSet::from(["web_db".to_owned()]);
        let waited = line(0, StackResults { running: one(), ..StackResults::default() });
        assert!(waited.unwrap().starts_with("Done: waited for 1 service, in "));
        let failed = line(1, StackResults { failed: one(), ..StackResults::default() });
        assert!(failed.unwrap().starts_with("Incomplete: 1 service failed, in "));
        assert_eq!(line(0, StackResults::default()), None);
    }
}
