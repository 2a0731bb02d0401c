//! How long skep waits for engines.

use std::future::Future;
use std::time::Duration;

use skep_plan::cluster::waits;
use skep_wait::Wait;
use tokio::time::{Instant, timeout};

use super::Error;
use super::error::redact;

/// How long skep waits for engines.
#[derive(Debug, Clone, Copy)]
pub struct TimeLimits {
    /// For the answer to one request. The engine itself gives up on a join after 20 s.
    pub request: Duration,
    /// For a join that goes on in the background.
    pub join: Duration,
    /// For an engine to start with a request whose connection was lost.
    pub begin: Duration,
    /// For the managers to agree on a change: a new leader, a role taken up.
    pub settle: Duration,
    /// For the tasks of a node to end; Docker gives each 10 s unless its service says otherwise.
    pub drain: Duration,
    /// The longest pause between two looks. Most waits are short, so the first pause is a tenth of this.
    pub pause: Duration,
}

impl Default for TimeLimits {
    fn default() -> Self {
        Self {
            request: Duration::from_secs(60),
            join: Duration::from_secs(120),
            begin: Duration::from_secs(3),
            settle: waits::NOTICE,
            drain: Duration::from_secs(300),
            pause: Duration::from_millis(250),
        }
    }
}

impl TimeLimits {
    /// Waits for the answer to one request, its body included.
    pub(super) async fn request<T, E: std::error::Error>(
        &self,
        doing: &'static str,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Error> {
        let begun = Instant::now();
        let answer = match timeout(self.request, request).await {
            Ok(answer) => answer.map_err(|error| Error::relay(doing, &error)),
            Err(_) => Err(Error::Timeout { doing, after: self.request }),
        };
        let ms = begun.elapsed().as_millis();
        match &answer {
            Ok(_) => tracing::debug!(ms, "engine: {doing}"),
            Err(error) => tracing::debug!(ms, "engine: {doing}: {}", redact(&error.to_string())),
        }
        answer
    }

    /// Calls `look` until it returns a value. Tries again if the relay breaks, because it may come back.
    pub(super) async fn poll<T>(
        &self,
        doing: &'static str,
        limit: Duration,
        look: impl AsyncFn() -> Result<Option<T>, Error>,
    ) -> Result<T, Error> {
        self.look(doing, limit, look, Error::is_relay).await
    }

    /// Waits for the managers to agree on something. Also tries again while they do not agree yet.
    pub(super) async fn settled<T>(
        &self,
        doing: &'static str,
        look: impl AsyncFn() -> Result<Option<T>, Error>,
    ) -> Result<T, Error> {
        self.look(doing, self.settle, look, Error::may_pass).await
    }

    /// The same, with the time that tasks need to end or to start.
    pub(super) async fn drained(
        &self,
        doing: &'static str,
        look: impl AsyncFn() -> Result<Option<()>, Error>,
    ) -> Result<(), Error> {
        self.look(doing, self.drain, look, Error::may_pass).await
    }

    async fn look<T>(
        &self,
        doing: &'static str,
        limit: Duration,
        look: impl AsyncFn() -> Result<Option<T>, Error>,
        passes: impl Fn(&Error) -> bool,
    ) -> Result<T, Error> {
        let mut wait =
            Wait::new(format!("the engine to {doing}"), limit).pausing(self.pause / 10, self.pause);
        loop {
            let last = match look().await {
                Ok(Some(seen)) => return Ok(seen),
                Ok(None) => Error::Timeout { doing, after: limit },
                Err(error) if passes(&error) => error,
                Err(error) => return Err(error),
            };
            if !wait.goes_on().await {
                return Err(last);
            }
        }
    }
}
