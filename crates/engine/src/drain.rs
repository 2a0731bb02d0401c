//! Drains members, and makes them available again.
//!
//! A label of the member's record stores its availability before. If a run is killed in between, the next run finds it
//! there.

use serde_json::json;
use skep_docker::{Availability, MemberState, Settings, Task};
use skep_plan::cluster::AVAILABILITY_LABEL;
use skep_plan::cluster::membership::is_manager;
use skep_plan::cluster::quorum::{Managers, can_lose};

use super::{Engine, Error, query};

impl Engine {
    /// Moves the tasks of a member to other nodes, and waits until none runs on it. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, if tasks do not end in time, or if there would be too few other managers.
    pub async fn vacate(&self, node_id: &str) -> Result<(), Error> {
        self.others_suffice(node_id).await?;
        self.take_work_off(node_id).await
    }

    /// Drains a member that is about to leave, and waits until its tasks have ended. Does not check the other managers
    /// or the moved tasks. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, or if tasks do not end in time.
    pub async fn take_work_off(&self, node_id: &str) -> Result<(), Error> {
        self.update_node("drain the node", node_id, drained).await?;
        self.await_no_tasks(node_id).await
    }

    /// Waits until no task runs on a drained member, or until it is down. A member that is down reports nothing, so its
    /// tasks keep their last state.
    pub(super) async fn await_no_tasks(&self, node_id: &str) -> Result<(), Error> {
        let is_down = async || {
            Ok::<_, Error>(self.record(node_id).await?.is_none_or(|record| record.state == MemberState::Down))
        };
        let have_ended =
            async || Ok((self.tasks_at_work(node_id).await? == 0 || is_down().await?).then_some(()));
        self.limits.drained("end the node's tasks", have_ended).await
    }

    /// Waits until a member is back, and gives it the availability that it had before it was drained. The engine must
    /// be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, or if the node is not back in time.
    pub async fn undrain(&self, node_id: &str) -> Result<(), Error> {
        self.await_ready(node_id).await?;
        self.update_node("make the node available again", node_id, undrained).await.map(drop)
    }

    /// Sets the availability of a member. After a drain, waits until no task runs on it.
    /// The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, or if tasks do not end in time.
    pub async fn set_availability(&self, node_id: &str, wanted: Availability) -> Result<(), Error> {
        self.update_node("set the node's availability", node_id, |member| make(member, wanted)).await?;
        if wanted == Availability::Drain { self.await_no_tasks(node_id).await } else { Ok(()) }
    }

    /// Fails if the other managers have no quorum without this one. The plan checked this too, but another manager may
    /// have failed since.
    async fn others_suffice(&self, node_id: &str) -> Result<(), Error> {
        let nodes = self.nodes().await?;
        let managers = Managers::on_record(&nodes);
        let is_one = nodes.iter().any(|node| node.id == node_id && is_manager(node));
        // If there is only one manager, the swarm always stops with its engine. The plan says so.
        if is_one && managers.total > 1 && !can_lose(managers.reachable, managers.total) {
            return Err(Error::Indispensable { managers });
        }
        Ok(())
    }

    async fn tasks_at_work(&self, node_id: &str) -> Result<usize, Error> {
        let filters = query(&json!({ "node": [node_id] }).to_string());
        let tasks: Vec<Task> =
            self.api.objects("list the node's tasks", &format!("/tasks?filters={filters}")).await?;
        Ok(tasks.iter().filter(|task| task.is_at_work()).count())
    }
}

/// Sets the availability of a member for good.
pub(super) fn make(member: &mut Settings, availability: Availability) {
    member.set_availability(availability);
    // A run that was killed may have left the availability before its own drain.
    member.remove_label(AVAILABILITY_LABEL);
}

/// Drains a member, and stores its availability in a label.
pub(super) fn drained(member: &mut Settings) {
    let before = member.availability();
    if before != Availability::Drain {
        member.set_availability(Availability::Drain);
        member.set_label(AVAILABILITY_LABEL, before.as_str());
    }
}

/// Gives a member the availability in its label. Without the label, it stays as it is.
pub(super) fn undrained(member: &mut Settings) {
    match member.remove_label(AVAILABILITY_LABEL).as_deref().map(Availability::read) {
        Some(Availability::Pause) => member.set_availability(Availability::Pause),
        Some(_) => member.set_availability(Availability::Active),
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::fake::{Answer, Asked, EAGER, Fake, ONCE, ok};
    use super::*;

    /// A swarm of managers. `reachable` says for each whether it answers. After the first manager is drained, its tasks
    /// end at the third look.
    fn swarm(reachable: &[bool], availability: &str, labels: Value) -> Fake {
        let manager = |(place, reachable): (usize, &bool)| {
            let reachability = if *reachable { "reachable" } else { "unreachable" };
            json!({
                "ID": format!("m{place}"),
                "Version": { "Index": 1 },
                "Spec": { "Role": "manager", "Availability": availability, "Labels": labels },
                "Status": { "State": if *reachable { "ready" } else { "down" } },
                "ManagerStatus": { "Reachability": reachability },
            })
        };
        let mut nodes: Vec<Value> = reachable.iter().enumerate().map(manager).collect();
        let mut looks = 0;
        Fake::new(move |Asked { method, path, body, .. }| -> Answer {
            match (method.as_str(), path.split('?').next().unwrap()) {
                ("GET", "/nodes") => ok(Value::Array(nodes.clone())),
                ("GET", "/nodes/m0") => ok(nodes[0].clone()),
                ("POST", _) => {
                    nodes[0]["Spec"] = body.clone();
                    ok(Value::Null)
                }
                ("GET", "/tasks") => {
                    assert!(path.contains("m0") && nodes[0]["Spec"]["Availability"] == "drain", "{path}");
                    looks += 1;
                    let state = if looks < 3 { "running" } else { "shutdown" };
                    ok(json!([{ "Status": { "State": state } }, { "Status": { "State": "failed" } }]))
                }
                other => panic!("{other:?}"),
            }
        })
    }

    /// The availability and the labels of the first node.
    async fn spec(engine: &Engine) -> (String, Vec<(String, String)>) {
        let node = engine.nodes().await.unwrap().remove(0);
        (node.availability.to_string(), node.labels.into_iter().collect())
    }

    fn label(value: &str) -> Vec<(String, String)> {
        vec![(AVAILABILITY_LABEL.to_owned(), value.to_owned())]
    }

    #[tokio::test]
    async fn a_node_is_drained_waited_for_and_as_before_afterwards() {
        for before in ["active", "pause"] {
            let fake = swarm(&[true, true, true], before, json!({}));
            let engine = fake.connect(EAGER).await.unwrap();
            engine.vacate("m0").await.unwrap();
            assert_eq!(spec(&engine).await, ("drain".to_owned(), label(before)));
            assert_eq!(fake.paths().iter().filter(|path| path.contains("/tasks?")).count(), 3);
            engine.undrain("m0").await.unwrap();
            assert_eq!(spec(&engine).await, (before.to_owned(), vec![]));
        }
    }

    #[tokio::test]
    async fn what_was_drained_before_is_told_by_its_label() {
        // By a run that was killed: the label stays what it was.
        let fake = swarm(&[true], "drain", json!({ AVAILABILITY_LABEL: "pause" }));
        let engine = fake.connect(EAGER).await.unwrap();
        engine.vacate("m0").await.unwrap();
        assert_eq!(spec(&engine).await, ("drain".to_owned(), label("pause")));
        // By the user: it stays drained.
        let fake = swarm(&[true], "drain", json!({}));
        let engine = fake.connect(EAGER).await.unwrap();
        engine.vacate("m0").await.unwrap();
        engine.undrain("m0").await.unwrap();
        assert_eq!(spec(&engine).await, ("drain".to_owned(), vec![]));
        assert!(fake.paths().iter().all(|path| !path.starts_with("POST")), "{:?}", fake.paths());
    }

    #[tokio::test]
    async fn a_manager_that_the_others_need_is_not_drained() {
        let fake = swarm(&[true, true, false], "active", json!({}));
        let error = fake.connect(EAGER).await.unwrap().vacate("m0").await.unwrap_err();
        assert!(matches!(error, Error::Indispensable { .. }), "{error}");
        assert_eq!(fake.paths(), ["GET /nodes"], "nothing was changed");
    }

    #[tokio::test]
    async fn a_manager_that_the_others_need_is_not_drained_while_nobody_is_listed() {
        let fake = swarm(&[], "active", json!({}));
        let error = fake.connect(ONCE).await.unwrap().vacate("m0").await.unwrap_err();
        assert!(matches!(error, Error::Timeout { .. }), "{error}");
        assert_eq!(fake.paths(), ["GET /nodes"], "nothing was changed");
    }

    #[tokio::test]
    async fn tasks_that_do_not_end_are_told() {
        let limits = super::super::TimeLimits { drain: std::time::Duration::ZERO, ..EAGER };
        let fake = swarm(&[true], "active", json!({}));
        let error = fake.connect(limits).await.unwrap().vacate("m0").await.unwrap_err();
        assert!(error.to_string().contains("end the node's tasks"), "{error}");
    }

    #[tokio::test]
    async fn nobody_waits_for_the_tasks_of_a_node_that_is_down() {
        let limits = super::super::TimeLimits { drain: std::time::Duration::ZERO, ..EAGER };
        let fake = swarm(&[false, true, true], "active", json!({}));
        let engine = fake.connect(limits).await.unwrap();
        assert_eq!(engine.set_availability("m0", Availability::Drain).await, Ok(()));
    }
}
