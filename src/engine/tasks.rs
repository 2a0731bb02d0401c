//! Counts the running tasks of each service. As many have to run again before the next node is drained.

use std::collections::BTreeMap;

use bollard::models::{Task, TaskState};
use bollard::query_parameters::ListTasksOptions;

use super::{Engine, Error};

/// How many tasks of each service run, by the ID of the service.
pub type Running = BTreeMap<String, usize>;

impl Engine {
    /// How many tasks of each service run. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine is not a manager or the swarm has no leader.
    pub async fn running_tasks(&self) -> Result<Running, Error> {
        let tasks = self.tasks().await?;
        Ok(count(&tasks, |task| state(task) == Some(TaskState::RUNNING) && is_wanted(task)))
    }

    /// Waits until as many tasks run as `before`, or as many as are still wanted. With `moved`, ignores tasks that no
    /// other node can run, and tasks of global services. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the tasks do not run in time.
    pub async fn await_tasks(&self, before: &Running, moved: bool) -> Result<(), Error> {
        let are_back = async || Ok(missing(before, &self.tasks().await?, moved).is_empty().then_some(()));
        self.limits.drained("run the services' tasks again", are_back).await
    }

    pub(super) async fn tasks(&self) -> Result<Vec<Task>, Error> {
        self.limits.request("list the tasks", self.docker.list_tasks(None::<ListTasksOptions>)).await
    }
}

/// The services that have too few running tasks.
fn missing<'b>(before: &'b Running, tasks: &[Task], moved: bool) -> Vec<&'b String> {
    let counts = |task: &Task| is_wanted(task) && !(moved && (is_stuck(task) || is_global(task)));
    let wanted = count(tasks, counts);
    let running = count(tasks, |task| counts(task) && state(task) == Some(TaskState::RUNNING));
    let of = |counted: &Running, service: &String| counted.get(service).copied().unwrap_or_default();
    let is_short =
        |(service, before): &(&'b String, &usize)| of(&running, service) < of(&wanted, service).min(**before);
    before.iter().filter(is_short).map(|(service, _)| service).collect()
}

fn count(tasks: &[Task], counts: impl Fn(&Task) -> bool) -> Running {
    let mut running = Running::new();
    for task in tasks.iter().filter(|task| counts(task)) {
        *running.entry(task.service_id.clone().unwrap_or_default()).or_default() += 1;
    }
    running
}

fn state(task: &Task) -> Option<TaskState> {
    task.status.as_ref()?.state
}

/// Whether a task should run. Tasks that were replaced and finished jobs should not.
fn is_wanted(task: &Task) -> bool {
    matches!(task.desired_state, Some(TaskState::RUNNING | TaskState::READY))
}

/// Whether the scheduler has found no node for a task.
fn is_stuck(task: &Task) -> bool {
    let status = task.status.as_ref();
    state(task) == Some(TaskState::PENDING)
        && status.and_then(|status| status.err.as_ref()).is_some_and(|err| !err.is_empty())
}

/// Whether a task belongs to a global service. Each node has its own task of it.
fn is_global(task: &Task) -> bool {
    task.slot.is_none_or(|slot| slot == 0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn task(service: &str, slot: i64, desired: &str, state: &str, err: &str) -> Task {
        let status = json!({ "State": state, "Err": err });
        let task = json!({ "ServiceID": service, "Slot": slot, "DesiredState": desired, "Status": status });
        serde_json::from_value(task).expect("a task")
    }

    #[test]
    fn services_are_short_until_as_many_tasks_run_as_before() {
        let before = Running::from([("web".to_owned(), 2), ("db".to_owned(), 1), ("agent".to_owned(), 3)]);
        let up = |slot| task("web", slot, "running", "running", "");
        let agents = [1, 2, 3].map(|_| task("agent", 0, "running", "running", ""));
        let stuck =
            || task("db", 1, "running", "pending", "no suitable node (scheduling constraints not satisfied)");
        let of = |tasks: &[Task], moved| -> Vec<String> {
            missing(&before, tasks, moved).into_iter().cloned().collect()
        };
        let starts = [&agents[..], &[up(1), task("web", 2, "ready", "preparing", ""), stuck()]].concat();
        assert_eq!(of(&starts, true), ["web"]);
        assert_eq!(of(&starts, false), ["db", "web"]);
        let moved = [&agents[..2], &[up(1), up(2), stuck()]].concat();
        assert_eq!(of(&moved, true), [""; 0], "no other node takes db, and each node has its own agent");
        let scaled = [&agents[..], &[up(1), task("web", 2, "shutdown", "shutdown", "")]].concat();
        assert_eq!(of(&scaled, false), [""; 0], "one is enough by now, and db was removed");
    }
}
