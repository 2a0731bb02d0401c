//! Merges the logs of services from all nodes into one stream, sorted by time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, SelectAll};
use jiff::Timestamp;
use regex_lite::Regex;
use skep_base::words::list;
use skep_docker::{Member, Service, SwarmSnapshot};
use skep_engine::Error;
use skep_exec::apply::stack::{Line, LogRange, Logs, Manager, StoredLine};
use skep_stack::tasks::task_name;
use skep_watch::details::LogLine;
use tokio::time::{Instant, sleep_until};

use super::log_ends::{LogEnds, TASK};

/// How long new lines wait for earlier ones from other nodes.
const SORTING: Duration = Duration::from_millis(500);

/// When a log that has not ended is given up. A manager waits for ever for a node that is off.
const SILENCE: Duration = Duration::from_secs(20);

/// The same if such a node is known.
const EXPECTED_SILENCE: Duration = Duration::from_secs(3);

/// How many lines are sorted at once.
const MAX_LINES: usize = 2_000_000;

/// What comes next.
pub(crate) enum Next {
    /// [`MergedLogs::take`] has lines.
    Lines,
    /// A message of the engine.
    Note(String),
    /// The end, or why lines are missing. [`MergedLogs::take`] has the last lines.
    End(Result<(), String>),
}

pub(crate) struct MergedLogs {
    logs: SelectAll<BoxStream<'static, (String, Line)>>,
    manager: Manager,
    swarm: Arc<SwarmSnapshot>,
    follows: bool,
    wanted: Option<Regex>,
    /// How long to wait for a line, and what to say then.
    silence: (Duration, String),
    begun: Timestamp,
    due: Instant,
    /// The name and the node of each task, by its ID.
    origins: BTreeMap<String, (String, String)>,
    lines: Vec<LogLine>,
    /// The time of the last stored line of each job. Its container outlasts the run by a moment.
    stored_until: BTreeMap<String, Timestamp>,
    /// The lines that must still come, as far as they are known.
    pub(super) ends: LogEnds,
}

impl MergedLogs {
    /// `logs` has the name of each service. Only lines that match `wanted` are kept.
    pub(crate) fn new(
        logs: Vec<(String, Logs)>,
        range: LogRange,
        wanted: Option<Regex>,
        (manager, swarm): (Manager, Arc<SwarmSnapshot>),
    ) -> Self {
        let silence = match &nodes_down(&logs, &swarm)[..] {
            [] => (SILENCE, "a node has not sent all its lines".to_owned()),
            nodes => (EXPECTED_SILENCE, missing_lines(nodes)),
        };
        let next = |(service, mut log): (String, Logs)| async move {
            Some(((service.clone(), log.next().await?), (service, log)))
        };
        let logs = stream::select_all(logs.into_iter().map(|log| stream::unfold(log, next).boxed()));
        Self {
            logs,
            manager,
            swarm,
            follows: range.follow,
            wanted,
            begun: Timestamp::now(),
            due: Instant::now() + silence.0,
            silence,
            origins: BTreeMap::new(),
            lines: Vec::new(),
            stored_until: BTreeMap::new(),
            ends: LogEnds::default(),
        }
    }

    /// Adds the lines of the last runs, if the service is a job with a schedule.
    pub(crate) async fn add_runs(&mut self, service: &Service, range: LogRange) -> Result<(), Error> {
        if !service.spec().is_scheduled() {
            return Ok(());
        }
        let stored = self.manager.apart().stored_logs(service).await?;
        let newest = stored.iter().flatten().map(|line| line.at).max();
        self.stored_until.insert(service.name().to_owned(), newest.unwrap_or_default());
        for lines in stored {
            let skipped = range.tail.map_or(0, |tail| lines.len().saturating_sub(tail));
            for StoredLine { at, task, node, text, is_error } in lines.into_iter().skip(skipped) {
                if range.since <= Some(at) && self.is_wanted(&text) {
                    self.lines.push(LogLine { at, task, node, text, is_error });
                }
            }
        }
        if self.follows {
            self.due = Instant::now() + SORTING;
        }
        Ok(())
    }

    fn is_wanted(&self, text: &str) -> bool {
        self.wanted.as_ref().is_none_or(|pattern| pattern.is_match(text))
    }

    pub(crate) async fn next(&mut self) -> Next {
        while self.lines.len() < MAX_LINES {
            let next = tokio::select! {
                next = self.logs.next() => Some(next),
                () = sleep_until(self.due), if !self.follows || !self.lines.is_empty() => None,
            };
            match next {
                Some(Some((_, Line { time: None, text, .. }))) => {
                    return Next::Note(self.in_plain_words(text));
                }
                Some(Some((service, line))) => self.add(&service, line).await,
                Some(None) if self.follows => {
                    return Next::End(Err("the manager has ended the logs".to_owned()));
                }
                Some(None) => return Next::End(Ok(())),
                None if self.follows => break,
                None => return Next::End(Err(self.silence.1.clone())),
            }
        }
        Next::Lines
    }

    /// The engine names a node that is off by its ID, inside an error of its RPC.
    fn in_plain_words(&self, note: String) -> String {
        let is_named = |member: &&Member| note.contains(&format!("node {} is not available", member.id()));
        let nodes: Vec<_> = self.swarm.members.iter().filter(is_named).map(Member::name).collect();
        if nodes.is_empty() { note } else { format!("warning: {}", missing_lines(&nodes)) }
    }

    /// The lines so far, sorted.
    pub(crate) fn take(&mut self) -> Vec<LogLine> {
        self.lines.sort_by_key(|line| line.at);
        std::mem::take(&mut self.lines)
    }

    async fn add(&mut self, service: &str, line: Line) {
        self.ends.note(&line);
        let at = line.time.unwrap_or_default();
        // The lines of the past come task by task, so they are sorted as a whole.
        let is_past = at < self.begun && Timestamp::now() < self.begun + SILENCE;
        if !self.follows || is_past || self.lines.is_empty() {
            self.due = Instant::now() + if self.follows { SORTING } else { self.silence.0 };
        }
        let is_stored = self.stored_until.get(service).is_some_and(|until| at <= *until);
        if self.is_wanted(&line.text) && !is_stored {
            let (task, node) = self.origin(service, &line).await;
            self.lines.push(LogLine { at, task, node, text: line.text, is_error: line.is_error });
        }
    }

    /// The task that printed a line, and its node. Asks the manager about a task that is new.
    async fn origin(&mut self, service: &str, line: &Line) -> (String, String) {
        let [task, node] =
            [TASK, "com.docker.swarm.node.id"].map(|label| line.labels.get(label).map_or("", String::as_str));
        if !self.origins.contains_key(task) {
            if self.swarm.tasks.iter().all(|known| known.id() != task)
                && let Ok(now) = self.manager.apart().task_snapshot().await
            {
                self.swarm = Arc::new(now);
            }
            let member = self.swarm.members.iter().find(|member| member.id() == node);
            let node = member.map(Member::name).filter(|name| !name.is_empty()).unwrap_or("?");
            let known = self.swarm.tasks.iter().find(|known| known.id() == task);
            let name = known.map_or_else(|| service.to_owned(), |known| task_name(service, known));
            self.origins.insert(task.to_owned(), (name, node.to_owned()));
        }
        self.origins[task].clone()
    }
}

fn missing_lines(nodes: &[&str]) -> String {
    format!("the lines of {} are missing", list(nodes))
}

fn nodes_down<'o>(logs: &[(String, Logs)], swarm: &'o SwarmSnapshot) -> Vec<&'o str> {
    let services = logs.iter().filter_map(|(name, _)| swarm.service(name));
    let tasks: Vec<_> = services.flat_map(|service| swarm.tasks_of(service)).collect();
    let used = swarm.members.iter().filter(|node| tasks.iter().any(|task| task.is_on(node)));
    used.filter(|node| node.is_down()).map(Member::name).collect()
}
