//! HTTP over one relay that is kept open for many requests.
//!
//! A relay needs an SSH channel and a process on the host. It costs about ten times as much as a request. So skep opens
//! it once, and again only if it breaks.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use futures_util::future::BoxFuture;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;

type Body = Full<Bytes>;

pub(super) type EngineRequest = Request<Body>;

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

impl Relay {
    pub(super) fn new(dial: Dial) -> Self {
        Self { dial, open: Mutex::default(), pipeline: Mutex::default(), pipelines_snapshots: false.into() }
    }

    /// Another relay to the same engine.
    pub(super) fn another(&self) -> Self {
        Self::new(Arc::clone(&self.dial))
    }

    /// Sends one request; others wait for their turn.
    pub(super) async fn request(&self, mut request: EngineRequest) -> io::Result<Response<Incoming>> {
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
                    None => return Err(io::Error::other(failure.into_error())),
                },
            }
        }
        let mut relay = self.dial().await?;
        let response = relay.send_request(request).await.map_err(io::Error::other)?;
        *open = Some(relay);
        Ok(response)
    }

    /// A new connection without a client for HTTP.
    pub(super) async fn stream(&self) -> io::Result<Box<dyn Stream>> {
        (self.dial)().await
    }

    async fn dial(&self) -> io::Result<SendRequest<Body>> {
        let stream = self.stream().await?;
        let (relay, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        // This task ends when the relay is dropped or breaks. The request that fails gets the error.
        tokio::spawn(connection.with_upgrades());
        Ok(relay)
    }
}
