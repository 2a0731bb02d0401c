//! `skep-agent get-image NAME` and `ask-image NAME OTHER`: whether this node has an image or can get it.
//!
//! The limited login of `skep serve` may run them. Their input is the login to the registry, in the engine's form.

use std::io::{self, Read, Write};
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::Streams;
use crate::host::http::{self, SOCKET};

/// Pulls the image, unless the node has it.
pub const GET: &str = "get-image";
/// Asks the registry for the other name, unless the node has the image.
pub const ASK: &str = "ask-image";
/// What the output begins with if the engine has failed. Its message follows.
pub const REFUSED: &str = "refused: ";

pub(super) fn run(name: &str, other: Option<&str>) -> io::Result<()> {
    let (mut streams, mut login) = (Streams::greet()?, String::new());
    (&mut streams.input).take(64 << 10).read_to_string(&mut login)?;
    let is_plain = |word: &str| word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/@=[]".contains(c));
    if ![name, other.unwrap_or_default(), &login].into_iter().all(is_plain) {
        return Err(io::Error::other("that is not the name of an image, or not a login"));
    }
    if let Err(message) = request(name, other, &login) {
        writeln!(streams.output, "{REFUSED}{message}")?;
    }
    Ok(())
}

fn request(name: &str, other: Option<&str>, login: &str) -> Result<(), String> {
    let send = |request: String, seconds| {
        let header = format!("X-Registry-Auth: {login}\r\n");
        let answer = http::send_with(Path::new(SOCKET), &request, &header, "", Duration::from_secs(seconds));
        answer.map_err(|cause| cause.trim_start_matches(&request).trim_start_matches(": ").to_owned())
    };
    if send(format!("GET /images/{name}/json"), 60).is_ok() {
        return Ok(());
    }
    if let Some(other) = other {
        return send(format!("GET /distribution/{other}/json"), 120).map(drop);
    }
    // The engine answers before it begins, and reports failures in the lines that follow.
    let lines = send(format!("POST /images/create?fromImage={name}"), 1800)?;
    let mut lines = serde_json::Deserializer::from_slice(&lines).into_iter::<Value>().map_while(Result::ok);
    lines.find_map(|line| line["errorDetail"]["message"].as_str().map(str::to_owned)).map_or(Ok(()), Err)
}
