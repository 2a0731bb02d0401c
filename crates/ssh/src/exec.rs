//! A running remote command in three parts that can be used separately: its input, its output and its end.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures_util::stream::{self, BoxStream, StreamExt, TryStreamExt};
use russh::Channel;
use russh::client::Msg;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio_util::bytes::Bytes;
use tokio_util::io::StreamReader;

use super::exec_error::ExecError;
use super::handler::ConnectionState;
use super::pump::{Ending, Pump};

/// How many bytes of a command's standard error are kept. Earlier bytes are dropped.
const STDERR_KEPT: usize = 8 * 1024;

/// A running remote command.
///
/// `tokio::io::join(exec.stdout, exec.stdin)` makes one stream of both directions. Once all three parts have been
/// dropped, the command's channel is closed, which tells the command to end.
pub struct Exec {
    /// Its standard input.
    pub stdin: Stdin,
    /// Its standard output.
    pub stdout: Stdout,
    /// Its standard error and its end.
    pub exit: Exit,
}

/// Dropped with the last part of an [`Exec`].
type Lease = Arc<oneshot::Sender<Infallible>>;

impl Exec {
    pub(super) fn start(channel: Channel<Msg>, seen: ConnectionState) -> Self {
        let writer = Box::pin(channel.make_writer());
        let (lease, abandoned) = oneshot::channel();
        let (end_of_input, input_ended) = oneshot::channel();
        let (ended, closed) = oneshot::channel();
        let (chunks_in, chunks) = mpsc::unbounded_channel();
        let backlog = Arc::new(AtomicUsize::new(0));
        let stderr = Tail::default();
        let lease = Arc::new(lease);

        let pump = Pump::new(channel, chunks_in, Arc::clone(&backlog), stderr.clone());
        let task = tokio::spawn(pump.run(input_ended, abandoned, ended));
        Self {
            stdin: Stdin { writer, closed, end_of_input: Some(end_of_input), _lease: lease.clone() },
            stdout: stdout(chunks, backlog, lease.clone()),
            exit: Exit { task, ending: None, stderr, seen, _lease: lease },
        }
    }
}

/// A remote command's standard input. `shutdown` ends the input, and so does dropping it. Writing to a command that has
/// ended fails with a broken pipe.
pub struct Stdin {
    writer: Pin<Box<dyn AsyncWrite + Send>>,
    /// Resolves when the channel has ended. russh's writer does not notice that by itself: it would wait for a window
    /// that is not opened any more.
    closed: oneshot::Receiver<Infallible>,
    /// Tells the pump that the input has ended. If this is dropped unused, the pump ends the input.
    end_of_input: Option<oneshot::Sender<()>>,
    _lease: Lease,
}

impl Stdin {
    fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<io::Error> {
        let Err(_) = ready!(Pin::new(&mut self.closed).poll(cx));
        Poll::Ready(io::Error::new(io::ErrorKind::BrokenPipe, "the remote command has ended"))
    }
}

impl AsyncWrite for Stdin {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        if data.is_empty() {
            return Poll::Ready(Ok(0));
        }
        match self.writer.as_mut().poll_write(cx, data) {
            Poll::Pending => self.poll_closed(cx).map(Err),
            done => done,
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writer.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.end_of_input.is_none() {
            return Poll::Ready(Ok(()));
        }
        let done = match self.writer.as_mut().poll_shutdown(cx) {
            Poll::Pending => ready!(self.poll_closed(cx).map(Err)),
            Poll::Ready(done) => done,
        };
        if let Some(end_of_input) = self.end_of_input.take() {
            // The pump may have ended with the channel.
            let _ = end_of_input.send(());
        }
        Poll::Ready(done)
    }
}

/// A remote command's standard output. If the connection breaks, reading fails; it never looks like the end of the
/// output.
pub type Stdout = StreamReader<BoxStream<'static, io::Result<Bytes>>, Bytes>;

fn stdout(
    mut chunks: mpsc::UnboundedReceiver<io::Result<Bytes>>,
    backlog: Arc<AtomicUsize>,
    lease: Lease,
) -> Stdout {
    let taken = stream::poll_fn(move |context| chunks.poll_recv(context)).inspect_ok(move |chunk| {
        let _held = &lease;
        backlog.fetch_sub(chunk.len(), Ordering::Relaxed);
    });
    StreamReader::new(taken.boxed())
}

/// How a remote command ended.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ExitStatus {
    /// Its exit code. None if a signal has ended it.
    pub code: Option<u32>,
}

impl ExitStatus {
    /// Whether it ended by itself with code 0.
    pub fn success(&self) -> bool {
        self.code == Some(0)
    }
}

/// A remote command's standard error and its end.
pub struct Exit {
    task: JoinHandle<Ending>,
    ending: Option<Ending>,
    stderr: Tail,
    seen: ConnectionState,
    _lease: Lease,
}

impl Exit {
    /// The last 8 KiB of what the command has written to its standard error so far.
    pub fn stderr(&self) -> String {
        self.stderr.text()
    }

    /// Waits until more than `beyond` bytes have arrived on standard error. Returns how many have arrived by then, and
    /// the last 8 KiB of them. Waits for ever if no more arrive.
    pub async fn stderr_beyond(&self, beyond: u64) -> (u64, String) {
        self.stderr.beyond(beyond).await
    }

    /// Waits for the command's end, even if its output is not read. Can be cancelled and called again.
    ///
    /// # Errors
    /// See [`ExecError`]. A command that fails is not an error here.
    pub async fn wait(&mut self) -> Result<ExitStatus, ExecError> {
        let ending = match &self.ending {
            Some(ending) => ending,
            // The task fails only if the whole runtime shuts down.
            None => self.ending.insert((&mut self.task).await.unwrap_or(Err(ExecError::Lost(None)))),
        };
        match ending.clone() {
            Ok(status) if status.code == Some(1) && self.demands_new_password() => {
                Err(ExecError::PasswordExpired)
            }
            Err(ExecError::NoStatus(_)) => {
                Err(ExecError::NoStatus(Some(self.stderr()).filter(|text| !text.trim().is_empty())))
            }
            Err(ExecError::Lost(_)) => Err(ExecError::Lost(self.seen.farewell())),
            ending => ending,
        }
    }

    /// Whether sshd refused to run the command because the password has expired.
    fn demands_new_password(&self) -> bool {
        self.stderr().contains("Password change required but no TTY available")
    }
}

/// The last bytes of a stream, shared between the code that adds to them and the code that reads them.
#[derive(Debug, Clone, Default)]
pub struct Tail(watch::Sender<Kept>);

#[derive(Debug, Default)]
struct Kept {
    /// How many bytes have arrived in total.
    written: u64,
    last: Vec<u8>,
}

impl Tail {
    /// Adds all that a program writes, in a task that ends with the stream. The program would block if nobody read it.
    pub fn follow(&self, mut stream: impl AsyncRead + Send + Unpin + 'static) -> JoinHandle<()> {
        let tail = self.clone();
        tokio::spawn(async move {
            let mut piece = [0; 1024];
            while let Ok(length @ 1..) = stream.read(&mut piece).await {
                tail.push(&piece[..length]);
            }
        })
    }

    /// Adds output, and drops the oldest.
    pub fn push(&self, data: &[u8]) {
        self.0.send_modify(|kept| {
            kept.written += data.len() as u64;
            kept.last.extend(data);
            kept.last.drain(..kept.last.len().saturating_sub(STDERR_KEPT));
        });
    }

    /// The output that is kept.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.0.borrow().last).into_owned()
    }

    /// Waits for more than `beyond` bytes in all. Returns their number, and the output that is kept.
    pub async fn beyond(&self, beyond: u64) -> (u64, String) {
        let mut changes = self.0.subscribe();
        let kept = changes.wait_for(|kept| kept.written > beyond).await.expect("`self` is the sender");
        (kept.written, String::from_utf8_lossy(&kept.last).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_keeps_the_end() {
        let tail = Tail::default();
        tail.push(b"");
        assert_eq!(tail.text(), "");
        tail.push(b"ab");
        tail.push(b"cd");
        assert_eq!(tail.text(), "abcd");
        tail.push(&vec![b'x'; STDERR_KEPT - 1]);
        assert_eq!(tail.text().len(), STDERR_KEPT);
        assert!(tail.text().starts_with("dx"));
        tail.push(&vec![b'y'; STDERR_KEPT * 3]);
        assert_eq!(tail.text(), "y".repeat(STDERR_KEPT));
    }

    #[tokio::test]
    async fn who_waits_for_more_hears_of_it_once() {
        let tail = Tail::default();
        let (seen, ()) = tokio::join!(tail.beyond(0), async {
            tokio::task::yield_now().await;
            tail.push(b"Pass");
            tail.push(b"word:");
        });
        assert_eq!(seen, (9, "Password:".to_owned()));
        let soon = std::time::Duration::from_millis(20);
        assert!(tokio::time::timeout(soon, tail.beyond(9)).await.is_err());
        tail.push(b"!");
        assert_eq!(tail.beyond(9).await, (10, "Password:!".to_owned()));
    }

    #[test]
    fn only_the_exit_code_0_is_a_success() {
        let code = |code| ExitStatus { code: Some(code) };
        let signal = ExitStatus { code: None };
        assert!(code(0).success());
        assert!(!code(1).success() && !signal.success());
    }
}
