//! All that a manager reports about its swarm at one moment.

use std::collections::BTreeSet;

use super::{Config, Network, Service, Spec, Task, TaskState};
use crate::Member;

/// The state of a swarm at one moment.
#[derive(Debug, Clone, Default)]
pub struct SwarmSnapshot {
    /// All services.
    pub services: Vec<Service>,
    /// Their tasks, also some that have ended.
    pub tasks: Vec<Task>,
    /// The IDs of the tasks that have the newest specification, if the manager was asked for them.
    pub current: Option<BTreeSet<String>>,
    /// All networks of the swarm, and those of the nodes that services use.
    pub networks: Vec<Network>,
    /// All configs.
    pub configs: Vec<Config>,
    /// All secrets, without their content.
    pub secrets: Vec<Config>,
    /// All members.
    pub members: Vec<Member>,
    /// When this was read, by the clock of this computer.
    pub at: jiff::Timestamp,
}

impl SwarmSnapshot {
    /// The service with this full name.
    pub fn service(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|service| service.name() == name)
    }

    /// The specifications of all services.
    pub fn specs(&self) -> impl Iterator<Item = &Spec> + Clone {
        self.services.iter().map(Service::spec)
    }

    /// The tasks of a service.
    pub fn tasks_of<'a>(&'a self, service: &'a Service) -> impl Iterator<Item = &'a Task> {
        self.tasks.iter().filter(|task| service.has(task))
    }

    /// The member of a task, if it has one.
    pub fn member_of(&self, task: &Task) -> Option<&Member> {
        self.members.iter().find(|member| task.is_on(member))
    }

    /// Whether a task has a node and has not ended. The swarm keeps the last state of tasks whose node is down, so those do
    /// not count.
    pub fn is_alive(&self, task: &Task) -> bool {
        let is_up = self.member_of(task).is_some_and(|member| !member.is_down());
        is_up && !task.has_ended() && task.state() != TaskState::Pending
    }

    /// Whether a task runs.
    pub fn runs(&self, task: &Task) -> bool {
        task.state() == TaskState::Running && self.is_alive(task)
    }

    /// The members on which a service runs. A task counts from the start of its container, also before it is healthy,
    /// until the swarm tells it to stop.
    pub fn runs_on(&self, service: &Service) -> Vec<&Member> {
        self.members_with(service, |task| {
            task.should_run() && matches!(task.state(), TaskState::Starting | TaskState::Running)
        })
    }

    /// Those members, and also the ones on which a task of it is about to start or is still stopping. The service may
    /// touch its files on each of them.
    pub fn occupied_by(&self, service: &Service) -> Vec<&Member> {
        self.members_with(service, |_| true)
    }

    fn members_with(&self, service: &Service, counts: impl Fn(&Task) -> bool) -> Vec<&Member> {
        let tasks: Vec<_> =
            self.tasks_of(service).filter(|task| counts(task) && self.is_alive(task)).collect();
        self.members.iter().filter(|member| tasks.iter().any(|task| task.is_on(member))).collect()
    }

    /// Whether any task is about to give up its ports and its memory.
    pub fn has_stopping_tasks(&self) -> bool {
        self.tasks.iter().any(|task| !task.should_run() && self.runs(task))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A service with one task on the member `n1`.
    fn swarm(state: &str, desired: &str, member: &str) -> SwarmSnapshot {
        let task =
            json!({"ServiceID": "db", "NodeID": "n1", "DesiredState": desired, "Status": {"State": state}});
        SwarmSnapshot {
            services: vec![json!({"ID": "db"}).into()],
            tasks: vec![task.into()],
            members: vec![json!({"ID": "n1", "Status": {"State": member}}).into()],
            ..SwarmSnapshot::default()
        }
    }

    #[test]
    fn a_service_runs_between_the_start_of_a_container_and_the_order_to_stop_it() {
        // The state of the task, its desired state, the state of its member; whether it runs, and occupies the member.
        for (state, desired, member, runs, occupies) in [
            ("pending", "running", "ready", false, false),
            ("preparing", "running", "ready", false, true),
            ("starting", "running", "ready", true, true),
            ("running", "running", "ready", true, true),
            ("running", "running", "unknown", true, true),
            ("running", "running", "down", false, false),
            ("running", "shutdown", "ready", false, true),
            ("failed", "running", "ready", false, false),
        ] {
            let swarm = swarm(state, desired, member);
            let service = &swarm.services[0];
            assert_eq!(!swarm.runs_on(service).is_empty(), runs, "{state} {desired} {member}");
            assert_eq!(!swarm.occupied_by(service).is_empty(), occupies, "{state} {desired} {member}");
        }
    }

    #[test]
    fn an_object_keeps_the_fields_that_skep_does_not_know() {
        let mut member = Member::from(json!({"ID": "n1", "Spec": {"Future": 7}}));
        member.set_label("room", "cellar");
        assert_eq!(member.labels().get("room"), Some("cellar"));
        assert_eq!(member.json()["Spec"], json!({"Future": 7, "Labels": {"room": "cellar"}}));
    }
}
