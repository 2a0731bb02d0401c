//! Commands that advice gives to people, to edit a file of a host.
//!
//! People run them in any order, and some twice. So a command finds its line by the content, never by the number, and
//! changes nothing the second time.

use crate::words::{shell_word, typed_word};

/// An extended regular expression for exactly this text.
pub fn literal(text: &str) -> String {
    let mut pattern = String::new();
    for character in text.chars() {
        if r"\.[]{}()*+?^$|".contains(character) {
            pattern.push('\\');
        }
        pattern.push(character);
    }
    pattern
}

/// Runs a command of sed on the lines that match an extended regular expression. Without `--follow-symlinks`, sed
/// would replace a link by a copy.
pub fn edit_lines(file: &str, pattern: &str, command: &str) -> String {
    let script = format!(r"\%{}%{command}", pattern.replace('%', r"\%"));
    format!("sed -i -E --follow-symlinks {} {}", shell_word(&script), typed_word(file))
}

/// Turns the lines that match into comments, so that they can be had back.
pub fn comment_out(file: &str, pattern: &str) -> String {
    edit_lines(file, pattern, r"s/^\s*[^#[:space:]]/#&/")
}

/// Adds a line at the end, unless the file has it. The last line of the file may lack its line break.
pub fn add_line(file: &str, line: &str) -> String {
    let line = shell_word(line);
    let file = typed_word(file);
    format!(r"grep -qsxF {line} {file} || printf '\n%s\n' {line} >> {file}")
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    /// The text of a file after the command has run twice, through a link.
    fn after(command: &str, text: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("real"), text).unwrap();
        std::os::unix::fs::symlink("real", folder.path().join("it's")).unwrap();
        for _ in 0..2 {
            let status = Command::new("sh").args(["-c", command]).current_dir(&folder).status();
            assert!(status.unwrap().success(), "{command}");
        }
        fs::read_to_string(folder.path().join("real")).unwrap()
    }

    #[test]
    fn no_character_of_a_line_has_a_meaning() {
        let line = r"/a.b [c]{1}(d)*+?^$|\040 %&'`";
        let command = comment_out("it's", &format!("^{}$", literal(line)));
        let similar = line.replace('.', "x");
        assert_eq!(after(&command, &format!("{similar}\n{line}\n")), format!("{similar}\n#{line}\n"));
    }

    #[test]
    fn a_line_is_added_once_and_on_a_line_of_its_own() {
        assert_eq!(after(&add_line("it's", "b '$c' %s"), "a"), "a\nb '$c' %s\n");
    }
}
