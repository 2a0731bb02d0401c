//! The networks of the swarm.

use skep_docker::Network;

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
}
