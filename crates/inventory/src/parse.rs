//! Parses YAML text into a [`File`], and explains the parser's errors to the user.

use std::ops::Range;

use serde_saphyr::{Error, Location};

use super::diagnostic::Diagnostic;
use super::file::File;
use super::forms::Whole;
use super::located_value::byte_range;
use super::schema;
use super::typing::slip;
use super::yaml::{self, Dialect, Yaml};

/// The maximum size of an inventory. Far above any real one, and small enough to parse quickly.
pub(super) const MAX_BYTES: usize = 1024 * 1024;

/// Reads one YAML document. The parser stops at the first thing it cannot read.
pub(super) fn parse(text: &str) -> Result<File, Diagnostic> {
    if text.len() > MAX_BYTES {
        let message = format!("the file is longer than {MAX_BYTES} bytes");
        return Err(Diagnostic::error(
            &(0..0),
            message,
            "an inventory of a hundred nodes takes a tenth of that",
        ));
    }
    read_yaml(text).map_err(|error| {
        let failure = |text: &str| read_yaml(text).err().map(|error| place(&error, text).start);
        let span = place(&error, text);
        let slip = if is_clear(error.without_snippet()) { None } else { slip(text, span.start, &failure) };
        slip.unwrap_or_else(|| explain(&error, span, text))
    })
}

/// Whether the error itself says what is wrong.
fn is_clear(error: &Error) -> bool {
    is_over_limit(error)
        || matches!(error, Error::DuplicateMappingKey { .. } | Error::MultipleDocuments { .. })
}

fn is_over_limit(error: &Error) -> bool {
    matches!(
        error,
        Error::Budget { .. }
            | Error::AliasReplayLimitExceeded { .. }
            | Error::AliasReplayStackDepthExceeded { .. }
            | Error::AliasExpansionLimitExceeded { .. }
    )
}

fn read_yaml(text: &str) -> Result<File, Error> {
    serde_saphyr::from_str_with_options(without_empty_end(text), options()).map(|Whole(file)| file)
}

/// Some people end a file with `---`, which YAML takes for the start of a second document.
pub fn without_empty_end(text: &str) -> &str {
    let is_empty = |line: &str| line.trim().is_empty() || line.trim_start().starts_with('#');
    match text.rsplit_once("\n---") {
        Some((before, after)) if after.lines().all(is_empty) => &text[..=before.len()],
        _ => text,
    }
}

/// The limits of [`options`], for users.
const LIMITS: &str = "the limits are 50,000 keys and values (about 5,000 nodes with four keys each), 2,000 aliases, \
    500 anchors and 32 levels; write what many nodes have in common only once, under `defaults`";

fn options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        with_snippet: false,
        strict_booleans: true,
        // Templates of other tools write `port: "22"`.
        coerce_quoted_scalars: true,
        budget: serde_saphyr::budget! {
            max_depth: 32,
            max_events: 100_000,
            max_nodes: 50_000,
            max_aliases: 2_000,
            max_anchors: 500,
            max_merge_keys: 2_000,
            enforce_alias_anchor_ratio: false,
        },
        alias_limits: serde_saphyr::alias_limits! {
            max_total_replayed_events: 50_000,
            max_replay_stack_depth: 16,
        },
    }
}

fn place(error: &Error, text: &str) -> Range<usize> {
    error.location().map_or(0..0, |location| pointed_at(&location, text))
}

/// The bytes at a location: at least one character. Errors of the parser's scanner have only a line and a column.
fn pointed_at(location: &Location, text: &str) -> Range<usize> {
    let span = match location.span().byte_offset() {
        Some(_) => byte_range(location),
        None => byte_at(text, location.line(), location.column()),
    };
    if !span.is_empty() {
        return span;
    }
    let next = text.get(span.start..).and_then(|rest| rest.chars().next());
    span.start..span.start + next.map_or(0, char::len_utf8)
}

fn byte_at(text: &str, line: u64, column: u64) -> Range<usize> {
    let index = |from_one: u64| usize::try_from(from_one).unwrap_or(usize::MAX).saturating_sub(1);
    let before: usize = text.split_inclusive('\n').take(index(line)).map(str::len).sum();
    let at =
        text[before..].char_indices().map(|(at, _)| at).nth(index(column)).unwrap_or(text.len() - before);
    before + at..before + at
}

fn explain(error: &Error, span: Range<usize>, text: &str) -> Diagnostic {
    let at = |message: &str, help: &str| Diagnostic::error(&span, message, help);
    match error.without_snippet() {
        Error::AliasError { error, .. } => explain(error, span, text),
        Error::SerdeUnknownField { field, expected, .. } => {
            let known = || format!("known keys: {}", listed(expected));
            if expected.contains(&"repository")
                && expected.contains(&"on")
                && ["url", "branch"].contains(&&**field)
            {
                return at(
                    &format!("`{field}` belongs to the repository"),
                    "write `repository: {url: URL, branch: NAME}`",
                );
            }
            at(
                &format!("unknown key `{}`", shown_key(field)),
                &did_you_mean(field, expected).unwrap_or_else(known),
            )
        }
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            let help = did_you_mean(&variant.to_lowercase(), expected).unwrap_or_default();
            at(&format!("`{variant}` is not one of {}", listed(expected)), &help)
        }
        Error::SerdeMissingField { field, .. } => at(&format!("`{field}` is missing here"), ""),
        Error::DuplicateMappingKey { key, .. } => {
            yaml::repeated_key(&span, key.as_deref().map_or("?", shown_key))
        }
        Error::NullIntoString { .. } => at("a value is missing here", "write the value, or remove the key"),
        Error::InvalidBooleanStrict { .. } => {
            at("this is not `true` or `false`", "write one of the two, without quotes")
        }
        Error::SerdeInvalidType { expected, .. } => wrong_shape(expected, span, text),
        Error::InvalidScalar { ty, .. } => at(&format!("this is not {}", number(ty)), ""),
        Error::Unexpected { expected, .. } => wrong_shape(expected, span, text),
        Error::ExternallyTaggedEnumExpectedScalarOrMapping { .. } => {
            at("this is not a single word", "write one word, without brackets")
        }
        Error::Eof { .. } => {
            at("the file is empty", "`skep init USER@HOST HOST HOST` writes an inventory to start from")
        }
        Error::MultipleDocuments { .. } => at(
            "a second YAML document begins here",
            "a file is one inventory: remove the `---`, or use a second file with `--inventory`",
        ),
        Error::UnknownAnchor { .. } => at("this alias (`*name`) has no anchor (`&name`) above it", ""),
        error if is_over_limit(error) => at(
            "from here on, the file is too long, too deep or has too many aliases for an inventory",
            LIMITS,
        ),
        other => at(&format!("this is not YAML that skep can read: {}", without_place(other)), yaml::SYNTAX),
    }
}

/// A slip can turn the address of a target into a key.
fn shown_key(key: &str) -> &str {
    if key.contains("://") { "***" } else { key }
}

/// The parser's message without the place, which the diagnostic already has.
fn without_place(error: &Error) -> String {
    let text = error.to_string();
    let end = text.rfind(" at line ").unwrap_or(text.len());
    text[..end].lines().next().unwrap_or_default().to_owned()
}

fn number(ty: &str) -> &'static str {
    match ty {
        "u16" => "a port, 1 to 65535",
        "u8" => "a prefix length, 8 to 29",
        "bool" => "`true` or `false`",
        _ => "a whole number",
    }
}

fn wrong_shape(expected: &str, span: Range<usize>, text: &str) -> Diagnostic {
    let (what, help) = match expected {
        "mapping start" => (
            "a mapping",
            "write `{key: value}`, or indented keys on their own lines; remove a key that has no value",
        ),
        "sequence start" => ("a list", "write it in square brackets: `[one, two]`"),
        "string scalar" => ("one piece of text", "write a single value, in quotes if it contains brackets"),
        other => (other, "docs/inventory.md shows each key with an example"),
    };
    let file = yaml::documents(text, Dialect::Edited).unwrap_or_default();
    let keys = file.first().map(|file| keys_above(file, span.start)).unwrap_or_default();
    let help = schema::example(&keys).map_or(help.to_owned(), |(key, value)| {
        let or_none = if expected == "mapping start" { "; remove a key that has no value" } else { "" };
        format!("write it like this: `{key}: {}`{or_none}", Yaml::of(&value).flow())
    });
    Diagnostic::error(&span, format!("wrong type: expected {what}"), help)
}

/// The keys whose values contain a place, from the outside in.
fn keys_above(value: &Yaml, at: usize) -> Vec<&str> {
    let item = value.as_list().and_then(|items| items.iter().rfind(|item| item.place.span.start <= at));
    match value.entries().iter().rfind(|entry| entry.place.span.start <= at) {
        Some(entry) => [vec![entry.key.as_str()], keys_above(&entry.value, at)].concat(),
        None => item.map(|item| keys_above(item, at)).unwrap_or_default(),
    }
}

fn listed(words: &[&str]) -> String {
    let known: Vec<_> =
        words.iter().filter(|word| !word.starts_with('$')).map(|word| format!("`{word}`")).collect();
    known.join(", ")
}

/// Words that other tools use for the same thing.
const SYNONYMS: [(&str, &str); 21] = [
    ("hosts", "nodes"),
    ("machines", "nodes"),
    ("servers", "nodes"),
    ("host", "address"),
    ("ip", "address"),
    ("hostname", "address"),
    ("username", "user"),
    ("identity_file", "key"),
    ("ssh_key", "key"),
    ("passphrase", "key_passphrase"),
    ("pass", "password"),
    ("secret", "password"),
    ("token", "password"),
    ("ssh_pass", "password"),
    ("docker", "engine"),
    ("nfs", "shares"),
    ("exports", "shares"),
    ("advertise_addr", "advertise"),
    ("fingerprint", "host_key"),
    ("alerts", "notify"),
    ("notifications", "notify"),
];

/// Help for an unknown word. None if no word in `known` is close to it.
pub fn did_you_mean(word: &str, known: &[&str]) -> Option<String> {
    suggestion(word, known).map(|meant| format!("did you mean `{meant}`?"))
}

/// The word in `known` that the user likely meant.
pub fn suggestion<'a>(word: &str, known: &[&'a str]) -> Option<&'a str> {
    let synonym = SYNONYMS.iter().find(|(other, _)| *other == word).map(|(_, ours)| *ours);
    let closest = || similar::get_close_matches(word, known, 1, 0.6).first().copied();
    synonym.filter(|meant| known.contains(meant)).or_else(closest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggestions_are_close_or_synonyms() {
        let known = ["address", "role", "user", "password", "port"];
        for (word, meant) in [
            ("adress", Some("address")),
            ("prot", Some("port")),
            ("ip", Some("address")),
            ("username", Some("user")),
            ("secret", Some("password")),
            ("passwd", Some("password")),
            ("hosts", None),
            ("zzz", None),
        ] {
            assert_eq!(suggestion(word, &known), meant, "{word}");
        }
    }
}
