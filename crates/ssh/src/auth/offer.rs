//! What a login offers, and in which order. Pure functions over the keys and certificates that the user has.
//!
//! Servers usually close the connection after six failures (`MaxAuthTries`), so the most likely credentials come first:
//! the files named for the host, then the other keys of the agent. A known password is tried before the failures are
//! used up.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use russh::keys::agent::AgentIdentity;
use russh::keys::{Certificate, PublicKey};
use skep_base::words::count;

use super::refusal::{Attempt, Remedy};
use super::signing::KeySource;
use crate::handler::printable;
use crate::host_key::describe;
use crate::identity::{CertificateFile, KeyFile, Locked, objection};

/// How many keys are tried before a known password. OpenSSH's server closes the connection after six failures, and an
/// agent with many keys must not use them all up.
const KEYS_BEFORE_PASSWORD: usize = 4;

/// One way to log in.
#[derive(Debug)]
pub(super) enum Credential {
    Key(Box<Offer>),
    /// An encrypted key whose public key is only known after unlocking it.
    Sealed(PathBuf, Arc<Locked>),
    /// The password from the inventory or from the user.
    Password,
    /// Answers to the server's own questions.
    Prompts,
}

/// A key, or a certificate for a key.
#[derive(Debug)]
pub(super) struct Offer {
    /// A description for the user.
    pub(super) what: String,
    pub(super) public: PublicKey,
    pub(super) certificate: Option<Certificate>,
    pub(super) source: KeySource,
    /// The file that it comes from.
    pub(super) file: Option<PathBuf>,
    /// A reason why the server may refuse it. Only shown if the server does.
    pub(super) objection: Option<String>,
}

/// The keys and certificates that the user has.
pub(super) struct Holdings {
    pub(super) files: Vec<(PathBuf, Arc<KeyFile>)>,
    /// Whether the files are named for this host. Otherwise they are the usual ones.
    pub(super) named: bool,
    pub(super) certificates: Vec<CertificateFile>,
    pub(super) agent: Vec<AgentIdentity>,
    /// Offer only those keys of the agent that the files and certificates name.
    pub(super) only_named: bool,
}

/// Where a password can come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PasswordFrom {
    /// It is known.
    Known,
    /// The user can be asked.
    Asking,
    Nowhere,
}

/// All ways to log in, in the order in which to try them, and notes about those that cannot be tried.
pub(super) fn credentials(
    holdings: Holdings,
    password: PasswordFrom,
    user: &str,
    now: Timestamp,
) -> (Vec<Credential>, Vec<Attempt>) {
    let mut keys = Keys { user, now, ..Keys::default() };
    keys.gather(holdings);
    let Keys { first, agent, last, sealed, notes, .. } = keys;
    let unasked = first.len() + agent.len();
    let offers = first.into_iter().chain(agent).chain(last);
    let mut credentials: Vec<_> = offers.map(|offer| Credential::Key(Box::new(offer))).collect();
    credentials.extend(sealed);
    let at = match password {
        PasswordFrom::Known => unasked.min(KEYS_BEFORE_PASSWORD),
        PasswordFrom::Asking | PasswordFrom::Nowhere => credentials.len(),
    };
    credentials.splice(at..at, [Credential::Password, Credential::Prompts]);
    (credentials, notes)
}

#[derive(Default)]
struct Keys<'a> {
    user: &'a str,
    now: Timestamp,
    /// Keys that can be tried at once, and keys named for the host.
    first: Vec<Offer>,
    /// The other keys that the agent holds.
    agent: Vec<Offer>,
    /// Usual files for which the user may have to be asked. They come later, since an earlier key may be accepted.
    last: Vec<Offer>,
    sealed: Vec<Credential>,
    notes: Vec<Attempt>,
}

impl Keys<'_> {
    fn gather(&mut self, holdings: Holdings) {
        let Holdings { files, named, mut certificates, agent: mut held, only_named } = holdings;
        for (path, file) in files {
            self.file(path, file, named, &mut certificates, &mut held);
        }
        self.certificates(certificates, &held);
        // A certificate is tried before the plain key.
        held.sort_by_key(|identity| !matches!(identity, AgentIdentity::Certificate { .. }));
        if !only_named {
            self.agent = held.into_iter().map(|identity| self.held(identity)).collect();
        } else if !held.is_empty() {
            let what = format!("{} of the agent", count(held.len(), "other key"));
            self.notes.push(Attempt::new(what, "not offered, since IdentitiesOnly is set"));
        }
    }

    /// Adds a key file with its certificates. Removes from `held` what the agent holds for the same key.
    fn file(
        &mut self,
        path: PathBuf,
        file: Arc<KeyFile>,
        named: bool,
        certificates: &mut Vec<CertificateFile>,
        held: &mut Vec<AgentIdentity>,
    ) {
        let public = file.public().cloned();
        let mine: Vec<_> = match &public {
            Some(public) => held.extract_if(.., |identity| same_key(identity, public)).collect(),
            None => Vec::new(),
        };
        let in_agent = mine.iter().find(|identity| matches!(identity, AgentIdentity::PublicKey { .. }));
        let source = match (&*file, in_agent) {
            (KeyFile::Ready(key), _) => Some(KeySource::Key(Arc::clone(key))),
            (KeyFile::Unusable(why), _) => return self.note(&path, why),
            (_, Some(identity)) => Some(KeySource::Agent(Box::new(identity.clone()))),
            (KeyFile::Locked(locked), None) if public.is_none() => {
                return self.sealed.push(Credential::Sealed(path, Arc::clone(locked)));
            }
            (KeyFile::Locked(locked), None) => Some(KeySource::Locked(Arc::clone(locked))),
            (KeyFile::NeedsAgent { .. }, None) => None,
        };
        let Some(public) = public else {
            return self.note_needs_agent(&path, &file);
        };
        // First the certificates next to the file, then those that the agent holds.
        let beside = certificates.extract_if(.., |(_, read)| {
            read.as_ref().is_ok_and(|certificate| certifies(certificate, &public))
        });
        let mut offers = Vec::new();
        for (certificate_path, read) in beside {
            if let (Ok(certificate), Some(source)) = (read, &source) {
                offers.push(self.certificate(&certificate_path, certificate, source.clone()));
            }
        }
        for identity in mine {
            if let AgentIdentity::Certificate { certificate, .. } = &identity
                && !offers.iter().any(|offer| offer.certificate.as_ref() == Some(certificate))
            {
                offers.push(Offer { file: Some(path.clone()), ..self.held(identity) });
            }
        }
        match source {
            Some(source) => offers.push(Offer::of_file(&path, public, source)),
            None if offers.is_empty() => self.note_needs_agent(&path, &file),
            None => {}
        }
        let asks = |offer: &Offer| matches!(offer.source, KeySource::Locked(_));
        let later = !named && offers.iter().any(asks);
        if later { &mut self.last } else { &mut self.first }.extend(offers);
    }

    /// Adds certificates whose keys are in no file.
    fn certificates(&mut self, certificates: Vec<CertificateFile>, held: &[AgentIdentity]) {
        for (path, read) in certificates {
            let offer = read.and_then(|certificate| {
                let public = PublicKey::from(certificate.public_key().clone());
                let identity = held.iter().find(|identity| same_key(identity, &public));
                let identity = identity
                    .ok_or("its private key is neither in a key file that skep read nor in the agent")?;
                Ok(self.certificate(&path, certificate, KeySource::Agent(Box::new(identity.clone()))))
            });
            match offer {
                Ok(offer) => self.first.push(offer),
                Err(why) => self.notes.push(Attempt::new(format!("certificate {}", path.display()), why)),
            }
        }
    }

    fn certificate(&self, path: &Path, certificate: Certificate, source: KeySource) -> Offer {
        let offer = self.certified(format!("certificate {}", path.display()), certificate, source);
        Offer { file: Some(path.to_owned()), ..offer }
    }

    fn certified(&self, name: String, certificate: Certificate, source: KeySource) -> Offer {
        let public = PublicKey::from(certificate.public_key().clone());
        let what = format!("{name} ({}, ID \"{}\")", describe(&public), printable(certificate.key_id()));
        let objection = objection(&certificate, self.user, self.now);
        Offer { objection, certificate: Some(certificate), ..Offer::new(what, public, source) }
    }

    /// Offers a key or certificate that the agent holds.
    fn held(&self, identity: AgentIdentity) -> Offer {
        let source = KeySource::Agent(Box::new(identity.clone()));
        match identity {
            AgentIdentity::PublicKey { key, comment } => {
                Offer::new(format!("agent key {} ({})", printable(&comment), describe(&key)), key, source)
            }
            AgentIdentity::Certificate { certificate, comment } => {
                self.certified(format!("agent certificate {}", printable(&comment)), certificate, source)
            }
        }
    }

    fn note(&mut self, path: &Path, why: &str) {
        self.notes.push(Attempt::new(format!("key {}", path.display()), why));
    }

    fn note_needs_agent(&mut self, path: &Path, file: &KeyFile) {
        let why = match file {
            KeyFile::NeedsAgent { why, .. } => why,
            _ => "cannot be used",
        };
        let remedy = Remedy::say(format!("`ssh-add {}`", path.display()));
        let attempt =
            Attempt::new(format!("key {}", path.display()), format!("{why}, and the agent does not hold it"));
        self.notes.push(attempt.remedy(remedy));
    }
}

impl Offer {
    fn new(what: String, public: PublicKey, source: KeySource) -> Self {
        Self { what, public, source, certificate: None, file: None, objection: None }
    }

    /// The plain key of a file.
    pub(super) fn of_file(path: &Path, public: PublicKey, source: KeySource) -> Self {
        let through = if matches!(source, KeySource::Agent(_)) { " through the agent" } else { "" };
        let what = format!("key {}{through} ({})", path.display(), describe(&public));
        Self { file: Some(path.to_owned()), ..Self::new(what, public, source) }
    }
}

fn certifies(certificate: &Certificate, public: &PublicKey) -> bool {
    certificate.public_key() == public.key_data()
}

fn same_key(identity: &AgentIdentity, public: &PublicKey) -> bool {
    match identity {
        AgentIdentity::PublicKey { key, .. } => key.key_data() == public.key_data(),
        AgentIdentity::Certificate { certificate, .. } => certifies(certificate, public),
    }
}
