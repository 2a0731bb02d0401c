//! Turns Ctrl-C and SIGTERM into a stop.

use skep_event::{Event, Sink};
use skep_wait::stop::Stop;
use tokio::signal::unix::{SignalKind, signal};

use super::hidden_input;
use crate::run::exit;

/// The first signal asks to stop: skep finishes the current steps and starts no others. The second signal ends the
/// process at once; the agents still finish their current steps.
pub(crate) fn listen(stop: Stop, sink: Sink) {
    // Both streams stay open, so a second signal that follows quickly is not lost.
    let Ok(mut interrupt) = signal(SignalKind::interrupt()) else { return };
    let Ok(mut terminate) = signal(SignalKind::terminate()) else { return };
    let mut next_signal = async move || {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    tokio::spawn(async move {
        next_signal().await;
        stop.ask();
        // A question holds up the output.
        hidden_input::call_off();
        sink(Event::Stopping);
        next_signal().await;
        std::process::exit(exit::INTERRUPTED.into());
    });
}
