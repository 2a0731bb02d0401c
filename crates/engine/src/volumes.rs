//! Volumes of one engine.

use serde_json::Value;
use skep_docker::Container;

use super::{Api, Error, query};

impl Api {
    /// The options that a volume was created with. None if the engine has no such volume.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub async fn volume_options(&self, name: &str) -> Result<Option<Value>, Error> {
        match self.get("read the volume", &format!("/volumes/{}", query(name))).await {
            Err(Error::Refused { status: 404, .. }) => Ok(None),
            volume => volume.map(|volume| Some(skep_docker::Volume(&volume).options().0.clone())),
        }
    }

    /// Whether running containers use a volume.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub async fn is_volume_in_use(&self, name: &str) -> Result<bool, Error> {
        Ok(!self.containers_with(name, false).await?.is_empty())
    }

    /// The names of the containers that have a volume and are not tasks, also of stopped ones.
    ///
    /// # Errors
    /// If the engine does not answer.
    pub async fn standalone_containers_with(&self, volume: &str) -> Result<Vec<String>, Error> {
        let containers = self.containers_with(volume, true).await?;
        let standalone = containers.iter().filter(|container| container.service().is_none());
        Ok(standalone.map(|container| container.name().to_owned()).collect())
    }

    /// Removes a volume, and the ended tasks that still refer to it.
    ///
    /// # Errors
    /// If the engine refuses, for example because a running task or any other container has the volume.
    pub async fn remove_volume(&self, name: &str) -> Result<(), Error> {
        for container in self.containers_with(name, true).await? {
            if container.service().is_some() && !container.is_running() {
                self.delete("remove an ended container", &format!("/containers/{}", container.id())).await?;
            }
        }
        self.delete("remove the volume", &format!("/volumes/{}", query(name))).await
    }

    async fn containers_with(&self, volume: &str, ended: bool) -> Result<Vec<Container>, Error> {
        let filters = query(&serde_json::json!({"volume": [volume]}).to_string());
        let path = format!("/containers/json?all={ended}&filters={filters}");
        Ok(self.list("list the containers", &path).await?.iter().map(Container::from).collect())
    }
}
