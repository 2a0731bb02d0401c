//! `skep stack logs`: prints the logs of services in one stream, sorted by time.

use std::sync::Arc;

use clap::Args;
use clap_complete::ArgValueCandidates;
use jiff::Timestamp;
use regex_lite::Regex;
use serde_json::json;
use skep_base::words::list;
use skep_docker::{Member, Service, SwarmSnapshot};
use skep_event::Command;
use skep_exec::apply::project::{Compose, ContainerLine};
use skep_exec::apply::stack::{LogRange, Manager, logs};
use skep_exec::fleet::HostSession;
use skep_stack::tasks::task_name;
use skep_view::report::{Printer, Tone, printable};
use skep_watch::details::LogLine;

use super::candidates;
use super::log_ends::LogEnds;
use super::merged_logs::{MergedLogs, Next};
use crate::run::failure::Failure;
use crate::run::inputs::{choices, load_without_files};
use crate::run::nodes::manager;
use crate::run::options::Common;
use crate::run::stack::compose::on_node;
use crate::run::stack::compose::select::Selection;
use crate::run::stack::select::{self, Chosen};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// Each log needs a channel, and sshd allows ten on one connection.
const LOGS_PER_CONNECTION: usize = 7;

#[derive(Debug, Args)]
pub(crate) struct Logs {
    /// A stack, or a service such as `web_app`
    #[arg(add = ArgValueCandidates::new(candidates::stacks_and_services))]
    stack: String,
    /// Only these services
    #[arg(add = ArgValueCandidates::new(candidates::keys))]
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
    let now = jiff::ZonedDateTime::now();
    let ago = text.parse::<jiff::Span>().and_then(|span| now.checked_sub(span.abs()));
    let local =
        ago.or_else(|_| text.parse::<jiff::civil::DateTime>()?.to_zoned_datetime(now.time_zone().clone()));
    text.parse().or(local.map(|time| time.timestamp())).map_err(|_| "write `10m`, `2d` or `2026-03-01 14:00`")
}

pub(crate) async fn run(common: &Common, arguments: &Logs) -> Result<u8, Failure> {
    let inventory = load_without_files(common)?;
    let run = Run::quietly(common, &inventory, choices(common, &Default::default()), Command::StackLogs)?;
    if let Some(project) = Selection::of(&inventory, &arguments.stack, &arguments.services) {
        return Box::pin(of_project(run, &project, arguments)).await;
    }
    let (session, manager, observed) = manager::connect(&run).await?;
    let observed = Arc::new(observed);
    let services = match select::find(&inventory, &observed, &arguments.stack, &arguments.services)? {
        Chosen::Services(services) => services,
        Chosen::Project(project) => return Box::pin(of_project(run, &project, arguments)).await,
    };
    let range = LogRange { tail: arguments.tail, since: arguments.since, follow: arguments.follow };
    let ends = LogEnds::read(&manager, &services, range).await;
    let mut sessions = vec![session];
    let mut opened = Vec::new();
    for (number, service) in services.iter().enumerate() {
        if number / LOGS_PER_CONNECTION == sessions.len() {
            sessions.push(manager::connect(&run).await?.0);
        }
        let own = Manager::new(&sessions[number / LOGS_PER_CONNECTION]);
        opened.push((service.name().to_owned(), logs(own.api(), service.id(), range).await?));
    }
    let mut merged = MergedLogs::new(opened, range, arguments.grep.clone(), (manager, Arc::clone(&observed)));
    merged.ends = ends;
    for service in &services {
        merged.add_runs(service, range).await?;
    }
    let printer = common.printer();
    let print = |lines: Vec<LogLine>| {
        lines.iter().for_each(|line| printer.result(&shown(line, arguments, &observed, &printer)))
    };
    let ended = loop {
        match run.unless_stopped(merged.next()).await.unwrap_or(Next::End(Ok(()))) {
            Next::Lines => print(merged.take()),
            Next::Note(note) => printer.note(&printable(&note)),
            Next::End(ended) => break ended,
        }
    };
    print(merged.take());
    ended.map_err(|why| Failure::failed(why).help("`skep status` shows whether all nodes are up"))?;
    if !run.stop.is_asked() {
        check_ends(&merged.ends, &services, &observed)?;
    }
    Ok(exit::OK)
}

/// Needs no manager. Lines are sorted by their times, unless they are followed.
async fn of_project(run: Run<'_>, project: &Selection<'_>, arguments: &Logs) -> Result<u8, Failure> {
    let flow = Workflow::without_hosts(run);
    let connections = flow.connections();
    let keys = project.read(connections).await?.keys;
    let range = LogRange { tail: arguments.tail, since: arguments.since, follow: arguments.follow };
    let printer = connections.run.common.printer();
    let print = |ContainerLine { at, container, text }| {
        let line = LogLine { at, task: container, node: project.node.0.clone(), text, is_error: false };
        printer.result(&shown(&line, arguments, &SwarmSnapshot::default(), &printer));
    };
    let read = async |session: &HostSession| {
        let mut lines = Vec::new();
        let take = |line: ContainerLine| match &arguments.grep {
            Some(pattern) if !pattern.is_match(&line.text) => {}
            _ if range.follow => print(line),
            _ => lines.push(line),
        };
        Compose::new(session, project.name).logs(&keys, range, take).await?;
        Ok(lines)
    };
    let lines = connections.run.unless_stopped(on_node(connections, project.node, read)).await;
    let mut lines = lines.transpose()?.unwrap_or_default();
    lines.sort_by_key(|line| line.at);
    lines.into_iter().for_each(print);
    Ok(exit::OK)
}

/// Fails if the engine has not sent the last line of a task.
fn check_ends(ends: &LogEnds, services: &[&Service], swarm: &SwarmSnapshot) -> Result<(), Failure> {
    let mut damaged = Vec::new();
    // The container of a job may be removed while its log is read.
    for service in services.iter().filter(|service| !service.spec().is_scheduled()) {
        for task in swarm.tasks_of(service).filter(|task| ends.misses(task.id())) {
            let node = swarm.member_of(task).map_or("?", Member::name);
            damaged.push(format!("{}@{node}", task_name(service.name(), task)));
        }
    }
    if damaged.is_empty() {
        return Ok(());
    }
    let message =
        format!("lines of {} are missing: the log is damaged, as after a power cut", list(&damaged));
    Err(Failure::failed(message)
        .help("`--tail NUMBER` prints the last lines, if they all come after the damage"))
}

fn shown(
    LogLine { at, task, node, text, is_error }: &LogLine,
    arguments: &Logs,
    swarm: &SwarmSnapshot,
    printer: &Printer,
) -> String {
    if printer.json() {
        let host =
            swarm.members.iter().find(|member| member.name() == node).map_or(&**node, Member::hostname);
        return json!({ "task": task, "node": host, "node_name": node, "text": text, "error": is_error, "time": at })
            .to_string();
    }
    let local = || at.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%F %T%.3f ").to_string();
    let from = printer.stdout().paint(Tone::Accent, &printable(&format!("{task}@{node}")));
    format!("{}{from} | {}", arguments.timestamps.then(local).unwrap_or_default(), printable(text))
}
