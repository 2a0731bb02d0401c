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
use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use network::Network;
use parts::{PageFinding, Sign, Span, sign, spans};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::findings::{Grouped, counts, merged};
use super::{changes, title, word};
use crate::audit::{Change, Changes, Check, NodeChanged, Report};
use crate::cluster::Severity;
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::mask::masked;
use crate::report::surface::Tone;
use crate::report::text::printable;

const TEMPLATE: &str = include_str!("page/page.html");
const STYLE: &str = include_str!("page/page.css");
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
    groups: Vec<Group>,
    changes: Option<PageChanges>,
    matrix: Matrix,
    network: Option<Network>,
}

/// A number in the header of the page, such as `2 errors`.
#[derive(Serialize)]
struct Count {
    sign: Sign,
    number: usize,
    word: String,
}

/// A node and what is known about it.
#[derive(Serialize)]
struct PageNode<'a> {
    key: usize,
    name: &'a str,
    role: String,
    leader: bool,
    address: &'a str,
    hostname: &'a str,
    system: &'a str,
    board: &'a str,
    machine: &'a str,
    kernel: &'a str,
    engine: &'a str,
    labels: Vec<String>,
    sign: Sign,
    /// Why the node was not reached.
    fault: Option<PageFault>,
}

#[derive(Serialize)]
struct PageFault {
    text: String,
    help: Vec<Span>,
}

/// The findings of one severity.
#[derive(Serialize)]
struct Group {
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
        nodes: report.nodes.iter().enumerate().map(|(key, _)| node(&report, key)).collect(),
        groups: groups(&report, &found, checks),
        changes: since.as_ref().map(page_changes),
        matrix: Matrix::of(&report, &found, checks),
        network: report.reach.as_ref().map(|reach| Network::of(&report, reach, &found)),
    };
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::Html);
    environment.set_syntax(tags_leave_no_lines());
    let rendered = environment.render_str(TEMPLATE, Serde(page));
    rendered.expect("the template is a constant, and a test renders all of it")
}

fn tags_leave_no_lines() -> SyntaxConfig {
    let syntax = SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build();
    syntax.expect("the usual delimiters are valid")
}

/// The value with masked secrets, and without control characters and marks of writing direction.
fn cleaned<T: Serialize + DeserializeOwned>(value: &T) -> T {
    let text = serde_json::to_string(value).expect("maps in a report have strings as keys");
    let mut value: Value = serde_json::from_str(&masked(&text)).expect("what is masked stays JSON");
    clean(&mut value);
    serde_json::from_value(value).expect("only texts have changed")
}

fn clean(value: &mut Value) {
    match value {
        Value::String(text) => {
            let lines: Vec<_> = text.lines().map(|line| printable(&line.replace('\t', "    "))).collect();
            *text = lines.join("\n");
        }
        Value::Array(values) => values.iter_mut().for_each(clean),
        Value::Object(values) => values.values_mut().for_each(clean),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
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
    let nodes = if report.nodes.len() == 1 { "node" } else { "nodes" };
    format!("{what} {seen} of {} {nodes} answered.", report.nodes.len())
}

fn tally(report: &Report) -> Vec<Count> {
    let counts = counts(report);
    let kinds = [Severity::Error, Severity::Warning, Severity::Unknown, Severity::Note];
    let mut tally: Vec<_> = kinds
        .into_iter()
        .map(|severity| {
            let number = counts.findings.get(&severity).copied().unwrap_or_default();
            let word = match (severity, number) {
                (Severity::Unknown, _) => "unknown".to_owned(),
                (severity, 1) => word(severity).to_owned(),
                (severity, _) => format!("{}s", word(severity)),
            };
            Count { sign: sign(severity), number, word }
        })
        .collect();
    let word = if counts.well == 1 { "check passed" } else { "checks passed" };
    tally.push(Count { sign: sign(Severity::Ok), number: counts.well, word: word.to_owned() });
    if !report.unreachable.is_empty() {
        tally.push(Count {
            sign: parts::LOST,
            number: report.unreachable.len(),
            word: "not reached".to_owned(),
        });
    }
    tally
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
    let fault = report.unreachable.get(&node.name).map(|fault: &Fault| PageFault {
        text: fault.to_string(),
        help: spans(fault.help.as_deref().unwrap_or_default()),
    });
    PageNode {
        key,
        name: &node.name.0,
        role: node.role.to_string(),
        leader: node.leader,
        address: &node.address,
        hostname: &node.hostname,
        system: &node.system,
        board: node.board.as_deref().unwrap_or_default(),
        machine: &node.machine,
        kernel: &node.kernel,
        engine: &node.engine,
        labels: node.labels.iter().map(|(label, value)| format!("{label}={value}")).collect(),
        sign: parts::of_node(report, &node.name),
        fault,
    }
}

fn groups(report: &Report, found: &[Grouped<'_>], checks: &[&Check]) -> Vec<Group> {
    let kinds = [Severity::Error, Severity::Warning, Severity::Unknown, Severity::Note, Severity::Ok];
    let group = |severity| Group {
        sign: sign(severity),
        title: title(severity),
        findings: found
            .iter()
            .enumerate()
            .filter(|(_, finding)| finding.severity == severity)
            .map(|(number, finding)| PageFinding::of(report, number, finding, checks))
            .collect(),
    };
    kinds.into_iter().map(group).filter(|group| !group.findings.is_empty()).collect()
}

fn page_changes(changes: &Changes) -> PageChanges {
    let tone = |tone| match tone {
        Tone::Bad => "error",
        Tone::Warn => "warning",
        Tone::Good => "ok",
        _ => "note",
    };
    let nodes = changes.nodes.iter().map(|NodeChanged { node, change }| {
        let (colour, what) = changes::of_node(*change);
        let (tone, what) = (tone(colour), what.to_owned());
        PageChange { tone, what, nodes: node.0.clone(), message: Vec::new(), check: String::new() }
    });
    let findings = changes.findings.iter().map(|change: &Change| {
        let (colour, what) = changes::of_finding(change);
        let nodes = parts::names(&change.nodes);
        PageChange {
            tone: tone(colour),
            what,
            nodes,
            message: spans(&change.message),
            check: change.check.clone(),
        }
    });
    PageChanges { since: changes::when(&changes.since), rows: nodes.chain(findings).collect() }
}

/// How a content security policy names a text: its SHA-256, in base64.
fn hash(text: &str) -> String {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let digest = Sha256::digest(text.as_bytes());
    let mut encoded = String::from("sha256-");
    for chunk in digest.chunks(3) {
        let bits = chunk.iter().fold(0_usize, |bits, byte| bits << 8 | usize::from(*byte))
            << (8 * (3 - chunk.len()));
        let letters = (0..=chunk.len()).map(|at| char::from(LETTERS[bits >> (18 - 6 * at) & 63]));
        encoded.extend(letters);
    }
    // The last group has only two of the 32 bytes, so it needs one padding character.
    encoded + "="
}

fn key(report: &Report, name: &NodeName) -> Option<usize> {
    report.nodes.iter().position(|node| node.name == *name)
}

#[cfg(test)]
mod tests;
