//! What changed since an earlier audit, as text.

use skep_audit::{Change, ChangeKind, Changes, NodeChange, NodeChanged};
use skep_inventory::model::NodeName;

use super::{MessageRow, names_width, style, whom};
use crate::report::surface::{Surface, Tone};
use crate::report::text::clean;

/// The block of changes, which is shown above the findings.
pub(super) fn text<'a>(changes: &'a Changes, surface: &Surface) -> String {
    let heading = surface.paint(Tone::Strong, &format!("since {}", when(&changes.since)));
    if changes.is_empty() {
        return format!("{heading}: nothing changed");
    }
    let row = |change: ChangeRow<'a>| {
        let ChangeRow { nodes, tone, what, message, check } = change;
        let lead = (tone, if check.is_empty() { what } else { what + ":" });
        MessageRow { about: whom(nodes, surface), lead, message, check }
    };
    let rows: Vec<_> = rows(changes).map(row).collect();
    let width = names_width(rows.iter().map(|row| row.about.clone()));
    let lines = rows.iter().flat_map(|row| row.lines(width, surface));
    std::iter::once(heading).chain(lines).collect::<Vec<_>>().join("\n")
}

/// One change, for the text and for the page.
pub(super) struct ChangeRow<'a> {
    pub(super) nodes: &'a [NodeName],
    pub(super) tone: Tone,
    /// How it changed.
    pub(super) what: String,
    /// Empty for a change of a node, like `check`.
    pub(super) message: &'a str,
    pub(super) check: &'a str,
}

/// The changes of nodes, then those of findings.
pub(super) fn rows(changes: &Changes) -> impl Iterator<Item = ChangeRow<'_>> {
    let nodes = changes.nodes.iter().map(|NodeChanged { node, change }| {
        let (tone, what) = of_node(*change);
        ChangeRow { nodes: std::slice::from_ref(node), tone, what: what.to_owned(), message: "", check: "" }
    });
    nodes.chain(changes.findings.iter().map(|change @ Change { nodes, message, check, .. }| {
        let (tone, what) = of_finding(change);
        ChangeRow { nodes, tone, what, message, check }
    }))
}

/// How a finding changed, in words: `new error`, `now warning, was error`.
fn of_finding(change: &Change) -> (Tone, String) {
    let [before, after] =
        [change.before, change.after].map(|severity| severity.map_or("", |it| style(it).word));
    let tone = change.after.map_or(Tone::Dim, |after| style(after).tone);
    match change.kind {
        ChangeKind::New => (tone, format!("new {after}")),
        ChangeKind::Worse => (tone, format!("now {after}, was {before}")),
        ChangeKind::Better => (Tone::Good, format!("now {after}, was {before}")),
        ChangeKind::Unseen => (Tone::Warn, format!("now unknown, was {before}")),
        // The check may report something else now, so it is not necessarily ok.
        ChangeKind::Gone if change.after.is_none() => (Tone::Good, format!("gone, was {before}")),
        ChangeKind::Gone => (Tone::Good, format!("now ok, was {before}")),
    }
}

/// How a node changed, in words.
fn of_node(change: NodeChange) -> (Tone, &'static str) {
    match change {
        NodeChange::Lost => (Tone::Bad, "cannot be audited any more"),
        NodeChange::Answers => (Tone::Good, "answers again"),
        NodeChange::Added => (Tone::Accent, "is new in the inventory"),
        NodeChange::Removed => (Tone::Accent, "is no longer in the inventory"),
    }
}

/// A time to the minute, in UTC. Text that is not a time stays unchanged.
pub(super) fn when(timestamp: &str) -> String {
    match timestamp.parse::<jiff::Timestamp>() {
        Ok(when) => when.strftime("%Y-%m-%d %H:%M UTC").to_string(),
        Err(_) => clean(timestamp),
    }
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::Severity;

    use super::*;

    #[test]
    fn what_is_gone_is_well_only_where_its_check_says_so() {
        let words = |kind, before, after| {
            let (check, message, nodes) = ("ports".to_owned(), String::new(), Vec::new());
            of_finding(&Change { kind, check, nodes, before, after, message }).1
        };
        let (error, warning) = (Some(Severity::Error), Some(Severity::Warning));
        assert_eq!(words(ChangeKind::Gone, error, Some(Severity::Ok)), "now ok, was error");
        assert_eq!(words(ChangeKind::Gone, error, None), "gone, was error");
        assert_eq!(words(ChangeKind::New, None, error), "new error");
        assert_eq!(words(ChangeKind::Worse, warning, error), "now error, was warning");
    }
}
