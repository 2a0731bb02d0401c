//! Reads the parts of a member's certificate that skep needs: swarm, node, role and validity.

use skep_inventory::model::NodeName;
use x509_cert::Certificate as Parsed;
use x509_cert::time::Time;

use super::Finding;

/// The first certificate of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The swarm's ID.
    pub(crate) organization: String,
    /// The node ID.
    pub common_name: String,
    /// `swarm-manager` or `swarm-worker`.
    pub unit: String,
    /// The start of its validity, in milliseconds since 1970.
    pub from_ms: i64,
    /// The end of its validity, in milliseconds since 1970.
    pub until_ms: i64,
}

impl Certificate {
    /// Parses PEM text. In a chain, the node's own certificate comes first.
    ///
    /// # Errors
    /// Returns the reason if the text is not a certificate.
    pub fn parse(pem: &str) -> Result<Self, String> {
        let chain = Parsed::load_pem_chain(pem.as_bytes()).map_err(|error| error.to_string())?;
        let first = chain.into_iter().next().ok_or("there is no certificate in it")?;
        let own = first.tbs_certificate();
        let (subject, validity) = (own.subject(), own.validity());
        let text = |part: Result<Option<_>, x509_cert::der::Error>| {
            part.ok().flatten().map(String::from).unwrap_or_default()
        };
        Ok(Self {
            common_name: text(subject.common_name()),
            organization: text(subject.organization()),
            unit: text(subject.organization_unit()),
            from_ms: unix_ms(validity.not_before),
            until_ms: unix_ms(validity.not_after),
        })
    }

    /// A warning if less than a fifth of its time is left.
    pub fn unrenewed(&self, node: &NodeName, now_ms: i64) -> Option<Finding> {
        let left = self.until_ms - now_ms;
        (left < (self.until_ms - self.from_ms) / 5).then(|| {
            Finding::warning(format!(
                "the certificate expires in {} days: the engine should have renewed it after 50 to 80 % of its \
                 lifetime",
                jiff::SignedDuration::from_millis(left).as_hours() / 24
            ))
            .remedy(format!(
                "check that {node} reaches the managers on 2377/tcp, then run `systemctl restart docker` on it"
            ))
        })
    }

    /// Whether it is the certificate of a manager.
    pub(crate) fn is_managers(&self) -> bool {
        self.unit == "swarm-manager"
    }
}

fn unix_ms(time: Time) -> i64 {
    i64::try_from(time.to_unix_duration().as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_certificate_of_an_engine() {
        let pem = include_str!("../../../../tests/fixtures/audit/swarm-node.crt");
        let read = Certificate::parse(pem).expect("an engine made it");
        assert_eq!(read.unit, "swarm-manager");
        assert_eq!((read.common_name.len(), read.organization.len()), (25, 25));
        // 90 days, and an hour for clocks that differ.
        assert_eq!((read.until_ms - read.from_ms) / 3_600_000, 90 * 24 + 1);
        let root = Certificate::parse(include_str!("../../../../tests/fixtures/audit/swarm-root-ca.crt"))
            .expect("a root");
        assert_eq!(root.common_name, "swarm-ca");
    }

    #[test]
    fn what_is_none_is_said_so() {
        let good = include_str!("../../../../tests/fixtures/audit/swarm-node.crt");
        for text in [
            "",
            "x",
            "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n",
            &good[..good.len() / 2],
        ] {
            let why = Certificate::parse(text).expect_err(text);
            assert!(!why.is_empty());
        }
    }

    proptest! {
        #[test]
        fn any_text_is_a_certificate_or_an_error(text in any::<String>(), bytes in any::<Vec<u8>>()) {
            let _ = Certificate::parse(&text);
            let body = bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
            let _ = Certificate::parse(&format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n"));
        }
    }
}
