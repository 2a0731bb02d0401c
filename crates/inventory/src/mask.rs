//! Blacks out passwords before lines of the inventory are shown.
//!
//! An inventory should not contain passwords. But the message that says so shows the line with the password, and so do
//! other messages about that line.

mod addresses;

use std::ops::Range;

use self::addresses::message_secrets;
use skep_agent::mask::{assigned_secrets, is_secret_name, userinfos};

/// Whether the value of this key may be a secret. Misspelt keys (`passwrod`) count too.
pub(super) fn is_secret_key(key: &str) -> bool {
    is_secret_name(key) || resembles(&key.to_ascii_lowercase(), "password", 0.7)
}

/// Whether a key may be this word, misspelt. `share` is the part of their letters that must match.
fn resembles(key: &str, word: &str, share: f32) -> bool {
    // Each line of a file is asked, and most keys have too few letters of the word. Counting is far quicker than comparing.
    let common = key.chars().filter(|letter| word.contains(*letter)).count();
    let letters = key.chars().count() + word.len();
    let best_share = (2 * common) as f32 / letters as f32;
    best_share >= share && !similar::get_close_matches(key, &[word], 1, share).is_empty()
}

/// Blacks out the values of secret keys, users and passwords in URLs, the addresses of messages, and the range `hidden`.
/// The text keeps its length in bytes.
pub(super) fn mask(source: &str, hidden: Option<Range<usize>>) -> String {
    let mut ranges = secret_values(source);
    ranges.extend(userinfos(source).chain(assigned_secrets(source)));
    ranges.extend(message_secrets(source));
    ranges.extend(hidden);
    let mut bytes = source.as_bytes().to_vec();
    for range in ranges {
        let end = range.end.min(bytes.len());
        for byte in bytes.get_mut(range.start..end).unwrap_or_default() {
            if !matches!(byte, b'\n' | b'\r') {
                *byte = b'*';
            }
        }
    }
    // If a range cut a character in two, the text is no longer UTF-8. Then hide all of it.
    String::from_utf8(bytes).unwrap_or_else(|_| blank(source))
}

fn blank(source: &str) -> String {
    let keep = |c: char| if c == '\n' { "\n".to_owned() } else { "*".repeat(c.len_utf8()) };
    source.chars().map(keep).collect()
}

fn secret_values(source: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut offset = 0;
    // If a secret key has no value on its own line, the lines below it that are indented deeper are the value.
    let mut below: Option<usize> = None;
    for line in source.split_inclusive('\n') {
        let text = line.trim_end();
        let indent = text.len() - text.trim_start().len();
        if below.is_some_and(|key_indent| text.is_empty() || indent > key_indent) {
            if !names_a_source(text) {
                ranges.push(offset..offset + text.len());
            }
        } else {
            below = None;
            for range in values_in_line(text) {
                if opens_a_block(&text[range.clone()]) {
                    below = Some(indent);
                } else {
                    ranges.push(offset + range.start..offset + range.end);
                }
            }
        }
        offset += line.len();
    }
    ranges
}

fn opens_a_block(value: &str) -> bool {
    value.is_empty() || value.starts_with(['|', '>', '#'])
}

fn names_a_source(text: &str) -> bool {
    ["env:", "file:", "command:"].iter().any(|key| text.trim_start().starts_with(key))
}

/// The values of secret keys in one line. In a flow mapping, a value ends at `,` or `}`, elsewhere at the line's end.
fn values_in_line(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    for (colon, _) in text.match_indices(':') {
        let start = text.len() - text[colon + 1..].trim_start().len();
        let value = &text[start..];
        let refers = value.starts_with('*') || value.strip_prefix('{').is_some_and(names_a_source);
        let key = &text[word_before(text, colon)];
        // The section `secrets` of a compose file says where secrets come from. Only `content` may be a secret itself.
        let is_section = key == "secrets" && (value.is_empty() || value.starts_with(['{', '[']));
        if refers || is_section || !(is_secret_key(key) || key == "content") {
            continue;
        }
        let in_flow = text[..colon].contains('{');
        let end = match value.chars().next() {
            Some(quote @ ('"' | '\'')) => value[1..].rfind(quote).map(|at| at + 2),
            _ if in_flow => value.find([',', '}']),
            _ => None,
        };
        ranges.push(start..start + end.unwrap_or(value.len()));
    }
    ranges
}

/// The place of the name before the sign at `sign`.
pub(super) fn word_before(text: &str, sign: usize) -> Range<usize> {
    let before = text[..sign].trim_end().trim_end_matches(['"', '\'']);
    before.trim_end_matches(|c: char| c.is_alphanumeric() || c == '_' || c == '-').len()..before.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn counting_letters_first_misses_no_misspelling(key in "[pä]?[ax]?s{0,3}[wv]?[or]{0,3}d?[a-z_]{0,6}") {
            let is_close = !similar::get_close_matches(key.as_str(), &["password"], 1, 0.7).is_empty();
            prop_assert_eq!(resembles(&key, "password", 0.7), is_close);
        }
    }

    #[test]
    fn values_of_secret_keys_are_blacked_out() {
        for (plain, masked) in [
            ("password: sesame", "password: ******"),
            ("  password:   'se,same' # x", "  password:   ********* # x"),
            ("passwrod: sesame", "passwrod: ******"),
            ("n: {password: sesame, port: 1}", "n: {password: ******, port: 1}"),
            ("n: {\"password\": \"se}same\", port: 1}", "n: {\"password\": *********, port: 1}"),
            ("password: &pw sesame", "password: **********"),
            ("password: |\n  sesame\n  open\nport: 1", "password: |\n********\n******\nport: 1"),
            ("a:\n  password:\n    sesame\n  port: 1", "a:\n  password:\n**********\n  port: 1"),
            ("api_token: é", "api_token: **"),
            ("password: {sesame: open}", "password: **************"),
            ("password: [sesame]", "password: ********"),
            ("secrets: {k: {content: sesame}}", "secrets: {k: {content: ******}}"),
        ] {
            assert_eq!(mask(plain, None), masked);
        }
    }

    #[test]
    fn users_and_passwords_in_urls_are_blacked_out() {
        assert_eq!(
            mask("http-proxy: http://bob:hunter2@proxy:1", None),
            "http-proxy: http://***********@proxy:1"
        );
    }

    #[test]
    fn what_is_no_secret_stays() {
        for text in [
            "password: {env: PI}",
            "password: {command: \"pass show pi\"}",
            "password:\n  command: pass show pi\nuser: pi",
            "password: *pw",
            "user: pi # password of pi",
            "port: 22\r\nkey: ~/.ssh/id",
            "secrets:\n  key: {file: x}\nservices: {a: {secrets: [key]}}",
            "",
        ] {
            assert_eq!(mask(text, None), text);
        }
    }

    #[test]
    fn a_hidden_range_is_blacked_out() {
        assert_eq!(mask("a: b\nc", Some(3..6)), "a: *\n*");
        assert_eq!(mask("é", Some(0..1)), "**");
    }

    proptest! {
        #[test]
        fn masking_keeps_lengths_and_lines(text in "[ a:{}'\",|é\npassword]{0,60}", start in 0usize..70, len in 0usize..9) {
            let masked = mask(&text, Some(start..start + len));
            prop_assert_eq!(masked.len(), text.len());
            prop_assert_eq!(masked.matches('\n').count(), text.matches('\n').count());
        }
    }
}
