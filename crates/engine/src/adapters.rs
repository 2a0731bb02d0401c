//! Promised methods that have a successor. Rust wants a method in the crate of its type; all other adapters are in
//! `src/adapters/`. The program calls none of them.

// So clippy fails if the program calls one, and users of the library get no warning.
#![cfg_attr(clippy, deprecated = "only for programs that use the library")]
#![cfg_attr(clippy, expect(deprecated, reason = "adapters use each other"))]

use std::net::IpAddr;

use secrecy::SecretString;
use serde_json::Value;
use skep_stack::adapters::Observed;

use crate::{Api, Binding, Engine, Error};

impl Engine {
    /// [`Engine::join_at`] with Docker's defaults.
    pub async fn join(
        &self,
        remotes: Vec<String>,
        token: &SecretString,
        advertise: IpAddr,
    ) -> Result<(), Error> {
        self.join_at(remotes, token, &Binding::usual(advertise)).await
    }

    /// [`Engine::join_paused_at`] with Docker's defaults.
    pub async fn join_paused(
        &self,
        remotes: Vec<String>,
        token: &SecretString,
        advertise: IpAddr,
    ) -> Result<(), Error> {
        self.join_paused_at(remotes, token, &Binding::usual(advertise)).await
    }

    /// [`Engine::recover_at`] with Docker's defaults.
    pub async fn recover(&self, advertise: IpAddr) -> Result<(), Error> {
        self.recover_at(&Binding::usual(advertise)).await
    }
}

impl Api {
    /// Lists the services, tasks and nodes. The engine must be a manager.
    pub async fn running(&self) -> Result<Observed, Error> {
        self.task_snapshot().await.map(Observed::from)
    }

    /// Stops the tasks of an earlier membership, without their grace periods.
    pub async fn stop_left_tasks(&self) -> Result<(), Error> {
        self.stop_former_tasks(self).await
    }

    /// The networks of the swarm.
    pub async fn networks(&self) -> Result<Vec<Value>, Error> {
        Ok(self.swarm_networks().await?.iter().map(|network| network.json().clone()).collect())
    }

    /// All containers, also the stopped ones.
    pub async fn containers(&self) -> Result<Vec<Value>, Error> {
        self.list("list the containers", "/containers/json?all=1").await
    }
}
