//! The Docker engine's options: `/etc/docker/daemon.json`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use skep_docker::END_LIVE_RESTORE;

use super::Effect;
use crate::host::{Fault, Host, processes};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

pub(super) mod engine;
pub(super) mod live_restore;
mod log_options;
mod merge;
pub mod relocation;
pub mod swarm;
pub mod written;

pub use relocation::Relocation;

/// Where the engine reads its options.
pub const FILE: &str = "/etc/docker/daemon.json";

/// Options that the engine should have. Other options in its file stay, unless skep has written them.
pub enum Daemon {}

/// The engine's options as they should be.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Desired {
    /// Options to merge into the file: objects key by key, everything else is replaced.
    pub options: Map<String, Value>,
    /// Where the engine's data are now. If the options name another place, the data move there.
    pub data: Option<PathBuf>,
    /// Whether the data include the state of a swarm.
    #[serde(default)]
    pub in_swarm: bool,
}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The file's text. None if the file does not exist.
    pub text: Option<String>,
    /// Whether an engine runs.
    pub running: bool,
    /// Whether the file was written after the engine started, so the engine has not read it.
    pub stale: bool,
    /// The options that skep has written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub written: Vec<written::Written>,
}

/// A change of the file. If the engine runs, it is restarted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The file's text now. None if the file does not exist.
    pub before: Option<String>,
    /// The file's text afterwards. None if the file is removed.
    pub after: Option<String>,
    /// Whether a running engine is restarted.
    pub restart: bool,
    /// Where the engine's data move before the restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub relocation: Option<Relocation>,
}

impl Observed {
    /// The options in the file.
    ///
    /// # Errors
    /// Fails if the file is not a JSON object, and names the line and column.
    pub fn options(&self) -> Result<Map<String, Value>, Problem> {
        options(&self.text)
    }

    /// The file without the options that skep has written and that `wanted` lacks.
    pub fn without_unwanted(&self, wanted: &Map<String, Value>) -> Self {
        let unwanted = written::unwanted(&self.written, &self.options().unwrap_or_default(), wanted);
        Self { text: merge::take_back(self.text.clone(), &unwanted), ..self.clone() }
    }

    /// The file's text with the `wanted` options.
    fn text_with(&self, wanted: &Map<String, Value>) -> Result<Option<String>, Problem> {
        let kept = self.without_unwanted(wanted).text;
        let merged = merge::merge(kept.as_deref(), wanted).map_err(|error| unreadable(&error))?;
        let outdated = log_options::outdated(&self.options()?, &options(&merged)?, wanted);
        let removals = outdated.into_iter().map(|name| (vec![log_options::OPTIONS.to_owned(), name], None));
        Ok(merge::set_all(merged, removals.collect()))
    }
}

impl Kind for Daemon {
    type Key = ();
    type Desired = Desired;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(_: &Desired) {}

    fn observe_one((): &(), host: &Host) -> Result<Observed, Fault> {
        let text = host.read_text(FILE)?;
        let running = processes::find(host);
        let stale = running.as_ref().map_or(Ok(false), |process| engine::is_stale(host, FILE, process))?;
        Ok(Observed { text, running: running.is_some(), stale, written: written::read(host) })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Change>, Problem> {
        let before = observed.text.clone();
        let after = observed.text_with(&desired.options)?;
        check(&options(&after)?, &desired.options)?;
        let relocation = match &desired.data {
            Some(data) => Relocation::between(&options(&before)?, &options(&after)?, data, desired.in_swarm)?,
            None => None,
        };
        let unknown_to_engine = observed.stale && !desired.options.is_empty();
        let restart = observed.running && (before != after || unknown_to_engine || relocation.is_some());
        let wanted = before != after || restart || relocation.is_some();
        Ok(wanted.then_some(Change { before, after, restart, relocation }))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        if let Some(text) = &change.after {
            engine::validate(host, text)?;
        }
        // The engine may have started since the plan was made, because an earlier step of the same plan installs it. An
        // engine that fails and is started again and again may have no process right now, but may work with new options.
        let runs = change.restart || processes::find(host).is_some();
        if let Some(relocation) = &change.relocation {
            relocation.copy(host, progress).inspect_err(|_| {
                if runs {
                    let _ = engine::restart(host);
                }
            })?;
        }
        if let Some(file) = change.file() {
            write(&file, host)?;
        }
        if runs {
            progress(Progress::text("restarting docker"));
            engine::restart(host).map_err(|fault| roll_back(change, host, fault))?;
        }
        if let Some(relocation) = &change.relocation {
            relocation.put_aside(host)?;
        }
        if runs && *change == Change::restart() {
            host.write_system_file(crate::marks::ENGINE_RESTARTED, "")?;
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        (receipt.before != receipt.after).then(|| Change {
            before: receipt.after.clone(),
            after: receipt.before.clone(),
            restart: receipt.restart,
            relocation: receipt.relocation.as_ref().map(Relocation::reversed),
        })
    }

    fn key_of(_: &Change) -> Option<()> {
        Some(())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let mut foreign = Vec::new();
        let file = change.file().and_then(|file| file.rest(observed.text.as_deref(), &mut foreign));
        // The file was written, but the run ended before the engine had restarted.
        let unknown_to_engine = foreign.is_empty() && observed.stale;
        let restart = observed.running && (file.is_some() || unknown_to_engine);
        let before = file.map_or(change.after.clone(), |file| file.before);
        let relocation = change.relocation.clone().filter(|_| before != change.after);
        let left = Change { before, after: change.after.clone(), restart, relocation };
        Remainder { change: (restart || left.file().is_some()).then_some(left), foreign }
    }

    fn describe(change: &Change) -> Description {
        let title = match (&change.relocation, change.file()) {
            (Some(Relocation { from, to }), _) => format!(
                "change {FILE} and move the engine's data from {} to {}",
                from.display(),
                to.display()
            ),
            (None, Some(file)) => format!("{} {FILE}", file.verb()),
            (None, None) if change.after.is_none() => "restart docker".to_owned(),
            (None, None) => format!("restart docker, which runs without the options of {FILE}"),
        };
        let effect = Effect::restart_if(change.restart);
        Description { title, text: change.file(), effect }
    }
}

impl Change {
    /// Restarts the engine and changes nothing else.
    pub fn restart() -> Self {
        Self { before: None, after: None, restart: true, relocation: None }
    }

    fn file(&self) -> Option<TextChange> {
        TextChange::between(FILE, self.before.as_deref(), self.after.as_deref())
    }
}

fn write(file: &TextChange, host: &Host) -> Result<(), Fault> {
    file.make(host)?;
    let [before, after] = [&file.before, &file.after].map(|text| options(text).unwrap_or_default());
    written::note(host, &before, &after)
}

fn options(text: &Option<String>) -> Result<Map<String, Value>, Problem> {
    merge::parse(text.as_deref().unwrap_or_default()).map_err(|error| unreadable(&error))
}

fn unreadable(error: &serde_json::Error) -> Problem {
    let (line, column) = (error.line(), error.column());
    // The error's own text ends with the place, which the message names already.
    let text = error.to_string();
    let cause = text.split(" at line ").next().unwrap_or_default();
    Problem {
        message: format!("{FILE} cannot be read at line {line}, column {column}: {cause}"),
        help: format!(
            "correct {FILE} on the host, or move it away; skep only adds to a file that it understands"
        ),
    }
}

/// Fails for `live-restore`, which a swarm refuses from each engine, no matter where it is set.
fn check(result: &Map<String, Value>, asked: &Map<String, Value>) -> Result<(), Problem> {
    let name = live_restore::OPTION;
    if result.get(name) != Some(&Value::Bool(true)) {
        return Ok(());
    }
    let (place, help) = if asked.contains_key(name) {
        let place = "`engine.options` in the inventory";
        (place, format!("remove `{name}` from {place}"))
    } else {
        (FILE, format!("{END_LIVE_RESTORE}; a restart by hand may leave containers stopped"))
    };
    Err(Problem {
        message: format!("a swarm does not work with `{name}: true`, which is set by {place}"),
        help,
    })
}

/// Restores the previous options and restarts the engine with them. Returns the fault, with the outcome added.
fn roll_back(change: &Change, host: &Host, fault: Fault) -> Fault {
    let Some(file) = change.file() else { return fault };
    let back = write(&file.reversed(), host).and_then(|()| engine::restart(host));
    let outcome = match back {
        Ok(()) => {
            let copy = change.relocation.as_ref().map(|moved| moved.give_up(host)).unwrap_or_default();
            format!("the previous options are back and docker runs with them{copy}")
        }
        Err(second) => format!("putting the previous options back failed too: {}", second.cause),
    };
    Fault { cause: format!("{}\n{outcome}", fault.cause), ..fault }
}
