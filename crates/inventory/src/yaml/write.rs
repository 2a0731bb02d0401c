//! Writes [`Yaml`]: keys in order and with comments for people, or as JSON for programs.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Pair, Value, Yaml, scalar};
use crate::Entries;

/// Maximum length of a line with a whole list or mapping.
const WIDTH: usize = 110;

/// A comment at a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Comment {
    /// On the lines above the key.
    Above(String),
    /// On the line of the key.
    Beside(&'static str),
    /// The key itself is a comment, with this text in the place of its value.
    Instead(String),
}

impl Yaml {
    /// A value as it is serialized, with its keys in that order.
    pub fn of(value: &impl Serialize) -> Self {
        Self::of_json(&serde_json::to_string(value).unwrap_or_default())
    }

    pub(crate) fn of_json(json: &str) -> Self {
        serde_json::from_str(json).unwrap_or_default()
    }

    /// A mapping that is in no file.
    pub(crate) fn mapping<K: Into<String>>(pairs: impl IntoIterator<Item = (K, Yaml)>) -> Self {
        Self::of_pairs(pairs, &(0..0))
    }

    /// Removes the keys whose value is null or empty. Those in `notes` become comments with that text.
    pub(crate) fn without_unset(mut self, notes: &[(&str, &str)]) -> Self {
        let Value::Map(pairs) = &mut self.value else { return self };
        pairs.retain_mut(|pair| {
            // Without `on`, all nodes are meant.
            if !pair.value.is_empty() || pair.key == "on" {
                return true;
            }
            let note = notes.iter().find(|(key, _)| *key == pair.key);
            pair.comment = note.map(|(_, text)| Comment::Instead((*text).to_owned()));
            note.is_some()
        });
        self
    }

    /// Sets the comment of a key, if this mapping has the key.
    pub(crate) fn comment(&mut self, key: &str, comment: Comment) {
        if let Some(pair) = self.entries_mut().iter_mut().find(|pair| pair.key == key) {
            pair.comment = Some(comment);
        }
    }

    /// The value as text. Ends with a newline.
    pub fn yaml(&self) -> String {
        let sections: Vec<_> = self.entries().iter().map(|section| section.block(0)).collect();
        if sections.is_empty() { self.flow() + "\n" } else { sections.join("\n") }
    }

    /// The value on one line.
    pub(crate) fn flow(&self) -> String {
        let pair = |pair: &Pair| format!("{}: {}", scalar(&pair.key), pair.value.flow());
        match &self.value {
            Value::Null => "null".to_owned(),
            Value::Text(text) => scalar(text),
            Value::Plain(text) => text.clone(),
            Value::List(items) => {
                format!("[{}]", items.iter().map(Self::flow).collect::<Vec<_>>().join(", "))
            }
            Value::Map(pairs) => format!("{{{}}}", set(pairs).map(pair).collect::<Vec<_>>().join(", ")),
        }
    }

    fn has_comments(&self) -> bool {
        self.entries().iter().any(|pair| pair.comment.is_some() || pair.value.has_comments())
    }
}

impl Pair {
    /// The lines of the key and its value.
    fn block(&self, indent: usize) -> String {
        let margin = " ".repeat(indent);
        let remark = |line: &str| format!("{margin}# {line}").trim_end().to_owned() + "\n";
        let (above, beside) = match &self.comment {
            Some(Comment::Instead(text)) => return remark(&format!("{}: {text}", self.key)),
            Some(Comment::Above(text)) => (text.lines().map(remark).collect(), String::new()),
            Some(Comment::Beside(text)) => (String::new(), format!("  # {text}")),
            None => Default::default(),
        };
        let (head, flow) = (format!("{margin}{}:", scalar(&self.key)), self.value.flow());
        let fits = !self.value.has_comments() && head.chars().count() + flow.chars().count() < WIDTH;
        let (value, below) = match &self.value.value {
            // The keys of a top-level section always get lines of their own.
            Value::Map(pairs) if !pairs.is_empty() && (indent == 0 || !fits) => {
                // With only comments below it, the key would have no value.
                let nothing = if set(pairs).next().is_none() { " {}" } else { "" };
                (nothing.to_owned(), pairs.iter().map(|pair| pair.block(indent + 2)).collect())
            }
            Value::List(items) if !items.is_empty() && !fits => {
                (String::new(), items.iter().map(|item| format!("{margin}  - {}\n", item.flow())).collect())
            }
            _ => (format!(" {flow}"), String::new()),
        };
        format!("{above}{head}{value}{beside}\n{below}")
    }
}

/// The pairs that are more than a comment.
fn set(pairs: &[Pair]) -> impl Iterator<Item = &Pair> {
    pairs.iter().filter(|pair| !matches!(pair.comment, Some(Comment::Instead(_))))
}

pub(super) fn pairs<S: Serializer>(pairs: &[Pair], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(set(pairs).map(|pair| (&pair.key, &pair.value)))
}

pub(super) fn pairs_in_order<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Pair>, D::Error> {
    let Entries(pairs) = Entries::<Yaml, String>::deserialize(deserializer)?;
    Ok(pairs.into_iter().map(|(key, value)| Pair::new(key, value)).collect())
}

pub(super) fn plain<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    text.parse::<serde_json::Value>().unwrap_or_else(|_| text.into()).serialize(serializer)
}

pub(super) fn as_plain<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Ok(serde_json::Value::deserialize(deserializer)?.to_string())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn sections_stand_apart_and_short_things_on_one_line() {
        let (a, b) = ("a".repeat(60), "b".repeat(60));
        let nodes = format!(r#"{{"n1":{{"port":22}},"no":{{"user":"1","key":null,"keys":["{a}","{b}"]}}}}"#);
        let mut document = Yaml::of_json(&format!(r#"{{"name":"home","nodes":{nodes},"shares":{{}}}}"#));
        document.comment("name", Comment::Above("One\n\ntwo.".to_owned()));
        let node = document.get_mut("nodes").and_then(|nodes| nodes.get_mut("no")).expect("a node");
        node.comment("user", Comment::Beside("default"));
        node.comment("key", Comment::Instead("none".to_owned()));
        let wanted = format!(
            "# One\n#\n# two.\nname: home\n\nnodes:\n  n1: {{port: 22}}\n  \"no\":\n    user: \"1\"  # default\n    # key: none\n    keys:\n      - {}\n      - {}\n\nshares: {{}}\n",
            "a".repeat(60),
            "b".repeat(60)
        );
        assert_eq!(document.yaml(), wanted);
        let json = serde_json::to_string(&document).expect("JSON");
        assert!(json.starts_with(r#"{"name":"home","nodes":{"n1":{"port":22},"no":{"user":"1","#), "{json}");
    }

    fn any_value() -> impl Strategy<Value = serde_json::Value> {
        let leaf = prop_oneof![
            "\\PC{0,8}".prop_map(serde_json::Value::from),
            any::<i32>().prop_map(serde_json::Value::from),
            any::<bool>().prop_map(serde_json::Value::from),
            Just(serde_json::Value::Null),
        ];
        leaf.prop_recursive(3, 24, 5, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..5).prop_map(serde_json::Value::from),
                proptest::collection::btree_map("[a-z\\PC]{1,40}", inner, 0..5)
                    .prop_map(|map| map.into_iter().collect::<serde_json::Value>()),
            ]
        })
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_back(value in any_value()) {
            let yaml = Yaml::of(&serde_json::json!({"top": {"inner": value}})).yaml();
            let read: serde_json::Value = serde_saphyr::from_str(&yaml).expect("YAML");
            prop_assert_eq!(&read["top"]["inner"], &value, "{}", yaml);
        }
    }
}
