//! What a step does to the tasks of the swarm. This is the only answer to that question, and the gate starts from it.
//!
//! No match here has an arm for "all others", so a new action does not compile until it has its effect.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_agent::backup::folders::label_key;
use skep_agent::resource::Change;
use skep_docker::Availability;
use skep_inventory::model::Role;

use super::backup::BackupAction;
use super::serve::ServeAction;
use super::swarm::SwarmAction;
use super::volumes::VolumeAction;
use super::{Action, Repair};

/// How long a node runs no tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Absence {
    /// Until this step ends.
    Step,
    /// Until a later step of this plan.
    Turn,
    /// Until `skep node activate`.
    UntilActivated,
    /// Until `skep start`.
    UntilStart,
    /// Another machine takes its place.
    Replaced,
    /// It leaves the swarm.
    ForGood,
}

/// What a step does to tasks. A member is named by its node ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskEffect<'a> {
    /// Nothing.
    None,
    /// The tasks leave a member.
    Drains(&'a String, Absence),
    /// The tasks leave all members.
    DrainsAll(Absence),
    /// The tasks on the node of the step end with its engine.
    StopsEngine(Absence),
    /// A member that the user has drained takes tasks again.
    Activates(&'a String),
    /// These members take tasks again.
    Resumes(&'a [String]),
    /// The node of the step becomes a member.
    Joins(Role),
    /// A member gets another role.
    SetsRole(&'a String, Role),
    /// A member, or else the node of the step, gets labels. Those without a value are removed.
    Labels(Option<&'a String>, BTreeMap<String, Option<&'a str>>),
    /// A service may only run on the node with these volumes.
    Pins(&'a str, &'a [String]),
    /// The node of the step gets the data of a volume or folder.
    BringsData(&'a str),
    /// These services must run for the step to succeed.
    Awaits(&'a [String]),
}

/// A line of the table that says what a plan does to services.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interruption {
    /// Its name in the swarm.
    pub service: String,
    /// What happens, for people: `moves to n3`.
    pub what: String,
    /// How long no task of it runs, for people: `a moment`.
    pub downtime: String,
}

impl Action {
    /// What the action does to tasks.
    pub fn on_tasks(&self) -> TaskEffect<'_> {
        use VolumeAction::{Forget, Plugin, Program, RemovePlugin};
        match self {
            Self::Swarm(action) => action.on_tasks(),
            Self::Backup(action) => action.on_tasks(),
            Self::PowerOff => TaskEffect::StopsEngine(Absence::UntilStart),
            Self::Change(change) => of_change(change),
            Self::Serve(action) => action.on_tasks(),
            Self::Repair(Repair::Engine { .. }) => TaskEffect::StopsEngine(Absence::Step),
            // A drain comes before those that tasks would notice.
            Self::Volumes(Forget { .. } | Plugin { .. } | Program { .. } | RemovePlugin { .. }) => {
                TaskEffect::None
            }
            Self::Repair(Repair::MachineId { .. } | Repair::Hostname(_) | Repair::HostKeys) => {
                TaskEffect::None
            }
            // Its engine does not run.
            Self::Repair(Repair::DamagedFile { .. }) => TaskEffect::None,
            // A hook on this computer, and a host that has no engine yet.
            Self::Local(_) | Self::FirstLogin(_) => TaskEffect::None,
        }
    }
}

fn of_change(change: &Change) -> TaskEffect<'static> {
    use Change::*;
    match change {
        // Each of these says in its description whether it stops the engine this time.
        Packages(_) | Dropin(_) | Unit(_) | Daemon(_) | Reboot(_) | Iptables(_) | Networkd(_)
        | ContainerdRoot(_) | SwarmAddresses(_) => {
            if change.describe().effect.stops_engine() {
                TaskEffect::StopsEngine(Absence::Step)
            } else {
                TaskEffect::None
            }
        }
        // A running task keeps what it has mounted.
        Mount(_) | Exports(_) | Disk(_) | Devices(_) | Directory(_) | File(_) | Tree(_) => TaskEffect::None,
        Module(_) | Sysctl(_) | Repository(_) | Hold(_) | Member(_) | Clock(_) | Boot(_) => TaskEffect::None,
        Account(_) | Basics(_) | Sshd(_) | Wizard(_) | Resize(_) | OwnUnit(_) | Footprint(_) => {
            TaskEffect::None
        }
        // skep cannot know what a command of the user does.
        Hook(_) => TaskEffect::None,
    }
}

impl ServeAction {
    fn on_tasks(&self) -> TaskEffect<'_> {
        use ServeAction::*;
        match self {
            Install { .. } | Authorize { .. } | SendAgent { .. } => TaskEffect::None,
            RemoveAgent | Revoke | RevokeAt { .. } | Remove => TaskEffect::None,
        }
    }
}

impl SwarmAction {
    pub(super) fn on_tasks(&self) -> TaskEffect<'_> {
        use SwarmAction::*;
        match self {
            Drain { node_id } => TaskEffect::Drains(node_id, Absence::Turn),
            Rejoin { node_id, .. } => TaskEffect::Drains(node_id, Absence::Step),
            Leave { node_id, .. } | Remove { node_id, .. } => TaskEffect::Drains(node_id, Absence::ForGood),
            Forget { node_id, .. } => TaskEffect::Drains(node_id, Absence::Replaced),
            SetAvailability { node_id, availability: Availability::Drain, .. } => {
                TaskEffect::Drains(node_id, Absence::UntilActivated)
            }
            SetAvailability { node_id, availability: Availability::Active, .. } => {
                TaskEffect::Activates(node_id)
            }
            SetAvailability { node_id, .. } | Undrain { node_id } => {
                TaskEffect::Resumes(std::slice::from_ref(node_id))
            }
            ResumeTasks { node_ids } | EndRestore { node_ids } => TaskEffect::Resumes(node_ids),
            PauseTasks => TaskEffect::DrainsAll(Absence::UntilStart),
            Dissolve { .. } | End { .. } => TaskEffect::DrainsAll(Absence::ForGood),
            RestartEngine { .. } | SaveState { .. } | SetAside { .. } | Revive { .. } | Readdress { .. } => {
                TaskEffect::StopsEngine(Absence::Step)
            }
            Join { role, .. } | FinishJoin { role, .. } => TaskEffect::Joins(*role),
            Promote { node_id } => TaskEffect::SetsRole(node_id, Role::Manager),
            Demote { node_id } => TaskEffect::SetsRole(node_id, Role::Worker),
            Label { node_id, labels, remove } => {
                let set = labels.iter().map(|(key, value)| (key.clone(), Some(&**value)));
                TaskEffect::Labels(
                    node_id.as_ref(),
                    set.chain(remove.iter().map(|key| (key.clone(), None))).collect(),
                )
            }
            Init { .. } | AwaitJoin | Recover { .. } => TaskEffect::None,
            ReplaceTokens | ReplaceRoot | SetLock { .. } | ReplaceUnlockKey => TaskEffect::None,
            KeepLabels { .. } => TaskEffect::None,
            Adopt { .. } | Rename { .. } | Release { .. } | Configure { .. } => TaskEffect::None,
        }
    }
}

impl BackupAction {
    fn on_tasks(&self) -> TaskEffect<'_> {
        use BackupAction::*;
        match self {
            Label { node_id, volumes, value, .. } => TaskEffect::Labels(
                Some(node_id),
                volumes.iter().map(|it| (label_key(it), value.as_deref())).collect(),
            ),
            Pin { service, volumes } => TaskEffect::Pins(service, volumes),
            Swap { volume, .. } | StartEmpty { volume, .. } => TaskEffect::BringsData(volume),
            AwaitServices { services } => TaskEffect::Awaits(services),
            // Its containers are not tasks.
            StopProject { .. } | StartProject { .. } => TaskEffect::None,
            // A freeze stops no task.
            Copy { .. } | Check | KeepSwarm | Repair { .. } | Install { .. } | Remove => TaskEffect::None,
            RestoreAwaited { .. } | Prepare { .. } | Fetch { .. } | FetchPart { .. } => TaskEffect::None,
            Retire { .. } | Claim | Hold { .. } | Adopt { .. } | EndHolding => TaskEffect::None,
            // A label has stopped its tasks before.
            SetImage { .. } => TaskEffect::None,
            AwaitStop { .. } | RemoveCopy { .. } | Record { .. } | SetAside { .. } => TaskEffect::None,
        }
    }
}
