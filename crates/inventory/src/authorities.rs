//! The user's own certificate authorities: the key `ca`.

use std::path::PathBuf;

use skep_base::encoding;

use super::diagnostic::Diagnostic;

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// Certificates that all machines of a swarm trust, and the user's computer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Authorities {
    /// Their file.
    pub file: Option<PathBuf>,
    /// The certificates in it, and nothing else of it: it may hold a key too.
    pub pem: String,
}

impl Authorities {
    pub(super) fn read(&mut self) -> Result<(), Diagnostic> {
        let Some(path) = &self.file else { return Ok(()) };
        let bytes = skep_base::user_file::read(path).map_err(|cause| {
            Diagnostic::about_file(path, format!("cannot read it: {cause}"), "correct `ca` in the inventory")
        })?;
        self.pem = encoding::decode(bytes).ok().and_then(|text| certificates(&text)).ok_or_else(|| {
            let help = "name the certificate, not its key; `openssl x509 -inform der -in FILE` converts a binary one";
            Diagnostic::about_file(path, "the file of `ca` has no whole certificate in PEM", help)
        })?;
        Ok(())
    }
}

/// None if there are none, or if one is damaged.
fn certificates(text: &str) -> Option<String> {
    let one = |rest: &str| {
        let lines: Vec<_> = rest.split_once(END)?.0.split_whitespace().collect();
        let is_base64 = |line: &&str| line.chars().all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c));
        (!lines.is_empty() && lines.iter().all(is_base64))
            .then(|| format!("{BEGIN}\n{}\n{END}\n", lines.join("\n")))
    };
    text.split(BEGIN).skip(1).map(one).collect::<Option<String>>().filter(|pem| !pem.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_certificates_are_taken() {
        let plain = format!("{BEGIN}\nQUJD\nRA==\n{END}\n");
        let key = "-----BEGIN PRIVATE KEY-----\nS0VZ\n-----END PRIVATE KEY-----\n";
        let mixed = format!("subject=home\n{plain}{key}{}", plain.replace('\n', "\r\n"));
        assert_eq!(certificates(&mixed), Some(plain.repeat(2)));
        for wrong in [key, "", &plain[..40], &plain.replace("QUJD", "Q?JD")] {
            assert_eq!(certificates(wrong), None, "{wrong}");
        }
    }
}
