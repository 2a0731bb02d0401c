//! What this user logs in with: key files and certificates, loaded once for all hosts; the agent; passwords that were
//! typed.

mod certificate;
mod key_file;
mod legacy_pem;
mod signing_key;
#[cfg(test)]
mod tests;
mod typed_passwords;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use russh::keys::Certificate;
use skep_agent::host::locked;

use super::auth::Penalties;
use super::target::{Target, WhichAgent};
use certificate::{certificate_path, read_certificate};
use typed_passwords::TypedPasswords;

pub(crate) use certificate::objection;
pub use key_file::is_protected_key;
pub(crate) use key_file::{KeyFile, Locked, Refused};
pub(crate) use signing_key::SigningKey;

/// The names of the files in `~/.ssh` that OpenSSH tries by default.
const USUAL_NAMES: [&str; 5] = ["id_ed25519", "id_ecdsa", "id_rsa", "id_ed25519_sk", "id_ecdsa_sk"];

/// What this user logs in with. Each file is read only once. The user is asked only once for each passphrase and
/// password, even if many hosts want it.
#[derive(Default)]
pub struct Identities {
    ssh_dir: Option<PathBuf>,
    agent_socket: Option<PathBuf>,
    files: Mutex<HashMap<PathBuf, Arc<KeyFile>>>,
    /// What the user has typed in this run, so that skep asks only once.
    pub passwords: TypedPasswords,
    /// What this user's failed logins have cost.
    pub(super) penalties: Penalties,
}

/// The path of a certificate file, and the certificate or why it cannot be used.
pub(crate) type CertificateFile = (PathBuf, Result<Certificate, String>);

impl Identities {
    /// The keys in `ssh_dir` (`~/.ssh`), and the agent behind `agent_socket`.
    pub fn new(ssh_dir: Option<PathBuf>, agent_socket: Option<PathBuf>) -> Self {
        Self { ssh_dir, agent_socket, ..Self::default() }
    }

    /// The identities of the user who runs this process: `~/.ssh` and the agent of `SSH_AUTH_SOCK`.
    pub fn from_env() -> Self {
        let home = std::env::home_dir().filter(|home| !home.as_os_str().is_empty());
        let socket = std::env::var_os("SSH_AUTH_SOCK").filter(|socket| !socket.is_empty());
        Self::new(home.map(|home| home.join(".ssh")), socket.map(PathBuf::from))
    }

    /// Counts failed logins in `folder`, so that several runs together stay below the limit of a server.
    pub fn with_penalties_in(self, folder: PathBuf) -> Self {
        Self { penalties: Penalties::shared_in(folder), ..self }
    }

    /// The socket of the agent to ask about `target`, if any.
    pub(crate) fn agent_socket<'a>(&'a self, target: &'a Target) -> Option<&'a Path> {
        match &target.agent {
            WhichAgent::Usual => self.agent_socket.as_deref(),
            WhichAgent::At(socket) => Some(socket),
            WhichAgent::None => None,
        }
    }

    /// The key files for a host: those named for it. If there are none, the usual ones that exist.
    pub fn key_files(&self, named: &[PathBuf]) -> Vec<(PathBuf, Arc<KeyFile>)> {
        let paths = if named.is_empty() { self.usual_files() } else { named.to_vec() };
        paths.into_iter().map(|path| (path.clone(), self.load(path))).collect()
    }

    /// The public keys of these key files, as lines of `authorized_keys`. If `named` is empty, those of the usual
    /// files. Leaves out keys whose public key is unknown without a passphrase.
    pub fn public_lines(&self, named: &[PathBuf]) -> Vec<String> {
        let files = self.key_files(named);
        files.iter().filter_map(|(_, file)| file.public()?.to_openssh().ok()).collect()
    }

    /// The certificates for a host: those named for it, and those next to its key files.
    pub(crate) fn certificates(&self, target: &Target) -> Vec<CertificateFile> {
        let keys = if target.keys.is_empty() { self.usual_files() } else { target.keys.clone() };
        let beside = keys.iter().map(|key| certificate_path(key)).filter(|path| path.exists());
        let mut paths = target.certificates.clone();
        for path in beside {
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
        paths.into_iter().map(|path| (path.clone(), read_certificate(&path))).collect()
    }

    fn usual_files(&self) -> Vec<PathBuf> {
        let paths = self.ssh_dir.iter().flat_map(|dir| USUAL_NAMES.map(|name| dir.join(name)));
        paths.filter(|path| path.exists()).collect()
    }

    fn load(&self, path: PathBuf) -> Arc<KeyFile> {
        let mut files = locked(&self.files);
        let file = files.entry(path).or_insert_with_key(|path| Arc::new(KeyFile::read(path)));
        Arc::clone(file)
    }
}
