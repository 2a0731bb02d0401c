//! The result of an audit as one self-contained HTML page.
//!
//! The page loads nothing, works as a local file, and is readable without its script. Text from hosts may be hostile:
//! control characters and marks of writing direction are removed, secrets are masked, and the template escapes the
//! rest.

mod comb;
mod matrix;
mod network;
mod parts;

use comb::Honeycomb;
use matrix::Matrix;
use minijinja::value::Serde;
use network::PortTables;
use parts::PageFinding;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use skep_agent::host::Fault;
use skep_agent::mask::masked;
use skep_audit::{AuditedNode, Changes, Check, Report};
use skep_base::words::count;
use skep_plan::cluster::Severity;
use skep_plan::rules::grouped;

use super::changes::ChangeRow;
use super::findings::{Grouped, counts, merged};
use super::{changes, noun, style};
use crate::report::html::{LOST, Sign, Span, clean, environment, hash, sign, spans};
use crate::report::surface::Tone;

const TEMPLATE: &str = include_str!("page/page.html");
const STYLE: &str = concat!(include_str!("../html/base.css"), include_str!("page/page.css"));
const SCRIPT: &str = include_str!("page/page.js");

/// Tiles in a row of the drawing on a wide screen, and on a phone.
const COLUMNS: [usize; 2] = [7, 2];
/// The same for small tiles.
const SMALL_COLUMNS: [usize; 2] = [16, 5];
/// With more nodes than this, the tiles are small.
const LARGE_TILES: usize = 28;

/// The data for the template.
#[derive(Serialize)]
struct Page<'a> {
    cluster: &'a str,
    when: String,
    at: &'a str,
    skep: &'a str,
    style: &'static str,
    style_hash: String,
    script: &'static str,
    script_hash: String,
    headline: String,
    counts: Vec<Count>,
    combs: Vec<Honeycomb>,
    nodes: Vec<PageNode<'a>>,
    groups: Vec<SeverityGroup>,
    changes: Option<PageChanges>,
    matrix: Matrix,
    network: Option<PortTables>,
}

/// A number in the header of the page, such as `2 errors`.
#[derive(Serialize)]
struct Count {
    sign: Sign,
    number: usize,
    word: &'static str,
}

/// A node and what is known about it.
#[derive(Serialize)]
struct PageNode<'a> {
    #[serde(flatten)]
    node: &'a AuditedNode,
    key: usize,
    sign: Sign,
    /// Why the node was not reached.
    fault: Option<String>,
    help: Vec<Span>,
}

/// The findings of one severity.
#[derive(Serialize)]
struct SeverityGroup {
    sign: Sign,
    title: &'static str,
    findings: Vec<PageFinding>,
}

#[derive(Serialize)]
struct PageChanges {
    since: String,
    rows: Vec<PageChange>,
}

#[derive(Serialize)]
struct PageChange {
    tone: &'static str,
    what: String,
    nodes: String,
    message: Vec<Span>,
    check: String,
}

/// Renders the page. A check that is not in `checks` is shown by its ID only, without title and explanation.
pub fn page(report: &Report, since: Option<&Changes>, checks: &[&Check]) -> String {
    let report: Report = cleaned(report);
    let since = since.map(cleaned::<Changes>);
    let found = merged(&report.verdicts);
    let page = Page {
        cluster: &report.cluster,
        when: changes::when(&report.at),
        at: &report.at,
        skep: &report.skep,
        style: STYLE,
        style_hash: hash(STYLE),
        script: SCRIPT,
        script_hash: hash(SCRIPT),
        headline: headline(&report),
        counts: tally(&report),
        combs: combs(&report),
        nodes: (0..report.nodes.len()).map(|key| node(&report, key)).collect(),
        groups: groups(&report, &found, checks),
        changes: since.as_ref().map(page_changes),
        matrix: Matrix::of(&report, &found, checks),
        network: report.reach.as_ref().map(|reach| PortTables::of(&report, reach, &found)),
    };
    let rendered = environment().render_str(TEMPLATE, Serde(page));
    rendered.expect("the template is a constant, and a test renders all of it")
}

/// The value with masked secrets, and without control characters and marks of writing direction.
fn cleaned<T: Serialize + DeserializeOwned>(value: &T) -> T {
    let text = serde_json::to_string(value).expect("maps in a report have strings as keys");
    let mut value: Value = serde_json::from_str(&masked(&text)).expect("what is masked stays JSON");
    clean(&mut value);
    serde_json::from_value(value).expect("only texts have changed")
}

fn headline(report: &Report) -> String {
    let down = report.unreachable.len();
    let seen = report.nodes.len() - down;
    let what = match report.worst() {
        Severity::Error => "A host cannot do what the inventory wants, or data are in danger.",
        Severity::Warning => "The cluster works, but a part of it works badly or may soon fail.",
        _ if down > 0 => "Nothing is wrong with the nodes that answered.",
        Severity::Unknown => "Nothing is wrong, but skep could not check everything.",
        Severity::Note | Severity::Ok => "Nothing is wrong.",
    };
    let verb = if report.obstacles.is_empty() { "answered" } else { "could be read" };
    format!("{what} {seen} of {} {verb}.", count(report.nodes.len(), "node"))
}

fn tally(report: &Report) -> Vec<Count> {
    let counts = counts(report);
    let count = |severity, number| Count { sign: sign(severity), number, word: noun(severity, number) };
    let kinds = [Severity::Error, Severity::Warning, Severity::Unknown, Severity::Note];
    let found =
        kinds.map(|severity| count(severity, counts.findings.get(&severity).copied().unwrap_or_default()));
    let word = if report.obstacles.is_empty() { LOST.word } else { "not read" };
    let lost = Count { sign: Sign { word, ..LOST }, number: report.unreachable.len(), word };
    found
        .into_iter()
        .chain([count(Severity::Ok, counts.well)])
        .chain((lost.number > 0).then_some(lost))
        .collect()
}

fn combs(report: &Report) -> Vec<Honeycomb> {
    let small = report.nodes.len() > LARGE_TILES;
    let columns = if small { SMALL_COLUMNS } else { COLUMNS };
    ["wide", "narrow"]
        .into_iter()
        .zip(columns)
        .map(|(class, columns)| Honeycomb::of(report, class, columns, small))
        .collect()
}

fn node(report: &Report, key: usize) -> PageNode<'_> {
    let node = &report.nodes[key];
    let fault = report.unreachable.get(&node.name);
    let help = spans(fault.and_then(|fault| fault.help.as_deref()).unwrap_or_default());
    PageNode { node, key, sign: parts::of_node(report, &node.name), fault: fault.map(Fault::to_string), help }
}

fn groups(report: &Report, found: &[Grouped<'_>], checks: &[&Check]) -> Vec<SeverityGroup> {
    let found = found.iter().enumerate();
    let groups =
        grouped(found.map(|(number, one)| (one.severity, PageFinding::of(report, number, one, checks))));
    let group =
        |(severity, findings)| SeverityGroup { sign: sign(severity), title: style(severity).title, findings };
    groups.into_iter().map(group).collect()
}

fn page_changes(changes: &Changes) -> PageChanges {
    let tone = |tone| match tone {
        Tone::Bad => "error",
        Tone::Warn => "warning",
        Tone::Good => "ok",
        _ => "note",
    };
    let rows = changes::rows(changes).map(|ChangeRow { nodes, tone: colour, what, message, check }| {
        let (nodes, message) = (parts::names(nodes), spans(message));
        PageChange { tone: tone(colour), what, nodes, message, check: check.to_owned() }
    });
    PageChanges { since: changes::when(&changes.since), rows: rows.collect() }
}

#[cfg(test)]
mod tests;
