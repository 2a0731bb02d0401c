//! Ties services to the node that has their files. No task stops for that.

use std::time::Duration;

use serde_json::Value;
use skep_agent::backup::folders::label_key;
use skep_docker::Service;
use skep_engine::{Engine, Error};
use skep_gate::Tie;
use skep_plan::cluster::volume_labels::Place;

use super::Manager;

impl Manager {
    /// Labels the nodes, and then pins those of the services that exist.
    pub async fn tie(&self, ties: &[Tie]) -> Result<(), Error> {
        for tie in ties {
            self.label_here(&tie.node_id, &tie.volumes).await?;
        }
        for service in ties.iter().flat_map(|tie| &tie.services) {
            match self.pin(service, |spec| Tie::pin(ties, spec)).await {
                Err(Error::Refused { status: 404, .. }) => {}
                pinned => pinned?,
            }
        }
        Ok(())
    }

    pub(super) async fn label_here(&self, node_id: &str, volumes: &[String]) -> Result<(), Error> {
        let labels = volumes.iter().map(|volume| (label_key(volume), Place::Here.to_string())).collect();
        Engine::connect(self.api.apart()).await?.set_labels(node_id, &labels, &[].into()).await.map(drop)
    }

    pub(in crate::apply) async fn pin(&self, service: &str, add: impl Fn(&mut Value)) -> Result<(), Error> {
        let running = self.service(service).await?;
        let mut spec = Service(&running).spec().0.clone();
        add(&mut spec);
        if spec != *Service(&running).spec().0 {
            self.send(Some(&running), spec, None).await?;
            // The swarm must see that the tasks are right as they are, before a label changes.
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    }
}
