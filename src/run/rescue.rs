//! The commands for the day on which nodes are lost. Each one chooses from these steps, in this order:
//!
//! 1. [`confirm`] that the lost nodes no longer work for the others.
//! 2. [`stop_and_copy`] what such a node can still read.
//! 3. Find a [`leader`], from a manager that is left or from a [`swarm_backup`].
//! 4. Edit the inventory.
//! 5. Bring the work back, with the stages of `skep up` and the [`policy`] of a rescue. While a swarm is left, they deploy no edit.

mod confirm;
mod leader;
mod lost_work;
pub(crate) mod node_lost;
pub(crate) mod node_replace;
mod stop_and_copy;
mod swarm_backup;
pub(crate) mod swarm_recover;
pub(crate) mod swarm_restore;
pub(crate) mod volume_restore;

use std::time::Duration;

use skep_event::Command;
use skep_plan::absent::{Comeback, Loss};
use skep_plan::cluster::restoring;
use skep_view::report::Cue;

use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices};
use crate::run::options::Common;
use crate::run::policy::{Deploys, Policy};
use crate::run::workflow::Workflow;

/// The policy of a command that brings the data of a lost node back.
fn policy(command: &Command) -> Policy {
    Policy { awaits_data: true, ..Policy::of(command) }
}

/// Ends the run that has looked for a leader. If the swarm works again, does for the other nodes what `skep up` does.
async fn bring_work_back(flow: Workflow<'_>, deploys: Deploys) -> Result<u8, Failure> {
    let common = flow.run.common;
    let is_paused = restoring::backup_time(&flow.view()).is_some();
    if !flow.is_well() {
        return Ok(flow.end().await);
    }
    common.cue(Cue::Continues);
    flow.end().await;
    common.printer().note("the swarm works again; next, the other nodes join it, as with `skep up`");
    if is_paused {
        common
            .printer()
            .note("no task starts until the stacks are deployed; if this run fails, `skep up` goes on");
    }
    // Nodes that did not answer a moment ago are lost, and not booting.
    let common = &Common { wait: common.wait.or(Some(Duration::from_secs(1))), ..common.clone() };
    // The rescue itself must work even if files that the inventory names were lost too.
    let inventory = WholeInventory::load(common).await?;
    // Only a deployment ends the restore of a swarm.
    let deploys = if is_paused { Deploys::Everything } else { deploys };
    let request = Request {
        loss: Loss { comeback: Comeback::Restarted, ..Loss::default() },
        policy: Some(Policy { deploys, ..Policy::of(&Command::Up) }),
        ..Request::of(&inventory, choices(common, &Default::default()))
    };
    driver::run(common, request, Goal::Apply).await
}
