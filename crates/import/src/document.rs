//! A YAML document whose keys keep their order, written so that skep, Compose and `docker stack` read the same texts.

/// Words that some reader takes for a boolean or for null.
const NOT_TEXT: [&str; 9] = ["true", "false", "yes", "no", "y", "n", "on", "off", "null"];

/// Keys whose lists stand on one line.
const ON_ONE_LINE: [&str; 3] = ["command", "entrypoint", "test"];

/// A value of the document.
#[derive(Clone, PartialEq, Default)]
pub(crate) enum Part {
    /// Nothing: its key is left out.
    #[default]
    Absent,
    /// A key without a value.
    Null,
    /// A number, a boolean, a size or a duration.
    Plain(String),
    /// A text in which Compose replaces variables.
    Template(String),
    List(Vec<Part>),
    Map(Vec<(String, Part)>),
}

impl Part {
    /// A text whose dollar signs are not variables.
    pub(crate) fn text(text: &str) -> Self {
        Self::Template(text.replace('$', "$$"))
    }

    pub(crate) fn plain(value: impl ToString) -> Self {
        Self::Plain(value.to_string())
    }

    /// A list. Absent if it has no items.
    pub(crate) fn list(items: impl IntoIterator<Item = Self>) -> Self {
        let items: Vec<_> = items.into_iter().filter(Self::is_present).collect();
        if items.is_empty() { Self::Absent } else { Self::List(items) }
    }

    /// A mapping. Absent if none of its keys is present.
    pub(crate) fn map<K: Into<String>>(entries: impl IntoIterator<Item = (K, Self)>) -> Self {
        let entries = entries.into_iter().filter(|(_, part)| part.is_present());
        let entries: Vec<_> = entries.map(|(key, part)| (key.into(), part)).collect();
        if entries.is_empty() { Self::Absent } else { Self::Map(entries) }
    }

    pub(crate) fn is_present(&self) -> bool {
        *self != Self::Absent
    }

    /// The same, but its key is written even without a value.
    pub(crate) fn or_null(self) -> Self {
        if self.is_present() { self } else { Self::Null }
    }

    /// The value of a key of a mapping.
    pub(crate) fn get(&self, key: &str) -> Self {
        let Self::Map(entries) = self else { return Self::Absent };
        entries.iter().find(|(own, _)| own == key).map(|(_, part)| part.clone()).unwrap_or_default()
    }

    /// The mapping with more keys before its last one.
    pub(crate) fn with<const N: usize>(self, more: [(&str, Self); N]) -> Self {
        let Self::Map(mut entries) = self else { return Self::map(more) };
        let last = entries.pop();
        Self::map(entries.into_iter().chain(more.map(|(key, part)| (key.to_owned(), part))).chain(last))
    }

    /// The mapping in which these keys have these values. New keys come last.
    pub(crate) fn updated<'k>(self, new: impl IntoIterator<Item = (&'k str, Self)>) -> Self {
        let mut entries = if let Self::Map(entries) = self { entries } else { Vec::new() };
        for (key, part) in new {
            match entries.iter_mut().find(|(own, _)| own == key) {
                Some((_, old)) => *old = part,
                None => entries.push((key.to_owned(), part)),
            }
        }
        Self::map(entries)
    }

    /// In a later file, this takes the place of the earlier value instead of being merged with it.
    pub(crate) fn overriding(&self) -> Self {
        Self::Plain(if self.is_present() {
            format!("!override {}", self.line())
        } else {
            "!reset null".to_owned()
        })
    }

    /// The text of a file. An empty line parts the sections, and the services.
    pub(crate) fn to_yaml(&self) -> String {
        let mut text = String::new();
        self.write(&mut text, "", 0);
        text
    }

    fn write(&self, text: &mut String, parent: &str, depth: usize) {
        let Self::Map(entries) = self else { return };
        let indent = "  ".repeat(depth);
        for (place, (key, part)) in entries.iter().enumerate() {
            let is_spaced = place > 0 && (depth == 0 || (depth == 1 && parent == "services"));
            text.push_str(&format!("{}{indent}{}:", if is_spaced { "\n" } else { "" }, scalar(key)));
            match part {
                Self::Map(_) => {
                    text.push('\n');
                    part.write(text, key, depth + 1);
                }
                Self::List(items) if !ON_ONE_LINE.contains(&key.as_str()) => {
                    text.push('\n');
                    items.iter().for_each(|item| text.push_str(&format!("{indent}  - {}\n", item.line())));
                }
                Self::Absent | Self::Null => text.push('\n'),
                _ => text.push_str(&format!(" {}\n", part.line())),
            }
        }
    }

    /// The value on one line.
    pub(crate) fn line(&self) -> String {
        // Older readers refuse a colon between brackets.
        let inner = |part: &Self| match part {
            Self::Template(text) if text.contains(':') => quoted(text),
            part => part.line(),
        };
        match self {
            Self::Absent | Self::Null => "null".to_owned(),
            Self::Plain(text) => text.clone(),
            Self::Template(text) => scalar(text),
            Self::List(items) => format!("[{}]", items.iter().map(inner).collect::<Vec<_>>().join(", ")),
            Self::Map(entries) => {
                // Only inventories have the key `on` between braces, and skep reads it as text.
                let name = |key: &str| if key == "on" { key.to_owned() } else { scalar(key) };
                let entries = entries.iter().map(|(key, part)| format!("{}: {}", name(key), inner(part)));
                format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
            }
        }
    }
}

/// The names to try until one is free: `web`, `web-2`, `web-3`.
pub(crate) fn numbered(first: &str, sign: char) -> impl Iterator<Item = String> {
    std::iter::once(first.to_owned()).chain((2..).map(move |number| format!("{first}{sign}{number}")))
}

/// The text, with quotes unless every reader takes it for this text.
pub(crate) fn scalar(text: &str) -> String {
    let is_plain = text
        .strip_prefix('.')
        .filter(|path| path.starts_with('/'))
        .unwrap_or(text)
        .starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-/@=+: ".contains(c))
        && !text.contains(": ")
        && !text.ends_with([':', ' '])
        && !NOT_TEXT.contains(&text.to_ascii_lowercase().as_str());
    if is_plain { text.to_owned() } else { quoted(text) }
}

/// Only letters, digits and ASCII stand for themselves, so the file has nothing that an editor hides.
fn quoted(text: &str) -> String {
    let escaped = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        '\n' => "\\n".to_owned(),
        c if c == ' ' || c.is_ascii_graphic() || c.is_alphanumeric() => c.to_string(),
        c if c <= '\u{ffff}' => format!("\\u{:04x}", u32::from(c)),
        c => format!("\\U{:08x}", u32::from(c)),
    };
    format!("\"{}\"", text.chars().map(escaped).collect::<String>())
}
