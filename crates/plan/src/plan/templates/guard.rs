//! Checks that a rendered text says what the inventory says. The rest of a run relies on this, also with a user's
//! template.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_agent::resource::exports;

use super::Template;

/// Why a text would be wrong.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Flaw {
    /// The line of the text that is wrong, counted from 1. None if a line is missing.
    pub(super) line: Option<usize>,
    /// The cause.
    pub(super) cause: String,
}

/// The first difference between what a text says and what the inventory says.
pub(super) fn flaw(template: &Template, context: &Value, text: &str) -> Option<Flaw> {
    match template.name {
        "exports.j2" => exports_flaw(context, text),
        "nfs.mount.j2" => mount_flaw(context, text),
        "keepalived.conf.j2" => floating_flaw(context, text),
        _ => None,
    }
}

/// The text must export exactly what the shares say, because later the active exports are compared with the shares.
fn exports_flaw(context: &Value, text: &str) -> Option<Flaw> {
    let parsed = exports::parse(text);
    if let Some(flaw) = parsed.flaws.first() {
        return Some(Flaw { line: usize::try_from(flaw.line).ok(), cause: flaw.kind.to_string() });
    }
    let wanted: Vec<&str> = texts(&context["shares"], "entries").collect();
    let exported: Vec<(u64, String)> =
        parsed.entries.iter().map(|(line, entry)| (*line, entry.to_string())).collect();
    if let Some((line, entry)) = exported.iter().find(|(_, entry)| !wanted.contains(&entry.as_str())) {
        let cause = format!("no share of the inventory is exported as `{entry}`");
        return Some(Flaw { line: usize::try_from(*line).ok(), cause });
    }
    let missing = wanted.iter().find(|wanted| !exported.iter().any(|(_, entry)| entry == *wanted));
    if let Some(entry) = missing {
        return Some(Flaw { line: None, cause: format!("it does not say `{entry}`") });
    }
    let mut seen = BTreeSet::new();
    let (line, entry) = exported.iter().find(|(_, entry)| !seen.insert(entry))?;
    Some(Flaw { line: usize::try_from(*line).ok(), cause: format!("it says `{entry}` twice") })
}

/// skep finds a floating address by its label. With another prefix length, it could become the source of the swarm's packets.
fn floating_flaw(context: &Value, text: &str) -> Option<Flaw> {
    let lines: Vec<_> = text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect();
    let addresses =
        context["addresses"].as_array().into_iter().flatten().filter_map(|one| one["address"].as_str());
    let mut wanted =
        addresses.map(|address| format!("{address}/32 label {}", skep_agent::facts::floating::NAME));
    let missing = wanted.find(|wanted| !lines.iter().any(|line| line.starts_with(wanted)))?;
    Some(Flaw { line: None, cause: format!("it does not say `{missing}`") })
}

fn texts<'v>(list: &'v Value, key: &'static str) -> impl Iterator<Item = &'v str> {
    let items = list.as_array().into_iter().flatten();
    items.flat_map(move |item| item[key].as_array().into_iter().flatten()).filter_map(Value::as_str)
}

/// The unit must mount the share at its mount point: systemd names the unit after the mount point, and later the active
/// mount is compared with the inventory.
fn mount_flaw(context: &Value, text: &str) -> Option<Flaw> {
    let of = |name: &str| context[name].as_str().unwrap_or_default();
    let wanted = [("What", of("source")), ("Where", of("at"))];
    for (key, wanted) in wanted {
        let found = values(text, key);
        let cause = match found.as_slice() {
            [(_, value)] if *value == wanted => continue,
            [(_, value)] => format!("`{key}` is `{value}`, not `{wanted}`"),
            _ => format!("it does not say `{key}={wanted}` exactly once"),
        };
        return Some(Flaw { line: found.last().map(|(line, _)| *line), cause });
    }
    let version = of("options").rsplit(',').find(|option| option.starts_with("vers="))?;
    let options = values(text, "Options");
    let last = options.last().map(|(_, value)| *value).unwrap_or_default();
    (!last.split(',').any(|option| option == version)).then(|| Flaw {
        line: options.last().map(|(line, _)| *line),
        cause: format!("`Options` lacks `{version}`"),
    })
}

/// The lines `KEY=value` of a unit file's section `[Mount]`, with their numbers.
fn values<'t>(text: &'t str, key: &str) -> Vec<(usize, &'t str)> {
    let mut section = "";
    let mut found = Vec::new();
    for (place, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.starts_with('[') {
            section = line;
        } else if let Some((name, value)) = line.split_once('=')
            && section == "[Mount]"
            && name.trim_end() == key
        {
            found.push((place + 1, value.trim_start()));
        }
    }
    found
}
