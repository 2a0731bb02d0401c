//! Runs a command in a container.

use std::time::Duration;

use hyper_util::rt::TokioIo;
use serde_json::json;
use skep_docker::{Exec, request};
use skep_wait::Wait;
use tokio::io::{AsyncRead, AsyncWrite};

use super::{Api, Error};

const DOING: &str = "run a command in the container";

impl Api {
    /// Starts a command, on a terminal of this kind if there is one. Returns its ID and its streams. Without a terminal,
    /// the output is for [`take_frame`].
    ///
    /// # Errors
    /// If the engine does not answer, or refuses.
    pub async fn exec(
        &self,
        container: &str,
        command: &[String],
        user: Option<&str>,
        terminal: Option<&str>,
    ) -> Result<(String, impl AsyncRead + AsyncWrite + use<>), Error> {
        let spec = request::exec(command, user, terminal);
        let made = self.post(DOING, &format!("/containers/{container}/exec"), &spec, None).await?;
        let id = skep_docker::id(&made).to_owned();
        let stream = self
            .upgrade(DOING, &format!("/exec/{id}/start"), &request::start_exec(terminal.is_some()))
            .await?;
        Ok((id, TokioIo::new(stream)))
    }

    /// Sets the rows and columns of a command's terminal, if the command still runs.
    pub async fn resize_exec(&self, id: &str, (rows, columns): (u16, u16)) {
        let _ = self.post(DOING, &format!("/exec/{id}/resize?h={rows}&w={columns}"), &json!({}), None).await;
    }

    /// The exit code of a command whose output has ended.
    ///
    /// # Errors
    /// If the engine does not answer, or the command still runs.
    pub async fn exit_code(&self, id: &str) -> Result<u8, Error> {
        let mut wait = Wait::new("the exit code", Duration::from_secs(8));
        loop {
            let state = self.get(DOING, &format!("/exec/{id}/json")).await?;
            if let Some(code) = Exec(&state).exit_code() {
                return Ok(code.try_into().unwrap_or(u8::MAX));
            }
            if !wait.goes_on().await {
                return Err(Error::answer(DOING, "the output has ended, but the command still runs"));
            }
        }
    }
}

/// Takes the first piece of a container's output, with whether it is of standard error. None if it is not complete.
pub fn take_frame(buffer: &mut Vec<u8>) -> Option<(bool, Vec<u8>)> {
    let end = 8 + u32::from_be_bytes(buffer.get(4..8)?.try_into().ok()?) as usize;
    let frame = (buffer[0] > 1, buffer.get(8..end)?.to_vec());
    buffer.drain(..end);
    Some(frame)
}
