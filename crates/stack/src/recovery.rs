//! Whether the services have recovered from a drain. The next node is only drained after that.

use skep_docker::SwarmSnapshot;
use std::collections::BTreeMap;

use super::replicas::Replicas;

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
