//! The HTTP server for webhooks, with limits for everything that a sender can use up.

use std::convert::Infallible;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body, Bytes, Incoming};
use hyper::http::request::Parts;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use skep_agent::host::locked;
use skep_view::notify::signature::{Proof, Secrets};
use skep_view::web::accept;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::journal::{Journal, ServeEvent};
use super::senders::{self, Webhook};
use crate::run::failure::Failure;

/// The largest body, in bytes. The next regular look finds what a larger one reports.
const LARGEST: usize = 1 << 20;
/// Up to this size, a body never waits for others. A client must really send more before it can hold room.
const SMALL: usize = 64 << 10;
/// The bytes of all larger bodies at one time.
const ALL_BODIES: usize = 8 << 20;
/// How long a connection may take. No sender waits longer for its answer.
const TIME_LIMIT: Duration = Duration::from_secs(10);
/// How many hints are accepted in a minute, and how many other requests are recorded.
const HINTS_A_MINUTE: u32 = 6000;
const IGNORED_A_MINUTE: u32 = 20;

pub(super) type Reply = (StatusCode, String);

/// What gets the hints.
pub(super) trait Receiver: Send + Sync {
    fn why_ignored(&self, hint: &Webhook) -> Option<String>;
    /// Takes a hint that is in the journal.
    fn take(&self, hint: Webhook);
    /// The answer to `/healthz`.
    fn health(&self) -> BoxFuture<'_, Reply>;
}

pub(super) struct Listener {
    receiver: Arc<dyn Receiver>,
    journal: Arc<Journal>,
    /// The file with the secrets. It is read for each request, so a new secret needs no restart.
    secrets: PathBuf,
    bodies: Semaphore,
    hints: Rate,
    ignored: Rate,
}

/// Listens on all addresses.
pub(super) async fn bind(port: u16) -> Result<TcpListener, Failure> {
    let both =
        [IpAddr::from(Ipv6Addr::UNSPECIFIED), Ipv4Addr::UNSPECIFIED.into()].map(|ip| (ip, port).into());
    TcpListener::bind(&both[..])
        .await
        .map_err(|error| Failure::failed(format!("cannot listen on port {port}: {error}")))
}

impl Listener {
    pub(super) fn new(receiver: Arc<dyn Receiver>, journal: Arc<Journal>, secrets: PathBuf) -> Arc<Self> {
        let bodies = Semaphore::new(ALL_BODIES);
        let (hints, ignored) = (Rate::new(HINTS_A_MINUTE), Rate::new(IGNORED_A_MINUTE));
        Arc::new(Self { receiver, journal, secrets, bodies, hints, ignored })
    }

    pub(super) async fn listen(self: Arc<Self>, socket: TcpListener) {
        accept(socket, |stream, from| Arc::clone(&self).converse(stream, from)).await;
    }

    async fn converse(self: Arc<Self>, stream: TcpStream, from: IpAddr) {
        let service = service_fn(async |request| {
            let (status, text) = self.answer(request, from).await;
            let response =
                Response::builder().status(status).header("content-type", "text/plain; charset=utf-8");
            let response = response.header("x-content-type-options", "nosniff");
            Ok::<_, Infallible>(response.body(Full::new(Bytes::from(text + "\n"))).unwrap_or_default())
        });
        let mut server = hyper::server::conn::http1::Builder::new();
        let server = server.keep_alive(false).half_close(true).max_buf_size(64 << 10);
        let _ = timeout(TIME_LIMIT, server.serve_connection(TokioIo::new(stream), service)).await;
    }

    async fn answer(&self, request: Request<Incoming>, from: IpAddr) -> Reply {
        let (head, body) = request.into_parts();
        let in_url = match head.uri.path().trim_end_matches('/') {
            "/healthz" => return self.receiver.health().await,
            "/hook" => Some(""),
            path => path.strip_prefix("/hook/"),
        };
        let Some(in_url) = in_url else { return (StatusCode::NOT_FOUND, "webhooks go to /hook".to_owned()) };
        let size =
            body.size_hint().exact().map_or(LARGEST, |size| usize::try_from(size).unwrap_or(usize::MAX));
        let too_large = || {
            self.ignore(StatusCode::PAYLOAD_TOO_LARGE, format!("a request from {from} has more than 1 MiB"))
        };
        if size > LARGEST {
            return too_large().await;
        }
        let (mut body, mut bytes, mut room) = (Limited::new(body, LARGEST), Vec::new(), None);
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return too_large().await };
            bytes.extend(frame.into_data().unwrap_or_default());
            if bytes.len() > SMALL && room.is_none() {
                room = Some(self.bodies.acquire_many(u32::try_from(size).unwrap_or(u32::MAX)).await);
            }
        }
        self.webhook(&head, &bytes, &percent_decode_str(in_url).decode_utf8_lossy(), from).await
    }

    async fn webhook(&self, head: &Parts, body: &[u8], in_url: &str, from: IpAddr) -> Reply {
        let form =
            if head.method == Method::GET { head.uri.query().unwrap_or_default().as_bytes() } else { body };
        let is_json = form.trim_ascii_start().starts_with(b"{");
        let in_form =
            form_urlencoded::parse(if is_json { b"" } else { form }).find(|(key, _)| key == "payload");
        let payload = in_form.as_ref().map_or(body, |(_, payload)| payload.as_bytes());
        let proof = Proof { headers: &head.headers, body, payload, in_url };
        let Ok(secrets) = Secrets::of_file(&self.secrets) else {
            return self
                .ignore(StatusCode::SERVICE_UNAVAILABLE, "the secret cannot be read".to_owned())
                .await;
        };
        // The signature of an empty body would fit every payload in a query.
        let proof = if head.method == Method::GET { Proof { body: payload, ..proof } } else { proof };
        if let Err(why) = secrets.check(&proof, jiff::Timestamp::now().as_second()) {
            return self.ignore(StatusCode::UNAUTHORIZED, format!("a request from {from}: {why}")).await;
        }
        // Senders switch a webhook off after errors, so what is ignored still gets a good status.
        let hints = match senders::read(&head.headers, payload) {
            Ok(hints) => hints,
            Err(why) => return self.ignore(StatusCode::OK, why).await,
        };
        let mut replies = Vec::new();
        for hint in hints {
            replies.push(self.store(hint).await);
        }
        let worst = replies.into_iter().max_by_key(|(status, _)| *status);
        worst.unwrap_or((StatusCode::OK, "ignored: no tag was pushed".to_owned()))
    }

    async fn store(&self, hint: Webhook) -> Reply {
        if let Some(why) = self.receiver.why_ignored(&hint) {
            return self.ignore(StatusCode::OK, format!("{hint}, but {why}")).await;
        }
        if !self.hints.allows() {
            return (StatusCode::TOO_MANY_REQUESTS, "too many webhooks in this minute".to_owned());
        }
        let stored = self.journal.record(ServeEvent::Accepted { hint: hint.clone() }).await;
        self.receiver.take(hint);
        match stored {
            Ok(()) => (StatusCode::ACCEPTED, "accepted".to_owned()),
            Err(error) => (StatusCode::SERVICE_UNAVAILABLE, format!("cannot store it: {error}")),
        }
    }

    async fn ignore(&self, status: StatusCode, why: String) -> Reply {
        let event = ServeEvent::Ignored { why };
        let reply = (status, event.to_string());
        if self.ignored.allows() {
            let _ = self.journal.record(event).await;
        }
        reply
    }
}

/// Counts events in each minute.
struct Rate {
    most: u32,
    minute: Mutex<(Instant, u32)>,
}

impl Rate {
    fn new(most: u32) -> Self {
        Self { most, minute: Mutex::new((Instant::now(), 0)) }
    }

    fn allows(&self) -> bool {
        let mut minute = locked(&self.minute);
        if minute.0.elapsed() > Duration::from_secs(60) {
            *minute = (Instant::now(), 0);
        }
        minute.1 = minute.1.saturating_add(1);
        minute.1 <= self.most
    }
}
