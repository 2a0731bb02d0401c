//! Explains an error of the YAML parser by the mistake that likely caused it.
//!
//! The parser says where it cannot go on, which is often one line later and never why. So skep tries likely corrections
//! of the lines there. A correction is shown only if the file is right with it, or with more such corrections below.

use std::cell::Cell;
use std::iter::successors;
use std::ops::Range;

use super::guesses::guesses;
use super::rewrite::{Rewrite, line_at};
use crate::Diagnostic;

/// The most corrections to try for one error. Each costs as much as reading the file.
const TRIES: usize = 40;
/// The most bytes to read for all corrections together.
const BUDGET: usize = 4_000_000;
/// The longest text in which to look for the mistake.
const LONGEST: usize = 100_000;
/// How many lines before and after the error may have the mistake.
const NEAR: usize = 2;

/// A mistake and its correction.
pub(super) struct Slip {
    /// What to point at.
    pub(super) mark: Range<usize>,
    pub(super) message: String,
    /// The fix in words.
    pub(super) advice: &'static str,
    pub(super) rewrite: Rewrite,
}

impl Slip {
    /// A mistake whose correction replaces just what is marked.
    pub(super) fn replacing(mark: Range<usize>, message: &str, advice: &'static str, with: String) -> Self {
        Self { rewrite: Rewrite { span: mark.clone(), with }, mark, message: message.to_owned(), advice }
    }
}

/// The mistake that explains why reading `text` fails at the byte `at`. `failure` tries to read another text, and returns
/// where that fails.
pub(crate) fn slip(text: &str, at: usize, failure: &dyn Fn(&str) -> Option<usize>) -> Option<Diagnostic> {
    if text.len() > LONGEST {
        return None;
    }
    let found = correction(text, at, failure, &Cell::new(BUDGET))?;
    let help = match found.rewrite.shown(text).filter(|line| !line.is_empty()) {
        Some(line) => format!("{}: `{line}`", found.advice),
        None => found.advice.to_owned(),
    };
    Some(Diagnostic::error(&found.mark, found.message, help))
}

/// The first of the corrections that make the text right.
fn correction(
    text: &str,
    at: usize,
    failure: &dyn Fn(&str) -> Option<usize>,
    budget: &Cell<usize>,
) -> Option<Slip> {
    let at = text.floor_char_boundary(at);
    let helps = |slip: &Slip| {
        // A short text costs more than its bytes.
        let Some(left) = budget.get().checked_sub(text.len().max(BUDGET / 400)) else { return false };
        budget.set(left);
        let Rewrite { span, with } = &slip.rewrite;
        let corrected = slip.rewrite.apply(text);
        let line_end = line_at(&corrected, span.start + with.len()).end;
        let moved = if span.start <= at { (at + with.len()).saturating_sub(span.len()) } else { at };
        failure(&corrected).is_none_or(|next| {
            next >= line_end && next > moved && correction(&corrected, next, failure, budget).is_some()
        })
    };
    lines_near(text, at).into_iter().flat_map(|line| guesses(text, line, at)).take(TRIES).find(helps)
}

/// The line at `at`, then those before it, then those after it. Without empty lines.
fn lines_near(text: &str, at: usize) -> Vec<Range<usize>> {
    let here = line_at(text, at);
    let above = |line: &Range<usize>| Some(line_at(text, line.start.checked_sub(1)?));
    let below = |line: &Range<usize>| Some(line_at(text, line.end + text[line.end..].find('\n')? + 1));
    let near = |step: &dyn Fn(&Range<usize>) -> Option<Range<usize>>| {
        let lines = successors(step(&here), |line| step(line));
        lines.filter(|line| !text[line.clone()].trim().is_empty()).take(NEAR).collect::<Vec<_>>()
    };
    [vec![here.clone()], near(&above), near(&below)].concat()
}
