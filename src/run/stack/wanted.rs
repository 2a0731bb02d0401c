//! The stacks in the inventory. skep reads their files before it connects to a host, and deploys them when the swarm is
//! complete.

use std::time::Duration;

use crate::apply::stack::{self, Deploy, Manager, Resolve};
use crate::cluster::membership::Membership;
use crate::event::Event;
use crate::inventory::Inventory;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::stack::deploy::Prepared;
use crate::run::stack::project;
use crate::run::{Observation, Run, ask, exit};
use crate::stack::convert::Stack;
use crate::stack::load::{Project, Request};
use crate::stack::plan::Options;

/// How long a service may take until it runs.
pub(super) const PATIENCE: Duration = Duration::from_secs(600);

/// The stacks of an inventory with what their files say.
pub(crate) struct Stacks(Vec<(Project, Stack)>);

/// Reads the files of all stacks, and prints what is wrong with them. With `--limit`, there are no stacks, because they
/// belong to the whole swarm.
pub(crate) fn read(common: &Common, inventory: &Inventory) -> Result<Stacks, Failure> {
    let stacks = if common.limit.is_empty() { &inventory.stacks[..] } else { &[] };
    let read = stacks.iter().map(|stack| {
        let request = Request {
            files: stack.files.clone(),
            env_files: stack.env_files.clone(),
            environment: project::environment(),
        };
        project::from(common, inventory, &request, &stack.name)
    });
    Ok(Stacks(read.collect::<Result<_, _>>()?))
}

impl Stacks {
    /// Shows what would change in the stacks. Returns whether anything would change. Shows nothing without a swarm
    /// yet.
    pub(crate) async fn plan(&self, run: &Run<'_>, observation: &Observation) -> Result<bool, Failure> {
        let mut pending = false;
        if let Some(manager) = self.manager(run, observation) {
            for (project, wanted) in &self.0 {
                let prepared = prepare(run, &manager, project, wanted).await?;
                pending |= !prepared.planned.shown.is_empty();
                (run.sink)(Event::StackPlanned { plan: prepared.planned.shown });
            }
        }
        Ok(pending)
    }

    /// Deploys all stacks, one after another. Returns the exit code if one of them fails.
    pub(crate) async fn deploy(&self, run: &Run<'_>, observation: &Observation) -> Option<u8> {
        let manager = self.manager(run, observation)?;
        for (project, wanted) in &self.0 {
            match one(run, &manager, project, wanted).await {
                Ok(true) => {}
                Ok(false) => return Some(exit::FAILED),
                Err(failure) => {
                    failure.print(&run.common.printer());
                    return Some(exit::FAILED);
                }
            }
        }
        None
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn manager(&self, run: &Run<'_>, observation: &Observation) -> Option<Manager> {
        if self.0.is_empty() {
            return None;
        }
        let roster = Membership::read(&run.view(observation)).ours?;
        observation.sessions.get(&roster.via).map(Manager::new)
    }
}

async fn prepare(
    run: &Run<'_>,
    manager: &Manager,
    project: &Project,
    wanted: &Stack,
) -> Result<Prepared, Failure> {
    let options = Options { prune: true, ..Options::default() };
    let observed = manager.observe().await.map_err(|error| super::refused(&error))?;
    Prepared::make(run, manager, &observed, project, wanted, Resolve::Always, &options).await
}

async fn one(run: &Run<'_>, manager: &Manager, project: &Project, wanted: &Stack) -> Result<bool, Failure> {
    let prepared = prepare(run, manager, project, wanted).await?;
    let shown = &prepared.planned.shown;
    (run.sink)(Event::StackPlanned { plan: shown.clone() });
    if !shown.problems.is_empty() {
        return Ok(false);
    }
    if shown.is_empty() {
        return Ok(true);
    }
    if run.stop.is_asked() || !ask::go_ahead(run, "Deploy this?") {
        return Ok(false);
    }
    super::folders::make(run, &shown.folders).await?;
    super::plugins::install(run, manager, &prepared.planned, &prepared.logins).await?;
    let deploy = Deploy {
        stack: wanted,
        planned: &prepared.planned,
        versions: &prepared.versions,
        contents: &prepared.contents,
        logins: Some(&prepared.logins),
        detach: false,
        timeout: PATIENCE,
        sink: &run.sink,
        stop: &run.stop,
    };
    let went_well = stack::deploy(manager, &deploy).await.map_err(|error| super::refused(&error))?;
    if went_well {
        stack::clean(manager, &wanted.name).await.map_err(|error| super::refused(&error))?;
    }
    Ok(went_well)
}
