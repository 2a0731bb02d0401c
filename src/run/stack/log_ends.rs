//! Notices logs that end too early. An engine stops at the zeros that a power cut leaves in a log, and reports no error.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use skep_docker::Service;
use skep_exec::apply::stack::{Line, LogRange, Manager, logs};
use tokio::time::timeout;

/// How long the last lines may take to arrive. A node that is off sends none.
const LIMIT: Duration = Duration::from_secs(3);

/// The label of a line with the ID of its task.
pub(super) const TASK: &str = "com.docker.swarm.task.id";

/// The time of the last line of each task, by its ID, until that line has arrived.
#[derive(Default)]
pub(super) struct LogEnds(BTreeMap<String, Timestamp>);

impl LogEnds {
    /// An engine finds a last line from the end of the file, so it gets past any damage.
    pub(super) async fn read(manager: &Manager, services: &[&Service], range: LogRange) -> Self {
        let mut ends = BTreeMap::new();
        if range.follow || matches!(range.tail, Some(0 | 1)) {
            return Self(ends);
        }
        let manager = manager.apart();
        let read = async {
            for service in services {
                let last = LogRange { tail: Some(1), ..range };
                let Ok(mut log) = logs(manager.api(), service.id(), last).await else { continue };
                while let Some(mut line) = log.next().await {
                    ends.extend(line.labels.remove(TASK).zip(line.time));
                }
            }
        };
        let _ = timeout(LIMIT, read).await;
        Self(ends)
    }

    pub(super) fn note(&mut self, line: &Line) {
        if let Some(task) = line.labels.get(TASK)
            && self.0.get(task).copied() <= line.time
        {
            self.0.remove(task);
        }
    }

    /// Whether the last line of this task has not arrived.
    pub(super) fn misses(&self, task: &str) -> bool {
        self.0.contains_key(task)
    }
}
