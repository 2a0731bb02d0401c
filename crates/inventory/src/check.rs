//! Checks an inventory file and fills in every default.
//!
//! There is one module per section. Each reports every problem and goes on, so that one run shows them all. The
//! resulting inventory may only be used if none of the problems is an error.

mod backup;
mod backup_holders;
pub(super) mod clients;
mod engine;
mod engine_source;
mod export_options;
mod external_shares;
mod firewall;
mod first_login;
mod floating;
mod hardware;
mod hooks;
mod named_files;
mod node_error;
mod nodes;
mod notify;
mod paths;
mod placed;
mod plugins;
mod serve;
mod shares;
mod stacks;
mod swarm;

pub(super) use first_login::KEEP;
pub(crate) use shares::nfs4_path;

use std::collections::HashSet;

use std::path::Path;

use super::diagnostic::{Diagnostic, Located};
use super::file::{self, File};
use super::load::Surroundings;
use super::located_value::{Spot, value};
use super::model::{Authorities, Boot, Inventory, Templates};

/// The name of a swarm whose inventory names none. It does not depend on the file's name, so the file can be renamed.
const DEFAULT_NAME: &str = "swarm";

/// Checks the sections and collects their problems.
struct Checker<'a> {
    file: &'a File,
    surroundings: &'a Surroundings,
    problems: Vec<Diagnostic>,
}

impl Checker<'_> {
    fn error(&mut self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.problems.push(Diagnostic::error(at, message, help));
    }

    fn warn(&mut self, at: &impl Located, message: impl Into<String>, help: impl Into<String>) {
        self.problems.push(Diagnostic::warning(at, message, help));
    }

    /// Reports an error whose message is the text and then `trouble`.
    fn refuse(&mut self, text: &Spot<String>, trouble: &str, help: impl Into<String>) {
        self.error(text, format!("`{}` {trouble}", text.escape_debug()), help);
    }

    /// The text. Refuses it unless it `fits`.
    fn require(&mut self, text: &Spot<String>, fits: bool, trouble: &str, help: &str) -> String {
        if !fits {
            self.refuse(text, trouble, help);
        }
        value(text)
    }

    /// The seconds that a hook or a freeze may take. Ten minutes without the key.
    fn time_limit(&mut self, seconds: Option<&Spot<u64>>) -> u64 {
        if let Some(seconds) = seconds.filter(|seconds| !(1..=86_400).contains(&seconds.value)) {
            self.error(seconds, "this is not a time from a second to a day", "write `90s`, `10m` or `1h`");
        }
        seconds.map_or(600, value)
    }
}

/// Whether the text is not empty, and has only ASCII letters, digits and these signs.
pub(crate) fn is_word(text: &str, signs: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
}

/// Whether the text is a word without capitals that begins with a letter or digit and has at most `longest` characters.
fn is_lower_name(text: &str, signs: &str, longest: usize) -> bool {
    let is_lower = !text.contains(|c: char| c.is_ascii_uppercase());
    is_word(text, signs) && is_lower && text.len() <= longest && !text.starts_with(|c| signs.contains(c))
}

fn texts(list: &[Spot<String>]) -> Vec<String> {
    list.iter().map(value).collect()
}

/// Each item with each one before it.
fn pairs<T>(items: &[T]) -> impl Iterator<Item = (&T, &T)> {
    items.iter().enumerate().flat_map(|(index, later)| items[..index].iter().map(move |first| (first, later)))
}

/// The first error in the keys of a node, checked without the rest of an inventory. Any key may be missing.
pub(super) fn node_mistake(node: &file::NodeKeys) -> Option<Diagnostic> {
    let mut checker =
        Checker { file: &File::default(), surroundings: &Surroundings::any(), problems: Vec::new() };
    checker.login(node);
    checker.labels(&node.labels);
    checker.advertise(node);
    checker.problems.into_iter().find(Diagnostic::is_error)
}

/// Turns the file into an inventory, and reports everything that is wrong with it.
pub(super) fn check(file: &File, path: &Path, surroundings: &Surroundings) -> (Inventory, Vec<Diagnostic>) {
    let mut checker = Checker { file, surroundings, problems: Vec::new() };
    let shares = checker.shares();
    let mut files = checker.placed();
    files.extend(checker.credentials(&shares));
    let inventory = Inventory {
        path: path.to_owned(),
        name: checker.swarm_name(),
        nodes: checker.nodes(),
        engine: checker.engine(),
        backup: checker.backup(&shares),
        shares,
        files,
        stacks: checker.stacks(),
        plugins: checker.plugins(),
        swarm: checker.swarm(),
        projects: checker.projects(),
        accepted: file.accept.iter().map(|id| id.trim().to_lowercase()).collect(),
        floating: checker.floating(),
        firewall: checker.firewall(),
        hardware: checker.hardware(),
        authorities: Authorities {
            file: file.ca.as_ref().map(|ca| checker.local_path(ca)),
            pem: String::new(),
        },
        boot: Boot::from(&file.boot),
        templates: checker.templates(),
        hooks: checker.hooks(),
        serve: checker.serve(),
        notify: checker.notify(),
    };
    // A mistake in `defaults` is found again at each node, but should be reported once.
    let mut seen = HashSet::new();
    checker.problems.retain(|problem| seen.insert((problem.span.start, problem.message.clone())));
    (inventory, checker.problems)
}

impl Checker<'_> {
    fn swarm_name(&mut self) -> String {
        let Some(name) = &self.file.name else { return DEFAULT_NAME.to_owned() };
        let fits = is_word(name, "._-") && name.len() <= 63;
        self.require(
            name,
            fits,
            "cannot be the name of a swarm",
            "use 1 to 63 letters, digits, `.`, `_`, `-`",
        )
    }

    /// The folder of templates. The templates themselves are read later.
    fn templates(&mut self) -> Templates {
        let folder = self.file.templates.as_ref().map(|folder| self.local_path(folder));
        Templates { folder, own: Vec::new() }
    }
}
