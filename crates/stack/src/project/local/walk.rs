//! Lists one file or folder of this computer, within limits.

use std::path::{Path, PathBuf};
use std::{fs, io};

use skep_agent::project::folder::Version;
use skep_agent::resource::file::sha256;
use skep_agent::resource::tree::below;

use super::Source;

const MOST_FILES: usize = 10_000;
const MOST_BYTES: u64 = 256 << 20;
/// A board has each file in its memory a few times.
const LARGEST_FILE: u64 = 64 << 20;

pub(super) struct Walk<'a> {
    pub(super) top: &'a Path,
    /// The files that only Compose reads.
    pub(super) left_out: &'a [PathBuf],
    /// Whether only a build reads it.
    pub(super) is_context: bool,
    pub(super) source: Source,
}

impl Walk<'_> {
    /// The name below the top, the path and the version of each file and folder. The error says why none can be sent.
    pub(super) fn run(&self) -> Result<Vec<(String, PathBuf, Version)>, String> {
        if self.top.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            return Ok(Vec::new());
        }
        let mut all = Vec::new();
        for (name, found) in self.list()? {
            let path = below(self.top, &name);
            let (mode, owner) = self.source.rights(&found);
            let mut version = Version { mode, owner, ..Version::default() };
            if found.is_file() {
                let content = fs::read(&path).map_err(unreadable(&path))?;
                version.sha256 = sha256(&content);
                version.bytes = content.len() as u64;
            }
            all.push((name, path, version));
        }
        Ok(all)
    }

    /// Follows the links that stay inside.
    fn list(&self) -> Result<Vec<(String, fs::Metadata)>, String> {
        let real = self.top.canonicalize().map_err(unreadable(self.top))?;
        let rules =
            if self.is_context { fs::read_to_string(self.top.join(".dockerignore")).ok() } else { None };
        let mut all = Vec::new();
        let mut open = vec![String::new()];
        let mut bytes = 0;
        while let Some(name) = open.pop() {
            let path = below(self.top, &name);
            if path.is_symlink() && !path.canonicalize().is_ok_and(|target| target.starts_with(&real)) {
                return Err(format!("the link {} leads out of it", path.display()));
            }
            let found = path.metadata().map_err(unreadable(&path))?;
            if found.is_dir() {
                let inside = self.names_in(&path)?.into_iter();
                open.extend(inside.filter(|name| !is_ignored(name, rules.as_deref().unwrap_or_default())));
            } else if !found.is_file() {
                continue;
            } else if found.len() > LARGEST_FILE {
                return Err(format!("{} is larger than {} MiB", path.display(), LARGEST_FILE >> 20));
            }
            bytes += found.len();
            if all.len() + open.len() > MOST_FILES || bytes > MOST_BYTES {
                return Err(format!("it has more than {MOST_FILES} files or {} MiB", MOST_BYTES >> 20));
            }
            all.push((name, found));
        }
        Ok(all)
    }

    fn names_in(&self, folder: &Path) -> Result<Vec<String>, String> {
        let mut names = Vec::new();
        for entry in fs::read_dir(folder).map_err(unreadable(folder))? {
            let path = entry.map_err(unreadable(folder))?.path();
            let name = path.strip_prefix(self.top).ok().and_then(Path::to_str);
            let name = name.ok_or_else(|| format!("the name of {} is not UTF-8", path.display()))?;
            let is_of_a_tool = [".git", ".gitkeep", ".DS_Store"].iter().any(|own| path.ends_with(own))
                || name.contains(".skep-");
            if !is_of_a_tool && !self.left_out.contains(&path) {
                names.push(name.to_owned());
            }
        }
        Ok(names)
    }
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{} cannot be read: {error}", path.display())
}

/// Whether a plain name in a `.dockerignore` leaves a path out for certain. The builder applies all its rules again.
fn is_ignored(name: &str, rules: &str) -> bool {
    let mut rules = rules.lines().map(str::trim);
    let names_it = |rule: &str| match rule.strip_prefix("**/") {
        Some(end) => !end.is_empty() && Path::new(name).ends_with(end),
        None => plain(rule) == name,
    };
    let may_be_excepted = |rule: &str| {
        let start = plain(rule).split(['*', '?', '[']).next().unwrap_or_default();
        start.starts_with(name) || name.starts_with(start)
    };
    name != ".dockerignore"
        && !rules.clone().filter_map(|rule| rule.strip_prefix('!')).any(may_be_excepted)
        && rules.any(names_it)
}

fn plain(rule: &str) -> &str {
    rule.trim().trim_start_matches("./").trim_matches('/')
}
