//! Keeps connections for further requests. An installation needs a hundred files of one server.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use hyper::body::Incoming;
use hyper::http::request::Builder;
use hyper::{Response, Uri};

use super::http::{self, Connection, Failure};
use super::{Cause, FetchError, origin};
use crate::host::locked;

/// How long after its last request a connection is used again. Routers forget idle connections without a word.
const IDLE: Duration = Duration::from_secs(15);

/// How long a server that took no connection is not tried again. Otherwise each file would wait for it.
const PAUSE: Duration = Duration::from_secs(5);

/// Each with its server, and the time of its last request. A connection is busy until its answer is read.
static OPEN: Mutex<Vec<(String, Instant, Connection)>> = Mutex::new(Vec::new());

/// The servers that were silent, and when.
static SILENT: Mutex<Vec<(String, Instant)>> = Mutex::new(Vec::new());

/// Sends a request that may be repeated. `limit` is for the head of the answer.
pub(super) async fn send(
    limit: Duration,
    url: &Uri,
    request: impl Fn() -> Builder,
) -> Result<Response<Incoming>, FetchError> {
    let server = origin(url);
    let exchange = async |mut connection: Connection| {
        let answer =
            connection.send_request(http::addressed(url, request()).body(Default::default())?).await?;
        locked(&OPEN).push((server.clone(), Instant::now(), connection));
        Ok::<_, Failure>(answer)
    };
    if let Some(connection) = take(&server)
        && let Ok(answer) = http::within(limit, url, exchange(connection)).await
    {
        return Ok(answer);
    }
    locked(&SILENT).retain(|(_, when)| when.elapsed() < PAUSE);
    if locked(&SILENT).iter().any(|(silent, _)| *silent == server) {
        return Err(Cause::NoAnswer.because(format!("{} does not answer", url.host().unwrap_or_default())));
    }
    let begun = Instant::now();
    let connection = http::within(limit, url, http::connect(url)).await.inspect_err(|_| {
        locked(&SILENT).extend((begun.elapsed() >= limit).then(|| (server.clone(), Instant::now())));
    })?;
    http::within(limit, url, exchange(connection)).await
}

fn take(server: &str) -> Option<Connection> {
    let mut open = locked(&OPEN);
    open.retain(|(_, used, connection)| used.elapsed() < IDLE && !connection.is_closed());
    let place = open.iter().position(|(own, _, connection)| own == server && connection.is_ready())?;
    Some(open.swap_remove(place).2)
}
