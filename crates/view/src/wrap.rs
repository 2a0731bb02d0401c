//! Breaks text between words, because a terminal would break it within one.

use console::measure_text_width;

/// The text with lines that fit into `room` columns. A line that is a command stays whole, because users copy it.
pub fn fitted(text: &str, room: Option<usize>) -> String {
    let is_command = |line: &str| {
        let plain = console::strip_ansi_codes(line);
        let is_sentence = [". ", ", ", "; "].iter().any(|mark| plain.contains(mark));
        !is_sentence && ["skep ", "$ ", "git "].iter().any(|start| plain.trim_start().starts_with(start))
    };
    let lines =
        text.split('\n').flat_map(|line| indented(line, 2, if is_command(line) { None } else { room }));
    Vec::from_iter(lines).join("\n")
}

/// Breaks the text between words into lines of at most `room` columns. Commands stay in one piece, because users copy
/// them.
pub(crate) fn wrapped(text: &str, room: Option<usize>) -> Vec<String> {
    const KEPT: char = '\u{a0}';
    let Some(room) = room else { return vec![text.to_owned()] };
    let mut quoted = false;
    let joined: String = text
        .chars()
        .map(|c| {
            quoted ^= c == '`';
            if quoted && c == ' ' { KEPT } else { c }
        })
        .collect();
    // A single backtick does not start a command.
    let joined = if quoted { text.to_owned() } else { joined };
    wrap(&joined, room).into_iter().map(|line| line.replace(KEPT, " ")).collect()
}

/// The same for a line that may begin with spaces. The further lines have `more` spaces than it.
fn indented(line: &str, more: usize, room: Option<usize>) -> Vec<String> {
    let Some(room) = room.filter(|room| measure_text_width(line) > *room) else {
        return vec![line.to_owned()];
    };
    let text = line.trim_start_matches(' ');
    let first = line.len() - text.len();
    let parts = wrapped(text, Some(room.saturating_sub(first + more))).into_iter().enumerate();
    parts.map(|(at, part)| " ".repeat(if at == 0 { first } else { first + more }) + &part).collect()
}

/// Breaks `text` between words into lines of at most `width` columns. A longer word gets its own line and is not cut.
pub(crate) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let line = lines.last_mut().expect("there is always at least one line");
        if line.is_empty() {
            line.push_str(word);
        } else if measure_text_width(line) + 1 + measure_text_width(word) <= width {
            line.push(' ');
            line.push_str(word);
        } else {
            lines.push(word.to_owned());
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn sentences_break_between_words_and_commands_stay_whole() {
        let text = "  help: the file is missing\nnext:\n  \u{1b}[36mskep stack rollback web --data\u{1b}[0m\n\nshort";
        let lines = "  help: the file\n    is missing\nnext:\n  \u{1b}[36mskep stack rollback web --data\u{1b}[0m\n\nshort";
        assert_eq!(fitted(text, Some(20)), lines);
        assert_eq!(fitted(text, None), text);
        assert_eq!(fitted("skep polls. Add a webhook", Some(20)), "skep polls. Add a\n  webhook");
    }

    #[test]
    fn a_long_word_has_its_own_line() {
        assert_eq!(wrap("install docker.io apparmor", 17), ["install docker.io", "apparmor"]);
        assert_eq!(wrap("averyveryverylongword b", 5), ["averyveryverylongword", "b"]);
        assert_eq!(wrap("", 5), [""]);
    }

    proptest! {
        #[test]
        fn wrapping_loses_no_word(text in "[a-z ]{0,80}", width in 1_usize..40) {
            let joined = wrap(&text, width).join(" ");
            prop_assert_eq!(joined.split_whitespace().collect::<Vec<_>>(), text.split_whitespace().collect::<Vec<_>>());
        }
    }
}
