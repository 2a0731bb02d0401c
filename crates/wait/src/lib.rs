//! The one way in which skep waits: for a named condition, with a limit and a line of progress. The user can
//! [stop] each wait.
//!
//! ```text
//! let mut wait = Wait::new(format!("{node} to vote"), LIMIT);
//! while !votes(node).await? {
//!     if !wait.goes_on().await {
//!         return Err(does_not_vote(node));
//!     }
//! }
//! ```

#[cfg(feature = "controller")]
pub mod progress;
#[cfg(feature = "controller")]
pub mod stop;

use std::fmt;
use std::time::{Duration, Instant};

/// A shorter wait needs no line in a log.
const LONG: Duration = Duration::from_secs(10);

/// A wait for a condition that the caller checks.
#[derive(Debug)]
pub struct Wait {
    condition: String,
    begun: Instant,
    limit: Duration,
    shortest_pause: Duration,
    longest_pause: Duration,
    is_shown: bool,
}

impl Wait {
    /// `condition` follows the words "waiting for".
    pub fn new(condition: impl Into<String>, limit: Duration) -> Self {
        Self {
            condition: condition.into(),
            begun: Instant::now(),
            limit,
            shortest_pause: Duration::from_millis(200),
            longest_pause: Duration::from_secs(1),
            is_shown: false,
        }
    }

    /// Sets the pauses between two checks. They grow with the wait, because most waits end soon or take long.
    #[must_use]
    pub fn pausing(self, shortest_pause: Duration, longest_pause: Duration) -> Self {
        Self { shortest_pause, longest_pause, ..self }
    }

    /// The same with one length for all pauses.
    #[must_use]
    pub fn every(self, pause: Duration) -> Self {
        self.pausing(pause, pause)
    }

    /// Leaves the line of progress to the caller, which knows more. That line names the limit too, if there is a fixed one.
    #[must_use]
    pub fn shown_by_caller(self) -> Self {
        Self { is_shown: true, ..self }
    }

    /// Changes what is waited for. The limit stays.
    pub fn set_condition(&mut self, condition: impl Into<String>) {
        self.condition = condition.into();
    }

    /// Changes the limit. It still counts from the beginning.
    pub fn set_limit(&mut self, limit: Duration) {
        self.limit = limit;
    }

    /// Lets the wait last this long from now on.
    pub fn extend(&mut self, time: Duration) {
        self.limit = self.elapsed() + time;
    }

    /// The time since it has begun.
    pub fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    /// The time until its limit.
    pub fn left(&self) -> Duration {
        self.limit.saturating_sub(self.elapsed())
    }

    /// Pauses before the next check. Returns false at once if the limit has passed.
    #[cfg(feature = "controller")]
    #[must_use]
    pub async fn goes_on(&mut self) -> bool {
        let Some(pause) = self.next_pause() else { return false };
        if let Some(line) = self.line() {
            progress::show(line);
        }
        stop::pause(pause).await;
        true
    }

    /// The same for the agent, whose callers pass [`Self::line`] on.
    #[must_use]
    pub fn goes_on_blocking(&self) -> bool {
        self.next_pause().map(std::thread::sleep).is_some()
    }

    /// The line of progress, once, when the wait has become long.
    pub fn line(&mut self) -> Option<String> {
        if self.is_shown || self.elapsed() < LONG {
            return None;
        }
        self.is_shown = true;
        Some(self.to_string())
    }

    fn next_pause(&self) -> Option<Duration> {
        let left = self.left();
        let pause = (self.elapsed() / 16).clamp(self.shortest_pause, self.longest_pause);
        (!left.is_zero()).then(|| pause.min(left))
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "waiting up to {} s for {}", self.limit.as_secs(), self.condition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(seconds: u64) -> Wait {
        let begun = Instant::now() - Duration::from_secs(seconds);
        Wait { begun, ..Wait::new("n2 to vote", Duration::from_secs(30)) }
    }

    #[test]
    fn a_wait_ends_at_its_limit_unless_it_is_extended() {
        assert_eq!(after(17).next_pause(), Some(Duration::from_secs(1)));
        let mut over = after(31);
        assert!(!over.goes_on_blocking());
        over.extend(Duration::from_secs(30));
        assert!(over.next_pause().is_some());
    }

    #[test]
    fn a_long_wait_names_its_condition_once() {
        let mut long = after(11);
        assert_eq!(long.line().as_deref(), Some("waiting up to 30 s for n2 to vote"));
        assert_eq!([long.line(), after(0).line(), after(11).shown_by_caller().line()], [None, None, None]);
    }
}
