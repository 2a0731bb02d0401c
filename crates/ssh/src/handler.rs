//! The callbacks of russh: the host's key, the banner, the end of the connection.

use std::sync::{Arc, Mutex, MutexGuard};

use russh::client::{self, DisconnectReason};
use russh::keys::ssh_encoding::Error::CharacterEncoding;
use russh::keys::{PublicKey, PublicKeyOrCertificate};
use skep_agent::host::locked;

use super::error::ConnectFailure;
use super::host_key::{HostKeyPolicy, Trust};
use super::listen::{self, Ports};
use super::quick_ack::Acknowledgement;

/// What one connection has shown so far. Shared between the connection's task and the code that waits for it.
#[derive(Debug, Clone, Default)]
pub(super) struct ConnectionState(Arc<Mutex<Observations>>);

#[derive(Debug, Default)]
pub(super) struct Observations {
    pub(super) host_key: Option<(PublicKey, Trust)>,
    banner: Option<String>,
    farewell: Option<String>,
    /// Whether the connection broke off without a disconnect message from the server.
    pub(super) cut: bool,
    /// Whether the connection ended because the server sent text that is not UTF-8.
    pub(super) sent_other_encoding: bool,
    /// The password that the server has accepted.
    pub(super) password: Option<secrecy::SecretString>,
    ports: Ports,
}

impl ConnectionState {
    pub(super) fn lock(&self) -> MutexGuard<'_, Observations> {
        locked(&self.0)
    }

    /// The host's key, if it is trusted but not recorded yet.
    pub(super) fn new_host_key(&self) -> Option<PublicKey> {
        match &self.lock().host_key {
            Some((key, Trust::New)) => Some(key.clone()),
            _ => None,
        }
    }

    /// The server's banner and its last message, on one line.
    pub(super) fn server_said(&self) -> Option<String> {
        let inner = self.lock();
        let parts: Vec<_> = inner.banner.iter().chain(&inner.farewell).cloned().collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    /// Why the connection ended, as far as this side knows.
    pub(super) fn farewell(&self) -> Option<String> {
        self.lock().farewell.clone()
    }

    /// The ports on which the host listens for this side.
    pub(super) fn ports(&self) -> Ports {
        self.lock().ports.clone()
    }
}

/// Why a key exchange failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    /// This side does not trust the host.
    #[error(transparent)]
    Refused(#[from] ConnectFailure),
    /// The protocol failed.
    #[error(transparent)]
    Ssh(#[from] russh::Error),
}

/// Receives russh's callbacks for one connection.
pub(super) struct Watcher {
    pub(super) policy: HostKeyPolicy,
    pub(super) seen: ConnectionState,
    pub(super) acknowledgement: Acknowledgement,
}

impl client::Handler for Watcher {
    type Error = HandshakeError;

    /// Called once. In later key exchanges, russh accepts only the same key.
    async fn check_server_key(&mut self, offered: &PublicKeyOrCertificate) -> Result<bool, Self::Error> {
        let key = offered.public_key();
        let trust = match offered.certificate() {
            Some(certificate) => self.policy.judge_certificate(certificate)?,
            None => self.policy.judge(&key)?,
        };
        self.seen.lock().host_key = Some((key, trust));
        Ok(true)
    }

    async fn auth_banner(&mut self, banner: &str, _: &mut client::Session) -> Result<(), Self::Error> {
        let line = printable(banner);
        if !line.is_empty() {
            self.seen.lock().banner.get_or_insert(line);
        }
        Ok(())
    }

    /// This side sends no reply that could carry the acknowledgement.
    async fn openssh_ext_host_keys_announced(
        &mut self,
        _: Vec<PublicKey>,
        _: &mut client::Session,
    ) -> Result<(), Self::Error> {
        self.acknowledgement.hurry();
        Ok(())
    }

    /// russh would accept each such channel. Dropping `reply` refuses it.
    async fn server_channel_open_forwarded_tcpip(
        &mut self,
        channel: russh::Channel<client::Msg>,
        _: &str,
        port: u32,
        origin: &str,
        _: u32,
        reply: client::ChannelOpenHandle,
        _: &mut client::Session,
    ) -> Result<(), Self::Error> {
        if let Some(receiver) = self.seen.ports().receiver(port, origin) {
            // Not awaited here: the reply waits for the connection's task, which runs this function.
            tokio::spawn(async move {
                reply.accept().await;
                let _ = receiver.send(listen::stream_of(channel));
            });
        }
        Ok(())
    }

    async fn disconnected(&mut self, reason: DisconnectReason<Self::Error>) -> Result<(), Self::Error> {
        let (farewell, result) = match reason {
            DisconnectReason::ReceivedDisconnect(info) => (printable(&info.message), Ok(())),
            DisconnectReason::Error(HandshakeError::Ssh(error)) => {
                let is_encoding = matches!(error, russh::Error::SshEncoding(CharacterEncoding));
                let mut seen = self.seen.lock();
                (seen.cut, seen.sent_other_encoding) = (true, is_encoding);
                let farewell = if is_encoding { "text that is not UTF-8".into() } else { error.to_string() };
                (farewell, Err(HandshakeError::Ssh(error)))
            }
            DisconnectReason::Error(refused) => (String::new(), Err(refused)),
        };
        if !farewell.is_empty() {
            self.seen.lock().farewell = Some(farewell);
        }
        result
    }
}

/// Text from the host on one line, of limited length and without control characters, because it is shown on a terminal.
pub(super) fn printable(text: &str) -> String {
    const LONGEST: usize = 400;
    let words: Vec<&str> = text.split_whitespace().collect();
    let line = words.join(" ");
    line.chars().filter(|c| !c.is_control()).take(LONGEST).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_banner_becomes_one_harmless_line() {
        assert_eq!(printable(" You are\r\n required \x1b[31mto\n"), "You are required [31mto");
        assert_eq!(printable("\n\n"), "");
        assert_eq!(printable(&"x".repeat(1000)).len(), 400);
    }
}
