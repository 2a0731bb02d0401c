//! `skep stack logs`: prints the logs of services in one stream, sorted by time.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt, stream};
use jiff::Timestamp;
use regex_lite::Regex;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use crate::apply::stack::{Line, LogRange, Logs as Log, Manager, logs};
use crate::event::Command;
use crate::report::{Printer, Tone, printable};
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::options::Common;
use crate::run::stack::{manager, select};
use crate::run::{Run, exit};
use crate::stack::plan::Observed;
use crate::stack::tasks::{is_down, name, node_name, task_name, text};
use crate::words::list;

/// Each log needs a channel, and sshd allows ten on one connection.
const LOGS_PER_CONNECTION: usize = 7;

/// How long new lines wait for earlier ones from other nodes.
const SORTING: Duration = Duration::from_millis(500);

/// When a log that has not ended is given up. A manager waits for ever for a node that is off.
const SILENCE: Duration = Duration::from_secs(20);

/// The same if such a node is known.
const EXPECTED_SILENCE: Duration = Duration::from_secs(3);

/// How many lines are sorted at once.
const MAX_LINES: usize = 2_000_000;

#[derive(Debug, Args)]
pub(crate) struct Logs {
    /// A stack, or a service such as `web_app`
    stack: String,
    /// Only these services
    services: Vec<String>,
    /// Keep printing new lines, also those of new tasks
    #[arg(short, long)]
    follow: bool,
    /// Print only the last NUMBER lines of each task [default: all]
    #[arg(short = 'n', long, value_name = "NUMBER")]
    tail: Option<usize>,
    /// Print only lines after a time, such as `10m`, `2d` or `2026-03-01 14:00`
    #[arg(long, value_name = "TIME", value_parser = point_in_time)]
    since: Option<Timestamp>,
    /// Print only lines that match this regular expression; `(?i)` at its start ignores case
    #[arg(long, value_name = "PATTERN")]
    grep: Option<Regex>,
    /// Print the time of each line
    #[arg(short, long)]
    timestamps: bool,
}

fn point_in_time(text: &str) -> Result<Timestamp, &'static str> {
    let now = jiff::Zoned::now();
    let ago = text.parse::<jiff::Span>().and_then(|span| now.checked_sub(span.abs()));
    let local = ago.or_else(|_| text.parse::<jiff::civil::DateTime>()?.to_zoned(now.time_zone().clone()));
    text.parse().or(local.map(|time| time.timestamp())).map_err(|_| "write `10m`, `2d` or `2026-03-01 14:00`")
}

pub(crate) async fn run(common: &Common, arguments: &Logs) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackLogs)?;
    let (session, manager, observed) = manager::connect(&run).await?;
    let services = select::services(&observed, &arguments.stack, &arguments.services)?;
    let range = LogRange { tail: arguments.tail, since: arguments.since, follow: arguments.follow };
    let (mut sessions, mut opened) = (vec![session], Vec::new());
    for (number, service) in services.into_iter().enumerate() {
        if number / LOGS_PER_CONNECTION == sessions.len() {
            sessions.push(manager::connect(&run).await?.0);
        }
        let own = Manager::new(&sessions[number / LOGS_PER_CONNECTION]);
        opened.push((name(service), logs(own.api(), text(&service["ID"]), range).await?));
    }
    let mut output = Output {
        arguments,
        printer: common.printer(),
        manager: &manager,
        observed: observed.clone(),
        origins: BTreeMap::new(),
        lines: Vec::new(),
    };
    let ended = tokio::select! {
            ended = output.read(opened) => ended,
            () = run.stop.asked() => Ok(()),
    };
    output.flush();
    for session in sessions {
        session.finish().await;
    }
    ended.map(|()| exit::OK)
}

struct Output<'a> {
    arguments: &'a Logs,
    printer: Printer,
    manager: &'a Manager,
    observed: Observed,
    /// The name and the node of each task, by its ID.
    origins: BTreeMap<String, (String, String)>,
    /// What is not printed yet.
    lines: Vec<(Timestamp, String)>,
}

impl Output<'_> {
    async fn read(&mut self, logs: Vec<(&str, Log)>) -> Result<(), Failure> {
        let (silence, missing) = match &self.nodes_down(&logs)[..] {
            [] => (SILENCE, "a node has not sent all its lines".to_owned()),
            nodes => (EXPECTED_SILENCE, format!("the lines of {} are missing", list(nodes))),
        };
        let next = async |(service, mut log): (_, Log)| Some(((service, log.next().await?), (service, log)));
        let lines = logs.into_iter().map(|log| Box::pin(stream::unfold(log, next)));
        let (mut lines, follow) = (stream::select_all(lines), self.arguments.follow);
        let (mut due, begun) = (Instant::now() + silence, Timestamp::now());
        let incomplete = |message: &str| {
            Err(Failure::failed(message).help("`skep status` shows whether all nodes are up"))
        };
        loop {
            let next = tokio::select! {
                            next = lines.next() => Some(next),
                            () = sleep_until(due), if !follow || !self.lines.is_empty() => None,
            };
            match next {
                Some(Some((service, line))) => {
                    // The lines of the past come task by task, so they are sorted as a whole.
                    let is_past = line.time < Some(begun) && Timestamp::now() < begun + SILENCE;
                    if !follow || is_past || self.lines.is_empty() {
                        due = Instant::now() + if follow { SORTING } else { silence };
                    }
                    self.add(service, line).await;
                }
                Some(None) if follow => return incomplete("the manager has ended the logs"),
                Some(None) => return Ok(()),
                None if follow => self.flush(),
                None => return incomplete(&missing),
            }
        }
    }

    fn nodes_down(&self, logs: &[(&str, Log)]) -> Vec<&str> {
        let services = logs.iter().filter_map(|(name, _)| self.observed.service(name));
        let tasks: Vec<_> = services.flat_map(|service| self.observed.tasks_of(service)).collect();
        let used =
            self.observed.nodes.iter().filter(|node| tasks.iter().any(|task| task["NodeID"] == node["ID"]));
        used.filter(|node| is_down(node)).map(node_name).collect()
    }

    async fn add(&mut self, service: &str, line: Line) {
        let Some(time) = line.time else { return self.printer.note(&printable(&line.text)) };
        if self.arguments.grep.as_ref().is_some_and(|pattern| !pattern.is_match(&line.text)) {
            return;
        }
        let (task, node) = self.origin(service, &line).await;
        let text = match self.printer.json() {
            true => {
                json!({ "task": task, "node": node, "text": line.text, "error": line.is_error, "time": time })
                    .to_string()
            }
            false => {
                let local = || time.to_zoned(jiff::tz::TimeZone::system()).strftime("%F %T%.3f ").to_string();
                let from = self.printer.stdout().paint(Tone::Accent, &printable(&format!("{task}@{node}")));
                format!(
                    "{}{from} | {}",
                    self.arguments.timestamps.then(local).unwrap_or_default(),
                    printable(&line.text)
                )
            }
        };
        self.lines.push((time, text));
        if self.lines.len() >= MAX_LINES {
            self.flush();
        }
    }

    /// The task that printed a line, and its node. Asks the manager about a task that is new.
    async fn origin(&mut self, service: &str, line: &Line) -> (String, String) {
        fn find<'v>(all: &'v [Value], id: &str) -> &'v Value {
            all.iter().find(|one| one["ID"] == id).unwrap_or(&Value::Null)
        }
        let [task, node] = ["com.docker.swarm.task.id", "com.docker.swarm.node.id"]
            .map(|label| line.labels.get(label).map_or("", String::as_str));
        if !self.origins.contains_key(task) {
            if find(&self.observed.tasks, task).is_null()
                && let Ok(now) = self.manager.running().await
            {
                self.observed = now;
            }
            let node = find(&self.observed.nodes, node)["Description"]["Hostname"].as_str().unwrap_or("?");
            let name = task_name(service, find(&self.observed.tasks, task));
            self.origins.insert(task.to_owned(), (name, node.to_owned()));
        }
        self.origins[task].clone()
    }

    fn flush(&mut self) {
        self.lines.sort_by_key(|(time, _)| *time);
        self.lines.drain(..).for_each(|(_, text)| self.printer.result(&text));
    }
}
