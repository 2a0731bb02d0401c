//! Keeps an old copy of the inventory from taking back what others have done since.

use skep_agent::facts::SwarmNode;
use skep_base::words::list;
use skep_inventory::model::{Inventory, NodeName};

use crate::cluster::membership::{Membership, OurSwarm, is_ready};
use crate::cluster::remedy::other_name;
use crate::cluster::revisions::{FileState, Revision, Revisions};
use crate::cluster::{ClusterView, Finding, labelled_name};
use crate::plan::swarm::outsiders;

/// How many revisions a message lists.
const LISTED: usize = 3;

const OLDER: &str = "is older than the inventory that the swarm follows";
const TRUST_PLAN: &str = "read `skep plan --trust-inventory`, then run `skep up --trust-inventory`";

/// Why this inventory should not change the swarm. None if it is the newest one, or if the user trusts it.
pub fn doubt(view: &ClusterView<'_>) -> Option<Finding> {
    let membership = view.membership();
    let roster = membership.ours.as_ref().filter(|_| !view.choices.trust_inventory)?;
    let case = Comparison { view, membership, roster, revisions: Revisions::of(&roster.cluster) };
    case.older().or_else(|| case.unknown_members()).or_else(|| case.unknown_name())
}

/// The same for a command that does not apply the inventory. With an old one, it could act on a machine that was given up.
pub fn older(inventory: &Inventory, file: &FileState, revisions: &Revisions) -> Option<Finding> {
    let since = revisions.since(file);
    let is_older = !since.is_empty() && !revisions.is_edited_original(file);
    is_older.then(|| finding(inventory, OLDER, since, "add `--trust-inventory`"))
}

struct Comparison<'a> {
    view: &'a ClusterView<'a>,
    membership: &'a Membership,
    roster: &'a OurSwarm,
    revisions: Revisions,
}

impl Comparison<'_> {
    fn is_edited_original(&self) -> bool {
        self.view.history.file.as_ref().is_some_and(|file| self.revisions.is_edited_original(file))
    }

    /// The working members that skep has added, and that the inventory lacks.
    fn outsiders(&self) -> impl Iterator<Item = (NodeName, &SwarmNode)> {
        let records = outsiders::strangers(self.membership, self.roster)
            .filter(|record| is_ready(record) || self.membership.answers(record));
        let named = records.filter_map(|record| Some((NodeName(labelled_name(record)?.clone()), record)));
        named.filter(|(name, _)| self.view.inventory.node(name).is_none())
    }

    fn is_removed(&self, record: &SwarmNode) -> bool {
        self.membership.answers(record) && outsiders::leaves(self.view.inventory, self.membership, record)
    }

    fn older(&self) -> Option<Finding> {
        let since = self.revisions.since(self.view.history.file.as_ref()?);
        // A user may take an edit back. That looks like copying an old file over this one, so it must not cost a manager.
        let is_taken_back =
            self.is_edited_original() && !self.outsiders().any(|(_, record)| self.is_removed(record));
        (!since.is_empty() && !is_taken_back).then(|| finding(self.view.inventory, OLDER, since, TRUST_PLAN))
    }

    fn unknown_members(&self) -> Option<Finding> {
        let is_unknown = |(name, record): &(NodeName, &SwarmNode)| {
            let is_wanted = self.revisions.nodes.contains_key(name);
            let was_named =
                self.view.history.nodes.contains(name) || (is_wanted && self.is_edited_original());
            !was_named && (is_wanted || self.is_removed(record))
        };
        let unknown: Vec<String> = self
            .outsiders()
            .filter(is_unknown)
            .map(|(name, record)| format!("the {} {name}", record.role))
            .collect();
        let cause = || format!("has never named {}, which another run added", list(&unknown));
        (!unknown.is_empty())
            .then(|| finding(self.view.inventory, &cause(), &self.revisions.list, TRUST_PLAN))
    }

    /// Another file with the same hosts may lack all shares and files of the swarm's own inventory.
    fn unknown_name(&self) -> Option<Finding> {
        let (name, id) = (self.roster.old_name(self.view.inventory)?, &self.roster.cluster.id);
        let is_meant = self.is_edited_original()
            || self.view.history.names.contains(name)
            || self.view.choices.adopt.as_ref() == Some(id);
        let message = format!("the hosts are in the swarm {id}, which belongs to the inventory {name}");
        (!is_meant).then(|| Finding::new(&[], message, other_name(name, id)))
    }
}

fn finding(inventory: &Inventory, cause: &str, revisions: &[Revision], way_on: &str) -> Finding {
    let runs: String = revisions.iter().take(LISTED).map(|revision| format!("; {revision}")).collect();
    let help = format!("get the newest inventory; if this one is right, {way_on}");
    Finding::new(&[], format!("{} {cause}{runs}", inventory.path.display()), help)
}

#[cfg(test)]
mod tests;
