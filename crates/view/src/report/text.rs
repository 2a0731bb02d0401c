//! Cleans, cuts, pads and groups text, and formats times, sizes and lists of names.

use std::time::Duration;

use console::measure_text_width;
use skep_agent::mask::masked;
use skep_inventory::model::NodeName;

use super::surface::Surface;

/// Returns the text as one line that is safe to print: without escape sequences, control characters and marks that
/// change the writing direction. Secrets are masked.
///
/// Clean all text that comes from a host, because a host must not control the user's terminal.
pub(super) fn clean(text: &str) -> String {
    let joined = masked(text).split_whitespace().collect::<Vec<_>>().join(" ");
    printable(&joined)
}

/// Like [`clean`], for text of several lines. Empty lines at the end are removed, and tabs become four spaces.
pub(super) fn clean_lines(text: &str) -> Vec<String> {
    let mut lines: Vec<_> = masked(text).lines().map(|line| printable(&line.replace('\t', "    "))).collect();
    while lines.last().is_some_and(|line| line.trim().is_empty()) {
        lines.pop();
    }
    lines
}

/// The line without escape sequences, control characters and invisible marks. Spaces stay unchanged.
pub fn printable(line: &str) -> String {
    let without_escapes = anstream::adapter::strip_str(line).to_string();
    without_escapes.chars().filter(|c| !c.is_control() && !is_invisible(*c)).collect()
}

/// Like [`printable`], for a text that skep has laid out. It keeps its line ends, tabs and colours.
pub(super) fn printable_with_layout(text: &str) -> String {
    let is_colour = |rest: &str| {
        let parameters = rest.strip_prefix("\u{1b}[").unwrap_or_default();
        parameters.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').starts_with('m')
    };
    let stays = |(at, c): &(usize, char)| match c {
        '\n' | '\t' => true,
        '\u{1b}' => is_colour(&text[*at..]),
        _ => !c.is_control() && !is_invisible(*c),
    };
    text.char_indices().filter(stays).map(|(_, c)| c).collect()
}

/// Whether the character is invisible but changes how other text is shown: marks of writing direction, line separators,
/// and characters without width.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

/// `text` with spaces up to `width` columns.
pub(super) fn pad(text: &str, width: usize) -> String {
    format!("{text}{}", " ".repeat(width.saturating_sub(measure_text_width(text))))
}

/// `text` cut to `width` columns, with an ellipsis if something was cut.
pub(super) fn fit(text: &str, width: usize, surface: &Surface) -> String {
    console::truncate_str(text, width, surface.symbols().ellipsis).into_owned()
}

/// A duration: `14.2s`, `1m 05s` or `1h 00m`.
pub(super) fn duration(ms: u64) -> String {
    let tenths = ms.saturating_add(50) / 100;
    if tenths < 600 {
        format!("{}.{}s", tenths / 10, tenths % 10)
    } else {
        seconds(Duration::from_millis(tenths * 100))
    }
}

/// Like [`duration`], but in whole seconds, for a running clock.
pub(super) fn seconds(span: Duration) -> String {
    match span.as_secs() {
        seconds @ 0..60 => format!("{seconds}s"),
        seconds @ 60..3600 => format!("{}m {:02}s", seconds / 60, seconds % 60),
        seconds => format!("{}h {:02}m", seconds / 3600, seconds / 60 % 60),
    }
}

/// A number of bytes.
pub(super) fn bytes(count: u64) -> String {
    const KIB: u64 = 1 << 10;
    const MIB: u64 = 1 << 20;
    match count {
        0..KIB => format!("{count} B"),
        KIB..MIB => format!("{} KiB", count / KIB),
        _ => format!("{}.{} MiB", count / MIB, count % MIB * 10 / MIB),
    }
}

/// Names in one line. If there are many, consecutive ones become a range: `n1…n40 n42`.
pub(super) fn names(nodes: &[NodeName], surface: &Surface) -> String {
    const FEW: usize = 4;
    if nodes.len() <= FEW {
        return nodes.iter().map(|node| clean(&node.0)).collect::<Vec<_>>().join(" ");
    }
    let mut parts = Vec::new();
    let mut rest = nodes;
    while let Some((first, others)) = rest.split_first() {
        let run =
            1 + others.iter().zip(rest).take_while(|(next, previous)| follows(&previous.0, &next.0)).count();
        if run > 2 {
            parts.push(format!("{}{}{}", clean(&first.0), surface.symbols().range, clean(&rest[run - 1].0)));
            rest = &rest[run..];
        } else {
            parts.push(clean(&first.0));
            rest = others;
        }
    }
    parts.join(" ")
}

/// The values by their keys, in the order in which the keys first appear.
pub(super) fn grouped_in_order<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

/// Whether `next` is `previous` counted up by one: `n9` and `n10`, `pi-09` and `pi-10`.
fn follows(previous: &str, next: &str) -> bool {
    let stem = previous.trim_end_matches(|c: char| c.is_ascii_digit());
    let Some(number) = next.strip_prefix(stem) else { return false };
    let digits = previous.len() - stem.len();
    previous[stem.len()..].parse::<u64>().is_ok_and(|n| format!("{:0digits$}", n.saturating_add(1)) == number)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn what_hosts_say_cannot_steer_the_terminal() {
        let cases = [
            ("plain", "plain"),
            ("", ""),
            ("two\nlines\r\n", "two lines"),
            ("\u{1b}[31mred\u{1b}[0m", "red"),
            ("\u{1b}]0;title\u{7}text", "text"),
            ("back\u{8}space\u{7f}", "backspace"),
            ("\u{9b}31mred", "31mred"),
            ("user\u{202e}gnp.exe", "usergnp.exe"),
            ("naïve 日本語 ok", "naïve 日本語 ok"),
            ("E: http://bob:hunter2@mirror/x\nfailed", "E: http://***@mirror/x failed"),
        ];
        for (text, wanted) in cases {
            assert_eq!(clean(text), wanted, "{text:?}");
        }
        assert_eq!(clean_lines("a\tb\n\n  c\u{1b}[2J\n\n"), ["a    b", "", "  c"]);
    }

    #[test]
    fn spans_of_time() {
        let cases = [
            (0, "0.0s"),
            (49, "0.0s"),
            (1_250, "1.3s"),
            (14_200, "14.2s"),
            (59_949, "59.9s"),
            (59_950, "1m 00s"),
            (60_000, "1m 00s"),
            (125_900, "2m 05s"),
            (3_600_000, "1h 00m"),
            (7_380_000, "2h 03m"),
        ];
        for (ms, wanted) in cases {
            assert_eq!(duration(ms), wanted);
        }
    }

    #[test]
    fn a_running_clock_shows_whole_seconds() {
        assert_eq!(
            [0, 999, 59_999, 61_000].map(|ms| seconds(Duration::from_millis(ms))),
            ["0s", "0s", "59s", "1m 01s"]
        );
    }

    #[test]
    fn amounts() {
        assert_eq!(
            [0, 1023, 1024, 450_000, 1 << 20, 3_670_016].map(bytes),
            ["0 B", "1023 B", "1 KiB", "439 KiB", "1.0 MiB", "3.5 MiB"]
        );
    }

    #[test]
    fn many_names_are_drawn_together() {
        let cases: &[(&[&str], &str)] = &[
            (&[], ""),
            (&["n1", "n2", "n3"], "n1 n2 n3"),
            (&["n1", "n2", "n3", "n4", "n5"], "n1…n5"),
            (&["n8", "n9", "n10", "n11", "n13"], "n8…n11 n13"),
            (&["pi-08", "pi-09", "pi-10", "x", "y1", "y2"], "pi-08…pi-10 x y1 y2"),
            (&["a", "b", "c", "d", "e"], "a b c d e"),
            (&["7", "8", "9", "10", "12"], "7…10 12"),
        ];
        for (nodes, wanted) in cases {
            let nodes: Vec<NodeName> = nodes.iter().map(|name| NodeName::from(*name)).collect();
            assert_eq!(names(&nodes, &Surface::PLAIN), *wanted);
        }
    }

    #[test]
    fn columns_count_what_is_seen() {
        assert_eq!(pad("日本", 6), "日本  ");
        assert_eq!(pad("\u{1b}[31mred\u{1b}[0m", 5), "\u{1b}[31mred\u{1b}[0m  ");
        assert_eq!(fit("日本語", 5, &Surface::PLAIN), "日本…");
    }

    proptest! {
        #[test]
        fn cleaned_text_has_no_controls(text in "\\PC*|[\\x00-\\x7f\u{80}-\u{9f}\u{2028}\u{202e}é日]*") {
            let cleaned = clean(&text);
            prop_assert!(!cleaned.chars().any(char::is_control));
            prop_assert!(!cleaned.contains(is_invisible), "{:?}", cleaned);
            prop_assert!(clean_lines(&text).iter().all(|line| !line.chars().any(char::is_control)));
        }
    }

    #[test]
    fn a_note_keeps_its_layout_and_cannot_command_the_terminal() {
        let own = "\u{1b}[1;31merror\u{1b}[0m: a\n\tb";
        assert_eq!(printable_with_layout(own), own);
        assert_eq!(printable_with_layout("a\u{1b}[2J\u{1b}]0;x\u{7}\r\u{9b}b\u{202e}\u{1b}"), "a[2J]0;xb");
    }
}
