//! Parses text into [`Yaml`]. Resolves anchors, aliases and merge keys, and keeps the place of each value.

use std::collections::{HashMap, HashSet};

use serde_saphyr::granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, StrInput, Tag};

use super::{Mark, Pair, Value, Yaml};
use crate::diagnostic::{Diagnostic, Located, Location};

/// The maximum number of values in a file. Values that aliases repeat count each time.
const MAX_VALUES: usize = 500_000;

/// A long text counts as one more value for each so many bytes.
const BYTES_PER_VALUE: usize = 256;

/// The maximum depth of nested values.
const MAX_DEPTH: usize = 64;

/// The help for a syntax error whose cause is not known.
pub(crate) const SYNTAX: &str =
    "indent with spaces, close each bracket and quote, and put a space after each colon";

/// The kinds of files, as far as they are read differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// A compose file, with its number in the project. The place of a list or mapping is only its beginning.
    Compose(usize),
    /// The hosts of another tool.
    Imported,
    /// A file that skep edits. An alias has no value, and `<<` is a key like any other.
    Edited,
}

/// Reads the YAML documents of a file, at least one.
///
/// # Errors
/// Returns the first problem.
pub fn documents(text: &str, dialect: Dialect) -> Result<Vec<Yaml>, Diagnostic> {
    let options = serde_saphyr::granit_parser::options! {
        emit_comments: false,
        // Docker's parser does the same. It matters for a block of text that ends with the file.
        block_scalar_eof_without_line_feed: true,
    };
    let parser = Parser::new_from_str_with_options(text, options);
    let file = if let Dialect::Compose(file) = dialect { file } else { 0 };
    let mut reader = YamlReader { parser, text, dialect, file, anchors: HashMap::new(), values: 0, end: 0 };
    let mut documents = reader.items(0)?;
    documents.retain(|document| !document.is_null());
    if documents.is_empty() {
        documents.push(Yaml::new(Value::Null, &Location { file, span: 0..0 }));
    }
    Ok(documents)
}

struct YamlReader<'t> {
    parser: Parser<'t, StrInput<'t>>,
    text: &'t str,
    dialect: Dialect,
    file: usize,
    /// The value of each anchor, with the number of values in it.
    anchors: HashMap<usize, (Yaml, usize)>,
    values: usize,
    /// Where the last visible character that was read ends.
    end: usize,
}

impl<'t> YamlReader<'t> {
    /// The event that begins the next value. None at the end of a list, a mapping or the file.
    fn next(&mut self) -> Result<Option<(Event<'t>, Location)>, Diagnostic> {
        while let Some(next) = self.parser.next_event() {
            let (event, span) = next.map_err(|error| self.unreadable(&error))?;
            let span = span.byte_range().unwrap_or_default();
            // The parser places empty values, and the ends of block collections, where the next item begins.
            if !span.is_empty() {
                self.end = span.end;
            }
            match event {
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
                Event::StreamEnd { .. } | Event::SequenceEnd { .. } | Event::MappingEnd { .. } => break,
                event => return Ok(Some((event, Location { file: self.file, span }))),
            }
        }
        Ok(None)
    }

    fn value(&mut self, depth: usize) -> Result<Option<Yaml>, Diagnostic> {
        let Some((event, mut place)) = self.next()? else { return Ok(None) };
        self.count(1, depth, &place)?;
        let before = self.values;
        let (mark, anchor) = (event.tag().and_then(|tag| self.mark(tag)), event.anchor_id());
        let value = match event {
            Event::Alias { anchor_id, .. } if self.dialect != Dialect::Edited => {
                return self.alias(anchor_id, &place).map(Some);
            }
            Event::Scalar { value, style, tag, .. } => self.scalar(&value, style, tag.as_deref(), &place)?,
            Event::SequenceStart { .. } => Value::List(self.items(depth + 1)?),
            Event::MappingStart { .. } => Value::Map(self.pairs(depth + 1)?),
            _ => Value::Null,
        };
        if !self.is_compose() {
            place.span.end = place.span.end.max(self.end);
        }
        let read = Yaml { value, place, mark };
        if let Some(id) = anchor {
            self.anchors.insert(id, (read.clone(), self.values - before));
        }
        Ok(Some(read))
    }

    fn alias(&mut self, id: usize, place: &Location) -> Result<Yaml, Diagnostic> {
        let Some((value, size)) = self.anchors.get(&id).cloned() else {
            let help = "an alias cannot repeat a value that contains the alias";
            return Err(Diagnostic::error(place, "this alias is inside the value it repeats", help));
        };
        self.count(size, 0, place)?;
        Ok(value)
    }

    fn scalar(
        &mut self,
        text: &str,
        style: ScalarStyle,
        tag: Option<&Tag>,
        at: &Location,
    ) -> Result<Value, Diagnostic> {
        if let Some((message, help)) = from_a_web_page(text, style).filter(|_| self.is_compose()) {
            return Err(Diagnostic::error(at, message, help));
        }
        self.values += text.len() / BYTES_PER_VALUE;
        let is_text = !matches!(style, ScalarStyle::Plain { .. })
            || tag.is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
        Ok(match text {
            text if is_text => Value::Text(text.to_owned()),
            "" | "~" | "null" | "Null" | "NULL" => Value::Null,
            text => Value::Plain(text.to_owned()),
        })
    }

    fn items(&mut self, depth: usize) -> Result<Vec<Yaml>, Diagnostic> {
        std::iter::from_fn(|| self.value(depth).transpose()).collect()
    }

    fn pairs(&mut self, depth: usize) -> Result<Vec<Pair>, Diagnostic> {
        let (mut pairs, mut keys, mut merged) = (Vec::new(), HashSet::new(), Vec::new());
        while let Some(Yaml { value: key, place, .. }) = self.value(depth)? {
            let value = self.value(depth)?.unwrap_or_default();
            let key = match key {
                Value::Plain(key) if key == "<<" && self.dialect != Dialect::Edited => {
                    merged.push(value);
                    continue;
                }
                Value::Plain(key) | Value::Text(key) => key,
                Value::Null => "null".to_owned(),
                Value::List(_) | Value::Map(_) => {
                    let help = "a key is a single value; put quotes around a key that begins with a bracket";
                    return Err(Diagnostic::error(&place, "a list or mapping cannot be a key", help));
                }
            };
            if !keys.insert(key.clone()) && self.dialect != Dialect::Edited {
                return Err(repeated_key(&place, &key));
            }
            pairs.push(Pair { key, place, value, comment: None });
        }
        merged.into_iter().try_for_each(|value| merge(&mut pairs, &mut keys, value))?;
        Ok(pairs)
    }

    fn is_compose(&self) -> bool {
        matches!(self.dialect, Dialect::Compose(_))
    }

    fn mark(&self, tag: &Tag) -> Option<Mark> {
        match (tag.suffix(), self.dialect) {
            ("reset", Dialect::Compose(_)) => Some(Mark::Reset),
            ("override", Dialect::Compose(_)) => Some(Mark::Override),
            ("vault" | "vault-encrypted", Dialect::Imported) => Some(Mark::Vault),
            _ => None,
        }
    }

    fn count(&mut self, more: usize, depth: usize, place: &Location) -> Result<(), Diagnostic> {
        self.values += more;
        if self.values > MAX_VALUES || depth > MAX_DEPTH {
            let what = if self.is_compose() { "a compose file" } else { "a list of hosts" };
            let help = "check its path, or use less nesting and fewer aliases";
            return Err(Diagnostic::error(place, format!("this file is too large for {what}"), help));
        }
        Ok(())
    }

    fn unreadable(&self, error: &ScanError) -> Diagnostic {
        let at = self.text.floor_char_boundary(error.marker().byte_offset().unwrap_or(self.text.len()));
        let line = self.text[..at].rsplit('\n').next().unwrap_or_default();
        let whole = self.text[at - line.len()..].lines().next().unwrap_or_default();
        let help = match () {
            () if line.contains('\t') => "indent with spaces, not with tabs",
            () if whole.contains('\u{a0}') => NO_BREAK_SPACE,
            () if self.text.contains("```") => "remove the lines with ```, which are Markdown",
            () => missing_quotes(error.kind()).unwrap_or(SYNTAX),
        };
        let place = Location { file: self.file, span: at..at + 1 };
        Diagnostic::error(&place, format!("this is not YAML that skep can read: {}", error.info()), help)
    }
}

/// The fix for errors that come from a value without the right quotes.
fn missing_quotes(kind: &ErrorKind) -> Option<&'static str> {
    Some(match kind {
        ErrorKind::PlainScalarStartsWithDashFlowIndicator => "put the dash in quotes: `\"-\"`",
        ErrorKind::UnknownQuotedScalarEscape => "use single quotes: in double quotes, `\\` begins an escape",
        ErrorKind::UnexpectedCharacter { character: '@' | '`' | '%', .. } => "put the value in quotes",
        ErrorKind::MappingValueNotAllowed => {
            "put a value that contains `: ` in quotes, or indent this key like the others"
        }
        ErrorKind::CommentNotSeparated => "put a space before the `#`",
        _ => return None,
    })
}

/// The error for a key that its mapping has already.
pub(crate) fn repeated_key(at: &impl Located, key: &str) -> Diagnostic {
    let message = format!("`{}` appears here for the second time", key.escape_debug());
    Diagnostic::error(at, message, "keep one of the two, or give one another name")
}

/// How to fix non-breaking spaces.
const NO_BREAK_SPACE: &str =
    "replace the non-breaking space, which often comes from a web page, with an ordinary space";

/// Finds characters in unquoted text that were probably copied from a web page.
fn from_a_web_page(text: &str, style: ScalarStyle) -> Option<(&'static str, &'static str)> {
    match text {
        _ if !matches!(style, ScalarStyle::Plain { .. }) => None,
        text if text.contains('\u{a0}') => Some(("this text contains a non-breaking space", NO_BREAK_SPACE)),
        text if text.starts_with(['“', '”', '‘', '’']) => Some((
            "these are typographic quotes, which would become part of the text",
            "type `\"` or `'` instead",
        )),
        _ => None,
    }
}

/// Adds the mapping of a merge key, or a list of mappings. Keys that exist already keep their values.
fn merge(pairs: &mut Vec<Pair>, keys: &mut HashSet<String>, value: Yaml) -> Result<(), Diagnostic> {
    match value.value {
        Value::Map(other) => pairs.extend(other.into_iter().filter(|pair| keys.insert(pair.key.clone()))),
        Value::List(items) => items.into_iter().try_for_each(|item| merge(pairs, keys, item))?,
        _ => {
            let help = "`<<` takes the alias of a mapping, such as `<<: *defaults`";
            return Err(Diagnostic::error(&value, "only mappings can be merged", help));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
