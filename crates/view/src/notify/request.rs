//! The request that each service wants for a message.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::Method;
use jiff::Timestamp;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::{Value, json};
use skep_inventory::notify::{Address, Service};

use super::message::{Message, MessageKind};
use super::standard_webhooks;

/// A message with what all messages of a cluster have in common.
pub(super) struct Envelope<'a> {
    pub(super) message: &'a Message,
    pub(super) cluster: &'a str,
    pub(super) page: Option<&'a str>,
    pub(super) now: Timestamp,
}

/// It has secrets, so it cannot be printed.
pub(super) struct Request {
    pub(super) method: Method,
    pub(super) url: String,
    pub(super) headers: Vec<(&'static str, String)>,
    pub(super) body: Vec<u8>,
}

impl Envelope<'_> {
    pub(super) fn title(&self) -> String {
        format!("{}: {}", self.cluster, self.message.title)
    }

    /// The same for each try, so that a server can drop a message that it already has.
    fn id(&self) -> String {
        let content = format!("{}\n{}\n{}", self.message.at, self.title(), self.message.text);
        format!("skep-{}", &skep_agent::resource::file::sha256(content.as_bytes())[..24])
    }

    /// Title, text and link as one text of at most `limit` bytes.
    pub(super) fn whole(&self, limit: usize, escape: Escape) -> String {
        let link = self
            .page
            .filter(|page| page.len() < limit / 2)
            .map(|page| format!("\n{page}"))
            .unwrap_or_default();
        fitted(&format!("{}\n{}", self.title(), self.message.text), limit - link.len(), escape) + &link
    }

    /// One of three priorities: for an end, a warning, and what should wake somebody.
    fn priority(&self, [low, usual, high]: [u8; 3]) -> u8 {
        match self.message.kind {
            MessageKind::Over | MessageKind::News => low,
            _ if self.message.is_urgent() => high,
            _ => usual,
        }
    }
}

/// Writes a character so that the service shows it and does not obey it.
type Escape = fn(char) -> String;

fn for_discord(sign: char) -> String {
    if "\\*_~`|>#[]<@".contains(sign) { format!("\\{sign}") } else { sign.into() }
}

fn for_slack(sign: char) -> String {
    match sign {
        '&' => "&amp;".to_owned(),
        '<' => "&lt;".to_owned(),
        '>' => "&gt;".to_owned(),
        _ => sign.into(),
    }
}

/// Services count bytes, characters or units of UTF-16. Bytes are never fewer than the others.
fn fitted(text: &str, limit: usize, escape: Escape) -> String {
    let mut fitted = String::new();
    for piece in text.chars().map(escape) {
        if fitted.len() + piece.len() + '…'.len_utf8() > limit {
            return fitted + "…";
        }
        fitted += &piece;
    }
    fitted
}

fn decoded(part: &str) -> String {
    percent_decode_str(part).decode_utf8_lossy().into_owned()
}

/// A GET, because some servers for heartbeats take nothing else.
pub(super) fn heartbeat(address: &Address) -> Request {
    Request { method: Method::GET, url: address.url(), headers: login(address), body: Vec::new() }
}

pub(super) fn of(address: &Address, envelope: &Envelope<'_>) -> Request {
    let (folder, last) = address.last_part();
    let at = |path: String| format!("{}{path}{}", address.origin, address.query);
    let (mut method, mut headers) = (Method::POST, login(address));
    let (url, body) = match address.service {
        Service::Ntfy => (at(format!("{folder}/")), ntfy(&decoded(last), envelope)),
        Service::Gotify => {
            headers.push(("x-gotify-key", decoded(last)));
            (at(format!("{folder}/message")), gotify(envelope))
        }
        Service::Discord => {
            let content = envelope.whole(2000, for_discord);
            // Without a version, Discord takes an old one that names its wait in milliseconds. Without `wait`, it hides errors.
            let path = address.path.replacen("/api/webhooks/", "/api/v10/webhooks/", 1);
            let wait = if address.query.is_empty() { "?wait=true" } else { "&wait=true" };
            (
                at(path) + if address.query.contains("wait=") { "" } else { wait },
                json!({"content": content, "allowed_mentions": {"parse": []}}),
            )
        }
        Service::Slack => (address.url(), json!({"text": envelope.whole(3000, for_slack), "mrkdwn": false})),
        Service::Telegram => {
            let (folder, token) = folder.rsplit_once('/').unwrap_or_default();
            let url = at(format!("{folder}/bot{}/sendMessage", token.trim_prefix("bot")));
            (url, json!({"chat_id": decoded(last), "text": envelope.whole(4096, String::from)}))
        }
        Service::Matrix => {
            method = Method::PUT;
            let room = utf8_percent_encode(&decoded(last), NON_ALPHANUMERIC).to_string();
            let url =
                at(format!("{folder}/_matrix/client/v3/rooms/{room}/send/m.room.message/{}", envelope.id()));
            // Without `m.mentions`, `@room` in the text would call everybody.
            (
                url,
                json!({"msgtype": "m.text", "body": envelope.whole(16_000, String::from), "m.mentions": {}}),
            )
        }
        Service::Webhook => (address.url(), webhook(envelope)),
    };
    let body = body.to_string().into_bytes();
    headers.push(("content-type", "application/json".to_owned()));
    if address.service == Service::Webhook {
        headers.extend(signed(&decoded(&address.fragment), &envelope.id(), envelope.now.as_second(), &body));
    }
    Request { method, url, headers, body }
}

fn login(address: &Address) -> Vec<(&'static str, String)> {
    let value = match address.login.split_once(':') {
        None if address.login.is_empty() => return Vec::new(),
        None => format!("Bearer {}", decoded(&address.login)),
        Some(_) => format!("Basic {}", STANDARD.encode(decoded(&address.login))),
    };
    vec![("authorization", value)]
}

fn ntfy(topic: &str, envelope: &Envelope<'_>) -> Value {
    let tag = match envelope.message.kind {
        MessageKind::News => "package",
        MessageKind::Over | MessageKind::Test => "white_check_mark",
        _ if envelope.message.is_urgent() => "rotating_light",
        _ => "warning",
    };
    let mut body = json!({
        "topic": topic,
        "title": fitted(&envelope.title(), 250, String::from),
        "message": fitted(&envelope.message.text, 3000, String::from),
        "priority": envelope.priority([2, 3, 4]),
        "tags": [tag],
    });
    if let Some(page) = envelope.page {
        body["click"] = page.into();
    }
    body
}

fn gotify(envelope: &Envelope<'_>) -> Value {
    let priority = envelope.priority([2, 5, 8]);
    let mut body = json!({"title": envelope.title(), "message": envelope.message.text, "priority": priority});
    if let Some(page) = envelope.page {
        body["extras"] = json!({"client::notification": {"click": {"url": page}}});
    }
    body
}

/// `title` and `body` are the names that an Apprise server reads.
fn webhook(envelope: &Envelope<'_>) -> Value {
    let Message { at, kind, level, text, .. } = envelope.message;
    json!({
        "version": 1,
        "cluster": envelope.cluster,
        "at": Timestamp::from_second(*at).unwrap_or_default(),
        "kind": kind,
        "level": level,
        "title": envelope.title(),
        "body": text,
        "page": envelope.page,
    })
}

/// The headers of Standard Webhooks. Without a secret, the signature is left out.
fn signed(secret: &str, id: &str, now: i64, body: &[u8]) -> Vec<(&'static str, String)> {
    standard_webhooks::headers(Some(secret).filter(|secret| !secret.is_empty()).as_slice(), id, now, body)
}
