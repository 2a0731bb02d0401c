//! The plan as text: by phase, and in the order in which skep works. A step that several nodes share appears once.

use std::collections::{BTreeMap, BTreeSet};

use console::measure_text_width;
use skep_agent::resource::Description;
use skep_base::words::count;
use skep_inventory::model::NodeName;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::{Action, CONTROLLER, Exclusion, Origin, Phase, PhaseName, Plan, Step};

use super::diff;
use super::errors::{Level, findings};
use super::seen::{Goal, Nodes};
use super::surface::{Surface, Tone};
use super::text::{clean, names, pad, wrap};

/// Maximum width of the column with the names of nodes. More names continue on the next line.
const NAMES: usize = 24;

/// The plan for the nodes of a run: its steps, then its warnings and errors, then a line that sums it up.
pub(super) fn plan(plan: &Plan, nodes: &Nodes, surface: &Surface) -> String {
    render(&sections(plan), plan, nodes, surface)
}

/// The descriptions of a phase's steps.
struct Section {
    name: PhaseName,
    rows: Vec<Row>,
}

/// The description of one step on one node.
struct Row {
    node: NodeName,
    what: Description,
    /// For each line of the text that the step writes: the line of the template that it comes from.
    origin: Vec<String>,
    /// A remark about a value that is only known after earlier steps.
    later: Option<&'static str>,
    /// Whether it keeps a line of its own, because the order of such steps is what the user has to see.
    stands_alone: bool,
}

impl Row {
    fn changes_the_file_of(&self, other: &Self) -> bool {
        self.what.text.as_ref().zip(other.what.text.as_ref()).is_some_and(|(own, its)| own.path == its.path)
    }
}

/// The same step on one or several nodes.
struct Group<'a> {
    nodes: Vec<NodeName>,
    row: &'a Row,
}

fn sections(plan: &Plan) -> Vec<Section> {
    let row = |Step { node, action }: &Step| {
        let what = action.describe();
        let stands_alone = action.exclusion() == Exclusion::Data;
        Row {
            origin: origin(plan, node, &what),
            node: node.clone(),
            what,
            later: later(action),
            stands_alone,
        }
    };
    let section = |phase: &Phase| Section { name: phase.name, rows: phase.steps.iter().map(row).collect() };
    plan.phases.iter().map(section).collect()
}

fn origin(plan: &Plan, node: &NodeName, what: &Description) -> Vec<String> {
    let is = |origin: &&Origin| {
        origin.node == *node && what.text.as_ref().is_some_and(|text| text.path == origin.path)
    };
    plan.origins.iter().find(is).map(|origin| origin.lines.clone()).unwrap_or_default()
}

fn later(action: &Action) -> Option<&'static str> {
    match action {
        Action::Swarm(SwarmAction::Label { node_id: None, .. }) => Some("node ID known after the join"),
        _ => None,
    }
}

fn render(sections: &[Section], plan: &Plan, nodes: &Nodes, surface: &Surface) -> String {
    let all = &nodes.all;
    let folded: Vec<_> = sections.iter().map(|section| (section.name, groups(&section.rows, all))).collect();
    let labels = folded.iter().flat_map(|(_, groups)| groups).map(|group| who(&group.nodes, all, surface));
    let width = labels.map(|label| measure_text_width(&label)).max().unwrap_or_default().min(NAMES);
    let mut blocks: Vec<String> = vec![];
    for (name, groups) in &folded {
        let mut lines = vec![surface.paint(Tone::Strong, &name.to_string())];
        for (at, group) in groups.iter().enumerate() {
            let model = groups[..at].iter().find(|earlier| earlier.row.changes_the_file_of(group.row));
            lines.extend(group_lines(group, model, &who(&group.nodes, all, surface), width, surface));
        }
        blocks.push(lines.join("\n"));
    }
    blocks.extend(
        super::interruptions::table(&plan.interruptions, surface).filter(|_| plan.refusals.is_empty()),
    );
    blocks.extend(findings(Level::Warning, &plan.warnings, surface));
    let (following, problems): (Vec<_>, Vec<_>) =
        plan.problems.iter().cloned().partition(|problem| nodes.follows_from_obstacles(problem));
    if nodes.seen() > 0 {
        blocks.extend(findings(Level::Warning, &following, surface));
    }
    blocks.extend(findings(Level::Error, &problems, surface));
    blocks.extend(findings(Level::Error, &plan.refusals, surface));
    blocks.push(verdict(sections, plan, nodes, surface));
    blocks.join("\n\n")
}

fn groups<'a>(rows: &'a [Row], all: &[NodeName]) -> Vec<Group<'a>> {
    let mut groups: Vec<Group<'a>> = vec![];
    for row in rows {
        let is_same = |other: &Row| (&other.what, other.later) == (&row.what, row.later) && !row.stands_alone;
        match groups.iter_mut().find(|group| is_same(group.row)) {
            Some(group) => group.nodes.push(row.node.clone()),
            None => groups.push(Group { nodes: vec![row.node.clone()], row }),
        }
    }
    for group in &mut groups {
        in_order(&mut group.nodes, all);
    }
    groups
}

/// Sorts nodes in the order of the inventory.
fn in_order(nodes: &mut [NodeName], all: &[NodeName]) {
    nodes.sort_by_key(|node| all.iter().position(|known| known == node));
}

fn who(nodes: &[NodeName], all: &[NodeName], surface: &Surface) -> String {
    const FEW: usize = 4;
    if nodes.len() > FEW && all.iter().all(|node| nodes.contains(node)) {
        return format!("all {} nodes", nodes.len());
    }
    names(nodes, surface)
}

/// `model` is an earlier step that has shown the same file of another node.
fn group_lines(
    group: &Group<'_>,
    model: Option<&Group<'_>>,
    who: &str,
    width: usize,
    surface: &Surface,
) -> Vec<String> {
    let indent = 2 + width + 2;
    let room = surface.width.map_or(usize::MAX, |columns| columns.saturating_sub(indent).max(30));
    let mut titles = title(group.row, room, surface).into_iter();
    let mut who = wrap(who, width).into_iter();
    let mut lines = vec![];
    loop {
        let (left, right) = (who.next(), titles.next());
        if left.is_none() && right.is_none() {
            break;
        }
        let left = surface.paint(Tone::Accent, &pad(&left.unwrap_or_default(), width));
        lines.push(format!("  {left}  {}", right.unwrap_or_default()).trim_end().to_owned());
    }
    let Row { what, origin, .. } = group.row;
    let model = model.and_then(|model| Some((&model.nodes[0], model.row.what.text.as_ref()?)));
    let diff = what.text.iter().flat_map(|text| {
        let short = model.and_then(|(node, its)| diff::compared(text, &clean(&node.0), its, surface));
        short.unwrap_or_else(|| diff::lines(text, &what.title, origin, surface))
    });
    lines.extend(diff.map(|line| format!("{}{line}", " ".repeat(indent + 2))));
    lines
}

fn title(row: &Row, room: usize, surface: &Surface) -> Vec<String> {
    let mut lines = wrap(&clean(&row.what.title), room);
    let mut note = |tone, text: &str| {
        let last = lines.last_mut().expect("wrapping gives at least one line");
        let fits = measure_text_width(last).saturating_add(3 + measure_text_width(text)) <= room;
        let painted = surface.paint(tone, &format!("({text})"));
        if fits { *last = format!("{last} {painted}") } else { lines.push(painted) }
    };
    if let Some(disrupts) = &row.what.effect.warning() {
        note(Tone::Warn, &clean(disrupts));
    }
    if let Some(later) = row.later {
        note(Tone::Dim, later);
    }
    lines
}

fn verdict(sections: &[Section], plan: &Plan, nodes: &Nodes, surface: &Surface) -> String {
    let rows: Vec<&Row> = sections.iter().flat_map(|section| &section.rows).collect();
    let problems = plan.problems.len();
    if !plan.refusals.is_empty() {
        return surface.paint(Tone::Bad, "Refused: nothing is done until the errors above are resolved.");
    }
    if rows.is_empty() && problems == 0 {
        return nothing_to_do(nodes, surface);
    }
    let touched: BTreeSet<_> = rows.iter().map(|row| &row.node).filter(|node| node.0 != CONTROLLER).collect();
    let mut line = match rows.len() {
        0 => "Nothing can be done".to_owned(),
        changes => format!("Plan: {} on {}", count(changes, "change"), count(touched.len(), "node")),
    };
    for (what, mut who) in disruptions(&rows) {
        in_order(&mut who, &nodes.all);
        let names = names(&who, surface);
        let who = if measure_text_width(&names) > 2 * NAMES { count(who.len(), "node") } else { names };
        line.push_str(&format!("; on {who}: {}", surface.paint(Tone::Warn, &what)));
    }
    if problems > 0 {
        let note = format!("; {} cannot be resolved by skep", count(problems, "error"));
        line.push_str(&surface.paint(Tone::Bad, &note));
    }
    line + "."
}

/// The line for an empty plan. It covers only the nodes that answered, and counts the others.
fn nothing_to_do(nodes: &Nodes, surface: &Surface) -> String {
    let is = |number| if number == 1 { "is" } else { "are" };
    let (seen, is_as) = (count(nodes.seen(), "node"), is(nodes.seen()));
    let well = match nodes.goal {
        Goal::Undo => format!("Nothing to do: that run left nothing on {seen} that skep can undo."),
        Goal::Inventory => format!("Nothing to do: {seen} {is_as} as the inventory wants."),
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
fn disruptions(rows: &[&Row]) -> BTreeMap<String, Vec<NodeName>> {
    let mut found: BTreeMap<String, Vec<NodeName>> = BTreeMap::new();
    for row in rows {
        if let Some(what) = &row.what.effect.warning() {
            let nodes = found.entry(clean(what)).or_default();
            if !nodes.contains(&row.node) {
                nodes.push(row.node.clone());
            }
        }
    }
    found
}

#[cfg(test)]
mod tests;
