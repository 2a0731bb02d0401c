//! The agent's frames over asynchronous streams.

use std::io;

use serde::de::DeserializeOwned;
use skep_agent::wire::frame::{decode, length};
use tokio::io::{AsyncRead, AsyncReadExt};

/// Like [`skep_agent::wire::frame::read`].
pub async fn receive<M: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<M>> {
    let mut head = Vec::with_capacity(4);
    (&mut *stream).take(4).read_to_end(&mut head).await?;
    let Some(length) = length(&head)? else { return Ok(None) };
    let mut json = Vec::new();
    (&mut *stream).take(length as u64).read_to_end(&mut json).await?;
    decode(&json, length).map(Some)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use skep_agent::wire::{Body, Request, frame};

    use super::*;

    fn receive_all(mut bytes: &[u8]) -> io::Result<Vec<Request>> {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let mut all = Vec::new();
            while let Some(message) = receive(&mut bytes).await? {
                all.push(message);
            }
            Ok(all)
        })
    }

    fn read_all(mut bytes: &[u8]) -> io::Result<Vec<Request>> {
        std::iter::from_fn(|| frame::read(&mut bytes).transpose()).collect()
    }

    #[test]
    fn what_is_sent_is_received() {
        let requests: Vec<_> = (0..3).map(|id| Request { id, body: Body::Unlock }).collect();
        let bytes: Vec<u8> =
            requests.iter().flat_map(|request| frame::encode(request).expect("short")).collect();
        assert_eq!(receive_all(&bytes).expect("whole frames"), requests);
    }

    #[test]
    fn what_is_refused_is_refused_alike() {
        for bytes in [&b"\0\0"[..], b"\0\0\0\x05{}", b"\0\0\0\x02{}", b"\xff\xff\xff\xff{}"] {
            let (read, received) = (read_all(bytes), receive_all(bytes));
            assert_eq!(
                received.expect_err("no frame").kind(),
                read.expect_err("no frame").kind(),
                "{bytes:?}"
            );
        }
    }

    proptest! {
        #[test]
        fn both_readers_agree_about_any_bytes(bytes: Vec<u8>) {
            let kind = |read: io::Result<Vec<Request>>| read.map_err(|error| error.kind());
            prop_assert_eq!(kind(read_all(&bytes)), kind(receive_all(&bytes)));
        }
    }
}
