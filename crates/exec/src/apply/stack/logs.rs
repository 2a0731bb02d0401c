//! Reads what the tasks of services print. Any manager can be asked.

use std::collections::BTreeMap;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use jiff::Timestamp;
use skep_agent::mask::is_secret_name;
use skep_docker::Template;
use skep_engine::{Api, Error, take_frame};
use tokio::time::timeout;

use super::Manager;

/// How many of its last lines are shown for a task that failed.
pub(super) const LAST: usize = 5;

/// How long these lines may take to arrive. A node that is off sends none.
const LAST_LINES_LIMIT: Duration = Duration::from_secs(4);

/// The log of a service, read line by line.
pub struct Logs {
    body: Incoming,
    buffer: Vec<u8>,
}

/// A line of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// The IDs that the engine adds, such as `com.docker.swarm.task.id`.
    pub labels: BTreeMap<String, String>,
    /// What was printed.
    pub text: String,
    /// Whether the task printed it to standard error.
    pub is_error: bool,
    /// When, by the clock of its node. None for a message of the engine.
    pub time: Option<Timestamp>,
}

/// Which lines of a log to read.
#[derive(Debug, Clone, Copy)]
pub struct LogRange {
    /// Only so many lines of each task.
    pub tail: Option<usize>,
    /// Only lines after this time.
    pub since: Option<Timestamp>,
    /// Also those to come.
    pub follow: bool,
}

/// Opens the log of a service. `api` answers no other request until the log has ended.
///
/// # Errors
/// Fails if the engine refuses, for example because it cannot read from the log driver.
pub async fn logs(api: &Api, service: &str, range: LogRange) -> Result<Logs, Error> {
    let tail = range.tail.map_or_else(|| "all".to_owned(), |tail| tail.to_string());
    let since = range.since.map(|since| format!("&since={}", since.as_second().max(0))).unwrap_or_default();
    let path = format!(
        "/services/{service}/logs?stdout=1&stderr=1&details=1&timestamps=1&tail={tail}&follow={}{since}",
        range.follow
    );
    Ok(Logs { body: api.stream("read the log", &path).await?, buffer: Vec::new() })
}

impl Logs {
    /// The next line; `None` at the end.
    pub async fn next(&mut self) -> Option<Line> {
        loop {
            if let Some(line) = take(&mut self.buffer, false) {
                return Some(line);
            }
            match self.body.frame().await {
                Some(Ok(frame)) => self.buffer.extend(frame.into_data().unwrap_or_default()),
                _ => return take(&mut self.buffer, true),
            }
        }
    }
}

/// Takes the first line from the buffer. None if the line is not complete.
fn take(buffer: &mut Vec<u8>, at_end: bool) -> Option<Line> {
    // With a terminal there are no frames, and a line begins with its time.
    let (is_error, bytes) = match buffer.first()? {
        0..=3 => take_frame(buffer)?,
        _ => {
            let end = buffer.iter().position(|byte| *byte == b'\n').map(|at| at + 1);
            (false, buffer.drain(..end.or(at_end.then_some(buffer.len()))?).collect())
        }
    };
    let line = String::from_utf8_lossy(&bytes);
    let line = line.trim_end_matches(['\n', '\r']);
    let timed = line.split_once(' ').and_then(|(time, rest)| Some((Some(time.parse().ok()?), rest)));
    let (time, line) = timed.unwrap_or((None, line));
    let (details, text) = line
        .split_once(' ')
        .filter(|(details, _)| details.contains("com.docker.swarm."))
        .unwrap_or(("", line));
    let labels = details.split(',').filter_map(|pair| pair.split_once('='));
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    Some(Line { labels, text: text.to_owned(), is_error, time })
}

/// The values of a service's variables that look secret by their names.
pub(super) fn secret_values(template: Template<'_>) -> impl Iterator<Item = &str> {
    template.variables().filter(|(name, _)| is_secret_name(name)).map(|(_, value)| value)
}

/// Colours go first: loggers put them between a name and its value, which would hide a secret from the mask.
pub(in crate::apply) fn masked_line(text: &str, secrets: &[&str]) -> String {
    // Shorter values, such as `true`, are ordinary words.
    let mut known: Vec<_> =
        secrets.iter().flat_map(|secret| secret.lines()).map(str::trim).filter(|it| it.len() > 5).collect();
    known.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    let plain = console::strip_ansi_codes(text).into_owned();
    skep_agent::mask::masked_output(&known.iter().fold(plain, |line, secret| line.replace(secret, "***")))
}

impl Manager {
    /// The last lines of a task, with masked secrets. Empty if they do not arrive in time.
    pub(super) async fn last_lines(&self, task: &str, secrets: &[&str]) -> Vec<String> {
        self.task_lines(task, LAST).await.iter().map(|line| masked_line(&line.text, secrets)).collect()
    }

    /// So many last lines, as the task has printed them.
    pub(super) async fn task_lines(&self, task: &str, tail: usize) -> Vec<Line> {
        end_of_log(&self.api.apart(), &format!("/tasks/{task}"), tail).await
    }
}

/// The last lines of the task or container at this path of the API. Empty if they do not arrive in time.
pub(in crate::apply) async fn end_of_log(api: &Api, owner: &str, tail: usize) -> Vec<Line> {
    let path = format!("{owner}/logs?stdout=1&stderr=1&timestamps=1&tail={tail}");
    let read = async {
        let body = api.stream("read the log", &path).await.ok()?;
        let mut logs = Logs { body, buffer: Vec::new() };
        let mut lines = Vec::new();
        while let Some(line) = logs.next().await {
            lines.push(line);
        }
        Some(lines)
    };
    timeout(LAST_LINES_LIMIT, read).await.ok().flatten().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn framed(stream: u8, text: &str) -> Vec<u8> {
        let length = u32::try_from(text.len()).expect("short").to_be_bytes();
        [&[stream, 0, 0, 0][..], &length, text.as_bytes()].concat()
    }

    #[test]
    fn lines_come_whole_with_their_task() {
        let mut buffer = framed(2, "com.docker.swarm.node.id=n,com.docker.swarm.task.id=t hello = x\n");
        buffer.extend(&framed(1, "a=b c\n")[..10]);
        let line = take(&mut buffer, false).expect("a whole line");
        assert_eq!((line.text.as_str(), line.is_error), ("hello = x", true));
        assert_eq!(line.labels["com.docker.swarm.task.id"], "t");
        assert_eq!(take(&mut buffer, false), None);
        buffer.extend(&framed(1, "a=b c\n")[10..]);
        assert_eq!(take(&mut buffer, false).map(|line| line.text), Some("a=b c".to_owned()));
        let mut plain = b"one\r\ntwo".to_vec();
        assert_eq!(take(&mut plain, false).map(|line| line.text), Some("one".to_owned()));
        assert_eq!(take(&mut plain, false), None);
        assert_eq!(take(&mut plain, true).map(|line| line.text), Some("two".to_owned()));
    }
}
