//! Which certificates this computer accepts, and why it has refused one.

use std::sync::{Arc, OnceLock};

use skep_agent::host::OWN_AUTHORITIES;
use skep_base::fetch::Cause;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

/// The certificates that a client accepts from one server.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trust {
    /// The authorities of this computer and of the inventory.
    #[default]
    Usual,
    /// These certificates too, in PEM.
    Also(String),
    /// Any certificate, as an engine does for `insecure-registries`.
    Any,
}

/// `own` has the authorities of the inventory, in PEM.
pub(super) fn config(trust: &Trust, own: &str) -> Result<ClientConfig, Error> {
    #[expect(
        deprecated,
        reason = "the other provider would be a second stack of cryptography, see deny.toml"
    )]
    let provider = crypto::ring::default_provider();
    let pem = match trust {
        Trust::Usual => Some(own.to_owned()),
        Trust::Also(more) => Some(format!("{own}\n{more}")),
        Trust::Any => None,
    };
    let verifier =
        Verifier { pem, roots: OnceLock::new(), algorithms: provider.signature_verification_algorithms };
    let config =
        ClientConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions()?;
    Ok(config.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
}

#[derive(Debug)]
struct Verifier {
    /// The authorities besides those of this computer. None if every certificate is accepted.
    pem: Option<String>,
    /// Read at the first handshake, because many runs have none.
    roots: OnceLock<(RootCertStore, Vec<CertificateDer<'static>>)>,
    algorithms: WebPkiSupportedAlgorithms,
}

fn roots(pem: &str) -> (RootCertStore, Vec<CertificateDer<'static>>) {
    let (mut store, mut all) = (RootCertStore::empty(), rustls_native_certs::load_native_certs().certs);
    let of_node = std::fs::read(OWN_AUTHORITIES).unwrap_or_default();
    all.extend([pem.as_bytes(), &of_node].into_iter().flat_map(CertificateDer::pem_slice_iter).flatten());
    store.add_parsable_certificates(all.iter().cloned());
    (store, all)
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(pem) = &self.pem else { return Ok(ServerCertVerified::assertion()) };
        let ((store, trusted), parsed) =
            (self.roots.get_or_init(|| roots(pem)), ParsedCertificate::try_from(own)?);
        match verify_server_cert_signed_by_trust_anchor(&parsed, store, chain, now, self.algorithms.all) {
            // `openssl req -x509` makes such certificates. Their dates are checked before this error.
            Err(error) if format!("{error:?}").contains("CaUsedAsEndEntity") => {
                trusted.contains(own).ok_or(CertificateError::UnknownIssuer)?
            }
            checked => checked?,
        }
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Why TLS has failed.
pub(super) fn explain(error: &Error) -> (Cause, String) {
    use CertificateError::*;
    let dated = |state: &str| {
        let now = jiff::Timestamp::now().strftime("%F %R UTC");
        let facts =
            format!("its certificate {state}, or the clock of this computer is wrong: it shows {now}");
        (Cause::CertificateDate, facts)
    };
    match error {
        Error::InvalidCertificate(UnknownIssuer) => {
            (Cause::UnknownAuthority, "this computer does not trust the issuer of its certificate".to_owned())
        }
        Error::InvalidCertificate(Expired | ExpiredContext { .. }) => dated("has expired"),
        Error::InvalidCertificate(NotValidYet | NotValidYetContext { .. }) => dated("is not valid yet"),
        Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }) => {
            (Cause::CertificateName, "its certificate is not made for this name".to_owned())
        }
        Error::InvalidMessage(_) => (Cause::NoTls, "it does not speak TLS on this port".to_owned()),
        other => (Cause::Unknown, other.to_string()),
    }
}
