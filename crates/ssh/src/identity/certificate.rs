//! Certificates of the user's keys: reads them, and explains why a host may refuse one.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use russh::keys::Certificate;
use russh::keys::ssh_key::certificate::CertType;

use super::key_file::first_line;
use crate::host_certificate::date;

/// Where OpenSSH looks for the certificate of a key: `id_ed25519-cert.pub` beside `id_ed25519`.
pub(super) fn certificate_path(key: &Path) -> PathBuf {
    // If there is a public key in the place of the private one, its certificate has the same path.
    let is_public = key.extension().is_some_and(|extension| extension == "pub");
    let stem = if is_public { key.with_extension("") } else { key.to_owned() };
    let mut name = stem.into_os_string();
    name.push("-cert.pub");
    name.into()
}

/// Reads a certificate.
///
/// # Errors
/// Why a certificate cannot be used.
pub(super) fn read_certificate(path: &Path) -> Result<Certificate, String> {
    let text = std::fs::read_to_string(path).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => "there is no such file".into(),
        _ => format!("cannot be read: {error}"),
    })?;
    Certificate::from_openssh(first_line(&text)).map_err(|error| format!("is not a certificate: {error}"))
}

/// Why a host may refuse a certificate, as far as skep can know: the host has its own clock, and may map principals to
/// users.
pub(crate) fn objection(certificate: &Certificate, user: &str, now: Timestamp) -> Option<String> {
    let seconds = u64::try_from(now.as_second()).unwrap_or(0);
    if certificate.cert_type() != CertType::User {
        return Some("it is a certificate of a host, not of a user".into());
    }
    if seconds >= certificate.valid_before() {
        return Some(format!("it expired at {}", date(certificate.valid_before())));
    }
    if seconds < certificate.valid_after() {
        return Some(format!("it is not valid before {}", date(certificate.valid_after())));
    }
    let principals = certificate.valid_principals();
    if principals.is_empty() {
        return Some("it names no principals".into());
    }
    let named = principals.iter().any(|principal| principal == user);
    (!named).then(|| format!("its principals are {}, not {user}", principals.join(", ")))
}
