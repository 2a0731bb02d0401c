//! Reads scalars like Docker. Without quotes, `0440` is an octal number and `1.10` is 1.1.

use skep_inventory::yaml::{Value, Yaml};

/// The value as text. None if the value is missing, or if it is a list or mapping.
pub(super) fn text(node: &Yaml) -> Option<String> {
    match &node.value {
        Value::Text(text) => Some(text.clone()),
        Value::Plain(text) => Some(plain(text)),
        Value::Null | Value::List(_) | Value::Map(_) => None,
    }
}

/// Whether Docker reads this unquoted text as a number and then writes it differently, such as `1.10` as `1.1`.
pub(super) fn is_rewritten(node: &Yaml) -> bool {
    matches!(&node.value, Value::Plain(text) if plain(text) != *text && boolean_word(text).is_none())
}

/// The value as a boolean. Text counts as well, because the values of variables are text.
pub(super) fn boolean(node: &Yaml) -> Option<bool> {
    match node.as_str()?.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" | "1" => Some(true),
        "false" | "no" | "n" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// The value as a whole number.
pub(super) fn integer(node: &Yaml) -> Option<i64> {
    match &node.value {
        Value::Plain(text) => whole(text).or_else(|| float(text).and_then(exact)),
        Value::Text(text) => text.trim().parse().ok(),
        _ => None,
    }
}

/// The value as a number with or without a fraction.
pub(super) fn number(node: &Yaml) -> Option<f64> {
    node.as_str()?.trim().parse().ok()
}

/// The value as the mode of a file. `0440`, `0o440` and `"440"` are octal. 288 is the same mode in decimal.
pub(super) fn file_mode(node: &Yaml) -> Option<u32> {
    let number = match &node.value {
        Value::Text(text) => {
            i64::from_str_radix(text.trim_start_matches("0o"), 8).ok().or_else(|| integer(node))
        }
        _ => integer(node),
    };
    u32::try_from(number?).ok().filter(|mode| *mode <= 0o7777)
}

#[expect(clippy::cast_possible_truncation, reason = "checked to be exact")]
fn exact(number: f64) -> Option<i64> {
    (number.fract() == 0.0 && number.abs() < 9e15).then_some(number as i64)
}

fn boolean_word(text: &str) -> Option<&'static str> {
    match text {
        "true" | "True" | "TRUE" => Some("true"),
        "false" | "False" | "FALSE" => Some("false"),
        _ => None,
    }
}

fn plain(text: &str) -> String {
    if let Some(word) = boolean_word(text) {
        return word.to_owned();
    }
    match whole(text) {
        Some(number) => number.to_string(),
        None if text.parse::<u64>().is_ok_and(|number| number.to_string() == text) => text.to_owned(),
        None => float(text).map_or_else(|| text.to_owned(), shortest),
    }
}

fn whole(text: &str) -> Option<i64> {
    let digits = text.replace('_', "");
    let (sign, digits) = match digits.strip_prefix('-') {
        Some(digits) => (-1, digits.to_owned()),
        None => (1, digits.trim_prefix('+').to_owned()),
    };
    if !digits.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let radix = |digits: &str, radix| i64::from_str_radix(digits, radix).ok();
    let number = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => radix(&digits[2..], 16),
        [b'0', b'o' | b'O', ..] => radix(&digits[2..], 8),
        [b'0', b'b' | b'B', ..] => radix(&digits[2..], 2),
        [b'0', _, ..] => radix(&digits[1..], 8),
        _ => digits.parse().ok(),
    };
    Some(sign * number?)
}

fn float(text: &str) -> Option<f64> {
    let unsigned = text.trim_start_matches(['-', '+']);
    let looks = unsigned.starts_with(|c: char| c.is_ascii_digit() || c == '.')
        && unsigned.chars().any(|c| c.is_ascii_digit())
        && unsigned.chars().all(|c| c.is_ascii_digit() || ".eE+-".contains(c));
    // What is too large for a number stays text, such as the commit `12e4567`.
    text.parse().ok().filter(|number: &f64| looks && number.is_finite())
}

/// The shortest text for a number, as Go writes it: with an exponent from 1e21 on, and below 0.0001.
fn shortest(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    match exponent.parse::<i32>() {
        Ok(exponent) if !(-4..21).contains(&exponent) => {
            let sign = if exponent < 0 { '-' } else { '+' };
            format!("{digits}e{sign}{:02}", exponent.abs())
        }
        _ => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::Location;

    use super::*;

    fn node(text: &str) -> Yaml {
        Yaml::new(Value::Plain(text.to_owned()), &Location::default())
    }

    #[test]
    fn unquoted_text_is_read_as_docker_reads_it() {
        for (written, meant) in [
            ("abc", "abc"),
            ("22:22", "22:22"),
            ("yes", "yes"),
            ("True", "true"),
            ("12", "12"),
            ("0440", "288"),
            ("0o440", "288"),
            ("0x1F", "31"),
            ("1_000", "1000"),
            ("-5", "-5"),
            ("1.10", "1.1"),
            ("1.0", "1"),
            ("1e3", "1000"),
            ("1e21", "1e+21"),
            ("12e4567", "12e4567"),
            ("0.00001", "1e-05"),
            ("1.2.3", "1.2.3"),
            ("12h", "12h"),
            ("0123456789", "123456789"),
            ("-", "-"),
            (".", "."),
            ("e5", "e5"),
        ] {
            assert_eq!(text(&node(written)).as_deref(), Some(meant), "{written}");
        }
        assert!(is_rewritten(&node("1.10")) && !is_rewritten(&node("1.1")) && !is_rewritten(&node("True")));
    }

    #[test]
    fn modes_and_truth_values_have_several_spellings() {
        let quoted = |text: &str| Yaml::text(text, &Location::default());
        for mode in [node("0440"), node("0o440"), node("288"), quoted("0440"), quoted("288")] {
            assert_eq!(file_mode(&mode), Some(0o440), "{mode:?}");
        }
        assert_eq!(file_mode(&node("99999")), None);
        assert_eq!(
            [node("yes"), quoted("On"), node("no")].map(|node| boolean(&node)),
            [Some(true), Some(true), Some(false)]
        );
        assert_eq!(boolean(&node("maybe")), None);
    }
}
