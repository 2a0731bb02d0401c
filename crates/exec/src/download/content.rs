//! The bytes of a file that is whole or still arrives. Any number of readers follow it, each at its own pace.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use futures_util::stream::{self, Stream, TryStreamExt};
use hyper::StatusCode;
use hyper::body::Bytes;
use skep_base::fetch::{Cause, FetchError};
use tokio::sync::watch;

/// How many bytes a reader holds in memory.
const PIECE: u64 = 128 << 10;

/// Why a file cannot be served.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{cause}")]
pub struct Miss {
    pub(super) status: StatusCode,
    pub(super) cause: String,
    pub(super) kind: Cause,
}

impl From<Miss> for FetchError {
    fn from(miss: Miss) -> Self {
        miss.kind.because(miss.cause)
    }
}

impl Miss {
    pub(super) fn of_kind(self, kind: Cause) -> Self {
        Self { kind, ..self }
    }

    /// The cache cannot take a file.
    pub(super) fn unwritten(error: io::Error) -> Self {
        let is_full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        Self::failed(error).of_kind(if is_full { Cause::DiskFull } else { Cause::Unknown })
    }

    /// The file may exist, but this computer could not get it.
    pub(super) fn failed(cause: impl ToString) -> Self {
        Self { status: StatusCode::BAD_GATEWAY, cause: cause.to_string(), kind: Cause::Unknown }
    }

    pub(super) fn absent(cause: impl ToString) -> Self {
        Self { status: StatusCode::NOT_FOUND, cause: cause.to_string(), kind: Cause::Unknown }
    }

    /// A client has asked for something that is not meant for it.
    pub(super) fn unknown() -> Self {
        Self::absent("skep has no such file")
    }

    pub(super) fn forbidden(cause: impl ToString) -> Self {
        Self { status: StatusCode::FORBIDDEN, cause: cause.to_string(), kind: Cause::Unknown }
    }
}

/// How far a download has come.
#[derive(Debug, Clone, Default)]
pub(super) struct Arrival {
    pub(super) bytes: u64,
    /// None while it goes on.
    pub(super) end: Option<Result<(), Miss>>,
}

/// A file, or a part of one.
#[derive(Debug, Clone)]
pub(crate) struct Content {
    pub(super) file: Arc<File>,
    /// Where it begins in `file`.
    pub(super) start: u64,
    /// None if its server has not named the length.
    pub(super) length: Option<u64>,
    /// The header `Last-Modified` of its server. apt needs it to ask that server later what has changed.
    pub(super) modified: Option<String>,
    pub(super) arrival: watch::Receiver<Arrival>,
}

impl Content {
    /// Bytes that are all there.
    pub(super) fn part(file: Arc<File>, start: u64, length: u64) -> Self {
        let arrival = watch::channel(Arrival { bytes: length, end: Some(Ok(())) }).1;
        Self { file, start, length: Some(length), modified: None, arrival }
    }

    /// The bytes from `from` on, as they arrive. Ends with an error if the download fails.
    pub(super) fn pieces(self, from: u64) -> impl Stream<Item = Result<Bytes, Miss>> + Send {
        stream::try_unfold((self, from), async |(mut content, at)| {
            let Arrival { bytes, end } = content.wait_for(|arrival| arrival.bytes > at).await?;
            end.transpose()?;
            if bytes <= at {
                return Ok(None);
            }
            let (file, place, length) =
                (Arc::clone(&content.file), content.start + at, PIECE.min(bytes - at));
            let piece = blocking(move || {
                let mut piece = vec![0; length as usize];
                file.read_exact_at(&mut piece, place).map(|()| piece)
            });
            let piece = piece.await.map_err(Miss::failed)?;
            Ok(Some((piece.into(), (content, at + length))))
        })
    }

    /// Waits for the end of the download. Returns the length.
    pub(super) async fn complete(&mut self) -> Result<u64, Miss> {
        let Arrival { bytes, end } = self.wait_for(|_| false).await?;
        end.transpose().map(|_| bytes)
    }

    /// All bytes, if they are at most `most`.
    pub(super) async fn whole(mut self, most: u64) -> Result<Vec<u8>, Miss> {
        if self.length > Some(most) || self.complete().await? > most {
            return Err(Miss::failed(format!("it has more than {most} bytes")));
        }
        self.pieces(0).map_ok(Vec::from).try_concat().await
    }

    async fn wait_for(&mut self, is_enough: impl Fn(&Arrival) -> bool) -> Result<Arrival, Miss> {
        let arrival = self.arrival.wait_for(|arrival| arrival.end.is_some() || is_enough(arrival)).await;
        arrival.map(|arrival| arrival.clone()).map_err(|_| Miss::failed("the download was given up"))
    }
}

/// Waits for the disk without holding up the connections, which share one thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
