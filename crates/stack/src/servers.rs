//! Tells a server that has ended with 0 when its node went down from a program that has done its work. The swarm calls both
//! "complete".

use std::ops::Range;

use jiff::SignedDuration;
use skep_docker::{Service, SwarmSnapshot, Task, TaskState};

use super::replicas::PERIODIC;

/// When a node reports its tasks, from the moment at which the managers note that it is back. Their clocks differ a little.
const FIRST_REPORT: Range<SignedDuration> = SignedDuration::from_millis(-500)..SignedDuration::from_secs(5);

/// The tasks of an engine that stops end within this time of each other.
const TOGETHER: SignedDuration = SignedDuration::from_secs(12);

/// A label changes the record of a node too, so that sign needs a task of some age.
const SETTLED: SignedDuration = SignedDuration::from_mins(1);

/// A program that runs once is taken to need less time than this.
const LONGEST_WORK: SignedDuration = SignedDuration::from_hours(12);

/// Whether a task that has ended with 0 was meant to go on.
pub(super) fn was_cut_short(task: &Task, service: &Service, swarm: &SwarmSnapshot) -> bool {
    service.spec().ports().next().is_some()
        || has_run_for_long(task)
        || was_reported_after_a_restart(task, swarm)
        || has_ended_with_a_server(task, swarm)
}

/// The life of a task begins with the delay of its restart.
fn has_run_for_long(task: &Task) -> bool {
    let delay = task.template().restart_delay().and_then(|delay| delay.try_into().ok()).unwrap_or_default();
    life(task) > LONGEST_WORK.saturating_add(delay)
}

fn was_reported_after_a_restart(task: &Task, swarm: &SwarmSnapshot) -> bool {
    let Some(member) = swarm.member_of(task) else { return false };
    life(task) > SETTLED && FIRST_REPORT.contains(&task.since().duration_since(member.updated()))
}

/// Whether a task that never ends by itself has ended on the same node at the same time.
fn has_ended_with_a_server(task: &Task, swarm: &SwarmSnapshot) -> bool {
    let is_at_the_same_time = |other: &&Task| other.since().duration_since(task.since()).abs() < TOGETHER;
    let neighbours =
        swarm.tasks.iter().filter(|other| other.node_id() == task.node_id() && other.id() != task.id());
    life(task) > TOGETHER && neighbours.filter(is_at_the_same_time).any(is_stopped_server)
}

/// One that keeps crashing does not count.
fn is_stopped_server(task: &Task) -> bool {
    let template = task.template();
    let always_runs = template.restarts_after_success() && template.restart_delay() < Some(PERIODIC);
    let was_stopped = match task.state() {
        TaskState::Complete => always_runs,
        TaskState::Failed => task.has_ended_with_engine() || task.was_killed(),
        _ => false,
    };
    was_stopped && life(task) > TOGETHER
}

fn life(task: &Task) -> SignedDuration {
    task.since().duration_since(task.created())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::health::Assessment;

    /// A task that was made at midnight, and has had its state since `time`.
    fn task(service: &str, policy: &Value, state: &str, time: &str) -> Value {
        json!({
            "ID": format!("{service}{time}"), "ServiceID": service, "Slot": 1, "NodeID": "n1", "CreatedAt": "2026-01-01T00:00:00Z",
            "Spec": {"RestartPolicy": policy}, "DesiredState": if state == "ready" { "ready" } else { "shutdown" },
            "Status": {"State": state, "Timestamp": format!("2026-01-01T{time}Z")},
        })
    }

    fn is_abandoned(policy: &Value, tasks: &[&Value]) -> bool {
        let spec =
            json!({"Mode": {"Replicated": {"Replicas": 1}}, "TaskTemplate": {"RestartPolicy": policy}});
        let swarm = SwarmSnapshot {
            services: vec![json!({"ID": "app", "Spec": spec}).into()],
            members: vec![json!({"ID": "n1", "Status": {"State": "ready"}}).into()],
            tasks: tasks.iter().map(|task| (*task).clone().into()).collect(),
            at: "2026-01-02T00:00:00Z".parse().unwrap(),
            ..SwarmSnapshot::default()
        };
        let assessment = Assessment::of(&swarm.services[0], &swarm);
        assert!(assessment.is_abandoned() || assessment.health.is_well(), "{assessment:?}");
        assessment.is_abandoned()
    }

    #[test]
    fn a_server_is_known_by_its_age_or_its_neighbours() {
        let once = &json!({"Condition": "on-failure"});
        let ended = &task("app", once, "complete", "00:30:00");
        assert!(!is_abandoned(once, &[ended]));
        assert!(is_abandoned(once, &[&task("app", once, "complete", "13:00:00")]));
        assert!(is_abandoned(once, &[ended, &task("web", &json!({}), "complete", "00:30:02")]));
        assert!(!is_abandoned(once, &[ended, &task("web", &json!({}), "complete", "00:31:00")]));
        assert!(!is_abandoned(once, &[ended, &task("web", &json!({}), "shutdown", "00:30:02")]));
        assert!(!is_abandoned(once, &[ended, &task("init", once, "complete", "00:30:02")]));
    }

    #[test]
    fn a_task_that_its_node_has_rejected_is_not_a_failure_of_its_program() {
        let never = &json!({"Condition": "none"});
        assert!(is_abandoned(never, &[&task("app", never, "rejected", "00:00:01")]));
    }

    #[test]
    fn only_a_program_that_has_done_its_work_may_wait_for_a_long_delay() {
        let daily = &json!({"Delay": 86_400_000_000_000_u64});
        let ended = &task("app", daily, "complete", "13:00:00");
        let drained = &task("app", daily, "shutdown", "14:00:00");
        let next = &task("app", daily, "ready", "14:00:01");
        assert!(!is_abandoned(daily, &[ended, next]));
        assert!(!is_abandoned(daily, &[ended, drained, next]));
        assert!(is_abandoned(daily, &[drained, next]));
        assert!(is_abandoned(daily, &[ended, next, &task("web", &json!({}), "complete", "13:00:00")]));
    }
}
