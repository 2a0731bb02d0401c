//! Gives one message to one target. An error never has what a server or a command answered: that may repeat a secret.

use std::process::Stdio;
use std::time::Duration;

use hyper::body::Bytes;
use hyper::{Response, Uri};
use jiff::Timestamp;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;
use skep_inventory::notify::Target;
use tokio::io::AsyncWriteExt;

use super::request::{self, Envelope, Request};
use super::rules::{HOUR, MINUTE};

/// A try that is given up too early may have arrived, and the next one then repeats the message.
const TIME_LIMIT: Duration = Duration::from_secs(20);

/// Why a message has not arrived.
pub(super) struct Failure {
    pub(super) cause: String,
    /// How many seconds the server wants to be left alone.
    pub(super) wait: Option<i64>,
}

impl From<String> for Failure {
    fn from(cause: String) -> Self {
        Self { cause, wait: None }
    }
}

pub(super) async fn message(target: &Target, envelope: &Envelope<'_>) -> Result<(), Failure> {
    match target {
        Target::Url(address) => call(request::of(address, envelope), envelope.now).await,
        Target::Command(command) => Ok(run(&command.0, envelope, TIME_LIMIT).await?),
    }
}

pub(super) async fn call(request: Request, now: Timestamp) -> Result<(), Failure> {
    let url: Uri = request.url.parse().map_err(|_| "its address is too long".to_owned())?;
    let head = hyper::Request::builder().method(request.method);
    let head = request.headers.into_iter().fold(head, |head, (name, value)| head.header(name, value));
    let answer = skep_http::request::send_within(TIME_LIMIT, &url, head, request.body).await?;
    let status = answer.status();
    let help = match status.as_u16() {
        200..300 => return Ok(()),
        300..400 => "skep follows no redirection, so write the final address",
        401 | 403 => "check the token or the login in the address",
        429 => "skep waits as long as it asks",
        400..500 => "check the address",
        _ => "the fault is at the server",
    };
    let wait = retry_after(&answer, now).or((status == 429).then_some(MINUTE));
    Err(Failure {
        cause: format!("it answered {status}; {help}"),
        wait: wait.map(|wait| wait.clamp(1, HOUR)),
    })
}

/// Discord, Telegram and Matrix may say it in the body.
fn retry_after(answer: &Response<Bytes>, now: Timestamp) -> Option<i64> {
    let body: Value = serde_json::from_slice(answer.body()).unwrap_or_default();
    let seconds = [
        body["retry_after"].as_f64(),
        body["parameters"]["retry_after"].as_f64(),
        body["retry_after_ms"].as_f64().map(|time| time / 1000.0),
    ];
    let in_body = seconds.into_iter().flatten().next().map(|seconds| seconds.ceil() as i64);
    skep_http::retry_after(answer, now).or(in_body)
}

pub(super) async fn run(command: &str, envelope: &Envelope<'_>, limit: Duration) -> Result<(), String> {
    let mut child = tokio::process::Command::new("sh")
        .args(["-c", command])
        .env("SKEP_TITLE", envelope.title())
        .env("SKEP_URGENT", if envelope.message.is_urgent() { "1" } else { "0" })
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| format!("cannot start `sh`: {error}"))?;
    let group = child.id().and_then(|id| id.try_into().ok()).map(Pid::from_raw);
    let text = envelope.whole(16_000, String::from) + "\n";
    let finish = async {
        if let Some(mut input) = child.stdin.take() {
            // A command may use only the title, and end without reading.
            let _ = input.write_all(text.as_bytes()).await;
        }
        child.wait().await
    };
    match tokio::time::timeout(limit, finish).await {
        Ok(Ok(status)) if status.success() => Ok(()),
        Ok(Ok(status)) if status.code() == Some(127) => Err("its program is not installed here".to_owned()),
        Ok(Ok(status)) => Err(format!("it ended with {status}; run it yourself to see why")),
        Ok(Err(error)) => Err(format!("cannot wait for it: {error}")),
        Err(_) => {
            let _ = group.map(|group| killpg(group, Signal::SIGKILL));
            Err(format!("it did not end within {limit:?}"))
        }
    }
}
