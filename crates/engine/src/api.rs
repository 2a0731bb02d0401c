//! Sends requests to an engine, and returns its answers as JSON.

use std::sync::Arc;
use std::{fmt, io};

use futures_util::{FutureExt, TryFutureExt};
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST, HeaderValue, UPGRADE};
use hyper::upgrade::Upgraded;
use hyper::{Method, Request, Response, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use skep_wait::stop;

use super::error::redact;
use super::pipeline::{Answer, Answers};
use super::transport::{EngineRequest, Relay, Stream};
use super::{Error, TimeLimits};

/// The header with the login to a registry: JSON in URL-safe base64.
const LOGIN: &str = "X-Registry-Auth";

/// An engine that answers in JSON. Requests name no API version, so each engine uses its newest one.
#[derive(Clone)]
pub struct Api {
    pub(super) relay: Arc<Relay>,
    pub(super) limits: TimeLimits,
    pub(super) ahead: Arc<Answers>,
}

/// A request may have a secret.
impl fmt::Debug for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Api").finish_non_exhaustive()
    }
}

impl Api {
    /// The first request opens a relay, and a new one is opened if it breaks. Requests are answered one after another.
    pub fn new<S: Stream, Dialing>(dial: impl Fn() -> Dialing + Send + Sync + 'static) -> Self
    where
        Dialing: Future<Output = io::Result<S>> + Send + 'static,
    {
        let dial = move || dial().map_ok(|stream| Box::new(stream) as Box<dyn Stream>).boxed();
        Self {
            relay: Arc::new(Relay::new(Arc::new(dial))),
            limits: TimeLimits::default(),
            ahead: Arc::default(),
        }
    }

    /// The same engine through a relay of its own, for an answer that does not end.
    #[must_use]
    pub fn apart(&self) -> Self {
        Self { relay: Arc::new(self.relay.another()), ..self.clone() }
    }

    /// Sends a GET request. `doing` says in errors what was requested.
    ///
    /// # Errors
    /// If the engine does not answer, or refuses.
    pub async fn get(&self, doing: &'static str, path: &str) -> Result<Value, Error> {
        match self.ahead.take(path, None) {
            Some(answer) => answer.json(doing),
            None => self.json(doing, request(Method::GET, path, None, None)).await,
        }
    }

    /// Sends a POST request.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn post(
        &self,
        doing: &'static str,
        path: &str,
        body: &Value,
        login: Option<&SecretString>,
    ) -> Result<Value, Error> {
        match self.ahead.take(path, Some(body)) {
            Some(answer) => answer.json(doing),
            None => self.json(doing, request(Method::POST, path, Some(body), login)).await,
        }
    }

    /// Sends a DELETE request. It is not an error if the object is already gone.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn delete(&self, doing: &'static str, path: &str) -> Result<(), Error> {
        match self.json(doing, request(Method::DELETE, path, None, None)).await {
            Err(Error::Refused { status: 404, .. }) | Ok(_) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Lets the engine ask the registry about an image. `login` is the user's login to the registry, if there is one.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn image(&self, image: &str, login: Option<&SecretString>) -> Result<Value, Error> {
        let path = format!("/distribution/{image}/json");
        self.json("ask the registry", request(Method::GET, &path, None, login)).await
    }

    /// Sends a GET request whose answer is read piece by piece.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn stream(&self, doing: &'static str, path: &str) -> Result<Incoming, Error> {
        let request = request(Method::GET, path, None, None);
        Ok(self.send(doing, request, StatusCode::is_success).await?.into_body())
    }

    /// Sends a POST request after which the connection carries plain bytes. Later requests open another one.
    pub(super) async fn upgrade(
        &self,
        doing: &'static str,
        path: &str,
        body: &Value,
    ) -> Result<Upgraded, Error> {
        let mut request = request(Method::POST, path, Some(body), None);
        request.headers_mut().insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        request.headers_mut().insert(UPGRADE, HeaderValue::from_static("tcp"));
        let answer = self.send(doing, request, StatusCode::is_informational).await?;
        hyper::upgrade::on(answer).await.map_err(|error| Error::answer(doing, &error.to_string()))
    }

    /// Sends a GET request for a list.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn list(&self, doing: &'static str, path: &str) -> Result<Vec<Value>, Error> {
        Ok(self.get(doing, path).await?.as_array_mut().map(std::mem::take).unwrap_or_default())
    }

    pub(super) async fn json(&self, doing: &'static str, request: EngineRequest) -> Result<Value, Error> {
        json(doing, self.text(doing, request).await?.as_bytes())
    }

    /// Sends a request and returns the answer as it is.
    pub(super) async fn text(&self, doing: &'static str, request: EngineRequest) -> Result<String, Error> {
        let body = self.body(doing, self.send(doing, request, StatusCode::is_success).await?).await?;
        String::from_utf8(body.to_vec()).map_err(|error| Error::answer(doing, &error.to_string()))
    }

    async fn body(&self, doing: &'static str, answer: Response<Incoming>) -> Result<Bytes, Error> {
        Ok(self.limits.request(doing, answer.into_body().collect()).await?.to_bytes())
    }

    /// Sends a request. Any status other than the expected one is a refusal.
    pub(super) async fn send(
        &self,
        doing: &'static str,
        request: EngineRequest,
        is_expected: fn(&StatusCode) -> bool,
    ) -> Result<Response<Incoming>, Error> {
        let only_reads = request.method() == Method::GET;
        let answer = tokio::select! {
            answer = self.limits.request(doing, self.relay.request(request)) => answer?,
            never = stop::slow_answer(), if only_reads => match never {},
        };
        if is_expected(&answer.status()) {
            return Ok(answer);
        }
        Err(refusal(doing, answer.status(), &self.body(doing, answer).await?))
    }
}

impl Answer {
    fn json(self, doing: &'static str) -> Result<Value, Error> {
        if !self.status.is_success() {
            return Err(refusal(doing, self.status, &self.body));
        }
        json(doing, &self.body)
    }
}

fn json(doing: &'static str, body: &[u8]) -> Result<Value, Error> {
    if body.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_slice(body).map_err(|error| Error::answer(doing, &error.to_string()))
}

pub(super) fn refusal(doing: &'static str, status: StatusCode, body: &[u8]) -> Error {
    let json = serde_json::from_slice::<Value>(body).unwrap_or_default();
    let message = json["message"].as_str().map_or(String::from_utf8_lossy(body), |text| text.trim().into());
    Error::Refused {
        doing,
        status: status.as_u16(),
        message: redact(&skep_base::fetch::without_web_page(&message)),
    }
}

pub(super) fn request(
    method: Method,
    path: &str,
    body: Option<&Value>,
    login: Option<&SecretString>,
) -> EngineRequest {
    let bytes = body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
    let mut request = Request::new(Full::new(bytes));
    *request.method_mut() = method;
    // An invalid path becomes `/`, which the engine refuses.
    *request.uri_mut() = path.parse().unwrap_or_default();
    let headers = request.headers_mut();
    headers.insert(HOST, HeaderValue::from_static("docker"));
    if body.is_some() {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    }
    if let Some(mut login) = login.and_then(|login| HeaderValue::from_str(login.expose_secret()).ok()) {
        login.set_sensitive(true);
        headers.insert(LOGIN, login);
    }
    request
}

/// Escapes a value for a URL query: each byte other than letters, digits and `-._~` becomes `%` and its number.
pub fn query(value: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(value, ESCAPED).to_string()
}
