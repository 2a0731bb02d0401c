//! Turns the inventories of other tools into one for skep.
//!
//! `ini`, `ansible_yaml` and `cluster` read the hosts from a file. `ansible` and `roles` find out what their variables
//! and groups mean. `fit` makes the nodes pass the inventory's checks, and `draft` writes them. Everything that is not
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
mod secrets;
mod ssh_args;
mod template;
mod word;
mod words;

use std::path::Path;

pub use format::{Format, UnknownFormat};

use self::draft::Draft;
use self::findings::Findings;
use super::diagnostic::{Diagnostic, Diagnostics, Severity};
use super::load::{DEFAULT_PATH, Surroundings, read, read_text};
use super::model::Role;
use super::yaml::{Dialect, documents};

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
    let mut imported = import_text(path, &read_text(path, "file")?, format, name)?;
    if imported.format.is_ansible() {
        let unread = unread_folders(path).into_iter().chain(unread_settings(path));
        imported.findings = imported.findings.and(unread.collect());
    }
    Ok(imported)
}

fn warning(path: &Path, message: String, help: impl Into<String>) -> Diagnostic {
    Diagnostic { severity: Severity::Warning, ..Diagnostic::about_file(path, message, help) }
}

/// Warns if there are folders beside the file from which Ansible also reads variables.
fn unread_folders(path: &Path) -> Option<Diagnostic> {
    let there: Vec<_> =
        ["group_vars", "host_vars"].into_iter().filter(|name| path.with_file_name(name).exists()).collect();
    let message = format!("{} beside the file was not read", there.join(" and "));
    let help = "`ansible-inventory -i FILE --list --yaml > hosts.yml` adds them; then import hosts.yml";
    (!there.is_empty()).then(|| warning(path, message, help))
}

/// Warns if Ansible's own settings are beside the file, or one folder up. They may name the user and the key.
fn unread_settings(path: &Path) -> Option<Diagnostic> {
    let mut places = path.ancestors().skip(1).take(2).map(|folder| folder.join("ansible.cfg"));
    let settings = places.find(|place| place.is_file())?;
    let help = "write its `remote_user`, `private_key_file` and `remote_port` as `user`, `key` and `port` under `defaults`";
    Some(warning(path, format!("{} was not read", settings.display()), help))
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
    let diagnostics = |problems| Diagnostics::in_file(path, &hidden, problems);
    if let Some(problem) = format::refused(text) {
        return Err(diagnostics(vec![problem]));
    }
    let (format, reason) = match format {
        Some(named) => (named, "`--format` names it"),
        None => guess::guess(path, text),
    };
    let mut findings = Findings::default();
    let made = draft(text, format, &mut findings).and_then(|mut draft| {
        let name = fit::swarm_name(&draft, name, &mut findings);
        fit::nodes(&mut draft.hosts, &mut findings).map(|()| (draft, name))
    });
    let mut problems = findings.into_problems();
    let (draft, name) = match made {
        Ok(made) => made,
        Err(problem) => {
            problems.push(problem);
            return Err(diagnostics(problems).and(vec![taken_for(path, format, reason)]));
        }
    };
    let file = path.file_name().unwrap_or_default().to_string_lossy();
    let text = draft.write(&name, &format!("{} ({format})", file.escape_debug()));
    loads(&text).map_err(|problem| diagnostics(vec![problem]))?;
    let managers = draft.hosts.iter().filter(|host| host.node.role == Some(Role::Manager)).count();
    Ok(Imported { format, text, nodes: draft.hosts.len(), managers, findings: diagnostics(problems) })
}

/// Says which format a file without usable hosts was taken for, why, and which other formats there are.
fn taken_for(path: &Path, format: Format, reason: &str) -> Diagnostic {
    let others: Vec<_> = Format::NAMES.into_iter().filter(|name| *name != format.name()).collect();
    let message = format!("the file was read as {format}, because {reason}");
    let help = format!("if it has another format, name that with `--format`: {}", others.join(", "));
    warning(path, message, help)
}

/// An error that leads to the import, if the file certainly belongs to another tool. For files that skep cannot load.
pub fn refuse_other_tools(path: &Path) -> Option<Diagnostics> {
    // A pipe can only be read once.
    let text = path.is_file().then(|| read_text(path, "file").ok())??;
    let format = guess::certain(&text)?;
    let message = format!("this is {format}, and not an inventory for skep");
    let output = if path == Path::new(DEFAULT_PATH) { " -o FILE" } else { "" };
    let help = format!("`skep inventory import {}{output}` makes one from it", path.display());
    Some(Diagnostic::about_file(path, message, help).into())
}

fn draft(text: &str, format: Format, findings: &mut Findings) -> Result<Draft, Diagnostic> {
    let documents = || documents(text, Dialect::Imported);
    match format {
        Format::AnsibleIni => ansible::draft(&ini::read(text)?, findings),
        Format::AnsibleYaml => ansible::draft(&ansible_yaml::read(&documents()?[0], findings)?, findings),
        Format::K0sctl | Format::Launchpad => cluster::draft(&documents()?, format, findings),
    }
}

/// Checks that skep can load the result.
fn loads(text: &str) -> Result<(), Diagnostic> {
    let Err(wrong) = read(Path::new("result"), text, &Surroundings::any()) else { return Ok(()) };
    let why = wrong.iter().find(|one| one.is_error()).map_or("", |one| &one.message);
    let message = format!("the result is not a valid inventory: {why}");
    Err(Diagnostic::error(&(0..0), message, "this is a mistake of skep; please report it"))
}

#[cfg(test)]
mod tests;
