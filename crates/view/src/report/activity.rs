//! One line for the many lines that another program prints.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use super::printer::Printer;
use super::text::clean;

/// A log gets one line of the program in this many seconds.
const LOG_INTERVAL: u64 = 15;

/// Long work of another program. A terminal shows its latest line, a log one now and then, and `--verbose` all lines.
pub struct Activity<'a> {
    printer: &'a Printer,
    line: ProgressBar,
    /// When the log got its last line, in seconds since the start.
    logged: AtomicU64,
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
        Self { printer, line: line.with_finish(ProgressFinish::AndClear), logged: 0.into() }
    }

    /// Shows a line of the program.
    pub fn show(&self, text: &str) {
        let seconds = self.line.elapsed().as_secs();
        if self.printer.stderr().verbose {
            self.printer.note(&clean(text));
        } else if self.printer.live() {
            self.line.set_message(clean(text));
        } else if seconds >= self.logged.load(Ordering::Relaxed) + LOG_INTERVAL && !text.trim().is_empty() {
            self.logged.store(seconds, Ordering::Relaxed);
            self.printer.note(&format!("  {seconds:>3} s  {}", clean(text.trim())));
        }
    }
}
