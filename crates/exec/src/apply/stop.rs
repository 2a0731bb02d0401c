//! Lets the user stop a run.

use std::pin::pin;
use std::sync::Arc;

use futures_util::future::select;
use skep_event::{Event, Sink};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// Whether the user asked to stop. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Stop(Arc<watch::Sender<bool>>);

impl Stop {
    /// Whether no further step should begin.
    pub fn is_asked(&self) -> bool {
        *self.0.borrow()
    }

    /// Asks to stop.
    pub fn ask(&self) {
        self.0.send_replace(true);
    }

    /// Waits until the user asks to stop.
    pub async fn asked(&self) {
        // The sender lives as long as this does, so the wait cannot fail.
        let _ = self.0.subscribe().wait_for(|asked| *asked).await;
    }

    /// Listens for Ctrl-C and SIGTERM. The first signal asks to stop: skep finishes the current steps and starts no
    /// others. The second signal ends the process at once with `code`; the agents still finish their current steps.
    pub fn on_signals(&self, sink: Sink, code: i32) {
        let stop = self.clone();
        // Both streams stay open, so a second signal that follows quickly is not lost.
        let Ok(mut interrupt) = signal(SignalKind::interrupt()) else { return };
        let Ok(mut terminate) = signal(SignalKind::terminate()) else { return };
        tokio::spawn(async move {
            loop {
                select(pin!(interrupt.recv()), pin!(terminate.recv())).await;
                if stop.is_asked() {
                    std::process::exit(code);
                }
                stop.ask();
                sink(Event::Stopping);
            }
        });
    }
}
