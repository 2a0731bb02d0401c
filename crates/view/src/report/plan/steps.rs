//! The steps on hosts as three columns: the phase, the nodes, and what happens.

use std::collections::BTreeSet;

use console::measure_text_width;
use skep_agent::resource::Description;
use skep_event::part::{Intention, Part};
use skep_inventory::model::NodeName;
use skep_plan::plan::{Phase, Plan, Turn};

use super::groups::{Group, TurnRows, groups};
use super::rows::Row;
use crate::report::diff;
use crate::report::surface::{Surface, Tone};
use crate::report::text::{clean, names, pad};
use crate::wrap::wrap;

/// Maximum width of the column with the names of nodes. More names continue on the next line.
pub(super) const NAMES: usize = 24;

/// The lines of one phase.
pub(super) struct Section {
    pub(super) heading: String,
    pub(super) groups: Vec<Group>,
}

/// Empty for a stack.
pub(super) fn sections(part: &Part, own_texts: &BTreeSet<String>, surface: &Surface) -> Vec<Section> {
    match part {
        Part::Hosts(plan) => {
            plan.phases.iter().map(|phase| of_phase(phase, plan, own_texts, surface)).collect()
        }
        Part::Intended(Intention { heading, nodes, title, .. }) => {
            let row = Row::new("".into(), Description::line(title));
            let group = Group { nodes: nodes.clone(), ..row.into() };
            vec![Section { heading: (*heading).to_owned(), groups: vec![group] }]
        }
        Part::Stack(_) => Vec::new(),
    }
}

/// The hooks that run after all else are planned with the hosts, but wait for the later parts.
pub(super) fn take_last_hooks(parts: &mut [Part], surface: &Surface) -> Option<Section> {
    let Part::Hosts(plan) = parts.first_mut()? else { return None };
    let hooks = Plan::new(vec![plan.take_last_hooks()?]);
    Some(Section {
        heading: "hooks".to_owned(),
        ..of_phase(hooks.phases.first()?, plan, &BTreeSet::new(), surface)
    })
}

fn of_phase(phase: &Phase, plan: &Plan, own_texts: &BTreeSet<String>, surface: &Surface) -> Section {
    let rows = |turn: &Turn| {
        let rows = turn.steps.iter().map(|step| Row::of(step, plan, own_texts, surface)).collect();
        if turn.node.is_some() { TurnRows::Alone(rows) } else { TurnRows::Together(rows) }
    };
    Section {
        heading: phase.name.to_string(),
        groups: groups(phase.steps.turns().iter().map(rows).collect()),
    }
}

/// The widths that all sections of a plan share.
pub(super) struct Columns<'a> {
    heading: usize,
    nodes: usize,
    all: &'a [NodeName],
    surface: &'a Surface,
}

impl<'a> Columns<'a> {
    pub(super) fn of<'s>(
        sections: impl Iterator<Item = &'s Section>,
        all: &'a [NodeName],
        surface: &'a Surface,
    ) -> Self {
        let mut columns = Self { heading: 0, nodes: 0, all, surface };
        for section in sections {
            columns.heading = columns.heading.max(section.heading.len());
            for group in &section.groups {
                columns.nodes = columns.nodes.max(measure_text_width(&columns.who(group))).min(NAMES);
            }
        }
        columns
    }

    pub(super) fn lines(&self, Section { heading, groups }: &Section) -> Vec<String> {
        let mut lines = Vec::new();
        for (at, group) in groups.iter().enumerate() {
            let model = groups[..at].iter().find(|earlier| earlier.row.changes_the_file_of(&group.row));
            lines.extend(self.step(group));
            lines.extend(self.text(group, model));
        }
        let mut heading = self.surface.paint(Tone::Strong, heading);
        lines
            .iter()
            .map(|line| format!("{}  {line}", pad(&std::mem::take(&mut heading), self.heading)))
            .collect()
    }

    fn who(&self, Group { nodes, is_ordered, .. }: &Group) -> String {
        const FEW: usize = 4;
        if nodes.len() > FEW && self.all.iter().all(|node| nodes.contains(node)) {
            return format!("all {} nodes", nodes.len());
        }
        let mut nodes = nodes.clone();
        if !is_ordered {
            nodes.sort_by_cached_key(|node| self.all.iter().position(|known| known == node));
        }
        names(&nodes, self.surface)
    }

    fn step(&self, group: &Group) -> Vec<String> {
        let indent = self.heading + 2 + self.nodes + 2;
        let room = self.surface.width.map_or(usize::MAX, |columns| columns.saturating_sub(indent).max(30));
        let mut titles = title(group, room, self.surface);
        let mut who = wrap(&self.who(group), self.nodes);
        let height = titles.len().max(who.len());
        titles.resize(height, String::new());
        who.resize(height, String::new());
        let line = |(who, title): (&String, &String)| {
            let who = self.surface.paint(Tone::Accent, &pad(who, self.nodes));
            format!("{who}  {title}").trim_end().to_owned()
        };
        who.iter().zip(&titles).map(line).collect()
    }

    /// `model` is an earlier step that has shown the same file of another node.
    fn text(&self, group: &Group, model: Option<&Group>) -> Vec<String> {
        let Row { what, origin, .. } = &group.row;
        let Some(text) = &what.text else { return Vec::new() };
        let model = model.and_then(|model| Some((&model.nodes[0], model.row.what.text.as_ref()?)));
        let short = model.and_then(|(node, its)| diff::compared(text, &clean(&node.0), its, self.surface));
        let lines = short.unwrap_or_else(|| diff::lines(text, &what.title, origin, self.surface));
        lines.iter().map(|line| format!("{}{line}", " ".repeat(self.nodes + 4))).collect()
    }
}

fn title(Group { row, begins_turns, .. }: &Group, room: usize, surface: &Surface) -> Vec<String> {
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
    if *begins_turns {
        note(Tone::Dim, "node by node");
    }
    lines
}
