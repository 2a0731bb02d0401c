//! The task that drains a channel.
//!
//! Output, errors and the exit status of a command arrive in one queue. Each channel has a task that always reads it, so
//! the end of a command is known even if nobody reads its output. The task keeps what the consumer has not taken yet, up
//! to a limit that is far above what piles up if the consumer reads at all. Beyond it, the command ends with an error.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use russh::client::Msg;
use russh::{Channel, ChannelMsg, ChannelReadHalf, ChannelWriteHalf};
use tokio::sync::{mpsc, oneshot};
use tokio_util::bytes::Bytes;

use super::exec::{ExitStatus, Tail};
use super::exec_error::ExecError;

/// How many bytes of a command's output may wait for their reader.
pub(super) const BACKLOG_LIMIT: usize = 64 * 1024 * 1024;

/// The number of standard error in an "extended data" message (RFC 4254, section 5.2).
const STDERR: u32 = 1;

/// How a channel ended. [`Exit`](super::Exit) adds the details of an error.
pub(super) type Ending = Result<ExitStatus, ExecError>;

/// Drains one channel.
pub(super) struct Pump {
    read: ChannelReadHalf,
    write: Arc<ChannelWriteHalf<Msg>>,
    /// None if the output has ended or is not read any more.
    stdout: Option<mpsc::UnboundedSender<io::Result<Bytes>>>,
    backlog: Arc<AtomicUsize>,
    stderr: Tail,
    ending: Option<Ending>,
}

impl Pump {
    pub(super) fn new(
        channel: Channel<Msg>,
        stdout: mpsc::UnboundedSender<io::Result<Bytes>>,
        backlog: Arc<AtomicUsize>,
        stderr: Tail,
    ) -> Self {
        let (read, write) = channel.split();
        Self { read, write: Arc::new(write), stdout: Some(stdout), backlog, stderr, ending: None }
    }

    /// Runs until the channel or the connection ends. `input_ended` fails if the writer was dropped without ending the
    /// input. `abandoned` fails when the command is not needed any more. `_ended` is dropped at the end.
    pub(super) async fn run(
        mut self,
        mut input_ended: oneshot::Receiver<()>,
        mut abandoned: oneshot::Receiver<Infallible>,
        _ended: oneshot::Sender<Infallible>,
    ) -> Ending {
        let (mut input_open, mut wanted) = (true, true);
        loop {
            tokio::select! {
                message = self.read.wait() => match message {
                    Some(ChannelMsg::Close) => return self.ending.unwrap_or(Err(ExecError::NoStatus(None))),
                    Some(message) => self.take(message),
                    None => return self.lost(),
                },
                ended = &mut input_ended, if input_open => {
                    input_open = false;
                    if ended.is_err() {
                        self.end_input();
                    }
                }
                Err(_) = &mut abandoned, if wanted => {
                    wanted = false;
                    self.end(Err(ExecError::NoStatus(None)));
                }
            }
            if let Some(Err(_)) = self.ending {
                return self.hang_up().await;
            }
        }
    }

    fn take(&mut self, message: ChannelMsg) {
        match message {
            ChannelMsg::Data { data } => self.take_output(data),
            ChannelMsg::ExtendedData { data, ext: STDERR } => self.stderr.push(&data),
            ChannelMsg::Eof => self.stdout = None,
            ChannelMsg::ExitStatus { exit_status } => self.end(Ok(ExitStatus { code: Some(exit_status) })),
            ChannelMsg::ExitSignal { .. } => self.end(Ok(ExitStatus { code: None })),
            ChannelMsg::Failure => self.end(Err(ExecError::Refused("the request to run it failed".into()))),
            _ => {}
        }
    }

    fn take_output(&mut self, data: Bytes) {
        let waiting = self.backlog.load(Ordering::Relaxed);
        if waiting + data.len() > BACKLOG_LIMIT {
            self.end(Err(ExecError::Flooded));
            self.output(Err(io::Error::other(ExecError::Flooded)));
        } else {
            self.output(Ok(data));
        }
    }

    /// Passes a chunk on to the reader, if there still is a reader.
    fn output(&mut self, chunk: io::Result<Bytes>) {
        let Some(stdout) = &self.stdout else { return };
        let length = chunk.as_ref().map_or(0, Bytes::len);
        // Counted before the reader can take the chunk, because the reader subtracts its length.
        self.backlog.fetch_add(length, Ordering::Relaxed);
        if stdout.send(chunk).is_err() {
            self.stdout = None;
        }
    }

    /// Only the first ending counts.
    fn end(&mut self, ending: Ending) {
        self.ending.get_or_insert(ending);
    }

    fn end_input(&self) {
        let write = Arc::clone(&self.write);
        // Not awaited here: `eof` waits for the connection's task, which may itself wait until this task drains the
        // channel.
        tokio::spawn(async move { write.eof().await });
    }

    /// The connection ended. A status that came before still counts.
    fn lost(mut self) -> Ending {
        self.ending.take().unwrap_or_else(|| {
            let broken = io::ErrorKind::ConnectionReset;
            self.output(Err(io::Error::new(broken, "the connection was lost")));
            Err(ExecError::Lost(None))
        })
    }

    /// Closes the channel from this side. After that, russh reports nothing more about the channel, not even its end.
    async fn hang_up(self) -> Ending {
        // Dropped first, so that the connection's task does not wait for somebody to drain the channel.
        drop(self.read);
        let _ = self.write.close().await;
        self.ending.unwrap_or(Err(ExecError::NoStatus(None)))
    }
}
