//! Keeps the logs of the last runs of a job in configs of the swarm. The containers are removed after each run.

use base64::prelude::{BASE64_STANDARD, Engine};
use futures_util::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;
use skep_base::words::shortened;
use skep_docker::{Config, Member, Service, Task};
use skep_engine::Error;
use skep_stack::jobs::{Job, LOG_LABEL, Record, RunResult};
use skep_stack::tasks::task_name;

use super::Manager;
use super::jobs::unless_overtaken;
use super::logs::{LAST, Line, masked_line, secret_values};

const VERSION: u32 = 1;
const RUNS: usize = 5;
/// The most lines of a task.
const LINES: usize = 500;
/// The most characters of a line, in a log and in a finding.
const LONGEST_LINE: usize = 2000;
const LONGEST_SHOWN: usize = 200;
/// The most bytes of a run. Each manager writes them to its disk.
const BYTES: usize = 64 << 10;

#[derive(Serialize, Deserialize)]
struct StoredLog {
    version: u32,
    /// The lines of each task.
    tasks: Vec<Vec<StoredLine>>,
}

/// A line of a run that has ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredLine {
    /// When it was printed.
    pub at: Timestamp,
    /// The name of its task.
    pub task: String,
    /// The name of its node.
    pub node: String,
    /// Its text, with masked secrets.
    pub text: String,
    /// Whether it went to standard error.
    pub is_error: bool,
}

impl Manager {
    /// The lines of each task of the last runs of a job.
    pub async fn stored_logs(&self, service: &Service) -> Result<Vec<Vec<StoredLine>>, Error> {
        let configs = self.log_configs(service).await?;
        let contents = configs.iter().filter_map(|config| BASE64_STANDARD.decode(config.data()?).ok());
        Ok(contents.flat_map(|content| read(&content)).collect())
    }

    /// Returns the last lines of the task that shows the result.
    pub(super) async fn store_log(&self, job: &Job<'_>, run: &RunResult) -> Result<Vec<String>, Error> {
        let mut tasks = job.tasks();
        tasks.retain(|task| {
            task.container_id().is_some() && job.swarm.member_of(task).is_some_and(|it| !it.is_down())
        });
        let mut logs = Vec::new();
        // Each log needs a channel, and sshd allows ten on one connection.
        for some in tasks.chunks(4) {
            logs.extend(
                join_all(some.iter().map(|task| self.lines_of(job, task, BYTES / tasks.len()))).await,
            );
        }
        let shown = tasks.iter().position(|task| run.task.as_deref() == Some(task.id()));
        let shown = shown.map_or(&[][..], |place| &logs[place]);
        let last =
            shown[shown.len().saturating_sub(LAST)..].iter().map(|line| shortened(&line.text, LONGEST_SHOWN));
        let last = last.collect();
        if logs.iter().any(|lines| !lines.is_empty()) {
            self.add_log(job.service, run, &StoredLog { version: VERSION, tasks: logs }).await?;
        }
        Ok(last)
    }

    async fn lines_of(&self, job: &Job<'_>, task: &Task, room: usize) -> Vec<StoredLine> {
        let secrets = Vec::from_iter(secret_values(task.template()));
        let stored = |line: Line| {
            Some(StoredLine {
                at: line.time?,
                task: task_name(job.service.name(), task),
                node: job.swarm.member_of(task).map_or("?", Member::name).to_owned(),
                text: shortened(&masked_line(&line.text, &secrets), LONGEST_LINE),
                is_error: line.is_error,
            })
        };
        let lines = self.task_lines(task.id(), LINES + 1).await;
        newest_within(lines.into_iter().filter_map(stored).collect(), room)
    }

    async fn add_log(&self, service: &Service, run: &RunResult, log: &StoredLog) -> Result<(), Error> {
        let name = format!("{}-{}", Record::config_name(service), run.began.as_millisecond());
        let spec = Config::spec(&name, json!({ LOG_LABEL: service.id() }), &json!({}));
        let spec = Config::spec_with_data(&spec, &BASE64_STANDARD.encode(json!(log).to_string()));
        let stored = self.api.post("store the log of a job", &Config::write_path(None), &spec, None).await;
        unless_overtaken(stored.map(drop))?;
        for old in self.log_configs(service).await?.iter().rev().skip(RUNS) {
            self.remove_job_config(old).await?;
        }
        Ok(())
    }

    /// The oldest comes first.
    async fn log_configs(&self, service: &Service) -> Result<Vec<Config>, Error> {
        let mut configs = self.api.configs_with(&format!("{LOG_LABEL}={}", service.id())).await?;
        configs.sort_by_key(Config::created);
        Ok(configs)
    }
}

fn read(content: &[u8]) -> Vec<Vec<StoredLine>> {
    match serde_json::from_slice(content) {
        Ok(StoredLog { version: VERSION, tasks }) => tasks,
        _ => Vec::new(),
    }
}

/// The last lines that fit into so many bytes, after a line that says if some are missing.
fn newest_within(mut lines: Vec<StoredLine>, room: usize) -> Vec<StoredLine> {
    let mut used = 0;
    let fits = |line: &&StoredLine| {
        used += json!(line).to_string().len();
        used <= room
    };
    let dropped = lines.len() - lines.iter().rev().take(LINES).take_while(fits).count();
    if dropped > 0 {
        lines.drain(..dropped - 1);
        lines[0].text = "(skep has not kept the earlier lines of this run)".to_owned();
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read() {
        let stored = br#"{"version":1,"tasks":[[{"at":"2027-01-01T03:30:01Z","task":"a.1","node":"n2","text":"done","is_error":false}]]}"#;
        assert_eq!(read(stored)[0][0].text, "done");
    }

    #[test]
    fn a_long_log_keeps_its_end_and_says_so() {
        let lines = Vec::from_iter(
            (0..100).map(|n| StoredLine { text: format!("{n:1000}"), ..StoredLine::default() }),
        );
        assert_eq!(newest_within(lines[..3].to_vec(), 4000), lines[..3]);
        let kept = newest_within(lines.clone(), 4000);
        assert!(kept[0].text.contains("earlier lines"));
        assert_eq!(kept[1..], lines[97..]);
    }
}
