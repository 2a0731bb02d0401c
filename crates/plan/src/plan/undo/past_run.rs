//! What a past run did.

use std::collections::BTreeMap;

use skep_agent::resource::{Key, Receipt};
use skep_inventory::model::NodeName;

use crate::plan::PhaseName;
use crate::plan::backup::BackupAction;
use crate::plan::swarm::{SwarmAction, SwarmReceipt};

/// What a past run did, according to its journal.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PastRun {
    /// The run's ID.
    pub run: String,
    /// The name of its inventory. Empty if an older version of skep wrote the journal, which did not record the name.
    pub cluster: String,
    /// All nodes that it observed.
    pub nodes: Vec<NodeName>,
    /// The steps that it did, in order.
    pub list: Vec<PastStep>,
    /// The fingerprint of each node's machine-id, which identifies its installation.
    pub machines: BTreeMap<NodeName, String>,
    /// The titles of steps that began but did not end, because the run was killed.
    pub open: BTreeMap<NodeName, String>,
    /// The titles of steps that cannot be undone: first logins, repairs of clones, hooks.
    pub lasting: Vec<(NodeName, String)>,
    /// The steps about the data in volumes.
    pub about_data: Vec<(NodeName, BackupAction)>,
    /// The number of lines of its journal that cannot be read.
    pub unread: usize,
}

/// One step that was done.
#[derive(Debug, Clone, PartialEq)]
pub struct PastStep {
    /// The node.
    pub node: NodeName,
    /// Its phase.
    pub phase: PhaseName,
    /// What was done.
    pub what: PastAction,
}

/// What a step did.
#[derive(Debug, Clone, PartialEq)]
pub enum PastAction {
    /// It changed a resource.
    Change(Receipt),
    /// It changed the swarm. The receipt is missing if an older version of skep wrote the journal.
    Swarm(SwarmAction, Option<SwarmReceipt>),
}

impl PastRun {
    /// Everything that must be observed on each node before the undo can be planned.
    pub fn keys(&self) -> BTreeMap<NodeName, Vec<Key>> {
        let mut keys: BTreeMap<NodeName, Vec<Key>> = BTreeMap::new();
        for done in &self.list {
            let own = keys.entry(done.node.clone()).or_default();
            let PastAction::Change(receipt) = &done.what else { continue };
            if let Some(key) = receipt.undo().and_then(|change| change.key())
                && !own.contains(&key)
            {
                own.push(key);
            }
        }
        keys
    }

    /// Whether the run made the swarm.
    pub fn made_a_swarm(&self) -> bool {
        self.list.iter().any(|done| matches!(done.what, PastAction::Swarm(SwarmAction::Init { .. }, _)))
    }
}
