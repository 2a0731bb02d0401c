//! A TCP connection that can acknowledge received data at once.
//!
//! OpenSSH's server leaves Nagle's algorithm on until its first session has begun: it sends nothing more until
//! everything that it sent is acknowledged. After the login it announces its host keys, and skep sends no reply to
//! them. So the server's answer to the first request waits for an acknowledgement. This computer's kernel delays that
//! acknowledgement by 40 ms, in the hope of data to send with it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedReadHalf;

use super::route::Stream;

/// Whether to acknowledge received data now. Shared with the code that knows what was received.
#[derive(Debug, Clone, Default)]
pub(super) struct Acknowledgement(Arc<AtomicBool>);

impl Acknowledgement {
    /// Sends the acknowledgement at the next read from the connection.
    pub(super) fn hurry(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn is_due(&self) -> bool {
        self.0.swap(false, Ordering::Relaxed)
    }
}

/// The receiving half of a connection that can acknowledge at once: `TCP_QUICKACK` in tcp(7).
struct QuickAckReader {
    stream: OwnedReadHalf,
    acknowledgement: Acknowledgement,
}

/// Lets `acknowledgement` decide when to acknowledge at once. Also turns off Nagle's algorithm, which would delay each
/// request, since requests are small and wait for their answers. If the socket does not support one of these options,
/// the connection works without it.
pub(super) fn prompt(stream: TcpStream, acknowledgement: Acknowledgement) -> impl Stream + 'static {
    let _ = stream.set_nodelay(true);
    let (stream, writer) = stream.into_split();
    tokio::io::join(QuickAckReader { stream, acknowledgement }, writer)
}

impl AsyncRead for QuickAckReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.acknowledgement.is_due() {
            // macOS has no such option.
            #[cfg(target_os = "linux")]
            let _ = self.stream.as_ref().set_quickack(true);
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}
