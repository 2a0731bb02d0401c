//! The address of a server that gets messages. All of it but the host may be a secret, so errors are fixed texts.

use std::fmt;

use hyper::Uri;
use serde::{Deserialize, Serialize};

use skep_agent::mask::masked;

const FORMS: &str = "begin it with `ntfy+https://`, `gotify+https://`, `matrix+https://` or `telegram://`; \
                     Discord, Slack and other webhooks begin with `https://`; for mail and all else, write \
                     `{command: COMMAND}`";
const NO_VARIABLES: &str =
    "skep replaces no variables in an address; write `{env: NAME}` for a variable with the whole address";
const TELEGRAM_HOST: &str = "api.telegram.org";

/// The kind of server, which decides the form of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names of products")]
pub enum Service {
    Ntfy,
    Gotify,
    Discord,
    Slack,
    Telegram,
    Matrix,
    /// Any other server. It gets skep's own JSON.
    Webhook,
}

/// Each service with its name. In lower case, the name is the prefix of its addresses.
const NAMES: [(Service, &str); 6] = [
    (Service::Ntfy, "ntfy"),
    (Service::Gotify, "Gotify"),
    (Service::Discord, "Discord"),
    (Service::Slack, "Slack"),
    (Service::Telegram, "Telegram"),
    (Service::Matrix, "Matrix"),
];

/// An address and its parts, as written: percent signs are not decoded.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Address {
    text: String,
    /// Decides the form of the request.
    pub service: Service,
    /// `https://ntfy.lan:8443`.
    pub origin: String,
    /// `USER:PASSWORD`, a token, or nothing.
    pub login: String,
    /// Begins with `/`.
    pub path: String,
    /// Begins with `?`, or is empty.
    pub query: String,
    /// What follows `#`: the secret that a webhook is signed with.
    pub fragment: String,
}

impl Address {
    /// Reads the address of a target.
    ///
    /// # Errors
    /// How to write it.
    pub fn read(text: &str) -> Result<Self, &'static str> {
        let text = text.trim();
        if !text.chars().all(|c| c.is_ascii_graphic()) {
            return Err("write it without spaces and in ASCII; other characters need the form `%20`");
        }
        if text.starts_with('$') {
            return Err(NO_VARIABLES);
        }
        if text.starts_with(['/', '~', '.']) {
            return Err("for a file with the address, write `{file: PATH}`");
        }
        let full =
            text.strip_prefix("telegram://").map(|rest| format!("telegram+https://{TELEGRAM_HOST}/{rest}"));
        let (scheme, rest) = full.as_deref().unwrap_or(text).split_once("://").ok_or(FORMS)?;
        let (named, scheme) = read_scheme(scheme).ok_or(FORMS)?;
        let (rest, fragment) = rest.split_once('#').unwrap_or((rest, ""));
        let (rest, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (login, server) = authority.rsplit_once('@').unwrap_or(("", authority));
        if server.contains('$') {
            return Err(NO_VARIABLES);
        }
        let host = host_of(server).ok_or(
            "write a host after `://`, with a port if it needs one; in a login, write `/` as `%2F`, `?` as `%3F` \
             and `#` as `%23`",
        )?;
        let address = Self {
            text: text.to_owned(),
            service: named.unwrap_or_else(|| service_at(&host.to_ascii_lowercase())),
            origin: format!("{scheme}://{server}"),
            login: login.to_owned(),
            path: if path.is_empty() { "/" } else { path }.to_owned(),
            query: query.to_owned(),
            fragment: fragment.to_owned(),
        };
        if address.url().parse::<Uri>().is_err() {
            return Err("write `<`, `>` and similar signs in the form `%3C`");
        }
        address.missing_part().map_or(Ok(address), Err)
    }

    /// Reads an address that is called as it is.
    ///
    /// # Errors
    /// How to write it.
    pub fn read_plain(text: &str) -> Result<Self, &'static str> {
        match text.trim().split_once("://") {
            Some(("http" | "https", _)) => Self::read(text),
            _ if text.trim().starts_with('$') => Err(NO_VARIABLES),
            _ => Err("begin it with `https://` or `http://`"),
        }
    }

    /// The URL without the service's name, the login and the fragment.
    pub fn url(&self) -> String {
        format!("{}{}{}", self.origin, self.path, self.query)
    }

    /// The host, with its port if it has one.
    pub fn server(&self) -> &str {
        self.origin.split_once("://").map_or("", |(_, server)| server)
    }

    /// The folder of the path, and its last part: a topic, a token, a chat or a room.
    pub fn last_part(&self) -> (&str, &str) {
        self.path.trim_end_matches('/').rsplit_once('/').unwrap_or_default()
    }

    /// Whether everybody who knows it can use an account, or read the messages.
    pub(crate) fn has_secret(&self) -> bool {
        let is_own_server =
            matches!(self.service, Service::Ntfy | Service::Webhook) && self.server() != "ntfy.sh";
        // Home Assistant, n8n and Mattermost need nothing but the ID after these.
        let has_id = ["/webhook/", "/webhooks/", "/hooks/"].iter().any(|folder| self.path.contains(folder));
        !(is_own_server && self.login.is_empty() && self.fragment.is_empty())
            || has_id
            || masked(&self.query) != self.query
    }

    /// Why its server will likely not show a message, and what helps.
    pub(crate) fn doubt(&self) -> Option<(&'static str, &'static str)> {
        let is_webhook = self.service == Service::Webhook;
        match () {
            () if self.text.contains("${") => Some(("this address is sent with its `${…}`", NO_VARIABLES)),
            () if is_webhook && self.last_part().1 == "message" && self.query.contains("token=") => Some((
                "this looks like an address of Gotify, but it gets the JSON of a webhook",
                "write `gotify+https://HOST/TOKEN`",
            )),
            () if is_webhook && self.server().to_ascii_lowercase().contains("ntfy") => Some((
                "this looks like an address of ntfy, but it gets the JSON of a webhook",
                "put `ntfy+` before it: `ntfy+https://HOST/TOPIC`",
            )),
            () => None,
        }
    }

    /// An address of the same service and host, with `***` for the rest.
    pub fn masked(&self) -> String {
        let has_prefix = !self.text.starts_with("http");
        let prefix =
            self.name().filter(|_| has_prefix).map(|name| name.to_lowercase() + "+").unwrap_or_default();
        match self.service {
            Service::Matrix => format!("{prefix}{}/!***", self.origin.replacen("://", "://***@", 1)),
            Service::Telegram => format!("{prefix}{}/***/***", self.origin),
            _ => format!("{prefix}{}/***", self.origin),
        }
    }

    fn name(&self) -> Option<&'static str> {
        NAMES.iter().find(|(service, _)| *service == self.service).map(|(_, name)| *name)
    }

    fn missing_part(&self) -> Option<&'static str> {
        let (folder, last) = self.last_part();
        let (is_whole, form) = match self.service {
            Service::Webhook => return None,
            Service::Ntfy => (!last.is_empty(), "write `ntfy+https://HOST/TOPIC`"),
            Service::Gotify => (
                !last.is_empty() && last != "message",
                "write `gotify+https://HOST/TOKEN`, with the token of an app",
            ),
            Service::Discord | Service::Slack => (!last.is_empty(), "copy the whole URL of the webhook"),
            Service::Telegram => (
                !folder.trim_matches('/').is_empty() && !folder.ends_with('/') && last != "sendMessage",
                "write `telegram://TOKEN/CHAT`",
            ),
            Service::Matrix => (
                !self.login.is_empty() && (last.starts_with('!') || last.starts_with("%21")),
                "write `matrix+https://TOKEN@HOST/!ROOM`, with the ID of the room and not its name",
            ),
        };
        (!is_whole).then_some(form)
    }

    /// Whether a word is the address of a known service, even if it has mistakes.
    pub(crate) fn is_of_service(word: &str) -> bool {
        let Some((scheme, rest)) = word.split_once("://") else { return false };
        let scheme = scheme.to_ascii_lowercase();
        let host = rest.split(['/', ':']).next().unwrap_or_default();
        NAMES.iter().any(|(_, name)| scheme.contains(&name.to_lowercase()))
            || service_at(host) != Service::Webhook
            || host == "hc-ping.com"
    }
}

/// `ntfy+https` as the service and `https`.
fn read_scheme(text: &str) -> Option<(Option<Service>, &str)> {
    let (service, scheme) = match text.split_once('+') {
        Some((prefix, scheme)) => {
            (Some(NAMES.iter().find(|(_, name)| name.to_lowercase() == prefix)?.0), scheme)
        }
        None => (None, text),
    };
    ["http", "https"].contains(&scheme).then_some((service, scheme))
}

/// None unless this is a host with or without a port.
fn host_of(server: &str) -> Option<&str> {
    let (host, port) = server.rsplit_once(':').filter(|_| !server.ends_with(']')).unwrap_or((server, "1"));
    let is_host = match host.strip_circumfix('[', ']') {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c)),
    };
    (is_host && !port.starts_with('+') && port.parse::<u16>().is_ok_and(|port| port > 0)).then_some(host)
}

fn service_at(host: &str) -> Service {
    match host {
        "discord.com" | "discordapp.com" | "ptb.discord.com" | "canary.discord.com" => Service::Discord,
        "hooks.slack.com" => Service::Slack,
        "ntfy.sh" => Service::Ntfy,
        TELEGRAM_HOST => Service::Telegram,
        _ => Service::Webhook,
    }
}

/// `ntfy at ntfy.lan`.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.name().unwrap_or("the webhook"), self.server())
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.masked())
    }
}

impl TryFrom<String> for Address {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::read(&text)
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        address.text
    }
}
