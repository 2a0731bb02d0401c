//! Makes a network of the swarm.

use std::time::Duration;

use skep_docker::{Network, id};
use skep_engine::{Error, query};
use skep_stack::networks::unallocated;
use skep_wait::Wait;

use super::Manager;

const DOING: &str = "make a network";

/// How long the leader may take to give a network its addresses. That is one write to its log.
const ALLOCATION: Duration = Duration::from_secs(5);

impl Manager {
    /// Makes a network, and waits until it has addresses. One that gets none is removed again, because it cannot be
    /// corrected.
    pub async fn add_network(&self, network: &Network) -> Result<(), Error> {
        let id = &self.create_network(network).await?;
        let mut wait = Wait::new("the addresses of a network", ALLOCATION)
            .pausing(Duration::from_millis(20), Duration::from_secs(1));
        while !self.api.swarm_networks().await?.iter().any(|it| it.id() == id && !it.is_unallocated()) {
            if !wait.goes_on().await {
                self.api.delete("remove a network", &format!("/networks/{}", query(id))).await?;
                let cause = unallocated(network, &self.snapshot().await?);
                let message = format!("{cause}; give it a free IPv4 subnet in its file");
                return Err(Error::Refused { doing: DOING, status: 409, message });
            }
        }
        Ok(())
    }

    /// Tries again if the engine refuses, because it may still be removing the network of an earlier stack with the same
    /// name. Returns its ID.
    async fn create_network(&self, network: &Network) -> Result<String, Error> {
        let mut wait = Wait::new("the name of a network to be free", Duration::from_secs(6));
        loop {
            match self.api.post(DOING, "/networks/create", network.json(), None).await {
                Err(Error::Refused { status: 409, .. }) if wait.goes_on().await => {}
                made => return Ok(id(&made?).to_owned()),
            }
        }
    }
}
