//! Certificates, the backup, and the watcher itself.

use serde_json::{Value, json};
use skep_plan::cluster::Severity;
use skep_watch::ProblemKind;
use skep_watch::details::WatcherNote;
use skep_watch::{Problem, Subject};

use super::moment;
use super::problems::worst;
use crate::report::Overview;
use crate::report::html::{sign, spans};

pub(super) fn notes(overview: &Overview) -> Value {
    let mut ends: Vec<_> =
        overview.nodes.iter().filter_map(|(name, details)| Some((details.certificate?, name))).collect();
    ends.sort();
    // The old backups of a node's volumes are not those of the swarm.
    let is_of = |problem: &Problem, kind| {
        problem.kind == kind && (kind != ProblemKind::OldBackup || problem.subject == Subject::Swarm)
    };
    let sign_of = |kind, is_known: bool| match worst(overview, |problem| is_of(problem, kind)) {
        Severity::Ok if !is_known => sign(Severity::Note),
        severity => sign(severity),
    };
    let notes = &overview.watcher.notes;
    let note = |note: &WatcherNote| json!({"name": note.name, "at": note.at.map(moment), "text": spans(&note.text), "is_well": note.is_well});
    json!({
        "certificates": {
            "sign": sign_of(ProblemKind::Certificate, !ends.is_empty()),
            "ends": ends.iter().map(|(at, name)| json!({"node": name, "at": moment(*at)})).collect::<Value>(),
        },
        "backup": {
            "sign": sign_of(ProblemKind::OldBackup, overview.backup.is_some()),
            "at": overview.backup.map(moment),
        },
        "watcher": {
            "sign": sign(if notes.iter().all(|note| note.is_well) { Severity::Ok } else { Severity::Warning }),
            "node": overview.watcher.node,
            "notes": notes.iter().map(note).collect::<Value>(),
        },
    })
}
