//! Checks that a webhook comes from a sender that knows the secret. All comparisons take constant time.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::HeaderMap;
use ring::hmac::{self, HMAC_SHA256, Key};
use secrecy::{ExposeSecret, SecretString};

use crate::notify::standard_webhooks::{self, signed_text};

/// How far a signed time may be from this computer's, in seconds.
const TOLERANCE: u64 = 300;
/// A shorter secret could be guessed.
const SHORTEST: usize = 16;
/// Headers with the HMAC-SHA256 of the body, in hexadecimal. Bitbucket uses the name of GitHub's old SHA-1 for it.
const SIGNATURES: [&str; 5] = [
    "x-hub-signature-256",
    "x-hub-signature",
    "x-gitea-signature",
    "x-forgejo-signature",
    "x-gogs-signature",
];

/// The secrets that count, the newest first. There are two while the senders change to a new one.
pub struct Secrets(Vec<SecretString>);

/// What a request shows to prove its sender.
pub struct Proof<'a> {
    /// Those of the request.
    pub headers: &'a HeaderMap,
    /// The body, exactly as it arrived.
    pub body: &'a [u8],
    /// The JSON in a form. Gitea signs this, and GitHub the whole form.
    pub payload: &'a [u8],
    /// The last part of the URL, for Docker Hub.
    pub in_url: &'a str,
}

impl Secrets {
    /// Reads one secret from each line.
    pub fn read(text: &str) -> Result<Self, String> {
        let lines: Vec<_> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        match lines.iter().position(|line| line.len() < SHORTEST) {
            _ if lines.is_empty() => Err("it has no secret".to_owned()),
            Some(short) => Err(format!("secret {} has fewer than {SHORTEST} characters", short + 1)),
            None => Ok(Self(lines.into_iter().map(SecretString::from).collect())),
        }
    }

    /// Fails if the file cannot be read, or has no secret.
    pub fn of_file(path: &std::path::Path) -> Result<Self, String> {
        let bytes = std::fs::read(path).map_err(|error| error.to_string());
        let text = bytes
            .and_then(|bytes| skep_base::encoding::decode(bytes).map_err(|_| "it is not text".to_owned()));
        text.and_then(|text| Self::read(&text)).map_err(|why| format!("cannot use {}: {why}", path.display()))
    }

    /// Fails with the reason if the request does not prove that it knows a secret. `now` is in Unix seconds.
    pub fn check(&self, proof: &Proof<'_>, now: i64) -> Result<(), &'static str> {
        if self.0.iter().any(|secret| is_signed(secret.expose_secret(), proof) || is_named(secret, proof)) {
            return Ok(());
        }
        if !self.0.iter().any(|secret| is_signed_with_time(secret.expose_secret(), proof)) {
            return Err("its signature or secret is missing or wrong");
        }
        match header(proof.headers, "webhook-timestamp").parse::<i64>() {
            Ok(time) if time.abs_diff(now) <= TOLERANCE => Ok(()),
            _ => Err("it was signed more than five minutes from now; check both clocks"),
        }
    }

    /// The headers that sign a body as Standard Webhooks do.
    pub fn sign(&self, id: &str, now: i64, body: &[u8]) -> Vec<(&'static str, String)> {
        let secrets = Vec::from_iter(self.0.iter().map(ExposeSecret::expose_secret));
        standard_webhooks::headers(&secrets, id, now, body)
    }
}

/// Empty if it is missing or is not text.
pub fn header<'h>(headers: &'h HeaderMap, name: &str) -> &'h str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().trim()
}

fn is_signed(secret: &str, proof: &Proof<'_>) -> bool {
    let key = Key::new(HMAC_SHA256, secret.as_bytes());
    let sent = SIGNATURES.into_iter().filter_map(|name| {
        let text = header(proof.headers, name).to_ascii_lowercase();
        from_hex(text.trim_prefix("sha256="))
    });
    sent.into_iter()
        .any(|tag| [proof.body, proof.payload].iter().any(|text| hmac::verify(&key, text, &tag).is_ok()))
}

/// Whether the request has the secret itself, as those of GitLab and of registries do.
fn is_named(secret: &SecretString, proof: &Proof<'_>) -> bool {
    let authorization = header(proof.headers, "authorization");
    let token = authorization.split_once(' ').map_or(authorization, |(_scheme, token)| token.trim());
    let sent = [header(proof.headers, "x-gitlab-token"), authorization, token, proof.in_url];
    sent.iter().any(|sent| is_same(secret, sent.as_bytes()))
}

fn is_signed_with_time(secret: &str, proof: &Proof<'_>) -> bool {
    let [id, time, sent] =
        ["webhook-id", "webhook-timestamp", "webhook-signature"].map(|name| header(proof.headers, name));
    let mut tags = sent.split(' ').take(8).filter_map(|one| STANDARD.decode(one.strip_prefix("v1,")?).ok());
    tags.any(|tag| {
        hmac::verify(&standard_webhooks::key(secret), &signed_text(id, time, proof.body), &tag).is_ok()
    })
}

pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok()).collect()
}

/// Compares in constant time.
pub(crate) fn is_same(secret: &SecretString, sent: &[u8]) -> bool {
    let key = Key::new(HMAC_SHA256, b"compare");
    hmac::verify(&key, sent, hmac::sign(&key, secret.expose_secret().as_bytes()).as_ref()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    // The examples in the manuals of GitHub, Bitbucket and Standard Webhooks.
    const SECRET: &str = "It's a Secret to Everybody";
    const GITHUB: &str = "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
    const BITBUCKET: &str = "a4771c39fbe90f317c7824e83ddef3caae9cb3d976c214ace1f2937e133263c9";
    const STANDARD_SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
    const TIME: i64 = 1_614_265_330;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    fn check(pairs: &[(&'static str, &str)], body: &str, now: i64) -> Result<(), &'static str> {
        let secrets = Secrets::read(&format!("{STANDARD_SECRET}\r\n\n{SECRET}\n")).unwrap();
        secrets
            .check(&Proof { headers: &headers(pairs), body: body.as_bytes(), payload: b"", in_url: "" }, now)
    }

    #[test]
    fn published_signatures_are_accepted_with_either_secret() {
        let upper = GITHUB.to_uppercase();
        for (name, value, body) in [
            ("x-hub-signature-256", format!("sha256={GITHUB}"), "Hello, World!"),
            ("x-hub-signature", format!("sha256={BITBUCKET}"), "Hello World!"),
            ("x-gitea-signature", GITHUB.to_owned(), "Hello, World!"),
            ("x-gogs-signature", GITHUB.to_owned(), "Hello, World!"),
            ("x-forgejo-signature", upper, "Hello, World!"),
        ] {
            assert_eq!(check(&[(name, &value)], body, 0), Ok(()), "{name}");
            assert!(check(&[(name, &value)], &format!("{body} "), 0).is_err(), "{name}: the raw body counts");
        }
    }

    #[test]
    fn a_secret_in_a_header_must_be_whole() {
        assert_eq!(check(&[("x-gitlab-token", SECRET)], "", 0), Ok(()));
        assert_eq!(check(&[("authorization", &format!("Bearer {STANDARD_SECRET}"))], "", 0), Ok(()));
        assert_eq!(check(&[("authorization", STANDARD_SECRET)], "", 0), Ok(()));
        for wrong in [
            ("x-gitlab-token", &SECRET[..20]),
            ("authorization", "Bearer "),
            ("x-hub-signature-256", "sha256="),
        ] {
            assert!(check(&[wrong], "", 0).is_err(), "{wrong:?}");
        }
        assert!(check(&[], "", 0).is_err());
        assert!(Secrets::read(" \n").is_err() && Secrets::read("short").is_err());
    }

    #[test]
    fn a_signed_time_counts_for_five_minutes() {
        let (id, body) = ("msg_p5jXN8AQM9LWM0D4loKWxJek", r#"{"test": 2432232314}"#);
        let signed = Secrets::read(STANDARD_SECRET).unwrap().sign(id, TIME, body.as_bytes());
        assert_eq!(signed[2].1, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
        let both = format!("v1,AAAA {}", signed[2].1);
        let pairs = [(signed[0].0, id), (signed[1].0, &signed[1].1), (signed[2].0, &both)];
        assert_eq!(check(&pairs, body, TIME + 300), Ok(()));
        assert!(check(&pairs, body, TIME + 301).unwrap_err().contains("clocks"));
        assert!(check(&pairs, "{}", TIME).unwrap_err().contains("wrong"));
    }

    #[test]
    fn a_form_may_be_signed_as_a_whole_or_by_its_payload() {
        let (secrets, headers) = (Secrets::read(SECRET).unwrap(), headers(&[("x-gitea-signature", GITHUB)]));
        let form = Proof {
            headers: &headers,
            body: b"payload=Hello%2C+World%21",
            payload: b"Hello, World!",
            in_url: "",
        };
        assert_eq!(secrets.check(&form, 0), Ok(()));
        assert_eq!(secrets.check(&Proof { headers: &HeaderMap::new(), in_url: SECRET, ..form }, 0), Ok(()));
    }
}
