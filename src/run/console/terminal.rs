//! Lends the user's standard streams, and the terminal if there is one, to a remote command.

use std::future::pending;
use std::io::{self, IsTerminal, Write};

use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::signal::unix::{SignalKind, signal};

/// The terminal, which passes on each key until this is dropped.
pub(crate) struct Terminal {
    /// The value of `TERM`.
    pub(crate) kind: String,
    before: Termios,
}

impl Terminal {
    /// None if the input or the output is redirected, because a terminal would change their bytes.
    pub(crate) fn take() -> Option<Self> {
        let before = tcgetattr(io::stdin()).ok().filter(|_| io::stdout().is_terminal())?;
        let mut raw = before.clone();
        cfmakeraw(&mut raw);
        tcsetattr(io::stdin(), SetArg::TCSADRAIN, &raw).ok()?;
        Some(Self { kind: std::env::var("TERM").unwrap_or_else(|_| "xterm".to_owned()), before })
    }

    /// Its rows and columns.
    pub(crate) fn size(&self) -> (u16, u16) {
        console::Term::stdout().size()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = tcsetattr(io::stdin(), SetArg::TCSADRAIN, &self.before);
    }
}

/// Passes the user's input and the size of the terminal on, until `output` has ended.
pub(crate) async fn attend<T>(
    terminal: Option<&Terminal>,
    mut input: impl AsyncWrite + Unpin,
    resize: impl AsyncFn((u16, u16)),
    output: impl Future<Output = T>,
) -> T {
    let keys = async {
        // A command need not read all its input.
        let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut input).await;
        let _ = input.shutdown().await;
        pending().await
    };
    let sizes = async {
        let Some((terminal, mut changes)) = terminal.zip(signal(SignalKind::window_change()).ok()) else {
            return pending().await;
        };
        loop {
            resize(terminal.size()).await;
            changes.recv().await;
        }
    };
    tokio::select! {
            ended = output => ended,
            never = keys => never,
            never = sizes => never,
    }
}

/// Prints the output of the remote command as it is.
pub(crate) fn print(is_error: bool, bytes: &[u8]) -> io::Result<()> {
    match is_error {
        true => io::stderr().write_all(bytes),
        false => io::stdout().write_all(bytes).and_then(|()| io::stdout().flush()),
    }
}
