//! Sends requests to an engine, and returns its answers as JSON.
//!
//! bollard's models drop fields that they do not know. A service that skep reads, changes and sends back must keep
//! them.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bollard::BollardRequest;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Either, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONNECTION, CONTENT_TYPE, HeaderValue, UPGRADE};
use hyper::upgrade::Upgraded;
use hyper::{Method, Request, Response};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};

use super::error::redact;
use super::{Error, Patience, transport};

/// The header with the login to a registry: JSON in URL-safe base64.
const LOGIN: &str = "X-Registry-Auth";

type Answer = Result<Response<Incoming>, bollard::errors::Error>;

/// An engine that answers in JSON. Requests name no API version, so each engine uses its newest one.
#[derive(Clone)]
pub struct Api {
    send: Arc<dyn Fn(BollardRequest) -> BoxFuture<'static, Answer> + Send + Sync>,
    patience: Patience,
}

impl std::fmt::Debug for Api {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Api").finish_non_exhaustive()
    }
}

impl Api {
    /// The first request opens a relay, and a new one is opened if it breaks. Requests are answered one after another.
    pub fn new<S, F, Dialing>(dial: F) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        F: Fn() -> Dialing + Send + Sync + 'static,
        Dialing: Future<Output = io::Result<S>> + Send + 'static,
    {
        Self::through(&Arc::new(transport::Relay::new(dial)), Patience::default())
    }

    /// Uses a relay that others may use too.
    pub(super) fn through<S, F, Dialing>(relay: &Arc<transport::Relay<F>>, patience: Patience) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        F: Fn() -> Dialing + Send + Sync + 'static,
        Dialing: Future<Output = io::Result<S>> + Send + 'static,
    {
        let relay = Arc::clone(relay);
        Self { send: Arc::new(move |request| Arc::clone(&relay).request(request).boxed()), patience }
    }

    /// Sends a GET request. `doing` says in errors what was requested.
    ///
    /// # Errors
    /// If the engine does not answer, or refuses.
    pub async fn get(&self, doing: &'static str, path: &str) -> Result<Value, Error> {
        self.call(doing, Method::GET, path, None, None).await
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
        self.call(doing, Method::POST, path, Some(body), login).await
    }

    /// Sends a DELETE request. It is not an error if the object is already gone.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn delete(&self, doing: &'static str, path: &str) -> Result<(), Error> {
        match self.call(doing, Method::DELETE, path, None, None).await {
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
        self.call("ask the registry", Method::GET, &path, None, login).await
    }

    /// Sends a GET request whose answer is read piece by piece.
    ///
    /// # Errors
    /// As [`Api::get`].
    pub async fn stream(&self, doing: &'static str, path: &str) -> Result<Incoming, Error> {
        let answer =
            self.patience.request(doing, (self.send)(request(Method::GET, path, None, None))).await?;
        match answer.status().is_success() {
            true => Ok(answer.into_body()),
            false => Err(self.refusal(doing, answer).await),
        }
    }

    /// Sends a POST request after which the connection carries plain bytes. Later requests open another one.
    pub(super) async fn upgrade(
        &self,
        doing: &'static str,
        path: &str,
        body: &Value,
    ) -> Result<Upgraded, Error> {
        let mut request = request(Method::POST, path, Some(body), None);
        request.headers_mut().extend(
            [(CONNECTION, "Upgrade"), (UPGRADE, "tcp")]
                .map(|(name, value)| (name, HeaderValue::from_static(value))),
        );
        let answer = self.patience.request(doing, (self.send)(request)).await?;
        match answer.status().is_informational() {
            true => {
                hyper::upgrade::on(answer).await.map_err(|error| Error::answer(doing, &error.to_string()))
            }
            false => Err(self.refusal(doing, answer).await),
        }
    }

    /// The same engine, which may take so long to answer.
    pub(super) fn waiting(mut self, request: Duration) -> Self {
        self.patience.request = request;
        self
    }

    pub(super) async fn call(
        &self,
        doing: &'static str,
        method: Method,
        path: &str,
        body: Option<&Value>,
        login: Option<&SecretString>,
    ) -> Result<Value, Error> {
        let text = self.text(doing, method, path, body, login).await?;
        match text.is_empty() {
            true => Ok(Value::Null),
            false => serde_json::from_str(&text).map_err(|error| Error::answer(doing, &error.to_string())),
        }
    }

    /// Sends a request and returns the answer as it is.
    pub(super) async fn text(
        &self,
        doing: &'static str,
        method: Method,
        path: &str,
        body: Option<&Value>,
        login: Option<&SecretString>,
    ) -> Result<String, Error> {
        let answer = self.patience.request(doing, (self.send)(request(method, path, body, login))).await?;
        if !answer.status().is_success() {
            return Err(self.refusal(doing, answer).await);
        }
        let body = self.body(doing, answer).await?;
        String::from_utf8(body.to_vec()).map_err(|error| Error::answer(doing, &error.to_string()))
    }

    async fn body(&self, doing: &'static str, answer: Response<Incoming>) -> Result<Bytes, Error> {
        let whole = async { answer.into_body().collect().await.map_err(bollard::errors::Error::from) };
        Ok(self.patience.request(doing, whole).await?.to_bytes())
    }

    async fn refusal(&self, doing: &'static str, answer: Response<Incoming>) -> Error {
        let status = answer.status().as_u16();
        match self.body(doing, answer).await {
            Ok(body) => {
                let json = serde_json::from_slice::<Value>(&body).ok();
                let message = json.and_then(|json| Some(json.get("message")?.as_str()?.trim().to_owned()));
                let message = message.unwrap_or_else(|| String::from_utf8_lossy(&body).into_owned());
                Error::Refused { doing, status, message: redact(&message) }
            }
            Err(error) => error,
        }
    }
}

fn request(method: Method, path: &str, body: Option<&Value>, login: Option<&SecretString>) -> BollardRequest {
    let bytes = body.map(|body| Bytes::from(body.to_string())).unwrap_or_default();
    let mut request = Request::new(Either::Left(Full::new(bytes)));
    *request.method_mut() = method;
    // An invalid path becomes `/`, which the engine refuses.
    *request.uri_mut() = path.parse().unwrap_or_default();
    let headers = request.headers_mut();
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
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    value
        .bytes()
        .map(|byte| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}
