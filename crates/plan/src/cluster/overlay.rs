//! Paths between nodes through an overlay network.

use std::collections::BTreeSet;

use skep_base::words::list;
use skep_inventory::model::NodeName;

use crate::cluster::Finding;

/// How many other nodes one node tries. In a larger swarm, the tries would grow with the square of its size.
const PEERS: usize = 8;

/// Two nodes, in no direction: a try needs the way there and the way back.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Path([NodeName; 2]);

impl Path {
    /// Its two nodes.
    pub fn ends(&self) -> &[NodeName; 2] {
        &self.0
    }

    /// The path between these nodes.
    pub fn between(one: &NodeName, other: &NodeName) -> Self {
        Self([one.min(other).clone(), one.max(other).clone()])
    }
}

/// The nodes to which a node sends packets: those that follow it.
pub fn peers(node: &NodeName, all: &BTreeSet<NodeName>) -> Vec<NodeName> {
    let later = all.iter().filter(|other| *other > node);
    later.chain(all.range(..node)).take(PEERS).cloned().collect()
}

/// The nodes at which all these paths end.
pub fn common_ends(paths: &BTreeSet<Path>) -> Vec<&NodeName> {
    let ends = paths.first().into_iter().flat_map(Path::ends);
    ends.filter(|node| paths.iter().all(|path| path.ends().contains(node))).collect()
}

/// The one node at which all blocked paths end, and whose engine the plan has not `restarted`. A restart may help.
///
/// That also holds for a new member: an engine that has left a swarm sometimes keeps the port of its gossip.
pub fn cut_off(blocked: &BTreeSet<Path>, restarted: &BTreeSet<NodeName>) -> Option<NodeName> {
    match common_ends(blocked)[..] {
        [only] if !restarted.contains(only) => Some(only.clone()),
        _ => None,
    }
}

/// The error if no path could be tried.
pub fn untried(cause: &str) -> Finding {
    let message = format!("skep cannot check that packets of overlay networks pass: {cause}");
    Finding::new(&[], message, "run `skep status`, and then `skep audit`")
}

/// The error about paths on which no packets pass. None if there are none.
pub fn blocked(paths: &BTreeSet<Path>) -> Option<Finding> {
    let nodes: BTreeSet<_> = paths.iter().flat_map(|Path(ends)| ends.clone()).collect();
    let in_all = common_ends(paths);
    let between = match in_all.last().copied() {
        Some(common) => {
            let others: Vec<_> = nodes.iter().filter(|node| *node != common).collect();
            format!("{common} do not reach those on {}", list(&others))
        }
        None if nodes.is_empty() => return None,
        None => format!("{} do not all reach each other", list(&Vec::from_iter(&nodes))),
    };
    let message = format!("packets of overlay networks do not pass: tasks on {between}");
    // One blocked path does not show which of its ends is the cause.
    let suspects = if in_all.is_empty() { Vec::from_iter(&nodes) } else { in_all };
    let suspects: Vec<_> = suspects.into_iter().map(|node| node.0.as_str()).collect();
    let help = format!(
        "`skep audit` tries the ports and the routes; if they work, the engines have lost track of each other, and \
         `skep node reboot {}` helps",
        suspects.join(" ")
    );
    Some(Finding::new(&[], message, help))
}

/// The worker that has to restart if all blocked paths end at the only manager, and the error. None if they do not.
///
/// An engine that starts looks for the other managers, so the only one finds no node. Workers look for it only if they miss all
/// managers that they have known at their own start, and a former manager may be among those.
pub fn manager_is_lost(paths: &BTreeSet<Path>, only_manager: &NodeName) -> Option<(NodeName, Finding)> {
    if common_ends(paths) != [only_manager] {
        return None;
    }
    let worker = paths.iter().flat_map(Path::ends).find(|node| *node != only_manager)?;
    let help = format!(
        "`skep audit` tries the ports and the routes; if they work, the workers no longer look for their only manager, and \
         `skep node reboot {worker}` helps"
    );
    Some((worker.clone(), Finding::new(&[], blocked(paths)?.message, help)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_that_all_blocked_paths_have_is_named_first() {
        let message = |paths: &[(&str, &str)]| {
            let paths = paths.iter().map(|&(one, other)| Path::between(&one.into(), &other.into())).collect();
            blocked(&paths).map(|finding| finding.message.split_once("tasks on ").unwrap().1.to_owned())
        };
        assert_eq!(message(&[]), None);
        assert_eq!(message(&[("n2", "n1"), ("n2", "n3")]).unwrap(), "n2 do not reach those on n1 and n3");
        assert_eq!(
            message(&[("n1", "n2"), ("n3", "n4")]).unwrap(),
            "n1, n2, n3 and n4 do not all reach each other"
        );
    }

    #[test]
    fn a_worker_restarts_if_the_only_manager_is_lost() {
        let paths = ["n2", "n3"].map(|worker| Path::between(&"n1".into(), &worker.into())).into();
        let (worker, finding) = manager_is_lost(&paths, &"n1".into()).unwrap();
        assert_eq!(worker, "n2".into());
        assert!(finding.help().ends_with("`skep node reboot n2` helps"));
        assert_eq!(manager_is_lost(&paths, &"n2".into()), None);
    }

    #[test]
    fn a_node_tries_the_next_eight() {
        let all: BTreeSet<NodeName> = ('a'..='l').map(|name| NodeName(name.to_string())).collect();
        let names: String = peers(&"j".into(), &all).into_iter().map(|node| node.0).collect();
        assert_eq!(names, "klabcdef");
    }

    #[test]
    fn the_help_names_each_node_that_may_be_the_cause() {
        let from_n2 = |node: &str| Path::between(&"n2".into(), &node.into());
        assert!(blocked(&[from_n2("n3")].into()).unwrap().help().contains("`skep node reboot n2 n3`"));
        assert!(
            blocked(&[from_n2("n1"), from_n2("n3")].into()).unwrap().help().contains("`skep node reboot n2`")
        );
    }

    #[test]
    fn only_a_node_that_the_plan_has_not_restarted_is_cut_off() {
        let blocked = ["n1", "n3"].map(|node| Path::between(&"n2".into(), &node.into())).into();
        assert_eq!(cut_off(&blocked, &["n1".into()].into()), Some("n2".into()));
        assert_eq!(cut_off(&blocked, &["n2".into()].into()), None);
        let one_path = [Path::between(&"n1".into(), &"n2".into())].into();
        assert_eq!(cut_off(&one_path, &["n1".into()].into()), None);
    }
}
