//! Reads Ansible's INI inventories: sections of hosts, children and variables.
//!
//! Ansible splits the line of a host like a shell. If a value in a `:vars` section is a Python literal, Ansible reads
//! it as one. This module does the same for text and numbers.

use std::rc::Rc;

use super::groups::{Groups, UNGROUPED, Var};
use super::ranges::expand;
use super::word::{Word, shown};
use super::words::split;
use crate::Diagnostic;
use crate::yaml::Yaml;

/// What the lines below a header contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum IniSection {
    Hosts,
    Children,
    Vars,
}

/// Reads the groups of a file.
pub(super) fn read(text: &str) -> Result<Groups, Diagnostic> {
    let mut reader = IniReader::new()?;
    let mut offset = 0;
    for line in text.split_inclusive(['\n', '\r']) {
        let trimmed = line.trim();
        let start = offset + (line.len() - line.trim_start().len());
        if !trimmed.is_empty() && !trimmed.starts_with(['#', ';']) {
            reader.line(&Word::new(trimmed.to_owned(), start..start + trimmed.len()))?;
        }
        offset += line.len();
    }
    Ok(reader.groups)
}

struct IniReader {
    groups: Groups,
    group: usize,
    scope: Rc<str>,
    section: IniSection,
}

impl IniReader {
    fn new() -> Result<Self, Diagnostic> {
        let mut groups = Groups::default();
        let group = groups.group(&Word::new(UNGROUPED.into(), 0..0))?;
        Ok(Self { groups, group, scope: UNGROUPED.into(), section: IniSection::Hosts })
    }

    fn line(&mut self, line: &Word) -> Result<(), Diagnostic> {
        if let Some((name, section)) = header(line)? {
            self.group = self.groups.group(&name)?;
            self.scope = name.value.as_str().into();
            self.section = section;
            return Ok(());
        }
        match self.section {
            IniSection::Hosts => self.host(line),
            IniSection::Children => self.child(line),
            IniSection::Vars => self.var(line),
        }
    }

    fn child(&mut self, line: &Word) -> Result<(), Diagnostic> {
        let name = without_comment(line);
        if name.value.contains(char::is_whitespace) {
            let message = "below `:children`, each line has one group";
            return Err(Diagnostic::error(&name.span, message, "write variables below `[GROUP:vars]`"));
        }
        let child = self.groups.group(&name)?;
        self.groups.child(self.group, child);
        Ok(())
    }

    fn var(&mut self, line: &Word) -> Result<(), Diagnostic> {
        let Some((name, value)) = line.value.split_once('=') else {
            let message = format!("`{}` has no value", shown(&line.value));
            return Err(Diagnostic::error(&line.span, message, "below `:vars`, write `name=value`"));
        };
        let start = line.span.end - value.trim_start().len();
        let name = name.trim_end();
        let name = Word::new(name.to_owned(), line.span.start..line.span.start + name.len());
        let (value, length) = literal(value.trim());
        let value = Rc::new(Yaml::text(value, &(start..start + length)));
        self.groups.group_var(self.group, Var { name, value, scope: Rc::clone(&self.scope) });
        Ok(())
    }

    fn host(&mut self, line: &Word) -> Result<(), Diagnostic> {
        let mut words = split(&line.value, line.span.start)?.into_iter();
        let Some(pattern) = words.next() else { return Ok(()) };
        let mut vars = Vec::new();
        for word in words {
            let Some((name, value)) = word.assignment() else {
                let message = format!("`{}` is not of the form `name=value`", shown(&word.value));
                return Err(Diagnostic::error(
                    &word.span,
                    message,
                    "after a host come its variables; put a value with blanks in quotes",
                ));
            };
            vars.push((name, Rc::new(Yaml::text(literal(&value).0, &value))));
        }
        add_hosts(&mut self.groups, self.group, &Word::new(pattern.value, pattern.span), &vars)
    }
}

/// Adds the hosts of a pattern to a group, each with these variables and with the pattern's port: `n[1:3].lan:2222`,
/// `[fd00::1]:22`.
pub(super) fn add_hosts(
    groups: &mut Groups,
    group: usize,
    pattern: &Word,
    vars: &[(Word, Rc<Yaml>)],
) -> Result<(), Diagnostic> {
    let (name, port) = split_port(pattern);
    let port = port.map(|port| (pattern.with("ansible_port"), Rc::new(Yaml::text(port, pattern))));
    let names = match bracketed_address(name) {
        Some(address) => vec![address.to_owned()],
        None => expand(name).map_err(|message| Diagnostic::error(pattern, message, ""))?,
    };
    for name in names {
        let scope: Rc<str> = name.as_str().into();
        let host = groups.host(&pattern.with(name), group)?;
        // A variable with the port wins over the port in the name.
        for (name, value) in port.iter().chain(vars).cloned() {
            groups.host_var(host, Var { name, value, scope: Rc::clone(&scope) });
        }
    }
    Ok(())
}

fn bracketed_address(name: &str) -> Option<&str> {
    let inside = name.strip_circumfix('[', ']')?;
    inside.parse::<std::net::Ipv6Addr>().is_ok().then_some(inside)
}

/// Splits off the port. A colon in brackets belongs to a range or an address. Several colons without brackets belong to
/// an IPv6 address.
fn split_port(pattern: &str) -> (&str, Option<&str>) {
    match pattern.rsplit_once(':') {
        Some((name, port))
            if !port.is_empty()
                && port.bytes().all(|byte| byte.is_ascii_digit())
                && !name.is_empty()
                && (name.ends_with(']') || colons_are_in_brackets(name)) =>
        {
            (name, Some(port))
        }
        _ => (pattern, None),
    }
}

/// Whether all colons in the name are inside brackets.
fn colons_are_in_brackets(name: &str) -> bool {
    let mut depth = 0i32;
    name.chars().all(|char| {
        depth += i32::from(char == '[') - i32::from(char == ']');
        char != ':' || depth > 0
    }) && depth == 0
}

/// Reads `[group]`, `[group:children]` or `[group:vars]`. A comment may follow. None if the line is not a header.
fn header(line: &Word) -> Result<Option<(Word, IniSection)>, Diagnostic> {
    let bare = without_comment(line);
    let Some(inside) = bare.value.strip_circumfix('[', ']') else {
        return Ok(None);
    };
    // `[fd00::1]` or `[a:c]` could be a host, but Ansible also reads it as a wrong header.
    let (name, tag) = inside.split_once(':').unwrap_or((inside, ""));
    let section = match tag {
        "" if !inside.ends_with(':') => IniSection::Hosts,
        "children" => IniSection::Children,
        "vars" => IniSection::Vars,
        _ => {
            let message = format!("`[{}]` is not the header of a section", shown(inside));
            return Err(Diagnostic::error(
                &bare.span,
                message,
                "write `[GROUP]`, `[GROUP:children]` or `[GROUP:vars]`; a host needs more than brackets",
            ));
        }
    };
    if name.is_empty() || name.contains(|c: char| c.is_whitespace() || c == ']' || c == '[') {
        let message = format!("`{}` is not the name of a group", shown(name));
        return Err(Diagnostic::error(&bare.span, message, "write one word: `[managers]`"));
    }
    let start = line.span.start + 1;
    Ok(Some((Word::new(name.to_owned(), start..start + name.len()), section)))
}

fn without_comment(line: &Word) -> Word {
    let text = line.value.split('#').next().unwrap_or_default().trim_end();
    Word::new(text.to_owned(), line.span.start..line.span.start + text.len())
}

/// Reads a value as Python does, after the quotes of a host's line are removed. Returns the value and its length in
/// bytes. A quoted text or a number may have a comment after it. Anything else is used as it is.
fn literal(value: &str) -> (String, usize) {
    let quoted = value.chars().next().filter(|quote| ['"', '\''].contains(quote));
    if let Some((text, length)) = quoted.and_then(|quote| quoted_literal(value, quote)) {
        return (text, length);
    }
    let head = value.split('#').next().unwrap_or_default().trim_end();
    if head.parse::<i64>().is_ok() || ["True", "False"].contains(&head) {
        return (head.to_owned(), head.len());
    }
    (value.to_owned(), value.len())
}

/// A Python string, if the whole value is one.
fn quoted_literal(value: &str, quote: char) -> Option<(String, usize)> {
    let mut text = String::new();
    let mut chars = value.char_indices().skip(1);
    while let Some((at, char)) = chars.next() {
        if char == '\\' {
            match chars.next()?.1 {
                'n' => text.push('\n'),
                't' => text.push('\t'),
                other => text.push(other),
            }
        } else if char == quote {
            let rest = value[at + 1..].trim_start();
            return (rest.is_empty() || rest.starts_with('#')).then_some((text, at + 1));
        } else {
            text.push(char);
        }
    }
    None
}
