//! Sessions on jump hosts: one on each, shared by all hosts behind it.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use skep_agent::host::locked;
use tokio::time::Instant;

use super::connect::connect;
use super::error::ConnectError;
use super::session::Session;
use super::target::{Options, Target};

/// How long a failure is reused for other hosts behind the same jump host. They need not each wait for a jump host that
/// is off. Shorter than the pause before a host is tried again.
const FAILURE_HOLDS: Duration = Duration::from_millis(400);
/// The same for a refused login. Another try would fail too, and servers may block clients that fail often.
const REFUSAL_HOLDS: Duration = Duration::from_secs(60);

/// The result of connecting to a jump host, and when it came.
type Dialled = (Result<Arc<Session>, Arc<ConnectError>>, Instant);

/// A connection to a jump host that is being made or has been made.
type Dial = Shared<BoxFuture<'static, Dialled>>;

/// The sessions on jump hosts. Each stays open as long as this value or a connection through it exists.
#[derive(Default)]
pub struct Jumps(Mutex<Vec<(Arc<Target>, Dial)>>);

impl Jumps {
    /// The session on the jump host `hop`. Opens it if it is not open.
    pub(super) async fn session(
        &self,
        hop: &Arc<Target>,
        options: &Options,
    ) -> Result<Arc<Session>, Arc<ConnectError>> {
        self.dial(hop, options).await.0
    }

    fn dial(&self, hop: &Arc<Target>, options: &Options) -> Dial {
        let mut dials = locked(&self.0);
        if let Some((_, dial)) = dials.iter().find(|(known, dial)| known.same_login(hop) && is_good(dial)) {
            return dial.clone();
        }
        dials.retain(|(known, _)| !known.same_login(hop));
        let dial = open(Arc::clone(hop), options.clone()).shared();
        dials.push((Arc::clone(hop), dial.clone()));
        dial
    }
}

/// Whether the result of a connection can be reused. True until the result is known.
fn is_good(dial: &Dial) -> bool {
    match dial.peek() {
        None => true,
        Some((Ok(session), _)) => !session.is_closed(),
        Some((Err(error), at)) if error.is_transient() => at.elapsed() < FAILURE_HOLDS,
        Some((Err(_), at)) => at.elapsed() < REFUSAL_HOLDS,
    }
}

/// Tries only once: each host behind the jump host has its own time for retries.
fn open(hop: Arc<Target>, options: Options) -> BoxFuture<'static, Dialled> {
    let options = Options { retry_for: Duration::ZERO, on_retry: None, ..options };
    async move {
        let opened = connect(&hop, &options).await;
        (opened.map(Arc::new).map_err(Arc::new), Instant::now())
    }
    .boxed()
}
