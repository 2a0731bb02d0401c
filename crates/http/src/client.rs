//! Follows redirections, and logs in to registries.

use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use hyper::{Method, Request, Response, StatusCode, Uri};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use skep_agent::host::locked;
use skep_base::fetch::{Cause, FetchError};

use super::request::{self, Body};
use super::{Trust, retry};

/// Without the lists, a registry answers with the digest of one architecture.
const MANIFESTS: &str = "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, \
                         application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";

/// How many requests may lead to the answer, with logins and redirections.
const MAX_REQUESTS: usize = 10;

/// How long a server may take to begin a download.
const BEGIN: Duration = Duration::from_secs(20);

/// What a user has for a registry.
#[derive(Clone)]
pub enum Login {
    /// The value of an `Authorization` header.
    Header(SecretString),
    /// What its server for tokens exchanges for a token.
    IdentityToken(SecretString),
}

/// Asks one server. The default has no login, as for a package server.
#[derive(Default)]
pub struct Client {
    /// The path of a repository in a registry.
    path: Option<String>,
    login: Option<Login>,
    trust: Trust,
    /// What the registry has accepted last.
    authorization: Mutex<Option<SecretString>>,
}

impl Client {
    pub(super) fn of_repository(path: &str, login: Option<Login>, trust: Trust) -> Self {
        Self { path: Some(path.to_owned()), login, trust, authorization: Mutex::default() }
    }

    /// Asks for a file from this byte on.
    pub async fn download(&self, url: &str, from: u64) -> Result<Response<Body>, FetchError> {
        self.ask(Method::GET, url, from, BEGIN).await
    }

    /// `limit` is for the head of each answer. Only the server of `url` gets the login: storage servers refuse it.
    pub(super) async fn ask(
        &self,
        method: Method,
        url: &str,
        from: u64,
        limit: Duration,
    ) -> Result<Response<Body>, FetchError> {
        let first = parse(url)?;
        let (mut url, mut authorization, mut may_log_in) =
            (first.clone(), locked(&self.authorization).clone(), true);
        for _ in 0..MAX_REQUESTS {
            let answer = retry::send(
                limit,
                &self.trust,
                &url,
                || self.request(&method, from, authorization.as_ref()),
                "",
            )
            .await?;
            match (answer.status(), &self.path) {
                // A token lasts a few minutes, so one that was accepted before may be refused now.
                (StatusCode::UNAUTHORIZED, Some(path)) if may_log_in => {
                    let is_own = origin(&url) == origin(&first);
                    let login = self.login.as_ref().filter(|_| is_own);
                    authorization = Some(
                        log_in(&url, header(&answer, "www-authenticate"), path, login, &self.trust).await?,
                    );
                    may_log_in = false;
                    if is_own {
                        locked(&self.authorization).clone_from(&authorization);
                    }
                }
                (status, _) if status.is_redirection() => {
                    let next = redirection(&url, header(&answer, "location"))?;
                    if origin(&next) != origin(&url) {
                        (authorization, may_log_in) = (None, true);
                    }
                    url = next;
                }
                _ => return Ok(answer),
            }
        }
        Err(Cause::Unknown.because(format!("{} redirects too often", origin(&first))))
    }

    fn request(
        &self,
        method: &Method,
        from: u64,
        authorization: Option<&SecretString>,
    ) -> hyper::http::request::Builder {
        let headers = [
            ("accept", self.path.as_ref().map(|_| MANIFESTS.to_owned())),
            ("range", (from > 0).then(|| format!("bytes={from}-"))),
            ("authorization", authorization.map(|value| value.expose_secret().to_owned())),
        ];
        let headers = headers.into_iter().filter_map(|(name, value)| Some((name, value?)));
        headers.fold(Request::builder().method(method), |request, (name, value)| request.header(name, value))
    }
}

/// Where a redirection leads. A server elsewhere must not make skep read from this computer.
fn redirection(from: &Uri, to: &str) -> Result<Uri, FetchError> {
    let next = parse(&match to {
        _ if to.starts_with("http://") || to.starts_with("https://") => to.to_owned(),
        _ if to.starts_with("//") => format!("{}:{to}", from.scheme_str().unwrap_or_default()),
        _ if to.starts_with('/') => origin(from) + to,
        _ => format!("{}{}/{to}", origin(from), from.path().rsplit_once('/').unwrap_or_default().0),
    })?;
    match is_loopback(&next) && !is_loopback(from) {
        true => Err(Cause::Unknown.because(format!("{} redirects to this computer", origin(from)))),
        false => Ok(next),
    }
}

/// Whether the URL names this computer.
pub fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let address = host.parse::<IpAddr>().map(|address| address.to_canonical());
    host.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|address| address.is_loopback() || address.is_unspecified())
}

async fn log_in(
    registry: &Uri,
    challenge: &str,
    path: &str,
    login: Option<&Login>,
    trust: &Trust,
) -> Result<SecretString, FetchError> {
    let refused = || Cause::Login.because(format!("{} needs a login", origin(registry)));
    if !challenge.to_ascii_lowercase().starts_with("bearer ") {
        return match login {
            Some(Login::Header(value)) => Ok(value.clone()),
            _ => Err(refused()),
        };
    }
    let field = |name: &str| challenge.split_once(&format!("{name}=\""))?.1.split('"').next();
    let (realm, scope) = (field("realm").ok_or_else(refused)?, format!("repository:{path}:pull"));
    let [service, scope] = [field("service").unwrap_or_default(), field("scope").unwrap_or(&scope)]
        .map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
    let query = format!("service={service}&scope={scope}");
    let (login, get) = (
        login.filter(|_| parse(realm).is_ok_and(|server| is_as_safe(&server, registry))),
        format!("{realm}{}{query}", if realm.contains('?') { '&' } else { '?' }),
    );
    let (url, form) = match login {
        Some(Login::IdentityToken(token)) => {
            let token = utf8_percent_encode(token.expose_secret(), NON_ALPHANUMERIC);
            (parse(realm)?, format!("{query}&client_id=skep&grant_type=refresh_token&refresh_token={token}"))
        }
        _ => (parse(&get)?, String::new()),
    };
    let request = || {
        let request = Request::builder().header("accept", "application/json");
        match login {
            Some(Login::Header(value)) => request.header("authorization", value.expose_secret()),
            Some(Login::IdentityToken(_)) => {
                request.method(Method::POST).header("content-type", "application/x-www-form-urlencoded")
            }
            None => request,
        }
    };
    let answer = retry::send(request::TIME_LIMIT, trust, &url, request, &form).await?;
    let answer = request::within(request::TIME_LIMIT, &url, request::whole(answer)).await?;
    if !answer.status().is_success() {
        let facts = format!("the token server {} answered {}", origin(&url), answer.status());
        return Err(Cause::of_status(answer.status().as_u16()).because(facts));
    }
    let answer: Value = serde_json::from_slice(answer.body()).unwrap_or_default();
    let token = answer["token"].as_str().or(answer["access_token"].as_str()).ok_or_else(refused)?;
    Ok(format!("Bearer {token}").into())
}

/// As with engines, the login goes to the server for tokens that the registry names. But it never loses its TLS.
fn is_as_safe(server: &Uri, registry: &Uri) -> bool {
    server.scheme() == registry.scheme() || server.scheme_str() == Some("https")
}

fn parse(url: &str) -> Result<Uri, FetchError> {
    url.parse().map_err(|error| Cause::Unknown.because(format!("the server has an invalid address: {error}")))
}

/// The scheme, the host and the port of a URL.
pub fn origin(url: &Uri) -> String {
    format!("{}://{}", url.scheme_str().unwrap_or_default(), url.authority().map_or("", |host| host.as_str()))
}

/// The value of a header. Empty if the answer has none.
pub fn header<'a, B>(answer: &'a Response<B>, name: &str) -> &'a str {
    answer.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_goes_to_any_server_for_tokens_unless_it_would_lose_its_tls() {
        for (server, registry, gets_it) in [
            ("https://auth.example.org", "https://registry.example.org", true),
            ("http://auth.example.org", "https://registry.example.org", false),
            ("https://gitlab.lan", "https://registry.lan", true),
        ] {
            assert_eq!(is_as_safe(&parse(server).unwrap(), &parse(registry).unwrap()), gets_it, "{server}");
        }
    }

    #[test]
    fn redirections_may_be_relative_and_never_lead_to_this_computer() {
        let from = parse("https://mirror.example/debian/a.deb").unwrap();
        for (to, expected) in [
            ("http://other.example/b", Some("http://other.example/b")),
            ("//other.example/b", Some("https://other.example/b")),
            ("/b", Some("https://mirror.example/b")),
            ("b?c=http://d", Some("https://mirror.example/debian/b?c=http://d")),
            ("http://localhost:2375/", None),
            ("http://[::1]/", None),
        ] {
            assert_eq!(redirection(&from, to).ok().map(|url| url.to_string()).as_deref(), expected, "{to}");
        }
    }
}
