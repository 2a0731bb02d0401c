//! Reads past runs from their journals.
//!
//! A journal may be cut off at any point, because its run may have been killed. It may also hold lines of a newer or
//! older skep. Lines that cannot be read are skipped and counted.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use skep_event::{Event, Outcome, Summary};
use skep_inventory::model::NodeName;
use skep_plan::plan::undo::{PastAction, PastRun, PastStep};
use skep_plan::plan::{Action, PhaseName, Plan};

/// The end of a journal's file name, after the run's ID.
pub(super) const SUFFIX: &str = ".jsonl";

/// The name that users can give for the newest run.
const LAST: &str = "last";

/// A past run.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    /// The run's ID.
    pub id: String,
    /// The events that can be read.
    pub events: Vec<Event>,
    /// How many lines this version of skep does not understand.
    pub unread: usize,
    /// Whether the last line is cut off.
    pub cut: bool,
    /// Whether the run is still going on.
    pub alive: bool,
}

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// Everything was done, or there was nothing to do.
    Ok,
    /// Something failed or was refused.
    Failed,
    /// The user stopped the run, or it ended before its first step.
    Stopped,
    /// The journal has no end: the run was killed, or the computer was switched off.
    Killed,
    /// The run is still going on.
    Running,
}

/// Why no past run was found.
#[derive(Debug, thiserror::Error)]
pub enum FindRunError {
    /// The journals cannot be read.
    #[error("the journals in {} cannot be read: {cause}", folder.display())]
    Folder {
        /// The folder of the journals.
        folder: PathBuf,
        /// The error of the operating system.
        cause: io::Error,
    },
    /// There are no past runs.
    #[error("there is no past run in {}", folder.display())]
    Empty {
        /// The folder of the journals.
        folder: PathBuf,
    },
    /// No run matches.
    #[error("no past run is called `{sought}`")]
    Unknown {
        /// The text that the user gave.
        sought: String,
    },
    /// Several runs match.
    #[error("`{sought}` matches several runs: {}", candidates.join(", "))]
    Ambiguous {
        /// The text that the user gave.
        sought: String,
        /// The newest runs that match.
        candidates: Vec<String>,
    },
}

/// The IDs of all past runs, the newest first.
///
/// # Errors
/// Fails if the folder exists but cannot be read.
pub fn list(state: &Path) -> Result<Vec<String>, FindRunError> {
    let folder = state.join("runs");
    let entries = match fs::read_dir(&folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(cause) => return Err(FindRunError::Folder { folder, cause }),
    };
    let id = |entry: fs::DirEntry| Some(entry.file_name().to_str()?.strip_suffix(SUFFIX)?.to_owned());
    let mut ids: Vec<String> = entries.flatten().filter_map(id).collect();
    ids.sort_unstable_by(|one, other| other.cmp(one));
    Ok(ids)
}

/// Finds the ID of a run. `sought` is `last`, or any part of the ID that no other run has.
///
/// # Errors
/// Fails if no run matches, or several do.
pub fn find(state: &Path, sought: &str) -> Result<String, FindRunError> {
    let ids = list(state)?;
    let Some(newest) = ids.first() else { return Err(FindRunError::Empty { folder: state.join("runs") }) };
    if sought == LAST {
        return Ok(newest.clone());
    }
    if ids.iter().any(|id| id == sought) {
        return Ok(sought.to_owned());
    }
    let mut candidates: Vec<String> = ids.into_iter().filter(|id| id.contains(sought)).collect();
    match candidates.len() {
        0 => Err(FindRunError::Unknown { sought: sought.to_owned() }),
        1 => Ok(candidates.remove(0)),
        _ => {
            candidates.truncate(5);
            Err(FindRunError::Ambiguous { sought: sought.to_owned(), candidates })
        }
    }
}

impl Record {
    /// Reads the journal of one run.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn read(state: &Path, id: &str) -> io::Result<Self> {
        let path = state.join("runs").join(format!("{id}{SUFFIX}"));
        let record = Self::parse(id, &String::from_utf8_lossy(&fs::read(&path)?));
        // A run keeps its journal locked until it ends.
        let alive = matches!(
            Flock::lock(File::open(&path)?, FlockArg::LockSharedNonblock),
            Err((_, nix::Error::EWOULDBLOCK))
        );
        Ok(Self { alive, ..record })
    }

    /// Parses the text of a journal.
    pub fn parse(id: &str, text: &str) -> Self {
        let mut record = Self { id: id.to_owned(), events: Vec::new(), unread: 0, cut: false, alive: false };
        for line in text.split_inclusive('\n').filter(|line| !line.trim().is_empty()) {
            match serde_json::from_str(line) {
                Ok(event) => record.events.push(event),
                Err(_) if !line.ends_with('\n') => record.cut = true,
                Err(_) => record.unread += 1,
            }
        }
        record
    }

    /// The first event, which says what was run.
    pub fn started(&self) -> Option<&Event> {
        self.events.iter().find(|event| matches!(event, Event::Started { .. }))
    }

    /// The summary at the end of the run. None if the run has not ended properly.
    pub fn summary(&self) -> Option<&Summary> {
        self.events.iter().find_map(|event| match event {
            Event::Finished { summary } => Some(summary),
            _ => None,
        })
    }

    /// How the run ended.
    pub fn ending(&self) -> Ending {
        match self.summary() {
            None if self.alive => Ending::Running,
            None if !self.has_begun() => Ending::Stopped,
            None => Ending::Killed,
            Some(summary) if summary.exit_code == 0 => Ending::Ok,
            Some(summary) if summary.nodes.iter().any(|node| node.outcome == Outcome::Stopped) => {
                Ending::Stopped
            }
            Some(_) if self.events.contains(&Event::Declined) => Ending::Stopped,
            Some(_) => Ending::Failed,
        }
    }

    fn has_begun(&self) -> bool {
        self.events
            .iter()
            .any(|event| matches!(event, Event::StepStarted { .. } | Event::ServiceStarted { .. }))
    }

    /// How many steps were done.
    pub fn changes(&self) -> usize {
        self.events.iter().filter(|event| matches!(event, Event::StepDone { .. })).count()
    }

    /// Everything that the run did, in order. An undo is planned from this.
    pub fn past_run(&self) -> PastRun {
        let mut past_run = PastRun { run: self.id.clone(), unread: self.unread, ..PastRun::default() };
        let mut plan: Option<&Plan> = None;
        let mut begun: BTreeMap<&NodeName, &str> = BTreeMap::new();
        for event in &self.events {
            match event {
                Event::Started { nodes, cluster, .. } => {
                    past_run.nodes.clone_from(nodes);
                    past_run.cluster.clone_from(cluster);
                }
                Event::Surveyed { node, machine: Some(machine) } => {
                    past_run.machines.insert(node.clone(), machine.clone());
                }
                Event::Planned { plan: made } => plan = Some(made),
                Event::StepStarted { node, title, .. } => drop(begun.insert(node, title)),
                Event::StepFailed { node, .. } => drop(begun.remove(node)),
                Event::StepDone { node, phase, step, receipt, swarm, .. } => {
                    let title = begun.remove(node);
                    let action = action_without_receipt(plan, *phase, *step);
                    let what = match (receipt, action) {
                        (Some(receipt), _) => Some(PastAction::Change(receipt.clone())),
                        (None, Some(Action::Swarm(action))) => {
                            Some(PastAction::Swarm(action.clone(), swarm.clone()))
                        }
                        (None, Some(Action::Backup(action))) if action.is_about_data() => {
                            past_run.about_data.push((node.clone(), action.clone()));
                            continue;
                        }
                        (None, Some(other)) => {
                            let title = title.map_or_else(|| other.describe().title, str::to_owned);
                            past_run.lasting.push((node.clone(), title));
                            continue;
                        }
                        (None, None) => None,
                    };
                    let done = what.map(|what| PastStep { node: node.clone(), phase: *phase, what });
                    past_run.unread += usize::from(done.is_none());
                    past_run.list.extend(done);
                }
                _ => {}
            }
        }
        past_run.open = begun.into_iter().map(|(node, title)| (node.clone(), title.to_owned())).collect();
        past_run
    }
}

/// The planned action of a step. None if it changes a resource, because such a step has a receipt.
fn action_without_receipt(plan: Option<&Plan>, phase: PhaseName, step: usize) -> Option<&Action> {
    // The plan of an undo may have two phases of the same name.
    let phases = plan?.phases.iter().filter(|found| found.name == phase);
    let mut actions = phases.filter_map(|found| found.steps.iter().nth(step)).map(|step| &step.action);
    actions.find(|action| !matches!(action, Action::Change(_)))
}

#[cfg(test)]
mod tests {
    use skep_plan::plan::swarm::SwarmAction;
    use skep_plan::plan::{Phase, Repair, Step};

    use super::*;

    fn state(ids: &[&str]) -> tempfile::TempDir {
        let state = tempfile::tempdir().unwrap();
        fs::create_dir(state.path().join("runs")).unwrap();
        for id in ids {
            fs::write(state.path().join("runs").join(format!("{id}{SUFFIX}")), "").unwrap();
        }
        fs::write(state.path().join("runs/notes.txt"), "").unwrap();
        state
    }

    #[test]
    fn runs_are_found_by_any_part_that_only_they_have() {
        let state = state(&["20260101T100000-7", "20260101T110000-8", "20260102T100000-77"]);
        assert_eq!(list(state.path()).unwrap()[0], "20260102T100000-77");
        let table = [
            ("last", Ok("20260102T100000-77")),
            ("20260101T100000-7", Ok("20260101T100000-7")),
            ("0102T", Ok("20260102T100000-77")),
            ("-8", Ok("20260101T110000-8")),
            ("20260101", Err("matches several runs: 20260101T110000-8, 20260101T100000-7")),
            ("nothing", Err("no past run is called `nothing`")),
        ];
        for (sought, expected) in table {
            match (find(state.path(), sought), expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, expected),
                (Err(error), Err(told)) => assert!(error.to_string().contains(told), "{error}"),
                (found, _) => panic!("{sought}: {found:?}"),
            }
        }
        let none = tempfile::tempdir().unwrap();
        assert!(list(none.path()).unwrap().is_empty());
        assert!(matches!(find(none.path(), "last"), Err(FindRunError::Empty { .. })));
    }

    #[test]
    fn a_journal_that_ends_anywhere_is_read_so_far() {
        let whole = r#"{"event":"step_started","node":"n1","phase":"swarm","step":0,"title":"make it"}
{"event":"invented_later","node":"n1"}

not even JSON
{"event":"stopping"}
"#;
        let record = Record::parse("r", whole);
        assert_eq!((record.events.len(), record.unread, record.cut), (2, 2, false));
        assert_eq!(record.ending(), Ending::Killed);
        for end in 0..whole.len() {
            let cut = Record::parse("r", &whole[..end]);
            assert!(cut.events.len() <= 2 && cut.unread <= 2);
            assert!(record.events.starts_with(&cut.events), "cut at {end}");
        }
        assert!(Record::parse("r", &whole[..20]).cut);
    }

    #[test]
    fn what_nothing_puts_back_is_told_by_its_title_and_is_no_riddle() {
        let steps = [
            Action::Repair(Repair::HostKeys),
            Action::Swarm(SwarmAction::Undrain { node_id: "id-n1".to_owned() }),
        ];
        let steps = steps.map(|action| Step { node: "n1".into(), action }).to_vec();
        let phases = vec![Phase { name: PhaseName::Engine, steps }];
        let plan = Plan::new(phases);
        let done = |step| Event::StepDone {
            node: "n1".into(),
            phase: PhaseName::Engine,
            step,
            ms: 1,
            receipt: None,
            swarm: None,
        };
        let events = vec![Event::Planned { plan }, done(0), done(1), done(2)];
        let record = Record { id: "r".to_owned(), events, unread: 0, cut: false, alive: false };
        let past_run = record.past_run();
        assert_eq!(
            past_run.lasting,
            [("n1".into(), "make SSH host keys of its own, and record them on this computer".to_owned())]
        );
        assert_eq!((past_run.list.len(), past_run.unread), (1, 1));
    }

    #[test]
    fn a_run_is_alive_as_long_as_it_holds_its_journal() {
        let state = tempfile::tempdir().unwrap();
        let journal = crate::apply::Journal::begin(state.path(), "r1").unwrap();
        journal.record(&Event::Stopping);
        assert_eq!(Record::read(state.path(), "r1").unwrap().ending(), Ending::Running);
        drop(journal);
        let record = Record::read(state.path(), "r1").unwrap();
        assert_eq!((record.ending(), record.events.len()), (Ending::Stopped, 1), "it began nothing");
    }
}
