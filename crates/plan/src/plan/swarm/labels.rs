//! Node labels: the label with a member's name in the inventory, and the labels that the user wants.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent::backup::folders::labelled_volume;
use skep_agent::facts::SwarmNode;
use skep_docker::{NODE_LABEL, PROJECT_ON_NODE};
use skep_inventory::hardware;
use skep_inventory::model::Node;

use crate::cluster::kept_labels::{self, Labels};
use crate::cluster::membership::{NodeStanding, kept};
use crate::cluster::volume_labels::Place;
use crate::cluster::{ClusterView, own_labels};
use crate::plan::Step;
use crate::plan::swarm::SwarmAction;
use crate::plan::swarm::steps::Planner;

impl Planner<'_> {
    /// Sets all labels that differ, in the order of the inventory. Hosts that are off are skipped.
    pub(super) fn labels(&self) -> Vec<Step> {
        let mut kept = kept_labels::all(self.membership);
        let steps = |node: &Node| {
            let earlier = kept.remove(&node.name);
            let label = self.label(node, self.still_valid(earlier.clone().unwrap_or_default()));
            let is_member = label.is_some() || self.membership.record(&node.name).is_some();
            let forget = SwarmAction::KeepLabels { name: node.name.clone(), labels: BTreeMap::new() };
            label.into_iter().chain((earlier.is_some() && is_member).then(|| Step::swarm(&node.name, forget)))
        };
        self.view.chosen().flat_map(steps).collect()
    }

    /// The kept labels of a node, without those of volumes and projects that have gone on elsewhere.
    fn still_valid(&self, mut kept: Labels) -> Labels {
        kept.retain(|key, value| {
            let has_the_data = labelled_volume(key).is_some() && Place::read(value) == Some(Place::Here);
            has_the_data || !self.has_gone_elsewhere(key)
        });
        kept
    }

    /// Whether a label is that of a volume or a project, and a member has it.
    fn has_gone_elsewhere(&self, key: &str) -> bool {
        let has_one_home = labelled_volume(key).is_some() || key.starts_with(PROJECT_ON_NODE);
        has_one_home && self.membership.records().any(|record| record.labels.contains_key(key))
    }

    fn label(&self, node: &Node, mut earlier: Labels) -> Option<Step> {
        let own = self.plan.steps.iter().filter(|step| step.node == node.name);
        let mut actions = own.filter_map(|step| step.action.of_swarm());
        let (record, ghosts) = (self.membership.record(&node.name), self.membership.ghosts(&node.name));
        // A node that joins again gets a new node ID and has no labels.
        let rejoin = actions.clone().find(|action| matches!(action, SwarmAction::Rejoin { .. }));
        if let Some(SwarmAction::Rejoin { node_id, .. }) = rejoin {
            let mut labels = self.labels_before_removal(node).cloned().unwrap_or_default();
            // A volume or a project that has gone elsewhere meanwhile has only an old copy here.
            labels.retain(|key, _| !self.has_gone_elsewhere(key));
            // Any other record with its name may be that of the machine which it replaces.
            let (own, others): (Vec<_>, Vec<_>) = ghosts.into_iter().partition(|ghost| ghost.id == *node_id);
            labels.extend(for_new_machine(self.view, inherited(self.view, node, &others)));
            labels.extend(inherited(self.view, node, &Vec::from_iter(record.into_iter().chain(own))));
            return Some(label(node, labels));
        }
        // A member with its name has got them already.
        earlier.retain(|_, _| record.is_none_or(|record| !record.labels.contains_key(NODE_LABEL)));
        let mut labels = earlier;
        labels.extend(for_new_machine(self.view, inherited(self.view, node, &ghosts)));
        let Some(record) = record else {
            return actions.any(SwarmAction::joins).then(|| label(node, labels));
        };
        let is_gone = |key: &&String| key.starts_with(hardware::LABEL) && !labels.contains_key(*key);
        let mut remove: BTreeSet<_> = record.labels.keys().filter(is_gone).cloned().collect();
        labels.retain(|key, value| {
            record.labels.get(key).is_none_or(|own| own != value && labelled_volume(key).is_none())
        });
        follow_inventory(node, record, &mut labels, &mut remove);
        let node_id = Some(record.id.clone());
        (!labels.is_empty() || !remove.is_empty())
            .then(|| Step::swarm(&node.name, SwarmAction::Label { node_id, labels, remove }))
    }

    /// The labels that a node had when a run from this computer removed its record.
    pub(super) fn labels_before_removal(&self, node: &Node) -> Option<&BTreeMap<String, String>> {
        let NodeStanding::CutOff { node_id, .. } = self.membership.standing(&node.name) else { return None };
        self.view.history.removed.get(node_id).filter(|labels| !labels.is_empty())
    }
}

/// Removes the labels that skep has set and the inventory no longer has, and notes those that it sets now.
fn follow_inventory(node: &Node, record: &SwarmNode, set: &mut Labels, remove: &mut BTreeSet<String>) {
    let before = own_labels::keys(&record.labels);
    remove.extend(
        before
            .iter()
            .filter(|key| !node.labels.contains_key(*key) && record.labels.contains_key(*key))
            .cloned(),
    );
    let after =
        node.labels.keys().filter(|key| before.contains(*key) || set.contains_key(*key)).cloned().collect();
    set.remove(own_labels::LABEL);
    if after == before {
        return;
    }
    match own_labels::value(&after) {
        Some(value) => _ = set.insert(own_labels::LABEL.to_owned(), value),
        None => _ = remove.insert(own_labels::LABEL.to_owned()),
    }
}

/// Sets the labels of a node that has not joined yet.
pub(super) fn first(view: &ClusterView<'_>, node: &Node) -> Step {
    label(node, inherited(view, node, &[]))
}

/// With backups, a new machine only runs the services of a volume after skep has seen that it has the data.
fn for_new_machine(view: &ClusterView<'_>, mut labels: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let waits = view.inventory.backup.is_some() && !view.choices.no_restore;
    labels.retain(|key, value| match waits && labelled_volume(key).is_some() {
        true => Place::read(value)
            .unwrap_or(Place::Here)
            .of_successor()
            .inspect(|it| *value = it.to_string())
            .is_some(),
        false => true,
    });
    labels
}

/// The labels of the records that a node replaces, and those of the inventory, which take precedence.
fn inherited(view: &ClusterView<'_>, node: &Node, ghosts: &[&SwarmNode]) -> BTreeMap<String, String> {
    let mut labels: BTreeMap<String, String> = ghosts.iter().flat_map(|ghost| kept(ghost).0).collect();
    let of_inventory = own_labels::keys(&labels);
    labels.retain(|key, _| !key.starts_with(hardware::LABEL) && !of_inventory.contains(key));
    labels.remove(own_labels::LABEL);
    labels.extend(
        view.inventory
            .hardware(&node.name)
            .devices
            .values()
            .map(|path| (hardware::label(path), "true".to_owned())),
    );
    labels.extend(node.labels.clone());
    let keys = node.labels.keys().cloned().collect();
    labels.extend(own_labels::value(&keys).map(|value| (own_labels::LABEL.to_owned(), value)));
    labels.insert(NODE_LABEL.to_owned(), node.name.0.clone());
    labels
}

fn label(node: &Node, labels: BTreeMap<String, String>) -> Step {
    Step::swarm(&node.name, SwarmAction::Label { node_id: None, labels, remove: BTreeSet::new() })
}
