//! One HTTP request from this computer.

use std::error::Error;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, Uri, header};
use hyper_util::rt::TokioIo;
use secrecy::{ExposeSecret, SecretString};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};

use super::{Cause, FetchError};

pub(super) const TIME_LIMIT: Duration = Duration::from_secs(5);
const MAX_BODY: usize = 4 << 20;

pub(super) type Failure = Box<dyn Error + Send + Sync>;
pub(super) type Connection = hyper::client::conn::http1::SendRequest<Full<Bytes>>;

/// Trusts what this computer trusts.
static TLS: LazyLock<Result<TlsConnector, rustls::Error>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    #[expect(
        deprecated,
        reason = "the other provider would be a second stack of cryptography, see deny.toml"
    )]
    let config = ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    Ok(Arc::new(
        config.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth(),
    )
    .into())
});

pub(super) async fn request(
    method: Method,
    url: &Uri,
    accept: &str,
    authorization: Option<&SecretString>,
) -> Result<Response<Bytes>, FetchError> {
    let mut request = Request::builder().method(method).header(header::ACCEPT, accept);
    if let Some(authorization) = authorization {
        request = request.header(header::AUTHORIZATION, authorization.expose_secret());
    }
    exchange(TIME_LIMIT, url, request, Vec::new()).await
}

/// Sends a request that has its method and its own headers.
pub async fn send(url: &Uri, request: Builder, body: Vec<u8>) -> Result<Response<Bytes>, String> {
    send_within(TIME_LIMIT, url, request, body).await
}

/// Like [`send`], with another time limit. An error names the host, and no other part of the URL.
pub async fn send_within(
    limit: Duration,
    url: &Uri,
    request: Builder,
    body: Vec<u8>,
) -> Result<Response<Bytes>, String> {
    exchange(limit, url, request, body).await.map_err(|error| match error.cause {
        Cause::UnknownAuthority => error.with_help(),
        Cause::NoTls => format!("{error}; try `http://`"),
        _ => error.facts,
    })
}

async fn exchange(
    limit: Duration,
    url: &Uri,
    request: Builder,
    body: Vec<u8>,
) -> Result<Response<Bytes>, FetchError> {
    within(limit, url, async {
        let request = addressed(url, request).body(body.into())?;
        whole(connect(url).await?.send_request(request).await?).await
    })
    .await
}

/// Adds the path, and the headers that each request has.
pub(super) fn addressed(url: &Uri, request: Builder) -> Builder {
    let host = url.host().unwrap_or_default();
    request
        .uri(url.path_and_query().map_or("/", |path| path.as_str()))
        .header(header::HOST, url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}")))
        .header(header::USER_AGENT, concat!("skep/", env!("CARGO_PKG_VERSION")))
}

/// Limits the time of some work with a server, and explains its failure.
pub(super) async fn within<T>(
    limit: Duration,
    url: &Uri,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, FetchError> {
    let host = url.host().unwrap_or_default();
    let done = tokio::time::timeout(limit, work).await;
    done.map_err(|_| Cause::NoAnswer.because(format!("{host} did not answer within {limit:?}")))?.map_err(
        |error| {
            let cause = if error.is::<std::io::Error>() { Cause::NoAnswer } else { Cause::Unknown };
            let (cause, facts) = explain_tls(&*error).unwrap_or_else(|| (cause, error.to_string()));
            cause.because(format!("{host}: {facts}"))
        },
    )
}

/// Why TLS has failed. None for any other error.
fn explain_tls(error: &(dyn Error + 'static)) -> Option<(Cause, String)> {
    use rustls::CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext, UnknownIssuer};
    let dated = |state: &str| {
        let now = jiff::Timestamp::now().strftime("%F %R UTC");
        (
            Cause::CertificateDate,
            format!("its certificate {state}, or the clock of this computer is wrong: it shows {now}"),
        )
    };
    Some(match error.downcast_ref::<std::io::Error>()?.get_ref()?.downcast_ref()? {
        rustls::Error::InvalidCertificate(UnknownIssuer) => {
            (Cause::UnknownAuthority, "this computer does not trust the issuer of its certificate".to_owned())
        }
        rustls::Error::InvalidCertificate(Expired | ExpiredContext { .. }) => dated("has expired"),
        rustls::Error::InvalidCertificate(NotValidYet | NotValidYetContext { .. }) => {
            dated("is not valid yet")
        }
        rustls::Error::InvalidMessage(_) => (Cause::NoTls, "it does not speak TLS on this port".to_owned()),
        other => (Cause::Unknown, other.to_string()),
    })
}

pub(super) async fn connect(url: &Uri) -> Result<Connection, Failure> {
    let (host, is_plain) =
        (url.host().unwrap_or_default().trim_matches(['[', ']']), url.scheme_str() == Some("http"));
    let stream =
        TcpStream::connect((host, url.port_u16().unwrap_or(if is_plain { 80 } else { 443 }))).await?;
    match is_plain {
        true => begin(stream).await,
        false => begin(TLS.clone()?.connect(host.to_owned().try_into()?, stream).await?).await,
    }
}

async fn begin(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Result<Connection, Failure> {
    let (sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender)
}

/// Reads the body of a small answer.
pub(super) async fn whole(answer: Response<Incoming>) -> Result<Response<Bytes>, Failure> {
    let (head, body) = answer.into_parts();
    Ok(Response::from_parts(head, Limited::new(body, MAX_BODY).collect().await?.to_bytes()))
}
