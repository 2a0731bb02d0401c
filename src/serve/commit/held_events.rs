//! Keeps the lines of one stack together, while several are deployed.

use std::sync::{Arc, Mutex};

use skep_agent::host::locked;
use skep_event::{Event, Sink};

use crate::run::Run;

/// Holds the events of a run back, until it is released or dropped.
pub(super) struct HeldEvents {
    /// None once it is released.
    events: Arc<Mutex<Option<Vec<Event>>>>,
    sink: Sink,
}

impl HeldEvents {
    pub(super) fn of(run: &mut Run<'_>) -> Self {
        let held = Self { events: Arc::new(Some(Vec::new()).into()), sink: Arc::clone(&run.sink) };
        let events = Arc::clone(&held.events);
        let sink = Arc::clone(&held.sink);
        run.sink = Arc::new(move |event| match locked(&events).as_mut() {
            // Nobody needs the steps of a wait that is over.
            Some(_) if matches!(event, Event::ServiceProgress { .. } | Event::ImageProgress { .. }) => {}
            Some(events) => events.push(event),
            None => sink(event),
        });
        held
    }

    pub(super) fn release(&self) {
        let events = locked(&self.events).take();
        events.into_iter().flatten().for_each(&*self.sink);
    }
}

impl Drop for HeldEvents {
    fn drop(&mut self) {
        self.release();
    }
}
