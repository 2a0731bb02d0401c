//! Chooses the keys of networks, volumes, configs and secrets.

use std::collections::BTreeMap;

use crate::document::{Part, numbered};

/// A section at the top of the compose file.
pub(super) struct Section {
    /// How the names of the stack's own objects begin.
    start: String,
    /// Declarations by their keys.
    entries: BTreeMap<String, Part>,
}

impl Section {
    pub(super) fn of(stack: &str) -> Self {
        Self { start: format!("{stack}_"), entries: BTreeMap::new() }
    }

    /// Declares an object that the stack does not create. Returns its key.
    pub(super) fn external(&mut self, name: &str) -> String {
        self.external_as(name, name)
    }

    /// The same under a key that is made of `hint`.
    pub(super) fn external_as(&mut self, hint: &str, name: &str) -> String {
        self.declare(hint, |key| external(key, name))
    }

    /// Declares an object that the stack creates. `settings` gets its key, which is also returned.
    pub(super) fn own(&mut self, name: &str, settings: impl Fn(&str) -> Vec<(&'static str, Part)>) -> String {
        let rest = name.strip_prefix(&self.start).map(str::to_owned);
        self.declare(name, |key| {
            let name = if rest.as_deref() == Some(key) { Part::Absent } else { Part::text(name) };
            Part::map([("name", name)].into_iter().chain(settings(key))).or_null()
        })
    }

    /// A key is also the name of a file, so it has no slash and no dot in front, and is unique in any letter case.
    fn declare(&mut self, name: &str, declaration: impl Fn(&str) -> Part) -> String {
        let safe = |c: char| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '_' };
        let rest: String = name.strip_prefix(&self.start).unwrap_or(name).chars().map(safe).collect();
        let is_fit = rest.starts_with(|c: char| c.is_ascii_alphanumeric()) && !rest.starts_with("x-");
        let first = if is_fit { rest } else { format!("_{rest}") };
        let is_free = |key: &String| {
            let taken = self.entries.iter().find(|(other, _)| other.eq_ignore_ascii_case(key));
            taken.is_none_or(|(other, declared)| other == key && *declared == declaration(key))
        };
        let key = numbered(&first, '-').find(is_free).unwrap_or_default();
        self.entries.insert(key.clone(), declaration(&key));
        key
    }

    /// The section without this key, if it has no settings.
    pub(super) fn without_empty(mut self, key: &str) -> Self {
        self.entries.retain(|other, declared| other != key || *declared != Part::Null);
        self
    }

    pub(super) fn written(self) -> Part {
        Part::map(self.entries)
    }
}

/// The declaration of an object that the stack does not create.
pub(super) fn external(key: &str, name: &str) -> Part {
    let name = if key == name { Part::Absent } else { Part::text(name) };
    Part::map([("external", Part::plain(true)), ("name", name)])
}
