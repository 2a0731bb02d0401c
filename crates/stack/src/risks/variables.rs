//! The variables that would not get the value that the user means. A missing `.env` must not make a password empty.

use skep_inventory::yaml::{Value, Yaml};
use skep_inventory::{Diagnostic, Location};

use super::WrittenService;
use crate::source::Unset;

/// The sections at the top of a file that any service may depend on.
const SHARED: [&str; 4] = ["volumes", "networks", "configs", "secrets"];

const FOR_SERVE: &str = "if git lacks your `.env`, name it in `serve.files`, and run `skep up`";

pub(super) fn unset(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let shared = SHARED.iter().filter_map(|key| written.project.root.get(key));
    let used = Vec::from_iter(shared.chain([written.yaml]));
    let is_used = |unset: &&Unset| {
        unset.used_at.as_ref().is_none_or(|place| used.iter().any(|node| has_place(node, place)))
    };
    let mut errors =
        Vec::from_iter(written.project.sources.unset.iter().filter(is_used).map(|it| it.error.clone()));
    if written.is_served {
        for help in errors.iter_mut().flat_map(|error| &mut error.help) {
            *help = format!("{help}; {FOR_SERVE}").into();
        }
    }
    errors
}

fn has_place(node: &Yaml, place: &Location) -> bool {
    match &node.value {
        Value::List(items) => items.iter().any(|item| has_place(item, place)),
        Value::Map(entries) => entries.iter().any(|entry| has_place(&entry.value, place)),
        _ => {
            node.place == *place
                || (node.place.file == place.file && node.place.span.contains(&place.span.start))
        }
    }
}

pub(super) fn blank_in_name(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let variables = written.yaml.get("environment").map_or(&[][..], Yaml::entries);
    let wrong = variables.iter().filter(|entry| entry.key.ends_with(char::is_whitespace));
    let error = |name: &str, place: &Yaml| {
        let message = format!("the blank before `=` would be a part of the name `{name}`");
        Diagnostic::error(place, message, format!("write `{name}=VALUE`, without blanks"))
    };
    wrong.map(|entry| error(entry.key.trim_end(), &entry.value)).collect()
}
