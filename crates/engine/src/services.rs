//! The services and networks of the swarm, and where tasks run.

use std::collections::BTreeMap;

use skep_docker::{Network, Task};
use skep_plan::cluster::Service;
use skep_plan::cluster::local_files::{local_volumes, moves_between};
use skep_stack::plan::Observed;

use super::{Engine, Error, query};

impl Engine {
    /// The names of the encrypted overlay networks. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub async fn encrypted_networks(&self) -> Result<Vec<String>, Error> {
        const DOING: &str = "list the networks";
        let filters = query(r#"{"driver":["overlay"]}"#);
        let networks = self.api.list(DOING, &format!("/networks?filters={filters}")).await?;
        Ok(networks
            .iter()
            .map(Network)
            .filter(|one| one.is_encrypted())
            .map(|one| one.name().to_owned())
            .collect())
    }

    /// The services and where their tasks run. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine is not a manager or the swarm has no leader.
    pub async fn services(&self) -> Result<Vec<Service>, Error> {
        let observed = self.api.running().await?;
        Ok(observed.services.iter().map(|one| service(skep_docker::Service(one), &observed)).collect())
    }
}

fn service(service: skep_docker::Service<'_>, observed: &Observed) -> Service {
    let (spec, mut running) = (service.spec(), BTreeMap::new());
    for node in observed
        .tasks_of(service.0)
        .filter(|task| observed.runs(task))
        .filter_map(|task| Task(task).node_id())
    {
        *running.entry(node.to_owned()).or_default() += 1;
    }
    Service {
        name: spec.name().to_owned(),
        running,
        global: spec.is_global() && !spec.is_job(),
        pinned: moves_between(spec.0, &observed.nodes).is_empty(),
        volumes: local_volumes(spec.0).map(str::to_owned).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_role_pins_nothing_and_the_driver_local_is_local() {
        let nodes = ["a", "b"].map(|id| json!({"ID": id, "Spec": {"Role": "worker"}}));
        let observed = Observed { nodes: nodes.into(), ..Observed::default() };
        let volume =
            json!({"Type": "volume", "Source": "db", "VolumeOptions": {"DriverConfig": {"Name": "local"}}});
        for (constraint, pinned) in [("node.role == worker", false), ("node.id == a", true)] {
            let task =
                json!({"ContainerSpec": {"Mounts": [volume]}, "Placement": {"Constraints": [constraint]}});
            let found = service(
                skep_docker::Service(&json!({"Spec": {"Mode": {"Replicated": {}}, "TaskTemplate": task}})),
                &observed,
            );
            assert_eq!((found.pinned, found.volumes), (pinned, vec!["db".to_owned()]));
        }
    }
}
