//! `skep volume restore --lost NODE`.

use skep_agent::backup::Purpose;
use skep_event::Command;
use skep_inventory::model::NodeName;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, PhaseName, Plan, Step};
use skep_volumes::restore::{self, Restore};
use skep_volumes::take_over;

use super::backups::{self, Backups};
use super::catalog::{self, Wanted};
use super::restore::{Selection, carry_out, choose};
use super::with_backups;
use crate::run::failure::Failure;
use crate::run::inputs::known_nodes;
use crate::run::options::Common;
use crate::run::workflow::Workflow;

/// `words` is what the user typed after the command.
pub(crate) async fn run(
    common: &Common,
    lost: &NodeName,
    wanted: &Restore,
    selection: &Selection,
    words: Vec<String>,
) -> Result<u8, Failure> {
    let inventory = with_backups(common)?;
    let target = backups::target(&inventory, selection.target)?;
    let mut flow = Workflow::begin(common, &inventory, Command::VolumeRestore, wanted.on.as_slice()).await?;
    flow.run.words = words;
    let catalog = catalog::read_for(flow.connections(), &Wanted { target, ..Wanted::default() }).await;
    if !catalog.states.contains_key(lost)
        && let Err(unknown) = known_nodes(&inventory, std::slice::from_ref(lost), |name| {
            format!("neither the inventory nor the backups have a node `{name}`")
        })
    {
        flow.connections().leave().await;
        return Err(unknown);
    }
    let answers = flow.fleet.hosts.contains_key(lost) || flow.fleet.obstacles.contains_key(lost);
    if let Some(refusal) = take_over::refusal(&catalog, lost, answers) {
        flow.show(&Plan::refused(vec![refusal]));
        return Ok(flow.end().await);
    }
    let routes = take_over::routes(&catalog, lost, wanted.on.as_ref());
    let mut backups = Backups::new(flow.connections(), &catalog, target);
    let (chosen, warnings) = choose(&mut backups, &catalog, routes, wanted, selection).await;
    let (mut plan, parts) = restore::plans(&catalog, wanted, chosen);
    let parts = with_backups_last(&parts);
    plan.phases = Plan::of(
        PhaseName::Backup,
        parts.iter().flat_map(Plan::steps).map(|(_, step)| step.clone()).collect(),
    )
    .phases;
    plan.warn(warnings);
    if plan == Plan::default() {
        flow.run.note(&format!("no service of the swarm waits for data of {lost}"));
    }
    carry_out(&mut flow, wanted, plan, &parts).await;
    Ok(flow.end().await)
}

/// No service should stay down while another one gets its first backup.
fn with_backups_last(parts: &[Plan]) -> Vec<Plan> {
    let is_backup = |step: &Step| {
        matches!(step.action, Action::Backup(BackupAction::Copy { purpose: Purpose::Arrived, .. }))
    };
    let mut starts = Vec::new();
    let mut backups = Vec::new();
    for part in parts {
        let (backup, start) = part.steps().map(|(_, step)| step.clone()).partition(is_backup);
        starts.push(Plan::of(PhaseName::Backup, start));
        backups.push(Plan::of(PhaseName::Backup, backup));
    }
    [starts, backups].concat()
}
