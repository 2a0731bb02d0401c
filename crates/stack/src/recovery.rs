//! Whether services have their tasks again after a drain or a restart.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::{Service, SwarmSnapshot, Task};
use skep_inventory::model::NodeName;

use super::health::{Cause, Condition};
use super::replicas::{Replica, Replicas};

/// How far a replica or a service is, from good to bad.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recovery {
    /// It runs, or has done its work.
    Runs,
    /// The swarm counts a task as running whose engine has restarted.
    Unreported,
    /// The swarm is working on it.
    Underway,
    /// The scheduler finds no node.
    Unplaced,
    /// Its tasks fail again and again.
    Failing,
    /// Its node cannot get its image.
    LacksImage,
    /// The swarm does nothing more, or only after a long delay.
    Stalled,
}

/// How far the worst of the best `replicas` replicas is. `was_stopped` knows the tasks that have ended with their engine.
pub fn recovery(
    service: &Service,
    swarm: &SwarmSnapshot,
    replicas: usize,
    was_stopped: impl Fn(&Task) -> bool,
) -> Recovery {
    let all = Replicas::of(service, swarm);
    let mut each: Vec<_> = all.slots.values().map(|tasks| all.recovery(tasks, &was_stopped)).collect();
    each.sort_unstable();
    each.resize(replicas.min(all.wanted), all.without_a_task());
    match each.last().copied().unwrap_or(Recovery::Runs) {
        // A drain during an update stops that update, and then nothing replaces its tasks.
        Recovery::Runs if all.is_updating() && all.may_give_up() => Recovery::Underway,
        // An update takes the replicas in turn, and may come to the stalled one last.
        Recovery::Stalled if all.is_updating() => Recovery::Underway,
        // A forced update would also replace the tasks of the old version, which may be the only good ones.
        Recovery::Stalled | Recovery::LacksImage if all.old() > 0 => Recovery::Failing,
        worst => worst,
    }
}

/// One task of each replica that runs, and is not between two crashes.
pub fn running_tasks<'a>(service: &'a Service, swarm: &'a SwarmSnapshot) -> Vec<&'a Task> {
    let all = Replicas::of(service, swarm);
    all.slots
        .values()
        .filter(|tasks| !all.is_crashing(tasks))
        .filter_map(|tasks| all.running_task(tasks))
        .collect()
}

/// The services that have a task on one of these nodes, and that are starting or may need a new login for their image.
pub fn starting_on<'a>(nodes: &BTreeSet<NodeName>, swarm: &'a SwarmSnapshot) -> Vec<&'a Service> {
    let is_there =
        |task: &Task| swarm.member_of(task).is_some_and(|member| nodes.contains(&member.name().into()));
    let is_starting = |replicas: &Replicas<'_>| {
        let assessment = replicas.assess();
        assessment.health.condition == Condition::Starting || assessment.may_need_login()
    };
    let starting = services(swarm).filter(is_starting).map(|replicas| replicas.service);
    starting.filter(|service| swarm.tasks_of(service).any(is_there)).collect()
}

/// Whether a node went down with one of its tasks.
pub fn has_lost_a_node(service: &Service, swarm: &SwarmSnapshot) -> bool {
    !Replicas::of(service, swarm).lost_nodes(|_| true).is_empty()
}

impl<'a> Replicas<'a> {
    fn recovery(&self, tasks: &[&'a Task], was_stopped: impl Fn(&Task) -> bool) -> Recovery {
        if let Some(task) = self.running_task(tasks) {
            if was_stopped(task) {
                return Recovery::Unreported;
            }
            return if self.is_crashing(tasks) { Recovery::Underway } else { Recovery::Runs };
        }
        let last_ended = tasks.iter().copied().rfind(|task| task.has_ended());
        let is_delayed = self.is_periodic() && tasks.last().is_some_and(|task| task.is_delayed());
        match self.replica(tasks) {
            // A server that ends with 0 at the signal to stop looks like a program that has done its work.
            Some((Replica::Finished, _)) if last_ended.is_some_and(was_stopped) => Recovery::Stalled,
            Some((Replica::Finished, _)) => Recovery::Runs,
            Some((Replica::Unplaced, task)) if self.why_unplaced(task) == Cause::Forgotten => {
                Recovery::Stalled
            }
            Some((Replica::Unplaced, _)) => Recovery::Unplaced,
            _ if last_ended.is_some_and(|task| task.lacks_image() && self.is_current(task)) => {
                Recovery::LacksImage
            }
            Some((Replica::GivenUp, _)) => Recovery::Stalled,
            Some((Replica::Crashes, _)) => Recovery::Failing,
            _ if is_delayed => Recovery::Stalled,
            Some((Replica::Starts | Replica::Runs, _)) => Recovery::Underway,
            None if tasks.iter().any(|task| task.should_run()) => Recovery::Underway,
            None => self.without_a_task(),
        }
    }

    fn running_task(&self, tasks: &[&'a Task]) -> Option<&'a Task> {
        tasks.iter().copied().rfind(|task| task.should_run() && self.swarm.runs(task))
    }

    fn is_crashing(&self, tasks: &[&'a Task]) -> bool {
        matches!(self.replica(tasks), Some((Replica::Crashes, _)))
    }

    fn without_a_task(&self) -> Recovery {
        if self.may_give_up() { Recovery::Stalled } else { Recovery::Underway }
    }

    fn may_give_up(&self) -> bool {
        self.service.spec().template().has_limited_restarts()
    }
}

/// How many replicas of each service run, by the ID of the service.
pub type Running = BTreeMap<String, usize>;

/// Counts them. Jobs are left out.
pub fn running(swarm: &SwarmSnapshot) -> Running {
    let counts = services(swarm).map(|replicas| (replicas.service.id().to_owned(), replicas.running()));
    counts.filter(|(_, running)| *running > 0).collect()
}

/// The services with fewer running replicas than `before`, and than the swarm is going to run. With `moved`, leaves
/// out global services, and tasks that no other node can run.
pub fn short<'o>(before: &Running, swarm: &'o SwarmSnapshot, moved: bool) -> Vec<&'o str> {
    let is_short = |replicas: &Replicas<'_>| {
        let before = before.get(replicas.service.id()).copied().unwrap_or_default();
        replicas.running() < before.min(replicas.coming(moved))
            && !(moved && replicas.service.spec().is_global())
    };
    services(swarm).filter(is_short).map(|replicas| replicas.service.id()).collect()
}

fn services(swarm: &SwarmSnapshot) -> impl Iterator<Item = Replicas<'_>> {
    let all = swarm.services.iter().map(|service| Replicas::of(service, swarm));
    all.filter(|replicas| !replicas.service.spec().is_job())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn task(service: &str, slot: u64, desired: &str, state: &str, err: &str) -> Value {
        let (node, status) = (format!("n{slot}"), json!({ "State": state, "Err": err }));
        json!({ "ServiceID": service, "Slot": slot, "NodeID": node, "DesiredState": desired, "Status": status })
    }

    fn swarm(tasks: &[Value]) -> SwarmSnapshot {
        let replicated =
            |id, count| json!({ "ID": id, "Spec": { "Mode": { "Replicated": { "Replicas": count } } } });
        let agent = json!({ "ID": "agent", "Spec": { "Mode": { "Global": {} } } });
        let node = |(id, state)| json!({ "ID": id, "Spec": { "Availability": "active" }, "Status": { "State": state } });
        SwarmSnapshot {
            services: vec![agent.into(), replicated("db", 1).into(), replicated("web", 2).into()],
            members: [("n1", "ready"), ("n2", "ready"), ("n3", "ready"), ("n4", "down")]
                .map(node)
                .map(Into::into)
                .into(),
            tasks: skep_docker::read_all(tasks.to_vec()),
            ..SwarmSnapshot::default()
        }
    }

    #[test]
    fn services_are_short_until_as_many_tasks_run_as_before() {
        let before = Running::from([("web".to_owned(), 2), ("db".to_owned(), 1), ("agent".to_owned(), 3)]);
        let up = |slot| task("web", slot, "running", "running", "");
        let agents = [1, 2, 3].map(|node| task("agent", node, "running", "running", ""));
        let stuck =
            || task("db", 1, "running", "pending", "no suitable node (scheduling constraints not satisfied)");
        let of = |tasks: &[Value], moved| short(&before, &swarm(tasks), moved).join(" ");
        let starts = [&agents[..], &[up(1), task("web", 2, "ready", "preparing", ""), stuck()]].concat();
        assert_eq!(of(&starts, true), "web");
        assert_eq!(of(&starts, false), "db web");
        let moved = [&agents[..2], &[up(1), up(2), stuck()]].concat();
        assert_eq!(of(&moved, true), "", "no other node takes db, and each node has its own agent");
        let scaled = [&agents[..], &[up(1), task("web", 2, "shutdown", "shutdown", "")]].concat();
        assert_eq!(of(&scaled, false), "", "one is enough by now, and db was removed");
    }

    #[test]
    fn the_last_state_of_a_task_on_a_node_that_is_down_does_not_count() {
        let tasks = [1, 4].map(|slot| task("web", slot, "running", "running", ""));
        assert_eq!(running(&swarm(&tasks)), Running::from([("web".to_owned(), 1)]));
    }
}
