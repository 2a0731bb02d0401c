//! `skep runs`: lists or shows past runs of this computer.

use clap::{Args, Subcommand};
use clap_complete::engine::ArgValueCandidates;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde_json::json;
use skep_event::Event;
use skep_exec::apply::{Ending, FindRunError, Record, find, list, state_dir};
use skep_view::report::{Cell, Table, Tone, retelling};

use super::complete;
use crate::run::commands::undo;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::options::Common;

#[derive(Debug, Args)]
pub(super) struct Runs {
    /// How many runs to list, the newest first
    #[arg(short = 'n', long, value_name = "NUMBER", default_value_t = 20)]
    pub(super) number: usize,
    #[command(subcommand)]
    pub(super) command: Option<RunsCommand>,
}

#[derive(Debug, Subcommand)]
pub(super) enum RunsCommand {
    /// Show a past run again; with -v every step, with --json its events
    #[command(after_help = "Example:\n  skep runs show last -v")]
    Show {
        /// Its ID, any unique part of it, or `last`
        #[arg(add = ArgValueCandidates::new(complete::runs))]
        run: String,
    },
}

pub(super) fn run(common: &Common, arguments: &Runs) -> Result<u8, Failure> {
    match &arguments.command {
        Some(RunsCommand::Show { run }) => show(common, run),
        None => overview(common, arguments.number),
    }
}

impl From<FindRunError> for Failure {
    fn from(error: FindRunError) -> Self {
        let (code, help) = match error {
            FindRunError::Folder { .. } => (exit::FAILED, "check the folder's permissions"),
            FindRunError::Empty { .. } => (exit::USAGE, "`skep up` starts the first one"),
            FindRunError::Unknown { .. } => (exit::USAGE, "`skep runs` lists them"),
            FindRunError::Ambiguous { .. } => (exit::USAGE, "type more of its ID"),
        };
        Self::new(code, error).help(help)
    }
}

/// A run in the list.
struct Row {
    record: Record,
}

fn overview(common: &Common, number: usize) -> Result<u8, Failure> {
    let printer = common.printer();
    let mut ids = list(&state_dir())?;
    let all = ids.len();
    ids.truncate(number);
    let rows = ids.iter().map(|id| Ok(Row { record: undo::read(id)? }));
    let rows = rows.collect::<Result<Vec<Row>, Failure>>()?;
    if common.json {
        rows.iter().for_each(|row| printer.json_line(row.json()));
        return Ok(exit::OK);
    }
    if rows.is_empty() {
        printer.note("no past runs; `skep up` starts the first one");
        return Ok(exit::OK);
    }
    let mut table = Table::new(&["run", "when", "command", "inventory", "nodes>", "ended", "changes>"]);
    rows.iter().for_each(|row| table.row(row.cells()));
    printer.table(&table);
    if all > rows.len() {
        printer.note(&format!("{} older runs; `skep runs -n {all}` lists all", all - rows.len()));
    }
    Ok(exit::OK)
}

impl Row {
    fn command(&self) -> String {
        match self.record.started() {
            Some(Event::Started { command, undoes: Some(undoes), .. }) => format!("{command} {undoes}"),
            Some(Event::Started { command, .. }) => command.to_string(),
            _ => String::new(),
        }
    }

    /// How many steps were done, images were pulled and services were changed.
    fn changes(&self) -> usize {
        let services = self
            .record
            .events
            .iter()
            .filter(|event| matches!(event, Event::ServiceDone { .. } | Event::ImageDone { .. }));
        self.record.changes() + services.count()
    }

    fn was_refused(&self) -> bool {
        let is_refusal = |event: &Event| match event {
            Event::Finished { summary } => summary.exit_code == exit::REFUSED,
            Event::StackPlanned { plan } => !plan.problems.is_empty(),
            _ => false,
        };
        self.record.ending() == Ending::Failed
            && self.changes() == 0
            && self.record.events.iter().any(is_refusal)
    }

    fn cells(&self) -> Vec<Cell> {
        let (cluster, nodes) = match self.record.started() {
            Some(Event::Started { cluster, nodes, .. }) => (cluster.as_str(), nodes.len()),
            _ => ("", 0),
        };
        let (ended, tone) =
            if self.was_refused() { ("refused", Tone::Warn) } else { ended(self.record.ending()) };
        vec![
            Cell::from(&self.record.id),
            Cell::from(began(&self.record.id).map(local).unwrap_or_default()),
            Cell::from(self.command()),
            Cell::from(cluster),
            // Commands about services name no nodes.
            Cell::from(if nodes == 0 { "-".to_owned() } else { nodes.to_string() }),
            Cell::new(ended, tone),
            Cell::from(self.changes().to_string()),
        ]
    }

    fn json(&self) -> serde_json::Value {
        let mut row = json!({
            "run": self.record.id,
            "when": began(&self.record.id).map(|when| when.to_string()),
            "ended": ended(self.record.ending()).0,
            "exit_code": self.record.summary().map(|summary| summary.exit_code),
            "changes": self.changes(),
        });
        if let Some(Event::Started { command, nodes, inventory, cluster, undoes, version, .. }) =
            self.record.started()
        {
            row["command"] = json!(command);
            row["undoes"] = json!(undoes);
            row["inventory"] = json!(inventory);
            row["cluster"] = json!(cluster);
            row["nodes"] = json!(nodes);
            row["version"] = json!(version);
        }
        row
    }
}

fn ended(ending: Ending) -> (&'static str, Tone) {
    match ending {
        Ending::Ok => ("ok", Tone::Good),
        Ending::Failed => ("failed", Tone::Bad),
        Ending::Stopped => ("stopped", Tone::Warn),
        Ending::Killed => ("killed", Tone::Bad),
        Ending::Running => ("running", Tone::Accent),
    }
}

/// When a run began. Its ID begins with this time.
fn began(id: &str) -> Option<Timestamp> {
    let when = DateTime::strptime("%Y%m%dT%H%M%S", id.split('-').next()?).ok()?;
    when.to_zoned_datetime(TimeZone::UTC).ok().map(|when| when.timestamp())
}

fn local(when: Timestamp) -> String {
    when.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%d %H:%M").to_string()
}

fn show(common: &Common, sought: &str) -> Result<u8, Failure> {
    let printer = common.printer();
    let row = Row { record: undo::read(&find(&state_dir(), sought)?)? };
    if !common.json {
        printer.result(&row.heading());
    }
    let mut reporter = retelling(&printer);
    row.record.events.iter().for_each(|event| reporter.event(event));
    for note in row.notes() {
        printer.note(&note);
    }
    Ok(exit::OK)
}

impl Row {
    /// Which command ran, when, and how it ended.
    fn heading(&self) -> String {
        let on = match self.record.started() {
            Some(Event::Started { cluster, inventory, .. }) if !cluster.is_empty() => {
                format!(" on {cluster} ({})", inventory.display())
            }
            _ => String::new(),
        };
        let when = began(&self.record.id).map(|when| format!(", {}", local(when))).unwrap_or_default();
        let ending = ended(self.record.ending()).0;
        format!("run {}: skep {}{on}{when}; ended: {ending}\n", self.record.id, self.command())
    }

    /// What the events in the journal do not show.
    fn notes(&self) -> Vec<String> {
        let record = &self.record;
        let ending = match record.ending() {
            Ending::Killed if record.cut => Some("the run was killed, and its journal ends within a line"),
            Ending::Killed => Some("the run was killed: its journal has no end"),
            Ending::Running => Some("the run is not finished yet"),
            Ending::Stopped if record.summary().is_none() => Some("the run ended before its first step"),
            Ending::Ok | Ending::Failed | Ending::Stopped => None,
        };
        let unread = (record.unread > 0)
            .then(|| format!("this version of skep cannot read {} lines of the journal", record.unread));
        ending.map(str::to_owned).into_iter().chain(unread).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_tells_when_a_run_began() {
        let table = [
            ("20260727T101500-42", Some("2026-07-27T10:15:00Z")),
            ("20261327T101500-42", None),
            ("notes", None),
            ("", None),
        ];
        for (id, when) in table {
            assert_eq!(began(id).map(|when| when.to_string()).as_deref(), when, "{id}");
        }
    }
}
