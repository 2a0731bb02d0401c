//! The smallest part of HTTP that can talk to an engine over its socket.
//!
//! It is HTTP 1.0, so that the answer ends with the connection and is never chunked.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

/// Limit for an answer, in bytes. A swarm of a thousand nodes needs far less.
const MAX_ANSWER: usize = 32 << 20;

/// The socket of the system's engine.
pub(crate) const SOCKET: &str = "/run/docker.sock";

/// Requests `path` and parses the JSON answer. Waits at most `limit`.
///
/// # Errors
/// Fails with the error message of the system or of the engine.
pub(crate) fn get(socket: &Path, path: &str, limit: Duration) -> Result<Value, String> {
    let request = format!("GET {path}");
    json(&send(socket, &request, "", limit)?).map_err(|cause| format!("{request}: {cause}"))
}

/// Sends a request such as `POST /volumes/create` with a body of JSON, and returns the body of the answer.
///
/// # Errors
/// Like [`get`].
pub(crate) fn send(socket: &Path, request: &str, body: &str, limit: Duration) -> Result<Vec<u8>, String> {
    send_with(socket, request, "", body, limit)
}

/// Like [`send`], with more lines of headers.
pub(crate) fn send_with(
    socket: &Path,
    request: &str,
    headers: &str,
    body: &str,
    limit: Duration,
) -> Result<Vec<u8>, String> {
    let head =
        format!("{headers}Host: docker\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
    let text = format!("{request} HTTP/1.0\r\n{head}\r\n\r\n{body}");
    let answer = ask(socket, &text, Instant::now() + limit).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock | ErrorKind::TimedOut => {
            format!("{request}: no answer within {} s", limit.as_secs())
        }
        _ => format!("{request} over {}: {error}", socket.display()),
    })?;
    body_of(&answer).map(Vec::from).map_err(|cause| format!("{request}: {cause}"))
}

fn ask(socket: &Path, request: &str, deadline: Instant) -> std::io::Result<Vec<u8>> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_write_timeout(Some(left(deadline)?))?;
    stream.write_all(request.as_bytes())?;
    let (mut answer, mut buffer) = (Vec::new(), [0; 16 << 10]);
    loop {
        stream.set_read_timeout(Some(left(deadline)?))?;
        match stream.read(&mut buffer)? {
            0 => return Ok(answer),
            read => answer.extend_from_slice(&buffer[..read]),
        }
        if answer.len() > MAX_ANSWER {
            return Err(std::io::Error::other(format!("the answer is longer than {MAX_ANSWER} bytes")));
        }
    }
}

/// The time until a deadline. Fails with [`ErrorKind::TimedOut`] if it is over.
pub(crate) fn left(deadline: Instant) -> std::io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(ErrorKind::TimedOut.into()) } else { Ok(left) }
}

/// The body of a successful answer, or the `message` of an error.
fn body_of(answer: &[u8]) -> Result<&[u8], String> {
    let end = answer.windows(4).position(|window| window == b"\r\n\r\n").ok_or("the answer is cut short")?;
    let (head, body) = (String::from_utf8_lossy(&answer[..end]), &answer[end + 4..]);
    let status = head.lines().next().unwrap_or_default().to_owned();
    if status.split(' ').nth(1).is_some_and(|code| code.starts_with('2')) {
        return Ok(body);
    }
    let message = json(body).ok().and_then(|body| Some(body.get("message")?.as_str()?.trim().to_owned()));
    Err(message.unwrap_or(status))
}

pub(crate) fn json(body: &[u8]) -> Result<Value, String> {
    serde_json::from_slice(body).map_err(|error| format!("the answer is not JSON: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(answer: &[u8]) -> Result<Value, String> {
        json(body_of(answer)?)
    }

    #[test]
    fn answers() {
        for (answer, expected) in [
            ("HTTP/1.0 200 OK\r\nA: b\r\n\r\n{\"a\":1}", Ok(serde_json::json!({"a": 1}))),
            (
                "HTTP/1.0 503 Service Unavailable\r\n\r\n{\"message\":\"no leader\"}\n",
                Err("no leader".to_owned()),
            ),
            ("HTTP/1.0 404 Not Found\r\n\r\n404 page not found", Err("HTTP/1.0 404 Not Found".to_owned())),
            ("HTTP/1.0 200 OK\r\n", Err("the answer is cut short".to_owned())),
            ("", Err("the answer is cut short".to_owned())),
        ] {
            assert_eq!(parse(answer.as_bytes()), expected, "{answer:?}");
        }
        assert!(parse(b"HTTP/1.0 200 OK\r\n\r\n{\"a\":").unwrap_err().starts_with("the answer is not JSON"));
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_are_an_answer_or_an_error(bytes: Vec<u8>) {
            let _ = parse(&bytes);
        }
    }
}
