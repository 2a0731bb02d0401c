//! One HTTP request from this computer. It follows no redirection.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::sync::Mutex;
use std::time::Duration;

use skep_agent::host::locked;

use http_body_util::{BodyExt, Limited};
use hyper::body::Bytes;
use hyper::http::request::Builder;
use hyper::{Response, Uri};
pub use reqwest::Body;
use reqwest::{NoProxy, Proxy, redirect};
use skep_base::fetch::{Cause, FetchError};
use tokio_rustls::rustls;

use super::{Trust, is_loopback, tls};

pub(super) const TIME_LIMIT: Duration = Duration::from_secs(5);
const MAX_BODY: usize = 4 << 20;
/// How long after its last request a connection is used again. Routers forget idle connections without a word.
const IDLE: Duration = Duration::from_secs(15);

pub(super) type Failure = Box<dyn Error + Send + Sync>;

/// What all requests of this process have in common.
static NETWORK: Mutex<Network> =
    Mutex::new(Network { authorities: String::new(), proxies: Vec::new(), clients: BTreeMap::new() });

struct Network {
    /// Those of the inventory, in PEM.
    authorities: String,
    /// If it is empty, `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` count.
    proxies: Vec<Proxy>,
    clients: BTreeMap<Route, reqwest::Client>,
}

/// How a server is reached.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Route {
    pub(super) trust: Trust,
    /// Whether no proxy is used.
    pub(super) is_direct: bool,
    /// Whether the connection stays open. Only for requests that may be repeated.
    pub(super) is_kept: bool,
}

/// From now on, also trusts these authorities, in PEM.
pub fn trust(authorities: &str) {
    let mut network = locked(&NETWORK);
    network.authorities = authorities.to_owned();
    network.clients.clear();
}

/// From now on, uses these proxies and not those of the environment. `except` has hosts, domains and networks.
pub fn use_proxies(http: Option<&str>, https: Option<&str>, except: &[String]) {
    let (mut network, proxies) = (locked(&NETWORK), [http.map(Proxy::http), https.map(Proxy::https)]);
    let limited = |proxy: Proxy| proxy.no_proxy(NoProxy::from_string(&except.join(",").replace("*.", ".")));
    network.proxies = proxies.into_iter().flatten().flatten().map(limited).collect();
    network.clients.clear();
}

fn client(route: Route) -> Result<reqwest::Client, Failure> {
    let mut network = locked(&NETWORK);
    if let Some(client) = network.clients.get(&route) {
        return Ok(client.clone());
    }
    let builder = reqwest::Client::builder()
        .tls_backend_preconfigured(tls::config(&route.trust, &network.authorities)?)
        .redirect(redirect::Policy::none())
        .user_agent(concat!("skep/", env!("CARGO_PKG_VERSION")))
        .pool_idle_timeout(IDLE)
        .pool_max_idle_per_host(if route.is_kept { usize::MAX } else { 0 });
    let builder = match route.is_direct {
        true => builder.no_proxy(),
        false => network.proxies.iter().cloned().fold(builder, reqwest::ClientBuilder::proxy),
    };
    Ok(network.clients.entry(route).or_insert(builder.build()?).clone())
}

/// Sends a request to another skep, without a proxy. It has its method and its own headers.
pub async fn send(url: &Uri, request: Builder, body: Vec<u8>) -> Result<Response<Bytes>, String> {
    let route = Route { is_direct: true, ..Route::default() };
    exchange(TIME_LIMIT, route, url, request, body).await.map_err(for_people)
}

/// Sends a request to any server. An error names the host, and no other part of the URL.
pub async fn send_within(
    limit: Duration,
    url: &Uri,
    request: Builder,
    body: Vec<u8>,
) -> Result<Response<Bytes>, String> {
    exchange(limit, Route::default(), url, request, body).await.map_err(for_people)
}

fn for_people(error: FetchError) -> String {
    match error.cause {
        Cause::UnknownAuthority | Cause::CertificateName => error.with_help(),
        Cause::NoTls => format!("{error}; try `http://`"),
        _ => error.facts,
    }
}

async fn exchange(
    limit: Duration,
    route: Route,
    url: &Uri,
    request: Builder,
    body: Vec<u8>,
) -> Result<Response<Bytes>, FetchError> {
    within(limit, url, async { whole(begin(route, url, request, body).await?).await }).await
}

/// Returns when the head of the answer has arrived.
pub(super) async fn begin(
    route: Route,
    url: &Uri,
    request: Builder,
    body: Vec<u8>,
) -> Result<Response<Body>, Failure> {
    let client = client(Route { is_direct: route.is_direct || is_loopback(url), ..route })?;
    Ok(client.execute(request.uri(url).body(body)?.try_into()?).await?.into())
}

/// Limits the time of some work with a server, and explains its failure.
pub(super) async fn within<T>(
    limit: Duration,
    url: &Uri,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, FetchError> {
    let host = url.host().unwrap_or_default();
    match tokio::time::timeout(limit, work).await {
        Ok(done) => done.map_err(|error| {
            let FetchError { cause, facts } = explain(&*error);
            cause.because(format!("{host}: {facts}"))
        }),
        Err(_) => Err(Cause::NoAnswer.because(format!("{host} did not answer within {limit:?}"))),
    }
}

/// An error and its causes, from the outside in.
fn causes<'e>(error: &'e (dyn Error + 'static)) -> impl Iterator<Item = &'e (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| match error.downcast_ref::<io::Error>() {
        Some(error) => error.get_ref().map(|inner| inner as _),
        None => (*error).source(),
    })
}

/// Whether the server has closed the connection without an answer.
pub(super) fn is_hang_up(error: &(dyn Error + 'static)) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    causes(error).any(|cause| {
        if let Some(error) = cause.downcast_ref::<hyper::Error>() {
            return error.is_incomplete_message() || error.is_canceled() || error.is_closed();
        }
        let kind = cause.downcast_ref::<io::Error>().map(io::Error::kind);
        matches!(kind, Some(BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof))
    })
}

/// The innermost cause of an error. The outer ones have the URL, which may be a secret.
pub fn explain(error: &(dyn Error + 'static)) -> FetchError {
    let chain: Vec<_> = causes(error).collect();
    let last = chain[chain.len() - 1];
    if let Some(error) = last.downcast_ref::<rustls::Error>() {
        let (cause, facts) = tls::explain(error);
        cause.because(facts)
    } else if last.is::<reqwest::Error>() {
        Cause::Unknown.because("its address is not valid")
    } else if chain.iter().any(|error| error.to_string().starts_with("tunnel error")) {
        Cause::Proxy.because(format!("the proxy gives no connection: {last}"))
    } else {
        let is_silent = chain.iter().any(|error| error.is::<io::Error>());
        if is_silent { Cause::NoAnswer } else { Cause::Unknown }.because(last)
    }
}

/// Reads the body of a small answer.
pub(super) async fn whole(answer: Response<Body>) -> Result<Response<Bytes>, Failure> {
    let (head, body) = answer.into_parts();
    Ok(Response::from_parts(head, Limited::new(body, MAX_BODY).collect().await?.to_bytes()))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};

    use super::*;

    #[tokio::test]
    async fn a_proxy_gets_the_request_and_its_refusal_is_named() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        use_proxies(None, Some(&format!("http://pi:barley@{}", listener.local_addr().unwrap())), &[]);
        let proxy = std::thread::spawn(move || {
            let mut stream = listener.accept().unwrap().0;
            let lines =
                BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
            let seen = lines.collect::<Vec<_>>().join("\n");
            write!(stream, "HTTP/1.1 403 No\r\n\r\n").unwrap();
            seen
        });
        let url = "https://registry.invalid/secret".parse().unwrap();
        let error =
            exchange(TIME_LIMIT, Route::default(), &url, Builder::new(), Vec::new()).await.unwrap_err();
        assert_eq!(error.cause, Cause::Proxy, "{error}");
        assert!(!error.facts.contains("barley") && !error.facts.contains("secret"), "{error}");
        let seen = proxy.join().unwrap();
        assert!(
            seen.starts_with("CONNECT registry.invalid:443 ") && seen.contains("Basic cGk6YmFybGV5"),
            "{seen}"
        );
    }
}
