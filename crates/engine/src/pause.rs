//! Stops the tasks of all nodes at once, and starts them again.

use futures_util::future::join_all;
use skep_agent::facts::SwarmNode;
use skep_plan::cluster::membership::is_ready;

use super::drain::{drained, undrained};
use super::{Engine, Error};

impl Engine {
    /// Drains all members, and waits until no task runs on those that are ready. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses, or if tasks do not end in time.
    pub async fn pause_tasks(&self) -> Result<(), Error> {
        let nodes = self.nodes().await?;
        for node in &nodes {
            self.update_node("drain the node", &node.id, drained).await?;
        }
        for node in nodes.iter().filter(|node| is_ready(node)) {
            self.await_no_tasks(&node.id).await?;
        }
        Ok(())
    }

    /// Waits until members are ready, and gives all of them their availability from before they were drained. The
    /// scheduler collects changes for a moment, so most tasks spread over all nodes at once. The
    /// engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine refuses. If a member is not ready in time, the others run tasks again before this fails.
    pub async fn resume_tasks(&self, node_ids: &[String]) -> Result<(), Error> {
        let waits = join_all(node_ids.iter().map(|id| self.await_ready(id))).await;
        let nodes = self.nodes().await?;
        let is_back = |node: &&SwarmNode| is_ready(node) && node_ids.contains(&node.id);
        let back = nodes.iter().filter(is_back);
        let updates = back.map(|node| self.update_node("make the node available again", &node.id, undrained));
        join_all(updates).await.into_iter().map(|update| update.map(drop)).chain(waits).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::{Value, json};

    use super::super::fake::{Asked, EAGER, Fake, ok};

    /// Two members with these availabilities. The tasks of a drained member end at once.
    fn swarm() -> Fake {
        let mut specs = ["active", "pause"]
            .map(|availability| json!({ "Availability": availability, "Labels": {}, "Role": "worker" }));
        let node = |place: usize, spec: &Value| json!({ "ID": format!("id{place}"), "Version": { "Index": 1 }, "Spec": spec, "Status": { "State": "ready" } });
        Fake::new(move |asked: &Asked| match (asked.method.as_str(), asked.path.as_str()) {
            ("GET", "/nodes") => ok(json!([node(0, &specs[0]), node(1, &specs[1])])),
            ("GET", path) if path.starts_with("/tasks") => ok(json!([])),
            (method, path) => {
                let place = usize::from(path.starts_with("/nodes/id1"));
                if method == "POST" {
                    specs[place] = asked.body.clone();
                    return ok(Value::Null);
                }
                ok(node(place, &specs[place]))
            }
        })
    }

    #[tokio::test]
    async fn each_member_gets_its_own_availability_back() {
        let engine = swarm();
        let engine = engine.connect(EAGER).await.unwrap();
        let availabilities = async || -> BTreeSet<String> {
            engine.nodes().await.unwrap().into_iter().map(|node| node.availability.to_string()).collect()
        };
        engine.pause_tasks().await.unwrap();
        assert_eq!(availabilities().await, BTreeSet::from(["drain".to_owned()]));
        engine.pause_tasks().await.unwrap();
        engine.resume_tasks(&["id0".to_owned(), "id1".to_owned()]).await.unwrap();
        assert_eq!(availabilities().await, BTreeSet::from(["active".to_owned(), "pause".to_owned()]));
    }
}
