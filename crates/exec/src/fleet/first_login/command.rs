//! Runs the commands of a first login with a time limit. On a worn SD card a command may hang for ever, and skep with it.

use std::time::Duration;

use skep_ssh::{ExecError, Output, Session};
use tokio::time::timeout;

/// How long a command may take.
pub(super) const LIMIT: Duration = Duration::from_secs(120);

/// Runs a command to its end. `what` names it in messages.
pub(super) async fn run(session: &Session, what: &str, command: &str) -> Result<Output, ExecError> {
    within(LIMIT, what, session.run(command, b"")).await
}

/// Whether the host no longer runs commands over this connection, for example because it shuts down.
pub(super) async fn is_lost(session: &Session) -> bool {
    let output = run(session, "`true`", "true").await;
    !output.is_ok_and(|output| output.status.code.is_some())
}

/// The result of `work`, which is given up after `limit`.
pub(super) async fn within<T, E: From<ExecError>>(
    limit: Duration,
    what: &str,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let unended = || ExecError::Unended(what.to_owned(), limit);
    timeout(limit, work).await.unwrap_or_else(|_| Err(unended().into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_that_hangs_is_named() {
        let limit = Duration::from_millis(1);
        let hung = within::<(), ExecError>(limit, "`passwd`", std::future::pending()).await;
        let words = hung.unwrap_err().to_string();
        assert!(words.starts_with("`passwd` has not ended within 0 s; "), "{words}");
        let done = within::<_, ExecError>(LIMIT, "`passwd`", async { Ok(7) }).await;
        assert_eq!(done.unwrap(), 7);
    }
}
