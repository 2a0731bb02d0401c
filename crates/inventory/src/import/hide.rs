//! Blacks out passwords before lines of an imported file are shown. This module handles `key=value` and options that
//! take a password. [`crate::mask`] does the same for `key: value`.

use std::ops::Range;

use crate::mask::{is_secret_key, word_before};

/// Blacks out secret values. The text keeps its length in bytes.
pub(super) fn hide(text: &str) -> String {
    let mut bytes = text.as_bytes().to_vec();
    let mut offset = 0;
    for line in text.split_inclusive('\n') {
        let bare = line.trim_end();
        for range in assigned(bare).chain(options(bare)) {
            bytes[offset + range.start..offset + range.end].fill(b'*');
        }
        offset += line.len();
    }
    // Ranges begin and end between characters.
    String::from_utf8(bytes).unwrap_or_default()
}

fn assigned(line: &str) -> impl Iterator<Item = Range<usize>> {
    line.match_indices('=').filter_map(|(at, _)| {
        let name = word_before(line, at);
        let value = line.len() - line[at + 1..].trim_start().len();
        is_secret_key(&line[name.clone()]).then(|| value..value_end(line, name.start, value))
    })
}

/// The end of a value. If that is not clear, it hides too much rather than too little.
fn value_end(line: &str, name: usize, value: usize) -> usize {
    let rest = &line[value..];
    // If the name is the first word of its line, this is a `:vars` section. There, blanks belong to the value.
    let alone = line[..name].trim_start_matches(['#', ';', ' ', '\t', '"', '\'', '-']).is_empty();
    let quotes_before = line[..value].matches(['"', '\'']).count();
    let end = match rest.chars().next() {
        _ if alone || quotes_before % 2 == 1 || rest.contains('\\') => None,
        Some(quote @ ('"' | '\'')) => rest[1..].rfind(quote).map(|at| at + 2),
        _ if rest.contains(['"', '\'']) => None,
        _ => rest.find(char::is_whitespace),
    };
    end.map_or(line.len(), |end| value + end)
}

/// The text after an option that takes a password: always the whole rest of the line.
fn options(line: &str) -> impl Iterator<Item = Range<usize>> {
    let after = |words: &[&str]| {
        let mut at = 0;
        for word in words {
            at += line[at..].find(word)? + word.len();
        }
        Some(at..line.len())
    };
    [after(&["sshpass", "-p"]), after(&["-auth"])].into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn values_of_secret_names_are_blacked_out() {
        for (plain, hidden) in [
            ("n1 ansible_password=sesame ansible_port=22", "n1 ansible_password=****** ansible_port=22"),
            ("n1 ansible_password='se same' port=22", "n1 ansible_password=********* port=22"),
            ("n1 \"ansible_password=se same\" port=22", "n1 \"ansible_password=****************"),
            ("n1 ansible_password=se\\ same port=22", "n1 ansible_password=****************"),
            ("ansible_ssh_pass = se same", "ansible_ssh_pass = *******"),
            ("# ansible_become_pass=se same", "# ansible_become_pass=*******"),
            ("  - --admin-password=sesame", "  - --admin-password=******"),
            ("x=\"sshpass -p sesame ssh -W %h:%p b\"", "x=\"sshpass -p***********************"),
            ("x='nc --proxy-auth pi:sesame -x p' y=1", "x='nc --proxy-auth********************"),
            ("n1 pass=é x\nn2", "n1 pass=** x\nn2"),
            ("n1 ansible_host=10.0.0.1", "n1 ansible_host=10.0.0.1"),
        ] {
            assert_eq!(hide(plain), hidden);
        }
    }

    proptest! {
        #[test]
        fn lengths_stay(text in "[pas=é\"'\\\\ \n]{0,40}|(n1 )?pass=\\PC{0,9}") {
            prop_assert_eq!(hide(&text).len(), text.len());
        }
    }
}
