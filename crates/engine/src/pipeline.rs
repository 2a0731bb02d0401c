//! Sends many requests in one round trip. The engine answers them in their order.
//!
//! hyper sends a request only after the last answer, so this writes them itself.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use httparse::Status::Complete;
use hyper::StatusCode;
use serde_json::Value;
use skep_agent::host::locked;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout};

use super::Api;

/// After this time, each request is sent in the usual way, which names the cause of a failure.
const LIMIT: Duration = Duration::from_secs(10);

/// A path, and the body of a POST request.
type Request = (String, Option<Value>);

#[derive(Debug, PartialEq)]
pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) body: Vec<u8>,
}

/// The answers that no caller has taken yet.
#[derive(Default)]
pub(super) struct Answers(Mutex<Vec<(Request, Answer)>>);

impl Answers {
    /// Each one is given once, so that a poll sees changes.
    pub(super) fn take(&self, path: &str, body: Option<&Value>) -> Option<Answer> {
        let mut all = locked(&self.0);
        let place = all.iter().position(|(own, _)| own.0 == path && own.1.as_ref() == body)?;
        Some(all.remove(place).1)
    }
}

impl Api {
    /// From now on, each snapshot takes one round trip, for this engine and its clones. That needs a second relay.
    pub fn pipeline_snapshots(&self) {
        self.relay.pipelines_snapshots.store(true, Ordering::Relaxed);
    }

    pub(super) async fn having_read_if_pipelined(&self, paths: &[&str]) -> Self {
        if self.relay.pipelines_snapshots.load(Ordering::Relaxed) {
            self.having_read(paths).await
        } else {
            self.clone()
        }
    }

    /// Sends GET requests together. The result is the same engine, which answers each of them once without a round trip.
    pub async fn having_read(&self, paths: &[&str]) -> Self {
        self.having_asked(paths.iter().map(|path| ((*path).to_owned(), None)).collect()).await
    }

    /// The same for requests with bodies. They must change nothing, because they may be sent again.
    pub async fn having_asked(&self, requests: Vec<Request>) -> Self {
        if requests.is_empty() {
            return self.clone();
        }
        let begun = Instant::now();
        let answers = timeout(LIMIT, self.exchange(&requests)).await.unwrap_or_default().unwrap_or_default();
        if answers.len() < requests.len() {
            // Otherwise each poll of a silent engine would wait twice.
            self.relay.pipelines_snapshots.store(false, Ordering::Relaxed);
        }
        tracing::debug!(ms = begun.elapsed().as_millis(), "engine: {} requests together", answers.len());
        let answers = Answers(Mutex::new(requests.into_iter().zip(answers).collect()));
        Self { ahead: Arc::new(answers), ..self.clone() }
    }

    async fn exchange(&self, requests: &[Request]) -> Option<Vec<Answer>> {
        // The stream is taken out while it is in use. If the exchange fails or is cancelled, it is dropped.
        let mut kept = self.relay.pipeline.lock().await;
        let mut stream = match kept.take() {
            Some(stream) => stream,
            None => self.relay.stream().await.ok()?,
        };
        let (mut output, mut input) = tokio::io::split(&mut stream);
        let send = async {
            input.write_all(String::from_iter(requests.iter().map(text)).as_bytes()).await?;
            input.flush().await
        };
        let receive = async {
            let mut answers = Vec::new();
            let mut bytes = Vec::with_capacity(1 << 18);
            while answers.len() < requests.len() && output.read_buf(&mut bytes).await? > 0 {
                while let Some((answer, rest)) = first_answer(&bytes) {
                    answers.push(answer);
                    bytes.drain(..bytes.len() - rest.len());
                }
            }
            Ok(answers)
        };
        let ((), answers) = tokio::try_join!(send, receive).ok()?;
        if answers.len() == requests.len() {
            *kept = Some(stream);
        }
        Some(answers)
    }
}

fn text((path, body): &Request) -> String {
    match body.as_ref().map(Value::to_string) {
        None => format!("GET {path} HTTP/1.1\r\nHost: docker\r\n\r\n"),
        Some(body) => format!(
            "POST {path} HTTP/1.1\r\nHost: docker\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        ),
    }
}

/// An answer, and what follows it. None until it is whole.
fn first_answer(bytes: &[u8]) -> Option<(Answer, &[u8])> {
    let mut headers = [httparse::EMPTY_HEADER; 32];
    let mut head = httparse::Response::new(&mut headers);
    let Ok(Complete(start)) = head.parse(bytes) else { return None };
    let status = StatusCode::from_u16(head.code?).ok()?;
    let Some(length) = head.headers.iter().find(|it| it.name.eq_ignore_ascii_case("content-length")) else {
        return chunks(&bytes[start..]).map(|(body, rest)| (Answer { status, body }, rest));
    };
    let (body, rest) = bytes[start..].split_at_checked(str::from_utf8(length.value).ok()?.parse().ok()?)?;
    Some((Answer { status, body: body.to_vec() }, rest))
}

fn chunks(mut bytes: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let mut all = Vec::new();
    loop {
        let Ok(Complete((start, size))) = httparse::parse_chunk_size(bytes) else { return None };
        let (chunk, rest) = bytes[start..].split_at_checked(size.try_into().ok()?)?;
        bytes = rest.strip_prefix(b"\r\n")?;
        if chunk.is_empty() {
            return Some((all.concat(), bytes));
        }
        all.push(chunk);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WHOLE: &str = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n[1]";
    const CHUNKED: &str =
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n[\r\n2\r\n2]\r\n0\r\n\r\n";
    const REFUSED: &str = "HTTP/1.1 503 -\r\nContent-Length: 9\r\n\r\nno leader";

    #[test]
    fn no_beginning_of_an_answer_counts_as_one() {
        for text in [WHOLE, CHUNKED].map(str::as_bytes) {
            assert!((0..text.len()).all(|end| first_answer(&text[..end]).is_none()));
        }
    }

    #[tokio::test]
    async fn snapshots_share_one_relay_and_wait_for_no_single_answer() {
        let (near, mut far) = tokio::io::duplex(4096);
        let near = Mutex::new(Some(near));
        let api =
            Api::new(move || std::future::ready(Ok(locked(&near).take().expect("one relay is enough"))));
        api.pipeline_snapshots();
        let engine = async {
            for _ in 0..2 {
                let mut asked = Vec::new();
                while !asked.ends_with(text(&("/nodes".to_owned(), None)).as_bytes()) {
                    far.read_buf(&mut asked).await.unwrap();
                }
                far.write_all("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]".repeat(3).as_bytes())
                    .await
                    .unwrap();
            }
        };
        let polls = async {
            api.task_snapshot().await.unwrap();
            api.task_snapshot().await.unwrap();
        };
        tokio::join!(engine, polls);
    }

    #[tokio::test]
    async fn each_request_gets_its_own_answer_once() {
        let stream = || {
            Ok(tokio::io::join(std::io::Cursor::new([WHOLE, CHUNKED, REFUSED].concat()), tokio::io::sink()))
        };
        let api =
            Api::new(move || std::future::ready(stream())).having_read(&["/a", "/b", "/c", "/lost"]).await;
        assert_eq!(api.list("list", "/b").await.unwrap(), [2]);
        assert_eq!(api.list("list", "/a").await.unwrap(), [1]);
        assert!(matches!(api.list("list", "/c").await, Err(crate::Error::Refused { status: 503, .. })));
        assert_eq!(["/a", "/lost"].map(|path| api.ahead.take(path, None)), [None, None]);
    }
}
