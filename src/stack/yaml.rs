//! Parses YAML text into a [`Node`]. Resolves anchors, aliases and merge keys, and keeps the place of each value.

use std::collections::HashMap;

use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle, ScanError, Span, Tag};

use super::source::Problem;
use super::tree::{Entry, Map, Mark, Node, Place, Value};

/// The maximum number of values in a file. Values that aliases repeat count each time.
const MAX_VALUES: usize = 500_000;

/// The maximum depth of nested values.
const MAX_DEPTH: usize = 64;

/// Reads the first document of a text.
#[cfg(test)]
pub(super) fn read(text: &str, file: usize) -> Result<Node, Problem> {
    Ok(documents(text, file)?.remove(0))
}

/// Reads the YAML documents of a file, at least one. `file` is its number among the [`Sources`](super::source::Sources).
///
/// # Errors
/// Returns the first problem.
pub(super) fn documents(text: &str, file: usize) -> Result<Vec<Node>, Problem> {
    let options = serde_saphyr::granit_parser::options! {
        emit_comments: false,
        // Docker's parser does the same. It matters for a block of text that ends with the file.
        block_scalar_eof_without_line_feed: true,
    };
    let parser = Parser::new_from_str_with_options(text, options);
    let mut reader = Reader { parser, text, file, anchors: HashMap::new(), values: 0 };
    reader.documents()
}

struct Reader<'t> {
    parser: Parser<'t, serde_saphyr::granit_parser::StrInput<'t>>,
    text: &'t str,
    file: usize,
    /// The node of each anchor, with the number of values in the node.
    anchors: HashMap<usize, (Node, usize)>,
    values: usize,
}

impl<'t> Reader<'t> {
    fn documents(&mut self) -> Result<Vec<Node>, Problem> {
        let mut documents = Vec::new();
        loop {
            match self.next()? {
                (Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd, _) => {}
                (Event::StreamEnd, _) => break,
                (event, span) => documents.push(self.node(event, &span, 0)?),
            }
        }
        documents.retain(|document| !document.is_null());
        if documents.is_empty() {
            documents.push(Node::new(Value::Null, &Place { file: self.file, span: 0..0 }));
        }
        Ok(documents)
    }

    fn next(&mut self) -> Result<(Event<'t>, Span), Problem> {
        match self.parser.next_event() {
            Some(Ok(event)) => Ok(event),
            Some(Err(error)) => Err(self.unreadable(&error)),
            None => Ok((Event::StreamEnd, Span::default())),
        }
    }

    fn node(&mut self, event: Event<'t>, span: &Span, depth: usize) -> Result<Node, Problem> {
        let place = self.place(span);
        self.count(1, depth, &place)?;
        let before = self.values;
        let mark = event.tag().and_then(mark);
        let anchor = event.anchor_id();
        let value = match event {
            Event::Alias(id) => {
                let Some((node, size)) = self.anchors.get(&id).cloned() else {
                    let help = "an alias cannot repeat a value that contains the alias";
                    return Err(Problem::error(&place, "this alias is inside the value it repeats", help));
                };
                self.count(size, depth, &place)?;
                return Ok(node);
            }
            Event::Scalar(text, style, _, tag) => {
                if let Some((message, help)) = from_a_web_page(&text, style) {
                    return Err(Problem::error(&place, message, help));
                }
                scalar(&text, style, tag.as_deref())
            }
            Event::SequenceStart(..) => self.list(depth)?,
            Event::MappingStart(..) => self.mapping(depth)?,
            _ => Value::Null,
        };
        let node = Node { value, place, mark };
        if let Some(id) = anchor {
            self.anchors.insert(id, (node.clone(), self.values - before));
        }
        Ok(node)
    }

    fn list(&mut self, depth: usize) -> Result<Value, Problem> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                (Event::SequenceEnd, _) => return Ok(Value::List(items)),
                (event, span) => items.push(self.node(event, &span, depth + 1)?),
            }
        }
    }

    fn mapping(&mut self, depth: usize) -> Result<Value, Problem> {
        let mut map = Map::default();
        let mut keys = std::collections::HashSet::new();
        let mut merged = Vec::new();
        loop {
            let (event, span) = self.next()?;
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let key = self.node(event, &span, depth + 1)?;
            let (event, span) = self.next()?;
            let value = self.node(event, &span, depth + 1)?;
            let place = key.place.clone();
            let key = match key.value {
                Value::Plain(key) if key == "<<" => {
                    merged.push(value);
                    continue;
                }
                Value::Plain(key) | Value::Text(key) => key,
                Value::Null => "null".to_owned(),
                Value::List(_) | Value::Map(_) => {
                    let help = "a key is a single value; put quotes around a key that begins with a bracket";
                    return Err(Problem::error(&place, "a list or mapping cannot be a key", help));
                }
            };
            if !keys.insert(key.clone()) {
                let help = "keep one of the two, or give one another name";
                return Err(Problem::error(
                    &place,
                    format!("`{key}` appears here for the second time"),
                    help,
                ));
            }
            map.0.push(Entry { key, place, value });
        }
        for value in merged {
            merge(&mut map, &mut keys, value)?;
        }
        Ok(Value::Map(map))
    }

    fn count(&mut self, more: usize, depth: usize, place: &Place) -> Result<(), Problem> {
        self.values += more;
        if self.values > MAX_VALUES || depth > MAX_DEPTH {
            let message = "this file is too large for a compose file";
            return Err(Problem::error(
                place,
                message,
                "check its path, or use less nesting and fewer aliases",
            ));
        }
        Ok(())
    }

    fn place(&self, span: &Span) -> Place {
        Place { file: self.file, span: span.byte_range().unwrap_or_default() }
    }

    fn unreadable(&self, error: &ScanError) -> Problem {
        let at = error.marker().byte_offset().unwrap_or(self.text.len()).min(self.text.len());
        let place = Place { file: self.file, span: at..at + 1 };
        let line = self.text[..floor(self.text, at)].rsplit('\n').next().unwrap_or_default();
        let start = floor(self.text, at) - line.len();
        let whole = self.text[start..].lines().next().unwrap_or_default();
        let help = match () {
            () if line.contains('\t') => "indent with spaces, not with tabs",
            () if whole.contains('\u{a0}') => NO_BREAK_SPACE,
            () if self.text.contains("```") => "remove the lines with ```, which are Markdown",
            () => "indent with spaces, close each bracket and quote, and put a space after each colon",
        };
        Problem::error(&place, format!("this is not YAML that skep can read: {}", error.info()), help)
    }
}

/// How to fix non-breaking spaces.
const NO_BREAK_SPACE: &str =
    "replace the non-breaking space, which often comes from a web page, with an ordinary space";

/// Finds characters in unquoted text that were probably copied from a web page.
fn from_a_web_page(text: &str, style: ScalarStyle) -> Option<(&'static str, &'static str)> {
    match text {
        _ if style != ScalarStyle::Plain => None,
        text if text.contains('\u{a0}') => Some(("this text contains a non-breaking space", NO_BREAK_SPACE)),
        text if text.starts_with(['“', '”', '‘', '’']) => Some((
            "these are typographic quotes, which would become part of the text",
            "type `\"` or `'` instead",
        )),
        _ => None,
    }
}

fn floor(text: &str, mut at: usize) -> usize {
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    at
}

/// Adds the mapping of a merge key, or a list of mappings. Keys that exist already keep their values.
fn merge(map: &mut Map, keys: &mut std::collections::HashSet<String>, value: Node) -> Result<(), Problem> {
    match value.value {
        Value::Map(other) => {
            let new = other.0.into_iter().filter(|entry| keys.insert(entry.key.clone()));
            map.0.extend(new);
            Ok(())
        }
        Value::List(items) => items.into_iter().try_for_each(|item| merge(map, keys, item)),
        _ => {
            let help = "`<<` takes the alias of a mapping, such as `<<: *defaults`";
            Err(Problem::error(&value.place, "only mappings can be merged", help))
        }
    }
}

fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Value {
    let is_text = style != ScalarStyle::Plain || tag.is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
    match text {
        text if is_text => Value::Text(text.to_owned()),
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        text => Value::Plain(text.to_owned()),
    }
}

fn mark(tag: &Tag) -> Option<Mark> {
    match tag.suffix() {
        "reset" => Some(Mark::Reset),
        "override" => Some(Mark::Override),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn show(node: &Node) -> String {
        match &node.value {
            Value::Null => "~".to_owned(),
            Value::Plain(text) => text.clone(),
            Value::Text(text) => format!("{text:?}"),
            Value::List(items) => format!("[{}]", items.iter().map(show).collect::<Vec<_>>().join(", ")),
            Value::Map(map) => {
                let entries = map.iter().map(|entry| format!("{}: {}", entry.key, show(&entry.value)));
                format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
            }
        }
    }

    #[test]
    fn values_are_read_as_written() {
        for (text, read_as) in [
            ("a: 0440\nb: '0440'\nc: yes\nd: 22:22", r#"{a: 0440, b: "0440", c: yes, d: 22:22}"#),
            ("a: ~\nb:\nc: null\nd: ''", r#"{a: ~, b: ~, c: ~, d: ""}"#),
            ("a: |\n  one\n  two", r#"{a: "one\ntwo"}"#),
            ("a: |\n  one\n", r#"{a: "one\n"}"#),
            ("x: &x {k: 1, l: 2}\na: {<<: *x, l: 3}", "{x: {k: 1, l: 2}, a: {l: 3, k: 1}}"),
            (
                "x: &x {k: 1}\ny: &y {k: 2, m: 3}\na: {<<: [*x, *y]}",
                "{x: {k: 1}, y: {k: 2, m: 3}, a: {k: 1, m: 3}}",
            ),
            ("a: !!str 12", r#"{a: "12"}"#),
            ("{\"a\": [1, \"b\"]}", r#"{a: [1, "b"]}"#),
            ("", "~"),
        ] {
            assert_eq!(show(&read(text, 0).expect(text)), read_as, "{text}");
        }
    }

    #[test]
    fn what_cannot_be_read_is_named_with_its_place() {
        for (text, at, part) in [
            ("a: 1\na: 2", 5, "second time"),
            ("a: *x", 3, "not YAML"),
            ("a: {b: 1", 3, "not YAML"),
            ("a: {<<: 1}", 8, "only mappings"),
            ("[a]: 1", 0, "cannot be a key"),
        ] {
            let problem = read(text, 0).expect_err(text);
            assert!(problem.message.contains(part), "{text}: {}", problem.message);
            assert_eq!(problem.place.span.start, at, "{text}: {}", problem.message);
        }
        for (text, help) in [
            ("a:\n\tb: 1", "tabs"),
            ("a:\u{a0}1\nb: 2", "non-breaking space"),
            ("a: x\u{a0}y", "non-breaking space"),
            ("a: “x”", "instead"),
            ("```yaml\na: 1\n```", "Markdown"),
        ] {
            let problem = read(text, 0).expect_err(text);
            assert!(problem.help.contains(help), "{text}: {problem:?}");
        }
        assert!(read("a: \"x\u{a0}y\"", 0).is_ok(), "in quotes it is meant");
    }

    #[test]
    fn aliases_cannot_fill_the_memory() {
        let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for n in 1..9 {
            let before = format!("*a{}", n - 1);
            text += &format!("a{n}: &a{n} [{}]\n", vec![before; 10].join(", "));
        }
        assert!(read(&text, 0).expect_err("far too many").message.contains("too large"));
    }
}
