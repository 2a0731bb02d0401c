//! Section `engine`: the repository, proxies and registry mirrors.

use serde_json::Value;

use super::nodes::either;
use super::{Checker, is_word, texts};
use crate::located_value::{Spot, value};
use crate::model::{EngineSource, Proxy, Repository, RepositoryKey};
use skep_agent::mask::masked;

/// The option of `daemon.json` for the mirrors.
const MIRRORS: &str = "registry-mirrors";

impl Checker<'_> {
    pub(super) fn repository(&mut self, source: EngineSource) -> Option<Repository> {
        let file = self.file;
        let repository = file.engine.repository.as_ref()?;
        if source != EngineSource::Docker {
            let message = "this repository has no effect: the engine does not come from Docker's packages";
            self.error(repository, message, "add `source: docker` under `engine`, or remove the repository");
        }
        let Some(url) = &repository.url else {
            let message = "the repository has no address";
            self.error(
                repository,
                message,
                "add `url: https://…`, or `url: file:/…` for a folder on each node",
            );
            return None;
        };
        self.url(url, &["https://", "http://", "file:/"]);
        if let Some(suite) = &repository.suite {
            self.one_word(suite, "suite");
        }
        let fingerprint = repository.key_fingerprint.as_ref().and_then(|text| self.key_fingerprint(text));
        let url = url.trim_end_matches('/').to_owned();
        let key = match &repository.key {
            None => RepositoryKey::Url(format!("{url}/gpg")),
            Some(key) if key.contains("://") || key.starts_with("file:") => {
                self.url(key, &["https://", "http://", "file:/"]);
                RepositoryKey::Url(key.value.clone())
            }
            Some(key) => RepositoryKey::File(self.local_path(&key.with(&key.value))),
        };
        Some(Repository { url, suite: repository.suite.as_ref().map(value), key, fingerprint })
    }

    pub(super) fn engine_proxy(&mut self) -> Proxy {
        let Some(proxy) = &self.file.engine.proxy else { return Proxy::default() };
        for url in proxy.http.iter().chain(&proxy.https) {
            self.url(url, &["http://", "https://", "socks5h://"]);
        }
        for host in &proxy.no_proxy {
            self.one_word(host, "host, domain or network");
            if host.contains(',') {
                self.refuse(
                    host,
                    "has more than one name",
                    "write a list: `no_proxy: [localhost, .example.net]`",
                );
            }
        }
        let (http, https) = (proxy.http.as_ref().map(value), either(&proxy.https, &proxy.http).map(value));
        Proxy { http, https, no_proxy: texts(&proxy.no_proxy) }
    }

    /// The mirrors as an option of `daemon.json`. None if there are no mirrors.
    pub(super) fn registry_mirrors(&mut self) -> Option<(String, Value)> {
        let engine = &self.file.engine;
        let first = engine.registry_mirrors.first()?;
        for url in &engine.registry_mirrors {
            self.url(url, &["https://", "http://"]);
        }
        if engine.options.get(MIRRORS).is_some() {
            let message = format!("`options` also has `{MIRRORS}`");
            self.error(first, message, "name all mirrors here, and remove the option");
        }
        Some((MIRRORS.to_owned(), texts(&engine.registry_mirrors).into()))
    }

    /// Refuses quotes, blanks and backslashes: URLs are written to files of apt and systemd, where these are special.
    pub(super) fn url(&mut self, url: &Spot<String>, schemes: &[&str]) {
        let rest = schemes.iter().find_map(|scheme| url.strip_prefix(scheme));
        let odd = |c: char| c.is_whitespace() || c.is_control() || "\"'\\<>`${}".contains(c);
        if rest.is_none_or(|rest| rest.is_empty() || rest.contains(odd)) {
            let message = format!("`{}` cannot be used as an address here", masked(url).escape_debug());
            self.error(
                url,
                message,
                format!("begin it with {}, and use no blanks or quotes", schemes.join(" or ")),
            );
        }
        if masked(url) != url.value {
            let message = "this address has a password that every user of a node can read";
            self.warn(
                url,
                message,
                "use a server that needs no password from these nodes; skep itself prints `***`",
            );
        }
    }

    fn one_word(&mut self, text: &Spot<String>, what: &str) {
        let help = "write only one, without blanks and quotes";
        self.require(text, is_word(text, ".-_/:*[],~+"), &format!("is not a {what}"), help);
    }

    /// GnuPG prints fingerprints in groups of four digits. The user may copy them like this.
    fn key_fingerprint(&mut self, text: &Spot<String>) -> Option<String> {
        let digits = text.replace(char::is_whitespace, "").to_ascii_uppercase();
        let digits = digits.trim_prefix("0X").to_owned();
        if digits.len() == 40 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Some(digits);
        }
        self.refuse(
            text,
            "is not the fingerprint of an OpenPGP key",
            "it has 40 hexadecimal digits; `gpg --show-keys FILE` prints it",
        );
        None
    }
}
