//! Answers the requests of a browser.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::{Bytes, Frame, Incoming};
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use jiff::Timestamp;
use tokio::net::TcpStream;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::access::{Decision, Gate, Visit};
use super::login::Logins;
use super::stream::Streams;
use crate::report::live_page::{Content, Login, policy};

/// How long a client may take for the head of its request, and for the login form.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// How long a connection may last without taking a part of its answer. Logins wait for their turn in this time.
const IDLE_LIMIT: Duration = Duration::from_secs(120);
const LARGEST_FORM: usize = 4096;

const HTML: &str = "text/html; charset=utf-8";
/// Gauges look the same in OpenMetrics, but browsers and older programs know only this format.
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

type Reply = Response<UnsyncBoxBody<Bytes, Infallible>>;

pub(super) struct Server {
    pub(super) gate: Gate,
    pub(super) streams: Arc<Streams>,
    pub(super) metrics: watch::Receiver<Option<String>>,
}

impl Server {
    pub(super) async fn converse(self: Arc<Self>, stream: TcpStream, from: IpAddr) {
        let progress = Arc::new(Notify::new());
        let service = service_fn(async |request| {
            Ok::<_, Infallible>(guarded(self.answer(request, from, Arc::clone(&progress)).await))
        });
        let mut server = hyper::server::conn::http1::Builder::new();
        server
            .timer(TokioTimer::new())
            .header_read_timeout(REQUEST_LIMIT)
            .keep_alive(false)
            .max_buf_size(64 << 10);
        let idle = async { while timeout(IDLE_LIMIT, progress.notified()).await.is_ok() {} };
        tokio::select! {
            _ = server.serve_connection(TokioIo::new(stream), service) => {}
            () = idle => {}
        }
    }

    async fn answer(&self, request: Request<Incoming>, from: IpAddr, progress: Arc<Notify>) -> Reply {
        let (head, body) = request.into_parts();
        let visit = Visit { head: &head, from };
        match self.gate.decide(&visit, Timestamp::now()) {
            Decision::Refused(status, why) => text(status, &why),
            Decision::NeedsLogin(logins) | Decision::LoggedIn(logins) if head.method == Method::POST => {
                log_in(logins, &visit, body).await
            }
            _ if head.method != Method::GET && head.method != Method::HEAD => {
                text(StatusCode::METHOD_NOT_ALLOWED, "This page changes nothing.")
            }
            Decision::NeedsLogin(logins) if visit.wants_metrics() => match visit.bearer_token() {
                Some(token) if logins.accepts_token(&token).await => self.metrics(),
                _ => ask_for_token(),
            },
            _ if visit.wants_metrics() => self.metrics(),
            Decision::NeedsLogin(_) => login_form(&visit, Login::default()),
            Decision::LoggedIn(logins) => with_cookie(self.show(&visit, progress), logins, &visit),
            Decision::Allowed => self.show(&visit, progress),
        }
    }

    fn show(&self, visit: &Visit<'_>, progress: Arc<Notify>) -> Reply {
        let asked = |name| field(visit.head.uri.query().unwrap_or_default().as_bytes(), name);
        let (content, now) = (|| self.streams.content(), Timestamp::now());
        if asked("events").is_some() {
            self.events(asked("logs").filter(|service| !service.is_empty()), progress)
        } else if asked("update").is_some() {
            reply(StatusCode::OK, "application/json", content().update(&Content::default(), now).to_string())
        } else if asked("ping").is_some() {
            reply(StatusCode::NO_CONTENT, HTML, String::new())
        } else {
            reply(StatusCode::OK, HTML, content().document(now))
        }
    }

    fn metrics(&self) -> Reply {
        match self.metrics.borrow().clone() {
            Some(metrics) => reply(StatusCode::OK, METRICS, metrics),
            None => text(StatusCode::SERVICE_UNAVAILABLE, "skep has not read the cluster yet."),
        }
    }

    fn events(&self, logs: Option<String>, progress: Arc<Notify>) -> Reply {
        let Some(events) = self.streams.open(logs) else {
            return text(StatusCode::SERVICE_UNAVAILABLE, "Too many pages are open. Close one.");
        };
        let frames = events.map(move |event| {
            progress.notify_one();
            Ok(Frame::data(Bytes::from(event)))
        });
        let mut reply = Response::new(StreamBody::new(frames).boxed_unsync());
        set(&mut reply, header::CONTENT_TYPE, "text/event-stream");
        // These two keep nginx, Traefik and Caddy from collecting the events in a buffer.
        set(&mut reply, HeaderName::from_static("x-accel-buffering"), "no");
        set(&mut reply, header::CONTENT_ENCODING, "identity");
        reply
    }
}

async fn log_in(logins: &Logins, visit: &Visit<'_>, body: Incoming) -> Reply {
    let Ok(Ok(form)) = timeout(REQUEST_LIMIT, Limited::new(body, LARGEST_FORM).collect()).await else {
        return text(StatusCode::BAD_REQUEST, "The form is too large, or came too slowly.");
    };
    match logins.check(field(&form.to_bytes(), "password").unwrap_or_default().into()).await {
        Some(true) => {
            let mut reply = text(StatusCode::SEE_OTHER, "You are logged in.");
            // The same path, whatever a proxy has made of it.
            set(&mut reply, header::LOCATION, "?");
            with_cookie(reply, logins, visit)
        }
        Some(false) => login_form(visit, Login { was_wrong: true, ..Login::default() }),
        None => text(StatusCode::INTERNAL_SERVER_ERROR, "The stored password is damaged. Run `skep up`."),
    }
}

fn ask_for_token() -> Reply {
    let mut reply = text(StatusCode::UNAUTHORIZED, "Send the password of the page as a bearer token.");
    set(&mut reply, header::WWW_AUTHENTICATE, "Bearer");
    reply
}

fn login_form(visit: &Visit<'_>, login: Login) -> Reply {
    let is_in_clear = !visit.is_https() && !visit.is_local();
    reply(StatusCode::FORBIDDEN, HTML, Login { is_in_clear, ..login }.document())
}

fn with_cookie(mut reply: Reply, logins: &Logins, visit: &Visit<'_>) -> Reply {
    let secure = if visit.is_https() { "; Secure" } else { "" };
    set(&mut reply, header::SET_COOKIE, &(logins.cookie(visit.client(), Timestamp::now()) + secure));
    reply
}

/// A field of a query or a form.
fn field(form: &[u8], name: &str) -> Option<String> {
    form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

fn text(status: StatusCode, text: &str) -> Reply {
    reply(status, "text/plain; charset=utf-8", format!("{text}\n"))
}

fn reply(status: StatusCode, content_type: &str, body: String) -> Reply {
    let mut reply = Response::new(Full::from(body).boxed_unsync());
    *reply.status_mut() = status;
    set(&mut reply, header::CONTENT_TYPE, content_type);
    reply
}

/// Adds the headers of every answer.
fn guarded(mut reply: Reply) -> Reply {
    set(&mut reply, header::CONTENT_SECURITY_POLICY, policy());
    set(&mut reply, header::CACHE_CONTROL, "no-store");
    // The address may have a token.
    set(&mut reply, header::REFERRER_POLICY, "no-referrer");
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(&mut reply, HeaderName::from_static("cross-origin-resource-policy"), "same-origin");
    reply
}

fn set(reply: &mut Reply, name: HeaderName, value: &str) {
    reply.headers_mut().insert(name, HeaderValue::from_str(value).expect("no value comes from a request"));
}
