//! Makes a network of the swarm.

use std::time::{Duration, Instant};

use serde_json::Value;
use skep_docker::Network;
use skep_engine::{Error, query};
use skep_stack::networks::unallocated;
use tokio::time::sleep;

use super::Manager;

const DOING: &str = "make a network";

/// How often a network is tried whose name is still in use.
const TRIES: usize = 5;

/// How long the leader may take to give a network its addresses. That is one write to its log.
const ALLOCATION: Duration = Duration::from_secs(5);

impl Manager {
    /// Makes a network, and waits until it has addresses. One that gets none is removed again, because it cannot be
    /// corrected.
    pub async fn make_network(&self, spec: &Value) -> Result<(), Error> {
        let (made, begun) = (self.create_network(spec).await?, Instant::now());
        let id = Network(&made).id();
        while !self.api.networks().await?.iter().map(Network).any(|it| it.id() == id && !it.is_unallocated())
        {
            if begun.elapsed() > ALLOCATION {
                self.api.delete("remove a network", &format!("/networks/{}", query(id))).await?;
                let cause = unallocated(Network(spec), &self.observe().await?);
                let message = format!("{cause}; give it a free IPv4 subnet in its file");
                return Err(Error::Refused { doing: DOING, status: 409, message });
            }
            sleep((begun.elapsed() / 4).max(Duration::from_millis(20))).await;
        }
        Ok(())
    }

    /// Tries again if the engine refuses, because it may still be removing the network of an earlier stack with the same
    /// name.
    async fn create_network(&self, spec: &Value) -> Result<Value, Error> {
        for _ in 0..TRIES {
            match self.api.post(DOING, "/networks/create", spec, None).await {
                Err(Error::Refused { status: 409, .. }) => sleep(Duration::from_secs(1)).await,
                other => return other,
            }
        }
        self.api.post(DOING, "/networks/create", spec, None).await
    }
}
