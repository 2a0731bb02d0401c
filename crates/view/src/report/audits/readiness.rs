//! The table at the top of an audit: each node against each job.

use skep_audit::Report;
use skep_audit::readiness::{JOBS, Readiness};
use skep_inventory::model::NodeName;
use skep_inventory::yaml::joined;

use crate::report::surface::{Surface, Tone};
use crate::report::table::{Cell, Table};
use crate::report::text::names;

/// If there are more nodes, those with the same answers share a row.
const ROWS: usize = 10;

pub(super) fn table(report: &Report, surface: &Surface) -> String {
    let answers = |node: &NodeName| (vec![node.clone()], JOBS.map(|job| job.readiness(node, report)));
    let mut rows = Vec::from_iter(report.nodes.iter().map(|node| answers(&node.name)));
    if rows.len() > ROWS {
        rows = joined(
            rows,
            |(_, answers)| Some(format!("{answers:?}")),
            |(nodes, _), (more, _)| nodes.extend(more),
        );
    }
    let mut table = Table::new(&[&["node"][..], &JOBS.map(|job| job.title)].concat());
    for (nodes, answers) in rows {
        let mut cells = vec![Cell::new(names(&nodes, surface), Tone::Strong)];
        cells.extend(answers.map(cell));
        table.row(cells);
    }
    table.render(surface)
}

fn cell(readiness: Readiness) -> Cell {
    match readiness {
        Readiness::Ready => Cell::new("ready", Tone::Good),
        Readiness::NotReady => Cell::new("not ready", Tone::Bad),
        Readiness::Unknown => Cell::new("unknown", Tone::Warn),
        Readiness::NotNeeded => Cell::new("not needed", Tone::Dim),
    }
}
