//! Signatures as the specification Standard Webhooks has them. skep sends them, and `skep serve` also checks them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac::{self, HMAC_SHA256, Key};

/// The headers of a request, with one signature for each secret.
pub(crate) fn headers(secrets: &[&str], id: &str, now: i64, body: &[u8]) -> Vec<(&'static str, String)> {
    let text = signed_text(id, &now.to_string(), body);
    let one = |secret: &&str| format!("v1,{}", STANDARD.encode(hmac::sign(&key(secret), &text)));
    let mut headers = vec![("webhook-id", id.to_owned()), ("webhook-timestamp", now.to_string())];
    if !secrets.is_empty() {
        headers.push(("webhook-signature", secrets.iter().map(one).collect::<Vec<_>>().join(" ")));
    }
    headers
}

pub(crate) fn key(secret: &str) -> Key {
    let decoded = secret.strip_prefix("whsec_").and_then(|rest| STANDARD.decode(rest).ok());
    Key::new(HMAC_SHA256, decoded.as_deref().unwrap_or(secret.as_bytes()))
}

pub(crate) fn signed_text(id: &str, time: &str, body: &[u8]) -> Vec<u8> {
    [format!("{id}.{time}.").as_bytes(), body].concat()
}
