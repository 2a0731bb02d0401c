//! Edits the texts of boot files so that they enable controllers. Everything else stays byte for byte, and a second
//! edit changes nothing.

use super::place::{BootSettings, Loader};
use super::switch::{DISABLE, ENABLE, arguments, enables, without};

/// The texts that the files of `place` should have, in their order.
///
/// # Errors
/// Fails with the reason if skep cannot edit a text. The reason continues a sentence that begins with the file's name.
pub(super) fn edit(
    place: &BootSettings,
    texts: &[Option<String>],
    controllers: &[String],
) -> Result<Vec<Option<String>>, &'static str> {
    let first = texts.first().cloned().flatten().unwrap_or_default();
    Ok(match place.loader {
        Loader::Environment => vec![Some(environment(&first, controllers))],
        Loader::Pi => vec![Some(command_line(&first, controllers)?)],
        Loader::Extlinux => vec![Some(extlinux(&first, controllers)?)],
        Loader::Grub | Loader::UbootMenu => {
            let own = texts.get(1).and_then(Option::as_deref).unwrap_or_default();
            vec![Some(shell(&first, controllers)), Some(dropin(place.loader, &with_own(own, controllers)))]
        }
    })
}

/// Kernel arguments with the controllers enabled.
fn amended(words: &str, controllers: &[String]) -> String {
    let mut amended = allowed(words, controllers);
    let missing = |name: &&String| !enables(amended.split_whitespace(), name);
    let missing: Vec<_> = controllers.iter().filter(missing).collect();
    if !missing.is_empty() && amended.ends_with(|last: char| !last.is_whitespace()) {
        amended.push(' ');
    }
    amended + &arguments(&missing)
}

/// Kernel arguments without the words that disable the controllers.
fn allowed(arguments: &str, controllers: &[String]) -> String {
    let mut allowed = String::with_capacity(arguments.len());
    let mut rest = arguments;
    // If a word is removed, the blanks before it replace those before the next word.
    let mut blanks: Option<&str> = None;
    while !rest.is_empty() {
        let (space, after) =
            rest.split_at(rest.find(|letter: char| !letter.is_whitespace()).unwrap_or(rest.len()));
        let (word, after) = after.split_at(after.find(char::is_whitespace).unwrap_or(after.len()));
        rest = after;
        if word.is_empty() {
            allowed += space;
            break;
        }
        match without(word, controllers) {
            Some(word) => {
                allowed += blanks.take().unwrap_or(space);
                allowed += &word;
            }
            None => blanks = blanks.or(Some(space)),
        }
    }
    allowed
}

/// Splits a line into its text and its line end.
fn split_line_end(line: &str) -> (&str, &str) {
    let body = line.trim_end_matches(['\r', '\n']);
    line.split_at(body.len())
}

/// Edits `armbianEnv.txt` and similar files. They hold assignments, and the last one for a name counts.
fn environment(text: &str, controllers: &[String]) -> String {
    const NAME: &str = "extraargs=";
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let Some(place) = lines.iter().rposition(|line| line.starts_with(NAME)) else {
        let end = if text.ends_with('\n') || text.is_empty() { "" } else { "\n" };
        return format!("{text}{end}{NAME}{}\n", arguments(controllers));
    };
    let (body, end) = split_line_end(lines[place]);
    let line = format!("{NAME}{}{end}", amended(&body[NAME.len()..], controllers));
    [&lines[..place], &[line.as_str()], &lines[place + 1..]].concat().concat()
}

/// Edits `cmdline.txt`. The firmware reads only its first line.
fn command_line(text: &str, controllers: &[String]) -> Result<String, &'static str> {
    let first = text.split_inclusive('\n').next().unwrap_or_default();
    let (body, end) = split_line_end(first);
    if body.trim().is_empty() {
        return Err("begins with an empty line, so the kernel gets no command line from it");
    }
    if body.contains("DO NOT EDIT") {
        return Err("says that another file replaces it, but that file does not exist: \
                    is /boot/firmware mounted?");
    }
    Ok(format!("{}{end}{}", amended(body, controllers), &text[first.len()..]))
}

/// Splits a line into its keyword, in lower case, and the rest, as extlinux does.
fn keyword(line: &str) -> (String, &str) {
    let line = split_line_end(line).0.trim_start();
    let (word, rest) = line.split_at(line.find(char::is_whitespace).unwrap_or(line.len()));
    (word.to_ascii_lowercase(), rest.trim())
}

/// Edits `extlinux.conf`: the arguments of the label that boots by default.
fn extlinux(text: &str, controllers: &[String]) -> Result<String, &'static str> {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let of = |word: &str| lines.iter().map(|line| keyword(line)).find(|(found, _)| found == word);
    let label = of("default").or_else(|| of("label")).map(|(_, name)| name).ok_or("has no label to boot")?;
    let is_label = |line: &&str| keyword(line) == ("label".to_owned(), label);
    let begin = lines.iter().position(is_label).ok_or("has no entry for its default label")? + 1;
    let own = lines[begin..].iter().take_while(|line| keyword(line).0 != "label");
    let place = own.clone().position(|line| keyword(line).0 == "append");
    let place = begin + place.ok_or("has no `append` line for its default label")?;
    let (body, end) = split_line_end(lines[place]);
    let begin = body.len() - keyword_rest(body).len();
    let line = format!("{}{}{end}", &body[..begin], amended(&body[begin..], controllers));
    Ok([&lines[..place], &[line.as_str()], &lines[place + 1..]].concat().concat())
}

/// The part of a line after its keyword and the blanks that follow.
fn keyword_rest(body: &str) -> &str {
    let line = body.trim_start();
    line[line.find(char::is_whitespace).unwrap_or(line.len())..].trim_start()
}

/// Removes the words that disable the controllers from a file of shell assignments. skep adds nothing to this file.
fn shell(text: &str, controllers: &[String]) -> String {
    text.split_inclusive('\n').map(|line| shell_line(line, controllers)).collect()
}

fn shell_line(line: &str, controllers: &[String]) -> String {
    let quote =
        line.find(['"', '\'']).filter(|_| line.contains(DISABLE) && !line.trim_start().starts_with('#'));
    let Some(begin) = quote.map(|quote| quote + 1) else { return line.to_owned() };
    let end = line.rfind(&line[begin - 1..begin]).filter(|end| *end >= begin).unwrap_or(line.len());
    format!("{}{}{}", &line[..begin], allowed(&line[begin..end], controllers), &line[end..])
}

/// The controllers that skep's own file enables already, and the new ones. A controller that works after a reboot must
/// stay enabled.
fn with_own(own: &str, controllers: &[String]) -> Vec<String> {
    let words = own.split_whitespace().filter_map(|word| word.split_once(ENABLE));
    let mut all: Vec<String> = words
        .map(|(_, name)| name.trim_matches(['"', '\'']).to_owned())
        .filter(|name| !name.is_empty())
        .collect();
    all.extend(controllers.iter().filter(|name| !all.contains(name)).cloned().collect::<Vec<_>>());
    all
}

/// The text of skep's own file.
fn dropin(loader: Loader, controllers: &[String]) -> String {
    let arguments = arguments(controllers);
    let line = match loader {
        Loader::UbootMenu => format!(
            "U_BOOT_PARAMETERS=\"${{U_BOOT_PARAMETERS:-$(cat /etc/kernel/cmdline 2>/dev/null || echo ro quiet)}} {arguments}\""
        ),
        _ => format!("GRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX {arguments}\""),
    };
    format!("# Written by skep: containers have limits only with these controllers of cgroups.\n{line}\n")
}
