//! A shell or command for a person. It is alone on its connection, so a slow reader slows the host down.

use std::io;

use russh::client::Msg;
use russh::{ChannelMsg, ChannelReadHalf, ChannelWriteHalf};
use tokio::io::AsyncWrite;

use super::Session;

/// What goes to the shell.
pub struct ShellInput(ChannelWriteHalf<Msg>);

/// What comes from it.
pub struct ShellOutput(ChannelReadHalf);

impl Session {
    /// Starts a command, or the login's shell if it is empty. `terminal` has a kind, rows and columns.
    ///
    /// # Errors
    /// If the connection is lost, or the host refuses.
    pub async fn shell(
        &self,
        command: &str,
        terminal: Option<(&str, (u16, u16))>,
    ) -> io::Result<(ShellInput, ShellOutput)> {
        let opened = async {
            let channel = self.handle.channel_open_session().await?;
            if let Some((kind, (rows, columns))) = terminal {
                channel.request_pty(false, kind, columns.into(), rows.into(), 0, 0, &[]).await?;
            }
            match command {
                "" => channel.request_shell(true).await?,
                command => channel.exec(true, command).await?,
            }
            Ok::<_, russh::Error>(channel.split())
        };
        let (output, input) = opened.await.map_err(io::Error::other)?;
        Ok((ShellInput(input), ShellOutput(output)))
    }
}

impl ShellInput {
    /// Its standard input.
    pub fn writer(&self) -> impl AsyncWrite + Unpin {
        Box::pin(self.0.make_writer())
    }

    /// Sets the rows and columns of its terminal, if it still runs.
    pub async fn resize(&self, (rows, columns): (u16, u16)) {
        let _ = self.0.window_change(columns.into(), rows.into(), 0, 0).await;
    }
}

impl ShellOutput {
    /// Gives each piece to `print`, with whether it is of standard error. Returns the exit code; 255 after a signal.
    ///
    /// # Errors
    /// If `print` fails, the host refuses the command, or the connection is lost.
    pub async fn read(mut self, print: impl Fn(bool, &[u8]) -> io::Result<()>) -> io::Result<u8> {
        let mut code = u8::MAX;
        loop {
            match self.0.wait().await.ok_or_else(|| io::Error::other("the connection was lost"))? {
                ChannelMsg::Data { data } => print(false, &data)?,
                ChannelMsg::ExtendedData { data, .. } => print(true, &data)?,
                ChannelMsg::ExitStatus { exit_status } => code = exit_status.try_into().unwrap_or(u8::MAX),
                ChannelMsg::Failure => return Err(io::Error::other("the host refused to run the command")),
                ChannelMsg::Close => return Ok(code),
                _ => {}
            }
        }
    }
}
