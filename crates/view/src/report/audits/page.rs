//! The result of an audit as one self-contained HTML page.
//!
//! The page loads nothing, works as a local file, and is readable without its script. Text from hosts may be hostile:
//! control characters and marks of writing direction are removed, secrets are masked, and the template escapes the
//! rest.

mod comb;
mod matrix;
mod network;
mod parts;

use minijinja::value::Serde;
use network::PortTables;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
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

/// Renders the page. A check that is not in `checks` is shown by its ID only, without title and explanation.
pub fn page(report: &Report, since: Option<&Changes>, checks: &[&Check]) -> String {
    let report: Report = cleaned(report);
    let since = since.map(cleaned::<Changes>);
    let found = merged(&report.verdicts);
    let page = json!({
        "cluster": report.cluster,
        "when": changes::when(&report.at),
        "at": report.at,
        "skep": report.skep,
        "style": STYLE,
        "style_hash": hash(STYLE),
        "script": SCRIPT,
        "script_hash": hash(SCRIPT),
        "headline": headline(&report),
        "counts": tally(&report),
        "combs": combs(&report),
        "nodes": Vec::from_iter((0..report.nodes.len()).map(|key| node(&report, key))),
        "groups": groups(&report, &found, checks),
        "changes": since.as_ref().map(page_changes),
        "matrix": matrix::matrix(&report, &found, checks),
        "network": report.reach.as_ref().map(|reach| PortTables::of(&report, reach, &found)),
    });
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

/// The numbers in the header of the page, such as `2 errors`.
fn tally(report: &Report) -> Vec<Value> {
    let counts = counts(report);
    let count = |severity, number: usize| {
        let word = noun(severity, number);
        json!({"sign": sign(severity), "number": number, "word": word})
    };
    let mut all = Vec::new();
    for severity in [Severity::Error, Severity::Warning, Severity::Unknown, Severity::Note] {
        all.push(count(severity, counts.findings.get(&severity).copied().unwrap_or_default()));
    }
    all.push(count(Severity::Ok, counts.well));
    if !report.unreachable.is_empty() {
        let word = if report.obstacles.is_empty() { LOST.word } else { "not read" };
        all.push(json!({"sign": Sign { word, ..LOST }, "number": report.unreachable.len(), "word": word}));
    }
    all
}

fn combs(report: &Report) -> [Value; 2] {
    let small = report.nodes.len() > LARGE_TILES;
    let [wide, narrow] = if small { SMALL_COLUMNS } else { COLUMNS };
    [comb::honeycomb(report, "wide", wide, small), comb::honeycomb(report, "narrow", narrow, small)]
}

fn node(report: &Report, key: usize) -> PageNode<'_> {
    let node = &report.nodes[key];
    let fault = report.unreachable.get(&node.name);
    let help = spans(fault.and_then(|fault| fault.help.as_deref()).unwrap_or_default());
    PageNode { node, key, sign: parts::of_node(report, &node.name), fault: fault.map(Fault::to_string), help }
}

/// The findings by severity.
fn groups(report: &Report, found: &[Grouped<'_>], checks: &[&Check]) -> Vec<Value> {
    let found = found.iter().enumerate();
    let groups =
        grouped(found.map(|(number, one)| (one.severity, parts::finding(report, number, one, checks))));
    let group = |(severity, findings): (Severity, Vec<Value>)| {
        let title = style(severity).title;
        json!({"sign": sign(severity), "title": title, "findings": findings})
    };
    groups.into_iter().map(group).collect()
}

fn page_changes(changes: &Changes) -> Value {
    let tone = |tone| match tone {
        Tone::Bad => "error",
        Tone::Warn => "warning",
        Tone::Good => "ok",
        _ => "note",
    };
    let rows = changes::rows(changes).map(|ChangeRow { nodes, tone: colour, what, message, check }| {
        let (nodes, message) = (parts::names(nodes), spans(message));
        json!({"tone": tone(colour), "what": what, "nodes": nodes, "message": message, "check": check})
    });
    json!({"since": changes::when(&changes.since), "rows": rows.collect::<Value>()})
}

#[cfg(test)]
mod tests;
