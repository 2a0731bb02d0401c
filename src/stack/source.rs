//! The files of a project, and the problems in them.

use std::path::{Path, PathBuf};

use super::tree::{Place, joined};
use crate::inventory::diagnostic::line_and_column;
use crate::inventory::{Diagnostic, Severity};
use crate::words::list;

/// How many messages are shown, and how many places of one message.
const MAX_SHOWN: usize = 50;

/// The files that a project was read from.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    files: Vec<Source>,
}

/// A file of a project.
#[derive(Clone)]
pub struct Source {
    /// Its path.
    pub path: PathBuf,
    /// Its text.
    pub text: String,
    /// The folder that its relative paths start from.
    pub folder: PathBuf,
}

/// Leaves out the text, because it may contain a password.
impl std::fmt::Debug for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Source").field("path", &self.path).finish_non_exhaustive()
    }
}

/// An error or a warning about a project.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Whether it is an error or a warning.
    pub severity: Severity,
    /// What is wrong, in one sentence.
    pub message: String,
    /// The place in the files.
    pub place: Place,
    /// How to fix it.
    pub help: String,
    /// Whether only a swarm has this problem, and Compose would accept the file.
    pub of_swarm: bool,
}

impl Problem {
    /// A problem that prevents the deployment.
    pub fn error(place: &Place, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            message: message.into(),
            place: place.clone(),
            help: help.into(),
            of_swarm: false,
        }
    }

    /// An error for what Compose accepts, but a swarm does not.
    pub fn refused(place: &Place, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { of_swarm: true, ..Self::error(place, message, help) }
    }

    /// A probable mistake. The stack can still be deployed.
    pub fn warning(place: &Place, message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::error(place, message, help) }
    }
}

impl Sources {
    /// Adds a file and returns its number.
    pub fn add(&mut self, source: Source) -> usize {
        self.files.push(source);
        self.files.len() - 1
    }

    /// The file that a place is in.
    pub fn of(&self, place: &Place) -> Option<&Source> {
        self.files.get(place.file)
    }

    /// Resolves a path that is written at a place. A relative path starts from the file's folder.
    pub fn resolve(&self, place: &Place, path: &Path) -> PathBuf {
        match self.of(place) {
            Some(source) => clean(&source.folder.join(path)),
            None => path.to_owned(),
        }
    }

    /// The problem as a diagnostic with file, line and column.
    pub fn diagnostic(&self, problem: &Problem) -> Diagnostic {
        let Problem { severity, message, place, help, .. } = problem;
        let (path, text) = self.of(place).map_or((Path::new("-"), ""), |file| (&*file.path, &*file.text));
        let (line, column) = if text.is_empty() { (0, 0) } else { line_and_column(text, place.span.start) };
        Diagnostic {
            severity: *severity,
            line,
            column,
            span: place.span.clone(),
            help: (!help.is_empty()).then(|| help.clone()),
            ..Diagnostic::about_file(path, message.clone(), String::new())
        }
    }

    /// The problems as text, with the lines that cause them. A message for several places is shown once.
    pub fn render<'p>(&self, problems: impl Iterator<Item = &'p Problem>, colour: bool) -> String {
        let each = problems.map(|problem| vec![problem]);
        let groups = joined(each, |group| Some(group[0].message.clone()), Vec::extend);
        let mut blocks: Vec<_> =
            groups.iter().take(MAX_SHOWN).map(|group| self.render_group(group, colour)).collect();
        if groups.len() > MAX_SHOWN {
            blocks.push(format!("and {} more\n", groups.len() - MAX_SHOWN));
        }
        blocks.join("\n")
    }

    fn render_group(&self, group: &[&Problem], colour: bool) -> String {
        let line = |problem: &&Problem| {
            let file = self.of(&problem.place)?.path.file_name()?.display();
            Some(format!("{file}:{}", self.diagnostic(problem).line))
        };
        let lines =
            joined(group.iter().take(MAX_SHOWN).filter_map(line), |line| Some(line.clone()), |_, _| ());
        let mut first = self.diagnostic(group[0]);
        if lines.len() > 1 {
            first.message += &format!(" (also at {})", list(&lines[1..]));
        }
        first.render(self.of(&group[0].place).map_or("", |file| &file.text), colour) + "\n"
    }
}

/// Removes `.` and resolves `..`, except at the start of a relative path. Docker sends paths such as `./folder` like
/// this.
pub(super) fn clean(path: &Path) -> PathBuf {
    let mut cleaned = PathBuf::new();
    for part in path.components() {
        match part {
            std::path::Component::CurDir => {}
            std::path::Component::ParentDir if cleaned.file_name().is_some() || cleaned.has_root() => {
                cleaned.pop();
            }
            part => cleaned.push(part),
        }
    }
    cleaned
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_start_from_the_folder_of_their_file() {
        let mut sources = Sources::default();
        let source =
            |folder: &str| Source { path: "x.yml".into(), text: String::new(), folder: folder.into() };
        sources.add(source("/a/b"));
        sources.add(source("/c"));
        let at = |file| Place { file, span: 0..0 };
        for (file, path, meant) in [
            (0, "./site", "/a/b/site"),
            (0, "../site/./x", "/a/site/x"),
            (1, "site", "/c/site"),
            (1, "/etc/hosts", "/etc/hosts"),
            (1, "../../..", "/"),
        ] {
            assert_eq!(sources.resolve(&at(file), Path::new(path)), Path::new(meant), "{path}");
        }
    }
}
