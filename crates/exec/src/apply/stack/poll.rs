//! The polls of waits for services. Waits that go on together share them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use serde_json::json;
use skep_docker::{SwarmSnapshot, Task};
use skep_engine::{Api, Error, query};

/// A poll includes the services that any wait has asked about within this time.
const FOLLOWED: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Polls {
    /// When a wait has last asked about each service, by its ID.
    followed: BTreeMap<String, Instant>,
    /// The beginning and the result of the last poll. It has included all followed services.
    last: Option<(Instant, SwarmSnapshot)>,
}

impl Polls {
    /// Lists the services, tasks and nodes, and asks which tasks of these services are up to date. Tasks do not show all
    /// that this depends on. The result is not older than `since`.
    pub(super) async fn poll(
        &mut self,
        api: &Api,
        ids: &[&str],
        since: Instant,
    ) -> Result<SwarmSnapshot, Error> {
        let now = Instant::now();
        for id in ids {
            if self.followed.insert((*id).to_owned(), now).is_none() {
                self.last = None;
            }
        }
        if let Some((begun, swarm)) = &self.last
            && *begun >= since
        {
            return Ok(swarm.clone());
        }
        self.followed.retain(|_, asked| now - *asked < FOLLOWED);
        let mut swarm = api.task_snapshot().await?;
        swarm.current = self.current_tasks(api, &swarm).await?;
        self.last = Some((now, swarm.clone()));
        Ok(swarm)
    }

    /// The engine refuses the question if it names a service that is gone.
    async fn current_tasks(
        &self,
        api: &Api,
        swarm: &SwarmSnapshot,
    ) -> Result<Option<BTreeSet<String>>, Error> {
        let known = swarm.services.iter().map(|service| service.id());
        let ids = Vec::from_iter(known.filter(|id| self.followed.contains_key(*id)));
        if ids.is_empty() {
            return Ok(None);
        }
        let filters = query(&json!({ "service": ids, "_up-to-date": ["true"] }).to_string());
        let current: Vec<Task> = api.objects("list the tasks", &format!("/tasks?filters={filters}")).await?;
        Ok(Some(current.iter().map(|task| task.id().to_owned()).collect()))
    }
}
