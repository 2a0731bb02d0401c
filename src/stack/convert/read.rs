//! Reads values of a section as a certain type. Adds a problem if a value has another type.

use crate::inventory::suggestion;
use crate::stack::scalar;
use crate::stack::source::Problem;
use crate::stack::tree::{Node, Value};
use crate::stack::units;

/// The problems found so far.
pub(super) type Problems = Vec<Problem>;

/// A mapping in which only certain keys are allowed.
#[derive(Clone, Copy)]
pub(super) struct Section<'n> {
    pub(super) node: &'n Node,
}

impl<'n> Section<'n> {
    /// The mapping at `node`. Adds a problem for each key that is not in `known` and does not begin with `x-`.
    pub(super) fn new(node: &'n Node, known: &[&str], problems: &mut Problems) -> Self {
        match &node.value {
            Value::Map(map) => {
                for entry in map.iter().filter(|entry| !entry.key.starts_with("x-")) {
                    if !known.contains(&entry.key.as_str()) {
                        problems.push(unknown(&entry.key, known, &entry.place));
                    }
                }
            }
            Value::Null => {}
            _ => {
                problems.push(wrong(node, "a mapping", "write `key: value`, indented, on lines of their own"))
            }
        }
        Self { node }
    }

    pub(super) fn get(&self, key: &str) -> Option<&'n Node> {
        self.node.get(key).filter(|node| !node.is_null())
    }

    pub(super) fn text(&self, key: &str, problems: &mut Problems) -> Option<String> {
        let node = self.get(key)?;
        let text = scalar::text(node);
        if text.is_none() {
            problems.push(wrong(node, "one piece of text", "write a single value, without brackets"));
        }
        warn_if_rewritten(node, problems);
        text
    }

    /// The value if it is one of `words`. Upper and lower case make no difference.
    pub(super) fn word(
        &self,
        key: &str,
        words: &[&'static str],
        problems: &mut Problems,
    ) -> Option<&'static str> {
        let text = self.text(key, problems)?;
        let found = words.iter().find(|word| word.eq_ignore_ascii_case(text.trim())).copied();
        if found.is_none() {
            let known: Vec<_> = words.iter().map(|word| format!("`{word}`")).collect();
            let help = match suggestion(&text, words) {
                Some(word) => format!("did you mean `{word}`?"),
                None => format!("known values: {}", known.join(", ")),
            };
            problems.push(Problem::error(
                &self.node.get(key)?.place,
                format!("unknown value `{text}`"),
                help,
            ));
        }
        found
    }

    pub(super) fn boolean(&self, key: &str, problems: &mut Problems) -> Option<bool> {
        self.read(key, scalar::boolean, "`true` or `false`", "", problems)
    }

    pub(super) fn integer(&self, key: &str, problems: &mut Problems) -> Option<i64> {
        self.read(key, scalar::integer, "a whole number", "", problems)
    }

    pub(super) fn number(&self, key: &str, problems: &mut Problems) -> Option<f64> {
        self.read(key, scalar::number, "a number", "", problems)
    }

    pub(super) fn duration(&self, key: &str, problems: &mut Problems) -> Option<i64> {
        let read = |node: &Node| units::duration(&scalar::text(node)?);
        self.read(key, read, "a duration", "write a number with its unit, such as `30s` or `1m30s`", problems)
    }

    pub(super) fn size(&self, key: &str, problems: &mut Problems) -> Option<i64> {
        let read = |node: &Node| units::size(&scalar::text(node)?);
        self.read(key, read, "a size", "write a number with its unit, such as `512M` or `2G`", problems)
    }

    pub(super) fn processors(&self, key: &str, problems: &mut Problems) -> Option<i64> {
        let read = |node: &Node| units::processors(&scalar::text(node)?);
        self.read(key, read, "a number of processors", "write `0.5` for half of one", problems)
    }

    /// The texts of a list. Empty if the key is missing.
    pub(super) fn list(&self, key: &str, problems: &mut Problems) -> Vec<String> {
        let Some(node) = self.get(key) else { return Vec::new() };
        let Some(items) = node.as_list() else {
            problems.push(wrong(node, "a list", "write it in square brackets: `[one, two]`"));
            return Vec::new();
        };
        let mut texts = Vec::new();
        for item in items {
            match scalar::text(item) {
                Some(text) => texts.push(text),
                None => problems.push(wrong(
                    item,
                    "one piece of text",
                    "put quotes around a value that holds a colon",
                )),
            }
        }
        texts
    }

    /// The items of a list of mappings.
    pub(super) fn items(&self, key: &str, problems: &mut Problems) -> &'n [Node] {
        let Some(node) = self.get(key) else { return &[] };
        node.as_list().unwrap_or_else(|| {
            problems.push(wrong(node, "a list", "begin each item with `- `, on a line of its own"));
            &[]
        })
    }

    /// The keys of a mapping with their texts. A key without a value has no text.
    pub(super) fn pairs(&self, key: &str, problems: &mut Problems) -> Vec<(String, Option<String>)> {
        let Some(node) = self.get(key) else { return Vec::new() };
        let Some(map) = node.as_map() else {
            problems.push(wrong(node, "a mapping", "write `NAME: value` on lines of their own"));
            return Vec::new();
        };
        let mut pairs = Vec::new();
        for entry in map.iter() {
            match (&entry.value.value, scalar::text(&entry.value)) {
                (Value::Null, _) => pairs.push((entry.key.clone(), None)),
                (_, Some(text)) => pairs.push((entry.key.clone(), Some(text))),
                _ => {
                    problems.push(wrong(&entry.value, "one piece of text", "write a single value, in quotes"))
                }
            }
            warn_if_rewritten(&entry.value, problems);
        }
        pairs
    }

    /// A mapping of texts as the engine takes it.
    pub(super) fn options(&self, key: &str, problems: &mut Problems) -> serde_json::Value {
        self.pairs(key, problems).into_iter().map(|(name, value)| (name, value.unwrap_or_default())).collect()
    }

    pub(super) fn file_mode(&self, problems: &mut Problems) -> Option<u32> {
        self.read("mode", scalar::file_mode, "a file mode", "write it as for chmod, such as `0440`", problems)
    }

    /// Warns about those of `keys` that are set.
    pub(super) fn ignore(&self, keys: &[&str], problems: &mut Problems) {
        for entry in self.node.entries().iter().filter(|entry| keys.contains(&entry.key.as_str())) {
            problems.push(Problem::warning(
                &entry.place,
                format!("`{}` has no effect here in a swarm", entry.key),
                "remove it",
            ));
        }
    }

    fn read<T>(
        &self,
        key: &str,
        read: impl Fn(&Node) -> Option<T>,
        what: &str,
        help: &str,
        problems: &mut Problems,
    ) -> Option<T> {
        let node = self.get(key)?;
        let value = read(node);
        if value.is_none() {
            problems.push(wrong(node, what, help));
        }
        value
    }
}

/// Warns if unquoted text is read as a number and changes by that. Docker also turns `1.10` into `1.1`.
fn warn_if_rewritten(node: &Node, problems: &mut Problems) {
    if let (true, Value::Plain(written), Some(text)) =
        (scalar::is_rewritten(node), &node.value, scalar::text(node))
    {
        let message = format!("without quotes, `{written}` is a number, which becomes `{text}`");
        problems.push(Problem::warning(
            &node.place,
            message,
            format!("write `\"{written}\"` if you mean the text"),
        ));
    }
}

pub(super) fn wrong(node: &Node, what: &str, help: &str) -> Problem {
    Problem::error(&node.place, format!("wrong type: expected {what}"), help)
}

fn unknown(key: &str, known: &[&str], place: &crate::stack::tree::Place) -> Problem {
    let help = match suggestion(key, known) {
        Some(known) => format!("did you mean `{known}`?"),
        None => "remove it, or begin it with `x-` if it is for another program".to_owned(),
    };
    Problem::error(place, format!("unknown key `{key}`"), help)
}
