//! Projects in a plan of hosts.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::compose::{Note, ProjectHealth};
use skep_wait::Wait;

use super::{CURRENT, Compose};
use crate::apply::Executor;
use crate::apply::stack::START_LIMIT;

/// How long containers may stay down. One that cannot join its overlay network gives up after 20 s, and the next one tries.
const DOWN: Duration = Duration::from_secs(120);

impl Executor<'_> {
    pub(in crate::apply) async fn start_project(
        &self,
        node: &NodeName,
        project: &str,
        keys: &[String],
    ) -> Result<(), Fault> {
        let compose = Compose::new(self.session(node)?, project);
        compose.start(CURRENT, keys, START_LIMIT).await?;
        let note = compose.note().await?.ok_or_else(|| Fault::new(project, "it was removed meanwhile"))?;
        match self.await_project(node, &note.only(keys)).await.first() {
            Some(finding) => Err(Fault::new(project, &finding.message).help(finding.help())),
            None => Ok(()),
        }
    }

    /// Waits until the services of a project run. Returns an error for each that does not.
    pub(in crate::apply) async fn await_project(&self, node: &NodeName, note: &Note) -> Vec<Finding> {
        self.unwell_services(node, note).await.unwrap_or_else(|fault| {
            vec![Finding::of(
                node,
                format!("skep cannot check that {} runs: {fault}", note.name),
                "see `skep status`",
            )]
        })
    }

    async fn unwell_services(&self, node: &NodeName, note: &Note) -> Result<Vec<Finding>, Fault> {
        let compose = Compose::new(self.session(node)?, &note.name);
        let mut wait = Wait::new(format!("{} to run", note.name), START_LIMIT);
        loop {
            let mut open = compose.judge(note).await?;
            open.retain(|one| !one.health.is_well());
            wait.set_limit(if open.iter().any(|one| one.health.needs_help()) { DOWN } else { START_LIMIT });
            if open.is_empty() || self.stop.is_asked() || !wait.goes_on().await {
                return Ok(open.iter().map(ProjectHealth::finding).collect());
            }
        }
    }
}
