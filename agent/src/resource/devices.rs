//! The devices that tasks may get, and the wrapper around runc that grants them.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::text::in_the_way;
use crate::devices::{LIST, ONE_WRITER, REPLUG, WRAPPER};
use crate::host::{Fault, Host};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// The devices of a host, and [`ONE_WRITER`]. With an empty list, it has no wrapper.
#[derive(Debug)]
pub enum Devices {}

const RULE: &str = "/etc/udev/rules.d/90-skep-devices.rules";

/// The observed state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The list. It is written first and removed last, so it shows that the wrapper is skep's. None if there is none.
    pub listed: Option<Vec<PathBuf>>,
    /// Whether a file is in the place of the wrapper.
    pub has_program: bool,
    /// Whether that is the agent which reads this, and udev has its rule.
    pub is_current: bool,
}

/// Another list, or another build of the wrapper.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The list before.
    pub before: Vec<PathBuf>,
    /// The list afterwards.
    pub after: Vec<PathBuf>,
}

impl Kind for Devices {
    type Key = ();
    type Desired = Vec<PathBuf>;
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key(_: &Vec<PathBuf>) {}

    fn observe(keys: &[()], host: &Host) -> Result<Vec<Observed>, Fault> {
        let listed = host.read_text(LIST)?.map(|text| text.lines().map(PathBuf::from).collect::<Vec<_>>());
        let is_current =
            listed.is_some() && host.is_this_program(WRAPPER) && host.read_text(RULE)? == Some(rule());
        Ok(vec![Observed { listed, has_program: host.metadata(WRAPPER)?.is_some(), is_current }; keys.len()])
    }

    fn diff(desired: &Vec<PathBuf>, observed: &Observed) -> Result<Option<Change>, Problem> {
        match &observed.listed {
            None if desired.is_empty() => Ok(None),
            None if observed.has_program => Err(Problem {
                help: "if it is your runc, move it to /usr/local/bin: the wrapper runs it from there"
                    .to_owned(),
                ..in_the_way(
                    WRAPPER.as_ref(),
                    "skep's wrapper for `devices` and `one_writer`",
                    "another file",
                )
            }),
            Some(listed) if listed == desired && !desired.is_empty() && observed.is_current => Ok(None),
            listed => Ok(Some(Change { before: listed.clone().unwrap_or_default(), after: desired.clone() })),
        }
    }

    fn apply(change: &Change, host: &Host, _: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        let Some(list) = text(&change.after) else {
            return [RULE, WRAPPER, LIST]
                .iter()
                .try_for_each(|path| host.remove_file(path))
                .map(|()| change.clone());
        };
        let (program, (uid, gid)) =
            (fs::read("/proc/self/exe").map_err(|error| Fault::new("the agent", error))?, host.owner()?);
        host.write_system_file(LIST, &list)?;
        host.write_atomically(WRAPPER, &program, 0o755, uid, gid)?;
        host.write_system_file(RULE, &rule())?;
        // udev may not run, and it notices new rules after a moment anyway.
        let _ = host.run("udevadm", &["control", "--reload"]);
        Ok(change.clone())
    }

    fn undo(Change { before, after }: &Change) -> Option<Change> {
        (before != after).then(|| Change { before: after.clone(), after: before.clone() })
    }

    fn key_of(_: &Change) -> Option<()> {
        Some(())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let now = observed.listed.clone().unwrap_or_default();
        match Self::diff(&change.after, observed) {
            Ok(left) if now == change.before || now == change.after => Remainder::of(left),
            _ => Remainder::foreign(format!("{LIST} or {WRAPPER} was changed since")),
        }
    }

    fn describe(Change { before, after }: &Change) -> Description {
        let parts = |list: &[PathBuf]| -> (Vec<_>, Vec<_>) {
            list.iter().cloned().partition(|it| it == Path::new(ONE_WRITER))
        };
        let ((waited, had), (waits, has)) = (parts(before), parts(after));
        let devices = match has.is_empty() {
            true => "give no devices to new tasks",
            false => "let tasks open the listed devices",
        };
        let writers = match waits.is_empty() {
            true => "start tasks without waiting for their predecessors",
            false => "let tasks with files wait for their predecessors",
        };
        let jobs = [(had != has).then_some(devices), (waited != waits).then_some(writers)];
        let jobs = Vec::from_iter(jobs.into_iter().flatten()).join(" and ");
        let title = match (jobs.is_empty(), after.is_empty()) {
            (true, true) => format!("remove the wrapper {WRAPPER}"),
            (true, false) => format!("renew the wrapper {WRAPPER}"),
            (false, true) => format!("{jobs}, and remove the wrapper {WRAPPER}"),
            (false, false) => format!("{jobs}, through the wrapper {WRAPPER}"),
        };
        let text = TextChange::between(LIST, text(before).as_deref(), text(after).as_deref());
        Description { text: text.filter(|_| had != has), ..Description::line(title) }
    }
}

fn text(paths: &[PathBuf]) -> Option<String> {
    (!paths.is_empty()).then(|| paths.iter().map(|path| format!("{}\n", path.display())).collect())
}

fn rule() -> String {
    format!(
        "# Written by skep: a task restarts if its device is plugged in again.\n\
         ACTION==\"add\", ENV{{DEVNAME}}==\"?*\", RUN+=\"{WRAPPER} {REPLUG}\"\n"
    )
}
