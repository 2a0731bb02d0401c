//! Collects what was not carried over, and what else the user should know. The same message is reported only once.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use crate::inventory::check::Problem;

/// What was not carried over, and what else the user should know.
#[derive(Debug, Default)]
pub(super) struct Findings {
    list: Vec<Remark>,
    known: HashMap<String, usize>,
}

#[derive(Debug)]
struct Remark {
    first: Range<usize>,
    /// All places where it was found. A group's variable is one place, even if many hosts have it.
    places: HashSet<usize>,
    message: String,
    help: String,
    secret: bool,
}

impl Findings {
    /// Adds a finding about `span`. Findings with the same message are reported once, with the number of places.
    pub(super) fn note(&mut self, span: &Range<usize>, message: String, help: impl Into<String>) {
        self.add(span, message, help.into(), false);
    }

    /// Like [`Self::note`], for a secret at `span`.
    pub(super) fn secret(&mut self, span: &Range<usize>, message: String, help: impl Into<String>) {
        self.add(span, message, help.into(), true);
    }

    fn add(&mut self, span: &Range<usize>, message: String, help: String, secret: bool) {
        let key = format!("{message}\n{help}");
        if let Some(finding) = self.known.get(&key).and_then(|index| self.list.get_mut(*index)) {
            finding.places.insert(span.start);
            return;
        }
        self.known.insert(key, self.list.len());
        let places = HashSet::from([span.start]);
        self.list.push(Remark { first: span.clone(), places, message, help, secret });
    }

    /// The findings as warnings about the file.
    pub(super) fn into_problems(self) -> Vec<Problem> {
        self.list.into_iter().map(Remark::into_problem).collect()
    }
}

impl Remark {
    fn into_problem(self) -> Problem {
        let message = match self.places.len() - 1 {
            0 => self.message,
            1 => format!("{} (here and at one more place)", self.message),
            more => format!("{} (here and at {more} more places)", self.message),
        };
        let problem = Problem::warning(self.first, message).help(self.help);
        if self.secret { problem.secret() } else { problem }
    }
}
