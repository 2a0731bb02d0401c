//! Plans changes of the swarm, in an order that never loses its quorum. The functions are pure.

pub mod interruption;
mod labels;
pub(crate) mod old_inventory;
pub(crate) mod outsiders;
pub(crate) mod refusal;
mod rejoin;
pub mod removal;
pub mod rescue;
mod roles;
pub mod secrets;
pub mod steps;
pub(crate) mod undo;
mod unheard;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::inventory::model::Role;
use crate::resource::Description;
use crate::resource::Effect;

/// A change of the swarm. Node IDs that are only known once the node has joined are absent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SwarmAction {
    /// Makes the swarm on this node.
    Init {
        /// The address at which the other nodes reach this one.
        advertise: IpAddr,
        /// The swarm's name, for [`SWARM_LABEL`].
        name: String,
        /// Default address pool as CIDRs; Docker's default if empty.
        address_pool: Vec<String>,
        /// Prefix length of each overlay network.
        subnet_size: Option<u8>,
        /// How many finished tasks are kept per slot.
        task_history: Option<i64>,
    },
    /// Joins this node to the swarm.
    Join {
        /// The role with which it joins.
        role: Role,
        /// The address at which the other nodes reach this one.
        advertise: IpAddr,
    },
    /// Starts the swarm again from its only working manager, because a node lost power while it became the second
    /// manager. Nothing in the swarm is lost.
    Recover {
        /// The address that the manager advertises.
        advertise: IpAddr,
    },
    /// Waits for a join that is already running in the background.
    AwaitJoin,
    /// Waits for a join that is already running in the background, and starts it again if it does not succeed. An
    /// engine that lost power during a join has lost the token or the addresses of the managers, and would try forever.
    FinishJoin {
        /// The node ID in its certificate; empty if it has none yet.
        #[serde(default)]
        node_id: String,
        /// The role with which it joins.
        role: Role,
        /// The address at which the other nodes reach this one.
        advertise: IpAddr,
    },
    /// Makes this worker a manager.
    Promote {
        /// Its node ID.
        node_id: String,
    },
    /// Makes this manager a worker.
    Demote {
        /// Its node ID.
        node_id: String,
    },
    /// Removes the old record of a host that was reinstalled.
    Forget {
        /// The old node ID.
        node_id: String,
        /// Whether it is recorded as a manager, which must be demoted first.
        manager: bool,
    },
    /// Lets a node leave and join again, because the managers and the node do not agree on its role or membership. Its
    /// labels and its availability are kept.
    Rejoin {
        /// Its node ID before it leaves.
        node_id: String,
        /// The role with which it joins.
        role: Role,
        /// The address at which the other nodes reach this one.
        advertise: IpAddr,
    },
    /// Restarts the engine of a member that is down for the managers, although its engine runs and believes that it is
    /// a member.
    RestartEngine {
        /// Its node ID.
        node_id: String,
    },
    /// Removes a member that is no longer in the inventory. It is drained, demoted if it is a manager, and its record
    /// is removed.
    Remove {
        /// Its node ID.
        node_id: String,
        /// Its name in the inventory, as skep labelled it.
        name: String,
        /// Its labels, which it gets again if it comes back.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        labels: BTreeMap<String, String>,
    },
    /// Moves the node's tasks to other nodes while its engine is replaced or the node is rebooted.
    Drain {
        /// Its node ID.
        node_id: String,
    },
    /// Gives a drained node the availability that it had before.
    Undrain {
        /// Its node ID.
        node_id: String,
    },
    /// Sets the availability that the user wants. It stays until the user changes it again.
    SetAvailability {
        /// Its node ID.
        node_id: String,
        /// Its name in the inventory.
        name: String,
        /// `active` or `drain`.
        availability: String,
    },
    /// Stops the tasks of all nodes, for example before all hosts are switched off.
    PauseTasks,
    /// Gives several members the availability from before they were drained, at the same moment.
    ResumeTasks {
        /// Their node IDs.
        node_ids: Vec<String>,
    },
    /// Replaces the tokens with which nodes join.
    ReplaceTokens,
    /// Replaces the root certificate and the certificates of all members.
    ReplaceRoot,
    /// Sets whether managers need the unlock key whenever their engine starts.
    SetLock {
        /// Whether they need it.
        on: bool,
    },
    /// Replaces the unlock key.
    ReplaceUnlockKey,
    /// Copies the state of the swarm that this manager has. Its engine stops for a moment.
    SaveState {
        /// The data directory of its engine.
        root: PathBuf,
    },
    /// Makes an old manager forget its swarm, before another one starts the swarm again.
    SetAside {
        /// The data directory of its engine.
        root: PathBuf,
    },
    /// Starts the swarm again, with this node as its only manager.
    Revive {
        /// The data directory of its engine.
        root: PathBuf,
        /// The address that the manager advertised before.
        advertise: IpAddr,
        /// Whether the state comes from a backup. Otherwise, it is the manager's own.
        from_backup: bool,
        /// Whether the swarm is locked. Then the manager needs a key file that skep has unlocked.
        locked: bool,
    },
    /// Takes over a swarm that skep did not make, by labelling it.
    Adopt {
        /// The swarm's name, for [`SWARM_LABEL`].
        name: String,
    },
    /// Changes the swarm's name, which is only a label.
    Rename {
        /// The name before.
        from: String,
        /// The new name.
        to: String,
    },
    /// Changes the swarm's options.
    Configure {
        /// How many finished tasks are kept per slot.
        task_history: i64,
    },
    /// Sets node labels; others stay.
    Label {
        /// Its node ID. None if it is only known after the join.
        node_id: Option<String>,
        /// The labels.
        labels: BTreeMap<String, String>,
        /// Labels to remove, for an undo.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        remove: BTreeSet<String>,
    },
    /// For an undo: removes skep's label from a swarm that was taken over.
    Release {
        /// The swarm's name.
        name: String,
    },
    /// Lets a member leave. It is drained, demoted if it is a manager, leaves, and its record is removed.
    Leave {
        /// Its node ID.
        node_id: String,
        /// The role that it has.
        role: Role,
    },
    /// For an undo: ends a swarm by letting its last member leave. The fields say how the swarm was made, so that it
    /// can be made again.
    Dissolve {
        /// The swarm's ID.
        swarm: String,
        /// The swarm's name.
        name: String,
        /// Default address pool as CIDRs; Docker's default if empty.
        address_pool: Vec<String>,
        /// Prefix length of each overlay network.
        subnet_size: Option<u8>,
        /// How many finished tasks are kept per slot.
        task_history: Option<i64>,
    },
}

/// What an undo must know about a step that changed the swarm, in addition to the step itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SwarmReceipt {
    /// The node became this member.
    Member {
        /// The swarm's ID.
        swarm: String,
        /// Its node ID.
        node_id: String,
    },
    /// The member had another role.
    Role {
        /// Its node ID.
        node_id: String,
        /// Its role before.
        before: Role,
    },
    /// The member had other labels.
    Labels {
        /// Its node ID.
        node_id: String,
        /// The changed labels with their old values. None if there was no such label.
        before: BTreeMap<String, Option<String>>,
        /// The changed labels with their new values.
        after: BTreeMap<String, Option<String>>,
    },
    /// The swarm kept another number of finished tasks.
    TaskHistory {
        /// The old number.
        before: i64,
    },
    /// The node was a member.
    Left {
        /// Its role.
        role: Role,
        /// The address it advertised.
        advertise: Option<IpAddr>,
        /// Its labels.
        labels: BTreeMap<String, String>,
        /// Its availability.
        availability: String,
    },
}

impl SwarmAction {
    /// Whether it sets labels of a node, which waits until the node is a member.
    pub fn is_label(&self) -> bool {
        matches!(self, Self::Label { .. })
    }

    /// Whether the node becomes a member.
    pub fn joins(&self) -> bool {
        matches!(self, Self::Join { .. } | Self::FinishJoin { .. } | Self::AwaitJoin)
    }

    /// Whether the node becomes a manager beside others.
    pub fn adds_manager(&self) -> bool {
        match self {
            Self::Join { role, .. } | Self::Rejoin { role, .. } | Self::FinishJoin { role, .. } => {
                *role == Role::Manager
            }
            _ => matches!(self, Self::Promote { .. }),
        }
    }

    /// Whether the quorum may be another one afterwards.
    pub fn changes_managers(&self) -> bool {
        self.adds_manager()
            || matches!(self, Self::Forget { manager: true, .. } | Self::Demote { .. } | Self::Remove { .. })
    }

    /// The ID of the member whose tasks move to other nodes.
    pub fn drains(&self) -> Option<&String> {
        match self {
            Self::Drain { node_id }
            | Self::Rejoin { node_id, .. }
            | Self::Remove { node_id, .. }
            | Self::Leave { node_id, .. } => Some(node_id),
            Self::SetAvailability { node_id, availability, .. } if availability == "drain" => Some(node_id),
            _ => None,
        }
    }

    /// Describes the action for the user.
    pub fn describe(&self) -> Description {
        let title = match self {
            Self::Init { advertise, name, .. } => format!("make the swarm {name}, advertised at {advertise}"),
            Self::Join { role, advertise } => format!("join as {role}, advertised at {advertise}"),
            Self::Recover { .. } => {
                "start the swarm again from this manager: the other one never finished its join".to_owned()
            }
            Self::AwaitJoin => "wait for the join that is running in the background".to_owned(),
            Self::FinishJoin { .. } => {
                "wait for the join that is running in the background, or join again".to_owned()
            }
            Self::Promote { .. } => "promote to manager".to_owned(),
            Self::Demote { .. } => "demote to worker".to_owned(),
            Self::Forget { node_id, .. } => format!("remove its old, dead record {node_id}"),
            Self::Rejoin { role, advertise, .. } => {
                format!("leave the swarm and join again as {role}, advertised at {advertise}")
            }
            Self::RestartEngine { .. } => "restart docker: the managers do not hear from it".to_owned(),
            Self::Remove { node_id, name, .. } if name.is_empty() => {
                format!("remove the record {node_id}, which an interrupted join left behind")
            }
            Self::Remove { node_id, name, .. } => {
                format!("remove the member {name} ({node_id}), which is not in the inventory")
            }
            Self::Drain { .. } => "drain: its tasks move to other nodes".to_owned(),
            Self::SetAvailability { name, availability, .. } => match availability.as_str() {
                "drain" => format!("drain {name}: its tasks move to other nodes"),
                _ => format!("let {name} run tasks again"),
            },
            Self::Undrain { .. } => "make available as before it was drained".to_owned(),
            Self::PauseTasks => "stop the services of the swarm: drain all nodes".to_owned(),
            Self::ResumeTasks { node_ids } => {
                format!("start the services again: make {} nodes available as before", node_ids.len())
            }
            Self::ReplaceTokens => "replace the join tokens".to_owned(),
            Self::ReplaceRoot => {
                "replace the swarm's root certificate, and the certificates of all members".to_owned()
            }
            Self::SetLock { on: true } => {
                "lock the swarm: managers need a key whenever their engine starts".to_owned()
            }
            Self::SetLock { on: false } => {
                "unlock the swarm for good: managers start without a key".to_owned()
            }
            Self::ReplaceUnlockKey => "replace the unlock key".to_owned(),
            Self::SaveState { .. } => "copy the state of the swarm".to_owned(),
            Self::SetAside { root } => {
                format!("forget the old swarm; its state stays in {}/swarm.skep-old", root.display())
            }
            Self::Revive { from_backup: true, .. } => {
                "start the swarm of the backup, with this node as its only manager".to_owned()
            }
            Self::Revive { .. } => {
                "start the swarm again from the state of this node, as its only manager".to_owned()
            }
            Self::Adopt { name } => format!("take the swarm over as {name}"),
            Self::Rename { from, to } => format!("rename the swarm from {from} to {to}"),
            Self::Configure { task_history } => format!("keep {task_history} finished tasks per slot"),
            Self::Label { labels, remove, .. } => {
                let labels: Vec<_> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
                let removed: Vec<_> = remove.iter().map(String::as_str).collect();
                match (labels.is_empty(), removed.is_empty()) {
                    (_, true) => format!("label {}", labels.join(" ")),
                    (true, _) => format!("remove the label {}", removed.join(" ")),
                    _ => format!("label {}, remove the label {}", labels.join(" "), removed.join(" ")),
                }
            }
            Self::Release { name } => format!("give up the swarm {name} that was taken over"),
            Self::Leave { role, .. } => format!("leave the swarm, as {role}"),
            Self::Dissolve { name, .. } => format!("end the swarm {name} as its last member"),
        };
        let effect = match self {
            Self::Leave { .. } | Self::Rejoin { .. } => Effect::MovesTasks,
            Self::RestartEngine { .. }
            | Self::SaveState { .. }
            | Self::SetAside { .. }
            | Self::Revive { .. } => Effect::RestartsEngine,
            _ => Effect::None,
        };
        Description { title, text: None, effect }
    }
}
