//! Makes a plan from the inventory and from what was observed on the hosts. Planning is a pure function: it has no I/O,
//! no clock and no randomness.
//!
//! `skep plan` prints a [`Plan`], `skep up` executes it and the journal records it.

pub(crate) mod bound;
mod clones;
pub mod desire;
mod draft;
mod engine;
mod first_login;
mod hooks;
mod host;
mod in_turn;
mod make;
pub mod placed;
mod reboot;
pub(crate) mod shares;
pub mod shutdown;
pub(crate) mod storage;
pub mod swarm;
#[cfg(test)]
mod systems;
pub mod templates;
#[cfg(test)]
mod tests;
pub(crate) mod underlay;
pub mod undo;
mod unmounted;
pub mod upgrade;
pub(crate) mod validate;
pub mod volumes;
mod wait_for_shares;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::cluster::Finding;
use crate::inventory::model::NodeName;
use crate::plan::swarm::SwarmAction;
use crate::plan::volumes::VolumeAction;
use crate::resource::Effect;
use crate::resource::{Change, Description, Kind, hook};

pub use clones::{CopiedMembership, Repair, repairs};
pub(crate) use clones::{KEYS, NEW_MACHINE_ID};
pub(crate) use engine::{obstacles, package_problem};
pub use first_login::{FirstLogin, first_logins, passwords_owed};
pub(crate) use first_login::{password_note, password_that_stays};
pub use hooks::CONTROLLER;
pub use make::make;
pub use reboot::due as reboots_due;
pub(crate) use validate::nothing_to_keep;

/// Version of the plan's JSON form. Raise it when an old reader would misread a new plan.
pub const VERSION: u32 = 1;

/// Everything that `up` will do, in order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// Version of the JSON form, see [`VERSION`].
    pub version: u32,
    /// Phases in order, none of them empty.
    pub phases: Vec<Phase>,
    /// Why the whole plan is refused; empty if the plan can be executed.
    pub refusals: Vec<Finding>,
    /// What cannot be done on some nodes. The rest is done, and the run ends with a non-zero exit code.
    pub problems: Vec<Finding>,
    /// What the user should know.
    pub warnings: Vec<Finding>,
    /// The template lines of the texts that the plan writes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<Origin>,
}

impl Plan {
    /// A plan with these phases and without findings.
    pub fn new(phases: Vec<Phase>) -> Self {
        Self {
            version: VERSION,
            phases,
            refusals: Vec::new(),
            problems: Vec::new(),
            warnings: Vec::new(),
            origins: Vec::new(),
        }
    }
}

/// The template lines of a text that the plan writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The node.
    pub node: NodeName,
    /// The file on the node that gets the text.
    pub path: PathBuf,
    /// The template line for each line of the new text, such as `exports.j2:7`.
    pub lines: Vec<String>,
}

/// Steps that several nodes may do at the same time. The next phase begins when all steps have ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Phase {
    /// Which phase this is.
    pub name: PhaseName,
    /// The steps of all nodes. Each node does its own steps in this order.
    pub steps: Vec<Step>,
}

/// One step on one node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The node that does the step; [`CONTROLLER`] for [`Action::Local`].
    pub node: NodeName,
    /// What the step does.
    pub action: Action,
}

impl Step {
    /// A step that changes the swarm.
    pub fn swarm(node: &NodeName, action: SwarmAction) -> Self {
        Self { node: node.clone(), action: Action::Swarm(action) }
    }
}

/// What a step does.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// The agent changes a resource.
    Change(Change),
    /// The controller asks the engine to change the swarm.
    Swarm(SwarmAction),
    /// Volumes or volume plugins of the node's engine change.
    Volumes(VolumeAction),
    /// The controller runs a hook itself.
    Local(hook::Change),
    /// The controller logs in to a freshly flashed host for the first time.
    FirstLogin(FirstLogin),
    /// A host that was copied from another host's card gets an identity of its own, such as a machine-id.
    Repair(Repair),
    /// The host is switched off.
    PowerOff,
}

impl Plan {
    /// Whether there is nothing to do.
    pub fn is_empty(&self) -> bool {
        self.phases.is_empty()
    }

    /// All steps with their phase, in order.
    pub fn steps(&self) -> impl Iterator<Item = (PhaseName, &Step)> {
        self.phases.iter().flat_map(|phase| phase.steps.iter().map(|step| (phase.name, step)))
    }
}

impl Action {
    /// Whether the action is a hook, which is a command of the user.
    pub fn is_hook(&self) -> bool {
        matches!(self, Self::Local(_) | Self::Change(Change::Hook(_)))
    }

    /// What the action does to the containers of its node.
    pub fn effect(&self) -> Effect {
        self.describe().effect
    }

    /// Describes the action for the user.
    pub fn describe(&self) -> Description {
        match self {
            Self::Change(change) => change.describe(),
            Self::Swarm(action) => action.describe(),
            Self::Volumes(action) => action.describe(),
            Self::Local(change) => hook::Hook::describe(change),
            Self::FirstLogin(first) => first.describe(),
            Self::Repair(repair) => repair.describe(),
            Self::PowerOff => {
                Description { effect: Effect::SwitchesOff, ..Description::line("switch the host off") }
            }
        }
    }
}

/// The phases, in the order in which a run goes through them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PhaseName {
    /// First logins to freshly flashed hosts, and their basic settings.
    FirstLogin,
    /// Packages and the repository that they come from.
    Packages,
    /// Kernel modules and parameters.
    Kernel,
    /// The engine's options and state.
    Engine,
    /// Shared directories and NFS exports.
    Exports,
    /// Mounted shares.
    Mounts,
    /// Files and folders of the user's computer.
    Files,
    /// Swarm membership and roles.
    Swarm,
    /// Node labels.
    Labels,
}

impl std::fmt::Display for PhaseName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(match self {
            Self::FirstLogin => "first login",
            Self::Packages => "packages",
            Self::Kernel => "kernel",
            Self::Engine => "engine",
            Self::Exports => "exports",
            Self::Mounts => "mounts",
            Self::Files => "files",
            Self::Swarm => "swarm",
            Self::Labels => "labels",
        })
    }
}
