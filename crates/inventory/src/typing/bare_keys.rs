//! Finds keys without a value that look as if they switched something on.

use crate::Diagnostic;
use crate::yaml::{Dialect, Pair, Yaml, documents};

/// The keys, each with the shortest value that switches it on.
const SWITCHES: [(&str, &str); 2] = [("page", "true"), ("first_login", "{}")];

pub(crate) fn bare_keys(text: &str) -> Vec<Diagnostic> {
    let may_have_one = SWITCHES.iter().any(|(key, _)| text.contains(key));
    let root =
        may_have_one.then(|| documents(text, Dialect::Edited).ok()?.pop()).flatten().unwrap_or_default();
    let nodes = root
        .get("nodes")
        .into_iter()
        .flat_map(|nodes| nodes.items().iter().chain(nodes.entries().iter().map(|node| &node.value)));
    let sections = nodes.chain(root.get("defaults")).chain(root.get("serve"));
    let warning = |pair: &Pair| {
        let (key, value) = SWITCHES.iter().find(|(key, _)| *key == pair.key && pair.value.is_null())?;
        // An alias has no value here, and `null` is meant.
        let rest = text.get(pair.place.span.end..)?.trim_start_matches([':', ' ', '"', '\'']);
        let message = format!("`{key}` has no value, so it has no effect");
        rest.chars()
            .next()
            .is_none_or(|next| "\r\n#,}".contains(next))
            .then(|| Diagnostic::warning(pair, message, format!("write `{key}: {value}`, or remove the key")))
    };
    sections.flat_map(Yaml::entries).filter_map(warning).collect()
}
