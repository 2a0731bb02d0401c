//! Elements that several parts of the page use: signs of nodes, and findings.

use serde::Serialize;
use skep_audit::{Check, Report};
use skep_inventory::model::NodeName;
use skep_plan::cluster::{Evidence, Severity};

use crate::report::audits::findings::{Detail, Grouped};
use crate::report::html::{Sign, Span, lost, sign, spans};

/// The sign of the worst finding about a node.
pub(super) fn of_node(report: &Report, name: &NodeName) -> Sign {
    if report.unreachable.contains_key(name) {
        return lost(report.obstacles.get(name));
    }
    let about = report.verdicts.iter().filter(|verdict| verdict.nodes.contains(name));
    sign(about.map(|verdict| verdict.severity).min().unwrap_or(Severity::Ok))
}

/// A node, or the cluster as a whole, with its key in the page's filter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Subject {
    pub(super) key: String,
    pub(super) name: String,
}

pub(super) fn names(nodes: &[NodeName]) -> String {
    match nodes.is_empty() {
        true => "cluster".to_owned(),
        false => nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "),
    }
}

/// One finding with all its details.
#[derive(Serialize)]
pub(super) struct PageFinding {
    number: usize,
    sign: Sign,
    check: String,

    nodes: Vec<Subject>,
    /// The keys of the nodes in the filter, separated by spaces.
    keys: String,
    message: Vec<Span>,
    evidence: Vec<PageDetail<Evidence>>,
    remedy: Vec<PageDetail<Remedy>>,
    why: &'static str,
}

/// Evidence or fixes for some of the nodes.
#[derive(Serialize)]
struct PageDetail<T> {
    /// The names of these nodes. Empty if the items are for all nodes of the finding.
    nodes: String,
    items: Vec<T>,
}

#[derive(Serialize)]
struct Remedy {
    spans: Vec<Span>,
    /// The text for the copy button: the commands, or the whole text if it has none.
    copy: String,
}

impl PageFinding {
    pub(super) fn of(report: &Report, number: usize, finding: &Grouped<'_>, checks: &[&Check]) -> Self {
        let check = checks.iter().find(|check| check.id == finding.check && finding.severity != Severity::Ok);
        let nodes: Vec<_> = finding.subjects().map(|name| whom(report, name)).collect();
        Self {
            number,
            sign: sign(finding.severity),
            check: finding.check.to_owned(),

            keys: nodes.iter().map(|node| node.key.as_str()).collect::<Vec<_>>().join(" "),
            nodes,
            message: spans(finding.message),
            evidence: finding.evidence.iter().map(|said| PageDetail::of(said, Evidence::clone)).collect(),
            remedy: finding.remedy.iter().map(|said| PageDetail::of(said, |text| remedy(text))).collect(),
            why: check.map_or("", |check| check.explanation),
        }
    }
}

impl<T> PageDetail<T> {
    fn of<S>(said: &Detail<'_, S>, shown: impl Fn(&S) -> T) -> Self {
        let nodes = if said.nodes.is_empty() { String::new() } else { names(&said.nodes) };
        Self { nodes, items: said.items.iter().map(shown).collect() }
    }
}

fn remedy(text: &str) -> Remedy {
    let spans = spans(text);
    let commands: Vec<_> = spans.iter().filter(|span| span.code).map(|span| span.text.as_str()).collect();
    let copy = if commands.is_empty() { text.to_owned() } else { commands.join("\n") };
    Remedy { spans, copy }
}

/// A node with its key in the filter. Without a name, the cluster as a whole.
pub(super) fn whom(report: &Report, name: Option<&NodeName>) -> Subject {
    let Some(name) = name else { return Subject { key: "c".to_owned(), name: "cluster".to_owned() } };
    let key = report.nodes.iter().position(|node| node.name == *name);
    Subject { key: key.map_or_else(|| "none".to_owned(), |key| key.to_string()), name: name.0.clone() }
}
