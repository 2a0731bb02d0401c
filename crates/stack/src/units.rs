//! Durations, sizes, processors and commands, as Docker reads them.

/// The keys of a compose file whose values are durations.
pub(super) const DURATIONS: [&str; 8] = [
    "delay",
    "monitor",
    "interval",
    "timeout",
    "start_period",
    "start_interval",
    "stop_grace_period",
    "window",
];

/// A duration as Docker writes it: `500ms`, `1m30s`, `1h0m0s`.
pub(super) fn duration_text(nanoseconds: i64) -> String {
    let whole = std::time::Duration::from_nanos(nanoseconds.unsigned_abs());
    let (sign, minutes) = (if nanoseconds < 0 { "-" } else { "" }, whole.as_secs() / 60);
    let seconds = (whole - std::time::Duration::from_secs(minutes * 60)).as_secs_f64();
    match minutes {
        0 if whole.is_zero() => "0s".to_owned(),
        0 => format!("{sign}{whole:?}"),
        1..60 => format!("{sign}{minutes}m{seconds}s"),
        _ => format!("{sign}{}h{}m{seconds}s", minutes / 60, minutes % 60),
    }
}

/// A duration such as `1m30s`, `1.5s` or `250ms`, in nanoseconds.
pub(super) fn duration(text: &str) -> Option<i64> {
    let (sign, mut rest) = match text.strip_prefix('-') {
        Some(rest) => (-1.0, rest),
        None => (1.0, text.trim_prefix('+')),
    };
    if rest == "0" {
        return Some(0);
    }
    let mut total = 0.0;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !(c.is_ascii_digit() || c == '.'))?;
        let number: f64 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];
        let unit = rest.find(|c: char| c.is_ascii_digit() || c == '.').unwrap_or(rest.len());
        total += number
            * match &rest[..unit] {
                "ns" => 1.0,
                "us" | "µs" | "μs" => 1e3,
                "ms" => 1e6,
                "s" => 1e9,
                "m" => 60e9,
                "h" => 3600e9,
                "d" => 24.0 * 3600e9,
                "w" => 7.0 * 24.0 * 3600e9,
                _ => return None,
            };
        rest = &rest[unit..];
    }
    whole(sign * total).filter(|_| !text.is_empty())
}

/// A size such as `512M`, `1.5gb` or `1024`, in bytes. Its units are powers of 1024.
pub(super) fn size(text: &str) -> Option<i64> {
    let text = text.trim();
    let digits = text.find(|c: char| !(c.is_ascii_digit() || c == '.')).unwrap_or(text.len());
    let number: f64 = text[..digits].parse().ok()?;
    let power = match text[digits..].trim_start().to_ascii_lowercase().as_str() {
        "" | "b" => 0,
        "k" | "kb" | "kib" => 1,
        "m" | "mb" | "mib" => 2,
        "g" | "gb" | "gib" => 3,
        "t" | "tb" | "tib" => 4,
        "p" | "pb" | "pib" => 5,
        _ => return None,
    };
    whole(number * 1024_f64.powi(power))
}

/// A number of processors such as `0.5`, in billionths.
pub(super) fn processors(text: &str) -> Option<i64> {
    let number: f64 = text.trim().parse().ok()?;
    whole((number * 1e9).round()).filter(|nano| *nano >= 0)
}

#[expect(clippy::cast_possible_truncation, reason = "checked to fit")]
fn whole(number: f64) -> Option<i64> {
    (number.abs() < 9.2e18).then_some(number as i64)
}

/// Splits a command into words like a shell, but does not expand variables or patterns. A backslash only escapes the
/// next character, also in double quotes. None if a quote is not closed, or if the command ends with a backslash.
pub(super) fn split_command(command: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut chars = command.chars();
    while let Some(c) = chars.next() {
        match c {
            ' ' | '\t' | '\r' | '\n' => words.extend(word.take()),
            '#' if word.is_none() => {
                chars.by_ref().find(|c| *c == '\n');
            }
            quote @ ('\'' | '"') => {
                let word = word.get_or_insert_default();
                loop {
                    match chars.next()? {
                        c if c == quote => break,
                        '\\' if quote == '"' => word.push(chars.next()?),
                        c => word.push(c),
                    }
                }
            }
            '\\' => word.get_or_insert_default().push(chars.next()?),
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    Some(words)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn durations() {
        for (text, nanoseconds) in [
            ("10s", Some(10_000_000_000)),
            ("1m30s", Some(90_000_000_000)),
            ("1.5s", Some(1_500_000_000)),
            ("250ms", Some(250_000_000)),
            ("2h", Some(7_200_000_000_000)),
            ("0", Some(0)),
            ("1us", Some(1000)),
            ("10", None),
            ("s", None),
            ("", None),
            ("10 s", None),
            ("1d", Some(86_400_000_000_000)),
        ] {
            assert_eq!(duration(text), nanoseconds, "{text}");
        }
    }

    #[test]
    fn sizes_and_processors() {
        for (text, bytes) in [
            ("1024", Some(1024)),
            ("64M", Some(64 << 20)),
            ("64mb", Some(64 << 20)),
            ("1.5 GiB", Some(3 << 29)),
            ("2b", Some(2)),
            ("M", None),
            ("5x", None),
        ] {
            assert_eq!(size(text), bytes, "{text}");
        }
        assert_eq!(
            [processors("0.5"), processors("0.0001"), processors("x")],
            [Some(500_000_000), Some(100_000), None]
        );
    }

    #[test]
    fn commands_are_split_as_docker_splits_them() {
        let split = |text| split_command(text).expect(text);
        assert_eq!(split("a  b\n c"), ["a", "b", "c"]);
        assert_eq!(split("sh -c 'a b' \"c d\""), ["sh", "-c", "a b", "c d"]);
        assert_eq!(split(r#""a\n\\n\"""#), [r#"an\n""#]);
        assert_eq!(split(r"a\ b ''"), ["a b", ""]);
        assert_eq!(split("a #b\nc d#e"), ["a", "c", "d#e"]);
        assert_eq!(split(""), [""; 0]);
        assert_eq!([split_command("'a"), split_command("\"a"), split_command("a\\")], [None, None, None]);
    }

    proptest! {
        #[test]
        fn quoted_words_come_back(list in proptest::collection::vec("[a-z #$\\\\\"\n]{0,8}", 0..6)) {
            let command: Vec<_> = list.iter().map(|word| format!("'{word}'")).collect();
            prop_assert_eq!(split_command(&command.join(" ")), Some(list));
        }

        #[test]
        fn durations_of_whole_units_are_exact(hours in 0_i64..1000, minutes in 0_i64..60, ms in 0_i64..1000) {
            let nanoseconds = (hours * 3600 + minutes * 60) * 1_000_000_000 + ms * 1_000_000;
            prop_assert_eq!(duration(&format!("{hours}h{minutes}m{ms}ms")), Some(nanoseconds));
        }
    }
}
