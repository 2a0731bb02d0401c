//! Keeps an old copy of the inventory from taking back what others have done since.

use skep_agent::facts::SwarmNode;
use skep_base::words::list;
use skep_inventory::model::NodeName;

use crate::cluster::membership::{Membership, OurSwarm, is_ready};
use crate::cluster::remedy::other_name;
use crate::cluster::revisions::{Revision, Revisions};
use crate::cluster::{ClusterView, Finding, labelled_name};
use crate::plan::swarm::outsiders;

/// How many revisions a message lists.
const LISTED: usize = 3;

/// Why this inventory should not change the swarm. None if it is the newest one, or if the user trusts it.
pub fn doubt(view: &ClusterView<'_>) -> Option<Finding> {
    let membership = view.membership();
    let roster = membership.ours.as_ref().filter(|_| !view.choices.trust_inventory)?;
    let case = Comparison { view, membership, roster, revisions: Revisions::of(&roster.cluster) };
    case.older().or_else(|| case.unknown_members()).or_else(|| case.unknown_name())
}

struct Comparison<'a> {
    view: &'a ClusterView<'a>,
    membership: &'a Membership,
    roster: &'a OurSwarm,
    revisions: Revisions,
}

impl Comparison<'_> {
    /// Whether the swarm last followed this very file, and the file has not been replaced by an older one.
    fn is_edited_original(&self) -> bool {
        let files = self.view.history.file.as_ref().zip(self.revisions.list.first());
        files.is_some_and(|(own, newest)| own.is_same_file(&newest.file) && own.saved >= newest.file.saved)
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
        (!since.is_empty() && !is_taken_back)
            .then(|| self.finding("is older than the inventory that the swarm follows", since))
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
        (!unknown.is_empty()).then(|| self.finding(&cause(), &self.revisions.list))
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

    fn finding(&self, cause: &str, revisions: &[Revision]) -> Finding {
        let runs: String = revisions.iter().take(LISTED).map(|revision| format!("; {revision}")).collect();
        Finding::new(
            &[],
            format!("{} {cause}{runs}", self.view.inventory.path.display()),
            "get the newest inventory; if this one is right, read `skep plan --trust-inventory`, then run \
             `skep up --trust-inventory`",
        )
    }
}

#[cfg(test)]
mod tests;
