//! One line for the many lines that another program prints.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use super::printer::Printer;
use super::text::clean;

/// Long work of another program. A terminal shows its latest line, a log only the title, and `--verbose` all lines.
pub struct Activity<'a> {
    printer: &'a Printer,
    line: ProgressBar,
}

impl<'a> Activity<'a> {
    /// Prints the title.
    pub fn begin(printer: &'a Printer, title: &str) -> Self {
        printer.note(title);
        let is_live = printer.live() && !printer.stderr().verbose;
        let line = if is_live { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        line.set_style(
            ProgressStyle::with_template("  {elapsed:>3} {wide_msg}").expect("the template is valid"),
        );
        line.enable_steady_tick(Duration::from_secs(1));
        Self { printer, line: line.with_finish(ProgressFinish::AndClear) }
    }

    /// Shows a line of the program.
    pub fn show(&self, text: &str) {
        match self.printer.stderr().verbose {
            true => self.printer.note(&clean(text)),
            false => self.line.set_message(clean(text)),
        }
    }
}
