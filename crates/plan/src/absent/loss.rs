//! What `skep node lost` knows of the lost nodes until their work runs again. The inventory no longer has them, and there may be
//! no swarm yet. `skep node replace` notes the projects of its old machine in the same way.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use skep_base::words::list;
use skep_inventory::model::{Inventory, NodeName};

use crate::cluster::{Finding, NextCommand};
use crate::old_machines::Machine;

/// A loss that is not finished. It has no nodes if there is none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// The lost nodes.
    pub nodes: Vec<NodeName>,
    /// What the user has typed after the command.
    pub words: Vec<String>,
    /// The node that gets the projects, shares and files of each lost node.
    #[serde(rename = "heirs")]
    pub successors: BTreeMap<NodeName, NodeName>,
    /// Their machines.
    pub machines: Vec<Machine>,
    /// The keys of the stopped services of each project.
    pub stopped: BTreeMap<String, BTreeSet<String>>,
    /// What has become of the swarm. An older skep has always deployed the files.
    #[serde(default = "Comeback::from_files")]
    pub comeback: Comeback,
    /// The projects that the lost nodes had.
    #[serde(default)]
    pub projects: BTreeSet<String>,
    /// The services that had tasks on them.
    #[serde(default)]
    pub services: BTreeSet<String>,
    /// The address of the lost server of each share.
    #[serde(default)]
    pub old_servers: BTreeMap<String, String>,
    /// The other nodes that were off on purpose. A new swarm does not know that.
    #[serde(default)]
    pub away: BTreeSet<NodeName>,
    /// The new machine that has yet to get the `projects`. Then there are no `nodes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<Replacement>,
}

/// A node that gets another machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// Its name.
    pub node: NodeName,
    /// The `address` of that machine.
    pub address: String,
}

/// How the services of the swarm come back after a loss.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Comeback {
    /// The swarm has kept its leader.
    #[default]
    Undisturbed,
    /// The swarm has started again with all its services.
    Restarted,
    /// The swarm is new or from a backup, so it gets the user's files.
    FromFiles,
}

impl Comeback {
    fn from_files() -> Self {
        Self::FromFiles
    }
}

impl Loss {
    /// The part about the nodes that have left the inventory, or are `named` again.
    #[must_use]
    pub fn still_open(mut self, inventory: &Inventory, named: &[NodeName]) -> Self {
        let counts = |node: &NodeName| named.contains(node) || inventory.node(node).is_none();
        self.nodes.retain(counts);
        self.machines.retain(|machine| counts(&machine.name));
        if self.nodes.is_empty() { Self::default() } else { self }
    }

    /// What holds up other commands.
    #[must_use]
    pub fn unfinished(self, inventory: &Inventory) -> Self {
        if self.is_replacement_in(inventory) { self } else { self.still_open(inventory, &[]) }
    }

    /// Whether the inventory has the new machine of a replacement. The user may have taken that edit back.
    pub fn is_replacement_in(&self, inventory: &Inventory) -> bool {
        let is_listed =
            |new: &Replacement| inventory.node(&new.node).is_some_and(|it| it.address == new.address);
        self.replacement.as_ref().is_some_and(is_listed)
    }

    /// Whether a deployment of this stack could start it without its data.
    pub fn holds_up(&self, stack: &str) -> bool {
        self.comeback == Comeback::FromFiles || self.projects.contains(stack)
    }

    /// The error for a status, and for a run that has to wait. None if nothing is open.
    pub fn finding(&self) -> Option<Finding> {
        if let Some(Replacement { node, .. }) = &self.replacement {
            let projects = list(&Vec::from_iter(&self.projects));
            let message = format!("the new machine of {node} has not yet got {projects}");
            let next = NextCommand::Finish(format!("node replace {}", self.words.join(" ")));
            return Some(Finding::error(message).then_run(next));
        }
        let message = format!("the work of {} has not yet gone to the other nodes", list(&self.nodes));
        let next = NextCommand::Finish(format!("node lost {}", self.words.join(" ")));
        (!self.nodes.is_empty()).then(|| Finding::error(message).then_run(next))
    }
}
