//! Warnings about the user's files, as a plan shows them: one line each, next to the question.

use skep_inventory::{Diagnostic, Diagnostics};
use skep_plan::cluster::Finding;
use skep_view::report::{self, Level};

use crate::run::options::Common;

/// Whether they wait for a plan that changes something. Otherwise they are printed at once, with their lines.
pub(crate) fn wait_for_plan(common: &Common) -> bool {
    common.dialogue.is_some() && common.verbose == 0
}

/// The diagnostic must know its file and line.
pub(crate) fn finding(Diagnostic { file, line, message, help, .. }: &Diagnostic) -> Finding {
    let here = std::env::current_dir().unwrap_or_default();
    let file = file.trim_prefix(here).display();
    let place = if *line == 0 { file.to_string() } else { format!("{file}:{line}") };
    Finding::of_subject(&place, message, help.as_deref().unwrap_or_default())
}

/// Prints them without the lines of their file, for output that is about something else.
pub(crate) fn print_briefly(common: &Common, warnings: &Diagnostics) {
    let printer = common.printer();
    for warning in warnings.iter() {
        printer.note(&report::finding(Level::Warning, &finding(warning), printer.stderr()));
    }
}
