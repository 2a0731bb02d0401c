//! The services and networks of the swarm, and where tasks run.

use std::collections::BTreeMap;

use bollard::models::{MountType, Service as Model, TaskState};
use bollard::query_parameters::ListServicesOptions;
use serde_json::Value;

use super::{Engine, Error, query};
use crate::cluster::Service;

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
        let services = self.docker.list_services(None::<ListServicesOptions>);
        let services = self.limits.request("list the services", services).await?;
        let mut running: BTreeMap<String, BTreeMap<String, usize>> = BTreeMap::new();
        for task in self.tasks().await? {
            let runs = task.status.and_then(|status| status.state) == Some(TaskState::RUNNING);
            if let (Some(service), Some(node), true) = (task.service_id, task.node_id, runs) {
                *running.entry(service).or_default().entry(node).or_default() += 1;
            }
        }
        let with_tasks = |model: Model| {
            let id = model.id.clone().unwrap_or_default();
            Service { running: running.remove(&id).unwrap_or_default(), ..service(model) }
        };
        Ok(services.into_iter().map(with_tasks).collect())
    }
}

fn service(model: Model) -> Service {
    let spec = model.spec.unwrap_or_default();
    let template = spec.task_template.unwrap_or_default();
    let mounts = template.container_spec.and_then(|container| container.mounts).unwrap_or_default();
    // With a driver or options, a volume may have the same files on every node.
    let is_local = |mount: &&bollard::models::Mount| {
        mount.typ == Some(MountType::VOLUME)
            && mount.volume_options.as_ref().is_none_or(|options| options.driver_config.is_none())
    };
    let volumes = mounts.iter().filter(is_local).filter_map(|mount| mount.source.clone());
    let constraints = template.placement.and_then(|placement| placement.constraints).unwrap_or_default();
    Service {
        name: spec.name.unwrap_or_default(),
        running: BTreeMap::new(),
        global: spec.mode.is_some_and(|mode| mode.global.is_some()),
        pinned: !constraints.is_empty(),
        volumes: volumes.collect(),
    }
}
