//! The reporter of a run. Everything that sends events or asks the user shares it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, TryLockError};
use std::time::Duration;

use skep_agent::host::locked;
use skep_event::Event;
use skep_view::report::{Cue, Reporter, Status};
use tokio::task::JoinSet;

/// The reporter of a run. While skep asks the user something, the reporter shows nothing and keeps the events. Senders
/// do not wait for it, because connections to other hosts would run into their timeouts.
#[derive(Clone)]
pub(crate) struct SharedReporter(Arc<Inner>);

struct Inner {
    reporter: Mutex<Box<dyn Reporter + Send>>,
    waiting: Mutex<VecDeque<Event>>,
}

impl SharedReporter {
    pub(crate) fn new(reporter: Box<dyn Reporter + Send>) -> Self {
        Self(Arc::new(Inner { reporter: Mutex::new(reporter), waiting: Mutex::default() }))
    }

    /// Shows an event, at once or after the current question to the user.
    pub(crate) fn event(&self, event: Event) {
        locked(&self.0.waiting).push_back(event);
        self.catch_up();
    }

    /// Gives the reporter a hint about the events.
    pub(crate) fn cue(&self, cue: Cue) {
        let mut reporter = locked(&self.0.reporter);
        while let Some(event) = self.next() {
            reporter.event(&event);
        }
        reporter.cue(cue);
        drop(reporter);
        self.catch_up();
    }

    /// Sends a tick each second, until the result is dropped. During a question, no time passes.
    pub(crate) fn count_seconds(&self) -> JoinSet<()> {
        let shared = self.clone();
        let mut clock = JoinSet::new();
        clock.spawn(async move {
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                if let Ok(mut reporter) = shared.0.reporter.try_lock() {
                    reporter.cue(Cue::Tick);
                }
                shared.catch_up();
            }
        });
        clock
    }

    /// Shows `status`, the result of the run.
    pub(crate) fn status(&self, status: &Status) {
        locked(&self.0.reporter).status(status);
    }

    /// Shows what an audit found, the result of the run.
    pub(crate) fn audit(&self, report: &skep_audit::Report, since: Option<&skep_audit::Changes>) {
        locked(&self.0.reporter).audit(report, since);
    }

    /// Calls `ask` while the reporter shows nothing. `ask` may write to the terminal and read from it. Only one
    /// question is asked at a time.
    pub(crate) fn pause<T>(&self, ask: impl FnOnce() -> T) -> Option<T> {
        let (mut ask, mut answer) = (Some(ask), None);
        locked(&self.0.reporter).pause(&mut || answer = ask.take().map(|ask| ask()));
        self.catch_up();
        answer
    }

    /// Shows the waiting events, unless another task is already doing that.
    fn catch_up(&self) {
        // Checks again after the lock is released, because senders in between found it taken.
        while !locked(&self.0.waiting).is_empty() {
            let mut reporter = match self.0.reporter.try_lock() {
                Ok(reporter) => reporter,
                Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
                Err(TryLockError::WouldBlock) => return,
            };
            while let Some(event) = self.next() {
                reporter.event(&event);
            }
        }
    }

    fn next(&self) -> Option<Event> {
        locked(&self.0.waiting).pop_front()
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::NodeName;

    use super::*;

    /// Records the nodes of the events that it gets.
    struct Notes(Arc<Mutex<Vec<String>>>);

    impl Reporter for Notes {
        fn event(&mut self, event: &Event) {
            if let Event::Connecting { node } = event {
                self.0.lock().unwrap().push(node.0.clone());
            }
        }

        fn status(&mut self, _: &Status) {}

        fn audit(&mut self, _: &skep_audit::Report, _: Option<&skep_audit::Changes>) {}
    }

    #[test]
    fn who_sends_an_event_during_a_question_does_not_wait_and_the_event_is_shown_after_it() {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let shared = SharedReporter::new(Box::new(Notes(Arc::clone(&seen))));
        let send = |name: &str| shared.event(Event::Connecting { node: NodeName::from(name) });
        send("before");
        let during = shared.pause(|| {
            send("meanwhile");
            send("too");
            seen.lock().unwrap().clone()
        });
        assert_eq!(during.unwrap(), ["before"]);
        send("after");
        assert_eq!(*seen.lock().unwrap(), ["before", "meanwhile", "too", "after"]);
    }
}
