//! Lets the user stop a run. All waits end then, unless a change has to finish first.
//!
//! A wait does not report the stop to its caller, which would take it for an expired limit. The [scope](Stop::scope) around it
//! ends as a whole.

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

use tokio::sync::watch;

/// After a stop, work has this long to end by itself, with a report of its own.
const GRACE: Duration = Duration::from_secs(1);

/// An answer that takes longer is waited for.
const SLOW: Duration = Duration::from_secs(1);

tokio::task_local! {
    static SCOPE: Scope;
}

/// Whether the user has asked to stop. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Stop(Arc<watch::Sender<bool>>);

/// The work was given up in a wait, because the user has asked to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopped;

#[derive(Clone, Default)]
struct Scope {
    stop: Stop,
    waits: Arc<AtomicUsize>,
    changes: Arc<AtomicUsize>,
}

impl Scope {
    fn only_waits(&self) -> bool {
        self.waits.load(Relaxed) > 0 && self.changes.load(Relaxed) == 0
    }
}

impl Stop {
    /// The stop of the scope that the caller runs in. Outside of one, a new stop.
    pub fn current() -> Self {
        SCOPE.try_with(|scope| scope.stop.clone()).unwrap_or_default()
    }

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

    /// Does `work`. After a stop, gives it up as soon as it waits and has no change that must finish.
    pub fn scope<F: Future>(&self, work: F) -> impl Future<Output = Result<F::Output, Stopped>> + use<F> {
        let scope = Scope { stop: self.clone(), ..Scope::default() };
        let mut work = Box::pin(SCOPE.scope(scope.clone(), work));
        let mut grace = Box::pin(self.clone().end_of_grace());
        let mut is_grace_over = false;
        poll_fn(move |context| {
            if let Poll::Ready(done) = work.as_mut().poll(context) {
                return Poll::Ready(Ok(done));
            }
            is_grace_over = is_grace_over || grace.as_mut().poll(context).is_ready();
            // The counts only change while the work is polled.
            if is_grace_over && scope.only_waits() { Poll::Ready(Err(Stopped)) } else { Poll::Pending }
        })
    }

    async fn end_of_grace(self) {
        self.asked().await;
        tokio::time::sleep(GRACE).await;
    }
}

/// Tells the scope what its work does, until this is dropped.
#[must_use]
pub struct Activity(Option<Arc<AtomicUsize>>);

impl Activity {
    fn begin(count: fn(&Scope) -> &Arc<AtomicUsize>) -> Self {
        let count = SCOPE.try_with(|scope| Arc::clone(count(scope))).ok();
        if let Some(count) = &count {
            count.fetch_add(1, Relaxed);
        }
        Self(count)
    }
}

impl Drop for Activity {
    fn drop(&mut self) {
        if let Some(count) = &self.0 {
            count.fetch_sub(1, Relaxed);
        }
    }
}

/// Marks a wait for another machine. The pauses of a [`Wait`](crate::Wait) have this mark already.
pub fn waiting() -> Activity {
    Activity::begin(|scope| &scope.waits)
}

/// Runs beside a request that only reads, and marks it as a wait once it takes long. Quick ones serve the report after a stop.
pub async fn slow_answer() -> Infallible {
    tokio::time::sleep(SLOW).await;
    let _waiting = waiting();
    pending().await
}

/// Marks a change that a stop must not cut short, although it has waits.
pub fn must_finish() -> Activity {
    Activity::begin(|scope| &scope.changes)
}

/// A new stop ends the pause at once, so that the caller can still end by itself.
pub(crate) async fn pause(length: Duration) {
    let _waiting = waiting();
    let stop = Stop::current();
    if stop.is_asked() {
        tokio::time::sleep(length).await;
    } else {
        let _ = tokio::time::timeout(length, stop.asked()).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::Wait;

    const HOUR: Duration = Duration::from_hours(1);

    async fn wait_for_ever() {
        let mut wait = Wait::new("nothing", HOUR).every(Duration::from_secs(30));
        while wait.goes_on().await {}
    }

    /// The user asks to stop after five seconds. Returns the result, and the seconds from then on. The clock is simulated.
    async fn stopped_during<T>(work: impl Future<Output = T>) -> (Result<T, Stopped>, u64) {
        let stop = Stop::default();
        let ask = async {
            sleep(Duration::from_secs(5)).await;
            stop.ask();
            Instant::now()
        };
        let (result, asked) = tokio::join!(stop.scope(work), ask);
        (result, asked.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_ends_although_its_caller_knows_nothing_of_stops() {
        assert_eq!(stopped_during(wait_for_ever()).await, (Err(Stopped), 1));
        let silent_server = async {
            let _waiting = waiting();
            sleep(HOUR).await;
        };
        assert_eq!(stopped_during(silent_server).await, (Err(Stopped), 1));
    }

    #[tokio::test(start_paused = true)]
    async fn quick_answers_are_not_waits() {
        let answers = async |time| {
            for _ in 0..20 {
                tokio::select! {
                    () = sleep(time) => {}
                    never = slow_answer() => match never {},
                }
            }
        };
        assert_eq!(stopped_during(answers(SLOW / 2)).await, (Ok(()), 5));
        assert_eq!(stopped_during(answers(HOUR)).await, (Err(Stopped), 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_may_end_by_itself() {
        let work = async {
            let mut wait = Wait::new("nothing", HOUR).every(HOUR);
            while !Stop::current().is_asked() && wait.goes_on().await {}
            "its own report"
        };
        assert_eq!(stopped_during(work).await, (Ok("its own report"), 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_finishes_with_its_waits_and_beside_those_of_others() {
        let change = async || {
            let _change = must_finish();
            let _waiting = waiting();
            sleep(Duration::from_secs(65)).await;
        };
        assert_eq!(stopped_during(change()).await, (Ok(()), 60));
        assert_eq!(
            stopped_during(async { tokio::join!(change(), wait_for_ever()) }).await,
            (Err(Stopped), 60)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_does_not_wait_is_not_cut_short() {
        assert_eq!(stopped_during(sleep(Duration::from_secs(15))).await, (Ok(()), 10));
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_innermost_scope_ends() {
        let outer = async { Stop::current().scope(wait_for_ever()).await };
        assert_eq!(stopped_during(outer).await, (Ok(Err(Stopped)), 1));
    }
}
