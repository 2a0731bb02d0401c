//! The services and networks of the swarm, and where tasks run.

use std::collections::BTreeMap;

use skep_docker::Network;
use skep_docker::SwarmSnapshot;
use skep_plan::cluster::Service;
use skep_plan::cluster::local_files::{local_volumes, moves_between};

use super::{Engine, Error, query};

impl Engine {
    /// The names of the encrypted overlay networks. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub async fn encrypted_networks(&self) -> Result<Vec<String>, Error> {
        const DOING: &str = "list the networks";
        let filters = query(r#"{"driver":["overlay"]}"#);
        let networks: Vec<Network> = self.api.objects(DOING, &format!("/networks?filters={filters}")).await?;
        Ok(networks.iter().filter(|one| one.is_encrypted()).map(|one| one.name().to_owned()).collect())
    }

    /// The services and where their tasks run. The engine must be a manager.
    ///
    /// # Errors
    /// If the engine is not a manager or the swarm has no leader.
    pub async fn services(&self) -> Result<Vec<Service>, Error> {
        let observed = self.api.task_snapshot().await?;
        Ok(observed.services.iter().map(|one| service(one, &observed)).collect())
    }
}

fn service(service: &skep_docker::Service, observed: &SwarmSnapshot) -> Service {
    let (spec, mut running) = (service.spec(), BTreeMap::new());
    for node in
        observed.tasks_of(service).filter(|task| observed.runs(task)).filter_map(|task| task.node_id())
    {
        *running.entry(node.to_owned()).or_default() += 1;
    }
    Service {
        name: spec.name().to_owned(),
        running,
        global: spec.is_global() && !spec.is_job(),
        pinned: moves_between(spec, &observed.members).is_empty(),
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
        let observed = SwarmSnapshot { members: nodes.map(Into::into).into(), ..SwarmSnapshot::default() };
        let volume =
            json!({"Type": "volume", "Source": "db", "VolumeOptions": {"DriverConfig": {"Name": "local"}}});
        for (constraint, pinned) in [("node.role == worker", false), ("node.id == a", true)] {
            let task =
                json!({"ContainerSpec": {"Mounts": [volume]}, "Placement": {"Constraints": [constraint]}});
            let found = service(
                &json!({"Spec": {"Mode": {"Replicated": {}}, "TaskTemplate": task}}).into(),
                &observed,
            );
            assert_eq!((found.pinned, found.volumes), (pinned, vec!["db".to_owned()]));
        }
    }
}
