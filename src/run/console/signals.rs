//! Turns Ctrl-C and SIGTERM into a stop.

use std::sync::atomic::{AtomicBool, Ordering};

use skep_event::{Event, Sink};
use skep_wait::stop::Stop;
use tokio::runtime::Handle;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::hidden_input;
use crate::run::exit;

static HAS_RUN: AtomicBool = AtomicBool::new(false);

/// Both streams stay open, so a second signal that follows quickly is not lost.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    fn open() -> Option<Self> {
        Handle::try_current().ok()?;
        let interrupt = signal(SignalKind::interrupt()).ok()?;
        let terminate = signal(SignalKind::terminate()).ok()?;
        Some(Self { interrupt, terminate })
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// The first signal asks to stop: skep finishes the current steps and starts no others. The second signal ends the
/// process at once; the agents still finish their current steps.
pub(crate) fn listen(stop: Stop, sink: Sink) {
    let Some(mut signals) = Signals::open() else { return };
    HAS_RUN.store(true, Ordering::Relaxed);
    tokio::spawn(async move {
        signals.next().await;
        stop.ask();
        // A question holds up the output.
        hidden_input::call_off();
        sink(Event::Stopping);
        signals.next().await;
        std::process::exit(exit::INTERRUPTED.into());
    });
}

/// Before the first run, a signal ends the process at once. An open question must not leave the terminal without echo then.
pub(super) fn guard_terminal() {
    if HAS_RUN.load(Ordering::Relaxed) {
        return;
    }
    let Some(mut signals) = Signals::open() else { return };
    tokio::spawn(async move {
        signals.next().await;
        if !HAS_RUN.load(Ordering::Relaxed) {
            hidden_input::call_off();
            std::process::exit(exit::INTERRUPTED.into());
        }
    });
}
