//! Which tasks each node has while the model of the scheduler plays a plan.

use std::collections::BTreeMap;

use skep_docker::{Member, Spec, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_stack::room::{NoRoom, lacks_room, tasks_on};

use crate::forecast::Nodes;

/// The specification of each task, by node. The swarm may choose another node for a task that has moved.
pub(crate) struct Occupancy<'a>(BTreeMap<NodeName, Vec<&'a Spec>>);

impl<'a> Occupancy<'a> {
    pub(crate) fn of(swarm: &'a SwarmSnapshot) -> Self {
        let members = swarm.members.iter().filter(|member| !member.is_down());
        Self(members.map(|member| (member.name().into(), tasks_on(member, swarm))).collect())
    }

    /// Why a member cannot take one more task of a service. None if it can.
    pub(crate) fn lacks_room(&self, spec: &Spec, member: &Member) -> Option<NoRoom> {
        lacks_room(spec, member, self.tasks_on(member))
    }

    /// Takes the tasks of a service off these nodes. Returns how many there were.
    pub(crate) fn evict(&mut self, service: &str, nodes: &Nodes) -> usize {
        let on_nodes = self.0.iter_mut().filter(|(node, _)| nodes.contains(node));
        on_nodes.map(|(_, tasks)| tasks.extract_if(.., |task| task.name() == service).count()).sum()
    }

    /// Gives a task to the emptiest of these members that has room. Returns whether one has.
    pub(crate) fn place(&mut self, spec: &'a Spec, members: &[&Member]) -> bool {
        let with_room = members.iter().filter(|member| self.lacks_room(spec, member).is_none());
        let Some(member) = with_room.min_by_key(|member| self.tasks_on(member).len()) else { return false };
        self.0.entry(member.name().into()).or_default().push(spec);
        true
    }

    pub(crate) fn rename(&mut self, old: &NodeName, new: &str) {
        if let Some(tasks) = self.0.remove(old) {
            self.0.insert(new.into(), tasks);
        }
    }

    fn tasks_on(&self, member: &Member) -> &[&'a Spec] {
        self.0.get(&NodeName::from(member.name())).map_or(&[], Vec::as_slice)
    }
}
