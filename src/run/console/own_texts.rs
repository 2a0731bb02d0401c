//! Recognises the texts on hosts that skep has written itself, by the journals of this computer.

use std::collections::BTreeSet;

use skep_agent::resource::TextChange;
use skep_event::Event;
use skep_exec::apply::{self, Record, state_dir};
use skep_plan::plan::Plan;

/// How many runs are read at most. An older text counts as somebody else's, so the plan shows its difference.
const RUNS: usize = 100;

/// The texts that a plan replaces, and that an earlier plan has had. Reads no journal if it replaces none.
pub(crate) fn replaced_by(plan: &Plan) -> BTreeSet<String> {
    let replaced: BTreeSet<_> = texts(plan).filter_map(|text| text.before).collect();
    let mut own = BTreeSet::new();
    if replaced.is_empty() {
        return own;
    }
    let state = state_dir();
    let ids = apply::list(&state).unwrap_or_default();
    for record in ids.iter().take(RUNS).filter_map(|id| Record::read(&state, id).ok()) {
        own.extend(written(&record).filter(|text| replaced.contains(text)));
        if own == replaced {
            break;
        }
    }
    own
}

/// An undo puts back what others have written.
fn written(record: &Record) -> impl Iterator<Item = String> {
    let is_undo = matches!(record.started(), Some(Event::Started { undoes: Some(_), .. }));
    let plans = record.events.iter().filter_map(move |event| match event {
        Event::Planned { plan } if !is_undo => Some(plan),
        _ => None,
    });
    plans.flat_map(texts).filter_map(|text| text.after)
}

fn texts(plan: &Plan) -> impl Iterator<Item = TextChange> {
    plan.steps().filter_map(|(_, step)| step.action.describe().text)
}
