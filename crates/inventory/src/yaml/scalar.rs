//! Writes one value as YAML.

use crate::typing::is_unseen;

/// Words that some YAML parsers do not read as text.
const NOT_TEXT: [&str; 9] = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];

/// Writes the text as a YAML scalar that is read back as the same text, in block and in flow style. Only adds quotes if
/// they are needed.
pub(crate) fn scalar(text: &str) -> String {
    let safe = |c: char| c.is_ascii_alphanumeric() || "._-/@".contains(c);
    // A text that begins like a number may be one. An address with three dots is not.
    let number = text.starts_with(|c: char| c.is_ascii_digit() || c == '.' || c == '-')
        && text.matches('.').count() != 3;
    // `~` alone means null, but `~/` begins a path.
    let path = text.trim_prefix("~/");
    let plain = (text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '/')
        || path.len() < text.len())
        && path.chars().all(safe)
        && !number
        && !NOT_TEXT.contains(&text.to_ascii_lowercase().as_str());
    if plain { text.to_owned() } else { visible(&serde_json::Value::from(text).to_string()) }
}

/// Writes unusual spaces as escapes. They are invisible in an editor, and skep refuses them in the names of files.
fn visible(quoted: &str) -> String {
    let shown = |c: char| if is_unseen(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    quoted.chars().map(shown).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn plain_where_it_is_safe() {
        for text in ["n1", "192.168.2.1", "pi", "board.lan", "/var/shared", "~/.ssh/id", "~/"] {
            assert_eq!(scalar(text), text);
        }
        for text in ["fd00::1", "", "no", "Y", "1", "1.5", "0x1f", "a: b", "#a", "é", "-", "~", "~a"] {
            assert!(scalar(text).starts_with('"'), "{text}");
        }
        assert_eq!(scalar("a\u{a0}b’s"), "\"a\\u00a0b’s\"");
    }

    proptest! {
        #[test]
        fn read_back_the_same(text in "\\PC{0,20}") {
            for yaml in [format!("a: {}", scalar(&text)), format!("{{a: {}, b: 1}}", scalar(&text))] {
                let read: serde_json::Value = serde_saphyr::from_str(&yaml).expect("YAML");
                prop_assert_eq!(&read["a"], &serde_json::Value::from(text.as_str()));
            }
        }
    }
}
