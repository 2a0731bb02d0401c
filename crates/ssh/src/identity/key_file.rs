//! Reads one private key file and unlocks it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use russh::keys::ssh_encoding::base64::{Base64, Encoding};
use russh::keys::{Algorithm, PrivateKey, PublicKey, decode_secret_key, load_public_key, ssh_key};
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::Mutex;

use super::legacy_pem::LegacyPem;
use super::signing_key::SigningKey;
use crate::ask::{Question, SecretPrompt};

/// How often the user may type a passphrase.
const MOST_TRIES: usize = 3;

/// What a private key file contains.
#[derive(Debug)]
pub enum KeyFile {
    /// A key to sign with.
    Ready(Arc<SigningKey>),
    /// An encrypted key.
    Locked(Arc<Locked>),
    /// A key that only an agent can sign with, and the reason.
    NeedsAgent { public: Option<PublicKey>, why: String },
    /// No usable key, and the reason.
    Unusable(String),
}

/// Whether a file has a key that is of no use to others: one with a passphrase, a public one, or that of a security key.
pub fn is_protected_key(path: &Path) -> bool {
    matches!(KeyFile::read(path), KeyFile::Locked(_) | KeyFile::NeedsAgent { .. })
}

/// An encrypted key. Unlocked once for all hosts.
#[derive(Debug)]
pub struct Locked {
    path: PathBuf,
    public: Option<PublicKey>,
    text: SecretString,
    format: Format,
    /// The result of unlocking it. None also if skep could not ask: the next host may have a passphrase. After a
    /// failure, the user is not asked again.
    state: Mutex<Option<Unlocked>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    OpenSsh,
    Pkcs8,
    LegacyPem,
}

type Unlocked = Result<Arc<SigningKey>, Refused>;

/// Why an encrypted key stays locked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refused {
    /// skep cannot ask for the passphrase. `named` is true if the inventory has a passphrase, but a wrong one.
    NobodyToAsk { named: bool },
    /// No passphrase was typed.
    NoAnswer,
    /// None of the typed passphrases opens the key.
    Wrong,
    /// The key cannot be used, whatever the passphrase.
    Unfit(String),
}

impl KeyFile {
    pub(super) fn read(path: &Path) -> Self {
        match std::fs::read_to_string(path) {
            Ok(text) => Self::parse(SecretString::from(text), path),
            Err(error) if error.kind() == io::ErrorKind::NotFound => match public_beside(path) {
                Some(public) => Self::needs_agent(Some(public), "has only its public key here"),
                None => Self::Unusable("there is no such file".into()),
            },
            Err(error) => Self::Unusable(format!("cannot be read: {error}")),
        }
    }

    fn parse(text: SecretString, path: &Path) -> Self {
        let pem = text.expose_secret();
        if let Some(public) = public_line(pem) {
            return Self::needs_agent(Some(public), "is a public key only");
        }
        // OpenSSH's own format first: it contains the public key even if the private key is encrypted.
        match PrivateKey::from_openssh(pem) {
            Ok(key) if !key.is_encrypted() => return Self::unlocked(key),
            Ok(key) => {
                let public = key.public_key().clone();
                return match public.algorithm() {
                    Algorithm::SkEd25519 | Algorithm::SkEcdsaSha2NistP256 => {
                        Self::needs_agent(Some(public), "belongs to a security key")
                    }
                    _ if key.cipher() == ssh_key::Cipher::TdesCbc => {
                        let why = format!(
                            "is encrypted with 3DES (`ssh-keygen -p -f {}` converts it)",
                            path.display()
                        );
                        Self::needs_agent(Some(public), &why)
                    }
                    _ => Self::locked(path, Some(public), text, Format::OpenSsh),
                };
            }
            Err(_) => {}
        }
        let format = if LegacyPem::is(pem) {
            LegacyPem::parse(pem).map(|_| Format::LegacyPem)
        } else if pem.contains("-----BEGIN ENCRYPTED PRIVATE KEY-----") {
            pkcs8_scheme(pem).map(|()| Format::Pkcs8)
        } else {
            return match decode_secret_key(pem, None) {
                Ok(key) => Self::unlocked(key),
                Err(error) => Self::Unusable(format!("is not a private key that skep can read: {error}")),
            };
        };
        match format {
            Ok(format) => Self::locked(path, public_beside(path), text, format),
            Err(why) => {
                let why =
                    format!("cannot be read ({why}; `ssh-keygen -p -f {}` converts it)", path.display());
                Self::needs_agent(public_beside(path), &why)
            }
        }
    }

    fn unlocked(key: PrivateKey) -> Self {
        let public = Some(key.public_key().clone());
        match SigningKey::new(key) {
            Ok(key) => Self::Ready(Arc::new(key)),
            Err(why) => Self::NeedsAgent { public, why },
        }
    }

    fn locked(path: &Path, public: Option<PublicKey>, text: SecretString, format: Format) -> Self {
        let state = Mutex::default();
        Self::Locked(Arc::new(Locked { path: path.to_owned(), public, text, format, state }))
    }

    fn needs_agent(public: Option<PublicKey>, why: &str) -> Self {
        Self::NeedsAgent { public, why: why.to_owned() }
    }

    /// An encrypted key without its contents.
    #[cfg(test)]
    pub(crate) fn locked_for_tests(public: Option<PublicKey>) -> Self {
        Self::locked(Path::new("locked"), public, SecretString::from(""), Format::OpenSsh)
    }

    /// The public key, if it is known without a passphrase.
    pub(crate) fn public(&self) -> Option<&PublicKey> {
        match self {
            Self::Ready(key) => Some(key.public()),
            Self::Locked(locked) => locked.public.as_ref(),
            Self::NeedsAgent { public, .. } => public.as_ref(),
            Self::Unusable(_) => None,
        }
    }
}

impl Locked {
    /// The file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Unlocks the key with the passphrase `named` in the inventory, or with one that the user types. The user is asked
    /// only once, even if many hosts want the key.
    pub async fn unlock(&self, named: Option<&SecretString>, asker: SecretPrompt<'_>) -> Unlocked {
        let mut state = asker.lock(&self.state).await;
        if let Some(settled @ (Ok(_) | Err(Refused::Unfit(_)))) = &*state {
            return settled.clone();
        }
        if let Some(passphrase) = named {
            match self.open(passphrase).await {
                Err(Refused::Wrong) => {}
                opened => return state.insert(opened).clone(),
            }
        }
        match &*state {
            Some(refused) => refused.clone(),
            None if asker.ask.is_none() => Err(Refused::NobodyToAsk { named: named.is_some() }),
            None => state.insert(self.ask(asker).await).clone(),
        }
    }

    async fn ask(&self, asker: SecretPrompt<'_>) -> Unlocked {
        let path = self.path.display();
        let mut prompt = format!("Passphrase of {path}: ");
        for _ in 0..MOST_TRIES {
            let passphrase = asker.ask(Question { prompt, echo: false }).await.ok_or(Refused::NoAnswer)?;
            match self.open(&passphrase).await {
                Err(Refused::Wrong) => prompt = format!("Wrong passphrase. Passphrase of {path}: "),
                opened => return opened,
            }
        }
        Err(Refused::Wrong)
    }

    /// Tries a passphrase. Runs on a thread of its own, because deriving a key from a passphrase is slow on purpose.
    async fn open(&self, passphrase: &SecretString) -> Unlocked {
        let (format, text, passphrase) = (self.format, self.text.clone(), passphrase.clone());
        let opened = tokio::task::spawn_blocking(move || decrypt(format, &text, &passphrase)).await;
        let key = opened.map_err(|error| Refused::Unfit(error.to_string()))??;
        let beside = self.public.as_ref().map(PublicKey::key_data);
        if beside.is_some_and(|public| public != key.public_key().key_data()) {
            let public = public_path(&self.path);
            return Err(Refused::Unfit(format!("its public key is not the one in {}", public.display())));
        }
        SigningKey::new(key).map(Arc::new).map_err(Refused::Unfit)
    }
}

fn decrypt(format: Format, text: &SecretString, passphrase: &SecretString) -> Result<PrivateKey, Refused> {
    let (text, unfit) = (text.expose_secret(), |error: String| Refused::Unfit(error));
    match format {
        Format::OpenSsh => {
            let locked = PrivateKey::from_openssh(text).map_err(|error| unfit(error.to_string()))?;
            locked.decrypt(passphrase.expose_secret()).map_err(|error| match error {
                ssh_key::Error::Crypto => Refused::Wrong,
                other => unfit(other.to_string()),
            })
        }
        Format::LegacyPem => LegacyPem::parse(text).map_err(unfit)?.open(passphrase).ok_or(Refused::Wrong),
        Format::Pkcs8 => decode_secret_key(text, Some(passphrase.expose_secret())).map_err(|error| {
            let error = error.to_string();
            if error.contains("unsupported OID") { unfit(error) } else { Refused::Wrong }
        }),
    }
}

/// Checks that an encrypted PKCS#8 key uses PBES2 (RFC 8018). skep does not support the older schemes, and would only
/// report a wrong passphrase for them.
fn pkcs8_scheme(pem: &str) -> Result<(), String> {
    const PBES2: [u8; 11] = [0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x05, 0x0d];
    let der = pem_body(pem).ok_or("its body is not base64")?;
    let known = der.windows(PBES2.len()).any(|window| window == PBES2);
    known.ok_or_else(|| "it is encrypted with an old scheme".into())
}

/// The decoded content between the BEGIN and END lines.
fn pem_body(pem: &str) -> Option<Vec<u8>> {
    let body: String = pem.lines().map(str::trim).filter(|line| !line.starts_with("-----")).collect();
    Base64::decode_vec(&body).ok()
}

/// The file next to a private key that contains its public key.
fn public_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".pub");
    name.into()
}

fn public_beside(path: &Path) -> Option<PublicKey> {
    load_public_key(public_path(path)).ok()
}

/// The key of a file that has a public key in the place of the private one. The agent is then asked for the private
/// one.
fn public_line(text: &str) -> Option<PublicKey> {
    PublicKey::from_openssh(first_line(text)).ok()
}

/// The first line that is neither empty nor a comment.
pub(super) fn first_line(text: &str) -> &str {
    text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#')).unwrap_or_default()
}
