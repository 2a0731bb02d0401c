//! Why skep cannot read a host, if the cause is not that the host does not answer.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_inventory::model::NodeName;

use crate::cluster::join;

/// Why skep cannot read a host. A host that does not answer has no obstacle; only such a host may be switched off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Obstacle {
    /// Its host key is unknown, changed or revoked.
    HostKey,
    /// It refuses the login.
    Login,
    /// The login cannot become root.
    Root,
    /// skep has no agent for it, or the agent does not start there.
    Agent,
    /// Another run is working there.
    Busy,
    /// Any other error, such as a password that this computer cannot read.
    #[serde(other)]
    Other,
}

/// The obstacles of the hosts that have one.
pub type Obstacles = BTreeMap<NodeName, Obstacle>;

impl Obstacle {
    /// The state of the host, for a table.
    pub fn label(self) -> &'static str {
        match self {
            Self::HostKey => "host key not trusted",
            Self::Login => "login refused",
            Self::Root => "no root",
            Self::Agent => "no agent",
            Self::Busy => "busy",
            Self::Other => "not read",
        }
    }

    /// The state of the host, after `NAME is`.
    pub fn state(self) -> &'static str {
        match self {
            Self::HostKey => "reachable, but its host key is not trusted",
            Self::Login => "reachable, but refuses the login",
            Self::Root => "reachable, but skep cannot become root there",
            Self::Agent => "reachable, but no agent of skep runs there",
            Self::Busy => "busy with another run",
            Self::Other => "not read because of an error",
        }
    }

    /// A sentence about one or more hosts with this obstacle.
    fn sentence(self, hosts: &str) -> String {
        match self {
            Self::HostKey => format!("skep does not trust the host key of {hosts}"),
            Self::Login => format!("the login to {hosts} is refused"),
            Self::Root => format!("skep cannot become root on {hosts}"),
            Self::Agent => format!("no agent of skep runs on {hosts}"),
            Self::Busy => format!("another run is working on {hosts}"),
            Self::Other => format!("skep cannot read {hosts}"),
        }
    }
}

/// Says why skep has not read `nodes`. `silent` follows the names of those that do not answer.
pub fn why_unread(nodes: &[NodeName], obstacles: &Obstacles, silent: &str) -> String {
    let mut alike: BTreeMap<Option<Obstacle>, Vec<NodeName>> = BTreeMap::new();
    for node in nodes {
        alike.entry(obstacles.get(node).copied()).or_default().push(node.clone());
    }
    let sentences = alike.iter().map(|(obstacle, nodes)| match obstacle {
        Some(obstacle) => obstacle.sentence(&join(nodes)),
        None => format!("{} {silent}", join(nodes)),
    });
    sentences.collect::<Vec<_>>().join(" and ")
}

/// What to do about hosts with an obstacle. The fault of each host has the details.
pub(crate) fn help(hosts: &str) -> String {
    format!("fix the error that `skep status` shows for {hosts}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::health::Health;
    use crate::plan::swarm::steps::steps;
    use crate::world::World;

    const ALL: [Obstacle; 6] = [
        Obstacle::HostKey,
        Obstacle::Login,
        Obstacle::Root,
        Obstacle::Agent,
        Obstacle::Busy,
        Obstacle::Other,
    ];

    #[test]
    fn each_host_is_named_with_its_own_cause() {
        let nodes = ["n1", "n2", "n3", "n4"].map(NodeName::from);
        let obstacles = [("n1".into(), Obstacle::Login), ("n4".into(), Obstacle::Agent)].into();
        assert_eq!(
            why_unread(&nodes, &obstacles, "did not answer"),
            "n2, n3 did not answer and the login to n1 is refused and no agent of skep runs on n4"
        );
    }

    #[test]
    fn an_obstacle_of_a_later_version_is_read() {
        assert_eq!(serde_json::from_str::<Obstacle>("\"host_key\"").unwrap(), Obstacle::HostKey);
        assert_eq!(serde_json::from_str::<Obstacle>("\"later\"").unwrap(), Obstacle::Other);
    }

    /// All that plan and status say if `node` of two bare hosts is not read.
    fn said(node: &str, obstacle: Option<Obstacle>, was_member: bool) -> String {
        let mut world = World::new("home").manager("n1").worker("n2");
        world.hosts.remove(&NodeName::from(node));
        world.obstacles.extend(obstacle.map(|obstacle| (node.into(), obstacle)));
        world.missed_members.extend(was_member.then(|| node.into()));
        let view = world.view();
        let plan = steps(&view);
        assert!(plan.steps.is_empty() && plan.problems.len() == 1, "no swarm is made: {:?}", plan.problems);
        let findings = plan.problems.into_iter().chain(Health::of(&view).findings(&view));
        findings.map(|finding| format!("{}; {}\n", finding.message, finding.help())).collect()
    }

    #[test]
    fn only_a_host_that_does_not_answer_is_to_be_switched_on() {
        for (node, was_member) in [("n1", false), ("n1", true), ("n2", false), ("n2", true)] {
            let off = said(node, None, was_member);
            assert!(off.contains("not reached") && off.contains("switch it on"), "{off}");
            for obstacle in ALL {
                let said = said(node, Some(obstacle), was_member);
                assert!(said.contains(&obstacle.sentence(node)) && said.contains(obstacle.state()), "{said}");
                assert!(
                    !["not reached", "switch", "not answer"].iter().any(|it| said.contains(it)),
                    "{said}"
                );
                assert_eq!(said.contains("--assume-new"), !was_member, "{said}");
            }
        }
    }
}
