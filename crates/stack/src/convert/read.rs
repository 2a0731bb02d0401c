//! Reads values of a section as a certain type. Adds a problem if a value has another type.

use std::cell::RefCell;

use skep_inventory::yaml::{Pair, Value, Yaml};
use skep_inventory::{Diagnostic, Located, Location, did_you_mean};

use crate::{scalar, units};

/// The problems found so far.
pub(super) type Problems = RefCell<Vec<Diagnostic>>;

/// Stands for a section that is not in the file.
pub(super) static MISSING: Yaml =
    Yaml { value: Value::Null, place: Location { file: 0, span: 0..0 }, mark: None };

/// A mapping of the file, and where its problems go.
#[derive(Clone, Copy)]
pub(super) struct Section<'n> {
    pub(super) node: &'n Yaml,
    pub(super) problems: &'n Problems,
}

impl<'n> Section<'n> {
    pub(super) fn report(&self, problem: Diagnostic) {
        self.problems.borrow_mut().push(problem);
    }

    pub(super) fn error(&self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.report(Diagnostic::error(at, message, help));
    }

    /// Reports what Compose accepts, but a swarm does not.
    pub(super) fn refuse(&self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.report(Diagnostic::refused(at, message, help));
    }

    pub(super) fn warn(&self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.report(Diagnostic::warning(at, message, help));
    }

    /// Another mapping. Adds a problem for each key that is not in `known` and does not begin with `x-`.
    pub(super) fn open(&self, node: &'n Yaml, known: &[&str]) -> Self {
        if !matches!(node.value, Value::Map(_) | Value::Null) {
            self.wrong(node, "a mapping", "write `key: value`, indented, on lines of their own");
        }
        let is_unknown = |entry: &&Pair| !entry.key.starts_with("x-") && !known.contains(&entry.key.as_str());
        for entry in node.entries().iter().filter(is_unknown) {
            let help = did_you_mean(&entry.key, known);
            let help =
                help.as_deref().unwrap_or("remove it, or begin it with `x-` if it is for another program");
            self.error(entry, format!("unknown key `{}`", entry.key), help);
        }
        Self { node, ..*self }
    }

    /// The mapping of a key, as with [`Self::open`]. None if the key is missing.
    pub(super) fn section(&self, key: &str, known: &[&str]) -> Option<Self> {
        Some(self.open(self.get(key)?, known))
    }

    /// The mapping of a key, as with [`Self::open`]. Empty if the key is missing.
    pub(super) fn part(&self, key: &str, known: &[&str]) -> Self {
        self.open(self.get(key).unwrap_or(&MISSING), known)
    }

    /// The mappings in the list of a key, as with [`Self::open`].
    pub(super) fn sections(self, key: &str, known: &'static [&str]) -> impl Iterator<Item = Self> + use<'n> {
        self.items(key).iter().map(move |item| self.open(item, known))
    }

    pub(super) fn get(&self, key: &str) -> Option<&'n Yaml> {
        self.node.get(key).filter(|node| !node.is_null())
    }

    pub(super) fn text(&self, key: &str) -> Option<String> {
        self.warn_if_rewritten(self.get(key)?);
        self.read(key, scalar::text, "one piece of text", "write a single value, without brackets")
    }

    /// The value if it is one of `words`. Upper and lower case make no difference.
    pub(super) fn word(&self, key: &str, words: &[&'static str]) -> Option<&'static str> {
        let text = self.text(key)?;
        let found = words.iter().find(|word| word.eq_ignore_ascii_case(text.trim())).copied();
        if found.is_none() {
            let help = did_you_mean(&text, words)
                .unwrap_or_else(|| format!("known values: `{}`", words.join("`, `")));
            self.error(self.get(key)?, format!("unknown value `{text}`"), help);
        }
        found
    }

    pub(super) fn boolean(&self, key: &str) -> Option<bool> {
        self.read(key, scalar::boolean, "`true` or `false`", "")
    }

    pub(super) fn integer(&self, key: &str) -> Option<i64> {
        self.read(key, scalar::integer, "a whole number", "")
    }

    pub(super) fn number(&self, key: &str) -> Option<f64> {
        self.read(key, scalar::number, "a number", "")
    }

    pub(super) fn duration(&self, key: &str) -> Option<i64> {
        let read = |node: &Yaml| units::duration(&scalar::text(node)?);
        self.read(key, read, "a duration", "write a number with its unit, such as `30s` or `1m30s`")
    }

    pub(super) fn size(&self, key: &str) -> Option<i64> {
        let read = |node: &Yaml| units::size(&scalar::text(node)?);
        self.read(key, read, "a size", "write a number with its unit, such as `512M` or `2G`")
    }

    pub(super) fn processors(&self, key: &str) -> Option<i64> {
        let read = |node: &Yaml| units::processors(&scalar::text(node)?);
        self.read(key, read, "a number of CPUs", "write `0.5` for half of one")
    }

    pub(super) fn file_mode(&self) -> Option<u32> {
        self.read("mode", scalar::file_mode, "a file mode", "write it as for chmod, such as `0440`")
    }

    /// The texts of a list. Empty if the key is missing.
    pub(super) fn list(&self, key: &str) -> Vec<String> {
        let items = self.read(key, Yaml::as_list, "a list", "write it in square brackets: `[one, two]`");
        let help = "put quotes around a value that contains a colon";
        let text = |item| self.typed(item, scalar::text, "one piece of text", help);
        items.into_iter().flatten().filter_map(text).collect()
    }

    /// The items of a list of mappings.
    pub(super) fn items(&self, key: &str) -> &'n [Yaml] {
        self.read(key, Yaml::as_list, "a list", "begin each item with `- `, on a line of its own")
            .unwrap_or_default()
    }

    /// The entries of a mapping whose keys are the user's own names.
    pub(super) fn entries(&self, key: &str) -> &'n [Pair] {
        self.read(key, Yaml::as_map, "a mapping", "write each name on a line of its own, indented")
            .unwrap_or_default()
    }

    /// The keys of a mapping with their texts. A key without a value has no text.
    pub(super) fn pairs(&self, key: &str) -> Vec<(String, Option<String>)> {
        let entries = self.read(key, Yaml::as_map, "a mapping", "write `NAME: value` on lines of their own");
        let text = |node: &Yaml| if node.is_null() { Some(None) } else { scalar::text(node).map(Some) };
        let pair = |entry: &'n Pair| {
            self.warn_if_rewritten(&entry.value);
            let text =
                self.typed(&entry.value, text, "one piece of text", "write a single value, in quotes")?;
            Some((entry.key.clone(), text))
        };
        entries.into_iter().flatten().filter_map(pair).collect()
    }

    /// A mapping of texts as the engine takes it.
    pub(super) fn options(&self, key: &str) -> serde_json::Value {
        self.pairs(key).into_iter().map(|(name, value)| (name, value.unwrap_or_default())).collect()
    }

    /// Warns about those of `keys` that are set.
    pub(super) fn ignore(&self, keys: &[&str]) {
        for entry in self.node.entries().iter().filter(|entry| keys.contains(&entry.key.as_str())) {
            self.warn(entry, format!("`{}` has no effect here in a swarm", entry.key), "remove it");
        }
    }

    fn read<T>(&self, key: &str, read: impl Fn(&'n Yaml) -> Option<T>, what: &str, help: &str) -> Option<T> {
        self.typed(self.get(key)?, read, what, help)
    }

    fn typed<T>(
        &self,
        node: &'n Yaml,
        read: impl Fn(&'n Yaml) -> Option<T>,
        what: &str,
        help: &str,
    ) -> Option<T> {
        let value = read(node);
        if value.is_none() {
            self.wrong(node, what, help);
        }
        value
    }

    fn wrong(&self, node: &Yaml, what: &str, help: &str) {
        // YAML reads `{$NAME}` as a mapping.
        if let [only] = node.entries()
            && only.value.is_null()
            && let Some(name) = only.key.strip_prefix('$')
        {
            return self.error(
                node,
                "the `$` of a variable stands before its brace",
                format!("write `${{{name}}}`"),
            );
        }
        self.error(node, format!("wrong type: expected {what}"), help);
    }

    /// Warns if unquoted text is read as a number and changes by that. Docker also turns `1.10` into `1.1`.
    fn warn_if_rewritten(&self, node: &Yaml) {
        if let (true, Value::Plain(written), Some(text)) =
            (scalar::is_rewritten(node), &node.value, scalar::text(node))
        {
            let message = format!("without quotes, `{written}` is a number, which becomes `{text}`");
            self.warn(node, message, format!("write `\"{written}\"` if you mean the text"));
        }
    }
}
