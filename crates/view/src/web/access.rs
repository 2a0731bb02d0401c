//! Decides who may see the page, from the head of a request and the client's address.

use std::net::{IpAddr, Ipv6Addr};

use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use ipnet::IpNet;
use jiff::Timestamp;
use secrecy::{ExposeSecret, SecretString};

use super::login::Logins;
use super::token::Token;
use crate::notify::signature::{header, is_same};

/// Who may see the page.
pub enum Access {
    /// Whoever has the token. For `skep status --web`.
    Token(Token),
    /// For `skep serve`. With neither a password nor a proxy, only clients on the same host.
    House {
        /// The names and addresses under which the page may be opened. One without a port allows all ports. `localhost`
        /// and loopback addresses are always allowed.
        names: Vec<String>,
        /// The hash of the password: `scrypt$LOGN$R$P$SALT_HEX$HASH_HEX`.
        password: Option<String>,
        /// A proxy with a login of its own. Its requests need no password.
        proxy: Option<TrustedProxy>,
        /// Signs the cookies. Logins last as long as it stays the same.
        cookie_key: [u8; 32],
    },
}

/// A proxy that passes on only the requests of people who may see the page.
#[derive(Debug, Clone)]
pub struct TrustedProxy {
    /// Its addresses. Other containers may share them, so they are not enough.
    pub from: Vec<IpNet>,
    /// What it sends in the header `X-Skep-Proxy`.
    pub secret: SecretString,
}

pub(super) struct Gate {
    names: Vec<String>,
    token: Option<Token>,
    logins: Option<Logins>,
    proxy: Option<TrustedProxy>,
}

pub(super) enum Decision<'a> {
    Allowed,
    LoggedIn(&'a Logins),
    NeedsLogin(&'a Logins),
    /// With a text for the client.
    Refused(StatusCode, String),
}

/// The head of a request, and where it came from.
pub(super) struct Visit<'a> {
    pub(super) head: &'a Parts,
    pub(super) from: IpAddr,
}

impl Gate {
    /// `listens_on` is the address in the URL of a token.
    pub(super) fn new(access: Access, listens_on: Option<IpAddr>) -> Self {
        match access {
            Access::Token(token) => {
                let names = listens_on.iter().map(ToString::to_string).collect();
                Self { names, token: Some(token), logins: None, proxy: None }
            }
            Access::House { names, password, proxy, cookie_key } => Self {
                names,
                token: None,
                logins: password.map(|hash| Logins::new(&hash, &cookie_key)),
                proxy,
            },
        }
    }

    pub(super) fn decide(&self, visit: &Visit<'_>, now: Timestamp) -> Decision<'_> {
        let decision = self.identify(visit, now);
        if matches!(decision, Decision::Refused(..)) {
            return decision;
        }
        match self.unknown_host(visit.header("host")) {
            Some(why) => refused(why),
            None if visit.is_from_another_site() => refused("Another site may only link to this page."),
            None if self.token.is_none() && visit.head.uri.path() != "/" && !visit.wants_metrics() => {
                let why = "The page is at /. A proxy must remove its own path from each request.";
                Decision::Refused(StatusCode::NOT_FOUND, why.to_owned())
            }
            None => decision,
        }
    }

    fn identify(&self, visit: &Visit<'_>, now: Timestamp) -> Decision<'_> {
        let has_login = |logins: &Logins| {
            let mut headers = visit.head.headers.get_all("cookie").iter();
            headers.any(|cookies| {
                logins.knows(&String::from_utf8_lossy(cookies.as_bytes()), visit.client(), now)
            })
        };
        match (&self.token, &self.proxy, &self.logins) {
            (Some(token), ..) if token.is_path(visit.head.uri.path()) => Decision::Allowed,
            (Some(_), ..) => refused("Open the whole address that `skep status --web` has printed."),
            (_, Some(proxy), _) if proxy.has_sent(visit) => Decision::Allowed,
            (.., Some(logins)) if has_login(logins) => Decision::LoggedIn(logins),
            (.., Some(logins)) => Decision::NeedsLogin(logins),
            (_, Some(_), None) => refused(format!(
                "Only the proxy of `serve.page` may open this page. This request came from {}; check that address, \
                 and the secret in the header X-Skep-Proxy.",
                visit.from
            )),
            (None, None, None) if visit.is_local() => Decision::Allowed,
            (None, None, None) => refused(
                "This page is open only on its own node. To open it from elsewhere, set a password or a proxy under \
                 `serve.page` in the inventory, and run `skep up`.",
            ),
        }
    }

    /// A site can point its own name at this server, and would then be allowed to read the answers.
    fn unknown_host(&self, host: &str) -> Option<String> {
        let (name, port) = name_and_port(host);
        let is_allowed = |allowed: &String| {
            let (allowed, only_port) = name_and_port(allowed);
            // Browsers leave out the usual ports.
            let is_usual = port.is_none() && matches!(only_port, Some(80 | 443));
            allowed == name && (only_port.is_none() || only_port == port || is_usual)
        };
        let is_loopback = name == "localhost" || name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        match self.token {
            _ if is_loopback || self.names.iter().any(is_allowed) => None,
            _ if name.is_empty() => Some("The request has no header Host.".to_owned()),
            Some(_) => Some(format!("This page has no name {host}. Open it as localhost.")),
            None => Some(format!(
                "This page has no name {host}. Add `{name}` under `serve.page.names` in the inventory, and run `skep up`."
            )),
        }
    }
}

fn refused(why: impl Into<String>) -> Decision<'static> {
    Decision::Refused(StatusCode::FORBIDDEN, why.into())
}

/// Splits `name:80` and `[::1]:80`. The name is in lower case, and an address is in its usual form.
fn name_and_port(host: &str) -> (String, Option<u16>) {
    let split = host.rsplit_once(':').filter(|(name, _)| !name.contains(':') || name.ends_with(']'));
    let split = split.and_then(|(name, port)| Some((name, Some(port.parse().ok()?))));
    let (name, port) = split.unwrap_or((host, None));
    let bare = name.strip_circumfix('[', ']').unwrap_or(name);
    (bare.parse().map_or_else(|_| name.to_ascii_lowercase(), |ip: Ipv6Addr| ip.to_string()), port)
}

impl TrustedProxy {
    fn has_sent(&self, visit: &Visit<'_>) -> bool {
        self.from.iter().any(|net| net.contains(&visit.from))
            && !self.secret.expose_secret().is_empty()
            && is_same(&self.secret, visit.header("x-skep-proxy").as_bytes())
    }
}

impl Visit<'_> {
    fn header(&self, name: &str) -> &str {
        header(&self.head.headers, name)
    }

    pub(super) fn wants_metrics(&self) -> bool {
        self.head.uri.path() == "/metrics"
    }

    /// A password may have any letters.
    pub(super) fn bearer_token(&self) -> Option<SecretString> {
        let (scheme, token) =
            str::from_utf8(self.head.headers.get("authorization")?.as_bytes()).ok()?.split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") { Some(token.trim().into()) } else { None }
    }

    /// The client's address. None if the request says that it has passed a proxy.
    pub(super) fn client(&self) -> Option<IpAddr> {
        let marks = ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];
        (!marks.iter().any(|name| self.head.headers.contains_key(*name))).then_some(self.from)
    }

    pub(super) fn is_local(&self) -> bool {
        self.client().is_some_and(|client| client.is_loopback())
    }

    /// Whether a proxy says that the browser uses HTTPS. A client that lies only harms itself.
    pub(super) fn is_https(&self) -> bool {
        self.header("x-forwarded-proto").starts_with("https")
            || self.header("forwarded").contains("proto=https")
    }

    /// Another port of the same host is another site too. Browsers send `Sec-Fetch-Site` only over HTTPS and to
    /// loopback. Elsewhere `Origin` counts; the page's own form sends `null`, because it sends no referrer.
    fn is_from_another_site(&self) -> bool {
        match self.header("sec-fetch-site") {
            "same-origin" | "none" => false,
            "" => {
                let origin = self.header("origin").split_once("://");
                origin.is_some_and(|(_, host)| !host.eq_ignore_ascii_case(self.header("host")))
            }
            _ => self.head.method != Method::GET || self.header("sec-fetch-dest") != "document",
        }
    }
}

#[cfg(test)]
mod tests;
