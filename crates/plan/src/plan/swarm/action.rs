//! The operations on a swarm: their data, their titles, what they do to others, and how they are undone.
//!
//! The matches for its title, its undo, its [`TaskEffect`] and its execution name every operation, so a new one does not compile
//! until it has all four arms.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;

use SwarmAction::*;
use serde::{Deserialize, Serialize};
use skep_agent::resource::Effect;
use skep_base::words::count;
use skep_docker::{AWAY, Availability};
use skep_inventory::model::{NodeName, Role};

use super::SwarmReceipt;
use super::undo::{SwarmUndo, Undone};
use crate::cluster::{Finding, Holdings, own_labels};
use crate::plan::Exclusion;
use crate::plan::task_effect::TaskEffect;

/// A change of the swarm. `advertise` is the address at which the others reach the node, and `root` is the data
/// directory of its engine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "fields are described if their names do not suffice")]
pub enum SwarmAction {
    /// Makes the swarm on this node.
    Init {
        advertise: IpAddr,
        name: String,
        /// Default address pool as CIDRs; Docker's default if empty.
        address_pool: Vec<String>,
        subnet_size: Option<u8>,
        task_history: Option<i64>,
    },
    /// Joins this node to the swarm.
    Join { role: Role, advertise: IpAddr },
    /// Starts the swarm again from its only working manager, because a node lost power while it became the second
    /// manager. Nothing in the swarm is lost.
    Recover { advertise: IpAddr },
    /// Waits for a join that is already running in the background.
    AwaitJoin,
    /// Waits for a join that is already running in the background, and starts it again if it does not succeed. An
    /// engine that lost power during a join has lost the token or the addresses of the managers, and would try forever.
    FinishJoin {
        /// The node ID in its certificate; empty if it has none yet.
        #[serde(default)]
        node_id: String,
        role: Role,
        advertise: IpAddr,
    },
    /// Makes this worker a manager.
    Promote { node_id: String },
    /// Makes this manager a worker.
    Demote { node_id: String },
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
        role: Role,
        advertise: IpAddr,
    },
    /// Writes addresses to the files of a member, while its engine is stopped. It keeps its node ID.
    Readdress {
        root: PathBuf,
        advertise: IpAddr,
        /// The addresses of the managers, by node ID.
        managers: BTreeMap<String, IpAddr>,
        /// Whether they are written to the log of this manager too.
        log: bool,
        /// Whether that needs a key file that skep has unlocked.
        locked: bool,
    },
    /// Restarts the engine of a member that is down for the managers, although its engine runs and believes that it is
    /// a member.
    RestartEngine { node_id: String },
    /// Removes a member that is no longer in the inventory. It is drained, demoted if it is a manager, and its record
    /// is removed.
    Remove {
        node_id: String,
        /// Its name in the inventory, as skep labelled it.
        name: String,
        /// Its labels, which it gets again if it comes back.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        labels: BTreeMap<String, String>,
    },
    /// Moves the node's tasks to other nodes while its engine is replaced or the node is rebooted.
    Drain { node_id: String },
    /// Gives a drained node the availability that it had before.
    Undrain { node_id: String },
    /// Sets the availability that the user wants. It stays until the user changes it again.
    SetAvailability {
        node_id: String,
        /// Its name in the inventory.
        name: String,
        /// What it gets.
        availability: Availability,
    },
    /// Stops the tasks of all nodes, for example before all hosts are switched off.
    PauseTasks,
    /// Gives several members the availability from before they were drained, at the same moment.
    ResumeTasks { node_ids: Vec<String> },
    /// Replaces the tokens with which nodes join.
    ReplaceTokens,
    /// Replaces the root certificate and the certificates of all members.
    ReplaceRoot,
    /// Sets whether managers need the unlock key whenever their engine starts.
    SetLock { on: bool },
    /// Replaces the unlock key.
    ReplaceUnlockKey,
    /// Copies the state of the swarm that this manager has. Its engine stops for a moment.
    SaveState { root: PathBuf },
    /// Makes an old manager forget its swarm, before another one starts the swarm again.
    SetAside { root: PathBuf },
    /// Starts the swarm again, with this node as its only manager.
    Revive {
        root: PathBuf,
        /// The address that the manager advertised before.
        advertise: IpAddr,
        /// Whether the state comes from a backup. Otherwise, it is the manager's own.
        from_backup: bool,
        /// Whether the swarm is locked. Then the manager needs a key file that skep has unlocked.
        locked: bool,
    },
    /// Activates the members that a restore has paused, at the same moment, and notes that the restore is finished.
    EndRestore { node_ids: Vec<String> },
    /// Takes over a swarm that skep did not make, by labelling it.
    Adopt { name: String },
    /// Changes the swarm's name, which is only a label.
    Rename { from: String, to: String },
    /// Changes the swarm's options.
    Configure { task_history: i64 },
    /// Sets node labels; others stay.
    Label {
        /// Its node ID. None if it is only known after the join.
        node_id: Option<String>,
        labels: BTreeMap<String, String>,
        /// Labels to remove, for an undo.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        remove: BTreeSet<String>,
    },
    /// Lets the swarm keep the labels of a node that leaves. Without labels, it forgets them.
    KeepLabels { name: NodeName, labels: BTreeMap<String, String> },
    /// For an undo: removes skep's label from a swarm that was adopted.
    Release { name: String },
    /// Lets a member leave. It is drained, demoted if it is a manager, leaves, and its record is removed.
    Leave { node_id: String, role: Role },
    /// For an undo: ends a swarm by letting its last member leave. The fields say how the swarm was made, so that it
    /// can be made again.
    Dissolve {
        /// The swarm's ID.
        swarm: String,
        name: String,
        /// Default address pool as CIDRs; Docker's default if empty.
        address_pool: Vec<String>,
        subnet_size: Option<u8>,
        task_history: Option<i64>,
    },
    /// Ends a swarm for good: its last member leaves, although the swarm holds something.
    End {
        /// The swarm's ID.
        swarm: String,
        name: String,
        /// What the user has agreed to lose.
        holds: Holdings,
    },
}

impl SwarmAction {
    /// Describes the action for the user.
    pub fn title(&self) -> String {
        match self {
            Init { advertise, name, .. } => format!("make the swarm {name}, advertised at {advertise}"),
            Join { role, advertise } => format!("join as {role}, advertised at {advertise}"),
            Recover { .. } => {
                "start the swarm again from this manager: the other one never finished its join".to_owned()
            }
            AwaitJoin => "wait for the join that is running in the background".to_owned(),
            FinishJoin { .. } => {
                "wait for the join that is running in the background, or join again".to_owned()
            }
            Promote { .. } => "promote to manager".to_owned(),
            Demote { .. } => "demote to worker".to_owned(),
            Forget { node_id, .. } => format!("remove its old, dead record {node_id}"),
            Rejoin { role, advertise, .. } => {
                format!("leave the swarm and join again as {role}, advertised at {advertise}")
            }
            Readdress { root, advertise, .. } => format!(
                "write its address {advertise} and those of the managers to its files; the old state stays in {}/swarm.skep-old",
                root.display()
            ),
            RestartEngine { .. } => "restart docker: the managers do not hear from it".to_owned(),
            Remove { node_id, name, .. } if name.is_empty() => {
                format!("remove the record {node_id}, which an interrupted join left behind")
            }
            Remove { node_id, name, .. } => {
                format!("remove the member {name} ({node_id}), which is not in the inventory")
            }
            Drain { .. } => "drain: its tasks move to other nodes".to_owned(),
            SetAvailability { name, availability, .. } => match availability {
                Availability::Drain => format!("drain {name}: its tasks move to other nodes"),
                _ => format!("let {name} run tasks again"),
            },
            Undrain { .. } => "make available again".to_owned(),
            PauseTasks => "stop the services of the swarm: drain all nodes".to_owned(),
            ResumeTasks { node_ids } => {
                format!(
                    "start the services again: make {} available as before",
                    count(node_ids.len(), "node")
                )
            }
            ReplaceTokens => "replace the join tokens".to_owned(),
            ReplaceRoot => {
                "replace the swarm's root certificate, and the certificates of all members".to_owned()
            }
            SetLock { on: true } => {
                "lock the swarm: managers need a key whenever their engine starts".to_owned()
            }
            SetLock { on: false } => "switch the lock off: managers start without a key".to_owned(),
            ReplaceUnlockKey => "replace the unlock key".to_owned(),
            SaveState { .. } => "copy the state of the swarm".to_owned(),
            SetAside { root } => {
                format!("forget the old swarm; its state stays in {}/swarm.skep-old", root.display())
            }
            Revive { from_backup: true, .. } => {
                "start the swarm of the backup, with this node as its only manager".to_owned()
            }
            Revive { .. } => {
                "start the swarm again from the state of this node, as its only manager".to_owned()
            }
            EndRestore { .. } => "finish the restore: let the nodes run tasks".to_owned(),
            Adopt { name } => format!("take the swarm over as {name}"),
            Rename { from, to } => format!("rename the swarm from {from} to {to}"),
            Configure { task_history } => format!("keep {task_history} finished tasks per slot"),
            Label { labels, .. } if labels.keys().eq([AWAY]) => {
                "note that the drained node is off on purpose".to_owned()
            }
            Label { labels, remove, .. } => {
                // The note of skep's own labels is only named if nothing else changes.
                let is_shown = |key: &&String| *key != own_labels::LABEL || labels.len() + remove.len() == 1;
                let removed: Vec<_> = remove.iter().filter(is_shown).map(String::as_str).collect();
                let shown = labels.iter().filter(|(key, _)| is_shown(key));
                let labels: Vec<_> = shown.map(|(key, value)| format!("{key}={value}")).collect();
                match (labels.is_empty(), removed.is_empty()) {
                    (_, true) => format!("label {}", labels.join(" ")),
                    (true, _) => format!("remove the label {}", removed.join(" ")),
                    _ => format!("label {}, remove the label {}", labels.join(" "), removed.join(" ")),
                }
            }
            KeepLabels { name, labels } if labels.is_empty() => {
                format!("forget the labels that {name} had before it left")
            }
            KeepLabels { name, .. } => format!("keep the labels of {name} for its next join"),
            Release { name } => format!("give up the swarm {name} that was adopted"),
            Leave { role, .. } => format!("leave the swarm, as {role}"),
            End { name, holds, .. } if !holds.is_empty() => {
                format!("end the swarm {name}, and delete its {holds}")
            }
            Dissolve { name, .. } | End { name, .. } => format!("end the swarm {name} as its last member"),
        }
    }

    /// What the action does to the containers of its node, and to the steps of other nodes.
    pub fn impact(&self) -> (Effect, Exclusion) {
        let effect = match self.on_tasks() {
            TaskEffect::StopsEngine(_) => Effect::RestartsEngine,
            // The titles of the other drains say this themselves.
            TaskEffect::Drains(..) if matches!(self, Leave { .. } | Rejoin { .. }) => Effect::MovesTasks,
            _ => Effect::None,
        };
        let exclusion = match self {
            Drain { .. } | Undrain { .. } | Readdress { .. } => Exclusion::Restart,
            Forget { manager: true, .. } | Demote { .. } | Remove { .. } => Exclusion::Managers,
            _ if self.adds_manager() => Exclusion::Managers,
            _ => Exclusion::Swarm,
        };
        (effect, exclusion)
    }

    /// Plans the undo of the action on this node. None if it has nothing that an undo could restore.
    pub(super) fn undo(
        &self,
        node: &NodeName,
        receipt: Option<&SwarmReceipt>,
        undo: &mut SwarmUndo<'_>,
    ) -> Option<Undone> {
        Some(match self {
            Init { .. } | Join { .. } => undo.leave(node, self, receipt),
            Promote { node_id } => undo.role(node, node_id, Role::Worker, receipt),
            Demote { node_id } => undo.role(node, node_id, Role::Manager, receipt),
            Leave { .. } | Dissolve { .. } => undo.come_back(node, self, receipt),
            Label { .. } => undo.labels(node, self, receipt),
            Configure { task_history } => undo.task_history(node, *task_history, receipt),
            SetAvailability { node_id, name, availability } => {
                undo.availability(node_id, name, *availability)
            }
            KeepLabels { name, labels } => Ok(undo.kept_labels(name, labels)),
            Adopt { name } => undo.adoption(name),
            Rename { from, to } => undo.name(from, to),
            Release { .. } => Err(undo.not_taken_over(node)?),
            Forget { node_id, .. } => Err(undo.not_restored(node, node_id)),
            End { name, .. } => Err(Finding::warning_of(
                node,
                format!("the swarm {name} does not come back"),
                "`skep swarm restore` starts it from a backup, and `skep up` makes a new one",
            )),
            AwaitJoin | FinishJoin { .. } | Rejoin { .. } | Remove { .. } | RestartEngine { .. } => {
                return None;
            }
            Drain { .. } | Undrain { .. } | PauseTasks | ResumeTasks { .. } | EndRestore { .. } => {
                return None;
            }
            SetLock { on: true } => Err(Finding::warning("the swarm stays locked")
                .remedy("`skep swarm lock --off` switches the lock off")),
            SetLock { on: false } => Err(Finding::warning("the swarm stays unlocked")
                .remedy("`skep swarm lock` locks it with a new key")),
            ReplaceTokens | ReplaceRoot | ReplaceUnlockKey => {
                Err(Finding::warning(format!("this step cannot be undone: {}", self.title())))
            }
            Recover { .. } | SaveState { .. } | SetAside { .. } | Revive { .. } | Readdress { .. } => {
                return None;
            }
        })
    }

    /// Whether its undo changes who is a member or a manager. All other parts of an undo depend on that.
    pub(super) fn is_undone_first(&self) -> bool {
        matches!(
            self,
            Init { .. } | Join { .. } | Promote { .. } | Demote { .. } | Leave { .. } | Dissolve { .. }
        )
    }

    /// Whether the node becomes a member.
    pub fn joins(&self) -> bool {
        matches!(self, Join { .. } | FinishJoin { .. } | AwaitJoin)
    }

    /// Whether the node gets a new node ID.
    pub fn makes_a_member(&self) -> bool {
        self.joins() || matches!(self, Init { .. } | Rejoin { .. })
    }

    /// Whether the node becomes a manager beside others.
    pub fn adds_manager(&self) -> bool {
        match self {
            Join { role, .. } | Rejoin { role, .. } | FinishJoin { role, .. } => *role == Role::Manager,
            _ => matches!(self, Promote { .. }),
        }
    }
}
