//! What is wrong with a file, and where. A diagnostic can be shown on one line, or with the lines of the file.

use std::fmt;
use std::ops::Range;
use std::path::Path;

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};
use serde::Serialize;

use super::mask::mask;

/// How bad it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The file cannot be used.
    Error,
    /// The file can be used, but likely does not do what its writer thinks.
    Warning,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Error => "error",
            Self::Warning => "warning",
        })
    }
}

/// A range of bytes in one of the files that are read together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Location {
    /// The number of the file. 0 if there is only one.
    pub file: usize,
    /// The range of bytes.
    pub span: Range<usize>,
}

/// What a diagnostic can point at.
pub trait Located {
    /// Where it is written.
    fn location(&self) -> Location;
}

impl Located for Location {
    fn location(&self) -> Location {
        self.clone()
    }
}

impl Located for Range<usize> {
    fn location(&self) -> Location {
        Location { file: 0, span: self.clone() }
    }
}

/// One thing that is wrong, and where. Code that finds it only knows the bytes; [`Self::in_file`] adds path and line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnostic {
    /// How bad it is.
    pub severity: Severity,
    /// What is wrong and why, in one sentence.
    pub message: String,
    /// The path of the file.
    pub file: Box<Path>,
    /// Line, from 1. 0 if the diagnostic is about the whole file.
    pub line: usize,
    /// Column in characters, from 1. 0 if the diagnostic is about the whole file.
    pub column: usize,
    /// The bytes of the file that the diagnostic is about.
    pub span: Range<usize>,
    /// Text to show beside these bytes.
    pub label: Option<String>,
    /// The fix.
    pub help: Option<Box<str>>,
    /// The number of the file, as in [`Location`].
    #[serde(skip)]
    pub source: usize,
    /// The bytes are a secret and are never shown.
    #[serde(skip)]
    pub secret: bool,
    /// Only a swarm has this problem; Compose would accept the file.
    #[serde(skip)]
    pub of_swarm: bool,
}

impl Diagnostic {
    /// A mistake that makes the file unusable. `help` may be empty.
    pub fn error(at: &impl Located, message: impl Into<String>, help: impl Into<String>) -> Self {
        let Location { file: source, span } = at.location();
        Self {
            severity: Severity::Error,
            message: message.into(),
            file: Path::new("").into(),
            line: 0,
            column: 0,
            span,
            label: None,
            help: Some(help.into().into_boxed_str()).filter(|help| !help.is_empty()),
            source,
            secret: false,
            of_swarm: false,
        }
    }

    /// A likely mistake.
    pub fn warning(at: &impl Located, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::error(at, message, help) }
    }

    /// An error for what Compose accepts, but a swarm does not.
    pub fn refused(at: &impl Located, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { of_swarm: true, ..Self::error(at, message, help) }
    }

    /// An error about the whole file.
    pub fn about_file(file: &Path, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { file: file.into(), ..Self::error(&(0..0), message, help) }
    }

    /// The same diagnostic with the path of its file, and with its line and column in `text`.
    pub fn in_file(self, file: &Path, text: &str) -> Self {
        let (line, column) = line_and_column(text, self.span.start);
        Self { file: file.into(), line, column, ..self }
    }

    /// Whether it stops the run, unlike a warning.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// The message with the lines of `source` that it is about, in the style of rustc.
    ///
    /// `source` is the text of the file. Passwords in it are blacked out.
    pub fn render(&self, source: &str, color: bool) -> String {
        self.draw(&mask(source, self.secret.then(|| self.span.clone())), color)
    }

    /// The message with lines of `shown`, where all secrets are already blacked out.
    fn draw(&self, shown: &str, color: bool) -> String {
        let path = self.file.display().to_string();
        let level = match self.severity {
            Severity::Error => Level::ERROR,
            Severity::Warning => Level::WARNING,
        };
        let mut group = annotate_snippets::Group::with_title(level.primary_title(&self.message));
        if self.line > 0 {
            let annotation =
                AnnotationKind::Primary.span(on_characters(shown, &self.span)).label(self.label.as_deref());
            group = group.element(Snippet::source(shown).path(&path).annotation(annotation));
        } else {
            group = group.element(annotate_snippets::Origin::path(&path));
        }
        if let Some(help) = &self.help {
            group = group.element(Level::HELP.message(&**help));
        }
        let renderer = if color { Renderer::styled() } else { Renderer::plain() };
        renderer.render(&[group])
    }
}

/// The nearest range that is inside `text` and cuts no character in two.
fn on_characters(text: &str, span: &Range<usize>) -> Range<usize> {
    let start = text.floor_char_boundary(span.start);
    start..text.ceil_char_boundary(span.end.max(start))
}

/// Line and column, from 1, of a byte of `text`; columns count characters.
pub fn line_and_column(text: &str, byte: usize) -> (usize, usize) {
    let before = &text[..text.floor_char_boundary(byte)];
    let line_start = before.rfind('\n').map_or(0, |at| at + 1);
    let line = before.matches('\n').count() + 1;
    (line, before[line_start..].chars().count() + 1)
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.display();
        if self.line > 0 {
            write!(f, "{file}:{}:{}: ", self.line, self.column)?;
        } else {
            write!(f, "{file}: ")?;
        }
        write!(f, "{}: {}", self.severity, self.message)?;
        match &self.help {
            Some(help) => write!(f, " ({help})"),
            None => Ok(()),
        }
    }
}

/// Everything that is wrong with one inventory, in the order of the file.
#[derive(Clone, Default, Serialize)]
#[serde(transparent)]
pub struct Diagnostics {
    list: Vec<Diagnostic>,
    #[serde(skip)]
    source: String,
}

impl Diagnostics {
    /// Sorts the diagnostics by place. `source` is the text that they are about.
    pub(super) fn new(mut list: Vec<Diagnostic>, source: &str) -> Self {
        list.sort_by_key(|diagnostic| (diagnostic.span.start, diagnostic.severity));
        Self { list, source: source.to_owned() }
    }

    /// Diagnostics about bytes of `text`, which was read from `file`.
    pub(super) fn in_file(file: &Path, text: &str, found: Vec<Diagnostic>) -> Self {
        let locate = |mut one: Diagnostic| {
            // A block scalar ends with its line end. Leave that out, or the next line is marked too.
            if let Some(marked) = text.get(one.span.clone()) {
                one.span.end = one.span.start + marked.trim_end().len();
            }
            one.in_file(file, text)
        };
        Self::new(found.into_iter().map(locate).collect(), text)
    }

    /// The diagnostics in the order of the file.
    pub fn iter(&self) -> impl Iterator<Item = &Diagnostic> {
        self.list.iter()
    }

    /// Adds more diagnostics about the same text.
    pub(super) fn and(self, more: Vec<Diagnostic>) -> Self {
        Self::new(self.list.into_iter().chain(more).collect(), &self.source)
    }

    /// Adds a diagnostic about bytes of the same text, which was read from `file`.
    #[must_use]
    pub fn and_at(self, file: &Path, one: Diagnostic) -> Self {
        let one = one.in_file(file, &self.source);
        self.and(vec![one])
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.list.len()
    }

    /// Whether nothing is wrong.
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Whether any is an error.
    pub fn has_errors(&self) -> bool {
        self.iter().any(Diagnostic::is_error)
    }

    /// All diagnostics, each with the lines that it is about. Ends with a newline unless empty.
    pub fn render(&self, color: bool) -> String {
        let shown = mask(&self.source, None);
        let block = |one: &Diagnostic| match one.secret {
            true => one.render(&self.source, color),
            false => one.draw(&shown, color),
        };
        let blocks: Vec<_> = self.iter().map(|one| block(one) + "\n").collect();
        blocks.join("\n")
    }
}

impl fmt::Display for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<_> = self.iter().map(ToString::to_string).collect();
        f.write_str(&lines.join("\n"))
    }
}

/// Without the source text, which may contain a password.
impl fmt::Debug for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(&self.list).finish()
    }
}

impl std::error::Error for Diagnostics {}

impl From<Diagnostic> for Diagnostics {
    fn from(about_file: Diagnostic) -> Self {
        Self::new(vec![about_file], "")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_columns_count_characters_from_one() {
        let text = "é: 1\nb: ü2\n";
        for (byte, place) in [(0, (1, 1)), (2, (1, 2)), (6, (2, 1)), (11, (2, 5)), (99, (3, 1))] {
            assert_eq!(line_and_column(text, byte), place, "byte {byte}");
        }
    }

    #[test]
    fn any_span_renders() {
        let text = "é: 1\r\nb: 2";
        for start in 0..15 {
            for end in 0..15 {
                let diagnostic = Diagnostic {
                    line: 1,
                    span: start..end,
                    ..Diagnostic::about_file(Path::new("x.yml"), "odd", "look")
                };
                assert!(diagnostic.render(text, false).starts_with("error: odd"));
            }
        }
    }
}
