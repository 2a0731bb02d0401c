//! Signs with a key that the server accepts.

use std::sync::Arc;

use russh::keys::HashAlg;
use russh::keys::agent::AgentIdentity;
use russh::keys::agent::client::AgentClient;
use russh::keys::ssh_encoding::Encode;
use russh::{SendError, Signer};
use tokio::net::UnixStream;

use super::refusal::Remedy;
use crate::ask::SecretPrompt;
use crate::identity::{Locked, Refused, SigningKey};
use crate::target::Target;

/// Who holds the private key.
#[derive(Debug, Clone)]
pub(super) enum KeySource {
    Key(Arc<SigningKey>),
    /// An encrypted file. It is only unlocked if the server accepts its public key.
    Locked(Arc<Locked>),
    /// An agent, which knows the key by this identity.
    Agent(Box<AgentIdentity>),
}

/// One signature. russh asks for it after the server has accepted the public key.
pub(super) struct Signing<'a> {
    pub(super) source: &'a KeySource,
    pub(super) agent: Option<&'a mut AgentClient<UnixStream>>,
    pub(super) target: &'a Target,
    pub(super) asker: SecretPrompt<'a>,
    /// Whether a signature was requested. That means that the server accepts the key.
    pub(super) accepted: bool,
}

/// Why there is no signature.
#[derive(Debug)]
pub(super) struct Rejection {
    pub(super) why: String,
    pub(super) remedy: Option<Remedy>,
}

impl From<SendError> for Rejection {
    fn from(_: SendError) -> Self {
        Self::new("the connection was lost")
    }
}

impl Rejection {
    pub(super) fn new(why: impl Into<String>) -> Self {
        Self { why: why.into(), remedy: None }
    }

    pub(super) fn remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(Remedy::say(remedy)), ..self }
    }
}

impl Signer for Signing<'_> {
    type Error = Rejection;

    /// Returns `data` with the signature after it, as russh expects it.
    async fn auth_sign(
        &mut self,
        _: &AgentIdentity,
        hash: Option<HashAlg>,
        mut data: Vec<u8>,
    ) -> Result<Vec<u8>, Rejection> {
        self.accepted = true;
        let key = match self.source {
            KeySource::Agent(identity) => {
                let agent = self.agent.as_mut().ok_or_else(|| Rejection::new("the agent is gone"))?;
                return agent.sign_request(identity, hash, data).await.map_err(|error| agent_said(&error));
            }
            KeySource::Key(key) => Arc::clone(key),
            KeySource::Locked(file) => unlock(file, self.target, self.asker).await?,
        };
        let signature = key.sign(hash, &data).map_err(Rejection::new)?;
        signature.encode(&mut data).map_err(|error| Rejection::new(error.to_string()))?;
        Ok(data)
    }
}

/// Unlocks an encrypted key. The error is the note about a key that stays locked.
pub(super) async fn unlock(
    locked: &Locked,
    target: &Target,
    asker: SecretPrompt<'_>,
) -> Result<Arc<SigningKey>, Rejection> {
    let unlocked = locked.unlock(target.key_passphrase.as_ref(), asker).await;
    unlocked.map_err(|refused| still_locked(locked, refused))
}

fn still_locked(locked: &Locked, refused: Refused) -> Rejection {
    let path = locked.path().display();
    let add = format!("`ssh-add {path}`");
    let (why, remedy) = match &refused {
        Refused::NobodyToAsk { named: false } => (
            "skep cannot ask you for its passphrase",
            format!("{add}, or give `key_passphrase` a source in the inventory"),
        ),
        Refused::NobodyToAsk { named: true } => {
            ("`key_passphrase` in the inventory does not open it", format!("correct its source, or {add}"))
        }
        Refused::NoAnswer => ("no passphrase was given", add),
        Refused::Wrong => {
            ("none of the passphrases given opens it", format!("try them with `ssh-keygen -y -f {path}`"))
        }
        Refused::Unfit(why) => (&*format!("skep cannot use it: {why}"), add),
    };
    Rejection::new(format!("is encrypted, and {why}")).remedy(remedy)
}

fn agent_said(error: &russh::keys::Error) -> Rejection {
    match error {
        russh::keys::Error::AgentFailure => {
            Rejection::new("the server accepts it, but the agent did not sign")
                .remedy("check whether the agent waits for a touch or a confirmation: `ssh-add -T KEY.pub`")
        }
        other => Rejection::new(format!("the agent did not sign: {other}")),
    }
}
