//! Completions for shells. The shell asks skep itself, so that names come from the current inventory.

use std::ffi::OsString;

use clap::CommandFactory;
use clap_complete::Shell;
use clap_complete::engine::CompletionCandidate;
use clap_complete::env::{CompleteEnv, Shells};
use skep_event::Event;
use skep_exec::apply::{Record, list, state_dir};

use super::args::Arguments;
use crate::run::console::candidates::{candidate, value_of};
use crate::run::failure::Failure;

/// The environment variable with which a shell asks for completions.
const VARIABLE: &str = "COMPLETE";

/// If a shell asks for completions, answers it and ends the process.
pub(super) fn answer() {
    CompleteEnv::with_factory(Arguments::command).var(VARIABLE).complete();
}

/// The script that a shell must read when it starts.
pub(super) fn script(shell: Shell) -> Result<String, Failure> {
    let shells = Shells::builtins();
    let name = shell.to_string();
    let writer = shells.completer(&name).expect("both lists of shells are the same");
    let mut script = Vec::new();
    let written = writer.write_registration(VARIABLE, "skep", "skep", "skep", &mut script);
    written.map_err(Failure::failed)?;
    let mut script = String::from_utf8_lossy(&script).into_owned();
    if shell == Shell::Zsh {
        script += ON_FIRST_CALL;
    }
    Ok(script)
}

/// zsh reads the file only at the first completion, and then expects an answer from it.
const ON_FIRST_CALL: &str = "
if [[ $funcstack[1] == _skep ]]; then
    _clap_dynamic_completer_skep \"$@\"
fi
";

/// Past runs, each with its command, cluster and number of changes.
pub(super) fn runs() -> Vec<CompletionCandidate> {
    let state = state_dir();
    let described = |id: String| {
        let record = Record::read(&state, &id).ok()?;
        let Some(Event::Started { command, cluster, .. }) = record.started() else { return None };
        Some(
            candidate(&id).help(Some(format!("{command} on {cluster}, {} changes", record.changes()).into())),
        )
    };
    let newest = list(&state).unwrap_or_default().into_iter().take(20);
    newest.filter_map(described).chain([candidate("last")]).collect()
}

/// The checks of an audit, with their titles.
pub(super) fn checks() -> Vec<CompletionCandidate> {
    skep_audit::CHECKS.iter().map(|check| candidate(check.id).help(Some(check.title.into()))).collect()
}

/// The labs of this computer.
pub(super) fn labs() -> Vec<CompletionCandidate> {
    skep_lab::list().unwrap_or_default().iter().map(|lab| candidate(lab.name())).collect()
}

/// The nodes of the lab that the unfinished command names.
pub(super) fn lab_nodes() -> Vec<CompletionCandidate> {
    let typed: Vec<OsString> = std::env::args_os().collect();
    let name = value_of(&typed, "--name", "--name").unwrap_or_else(|| "lab".into());
    let lab = skep_lab::find(&name.to_string_lossy()).ok().flatten();
    lab.iter().flat_map(skep_lab::Lab::nodes).map(|node| candidate(&node.name)).collect()
}
