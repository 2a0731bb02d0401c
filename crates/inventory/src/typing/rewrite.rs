//! A likely correction, and how it looks in a help text.

use std::ops::Range;

use crate::mask::mask;

/// How much of a long line is shown on each side of the correction.
const AROUND: usize = 60;

/// Other text for a part of one line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rewrite {
    pub(super) span: Range<usize>,
    pub(super) with: String,
}

impl Rewrite {
    pub(super) fn apply(&self, text: &str) -> String {
        format!("{}{}{}", &text[..self.span.start], self.with, &text[self.span.end..])
    }

    /// The corrected line. None if it may have a secret.
    pub(super) fn shown(&self, text: &str) -> Option<String> {
        let line = line_at(text, self.span.start);
        let corrected = self.apply(text);
        let end = self.span.start + self.with.len() + line.end.saturating_sub(self.span.end);
        let has_secret = |text: &str, line: Range<usize>| mask(text, None)[line.clone()] != text[line];
        if has_secret(text, line.clone()) || has_secret(&corrected, line.start..end) {
            return None;
        }
        let before = corrected[line.start..self.span.start].trim_start();
        let after = corrected[self.span.start + self.with.len()..end].trim_end();
        Some(format!("{}{}{}", last(before), self.with, first(after)))
    }
}

/// The bytes of the line at `at`, without its end.
pub(super) fn line_at(text: &str, at: usize) -> Range<usize> {
    let start = text[..at].rfind('\n').map_or(0, |newline| newline + 1);
    let end = text[at..].find('\n').map_or(text.len(), |newline| at + newline);
    start..start + text[start..end].trim_end_matches('\r').len()
}

fn last(text: &str) -> String {
    match text.char_indices().rev().nth(AROUND) {
        Some((at, _)) => format!("…{}", &text[at..]),
        None => text.to_owned(),
    }
}

fn first(text: &str) -> String {
    match text.char_indices().nth(AROUND) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str, old: &str, new: &str) -> Option<String> {
        let start = text.find(old).expect("the old text");
        Rewrite { span: start..start + old.len(), with: new.to_owned() }.shown(text)
    }

    #[test]
    fn the_corrected_line_is_shown_without_secrets() {
        assert_eq!(shown("a: 1\r\n  b:2 # c\r\nd: 3", "b:", "b: ").as_deref(), Some("b: 2 # c"));
        assert_eq!(shown("a: 1\npassword:hunter2\n", "password:", "password: "), None);
        assert_eq!(shown("password:\n  hun“ter2\n", "“", "\""), None);
    }

    #[test]
    fn a_long_line_is_cut_on_both_sides() {
        let text = format!("{}b:2{}", "ä ".repeat(99), " ö".repeat(99));
        let line = shown(&text, "b:", "b: ").expect("shown");
        assert!(line.starts_with('…') && line.ends_with('…') && line.contains("b: 2"), "{line}");
        assert!(line.chars().count() < 2 * AROUND + 10, "{line}");
    }
}
