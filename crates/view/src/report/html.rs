//! What the page of an audit and the live page share: templates that escape, signs, and texts with commands. Their
//! colours and type are in `html/base.css`.

use base64::prelude::{BASE64_STANDARD, Engine};
use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use serde::Serialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use skep_agent::mask::masked;
use skep_plan::cluster::{Obstacle, Severity};

use super::audits::{Style, style};
use super::errors::pieces;
use super::text::printable;

/// Templates that escape every value. They can import `text` and `sign` from `macros`.
pub(super) fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::Html);
    let tags_leave_no_lines = SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build();
    environment.set_syntax(tags_leave_no_lines.expect("the usual delimiters are valid"));
    environment.add_template("macros", include_str!("html/macros.html")).expect("a test renders the macros");
    environment
}

/// Masks the secrets in all texts of the value, and removes control characters and marks of writing direction.
pub(super) fn clean(value: &mut Value) {
    match value {
        Value::String(text) => {
            let lines: Vec<_> = text.lines().map(|line| printable(&line.replace('\t', "    "))).collect();
            *text = masked(&lines.join("\n"));
        }
        Value::Array(values) => values.iter_mut().for_each(clean),
        Value::Object(values) => values.values_mut().for_each(clean),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// How a content security policy names a text: its SHA-256, in base64.
pub(super) fn hash(text: &str) -> String {
    format!("sha256-{}", BASE64_STANDARD.encode(Sha256::digest(text)))
}

/// The sign of a severity. Signs do not differ by colour alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Sign {
    /// The CSS class, which sets the colour.
    pub(super) class: &'static str,
    /// A character that browsers do not replace with an emoji.
    pub(super) glyph: &'static str,
    /// The word for screen readers.
    pub(super) word: &'static str,
}

/// The sign of a node that was not reached.
pub(super) const LOST: Sign = Sign { class: "lost", glyph: "\u{2205}", word: "not reached" };

/// The sign of a node that was not read.
pub(super) fn lost(obstacle: Option<&Obstacle>) -> Sign {
    Sign { word: obstacle.map_or(LOST.word, |obstacle| obstacle.label()), ..LOST }
}

pub(super) fn sign(severity: Severity) -> Sign {
    let Style { word, glyph, .. } = style(severity);
    Sign { class: word, glyph, word }
}

/// A piece of text. `code` is true for commands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Span {
    pub(super) code: bool,
    pub(super) text: String,
}

/// Splits a text. The parts between backticks become code.
pub(super) fn spans(text: &str) -> Vec<Span> {
    let span = |(code, text): (bool, &str)| Span {
        code,
        text: if code { text.trim_matches('`') } else { text }.to_owned(),
    };
    pieces(text).into_iter().map(span).filter(|span| !span.text.is_empty()).collect()
}
