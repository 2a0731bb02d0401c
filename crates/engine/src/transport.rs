//! HTTP over one relay that is kept open for many requests.
//!
//! A relay needs an SSH channel and a process on the host. It costs about ten times as much as a request. So skep opens
//! it once, and again only if it breaks.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bollard::BollardRequest;
use bollard::errors::Error as ApiError;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{HOST, HeaderValue};
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;

/// The address of the engine for bollard. Only the path of each URI reaches the engine.
pub(super) const BASE: &str = "http://docker";

/// Names the type of a request's body, which bollard does not export.
trait HasBody {
    type Body;
}

impl<B> HasBody for Request<B> {
    type Body = B;
}

type Body = <BollardRequest as HasBody>::Body;

/// A connection to an engine.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for S {}

type Dial = Arc<dyn Fn() -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

/// A relay to an engine. It is opened when it is first needed, and again if it breaks.
pub(super) struct Relay {
    dial: Dial,
    open: Mutex<Option<SendRequest<Body>>>,
    /// A second one, for requests that are [sent together](super::pipeline).
    pub(super) pipeline: Mutex<Option<Box<dyn Stream>>>,
    pub(super) pipelines_snapshots: AtomicBool,
}

impl std::fmt::Debug for Relay {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Relay").finish_non_exhaustive()
    }
}

impl Relay {
    pub(super) fn new(dial: Dial) -> Self {
        Self { dial, open: Mutex::default(), pipeline: Mutex::default(), pipelines_snapshots: false.into() }
    }

    /// Another relay to the same engine.
    pub(super) fn another(&self) -> Self {
        Self::new(Arc::clone(&self.dial))
    }

    /// Sends one request; others wait for their turn.
    pub(super) async fn request(
        self: Arc<Self>,
        request: BollardRequest,
    ) -> Result<Response<Incoming>, ApiError> {
        let mut request = to_engine(request)?;
        let mut open = self.open.lock().await;
        // The relay is taken out while it is in use. If a request is cancelled, its relay is dropped too.
        if let Some(mut relay) = open.take()
            && relay.ready().await.is_ok()
        {
            match relay.try_send_request(request).await {
                Ok(response) => {
                    *open = Some(relay);
                    return Ok(response);
                }
                // Only a request that was never sent is sent again, because an engine must not get one change twice.
                Err(mut failure) => match failure.take_message() {
                    Some(unsent) => request = unsent,
                    None => return Err(failure.into_error().into()),
                },
            }
        }
        let mut relay = self.dial().await?;
        let response = relay.send_request(request).await?;
        *open = Some(relay);
        Ok(response)
    }

    /// A new connection without a client for HTTP.
    pub(super) async fn stream(&self) -> io::Result<Box<dyn Stream>> {
        (self.dial)().await
    }

    async fn dial(&self) -> Result<SendRequest<Body>, ApiError> {
        let stream = self.stream().await?;
        let (relay, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // This task ends when the relay is dropped or breaks. The request that fails gets the error.
        tokio::spawn(connection.with_upgrades());
        Ok(relay)
    }
}

/// Gives a request the form that the engine needs: a `Host` header, and a path instead of a whole URI.
fn to_engine(mut request: BollardRequest) -> Result<BollardRequest, ApiError> {
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
    *request.uri_mut() = without_version(path).parse::<Uri>()?;
    request.headers_mut().insert(HOST, HeaderValue::from_static("docker"));
    Ok(request)
}

/// Without a version in the path, an engine answers in its own, as it does for skep's other requests. One that is newer
/// than bollard might refuse bollard's version.
fn without_version(path: &str) -> &str {
    path.strip_prefix("/v1.").map_or(path, |rest| rest.trim_start_matches(|it: char| it.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_version_is_taken_from_a_path() {
        assert_eq!(without_version("/v1.57/nodes/1?force=true"), "/nodes/1?force=true");
        assert_eq!(without_version("/volumes/v1.2"), "/volumes/v1.2");
    }
}
