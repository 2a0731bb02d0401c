//! Collects what was not carried over, and what else the user should know. The same message is reported only once.

use std::collections::{HashMap, HashSet};
use std::fmt::Display;

use crate::{Diagnostic, Located};

/// What was not carried over, and what else the user should know.
#[derive(Debug, Default)]
pub(super) struct Findings {
    list: Vec<Diagnostic>,
    /// All places of each message and help. A group's variable is one place, even if many hosts have it.
    places: HashMap<(String, Option<Box<str>>), HashSet<usize>>,
}

impl Findings {
    /// Adds a finding. Findings with the same message are reported once, with the number of places.
    pub(super) fn note(&mut self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.add(Diagnostic::warning(at, message, help));
    }

    /// Notes that the result does not have `what`.
    pub(super) fn skipped(&mut self, at: &impl Located, what: impl Display, help: impl Into<String>) {
        self.note(at, format!("{what} is not carried over"), help);
    }

    /// Like [`Self::note`], for a secret at this place.
    pub(super) fn secret(&mut self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.add(Diagnostic { secret: true, ..Diagnostic::warning(at, message, help) });
    }

    fn add(&mut self, finding: Diagnostic) {
        let places = self.places.entry((finding.message.clone(), finding.help.clone())).or_default();
        if places.insert(finding.span.start) && places.len() == 1 {
            self.list.push(finding);
        }
    }

    /// The findings as warnings about the file.
    pub(super) fn into_problems(mut self) -> Vec<Diagnostic> {
        for finding in &mut self.list {
            match self.places[&(finding.message.clone(), finding.help.clone())].len() - 1 {
                0 => {}
                1 => finding.message += " (here and at one more place)",
                more => finding.message += &format!(" (here and at {more} more places)"),
            }
        }
        self.list
    }
}
