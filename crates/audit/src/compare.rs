//! What changed between two audits of one cluster. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Finding, Severity};
use skep_plan::rules::grouped;

use super::report::Report;

/// Version of the JSON format of [`Changes`]. Increase it if an old reader would misread new changes.
pub const CHANGES_VERSION: u32 = 1;

/// What changed since an earlier audit. `--json` prints it as one line, with `"event":"audit_changes"`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename = "audit_changes")]
pub struct Changes {
    /// Version of this format.
    pub version: u32,
    /// When the earlier audit was made, as RFC 3339.
    pub since: String,
    /// Nodes that were added or removed, that answer again, or that stopped answering.
    pub nodes: Vec<NodeChanged>,
    /// The findings that changed, the worst first.
    pub findings: Vec<Change>,
}

/// A node that changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeChanged {
    /// The node's name.
    pub node: NodeName,
    /// How it changed.
    pub change: NodeChange,
}

/// How a node can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeChange {
    /// The node answered in the earlier audit, but does not answer now.
    Lost,
    /// The node did not answer in the earlier audit, but answers now.
    Answers,
    /// The node is new in the inventory.
    Added,
    /// The node is not in the inventory any more.
    Removed,
}

/// A finding that changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// How it changed.
    pub kind: ChangeKind,
    /// The check's ID.
    pub check: String,
    /// The nodes. Empty if the finding is about the cluster as a whole.
    pub nodes: Vec<NodeName>,
    /// How bad it was. `None` if there was no verdict.
    pub before: Option<Severity>,
    /// How bad it is now. `None` without a verdict.
    pub after: Option<Severity>,
    /// The current message, or the earlier one if the finding is gone.
    pub message: String,
}

/// How a finding can change, in the order of the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChangeKind {
    /// The finding is new: the check was ok, or did not judge this.
    New,
    /// The finding is worse than before.
    Worse,
    /// The check did not run or could not read its data. So it is not known whether the problem is fixed.
    Unseen,
    /// The finding is less bad than before.
    Better,
    /// The check is ok now, or does not report this any more.
    Gone,
}

/// The ID of a check, and the node that it is about. `None` means the cluster as a whole.
type CheckOnNode<'a> = (&'a str, Option<&'a NodeName>);

impl Changes {
    /// Compares two audits. If a node does not answer now, this is the only change that is reported for it.
    pub fn between(before: &Report, after: &Report) -> Self {
        let (then, now) = (by_place(before), by_place(after));
        let seen = |node: Option<&NodeName>| {
            node.is_none_or(|node| has(after, node) && !after.unreachable.contains_key(node))
        };
        let mut places: Vec<_> =
            now.keys().chain(then.keys().filter(|place| !now.contains_key(*place))).collect();
        let position = |name: &NodeName| after.nodes.iter().position(|node| node.name == *name);
        places.sort_by_key(|(check, node)| (*check, node.map(position)));
        let mut findings: Vec<Change> = Vec::new();
        for (check, node) in places.into_iter().filter(|(_, node)| seen(*node)) {
            let place = &(*check, *node);
            for change in changes_in(check, then.get(place), now.get(place)) {
                let known =
                    findings.iter_mut().find(|known| !known.nodes.is_empty() && known.is_like(&change));
                match (known, *node) {
                    (Some(known), Some(node)) => known.nodes.push(node.clone()),
                    (_, node) => {
                        findings.push(Change { nodes: node.cloned().into_iter().collect(), ..change })
                    }
                }
            }
        }
        findings.sort_by_key(|change| (change.kind, change.after.or(change.before)));
        let nodes = changed_nodes(before, after);
        Self { version: CHANGES_VERSION, since: before.at.clone(), nodes, findings }
    }

    /// Whether nothing changed.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.findings.is_empty()
    }
}

impl Change {
    /// Whether both changes are the same except for their nodes.
    fn is_like(&self, other: &Self) -> bool {
        let of = |change: &Self| (change.kind, change.before, change.after);
        of(self) == of(other) && self.check == other.check && self.message == other.message
    }
}

fn has(report: &Report, node: &NodeName) -> bool {
    report.nodes.iter().any(|known| known.name == *node)
}

fn changed_nodes(before: &Report, after: &Report) -> Vec<NodeChanged> {
    let down = |report: &Report, node: &NodeName| report.unreachable.contains_key(node);
    let now = after.nodes.iter().filter_map(|node| {
        let node = &node.name;
        let change = match () {
            () if !has(before, node) => NodeChange::Added,
            () if down(after, node) && !down(before, node) => NodeChange::Lost,
            () if !down(after, node) && down(before, node) => NodeChange::Answers,
            () => return None,
        };
        Some(NodeChanged { node: node.clone(), change })
    });
    let gone = before.nodes.iter().filter(|node| !has(after, &node.name));
    now.chain(gone.map(|node| NodeChanged { node: node.name.clone(), change: NodeChange::Removed })).collect()
}

fn by_place(report: &Report) -> BTreeMap<CheckOnNode<'_>, Vec<&Finding>> {
    grouped(report.verdicts.iter().flat_map(|finding| {
        let nodes = finding.nodes.iter().map(Some).chain(finding.nodes.is_empty().then_some(None));
        nodes.map(move |node| ((finding.check.as_str(), node), finding))
    }))
}

/// Compares the results of one check on one node. A result that is still there, even with other quantities, is compared
/// with itself. From the others, the worst earlier one is compared with the worst current one, then the next ones. If
/// both are equally bad, the earlier one is gone and the current one is new.
fn changes_in(check: &str, then: Option<&Vec<&Finding>>, now: Option<&Vec<&Finding>>) -> Vec<Change> {
    let judged = now.is_some();
    let (mut then, mut now) = (then.cloned().unwrap_or_default(), now.cloned().unwrap_or_default());
    then.sort_by_key(|finding| finding.severity);
    now.sort_by_key(|finding| finding.severity);
    let mut pairs = Vec::new();
    then.retain(|before| {
        let message = without_quantities(&before.message);
        let again = now.iter().position(|after| without_quantities(&after.message) == message);
        pairs.extend(again.map(|at| (Some(*before), Some(now.remove(at)))));
        again.is_none()
    });
    for at in 0..then.len().max(now.len()) {
        match (then.get(at).copied(), now.get(at).copied()) {
            (Some(before), Some(after)) if before.severity == after.severity => {
                pairs.extend([(None, Some(after)), (Some(before), None)]);
            }
            pair => pairs.push(pair),
        }
    }
    let change = |(earlier, current): (Option<&Finding>, Option<&Finding>)| {
        let [before, after] = [earlier, current].map(|finding| Some(finding?.severity));
        let kind = kind(before, after, judged)?;
        let message = current.filter(|_| kind != ChangeKind::Gone).or(earlier)?.message.clone();
        Some(Change { kind, check: check.to_owned(), nodes: Vec::new(), before, after, message })
    };
    pairs.into_iter().filter_map(change).collect()
}

/// Units of quantities that change from day to day. A number without a unit is a port, a version or a size that
/// somebody chose. If such a number differs, it is another finding.
const UNITS: &[&str] = &["TiB", "GiB", "MiB", "bytes", "inodes", "days", "s", "ms", "%"];

/// Replaces the quantities of a message by `…`.
fn without_quantities(message: &str) -> String {
    let mut words = message.split(' ').peekable();
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        let is_number = word.starts_with(|c: char| c.is_ascii_digit()) && word.parse::<f64>().is_ok();
        let unit = |next: &&str| UNITS.contains(&next.trim_end_matches([',', ':', ';', ')']));
        match words.next_if(|next| is_number && unit(next)) {
            Some(_) => kept.push("\u{2026}"),
            None => kept.push(word),
        }
    }
    kept.join(" ")
}

fn kind(before: Option<Severity>, after: Option<Severity>, judged: bool) -> Option<ChangeKind> {
    use Severity::{Ok, Unknown};
    let before = before.unwrap_or(Ok);
    match after {
        None if before == Ok => None,
        None if judged => Some(ChangeKind::Gone),
        None => Some(ChangeKind::Unseen),
        Some(after) if after == before => None,
        Some(_) if before == Ok => Some(ChangeKind::New),
        Some(Ok) => Some(ChangeKind::Gone),
        Some(Unknown) if before < Unknown => Some(ChangeKind::Unseen),
        Some(after) if after < before => Some(ChangeKind::Worse),
        Some(_) => Some(ChangeKind::Better),
    }
}

#[cfg(test)]
mod tests;
