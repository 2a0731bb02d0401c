//! Every check on every node at a glance.

use std::collections::HashSet;

use serde_json::{Value, json};
use skep_audit::{Check, Report};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Severity;
use skep_plan::rules::grouped;

use super::parts::{Subject, whom};
use crate::report::audits::findings::Grouped;
use crate::report::html::{lost, sign};

/// If there are more columns than this, their headings are vertical.
const LEVEL: usize = 10;

/// Checks by nodes.
pub(super) fn matrix(report: &Report, found: &[Grouped<'_>], checks: &[&Check]) -> Value {
    let cluster = found.iter().any(|finding| finding.nodes.is_empty());
    let names = cluster.then_some(None).into_iter().chain(report.nodes.iter().map(|node| Some(&node.name)));
    let names: Vec<Option<&NodeName>> = names.collect();
    let numbers =
        grouped(found.iter().enumerate().flat_map(|(number, finding)| {
            finding.subjects().map(move |node| ((finding.check, node), number))
        }));
    let row = |id: &str| {
        let cell = |name: &Option<&NodeName>| {
            cell(report, *name, id, numbers.get(&(id, *name)).map_or(&[][..], Vec::as_slice), found)
        };
        let worst = found.iter().filter(|finding| finding.check == id).map(|finding| finding.severity).min();
        json!({
            "check": id,
            "title": checks.iter().find(|check| check.id == id).map_or(id, |check| check.title),
            "class": sign(worst.unwrap_or(Severity::Ok)).class,
            "cells": names.iter().map(cell).collect::<Value>(),
        })
    };
    let columns =
        names.iter().map(|name| json!({"whom": whom(report, *name), "lost": is_lost(report, *name)}));
    let families = by_family(found, checks).into_iter();
    let families = families
        .map(|(title, ids)| json!({"title": title, "rows": ids.into_iter().map(row).collect::<Value>()}));
    json!({
        "columns": columns.collect::<Value>(),
        "upright": names.len() > LEVEL,
        "families": families.collect::<Value>(),
    })
}

fn is_lost(report: &Report, node: Option<&NodeName>) -> bool {
    node.is_some_and(|node| report.unreachable.contains_key(node))
}

/// `numbers` are those of the findings of this check about this node. Without any, the cell has no sign.
fn cell(
    report: &Report,
    node: Option<&NodeName>,
    id: &str,
    numbers: &[usize],
    found: &[Grouped<'_>],
) -> Value {
    let worst = numbers.iter().min_by_key(|number| found[**number].severity).copied();
    let Subject { key, name } = whom(report, node);
    let why_lost = lost(node.and_then(|node| report.obstacles.get(node))).word;
    let told = match worst {
        Some(worst) => format!("{name}, {id}: {}", found[worst].message),
        None if is_lost(report, node) => format!("{name}: {why_lost}"),
        None => format!("{name}, {id}: does not apply"),
    };
    json!({
        "key": key,
        "sign": worst.map(|worst| sign(found[worst].severity)),
        "lost": is_lost(report, node),
        "number": worst.unwrap_or_default(),
        "numbers": numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "),
        "told": told,
    })
}

/// The checks with findings, by family and in the order of all checks. Checks that skep does not know come last.
fn by_family<'a>(found: &[Grouped<'a>], checks: &[&'a Check]) -> Vec<(&'static str, Vec<&'a str>)> {
    let known = checks.iter().filter(|check| found.iter().any(|finding| finding.check == check.id));
    let known = grouped(known.map(|check| (check.family, check.id)));
    let mut others: Vec<_> = found.iter().map(|finding| finding.check).collect();
    let mut listed: HashSet<_> = checks.iter().map(|check| check.id).collect();
    others.retain(|id| listed.insert(id));
    let others = (!others.is_empty()).then_some(("Other checks", others));
    known.into_iter().map(|(family, ids)| (family.title(), ids)).chain(others).collect()
}
