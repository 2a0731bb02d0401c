//! Opens a stream of bytes to a host's SSH server: by TCP, through a jump host or through a command.

use std::io;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use russh::client::Msg;
use russh::{ChannelOpenFailure, ChannelStream};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::process::Command;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::io::InspectReader;

use super::error::{ConnectFailure, Unreachable};
use super::exec::Tail;
use super::quick_ack::{Acknowledgement, prompt};
use super::session::Session;
use super::target::{Options, Route, Target};

/// How long to wait for an error message from a command that has closed its output.
const STDERR_TIMEOUT: Duration = Duration::from_secs(1);

/// A route that is ready to use.
pub(super) enum ReadyRoute {
    Direct,
    Jump { session: Arc<Session>, hop: Arc<Target> },
    Command(String),
}

/// A stream to an SSH server.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// A stream to an SSH server, and the command whose messages explain why the stream broke off early.
type Opened = (Box<dyn Stream>, Option<CommandStderr>);

impl ReadyRoute {
    /// Prepares the route to `target`. The time that this takes does not count for `target`: the jump host has a time
    /// limit of its own, and the user may have to answer questions about it.
    pub(super) async fn prepare(target: &Target, options: &Options) -> Result<Self, ConnectFailure> {
        Ok(match &target.route {
            Route::Direct => Self::Direct,
            Route::Command(command) => Self::Command(command.clone()),
            Route::Jump(hop) => match options.jumps.session(hop, options).await {
                Ok(session) => Self::Jump { session, hop: Arc::clone(hop) },
                Err(source) => return Err(ConnectFailure::Jump { hop: hop.asked.clone(), source }),
            },
        })
    }

    /// Opens the stream. `acknowledgement` only has an effect on a direct connection.
    pub(super) async fn open(
        &self,
        target: &Target,
        limit: TimeLimit,
        acknowledgement: &Acknowledgement,
    ) -> Result<Opened, ConnectFailure> {
        match self {
            Self::Direct => {
                Ok((Box::new(prompt(connect(target, limit).await?, acknowledgement.clone())), None))
            }
            Self::Jump { session, hop } => {
                let opening = limit.on("the connection through the jump host", through(session, hop, target));
                Ok((holding(opening.await??, Arc::clone(session)), None))
            }
            Self::Command(command) => spawn(command)
                .map_err(|error| ConnectFailure::ProxyCommand { last_words: Some(error.to_string()) }),
        }
    }
}

async fn connect(target: &Target, limit: TimeLimit) -> Result<TcpStream, Unreachable> {
    let addresses = limit.on("the name lookup", lookup_host((target.host.as_str(), target.port))).await?;
    let addresses: Vec<_> = addresses.map_err(Unreachable::Name)?.collect();
    let mut last = Unreachable::Name(io::Error::other("it has no address"));
    for (index, address) in addresses.iter().enumerate() {
        // Each address gets an equal share of the time that is left: a broken IPv6 route must not use it up.
        let left = limit.end.saturating_duration_since(Instant::now());
        let share = TimeLimit { end: Instant::now() + left / (addresses.len() - index) as u32, ..limit };
        last = match share.on("the connection attempt", TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => Unreachable::Connection(error),
            Err(timeout) => timeout,
        };
    }
    Err(last)
}

/// Connects through a jump host, which also looks up the name.
async fn through(
    session: &Session,
    hop: &Target,
    target: &Target,
) -> Result<ChannelStream<Msg>, ConnectFailure> {
    let (login, hop) = (hop.arguments(), hop.asked.clone());
    session.forward(&target.host, target.port).await.map_err(|error| match error {
        russh::Error::ChannelOpenFailure(ChannelOpenFailure::ConnectFailed) => {
            Unreachable::Beyond { hop, login }.into()
        }
        russh::Error::ChannelOpenFailure(reason) => {
            ConnectFailure::Forwarding { hop, why: reason_word(&reason) }
        }
        _ => Unreachable::JumpLost { hop }.into(),
    })
}

fn reason_word(reason: &ChannelOpenFailure) -> String {
    match reason {
        ChannelOpenFailure::AdministrativelyProhibited => "administratively prohibited".to_owned(),
        ChannelOpenFailure::ResourceShortage => "resource shortage".to_owned(),
        ChannelOpenFailure::UnknownChannelType => "unknown channel type".to_owned(),
        other => format!("{other:?}"),
    }
}

/// Starts the user's command, whose standard streams lead to a server. The command ends with the stream.
///
/// Ctrl-C on the terminal does not reach the command, because skep finishes the current step before it stops.
fn spawn(command: &str) -> io::Result<Opened> {
    const SHIELDED: &str = r#"trap '' INT; exec "$0" -c "$1""#;
    let shell =
        std::env::var_os("SHELL").filter(|shell| !shell.is_empty()).unwrap_or_else(|| "/bin/sh".into());
    let mut process = Command::new("/bin/sh");
    process.arg("-c").arg(SHIELDED).arg(shell).arg(format!("exec {command}"));
    process.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = process.spawn()?;
    let streams = child.stdout.take().zip(child.stdin.take()).zip(child.stderr.take());
    let ((stdout, stdin), stderr) = streams.ok_or_else(|| io::Error::other("no streams"))?;
    let tail = Tail::default();
    let reader = tail.follow(stderr);
    Ok((holding(tokio::io::join(stdout, stdin), child), Some(CommandStderr { tail, reader })))
}

/// What a command writes to its standard error.
pub(super) struct CommandStderr {
    tail: Tail,
    reader: tokio::task::JoinHandle<()>,
}

impl CommandStderr {
    /// The last line. Waits until the command has ended, but not longer than `STDERR_TIMEOUT`.
    pub(super) async fn last(self) -> Option<String> {
        let _ = timeout(STDERR_TIMEOUT, self.reader).await;
        let text = self.tail.text();
        let line = text.lines().rev().find(|line| !line.trim().is_empty())?;
        Some(super::handler::printable(line))
    }
}

/// The stream, with a value that must live as long as the stream.
fn holding(stream: impl Stream + 'static, held: impl Send + Unpin + 'static) -> Box<dyn Stream> {
    Box::new(InspectReader::new(stream, move |_| {
        let _held = &held;
    }))
}

/// The time in which a connection must be open.
#[derive(Clone, Copy)]
pub(super) struct TimeLimit {
    pub(super) length: Duration,
    pub(super) end: Instant,
}

impl TimeLimit {
    /// Waits for `work`. `doing` names it in the error.
    pub(super) async fn on<F: Future>(self, doing: &'static str, work: F) -> Result<F::Output, Unreachable> {
        timeout_at(self.end, work).await.map_err(|_| Unreachable::Timeout { doing, after: self.length })
    }
}
