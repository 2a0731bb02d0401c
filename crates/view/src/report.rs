//! Shows the events of a run, and everything else that skep prints for people.
//!
//! [`Printer`] decides what the output looks like, and [`reporter`] returns the [`Reporter`] that writes it. The other
//! functions render single values for a [`Surface`]. They print nothing.

mod activity;
mod audits;
mod cue;
mod diff;
mod ending;
mod errors;
mod excerpts;
mod html;
mod interruptions;
mod json;
mod lasting_states;
mod live_lines;
pub mod live_page;
mod node_lines;
mod one_plan;
mod overview;
mod plain;
mod plan;
mod printer;
mod quiet;
#[cfg(test)]
mod samples;
mod seen;
mod stack;
mod status;
mod summary;
mod surface;
mod table;
mod terminal;
mod text;
mod warnings;

use std::io;

use skep_event::Event;

pub use activity::Activity;
pub use audits::{explanation, list as explanations, page as audit_page};
pub use cue::Cue;
pub use errors::{Level, error, fault, finding};
pub use overview::Overview;
pub use printer::{Printer, Verbosity};
pub use status::{STATUS_VERSION, Status, status};
pub use surface::{Surface, Symbols, Tone};
pub use table::{Cell, Table};
pub use text::printable;

/// Shows the events of a run.
///
/// It shows everything that the events contain, including the plan and the summary.
pub trait Reporter {
    /// Shows an event.
    fn event(&mut self, event: &Event);

    /// Takes a hint about how to show the events. A reporter for programs needs none.
    fn cue(&mut self, _cue: Cue) {}

    /// Shows the state of the cluster.
    fn status(&mut self, status: &Status);

    /// Shows the result of an audit. `since` has the changes since an earlier audit.
    fn audit(&mut self, report: &skep_audit::Report, since: Option<&skep_audit::Changes>);

    /// Calls `ask`, which may write to the terminal and read from it. Live lines are not redrawn in the meantime.
    fn pause(&mut self, ask: &mut dyn FnMut()) {
        ask();
    }
}

/// Returns the reporter for the output that the user wants: JSON, quiet, live lines or plain lines.
pub fn reporter(printer: &Printer) -> Box<dyn Reporter + Send> {
    let (out, err) = (Box::new(io::stdout()), Box::new(io::stderr()));
    if printer.json() {
        return Box::new(json::Json::new(out));
    }
    let steps = match printer.verbosity() {
        Verbosity::Normal => !printer.live(),
        verbosity => verbosity == Verbosity::Verbose,
    };
    let plain = plain::Plain::new(printer, steps, plain::Streams { out, err });
    if printer.live() { Box::new(live_lines::Live::new(plain, *printer.stderr())) } else { Box::new(plain) }
}

/// Returns the reporter for a past run. Everything goes to standard output, because it is the result that the user
/// asked for.
pub fn retelling(printer: &Printer) -> Box<dyn Reporter + Send> {
    let (out, err) = (Box::new(io::stdout()), Box::new(io::stdout()));
    match printer.json() {
        true => Box::new(json::Json::new(out)),
        false => Box::new(plain::Plain::new(&printer.clone().still(), true, plain::Streams { out, err })),
    }
}
