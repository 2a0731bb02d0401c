//! Finds typographic quotes and unusual spaces that would become part of a name or a value.

use std::ops::Range;

use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle};

use super::characters::{Looks, first, named};
use super::rewrite::{Rewrite, line_at};
use crate::Diagnostic;
use crate::mask::is_secret_key;
use crate::yaml::scalar;

/// What a value is. This decides which characters can be meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The inventory itself.
    File,
    /// A name, an address or a word that skep knows. It has no such characters.
    Word,
    /// The name of a file can have typographic quotes. Then it stands in straight quotes, so that they are meant.
    Path,
    /// The text of a command, a label or an option. What stands inside it is meant.
    Text,
    /// Like a text, but a shell reads it.
    Command,
    /// A mapping of the user's own texts, such as `labels`. Its keys are words.
    Texts,
    /// Everything below the user's own keys.
    Own,
    /// A secret, or where it comes from.
    Secret,
}

impl Kind {
    /// What the value of `key` is in a mapping of this kind.
    fn below(self, key: &str) -> Self {
        match (self, key) {
            (Self::Own | Self::Texts, _) => self,
            (Self::File, key) if key.starts_with("x-") => Self::Own,
            (Self::Secret, "env") => Self::Word,
            (Self::Secret, "file") => Self::Path,
            (Self::Secret, "command") => Self::Command,
            (Self::Secret, _) => Self::Secret,
            (_, "key" | "keys" | "known_hosts" | "templates" | "files" | "env_files" | "script") => {
                Self::Path
            }
            (_, "path" | "at" | "remote") => Self::Path,
            (_, "run" | "proxy_command") => Self::Command,
            (_, "labels" | "options") => Self::Texts,
            // Spaces in a fingerprint do not matter.
            (_, "$schema" | "key_fingerprint") => Self::Text,
            _ if is_secret_key(key) => Self::Secret,
            _ => Self::Word,
        }
    }
}

/// A value or key as written, with its quotes.
struct Written<'a> {
    raw: &'a str,
    value: &'a str,
    start: usize,
    style: ScalarStyle,
}

/// Everything in the text that has such a character where it cannot be meant.
pub(crate) fn lookalikes(text: &str) -> Vec<Diagnostic> {
    if first(text).is_none() {
        return Vec::new();
    }
    let mut problems = Vec::new();
    let mut walk = Walk { open: Vec::new() };
    // After an error, the parser has no more events. The error is reported elsewhere.
    for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
        match event {
            Event::Scalar { value, style, .. } => {
                let (kind, is_key) = walk.next(Some(&value));
                let Some(span) = span.byte_range() else { continue };
                let Some(raw) = text.get(span.clone()) else { continue };
                let written = Written { raw, value: &value, start: span.start, style };
                problems.extend(problem(text, &written, kind, is_key));
            }
            Event::Alias { .. } => {
                walk.next(Some(""));
            }
            Event::MappingStart { .. } => walk.open(true),
            Event::SequenceStart { .. } => walk.open(false),
            Event::MappingEnd { .. } | Event::SequenceEnd { .. } => {
                walk.open.pop();
            }
            _ => {}
        }
    }
    problems
}

/// The collections around the current place.
struct Walk {
    open: Vec<Collection>,
}

struct Collection {
    is_mapping: bool,
    /// What the collection itself is.
    kind: Kind,
    /// In a mapping, after a key: what its value is.
    value: Option<Kind>,
}

impl Walk {
    /// What the next node is, and whether it is a key. `text` is None for a collection, which skep later refuses as a key.
    fn next(&mut self, text: Option<&str>) -> (Kind, bool) {
        let Some(around) = self.open.last_mut() else { return (Kind::File, false) };
        if let Some(kind) = around.value.take() {
            return (kind, false);
        }
        if around.is_mapping {
            around.value = Some(text.map_or(around.kind, |key| around.kind.below(key)));
        }
        (around.kind, around.is_mapping)
    }

    fn open(&mut self, is_mapping: bool) {
        let (kind, _) = self.next(None);
        self.open.push(Collection { is_mapping, kind, value: None });
    }
}

fn problem(text: &str, written: &Written<'_>, kind: Kind, is_key: bool) -> Option<Diagnostic> {
    let found = match (kind, is_key) {
        (Kind::Own | Kind::Secret, true) | (Kind::Secret, false) => None,
        (Kind::Word, _) | (_, true) => in_word(written),
        (Kind::Path, _) => in_path(written),
        _ => around(written),
    };
    let Some((at, character, looks)) = found else {
        return (kind == Kind::Command && !is_key).then(|| in_command(written)).flatten();
    };
    let start = written.start + at;
    let part = if is_key { "name" } else { "value" };
    let message = format!("{}, which would become part of the {part}", named(character, looks));
    let advice = match looks {
        Looks::Double | Looks::Single => "use straight quotes (`\"`) or none",
        Looks::Space => "type a normal space, or remove it",
        Looks::Nothing => "delete it, or type the word again",
    };
    // After a colon, the character kept the parser from seeing a key.
    let after_colon = written.raw[..at].ends_with(':') && !is_quoted(written);
    let rewrite = match after_colon {
        true => Rewrite { span: start..start + character.len_utf8(), with: looks.typed().to_owned() },
        false => {
            let with = indentation(text, written) + &corrected(written, is_key || kind == Kind::Word);
            Rewrite { span: span_of(written), with }
        }
    };
    let help = match rewrite.shown(text) {
        Some(line) => format!("{advice}: `{line}`"),
        None => advice.to_owned(),
    };
    Some(Diagnostic::error(&(start..start + character.len_utf8()), message, help))
}

fn span_of(written: &Written<'_>) -> Range<usize> {
    written.start..written.start + written.raw.len()
}

fn is_quoted(written: &Written<'_>) -> bool {
    !matches!(written.style, ScalarStyle::Plain { .. })
}

/// An escape such as `\u201c` changes nothing, because no word can have such a character.
fn in_word(written: &Written<'_>) -> Option<(usize, char, Looks)> {
    first(written.raw).or_else(|| first(written.value).map(|(_, character, looks)| (0, character, looks)))
}

/// In straight quotes, typographic quotes are meant. An apostrophe between two letters always is.
fn in_path(written: &Written<'_>) -> Option<(usize, char, Looks)> {
    let raw = written.raw;
    let is_apostrophe = |at: usize, character: char| {
        raw[..at].ends_with(char::is_alphanumeric)
            && raw[at + character.len_utf8()..].starts_with(char::is_alphanumeric)
    };
    let meant = |at, character, looks: Looks| {
        looks.is_quote() && (is_quoted(written) || (looks == Looks::Single && is_apostrophe(at, character)))
    };
    raw.char_indices()
        .filter_map(|(at, character)| Some((at, character, Looks::of(character)?)))
        .find(|(at, character, looks)| !meant(*at, *character, *looks))
}

/// Typographic quotes around a whole text, or unusual spaces before or after it, cannot be meant without straight quotes.
fn around(written: &Written<'_>) -> Option<(usize, char, Looks)> {
    if is_quoted(written) {
        return None;
    }
    let begin = written.raw.chars().next()?;
    let (last, end) = written.raw.char_indices().next_back()?;
    match (Looks::of(begin), Looks::of(end)) {
        (Some(one), Some(other)) if one.is_quote() && other.is_quote() && last > 0 => Some((0, begin, one)),
        (Some(looks), _) if !looks.is_quote() => Some((0, begin, looks)),
        (_, Some(looks)) if !looks.is_quote() => Some((last, end, looks)),
        _ => None,
    }
}

/// A shell takes such characters for letters, unless they are in quotes.
fn in_command(written: &Written<'_>) -> Option<Diagnostic> {
    let mut open = None;
    let mut after_backslash = false;
    let found = written.value.chars().find(|character| {
        let escaped = after_backslash;
        after_backslash = *character == '\\' && !escaped;
        match (open, character) {
            (None, '"' | '\'') if !escaped => open = Some(*character),
            (Some(quote), character) if quote == *character && !(escaped && quote == '"') => open = None,
            (None, character) => return Looks::of(*character).is_some(),
            _ => {}
        }
        false
    })?;
    let message = format!("{}, which a shell reads as a letter", named(found, Looks::of(found)?));
    let help = "type it again on your keyboard; if it is meant, put it in quotes of the shell";
    Some(Diagnostic::warning(&span_of(written), message, help))
}

/// The key or value as it was likely meant, as YAML.
fn corrected(written: &Written<'_>, is_word: bool) -> String {
    let typed = |character| match Looks::of(character) {
        Some(Looks::Space) => Some(' '),
        Some(Looks::Nothing) => None,
        Some(_) if is_word => None,
        _ => Some(character),
    };
    let inside = written.value.trim_matches(|character| Looks::of(character).is_some());
    let text: String = inside.chars().filter_map(typed).collect();
    // After an unusual space, `#` was not read as a comment.
    let text =
        if is_quoted(written) { text.trim() } else { text.split(" #").next().unwrap_or_default().trim() };
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { text.to_owned() } else { scalar(text) }
}

/// Unusual spaces at the beginning of a line were meant as its indentation.
fn indentation(text: &str, written: &Written<'_>) -> String {
    let begins_line = text[line_at(text, written.start).start..written.start].trim_start().is_empty();
    let is_space = |character: &char| Looks::of(*character) == Some(Looks::Space);
    written.value.chars().take_while(is_space).filter(|_| begins_line).map(|_| ' ').collect()
}
