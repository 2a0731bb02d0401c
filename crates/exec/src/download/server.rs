//! Answers the HTTP requests of one node. It only reads, and each path must begin with a random secret.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::TryStreamExt;
use futures_util::future::BoxFuture;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Bytes, Frame, Incoming};
use hyper::ext::ReasonPhrase;
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use ring::rand::{SecureRandom, SystemRandom};
use serde_json::json;
use skep_agent::host::{hex, locked};
use skep_engine::Stream;

use super::content::{Content, Miss};
use crate::fleet::{HostSession, Tunnel};

/// How long a connection may stay without a request.
const IDLE: Duration = Duration::from_secs(60);

/// How the secret part of each path begins. Names of images with it are only used during a transfer.
const PREFIX: &str = "skep-";

type Reply = Response<UnsyncBoxBody<Bytes, Miss>>;

/// A file with its own headers.
pub(super) type Found = (Content, HeaderMap);

/// The files that one node may get.
pub(super) trait Files: Send + Sync + 'static {
    /// The file at `path`, which is what follows the secret part.
    fn find<'a>(&'a self, path: &'a str, headers: &'a HeaderMap) -> BoxFuture<'a, Result<Found, Miss>>;
}

pub(super) struct Server {
    /// All users of a node can reach its loopback address, so each path has this in it.
    pub(super) secret: String,
    files: Box<dyn Files>,
    /// The last reason why a file could not be served. Clients report it badly, or not at all.
    pub(super) miss: Mutex<Option<Miss>>,
}

impl Server {
    pub(super) fn new(files: impl Files) -> Arc<Self> {
        let mut bytes = [0; 16];
        SystemRandom::new().fill(&mut bytes).expect("the system has random numbers once it has booted");
        Arc::new(Self {
            secret: PREFIX.to_owned() + &hex(&bytes),
            files: Box::new(files),
            miss: Mutex::default(),
        })
    }

    /// Serves a port of the node. None if the node does not allow that.
    pub(super) async fn open(self: &Arc<Self>, session: &HostSession) -> Option<Tunnel> {
        let server = Arc::clone(self);
        session.tunnel(move |connection| Arc::clone(&server).converse(connection)).await
    }

    /// An engine tries TLS first. That is not a request, so the connection ends.
    pub(super) async fn converse(self: Arc<Self>, connection: impl Stream) {
        let service = service_fn(async |request| Ok::<_, Infallible>(self.answer(request).await));
        let mut server = hyper::server::conn::http1::Builder::new();
        server.timer(TokioTimer::new()).header_read_timeout(IDLE);
        let _ = server.serve_connection(TokioIo::new(connection), service).await;
    }

    async fn answer(self: &Arc<Self>, request: Request<Incoming>) -> Reply {
        let target = request.uri().path_and_query().map_or("", |path| path.as_str());
        if request.method() != Method::GET && request.method() != Method::HEAD {
            return refusal(&Miss {
                status: StatusCode::METHOD_NOT_ALLOWED,
                ..Miss::forbidden("skep only reads")
            });
        }
        // Engines ask this to see whether the port has a registry.
        if target == "/v2/" {
            return Response::new(text(String::new()));
        }
        let path = target.trim_prefix("/v2").strip_prefix('/');
        let Some(path) = path.and_then(|path| path.strip_prefix(&self.secret)?.strip_prefix('/')) else {
            return refusal(&Miss::unknown());
        };
        match self.files.find(path, request.headers()).await {
            Ok((content, headers)) => self.send(content, headers, wanted_from(request.headers())),
            Err(miss) => {
                // Clients also ask for what they can do without, such as signatures of images.
                if miss != Miss::unknown() {
                    self.note(&miss);
                }
                refusal(&miss)
            }
        }
    }

    fn send(self: &Arc<Self>, content: Content, mut headers: HeaderMap, from: Option<u64>) -> Reply {
        let part = from.zip(content.length).filter(|(from, length)| from < length);
        let from = part.map_or(0, |(from, _)| from);
        let range = part.map(|(from, length)| format!("bytes {from}-{}/{length}", length - 1));
        let length = content.length.map(|length| (length - from).to_string());
        for (name, value) in [
            (header::CONTENT_RANGE, range),
            (header::CONTENT_LENGTH, length),
            (header::LAST_MODIFIED, content.modified.clone()),
        ] {
            headers.extend(value.and_then(|value| Some((name, HeaderValue::try_from(value).ok()?))));
        }
        let server = Arc::clone(self);
        let pieces = content.pieces(from).map_ok(Frame::data).inspect_err(move |miss| server.note(miss));
        let mut reply = Response::new(StreamBody::new(pieces).boxed_unsync());
        *reply.status_mut() = if part.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
        *reply.headers_mut() = headers;
        reply
    }

    fn note(&self, miss: &Miss) {
        *locked(&self.miss) = Some(miss.clone());
    }
}

/// From which byte on a client wants a file. With `If-Range`, it gets the whole file: its part may be of an older one.
fn wanted_from(headers: &HeaderMap) -> Option<u64> {
    let range = headers.get(header::RANGE).filter(|_| !headers.contains_key(header::IF_RANGE))?;
    range.to_str().ok()?.strip_circumfix("bytes=", '-')?.parse().ok()
}

/// apt prints the status line, and an engine the message in the body.
fn refusal(miss: &Miss) -> Reply {
    let body = json!({ "errors": [{ "code": "UNKNOWN", "message": miss.cause }] });
    let mut reply = Response::new(text(body.to_string()));
    *reply.status_mut() = miss.status;
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if let Ok(reason) = ReasonPhrase::try_from(miss.cause.clone()) {
        reply.extensions_mut().insert(reason);
    }
    reply
}

fn text(text: String) -> UnsyncBoxBody<Bytes, Miss> {
    Full::from(text).map_err(|never| match never {}).boxed_unsync()
}
