//! Asks the user for passphrases, passwords and one-time codes. Meanwhile the time limit of the login is paused.

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use secrecy::SecretString;
use skep_agent::host::locked;
use tokio::time::{Instant, sleep_until};

/// A question that only the user can answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    /// What to show before the answer: printable text, including the space that separates it from the answer.
    pub prompt: String,
    /// Whether to show the answer while it is typed.
    pub echo: bool,
}

/// How to ask the user for a secret. The result is None if the user has no answer or wants to stop.
///
/// Many hosts may ask at once. A function that asks on a terminal must show the questions one after the other.
pub type AskSecret = Arc<dyn Fn(Question) -> BoxFuture<'static, Option<SecretString>> + Send + Sync>;

/// Asks the user during one login, if anybody can be asked.
#[derive(Clone, Copy)]
pub struct SecretPrompt<'a> {
    pub(crate) ask: Option<&'a AskSecret>,
    pub(crate) patience: &'a LoginTimer,
}

impl SecretPrompt<'_> {
    /// The answer. None if skep cannot ask, or if the user gives no answer.
    pub(crate) async fn ask(self, question: Question) -> Option<SecretString> {
        self.wait(self.ask?(question)).await
    }

    /// Locks the answers that all hosts share. If they are locked already, the user is probably typing one.
    pub(crate) async fn lock<T>(self, answers: &tokio::sync::Mutex<T>) -> tokio::sync::MutexGuard<'_, T> {
        match answers.try_lock() {
            Ok(answers) => answers,
            Err(_) => self.wait(answers.lock()).await,
        }
    }

    async fn wait<F: Future>(self, answer: F) -> F::Output {
        locked(&self.patience.0).waited = true;
        self.patience.pause(answer).await
    }
}

/// The time limit for the server's part of a login. The time in which the user is asked does not count.
pub(crate) struct LoginTimer(Mutex<TimeLeft>);

struct TimeLeft {
    deadline: Instant,
    paused: Option<Instant>,
    waited: bool,
}

impl LoginTimer {
    pub(crate) fn new(limit: Duration) -> Self {
        Self(Mutex::new(TimeLeft { deadline: Instant::now() + limit, paused: None, waited: false }))
    }

    /// Waits for `future`. Returns None if the time is up first.
    pub(crate) async fn limit<F: Future>(&self, future: F) -> Option<F::Output> {
        let mut future = pin!(future);
        loop {
            let deadline = self.deadline();
            tokio::select! {
                biased;
                output = &mut future => return Some(output),
                // The deadline may have moved in the meantime.
                () = sleep_until(deadline) => if self.deadline() <= Instant::now() { return None },
            }
        }
    }

    /// Waits for `future` while the time limit is paused.
    pub(crate) async fn pause<F: Future>(&self, future: F) -> F::Output {
        locked(&self.0).paused = Some(Instant::now());
        let output = future.await;
        let deadline = self.deadline();
        let mut left = locked(&self.0);
        (left.deadline, left.paused) = (deadline, None);
        output
    }

    /// Whether skep has waited for an answer that other hosts share, since the last call.
    pub(crate) fn take_waited(&self) -> bool {
        std::mem::take(&mut locked(&self.0).waited)
    }

    fn deadline(&self) -> Instant {
        let left = locked(&self.0);
        left.deadline + left.paused.map_or(Duration::ZERO, |since| since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    #[tokio::test]
    async fn the_time_in_which_the_user_is_asked_does_not_count() {
        let patience = LoginTimer::new(Duration::from_millis(50));
        let asked = patience.pause(sleep(Duration::from_millis(200)));
        assert_eq!(patience.limit(asked).await, Some(()));
        assert_eq!(patience.limit(std::future::pending::<()>()).await, None);
    }
}
