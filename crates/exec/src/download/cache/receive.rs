//! Receives one file from its server, and continues if the connection breaks.

use std::fs::File;
use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::Bytes;
use hyper::{Response, StatusCode, header};
use ring::digest::{Context, SHA256};
use skep_agent::host::hex;
use skep_http::header as value_of;
use skep_http::request::{Body, explain};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::download::content::{Arrival, Miss, blocking};

/// How long a server may send nothing.
const SILENCE: Duration = Duration::from_secs(20);

/// How often a connection may break without a new byte in between.
const TRIES: u32 = 3;

/// Asks the server of a file for its bytes from a place on.
pub(in crate::download) type Upstream =
    Box<dyn Fn(u64) -> BoxFuture<'static, Result<Response<Body>, Miss>> + Send + Sync>;

pub(super) struct Download {
    upstream: Upstream,
    answer: Response<Body>,
    /// The place in the file of the answer's next byte.
    at: u64,
}

impl Download {
    pub(super) async fn begin(upstream: Upstream) -> Result<Self, Miss> {
        Ok(Self { answer: upstream(0).await?, upstream, at: 0 })
    }

    pub(super) fn length(&self) -> Option<u64> {
        value_of(&self.answer, header::CONTENT_LENGTH.as_str()).parse().ok()
    }

    pub(super) fn modified(&self) -> Option<String> {
        Some(value_of(&self.answer, header::LAST_MODIFIED.as_str()).to_owned())
            .filter(|date| !date.is_empty())
    }

    /// Writes all bytes, and reports each piece. Fails if they do not have the hash.
    pub(super) async fn write(
        mut self,
        file: &Arc<File>,
        sha256: Option<&str>,
        progress: &watch::Sender<Arrival>,
        received: &AtomicU64,
    ) -> Result<(), Miss> {
        // Without a processor's instructions for it, ring hashes twice as fast as sha2.
        let (mut hash, mut written, length) = (Context::new(&SHA256), 0, self.length());
        while let Some(piece) = self.after(written).await? {
            written += piece.len() as u64;
            received.fetch_add(piece.len() as u64, Ordering::Relaxed);
            let file = Arc::clone(file);
            let stored = blocking(move || {
                hash.update(&piece);
                file.as_ref().write_all(&piece).map(|()| hash)
            });
            hash = stored.await.map_err(|error| Miss {
                cause: format!("cannot write to the cache: {error}"),
                ..Miss::unwritten(error)
            })?;
            progress.send_modify(|arrival| arrival.bytes = written);
        }
        let has_hash = sha256.is_none_or(|wanted| hex(hash.finish().as_ref()) == wanted);
        match has_hash && length.is_none_or(|length| length == written) {
            true => Ok(()),
            false => Err(Miss::failed("the server has sent a file with a wrong hash or length")),
        }
    }

    /// The next bytes after the first `written`. None at the end.
    async fn after(&mut self, written: u64) -> Result<Option<Bytes>, Miss> {
        let mut tries = 0;
        loop {
            let cause = match timeout(SILENCE, self.answer.frame()).await {
                Ok(None) => return Ok(None),
                Ok(Some(Ok(frame))) => {
                    let piece = frame.into_data().unwrap_or_default();
                    // A server that cannot continue sends the beginning again.
                    let known = (written - self.at).min(piece.len() as u64) as usize;
                    self.at += piece.len() as u64;
                    match known < piece.len() {
                        true => return Ok(Some(piece.slice(known..))),
                        false => continue,
                    }
                }
                Ok(Some(Err(error))) => explain(&error).facts,
                Err(_) => format!("the server has sent nothing for {} s", SILENCE.as_secs()),
            };
            loop {
                if tries == TRIES {
                    return Err(Miss::failed(format!("the download broke off: {cause}")));
                }
                sleep(Duration::from_secs(tries.into())).await;
                tries += 1;
                if let Ok(answer) = (self.upstream)(written).await {
                    self.at = if answer.status() == StatusCode::PARTIAL_CONTENT { written } else { 0 };
                    self.answer = answer;
                    break;
                }
            }
        }
    }
}
