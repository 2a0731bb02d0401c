//! Likely mistakes in one line of YAML, each with its correction. Most of them are no mistakes at all:
//! [`super::slips`] finds out which one explains an error.

use std::ops::Range;

use super::characters::{first, named, straight};
use super::rewrite::Rewrite;
use super::rewrite::line_at;
use super::slips::Slip;
use crate::check::is_word;
use crate::parse::suggestion;
use crate::schema;

/// Words that YAML 1.1 read as booleans.
const BOOLEANS: [(&str, &str); 8] = [
    ("yes", "true"),
    ("no", "false"),
    ("on", "true"),
    ("off", "false"),
    ("y", "true"),
    ("n", "false"),
    ("true", "true"),
    ("false", "false"),
];

/// The line with the error at `at` comes first.
pub(super) fn guesses(text: &str, line: Range<usize>, at: usize) -> Vec<Slip> {
    let values = values(text, &line);
    let mut found = Vec::from_iter(fence(text, &line));
    found.extend(copied(text, &line));
    if line.contains(&at) {
        found.extend(dash_before_name(text, &line));
        found.extend(boolean(text, at));
        found.extend(text_for_list(text, at..line.end));
    }
    found.extend(tabs(text, &line));
    found.extend(colon_without_space(text, &line));
    found.extend(values.iter().flat_map(|start| indicator(text, *start..line.end)));
    found.extend(values.iter().flat_map(|start| quotes(text, *start..line.end)));
    found.extend(values.iter().filter_map(|start| colon_inside(text, *start..line.end)));
    found
}

/// Where values may begin in the line.
fn values(text: &str, line: &Range<usize>) -> Vec<usize> {
    let mut starts = Vec::new();
    let mut before = '\n';
    let mut spaced = true;
    for (at, character) in text[line.clone()].char_indices() {
        if character == ' ' {
            spaced = true;
            continue;
        }
        if "[{,".contains(before) || (spaced && ":-".contains(before)) {
            starts.push(line.start + at);
        }
        (before, spaced) = (character, false);
    }
    starts
}

/// Typographic quotes and unusual spaces that stopped the parser before it knew what they belong to.
fn copied(text: &str, line: &Range<usize>) -> Option<Slip> {
    let (at, character, looks) = first(&text[line.clone()])?;
    let mark = line.start + at..line.start + at + character.len_utf8();
    Some(Slip {
        mark,
        message: format!("{}, which YAML does not accept here", named(character, looks)),
        advice: "type the line again on your keyboard",
        rewrite: Rewrite { span: line.clone(), with: straight(&text[line.clone()]) },
    })
}

/// A line that ends or begins a block of code in Markdown.
fn fence(text: &str, line: &Range<usize>) -> Option<Slip> {
    let message = "this line belongs to the text around the YAML";
    let slip = Slip::replacing(line.clone(), message, "remove the lines with three backticks", String::new());
    text[line.clone()].trim_start().starts_with("```").then_some(slip)
}

/// A dash before a name that has keys of its own: `- n1: {address: 192.168.2.1}`.
fn dash_before_name(text: &str, line: &Range<usize>) -> Option<Slip> {
    let written = &text[line.clone()];
    let dash = written.len() - written.trim_start().len();
    let (name, value) = written[dash..].strip_prefix("- ")?.split_once(':')?;
    let known: Vec<&str> = schema::keys().values().flatten().map(String::as_str).collect();
    let has_keys = value.trim().is_empty() || value.trim_start().starts_with('{');
    let dash = line.start + dash;
    (has_keys && suggestion(name.trim(), &known).is_none()).then(|| Slip {
        mark: dash..dash + 2 + name.len(),
        message: format!("`{}` is not a key of a list", name.trim()),
        advice: "write each name without a dash",
        rewrite: Rewrite { span: dash..dash + 2, with: String::new() },
    })
}

fn boolean(text: &str, at: usize) -> Option<Slip> {
    let rest = &text[at..];
    let end = rest.find(|c: char| !(c.is_ascii_alphanumeric() || c == '-')).unwrap_or(rest.len());
    let word = rest[..end].to_ascii_lowercase();
    let (_, meant) = BOOLEANS.iter().find(|(other, _)| *other == word)?;
    let message = format!("`{}` is not `true` or `false`", &rest[..end]);
    Some(Slip::replacing(at..at + end, &message, "write it like this", (*meant).to_owned()))
}

fn text_for_list(text: &str, rest: Range<usize>) -> Vec<Slip> {
    let written = &text[rest.clone()];
    let slip = |end: usize| {
        let with = format!("[{}]", &written[..end]);
        let advice = "write it in square brackets";
        Slip::replacing(rest.start..rest.start + end, "wrong type: expected a list", advice, with)
    };
    ends(written).into_iter().filter(|end| *end > 0).map(slip).collect()
}

fn tabs(text: &str, line: &Range<usize>) -> Vec<Slip> {
    let written = &text[line.clone()];
    let blank = written.len() - written.trim_start_matches([' ', '\t']).len();
    let Some(tab) = written[..blank].find('\t') else { return Vec::new() };
    let above = text[..line.start].lines().rev().find(|line| !line.trim().is_empty()).unwrap_or_default();
    let above = above.len() - above.trim_start_matches(' ').len();
    let widths = [Some(above + 2), Some(above), above.checked_sub(2), above.checked_sub(4)];
    let slip = |width: usize| Slip {
        mark: line.start + tab..line.start + blank,
        message: "a tab cannot indent a line in YAML".to_owned(),
        advice: "use spaces",
        rewrite: Rewrite { span: line.start..line.start + blank, with: " ".repeat(width) },
    };
    widths.into_iter().flatten().map(slip).collect()
}

/// Whoever leaves out one space leaves out those of the whole line.
fn colon_without_space(text: &str, line: &Range<usize>) -> Option<Slip> {
    let written = &text[line.clone()];
    let is_known = |key: &str| schema::keys().values().any(|keys| keys.contains(key));
    let mut with = String::with_capacity(written.len() + 8);
    let mut mark = None;
    // Where the current key may have begun.
    let mut start = Some(0);
    let first_key = written.len() - written.trim_start_matches([' ', '-']).len();
    for (at, character) in written.char_indices() {
        with.push(character);
        match (character, start) {
            (':', Some(begin)) => {
                let key = written[begin..at].trim_start_matches([' ', '-']);
                let touches =
                    written[at + 1..].starts_with(|next: char| !next.is_whitespace() && next != ':');
                let is_key =
                    is_known(key) || (begin == 0 && !key.is_empty() && !key.contains([' ', '"', '\'']));
                if touches && is_key {
                    with.push(' ');
                    let begin = if begin == 0 { first_key } else { at - key.len() };
                    mark.get_or_insert(line.start + begin..line.start + at + 1);
                }
                start = None;
            }
            ('{' | ',', _) => start = Some(at + 1),
            _ => {}
        }
    }
    let mark = mark?;
    Some(Slip {
        message: format!("a space is missing after `{}`", &text[mark.clone()]),
        mark,
        advice: "put a space after the colon",
        rewrite: Rewrite { span: line.clone(), with },
    })
}

/// A value that begins with a character that has a meaning in YAML.
fn indicator(text: &str, rest: Range<usize>) -> Vec<Slip> {
    let written = &text[rest.clone()];
    let Some(character) = written.chars().next().filter(|c| "*@`%$".contains(*c)) else { return Vec::new() };
    let message = match character {
        '$' => "in brackets, a value with `{` needs quotes".to_owned(),
        '`' => "a value that begins with a backtick needs quotes".to_owned(),
        _ => format!("a value that begins with `{character}` needs quotes"),
    };
    let ends = ends(written).into_iter().filter(|end| !is_alias(&written[..*end]));
    ends.map(|end| needs_quotes(text, rest.start..rest.start + end, &message)).collect()
}

fn needs_quotes(text: &str, value: Range<usize>, message: &str) -> Slip {
    Slip::replacing(value.clone(), message, "put it in quotes", quoted(&text[value]))
}

/// `*name` is more likely an alias whose anchor is missing.
fn is_alias(value: &str) -> bool {
    let first = value.split([',', ' ']).next().unwrap_or_default();
    first.strip_prefix('*').is_some_and(|name| is_word(name, "-_"))
}

/// A value in quotes that has the same quotes inside, or backslashes in double quotes.
fn quotes(text: &str, rest: Range<usize>) -> Vec<Slip> {
    let written = &text[rest.clone()];
    let Some(quote) = written.chars().next().filter(|c| "\"'".contains(*c)) else { return Vec::new() };
    let ends = ends(written).into_iter().filter(|end| *end > 1 && written[..*end].ends_with(quote));
    ends.filter_map(|end| {
        let inside = &written[1..end - 1];
        let (message, advice) = match quote {
            '"' if inside.contains('\\') => {
                ("in double quotes, `\\` begins an escape", "use single quotes, or write `\\\\`")
            }
            '"' if inside.contains('"') => (
                "the text in double quotes ends at the next `\"`",
                "put it in single quotes, or write `\\\"`",
            ),
            '\'' if inside.contains('\'') => {
                ("the text in single quotes ends at the apostrophe", "put it in double quotes, or write `''`")
            }
            _ => return None,
        };
        Some(Slip::replacing(rest.start..rest.start + end, message, advice, quoted(inside)))
    })
    .collect()
}

/// A value with a colon and a space, which YAML takes for a second key on the line.
fn colon_inside(text: &str, rest: Range<usize>) -> Option<Slip> {
    let written = &text[rest.clone()];
    let end = *ends(written).last()?;
    // Quotes would take in the brace that ends a mapping, and its mistake is inside.
    let line = &text[line_at(text, rest.start).start..rest.start + end];
    let is_in_braces =
        line.ends_with('}') && (written.starts_with('{') || line[..line.len() - end].contains('{'));
    let slip =
        || needs_quotes(text, rest.start..rest.start + end, "a value with a colon and a space needs quotes");
    (written[..end].contains(": ") && !is_in_braces).then(slip)
}

/// Where a value may end: before each closing bracket or comma, before a comment, or at the end of the line.
fn ends(written: &str) -> Vec<usize> {
    let comment = written.find(" #").unwrap_or(written.len());
    let marks = written[..comment].match_indices([',', ']', '}']).map(|(at, _)| at);
    let mut ends: Vec<_> = marks.chain([comment]).map(|end| written[..end].trim_end().len()).collect();
    ends.dedup();
    ends
}

/// The text in quotes, with as few escapes as possible.
fn quoted(text: &str) -> String {
    if text.contains(['"', '\\']) { format!("'{}'", text.replace('\'', "''")) } else { format!("\"{text}\"") }
}
