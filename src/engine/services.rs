//! The services and networks of the swarm, and where tasks run.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Engine, Error, query};
use crate::cluster::Service;
use crate::cluster::local_files::{local_volumes, moves_between};

impl Engine {
    /// The names of the encrypted overlay networks. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub async fn encrypted_networks(&self) -> Result<Vec<String>, Error> {
        const DOING: &str = "list the networks";
        let filters = query(r#"{"driver":["overlay"]}"#);
        let networks = self.api.get(DOING, &format!("/networks?filters={filters}")).await?;
        let is_encrypted = |network: &&Value| network["Options"].get("encrypted").is_some();
        let networks = networks.as_array().into_iter().flatten().filter(is_encrypted);
        Ok(networks.filter_map(|network| Some(network["Name"].as_str()?.to_owned())).collect())
    }

    /// The services and where their tasks run. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine is not a manager or the swarm has no leader.
    pub async fn services(&self) -> Result<Vec<Service>, Error> {
        let nodes = self.api.list("list the nodes", "/nodes").await?;
        let tasks = self.api.list("list the tasks", "/tasks").await?;
        let services = self.api.list("list the services", "/services").await?;
        Ok(services.iter().map(|one| service(one, &tasks, &nodes)).collect())
    }
}

fn service(service: &Value, tasks: &[Value], nodes: &[Value]) -> Service {
    let (spec, mut running) = (&service["Spec"], BTreeMap::new());
    let runs = |task: &&Value| task["ServiceID"] == service["ID"] && task["Status"]["State"] == "running";
    for node in tasks.iter().filter(runs).filter_map(|task| task["NodeID"].as_str()) {
        *running.entry(node.to_owned()).or_default() += 1;
    }
    Service {
        name: spec["Name"].as_str().unwrap_or_default().to_owned(),
        running,
        global: spec["Mode"]["Global"].is_object(),
        pinned: moves_between(spec, nodes).is_empty(),
        volumes: local_volumes(spec).map(str::to_owned).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_role_pins_nothing_and_the_driver_local_is_local() {
        let nodes = ["a", "b"].map(|id| json!({"ID": id, "Spec": {"Role": "worker"}}));
        let volume =
            json!({"Type": "volume", "Source": "db", "VolumeOptions": {"DriverConfig": {"Name": "local"}}});
        for (constraint, pinned) in [("node.role == worker", false), ("node.id == a", true)] {
            let task =
                json!({"ContainerSpec": {"Mounts": [volume]}, "Placement": {"Constraints": [constraint]}});
            let found =
                service(&json!({"Spec": {"Mode": {"Replicated": {}}, "TaskTemplate": task}}), &[], &nodes);
            assert_eq!((found.pinned, found.volumes), (pinned, vec!["db".to_owned()]));
        }
    }
}
