//! Sends a request that may be repeated, and waits as long as its server asks for.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use hyper::http::request::Builder;
use hyper::{Response, StatusCode, Uri};
use jiff::Timestamp;
use skep_agent::host::locked;
use skep_base::fetch::{Cause, FetchError};

use super::request::{self, Body, Failure, Route};
use super::{Trust, header, origin};

/// How long a server that was silent is not tried again. Otherwise each file would wait for it.
const PAUSE: Duration = Duration::from_secs(5);

/// How long all waits for one request may take. Docker Hub's limit asks for hours.
const PATIENCE: Duration = Duration::from_secs(30);

/// The servers that were silent, and when.
static SILENT: Mutex<Vec<(String, Instant)>> = Mutex::new(Vec::new());

/// `limit` is for the head of each answer.
pub(super) async fn send(
    limit: Duration,
    trust: &Trust,
    url: &Uri,
    request: impl Fn() -> Builder,
    body: &str,
) -> Result<Response<Body>, FetchError> {
    let _waiting = skep_wait::stop::waiting();
    let (server, mut patience) = (origin(url), PATIENCE);
    locked(&SILENT).retain(|(_, when)| when.elapsed() < PAUSE);
    if locked(&SILENT).iter().any(|(silent, _)| *silent == server) {
        return Err(Cause::NoAnswer.because(format!("{} does not answer", url.host().unwrap_or_default())));
    }
    loop {
        let (route, begun) =
            (Route { trust: trust.clone(), is_direct: false, is_kept: true }, Instant::now());
        let answer = request::within(limit, url, begin(route, url, &request, body)).await;
        let answer = answer.inspect_err(|_| {
            locked(&SILENT).extend((begun.elapsed() >= limit).then(|| (server.clone(), Instant::now())));
        })?;
        match wait(&answer, Timestamp::now()).filter(|wait| *wait <= patience) {
            Some(wait) => {
                patience -= wait;
                tokio::time::sleep(wait).await;
            }
            None => return Ok(answer),
        }
    }
}

/// A server may close a kept connection at the moment at which it is used again. Then a new connection gets the request.
async fn begin(
    route: Route,
    url: &Uri,
    request: impl Fn() -> Builder,
    body: &str,
) -> Result<Response<Body>, Failure> {
    match request::begin(route.clone(), url, request(), body.into()).await {
        Err(error) if request::is_hang_up(&*error) => {}
        answer => return answer,
    }
    request::begin(Route { is_kept: false, ..route }, url, request(), body.into()).await
}

/// After how long the server wants to be asked again: at least a second.
fn wait<B>(answer: &Response<B>, now: Timestamp) -> Option<Duration> {
    let is_busy = matches!(answer.status(), StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE);
    let seconds = retry_after(answer, now).filter(|_| is_busy)?;
    Some(Duration::from_secs(seconds.max(1).unsigned_abs()))
}

/// The seconds that the header `Retry-After` asks for. It has a number or a date.
pub fn retry_after<B>(answer: &Response<B>, now: Timestamp) -> Option<i64> {
    let text = header(answer, "retry-after").trim();
    let until = || Some(jiff::fmt::rfc2822::parse(text).ok()?.timestamp().as_second() - now.as_second());
    text.parse().ok().map(|seconds: f64| seconds.ceil() as i64).or_else(until)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn read_request(stream: &TcpStream) {
        BufReader::new(stream).lines().find(|line| line.as_ref().unwrap().is_empty());
    }

    #[tokio::test]
    async fn a_request_is_repeated_once_if_the_server_hangs_up() {
        for (hang_ups, is_answered) in [(1, true), (2, false)] {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
            std::thread::spawn(move || {
                for (count, mut stream) in listener.incoming().flatten().enumerate() {
                    read_request(&stream);
                    if count >= hang_ups {
                        return write!(stream, "HTTP/1.1 200 OK\r\n\r\n").unwrap();
                    }
                }
            });
            let answer = send(Duration::from_secs(60), &Trust::default(), &url, Builder::new, "").await;
            assert_eq!(answer.is_ok(), is_answered, "{hang_ups}");
        }
    }

    #[test]
    fn a_wait_is_a_number_or_a_date() {
        let now = "2026-01-05T10:00:00Z".parse().unwrap();
        for (status, text, seconds) in [
            (429, "7", Some(7)),
            (503, "0", Some(1)),
            (429, "Mon, 05 Jan 2026 10:00:09 GMT", Some(9)),
            (429, "", None),
            (404, "7", None),
        ] {
            let answer = Response::builder().status(status).header("retry-after", text).body(()).unwrap();
            assert_eq!(wait(&answer, now), seconds.map(Duration::from_secs), "{status} {text}");
        }
    }
}
