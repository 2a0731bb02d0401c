//! The live page: an [`Overview`] as sections of HTML, and the document around them.
//!
//! The page loads nothing from elsewhere, and is readable without its script. All data pass [`html::clean`] and a
//! template that escapes them. A section has no text that changes with time alone: the script turns times into ages.

mod history;
mod nodes;
mod problems;
mod services;
mod watcher;

use std::sync::LazyLock;

use jiff::Timestamp;
use minijinja::Environment;
use minijinja::value::Serde;
use serde::Serialize;
use serde_json::{Value, json};
use skep_agent::mask::masked_output;
use skep_base::words::shortened;
use skep_watch::details::LogLine;

use super::Overview;
use super::html::{self, hash};
use super::text::printable;

const STYLE: &str = concat!(include_str!("html/base.css"), include_str!("live_page/page.css"));
const SCRIPT: &str = concat!(
    include_str!("live_page/sections.js"),
    include_str!("live_page/logs.js"),
    include_str!("live_page/stream.js")
);
const PAGE: &str = include_str!("live_page/page.html");
const FRAMES: [(&str, &str); 4] = [
    ("parts", include_str!("live_page/parts.html")),
    ("frame", include_str!("live_page/frame.html")),
    ("page", PAGE),
    ("login", include_str!("live_page/login.html")),
];

/// The ID of a section, its template, and what makes the template's data.
type Part = (&'static str, &'static str, fn(&Overview) -> Value);

const PARTS: [Part; 10] = [
    ("verdict", include_str!("live_page/verdict.html"), problems::verdict),
    ("problems", include_str!("live_page/problems.html"), problems::problems),
    ("swarm", include_str!("live_page/swarm.html"), nodes::swarm),
    ("nodes", include_str!("live_page/nodes.html"), nodes::cards),
    ("services", include_str!("live_page/services.html"), services::stacks),
    ("links", include_str!("live_page/links.html"), services::links),
    ("deployments", include_str!("live_page/deployments.html"), services::deployments),
    ("service", include_str!("live_page/service.html"), services::names),
    ("history", include_str!("live_page/history.html"), history::charts),
    ("watcher", include_str!("live_page/watcher.html"), watcher::notes),
];

/// The characters of a log line that are shown, and those that are searched for secrets first.
const LONGEST_LINE: usize = 2000;
const MASKED_LINE: usize = 8 * LONGEST_LINE;

const TESTED: &str = "the templates are constants, and a test renders all of them";

static TEMPLATES: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = html::environment();
    for (name, source) in FRAMES.into_iter().chain(PARTS.map(|(id, source, _)| (id, source))) {
        environment.add_template(name, source).expect(TESTED);
    }
    environment
});

/// Differs if another build of skep has another page. An open page then loads itself again.
static VERSION: LazyLock<String> = LazyLock::new(|| hash(&[STYLE, SCRIPT, PAGE].concat()));

/// The content of one element of the page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Section {
    /// The ID of the element.
    pub id: &'static str,
    /// What it contains.
    pub html: String,
}

/// The parts of the page that change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Content {
    /// When the look was made. None before the first one has ended; there are no sections then.
    at: Option<Timestamp>,
    sections: Vec<Section>,
}

impl Content {
    /// Renders all sections.
    pub fn of(overview: &Overview) -> Self {
        let section = |(id, _, data): Part| {
            let mut data = data(overview);
            html::clean(&mut data);
            Section { id, html: render(id, &data) }
        };
        Self { at: Some(overview.at), sections: PARTS.map(section).into() }
    }

    /// The whole page.
    pub fn document(&self, now: Timestamp) -> String {
        let sections: serde_json::Map<_, _> =
            self.sections.iter().map(|section| (section.id.to_owned(), json!(section.html))).collect();
        let (clock, at) = (self.clock(now).to_string(), self.at.map(moment));
        render(
            "page",
            &json!({"style": STYLE, "script": SCRIPT, "sections": sections, "clock": clock, "at": at}),
        )
    }

    /// What the script needs to get from `shown` to this content, as JSON.
    pub fn update(&self, shown: &Self, now: Timestamp) -> Value {
        let changed: Vec<_> =
            self.sections.iter().filter(|section| !shown.sections.contains(section)).collect();
        json!({"clock": self.clock(now), "sections": changed})
    }

    /// The viewer's clock may be wrong, so ages are counted from the server's.
    fn clock(&self, now: Timestamp) -> Value {
        json!({"now": now.as_millisecond(), "look": self.at.map(Timestamp::as_millisecond), "version": *VERSION})
    }
}

/// The form that asks for the password.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Login {
    /// Whether a wrong password was sent.
    pub was_wrong: bool,
    /// Whether the password would cross the network without encryption.
    pub is_in_clear: bool,
}

impl Login {
    /// The whole page. It has nothing about the cluster.
    pub fn document(self) -> String {
        render("login", &json!({"style": STYLE, "login": self}))
    }
}

/// The content security policy for all documents: their own style and script, and requests to their own server.
pub fn policy() -> &'static str {
    static POLICY: LazyLock<String> = LazyLock::new(|| {
        format!(
            "default-src 'none'; style-src '{}'; script-src '{}'; img-src data:; connect-src 'self'; \
             form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
            hash(STYLE),
            hash(SCRIPT)
        )
    });
    &POLICY
}

/// A line of a log for the script, which shows its values as text.
pub fn log_line(line: &LogLine) -> Value {
    let (task, node, text) = (log_text(&line.task), log_text(&line.node), log_text(&line.text));
    json!({"at": line.at, "task": task, "node": node, "text": text, "is_error": line.is_error})
}

/// The text as one line of limited length, with masked secrets.
pub fn log_text(text: &str) -> String {
    // Colours go first: loggers put them between a name and its value, which would hide a secret from the mask.
    let plain = printable(&text.trim_end().replace('\t', "    ").replace(['\r', '\n'], " "));
    shortened(&masked_output(&plain.chars().take(MASKED_LINE).collect::<String>()), LONGEST_LINE)
}

fn render(name: &str, data: &Value) -> String {
    TEMPLATES.get_template(name).and_then(|template| template.render(Serde(data))).expect(TESTED)
}

/// A time for the macros `age` and `clock`. Without the script, the page shows it in UTC.
fn moment(at: Timestamp) -> Value {
    json!({"iso": format!("{at:.0}"), "utc": at.strftime("%Y-%m-%d %H:%M UTC").to_string()})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_line_is_one_short_line_without_escapes_and_secrets() {
        let cases = [
            ("<b>a</b>\tb\r\n", "<b>a</b>    b"),
            ("10 %\r20 %", "10 % 20 %"),
            ("user\u{202e}gnp.exe\u{7}", "usergnp.exe"),
            ("\u{1b}[36mpassword\u{1b}[0m=hunter2 user=bob", "password=*** user=bob"),
            ("to postgres://app:hunter2@db/app", "to postgres://***@db/app"),
        ];
        for (text, wanted) in cases {
            assert_eq!(log_text(text), wanted);
        }
        assert_eq!(log_text(&"é".repeat(100_000)), "é".repeat(LONGEST_LINE) + "…");
        let cut_in_a_secret = log_text(&format!("{} http://app:hunter2@db", "a".repeat(LONGEST_LINE - 17)));
        assert!(cut_in_a_secret.ends_with(" http://***@db"), "{cut_in_a_secret}");
    }
}
