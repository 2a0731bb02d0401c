//! Reads files with variables as Compose does: `.env`, those of `--env-file`, `env_file` and `label_file`.

use std::cell::Cell;
use std::collections::BTreeMap;

use skep_agent::mask::is_secret_name;
use skep_inventory::{Diagnostic, Location};

use super::variables::{Lookup, VariableProblem, expand};

/// Values by their names.
pub(super) type Variables = BTreeMap<String, String>;

/// How many bytes the variables of one file may insert. Each line can double the length of a value.
const MAX_INSERTED: usize = 64 << 20;

/// A file that is being read.
pub struct EnvFile<'a> {
    /// As it is written, before variables are filled in.
    pub text: &'a str,
    /// Its number among the sources.
    pub file: usize,
    /// Variables from elsewhere. Inside values, they win over those of the lines above.
    pub lookup: Lookup<'a>,
}

impl EnvFile<'_> {
    /// Adds the variables to `found`. Ends at the first line that cannot be read. Returns the warnings about variables that
    /// are not set, which `problems` gets too.
    pub fn read(&self, found: &mut Variables, problems: &mut Vec<Diagnostic>) -> Vec<Diagnostic> {
        let mut unset = Vec::new();
        let inserted = Cell::new(0);
        let mut rest = skip_comments(self.text);
        while !rest.is_empty() {
            let place = self.place(rest);
            let (name, value, after) = match assignment(rest) {
                Ok(read) => read,
                Err(message) => {
                    let help = "write `NAME=value`, with quotes around a value of several lines, and `#` before a comment";
                    problems.push(Diagnostic::error(&place, message, help));
                    break;
                }
            };
            if rest[..rest.len() - after.len()].lines().any(|line| line.trim_end().contains('\r')) {
                let message =
                    "a carriage return alone does not end a line, so what follows it is part of this value";
                problems.push(Diagnostic::warning(
                    &place,
                    message,
                    "save the file with the line ends of Linux or Windows",
                ));
            }
            let known = |name: &str| {
                (inserted.get() <= MAX_INSERTED).then_some(())?;
                let value = (self.lookup)(name).or_else(|| found.get(name).cloned())?;
                inserted.set(inserted.get() + value.len());
                Some(value)
            };
            let (value, faults) = value.map(|value| expand(&value, &known)).unzip();
            if inserted.get() > MAX_INSERTED {
                let message = "up to here, variables have inserted more than 64 MiB";
                problems.push(Diagnostic::error(&place, message, "put large values into configs"));
                break;
            }
            for fault in faults.into_iter().flatten() {
                let is_unset = matches!(fault, VariableProblem::Unset { .. });
                let problem = problem(fault, name, &place);
                unset.extend(is_unset.then(|| problem.clone()));
                problems.push(problem);
            }
            found.extend(value.or_else(|| (self.lookup)(name)).map(|value| (name.to_owned(), value)));
            rest = skip_comments(after);
        }
        unset
    }

    /// The same for `format: raw`, which has neither quotes nor variables.
    pub(super) fn read_raw(&self, found: &mut Variables) {
        let lines = self.text.lines().map(str::trim_start).filter(|line| !line.starts_with('#'));
        found.extend(lines.filter_map(|line| match line.split_once('=') {
            Some((name, value)) => Some((name.to_owned(), value.to_owned())),
            None => Some((line.to_owned(), (self.lookup)(line)?)),
        }));
    }

    /// The place of the name at the start of `rest`.
    fn place(&self, rest: &str) -> Location {
        let start = self.text.len() - rest.len();
        Location { file: self.file, span: start..start + name_end(rest) }
    }
}

/// The text with stars for its values, which messages must not show. Places stay the same.
pub(super) fn without_values(text: &str) -> String {
    let hide = |line: &str| {
        let (name, value) = line.split_at((name_end(line) + 1).min(line.len()));
        name.to_owned() + &"*".repeat(value.len())
    };
    text.split('\n').map(hide).collect::<Vec<_>>().join("\n")
}

fn problem(fault: VariableProblem, of: &str, place: &Location) -> Diagnostic {
    let help = "put the value in single quotes if its `$` is text";
    match fault {
        VariableProblem::Unset { name, .. } => {
            // In `PASSWORD=pa$word`, the name is a part of the secret.
            let name = if is_secret_name(of) { "a variable".to_owned() } else { format!("`{name}`") };
            Diagnostic::warning(
                place,
                format!("{name} in the value of `{of}` is not set, so it is empty"),
                format!("set that variable, or {help}"),
            )
        }
        VariableProblem::Invalid { .. } => Diagnostic::error(
            place,
            format!("a `${{` in the value of `{of}` does not begin a variable"),
            help,
        ),
        required @ VariableProblem::Required { .. } => required.at(place),
    }
}

fn skip_comments(text: &str) -> &str {
    let mut rest = text.trim_start();
    while rest.starts_with('#') {
        rest = rest.split_once('\n').map_or("", |(_, below)| below.trim_start());
    }
    rest
}

fn name_end(text: &str) -> usize {
    text.find(['=', ':', '\n']).unwrap_or(text.len())
}

fn is_blank(c: char) -> bool {
    " \t\r\u{b}\u{c}\u{85}\u{a0}".contains(c)
}

/// The first name, its value with the variables still in it, and the text after that.
fn assignment(text: &str) -> Result<(&str, Option<String>, &str), &'static str> {
    let text = text.strip_prefix("export").filter(|rest| rest.starts_with(is_blank)).unwrap_or(text);
    let (name, rest) = text.split_at(name_end(text));
    let name = name.trim();
    if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "_.-[]".contains(c)) {
        return Err("this line sets no variable");
    }
    let Some(rest) = rest.strip_prefix(['=', ':']) else { return Ok((name, None, rest)) };
    let rest = rest.trim_start_matches(is_blank);
    if let Some(quote @ ('"' | '\'')) = rest.chars().next() {
        let (value, rest) = quoted(&rest[1..], quote).ok_or("the quote of this value is not closed")?;
        return Ok((name, Some(value), rest));
    }
    let (line, rest) = rest.split_once('\n').unwrap_or((rest, ""));
    let value = line.split_once(" #").map_or(line, |(value, _)| value);
    Ok((name, Some(value.trim_end().to_owned()), rest))
}

/// The text up to the closing quote, and the text after it. A dollar sign that is text becomes `$$`.
fn quoted(mut rest: &str, quote: char) -> Option<(String, &str)> {
    let mut value = String::new();
    loop {
        let (plain, from) = rest.split_at(rest.find([quote, '\\'])?);
        value.push_str(plain);
        rest = &from[1..];
        if from.starts_with(quote) {
            return Some((if quote == '"' { value } else { value.replace('$', "$$") }, rest));
        }
        let next = rest.chars().next()?;
        let (meant, length) = match escaped(rest) {
            _ if next == quote => (quote.to_string(), 1),
            Some(known) if quote == '"' => known,
            _ => (format!("\\{next}"), next.len_utf8()),
        };
        value.push_str(&meant);
        rest = &rest[length..];
    }
}

/// What the text after a backslash stands for in double quotes, and its length.
fn escaped(text: &str) -> Option<(String, usize)> {
    let meant = match text.chars().next()? {
        'a' => "\u{7}",
        'b' => "\u{8}",
        'f' => "\u{c}",
        'n' => "\n",
        'r' => "\r",
        't' => "\t",
        'v' => "\u{b}",
        '\\' => "\\",
        '$' => "$$",
        '0' => return Some((char::from(u8::from_str_radix(text.get(..4)?, 8).ok()?).to_string(), 4)),
        _ => return None,
    };
    Some((meant.to_owned(), 1))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(text: &str) -> (Variables, Vec<Diagnostic>) {
        let (mut found, mut problems) = Default::default();
        EnvFile { text, file: 0, lookup: &|_| None }.read(&mut found, &mut problems);
        (found, problems)
    }

    #[test]
    fn a_value_cannot_grow_for_ever() {
        let (_, problems) = read(&format!("A=x\n{}", "A=$A$A\n".repeat(99)));
        assert!(problems[0].message.contains("64 MiB"), "{problems:?}");
    }

    proptest! {
        #[test]
        fn single_quotes_keep_a_value(value in "[a-z$#{}\"' \n=é]{0,30}") {
            let (found, problems) = read(&format!("A='{}'", value.replace('\'', "\\'")));
            prop_assert_eq!((&found["A"], problems), (&value, vec![]));
        }

        #[test]
        fn every_problem_has_a_place_in_the_shown_text(text in "[Aé0=:#$\\\\{}\"' \n]{0,40}") {
            let shown = without_values(&text);
            for problem in read(&text).1 {
                prop_assert!(shown.get(problem.span).is_some());
            }
        }
    }
}
