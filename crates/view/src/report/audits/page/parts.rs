//! Elements that several parts of the page use: signs of nodes, and findings.

use serde::Serialize;
use serde_json::{Value, json};
use skep_audit::{Check, Report};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Severity;

use crate::report::audits::findings::{Detail, Grouped};
use crate::report::html::{Sign, lost, sign, spans};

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
pub(super) fn finding(report: &Report, number: usize, finding: &Grouped<'_>, checks: &[&Check]) -> Value {
    let check = checks.iter().find(|check| check.id == finding.check && finding.severity != Severity::Ok);
    let nodes: Vec<_> = finding.subjects().map(|name| whom(report, name)).collect();
    let keys: Vec<_> = nodes.iter().map(|node| node.key.as_str()).collect();
    json!({
        "number": number,
        "sign": sign(finding.severity),
        "check": finding.check,
        "keys": keys.join(" "),
        "nodes": nodes,
        "message": spans(finding.message),
        "evidence": details(&finding.evidence, |seen| json!(seen)),
        "remedy": details(&finding.remedy, |text| remedy(text)),
        "why": check.map_or("", |check| check.explanation),
    })
}

/// Evidence or fixes. Each names its nodes, unless it is for all nodes of the finding.
fn details<T>(all: &[Detail<'_, T>], shown: impl Fn(&T) -> Value) -> Value {
    let detail = |said: &Detail<'_, T>| {
        let nodes = if said.nodes.is_empty() { String::new() } else { names(&said.nodes) };
        json!({"nodes": nodes, "items": said.items.iter().map(&shown).collect::<Value>()})
    };
    all.iter().map(detail).collect()
}

/// The copy button gets the commands of a fix, or the whole text if it has none.
fn remedy(text: &str) -> Value {
    let spans = spans(text);
    let commands: Vec<_> = spans.iter().filter(|span| span.code).map(|span| span.text.as_str()).collect();
    let copy = if commands.is_empty() { text.to_owned() } else { commands.join("\n") };
    json!({"spans": spans, "copy": copy})
}

/// A node with its key in the filter. Without a name, the cluster as a whole.
pub(super) fn whom(report: &Report, name: Option<&NodeName>) -> Subject {
    let Some(name) = name else { return Subject { key: "c".to_owned(), name: "cluster".to_owned() } };
    let key = report.nodes.iter().position(|node| node.name == *name);
    Subject { key: key.map_or_else(|| "none".to_owned(), |key| key.to_string()), name: name.0.clone() }
}
