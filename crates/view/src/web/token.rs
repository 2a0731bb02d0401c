//! The secret in the address of `skep status --web`.

use std::net::SocketAddr;

use ring::rand::{SecureRandom, SystemRandom};
use secrecy::{ExposeSecret, SecretString};
use skep_agent::host::hex;

use crate::notify::signature::is_same;

/// 256 random bits. They are the path of the page, and not a cookie, because browsers send cookies to all ports.
#[derive(Debug, Clone)]
pub struct Token(SecretString);

impl Token {
    /// A new random token.
    pub fn new() -> Self {
        let mut bytes = [0; 32];
        SystemRandom::new().fill(&mut bytes).expect("the system has random numbers once it has booted");
        Self(hex(&bytes).into())
    }

    /// The address of the page on a server that listens on `address`.
    pub fn url(&self, address: SocketAddr) -> String {
        format!("http://{address}/{}/", self.0.expose_secret())
    }

    /// A document that leads to the page. A browser that opens it from a private file has no token in its arguments,
    /// which other users can read.
    pub fn redirect_page(&self, address: SocketAddr) -> String {
        let url = self.url(address);
        format!(
            "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
             <meta name=\"referrer\" content=\"no-referrer\">\n\
             <meta http-equiv=\"refresh\" content=\"0; url={url}\">\n\
             <title>skep</title>\n<p><a href=\"{url}\">Open the page of the cluster</a></p>\n</html>\n"
        )
    }

    pub(super) fn is_path(&self, path: &str) -> bool {
        is_same(&self.0, path.trim_matches('/').as_bytes())
    }
}

impl Default for Token {
    fn default() -> Self {
        Self::new()
    }
}
