//! Finds records that a host of the inventory has left behind in the swarm: from before it was installed again, and from
//! joins that were interrupted.

use skep_agent::facts::SwarmNode;
use skep_docker::MemberState;
use skep_inventory::model::NodeName;

use crate::cluster::membership::{Membership, NodeStanding, is_manager, is_ready};
use crate::cluster::{is_labelled, labelled_name};

impl Membership {
    /// Old records of a host. It has another node ID now, or none. They are down, or have its address and will soon be
    /// down.
    pub fn ghosts(&self, name: &NodeName) -> Vec<&SwarmNode> {
        let records = self.records();
        records.filter(|record| self.is_past(name, record) && self.name_of(record).is_none()).collect()
    }

    /// Records that have the name of a host, but belong to other machines. They are not down, and the host does not
    /// have their address.
    pub fn rivals(&self, name: &NodeName) -> Vec<&SwarmNode> {
        let records = self.records();
        let has_its_name = |record: &&SwarmNode| is_labelled(record, name) && self.name_of(record).is_none();
        // A host that has just begun to join has no node ID yet.
        let is_elsewhere = |record| {
            *self.standing(name) == NodeStanding::Pending
                && !self.on_disk.contains_key(name)
                && !self.has_address(name, record)
                && is_ready(record)
        };
        records
            .filter(|record| {
                (self.is_not_its_own(name, record) && !self.is_past(name, record)) || is_elsewhere(record)
            })
            .filter(has_its_name)
            .collect()
    }

    /// Whether a record is an old record of any node; see [`Membership::ghosts`].
    pub fn is_ghost(&self, record: &SwarmNode) -> bool {
        self.standings.keys().any(|name| self.is_past(name, record)) && self.name_of(record).is_none()
    }

    /// Whether a record that no node has now must be an old record of this host.
    fn is_past(&self, name: &NodeName, record: &SwarmNode) -> bool {
        if !self.is_not_its_own(name, record) {
            return false;
        }
        if is_labelled(record, name) {
            record.state == MemberState::Down || self.has_address(name, record)
        } else {
            self.is_left_by_join(name, record) || self.is_dead_manager_at(name, record)
        }
    }

    /// Whether a host is known to have another node ID than this record, or none.
    fn is_not_its_own(&self, name: &NodeName, record: &SwarmNode) -> bool {
        match self.standing(name) {
            NodeStanding::Outside => true,
            NodeStanding::Member { node_id, .. } | NodeStanding::CutOff { node_id, .. } => {
                *node_id != record.id
            }
            NodeStanding::Pending => self.on_disk.get(name).is_some_and(|files| files.node_id != record.id),
            _ => false,
        }
    }

    fn has_address(&self, name: &NodeName, record: &SwarmNode) -> bool {
        self.addresses.get(name).is_some_and(|own| own.contains(&record.addr))
    }

    /// Whether a record is that of a dead manager at the address of a host, and has the name of no node. The host has joined
    /// again by hand, or has got a new card and a new name at once. Two managers never share an address.
    fn is_dead_manager_at(&self, name: &NodeName, record: &SwarmNode) -> bool {
        let is_unknown = self.standings.keys().all(|other| !is_labelled(record, other));
        is_unknown
            && record.state == MemberState::Down
            && is_manager(record)
            && self.has_address(name, record)
    }

    /// Whether a record comes from a join by hand, or from one that was interrupted: skep sets the label only after the
    /// join. The hostname counts too, because virtual machines may share the address of their host.
    fn is_left_by_join(&self, name: &NodeName, record: &SwarmNode) -> bool {
        let has_hostname = || self.hostnames.get(name).is_some_and(|own| *own == record.hostname);
        let may_vote = is_manager(record) && is_ready(record);
        labelled_name(record).is_none() && !may_vote && self.has_address(name, record) && has_hostname()
    }
}
