//! Changes the files of a manager so that its swarm starts no task.
//!
//! Docker has no option for this, and a request would come too late: a swarm starts tasks as soon as it has a leader.
//! The log has each object as a whole, once for each change, so all versions are changed alike.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::Readdresser;
use super::protobuf::{Field, Fields, bytes, number, replace, set_number, with_bytes, without};

/// Availabilities of a node.
const PAUSE: u64 = 1;
const DRAIN: u64 = 2;

/// States of a task. From the first to the second, its node starts it without asking the scheduler.
const ASSIGNED: u64 = 192;
const RUNNING: u64 = 512;

/// Pauses the members that take tasks, and drains those that the user has paused. So all paused members can be activated
/// later.
pub struct Hold<'a> {
    /// The key and the value of a label that the swarm gets.
    pub swarm_label: (&'a str, &'a str),
    /// The label of a member that is drained only for a moment. Its value is the availability before that.
    pub availability_label: &'a str,
}

impl Hold<'_> {
    /// Makes this change, and keeps all addresses. `key_file` is as for [`Readdresser::new`].
    pub fn rewriter(&self, key_file: &str) -> Readdresser<'_> {
        static NO_ADDRESSES: BTreeMap<String, IpAddr> = BTreeMap::new();
        Readdresser { objects: Some(self), ..Readdresser::new(key_file, &NO_ADDRESSES) }
    }

    /// The specification of a node has annotations, a role, a membership and an availability.
    fn node(&self, node: &[u8]) -> Option<Vec<u8>> {
        replace(node, 3, |spec| {
            let takes_tasks = match label(bytes(spec, 1)?, self.availability_label) {
                Some(before) => before == b"active",
                None => ![PAUSE, DRAIN].contains(&number(spec, 4)),
            };
            let spec = replace(spec, 1, |annotations| without_label(annotations, self.availability_label))?;
            set_number(&spec, 4, if takes_tasks { PAUSE } else { DRAIN })
        })
    }

    fn swarm(&self, swarm: &[u8]) -> Option<Vec<u8>> {
        let (key, value) = self.swarm_label;
        let pair = [with_bytes(1, key.as_bytes()), with_bytes(2, value.as_bytes())].concat();
        let with_label =
            |annotations: &[u8]| Some([without_label(annotations, key)?, with_bytes(2, &pair)].concat());
        replace(swarm, 3, |spec| replace(spec, 1, with_label))
    }

    /// Changes the data of an entry of the log. Returns None if they cannot be read.
    pub(super) fn request(&self, request: &[u8]) -> Option<Vec<u8>> {
        replace(request, 2, |action| {
            let action = replace(action, 2, |node| self.node(node))?;
            let action = replace(&action, 4, as_started)?;
            replace(&action, 6, |swarm| self.swarm(swarm))
        })
    }

    /// Changes all objects of a snapshot. Returns None if they cannot be read.
    pub(super) fn store(&self, store: &[u8]) -> Option<Vec<u8>> {
        let store = replace(store, 1, |node| self.node(node))?;
        let store = replace(&store, 4, as_started)?;
        replace(&store, 5, |swarm| self.swarm(swarm))
    }
}

/// Lets a task that was about to start count as running. Its node then looks for the container, and makes none.
fn as_started(task: &[u8]) -> Option<Vec<u8>> {
    replace(task, 9, |status| {
        if (ASSIGNED..RUNNING).contains(&number(status, 2)) {
            return set_number(status, 2, RUNNING);
        }
        Some(status.to_vec())
    })
}

/// Annotations have a name, and a pair of a key and a value for each label.
fn label<'m>(annotations: &'m [u8], key: &str) -> Option<&'m [u8]> {
    let pair = Fields(annotations).find_map(|(at, field)| pair_of(key, at, field))?;
    bytes(pair, 2)
}

fn without_label(annotations: &[u8], key: &str) -> Option<Vec<u8>> {
    without(annotations, |at, field| pair_of(key, at, field).is_some())
}

/// The pair in a field of annotations, if it is the label with this key.
fn pair_of<'m>(key: &str, at: u64, field: Field<'m>) -> Option<&'m [u8]> {
    match field {
        Field::Bytes(pair) if at == 2 && bytes(pair, 1) == Some(key.as_bytes()) => Some(pair),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::super::protobuf::with_number;
    use super::*;

    const HOLD: Hold<'_> = Hold { swarm_label: ("restoring", "today"), availability_label: "before" };

    fn node(availability: u64, before: Option<&str>) -> Vec<u8> {
        let pair = |(key, value): (&str, &str)| {
            with_bytes(2, &[with_bytes(1, key.as_bytes()), with_bytes(2, value.as_bytes())].concat())
        };
        let labels = [("disk", "ssd")].into_iter().chain(before.map(|value| ("before", value)));
        let annotations = Vec::from_iter(labels.flat_map(pair));
        with_bytes(3, &[with_bytes(1, &annotations), with_number(4, availability)].concat())
    }

    #[test]
    fn exactly_the_members_that_should_take_tasks_are_paused() {
        for (availability, before, held) in [
            (0, None, PAUSE),
            (DRAIN, Some("active"), PAUSE),
            (DRAIN, Some("pause"), DRAIN),
            (PAUSE, None, DRAIN),
            (DRAIN, None, DRAIN),
        ] {
            assert_eq!(HOLD.node(&node(availability, before)), Some(node(held, None)), "{before:?}");
        }
    }

    #[test]
    fn no_task_is_about_to_start() {
        let task = |state| with_bytes(9, &with_number(2, state));
        for (state, held) in [(64, 64), (ASSIGNED, RUNNING), (448, RUNNING), (RUNNING, RUNNING), (704, 704)] {
            assert_eq!(as_started(&task(state)), Some(task(held)));
        }
    }
}
