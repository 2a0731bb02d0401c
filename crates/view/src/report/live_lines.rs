//! Live lines on a terminal: one per node, redrawn in place. Permanent output appears above them.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};
use skep_agent::host::locked;
use skep_event::Event;

use super::node_lines::{Board, FRAME};
use super::plain::Plain;
use super::surface::Surface;
use super::terminal::Screen;
use super::{Cue, Reporter, Status};

/// Draws the board, and prints the lines of [`Plain`] above it.
pub(super) struct Live {
    above: Plain,
    canvas: Canvas,
    bar: Option<ProgressBar>,
}

/// The data for the thread that draws.
#[derive(Clone)]
struct Canvas {
    board: Arc<Mutex<Board>>,
    begun: Instant,
    surface: Surface,
}

impl Canvas {
    /// The whole board, for the current size of the terminal.
    fn draw(&self) -> String {
        let (rows, columns) = console::Term::stderr().size();
        locked(&self.board).lines(self.begun.elapsed(), rows.into(), columns.into(), &self.surface).join("\n")
    }
}

impl Live {
    pub(super) fn new(above: Plain, surface: Surface) -> Self {
        let canvas = Canvas { board: Arc::default(), begun: Instant::now(), surface };
        Self { above, canvas, bar: None }
    }

    /// Starts drawing. The whole board is a single progress bar for indicatif, which redraws it at once. So nothing
    /// flickers.
    fn show(&mut self) {
        if self.bar.is_some() {
            return;
        }
        let canvas = self.canvas.clone();
        let style = ProgressStyle::with_template("{board}")
            .expect("the template is a constant with one key")
            .with_key("board", move |_: &ProgressState, out: &mut dyn fmt::Write| {
                let _ = out.write_str(&canvas.draw());
            });
        let bar =
            ProgressBar::with_draw_target(None, ProgressDrawTarget::term_like(Box::new(Screen::stderr())))
                .with_style(style);
        bar.enable_steady_tick(FRAME);
        self.bar = Some(bar);
    }

    /// Stops drawing and erases the live lines.
    fn hide(&mut self) {
        if let Some(bar) = self.bar.take() {
            bar.finish_and_clear();
        }
    }
}

impl Reporter for Live {
    fn event(&mut self, event: &Event) {
        locked(&self.canvas.board).apply(event, self.canvas.begun.elapsed());
        match event {
            Event::StackPlanned { plan } if plan.is_empty() && locked(&self.canvas.board).has_lines() => {}
            // The user reads the output that follows, and may have to answer a question. So nothing may move.
            Event::Planned { .. }
            | Event::StackPlanned { .. }
            | Event::Verified { .. }
            | Event::Finished { .. } => self.hide(),
            Event::Started { .. }
            | Event::PhaseStarted { .. }
            | Event::ServiceStarted { .. }
            | Event::ServiceProgress { .. }
            | Event::ImageStarted { .. } => self.show(),
            _ => {}
        }
        let lines = self.above.tell(event);
        if !lines.is_empty() {
            let Self { above, bar, .. } = self;
            match bar {
                Some(bar) => bar.suspend(|| above.write(&lines)),
                None => above.write(&lines),
            }
        }
    }

    fn cue(&mut self, cue: Cue) {
        if matches!(cue, Cue::Present | Cue::Stopped) {
            self.hide();
        }
        self.above.cue(cue);
    }

    fn status(&mut self, status: &Status) {
        self.hide();
        self.above.status(status);
    }

    fn audit(&mut self, report: &skep_audit::Report, since: Option<&skep_audit::Changes>) {
        self.hide();
        self.above.audit(report, since);
    }

    fn pause(&mut self, ask: &mut dyn FnMut()) {
        match &self.bar {
            Some(bar) => bar.suspend(ask),
            None => ask(),
        }
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        self.hide();
    }
}
