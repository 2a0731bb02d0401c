//! Replaces variables in values: `$NAME` and `${NAME}`, with defaults (`:-`, `-`), alternatives (`:+`, `+`) and errors
//! for missing values (`:?`, `?`). These may contain variables, too. `$$` is a dollar sign.

use skep_agent::mask::is_secret_name;
use skep_inventory::yaml::{Value, Yaml};
use skep_inventory::{Diagnostic, Location};

use crate::source::Unset;

/// How deep variables may be nested in the defaults of others.
const MAX_DEPTH: usize = 16;

/// How many problems of one value are reported.
const MAX_PROBLEMS: usize = 1000;

/// Returns the value of a variable, or None if it is not set.
pub(super) type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Replaces the variables in all values of a file, except below top-level `x-` keys, which have no effect themselves.
/// Adds problems to `problems`. A variable that is not set is a warning there. Returns the error for each, in case a
/// service uses it.
pub(super) fn substitute(
    node: &mut Yaml,
    source: &str,
    lookup: Lookup<'_>,
    problems: &mut Vec<Diagnostic>,
) -> Vec<Unset> {
    let mut substitution = Substitution { source, lookup, problems, unset: Vec::new() };
    match &mut node.value {
        Value::Map(entries) => {
            let used = entries.iter_mut().filter(|entry| !entry.key.starts_with("x-"));
            used.for_each(|entry| substitution.node(&entry.key, &mut entry.value));
        }
        _ => substitution.node("", node),
    }
    substitution.unset
}

struct Substitution<'a> {
    source: &'a str,
    lookup: Lookup<'a>,
    problems: &'a mut Vec<Diagnostic>,
    unset: Vec<Unset>,
}

impl Substitution<'_> {
    fn node(&mut self, key: &str, node: &mut Yaml) {
        match &mut node.value {
            Value::Plain(text) | Value::Text(text) if text.contains('$') => {
                let replaced = self.text(key, text, &node.place);
                // `${REPLICAS}` can still be a number: `scalar` reads numbers from text, too.
                node.value = Value::Text(replaced);
            }
            Value::List(items) => items.iter_mut().for_each(|item| self.node("", item)),
            Value::Map(entries) => {
                entries.iter_mut().for_each(|entry| self.node(&entry.key, &mut entry.value))
            }
            _ => {}
        }
    }

    fn text(&mut self, key: &str, text: &str, place: &Location) -> String {
        let (replaced, faults) = expand(text, self.lookup);
        for fault in faults.into_iter().take(MAX_PROBLEMS) {
            let place = self.find(fault.written(), place);
            let is_unset = matches!(fault, VariableProblem::Unset { .. });
            let problem = if is_unset && is_part_of_secret(fault.written(), key, text) {
                let message =
                    "a `$` in this secret begins a variable that is not set, so a part of it is lost";
                Diagnostic::warning(&place, message, "write `$$` for a dollar sign")
            } else {
                fault.at(&place)
            };
            if is_unset {
                self.unset.push(Unset::new(Some(&place), &problem));
            }
            self.problems.push(problem);
        }
        replaced
    }

    /// The place of a part of a value. If the file spells the part differently, the place of the whole value.
    fn find(&self, part: &str, place: &Location) -> Location {
        let value = self.source.get(place.span.clone()).unwrap_or_default();
        match value.find(part) {
            Some(at) => {
                let start = place.span.start + at;
                Location { file: place.file, span: start..start + part.len() }
            }
            None => place.clone(),
        }
    }
}

/// Whether a variable is probably the end of a password, as in `PASSWORD: pa$word`. An item of a list has its key in its `text`.
fn is_part_of_secret(written: &str, key: &str, text: &str) -> bool {
    let (key, value) = if key.is_empty() { text.split_once('=').unwrap_or_default() } else { (key, text) };
    is_secret_name(key) && !written.starts_with("${") && !value.starts_with(written)
}

/// A problem with a variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum VariableProblem {
    /// The variable is not set and has no default.
    Unset {
        /// The name of the variable.
        name: String,
        /// The variable as written in the file.
        written: String,
    },
    /// The variable is not set, but the file requires it.
    Required {
        /// The name of the variable.
        name: String,
        /// The file's own error message.
        message: String,
        /// The variable as written in the file.
        written: String,
    },
    /// A `${` that does not begin a variable.
    Invalid {
        /// The variable as written in the file.
        written: String,
    },
}

impl VariableProblem {
    pub(super) fn at(self, place: &Location) -> Diagnostic {
        match self {
            Self::Unset { name, .. } => Diagnostic::warning(
                place,
                format!("the variable `{name}` is not set, so it is empty here"),
                format!("set it in `.env` or in the environment; if it may be empty, write `${{{name}:-}}`"),
            ),
            Self::Required { name, message, .. } => {
                let why = if message.is_empty() { String::new() } else { format!(": {message}") };
                let help = "set it in the environment, in `.env` or in a file for `--env-file`";
                Diagnostic::error(place, format!("the variable `{name}` must be set{why}"), help)
            }
            Self::Invalid { written } => Diagnostic::error(
                place,
                format!("`{written}` is not a variable"),
                "write `$$` for a dollar sign, and `${NAME}` for a variable",
            ),
        }
    }

    fn written(&self) -> &str {
        let (Self::Unset { written, .. } | Self::Required { written, .. } | Self::Invalid { written }) = self;
        written
    }
}

/// Replaces the variables in a text. Also returns the problems with them.
pub(super) fn expand(text: &str, lookup: Lookup<'_>) -> (String, Vec<VariableProblem>) {
    let mut expansion = Expansion { lookup, faults: Vec::new() };
    let expanded = expansion.text(text, 0);
    (expanded, expansion.faults)
}

struct Expansion<'a> {
    lookup: Lookup<'a>,
    faults: Vec<VariableProblem>,
}

impl Expansion<'_> {
    fn text(&mut self, text: &str, depth: usize) -> String {
        let mut expanded = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.find('$') {
            expanded.push_str(&rest[..at]);
            let from = &rest[at..];
            let after = &from[1..];
            let name = name_length(after);
            rest = if name > 0 {
                expanded.push_str(&self.value(&after[..name], &from[..=name]));
                &after[name..]
            } else if !after.starts_with('{') {
                expanded.push('$');
                after.trim_prefix('$')
            } else if let Some(end) = closing_brace(after).filter(|_| depth < MAX_DEPTH) {
                expanded.push_str(&self.braced(&after[1..end], &from[..=end + 1], depth));
                &after[end + 1..]
            } else {
                let end = after.find(char::is_whitespace).unwrap_or(after.len()).min(20);
                let end = after.floor_char_boundary(end);
                self.faults.push(VariableProblem::Invalid { written: from[..=end].to_owned() });
                ""
            };
        }
        expanded + rest
    }

    /// The value of an expression in braces.
    fn braced(&mut self, inside: &str, written: &str, depth: usize) -> String {
        let (name, operation) = inside.split_at(name_length(inside));
        let odd = || VariableProblem::Invalid { written: written.to_owned() };
        if name.is_empty() {
            return self.fault(odd());
        }
        let also_empty = operation.starts_with(':');
        let operation = operation.trim_prefix(':');
        let value = (self.lookup)(name).filter(|value| !(also_empty && value.is_empty()));
        let Some(sign) = operation.chars().next() else {
            if also_empty {
                self.faults.push(odd());
            }
            return self.value(name, written);
        };
        let argument = &operation[sign.len_utf8()..];
        match (sign, value) {
            ('-' | '?', Some(value)) => value,
            ('-', None) | ('+', Some(_)) => self.text(argument, depth + 1),
            ('+', None) => String::new(),
            ('?', None) => {
                let message = self.text(argument, depth + 1);
                self.fault(VariableProblem::Required { name: name.into(), message, written: written.into() })
            }
            _ => self.fault(odd()),
        }
    }

    fn value(&mut self, name: &str, written: &str) -> String {
        let unset = || VariableProblem::Unset { name: name.to_owned(), written: written.to_owned() };
        (self.lookup)(name).unwrap_or_else(|| self.fault(unset()))
    }

    /// Notes a problem. Its variable becomes an empty text.
    fn fault(&mut self, problem: VariableProblem) -> String {
        self.faults.push(problem);
        String::new()
    }
}

fn name_length(text: &str) -> usize {
    if text.starts_with(|c: char| c.is_ascii_digit()) {
        return 0;
    }
    text.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_')).unwrap_or(text.len())
}

/// The place of the brace that closes the first one. If the line has too few, that of its last one.
fn closing_brace(text: &str) -> Option<usize> {
    let (mut open, mut last) = (0_usize, None);
    for (at, c) in text.char_indices() {
        match c {
            '{' => open += 1,
            '}' if open == 1 => return Some(at),
            '}' => (open, last) = (open - 1, Some(at)),
            '\n' if last.is_some() => break,
            _ => {}
        }
    }
    last
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn lookup(name: &str) -> Option<String> {
        match name {
            "A" | "TAG" => Some("one".to_owned()),
            "EMPTY" => Some(String::new()),
            "_x1" => Some("two".to_owned()),
            _ => None,
        }
    }

    #[test]
    fn all_forms_are_known() {
        for (text, value) in [
            ("plain", "plain"),
            ("$A", "one"),
            ("${A}", "one"),
            ("$TAG-arm64", "one-arm64"),
            ("x$_x1/y", "xtwo/y"),
            ("$$A and $$", "$A and $"),
            ("${A:-no}${B:-b}${EMPTY:-e}", "onebe"),
            ("${A-no}${B-b}${EMPTY-e}", "oneb"),
            ("${A:+yes}${B:+no}${EMPTY:+no}", "yes"),
            ("${A+yes}${B+no}${EMPTY+yes}", "yesyes"),
            ("${B:-${C:-deep}}", "deep"),
            ("${B:-$A}", "one"),
            ("${B:-a b: {}}", "a b: {}"),
            ("${A:?must}${A?}", "oneone"),
            ("${B:-}", ""),
            ("${A:-{}} ${B:-{}}", "one {}"),
            ("$(date) $1 100$", "$(date) $1 100$"),
        ] {
            assert_eq!(expand(text, &lookup), (value.to_owned(), vec![]), "{text}");
        }
    }

    #[test]
    fn what_is_unset_or_odd_is_named() {
        let faults = |text: &str| expand(text, &lookup).1;
        let unset = |name: &str, written: &str| {
            vec![VariableProblem::Unset { name: name.into(), written: written.into() }]
        };
        assert_eq!(faults("a $B c"), unset("B", "$B"));
        assert_eq!(faults("a ${B} c"), unset("B", "${B}"));
        assert!(matches!(
            &faults("${B:?say it}")[..],
            [VariableProblem::Required { message, .. }] if message == "say it"
        ));
        assert!(matches!(&faults("${EMPTY:?}")[..], [VariableProblem::Required { .. }]));
        for odd in ["${", "${1}", "${A!x}", "${A:}"] {
            assert!(
                matches!(&faults(odd)[..], [VariableProblem::Invalid { .. }]),
                "{odd}: {:?}",
                faults(odd)
            );
        }
    }

    #[test]
    fn problems_point_at_the_variable() {
        let text = "services:\n  web:\n    image: \"nginx:$MISSING\"\nx-old: $(date)\n";
        let mut node = skep_inventory::yaml::documents(text, skep_inventory::yaml::Dialect::Compose(0))
            .expect("YAML")
            .remove(0);
        let mut problems = Vec::new();
        substitute(&mut node, text, &lookup, &mut problems);
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert_eq!(&text[problems[0].span.clone()], "$MISSING");
    }

    proptest! {
        #[test]
        fn escaped_text_stays(text in "[a-z${}:?+ -]{0,30}") {
            let (expanded, faults) = expand(&text.replace('$', "$$"), &lookup);
            prop_assert_eq!(expanded, text);
            prop_assert!(faults.is_empty());
        }

        #[test]
        fn any_text_is_read_quickly(text in "([$][{]?|[A-C]|:-|[}]|[?+]| |é){0,60}") {
            let _ = expand(&text, &lookup);
        }
    }
}
