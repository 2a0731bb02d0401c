//! Finds the addresses and commands of `notify` and `heartbeat` in a text that may not be YAML.

use std::ops::Range;

use super::resembles;
use crate::notify::Address;

/// The places of words that may be a secret of messages.
///
/// Under these keys at the top level, all values count. Under an indented key only URLs count, because a node or a service
/// may have the same name. Addresses of known services count everywhere.
pub(super) fn message_secrets(source: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut offset = 0;
    // The indentation of the key that this line belongs to.
    let mut section: Option<usize> = None;
    for line in source.split_inclusive('\n') {
        let text = line.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
        let indent = line.chars().take_while(|c| c.is_whitespace()).count();
        let key = leading_key(text);
        let has_colon = text[key.end..].trim_start_matches(['"', '\'']).starts_with(": ")
            || text.trim_end().strip_suffix(':').is_some_and(|before| !before.contains('/'));
        section = section.filter(|outer| indent > *outer || key.is_empty() || !has_colon);
        // A file of variables has no sections.
        let begins = is_message_key(&text[key.clone()]) && !text[key.end..].starts_with('=');
        let start = line.len() - text.len() + if begins { key.end } else { 0 };
        section = section.or(begins.then_some(indent));
        let mut before = "";
        let mut hides_urls = section.is_some();
        for (at, word) in words_with_places(&line[start..]) {
            let is_secret = match word.contains("://") {
                true => hides_urls || Address::is_of_service(word),
                false => section == Some(0) && !is_key(word) && !["file:", "env:"].contains(&before),
            };
            if is_secret {
                ranges.push(offset + start + at..offset + start + at + word.len());
            }
            hides_urls |= is_key(word) && is_message_key(word.trim_end_matches(['"', ':']));
            before = word;
        }
        offset += line.len();
    }
    ranges
}

/// The place of the name at the beginning of a line.
fn leading_key(text: &str) -> Range<usize> {
    let name =
        text.trim_start_matches(|c: char| !(c.is_alphanumeric() || c.is_whitespace() || "#-".contains(c)));
    let rest = name.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
    text.len() - name.len()..text.len() - rest.len()
}

/// Misspelt keys count too.
fn is_message_key(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    key.starts_with("notif")
        || key.starts_with("alert")
        || ["notify", "heartbeat"].iter().any(|word| resembles(&key, word, 0.8))
}

fn is_key(word: &str) -> bool {
    word.strip_suffix(':')
        .is_some_and(|name| name.chars().all(|c| c.is_ascii_lowercase() || "_\"".contains(c)))
}

/// The words of a line with their places, without the signs of YAML around them.
fn words_with_places(line: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut next = 0;
    line.split_inclusive(char::is_whitespace).filter_map(move |piece| {
        next += piece.len();
        let rest = piece.trim_start_matches(['-', '[', '{', '"', '\'', '#']);
        let word = rest.trim_end().trim_end_matches([',', ']', '}', '"', '\'']);
        (!word.is_empty()).then_some((next - rest.len(), word))
    })
}
