//! Turns the inventories of other tools into one for skep.
//!
//! `ini`, `ansible_yaml` and `cluster` read the hosts from a file. `ansible` and `roles` find out what their variables
//! and groups mean. `fit` adapts them to skep's rules, and `write` writes the inventory. Everything that is not
//! carried over is reported with its place. Secrets are never copied and never shown.

mod ansible;
mod ansible_yaml;
mod cluster;
mod draft;
mod findings;
mod fit;
mod format;
mod groups;
mod guess;
mod hide;
mod ini;
mod ranges;
mod roles;
mod ssh_args;
mod template;
mod word;
mod words;
mod write;
mod yaml;

use std::path::Path;

pub use format::{Format, UnknownFormat};

use self::draft::Draft;
use self::findings::Findings;
use self::guess::Guess;
use super::check::Problem;
use super::diagnostic::{Diagnostic, Diagnostics};
use super::load::{DEFAULT_PATH, Surroundings, read};
use super::parse::MAX_BYTES;
use crate::encoding;

/// The result of an import.
#[derive(Debug, Clone)]
pub struct Imported {
    /// The format it was read as.
    pub format: Format,
    /// The inventory. It loads without changes.
    pub text: String,
    /// How many nodes it has.
    pub nodes: usize,
    /// How many of them are managers.
    pub managers: usize,
    /// Warnings about the file: what was not carried over, and what else to check.
    pub findings: Diagnostics,
}

/// Makes an inventory from the file at `path`.
///
/// If the file has no name for the swarm, it gets `name`.
///
/// # Errors
/// Fails if the file cannot be read, or if none of its hosts can become a node.
pub fn import(path: &Path, format: Option<Format>, name: &str) -> Result<Imported, Diagnostics> {
    let text = text_of(path).map_err(|diagnostic| Diagnostics::new(vec![*diagnostic], ""))?;
    let mut imported = import_text(path, &text, format, name)?;
    let unread = unread_folders(path, imported.format)
        .into_iter()
        .chain(unread_settings(path, imported.format))
        .collect();
    imported.findings = imported.findings.and(unread);
    Ok(imported)
}

fn text_of(path: &Path) -> Result<String, Box<Diagnostic>> {
    let about =
        |message: String, help: &str| Box::new(Diagnostic::about_file(path, message, help.to_owned()));
    let cannot = |cause: std::io::Error| {
        about(format!("cannot read the file: {cause}"), "name the other tool's file with its hosts")
    };
    let length = std::fs::metadata(path).map_err(cannot)?.len();
    if length > MAX_BYTES as u64 {
        return Err(about(format!("the file has {length} bytes"), "that is too large for a list of hosts"));
    }
    let bytes = std::fs::read(path).map_err(cannot)?;
    encoding::decode(bytes)
        .map_err(|_| about("the file is not UTF-8 text".into(), "save it as UTF-8 in your editor"))
}

/// Warns if there are folders beside the file from which Ansible also reads variables.
fn unread_folders(path: &Path, format: Format) -> Option<Diagnostic> {
    let folder = path.parent().unwrap_or(Path::new(""));
    let there: Vec<_> =
        ["group_vars", "host_vars"].into_iter().filter(|name| folder.join(name).exists()).collect();
    if there.is_empty() || !format.is_ansible() {
        return None;
    }
    let message = format!("{} beside the file was not read", there.join(" and "));
    let help = "`ansible-inventory -i FILE --list --yaml > hosts.yml` adds them; then import hosts.yml";
    Some(Diagnostic::warning_about_file(path, message, help.to_owned()))
}

/// Warns if Ansible's own settings are beside the file, or one folder up. They may name the user and the key.
fn unread_settings(path: &Path, format: Format) -> Option<Diagnostic> {
    let mut places = path.ancestors().skip(1).take(2).map(|folder| folder.join("ansible.cfg"));
    let settings = places.find(|place| format.is_ansible() && place.is_file())?;
    let help = "write its `remote_user`, `private_key_file` and `remote_port` as `user`, `key` and `port` under `defaults`";
    Some(Diagnostic::warning_about_file(
        path,
        format!("{} was not read", settings.display()),
        help.to_owned(),
    ))
}

/// Like [`import`], but with the text of the file. Reads and writes no files.
///
/// # Errors
/// As with [`import`].
pub fn import_text(
    path: &Path,
    text: &str,
    format: Option<Format>,
    name: &str,
) -> Result<Imported, Diagnostics> {
    let hidden = hide::hide(text);
    let diagnostics = |problems: Vec<Problem>| {
        let list = problems.into_iter().map(|problem| problem.into_diagnostic(path, &hidden)).collect();
        Diagnostics::new(list, &hidden)
    };
    let mut findings = Findings::default();
    if let Some(problem) = format::refused(text) {
        return Err(diagnostics(vec![problem]));
    }
    let guess = guess::guess(path, text);
    let named = format;
    let format = named.unwrap_or(guess.format);
    let made = draft(text, format, &mut findings).and_then(|draft| {
        let name = fit::swarm_name(&draft, name, &mut findings);
        let engine = draft.engine.clone();
        Ok((fit::nodes(draft, &mut findings)?, engine, name))
    });
    let (nodes, engine, name) = match made {
        Ok(made) => made,
        Err(problem) => {
            let mut problems = findings.into_problems();
            problems.push(problem);
            return Err(diagnostics(problems).and(vec![taken_for(path, named, guess)]));
        }
    };
    let origin = origin(path, format);
    let cluster = write::Cluster { name: &name, nodes: &nodes, origin: &origin, engine: engine.as_deref() };
    let imported = Imported {
        format,
        text: write::write(&cluster),
        nodes: nodes.len(),
        managers: nodes.iter().filter(|node| node.manager).count(),
        findings: diagnostics(findings.into_problems()),
    };
    loads(&imported.text).map_err(|problem| diagnostics(vec![problem]))?;
    Ok(imported)
}

/// Says which format a file without usable hosts was taken for, why, and which other formats there are.
fn taken_for(path: &Path, named: Option<Format>, guess: Guess) -> Diagnostic {
    let Guess { format, reason } = guess;
    let (format, reason) = named.map_or((format, reason), |named| (named, "`--format` names it"));
    let others: Vec<_> = Format::NAMES.into_iter().filter(|name| *name != format.name()).collect();
    let message = format!("the file was read as {format}, because {reason}");
    let help = format!("if it has another format, name that with `--format`: {}", others.join(", "));
    Diagnostic::warning_about_file(path, message, help)
}

/// An error that leads to the import, if the file certainly belongs to another tool. For files that skep cannot load.
pub fn refuse_other_tools(path: &Path) -> Option<Diagnostics> {
    // A pipe can only be read once.
    let text = path.is_file().then(|| text_of(path).ok())??;
    let format = guess::certain(&text)?;
    let message = format!("this is {format}, and not an inventory for skep");
    let output = if path == Path::new(DEFAULT_PATH) { " -o FILE" } else { "" };
    let help = format!("`skep inventory import {}{output}` makes one from it", path.display());
    Some(Diagnostics::new(vec![Diagnostic::about_file(path, message, help)], ""))
}

fn draft(text: &str, format: Format, findings: &mut Findings) -> Result<Draft, Problem> {
    match format {
        Format::AnsibleIni => ansible::draft(&ini::read(text)?, findings),
        Format::AnsibleYaml => {
            let documents = yaml::documents(text)?;
            let Some(first) = documents.first() else {
                return Err(Problem::error(0..0, "the file is empty".into())
                    .help("an Ansible inventory begins with `all:`"));
            };
            ansible::draft(&ansible_yaml::read(first, findings)?, findings)
        }
        Format::K0sctl | Format::Launchpad => cluster::draft(&yaml::documents(text)?, format, findings),
    }
}

/// The file and its format, for the first lines of the result.
fn origin(path: &Path, format: Format) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    format!("{} ({format})", name.escape_debug())
}

/// Checks that skep can load the result.
fn loads(text: &str) -> Result<(), Problem> {
    let home = Some("/home".into());
    let here = Surroundings { folder: "/".into(), home, user: "root".into() };
    read(Path::new("result"), text, &here).map(drop).map_err(|wrong| {
        let first = wrong.iter().find(|one| one.severity == super::Severity::Error);
        let why = first.map(|one| one.message.clone()).unwrap_or_default();
        Problem::error(0..0, format!("the result is not a valid inventory: {why}"))
            .help("this is a mistake of skep; please report it")
    })
}

#[cfg(test)]
mod tests;
