//! The right to plan and to send a stack. One stack has it at a time, so each plan sees the services, tasks and pins of all before it.

use std::sync::{Arc, Mutex};

use skep_agent::host::locked;
use skep_event::{Event, Sink};
use tokio::sync::OwnedMutexGuard;

/// Gives the turns in the order in which they are asked for.
pub(super) type Queue = Arc<tokio::sync::Mutex<()>>;

/// The turn of one stack.
pub(crate) struct Turn {
    queue: Queue,
    held: Arc<Mutex<Option<OwnedMutexGuard<()>>>>,
}

impl Turn {
    pub(super) fn new(queue: &Queue) -> Self {
        Self { queue: Arc::clone(queue), held: Arc::default() }
    }

    /// Waits for it, unless the stack has it already.
    pub(super) async fn take(&self) {
        if locked(&self.held).is_none() {
            let guard = Arc::clone(&self.queue).lock_owned().await;
            *locked(&self.held) = Some(guard);
        }
    }

    /// Lets the next stack begin.
    pub(super) fn pass(&self) {
        locked(&self.held).take();
    }

    /// A sink that passes it on when the stack reports that it waits for tasks.
    pub(super) fn ending_at_first_wait(&self, sink: &Sink) -> Sink {
        let held = Arc::clone(&self.held);
        let sink = Arc::clone(sink);
        Arc::new(move |event| {
            if matches!(event, Event::ServiceProgress { .. }) {
                locked(&held).take();
            }
            sink(event);
        })
    }
}
