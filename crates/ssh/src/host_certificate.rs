//! Checks whether a host's certificate proves its name. Pure decisions, after sshd(8) and OpenSSH's PROTOCOL.certkeys.

use jiff::Timestamp;
use russh::keys::ssh_key::certificate::CertType;
use russh::keys::{Algorithm, Certificate, HashAlg};
use skep_base::glob::glob_matches;
use thiserror::Error;

use super::host_key::describe;
use super::known_hosts::{HostRecords, KnownLine};

/// Why a certificate does not prove a host's name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(super) enum CertificateTrouble {
    /// No line of known_hosts trusts the authority that signed the certificate for this host.
    #[error(
        "it is signed by {authority}, which no @cert-authority line trusts for this host ({trusted} trusts another)"
    )]
    OtherAuthority { authority: String, trusted: KnownLine },
    #[error("it is a certificate of a user, not of a host")]
    NotOfAHost,
    #[error("it has the critical option `{0}`, which no host certificate may have")]
    CriticalOption(String),
    #[error("it is not valid before {}", date(*.0))]
    NotYet(u64),
    #[error("it expired on {}", date(*.0))]
    Expired(u64),
    #[error(
        "it names no host, so it would be valid for every host: sign the key again with the name, \
         `ssh-keygen -s CA -h -I ID -n {0} KEY.pub`"
    )]
    NoName(String),
    #[error("it names {}, not {name}", principals.join(", "))]
    OtherName { principals: Vec<String>, name: String },
    #[error("it is signed by an algorithm that is no longer trusted ({0})")]
    WeakSignature(Algorithm),
    #[error("its signature is wrong")]
    Signature,
}

/// Checks that `certificate` was given to the host called `name` by an authority that `records` trust for it, and that
/// it is valid at `now` (seconds since 1970). Returns the place that trusts the authority. Does not check whether the
/// authority or the key is revoked.
pub(super) fn check(
    certificate: &Certificate,
    name: &str,
    records: &HostRecords,
    trusted: &KnownLine,
    now: u64,
) -> Result<KnownLine, CertificateTrouble> {
    let Some(place) = records.authority_of(certificate) else {
        let authority = describe(&certificate.signature_key().clone().into());
        return Err(CertificateTrouble::OtherAuthority { authority, trusted: trusted.clone() });
    };
    if certificate.cert_type() != CertType::Host {
        return Err(CertificateTrouble::NotOfAHost);
    }
    if let Some((option, _)) = certificate.critical_options().iter().next() {
        return Err(CertificateTrouble::CriticalOption(option.clone()));
    }
    if now < certificate.valid_after() {
        return Err(CertificateTrouble::NotYet(certificate.valid_after()));
    }
    if now >= certificate.valid_before() {
        return Err(CertificateTrouble::Expired(certificate.valid_before()));
    }
    let principals = certificate.valid_principals();
    if principals.is_empty() {
        return Err(CertificateTrouble::NoName(name.to_owned()));
    }
    if !is_named(name, principals) {
        let (principals, name) = (principals.to_vec(), name.to_owned());
        return Err(CertificateTrouble::OtherName { principals, name });
    }
    // RSA with SHA-1, and DSA.
    let algorithm = certificate.signature().algorithm();
    if matches!(algorithm, Algorithm::Rsa { hash: None } | Algorithm::Dsa) {
        return Err(CertificateTrouble::WeakSignature(algorithm));
    }
    let fingerprint = certificate.signature_key().fingerprint(HashAlg::Sha256);
    match certificate.validate_at(now, [&fingerprint]) {
        Ok(()) => Ok(place),
        Err(_) => Err(CertificateTrouble::Signature),
    }
}

/// Names may be patterns, as in known_hosts.
fn is_named(name: &str, principals: &[String]) -> bool {
    let name = name.to_ascii_lowercase();
    principals.iter().any(|pattern| glob_matches(&pattern.to_ascii_lowercase(), &name))
}

/// A time of a certificate, for messages.
pub(super) fn date(seconds: u64) -> String {
    let time = i64::try_from(seconds).ok().and_then(|seconds| Timestamp::from_second(seconds).ok());
    time.map_or_else(|| "the end of time".into(), |time| time.to_string())
}

#[cfg(test)]
mod tests;
