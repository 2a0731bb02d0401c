//! Encrypted keys as OpenSSL and OpenSSH before 7.8 wrote them: PEM with a `DEK-Info` line.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use russh::keys::ssh_encoding::base64::{Base64, Encoding};
use russh::keys::{PrivateKey, decode_secret_key};
use secrecy::{ExposeSecret, SecretSlice, SecretString};

/// Such a key, still encrypted.
pub(super) struct LegacyPem {
    /// The kind of key, as its BEGIN line names it.
    label: String,
    decrypt: Decrypt,
    iv: [u8; 16],
    body: Vec<u8>,
}

/// Decrypts a body with a key and an initial vector.
type Decrypt = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;

impl LegacyPem {
    /// Whether `text` is such a key.
    pub(super) fn is(text: &str) -> bool {
        text.contains("\nProc-Type: 4,ENCRYPTED")
    }

    /// Reads everything but the encrypted key itself.
    ///
    /// # Errors
    /// What skep does not understand.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let label = text.lines().find_map(|line| line.trim().strip_circumfix("-----BEGIN ", "-----"));
        let label = match label {
            Some(label @ ("RSA PRIVATE KEY" | "EC PRIVATE KEY")) => label.to_owned(),
            other => return Err(format!("skep cannot read a `{}`", other.unwrap_or_default())),
        };
        let info =
            text.lines().find_map(|line| line.strip_prefix("DEK-Info:")).ok_or("it has no DEK-Info line")?;
        let (name, iv) = info.trim().split_once(',').ok_or("its DEK-Info line is invalid")?;
        let decrypt: Decrypt = match name {
            "AES-128-CBC" => decrypt::<aes::Aes128>,
            "AES-192-CBC" => decrypt::<aes::Aes192>,
            "AES-256-CBC" => decrypt::<aes::Aes256>,
            other => return Err(format!("it is encrypted with {other}")),
        };
        let body: String = text
            .lines()
            .map(str::trim)
            .filter(|line| !line.contains(':') && !line.starts_with("-----"))
            .collect();
        let body = Base64::decode_vec(&body).map_err(|_| "its body is not base64")?;
        let iv = bytes(iv).ok_or("its initial vector is not 16 bytes in hexadecimal")?;
        Ok(Self { label, decrypt, iv, body })
    }

    /// The key. None if the passphrase is wrong.
    pub(super) fn open(&self, passphrase: &SecretString) -> Option<PrivateKey> {
        let key = derive(passphrase.expose_secret().as_bytes(), &self.iv[..8]);
        let der = SecretSlice::from((self.decrypt)(&self.body, key.expose_secret(), &self.iv)?);
        let body = SecretString::from(Base64::encode_string(der.expose_secret()));
        let pem = format!("-----BEGIN {0}-----\n{1}\n-----END {0}-----\n", self.label, body.expose_secret());
        // About one in 256 wrong passphrases gets this far.
        decode_secret_key(SecretString::from(pem).expose_secret(), None).ok()
    }
}

fn decrypt<C: BlockCipherDecrypt + KeyInit>(body: &[u8], key: &[u8], iv: &[u8]) -> Option<Vec<u8>> {
    let decryptor = cbc::Decryptor::<C>::new_from_slices(&key[..C::key_size()], iv).ok()?;
    decryptor.decrypt_padded_vec::<Pkcs7>(body).ok()
}

/// OpenSSL's EVP_BytesToKey with MD5 and one round: 32 bytes. Shorter keys are the beginning of these.
fn derive(passphrase: &[u8], salt: &[u8]) -> SecretSlice<u8> {
    let digest = |before: &[u8]| {
        let mut context = md5::Context::new();
        [before, passphrase, salt].iter().for_each(|part| context.consume(part));
        context.finalize().0
    };
    let first = digest(&[]);
    SecretSlice::from([first, digest(&first)].concat())
}

fn bytes(hexadecimal: &str) -> Option<[u8; 16]> {
    let digits = hexadecimal.trim();
    let is_whole = digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    u128::from_str_radix(digits, 16).ok().filter(|_| is_whole).map(u128::to_be_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = "Proc-Type: 4,ENCRYPTED";

    #[test]
    fn what_is_not_understood_is_named() {
        let pem = |label: &str, info: &str| {
            format!("-----BEGIN {label}-----\n{BODY}\n{info}\n\nAAAA\n-----END {label}-----\n")
        };
        let iv = "00112233445566778899AABBCCDDEEFF";
        for (label, info, expected) in [
            ("DSA PRIVATE KEY", "DEK-Info: AES-128-CBC,00", "skep cannot read a `DSA PRIVATE KEY`"),
            ("RSA PRIVATE KEY", "", "it has no DEK-Info line"),
            ("RSA PRIVATE KEY", "DEK-Info: AES-128-CBC", "its DEK-Info line is invalid"),
            (
                "RSA PRIVATE KEY",
                "DEK-Info: DES-EDE3-CBC,0011223344556677",
                "it is encrypted with DES-EDE3-CBC",
            ),
            (
                "EC PRIVATE KEY",
                "DEK-Info: AES-128-CBC,0011",
                "its initial vector is not 16 bytes in hexadecimal",
            ),
            (
                "EC PRIVATE KEY",
                "DEK-Info: AES-128-CBC,+0112233445566778899AABBCCDDEEFF",
                "its initial vector is not 16 bytes in hexadecimal",
            ),
        ] {
            let text = pem(label, info);
            assert!(LegacyPem::is(&text));
            assert_eq!(LegacyPem::parse(&text).err().as_deref(), Some(expected), "{text}");
        }
        assert!(LegacyPem::parse(&pem("EC PRIVATE KEY", &format!("DEK-Info: AES-256-CBC,{iv}"))).is_ok());
    }
}
