//! Small parts of sentences and of shell commands.

use std::fmt::Display;

/// `n1, n2 and n3`.
pub fn list<T: Display>(items: &[T]) -> String {
    match items {
        [] => String::new(),
        [only] => only.to_string(),
        [firsts @ .., last] => {
            let firsts: Vec<_> = firsts.iter().map(T::to_string).collect();
            format!("{} and {last}", firsts.join(", "))
        }
    }
}

/// `1 node`, `3 nodes`.
pub fn count(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// `1 is needed`, `2 are needed`.
pub fn needed(number: usize) -> String {
    format!("{number} {} needed", if number == 1 { "is" } else { "are" })
}

/// Why an even number of managers is a mistake.
pub fn even_managers(managers: usize) -> String {
    let failures = if managers > 2 { count(managers / 2 - 1, "failure") } else { "no failure".to_owned() };
    format!("{managers} managers tolerate {failures}, like {}", count(managers - 1, "manager"))
}

/// The text in quotes, so that a shell takes it as one word.
pub fn shell_word(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// The same, for commands that people read: without quotes if a shell takes the text as it is.
pub fn typed_word(text: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "/._-:@=+,".contains(character);
    if !text.is_empty() && text.chars().all(is_plain) { text.to_owned() } else { shell_word(text) }
}

/// A time in the largest suitable unit, rounded down: `5 min`.
pub fn rough_time(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// The first `most` characters of a text, and `…` if it has more.
pub fn shortened(text: &str, most: usize) -> String {
    text.char_indices().nth(most).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

/// The address of the page at the top of a server: `http://[fd00::1]:9328/`.
pub fn http_url(host: &str, port: u16) -> String {
    if host.contains(':') { format!("http://[{host}]:{port}/") } else { format!("http://{host}:{port}/") }
}

/// The same as [`size`], but in KiB, rounded up, below one MiB.
pub fn small_size(bytes: u64) -> String {
    if bytes < 1 << 20 { format!("{} KiB", bytes.div_ceil(1024)) } else { size(bytes) }
}

/// The size of memory or a disk, rounded down: `512 MiB`, `3.7 GiB`, `235 GiB`.
pub fn size(bytes: u64) -> String {
    let (unit, name) = match bytes.checked_ilog2() {
        Some(40..) => (1 << 40, "TiB"),
        Some(30..) => (1 << 30, "GiB"),
        _ => return format!("{} MiB", bytes >> 20),
    };
    match bytes / unit {
        whole @ 10.. => format!("{whole} {name}"),
        whole => format!("{whole}.{} {name}", bytes % unit * 10 / unit),
    }
}

#[cfg(test)]
mod tests {
    use super::{count, list, shell_word, size, typed_word};

    #[test]
    fn sizes_are_short() {
        let sizes = [5, 512 << 20, 3800 << 20, 235 << 30, 1900 << 30].map(size);
        assert_eq!(sizes, ["0 MiB", "512 MiB", "3.7 GiB", "235 GiB", "1.8 TiB"]);
    }

    #[test]
    fn a_quote_does_not_end_a_word() {
        assert_eq!(shell_word("it's"), r"'it'\''s'");
        assert_eq!(["/srv/a-b", "/srv/a b", ""].map(typed_word), ["/srv/a-b", "'/srv/a b'", "''"]);
    }

    #[test]
    fn lists_end_in_and() {
        assert_eq!(list::<u8>(&[]), "");
        assert_eq!([list(&[1]), list(&[1, 2]), list(&[1, 2, 3])], ["1", "1 and 2", "1, 2 and 3"]);
    }

    #[test]
    fn only_one_is_singular() {
        assert_eq!([0, 1, 2].map(|n| count(n, "node")), ["0 nodes", "1 node", "2 nodes"]);
        assert_eq!([1, 2].map(super::needed), ["1 is needed", "2 are needed"]);
    }
}
