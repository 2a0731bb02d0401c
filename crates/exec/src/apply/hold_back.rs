//! Which steps of other nodes are not tried after a step has failed.

use skep_agent::host::Fault;
use skep_agent::resource::{Change, Effect, boot};
use skep_plan::cluster::Finding;
use skep_plan::plan::Exclusion::{self, ControllerHook, Managers, Restart, Swarm};
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::swarm::SwarmAction::{Drain, Init, Undrain};
use skep_plan::plan::{Action, Plan, Step, Turn};

/// The sorts of steps that are no longer done on any node after this one has failed, each with the reason.
pub(super) fn held_back_by(Step { node, action }: &Step, turn: &Turn) -> Vec<(Exclusion, Fault)> {
    let culprit = if matches!(action, Action::Local(_)) { "the hook" } else { &node.0 };
    let help = format!("repair {culprit} first, then run the same command again");
    let mut held = Vec::new();
    let mut hold = |sorts: &[Exclusion], cause: String| {
        held.extend(sorts.iter().map(|sort| (*sort, Fault::new("not tried", &cause).help(&help))));
    };
    if action.exclusion() == Restart {
        // The swarm may lack this node now. Until that is known, no node joins, leaves or makes a swarm.
        hold(&[Managers, Swarm], format!("{node} is not back in the swarm"));
    }
    let keeps_running = |why: &str| format!("{node} {why}, so this node keeps running");
    match action {
        Action::Change(Change::Reboot(_)) => {
            hold(&[Restart], keeps_running("did not come back from its reboot"))
        }
        // The node is back, but the reboot did not help. It would not help the next node either.
        Action::Change(Change::Boot(boot::Change::Check { .. })) => {
            hold(&[Restart], format!("the reboot of {node} did not help, so this node keeps running"))
        }
        Action::Change(change) if engine_comes_back(change) => {
            hold(&[Restart], keeps_running("could not finish a step that restarts its engine"))
        }
        Action::Swarm(Init { .. }) => hold(&[Managers, Swarm], format!("{node} did not make the swarm")),
        Action::Swarm(Drain { .. }) => hold(&[Restart], keeps_running("could not be drained")),
        Action::Swarm(Undrain { .. }) => hold(&[Restart], keeps_running("is not back with all tasks")),
        Action::Swarm(_) if action.exclusion() == Managers => {
            hold(&[Managers], format!("the change of {node}'s role failed, so the managers stay as they are"))
        }
        Action::Volumes(_) => {
            hold(&[Restart], format!("{node}'s volumes could not be changed, so this node keeps its own"))
        }
        // Their settings would name a repository that is not there.
        Action::Backup(BackupAction::Hold { .. } | BackupAction::Adopt { .. }) => {
            hold(&[ControllerHook], format!("{node} cannot keep the backups of other nodes"))
        }
        Action::Local(hook) => {
            hold(&[ControllerHook], format!("the hook {} on this computer failed", hook.id.name))
        }
        // The same package may do more harm on a node that restarts afterwards.
        Action::Change(Change::Packages(change))
            if turn.drained || change.repair || !change.before.is_empty() =>
        {
            hold(&[Restart], keeps_running("could not upgrade its packages"))
        }
        _ => {}
    }
    held
}

/// What the run reports at its end, if the failure of this step does not even hold back its own node. The first backup into a
/// new repository must not keep the services of a new machine down.
pub(super) fn owed_after(Step { node, action }: &Step, plan: &Plan) -> Option<Finding> {
    // An older bundle lacks this package.
    if action.installs_time_service() {
        let message = format!("{node} has no time service, so its clock may be wrong after a boot");
        return Some(Finding::of(node, message, "fix the error above, and run `skep up`"));
    }
    let is_backup = matches!(action, Action::Backup(BackupAction::Copy { .. }));
    if !is_backup || !plan.swarm_actions().any(|(_, action)| action.makes_a_member()) {
        return None;
    }
    let help = format!("fix the error above, and run `skep volume backup --limit {node}`");
    Some(Finding::of(node, format!("the first backup of {node} into its new repository has failed"), help))
}

/// Whether a change interrupts the engine, and the engine runs again afterwards. It does not if an undo removes it.
pub(super) fn engine_comes_back(change: &Change) -> bool {
    let only_removes = matches!(change, Change::Packages(packages) if packages.install.is_empty());
    change.describe().effect == Effect::RestartsEngine && !only_removes
}
