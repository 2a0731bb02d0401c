//! The last line of a plan, which sums up all its parts.

use std::collections::{BTreeMap, BTreeSet};

use console::measure_text_width;
use skep_base::words::count;
use skep_event::part::{Intention, Part};
use skep_inventory::model::NodeName;
use skep_plan::plan::{CONTROLLER, Plan, Step};
use skep_stack::plan::StackPlan;

use super::steps::NAMES;
use crate::report::seen::{Goal, Nodes};
use crate::report::stack;
use crate::report::surface::{Surface, Tone};
use crate::report::text::{clean, names};
use crate::wrap::fitted;

pub(super) fn verdict(parts: &[Part], nodes: &Nodes, surface: &Surface) -> String {
    let mut hosts: Vec<&Plan> = Vec::new();
    let mut stacks: Vec<&StackPlan> = Vec::new();
    let mut intended = 0;
    let mut lines = Vec::new();
    for part in parts {
        match part {
            Part::Hosts(plan) => hosts.push(plan),
            Part::Stack(plan) if plan.problems.is_empty() => stacks.push(plan),
            Part::Stack(refused) => lines.push(stack::verdict(refused)),
            Part::Intended(intention) => intended += intention.steps,
        }
    }
    if hosts.iter().any(|plan| !plan.refusals.is_empty()) {
        return surface.paint(Tone::Bad, "Refused: nothing is done until the errors above are resolved.");
    }
    let changing = Vec::from_iter(stacks.iter().copied().filter(|plan| !stack::is_idle(plan)));
    if hosts.iter().any(|plan| !plan.is_empty() || !plan.problems.is_empty()) {
        lines.push(with_hosts(&hosts, intended, &changing, nodes, surface));
    } else if let [only] = changing[..] {
        lines.push(stack::verdict(only));
    } else if !changing.is_empty() {
        lines.push(format!("Plan for {}: {}.", count(changing.len(), "stack"), stack::counts(&changing)));
    } else if lines.is_empty()
        && !parts
            .iter()
            .any(|part| matches!(part, Part::Intended(Intention { phases, .. }) if !phases.is_empty()))
    {
        lines.extend((!hosts.is_empty()).then(|| nothing_to_do(nodes, surface)));
        lines.extend(unchanged(&stacks, surface));
    }
    fitted(&lines.join("\n"), surface.width)
}

fn unchanged(stacks: &[&StackPlan], surface: &Surface) -> Vec<String> {
    let differs = |plan: &&StackPlan| stack::has_own_versions(plan) || stack::keeps_images(plan);
    if stacks.len() > 1 && !surface.verbose && !stacks.iter().any(differs) {
        return vec![format!("{} stacks match their files.", stacks.len())];
    }
    stacks.iter().map(|plan| stack::verdict(plan)).collect()
}

fn with_hosts(
    hosts: &[&Plan],
    intended: usize,
    stacks: &[&StackPlan],
    nodes: &Nodes,
    surface: &Surface,
) -> String {
    let steps = Vec::from_iter(hosts.iter().flat_map(|plan| plan.steps()).map(|(_, step)| step));
    let touched: BTreeSet<_> =
        steps.iter().map(|step| &step.node).filter(|node| node.0 != CONTROLLER).collect();
    let mut parts = Vec::new();
    if !steps.is_empty() {
        parts.push(changes(steps.len() + intended, touched.len()));
    }
    for (what, who) in disruptions(&steps) {
        let mut who = Vec::from_iter(who.into_iter().cloned());
        who.sort_by_key(|node| nodes.all.iter().position(|known| known == node));
        let names = names(&who, surface);
        let who = if measure_text_width(&names) > 2 * NAMES { count(who.len(), "node") } else { names };
        parts.push(format!("on {who}: {}", surface.paint(Tone::Warn, &what)));
    }
    if !stacks.is_empty() {
        parts.push(stack::counts(stacks));
    }
    let mut line = if parts.is_empty() {
        "Nothing can be done".to_owned()
    } else {
        format!("Plan: {}", parts.join("; "))
    };
    let problems: usize = hosts.iter().map(|plan| plan.problems.len()).sum();
    if problems > 0 {
        let note = format!("; {} cannot be resolved by skep", count(problems, "error"));
        line.push_str(&surface.paint(Tone::Bad, &note));
        if !stacks.is_empty() {
            line.push_str("; the stacks wait until no error is left");
        }
    }
    line + "."
}

/// `3 changes on 2 nodes`. A hook may run on this computer alone.
pub(in crate::report) fn changes(number: usize, nodes: usize) -> String {
    match (number, nodes) {
        (0, _) => "no changes".to_owned(),
        (_, 0) => format!("{} on this computer", count(number, "change")),
        _ => format!("{} on {}", count(number, "change"), count(nodes, "node")),
    }
}

/// The line for an empty plan. It covers only the nodes that answered, and counts the others.
fn nothing_to_do(nodes: &Nodes, surface: &Surface) -> String {
    let is = |number| if number == 1 { "is" } else { "are" };
    let (seen, is_as) = (count(nodes.seen(), "node"), is(nodes.seen()));
    let well = match nodes.goal {
        Goal::Undo => format!("Nothing to do: skep can undo nothing of that run on {seen}."),
        Goal::Inventory | Goal::Rescue => format!("Nothing to do: {seen} {is_as} as the inventory wants."),
        Goal::Command => format!("Nothing to do on {seen}."),
    };
    let blocked = &nodes.obstacles;
    let silent = nodes.missed().saturating_sub(blocked.len());
    let was = if silent == 1 { "was" } else { "were" };
    let missed = [
        (silent > 0).then(|| format!("{} {was} not reached.", count(silent, "node"))),
        (!blocked.is_empty()).then(|| format!("{} could not be read.", count(blocked.len(), "node"))),
    ];
    let missed = missed.into_iter().flatten().collect::<Vec<_>>().join(" ");
    match (nodes.seen(), nodes.missed()) {
        (_, 0) => surface.paint(Tone::Good, &well),
        (0, _) => surface.paint(Tone::Bad, &format!("Nothing can be done: {missed}")),
        _ => format!("{} {}", surface.paint(Tone::Good, &well), surface.paint(Tone::Warn, &missed)),
    }
}

/// The interruptions, and on which nodes they happen.
fn disruptions<'s>(steps: &[&'s Step]) -> BTreeMap<String, BTreeSet<&'s NodeName>> {
    let mut found: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for step in steps {
        if let Some(what) = &step.action.describe().effect.warning() {
            found.entry(clean(what)).or_default().insert(&step.node);
        }
    }
    found
}
