//! A rough forecast of drains, for programs that use the library. skep's own plans get theirs from the gate.

use std::collections::BTreeSet;

use crate::cluster::{Finding, Service};
use crate::plan::Plan;

/// The members whose tasks a plan moves, by node ID.
pub fn drained(plan: &Plan) -> BTreeSet<&String> {
    plan.swarm_actions().filter_map(|(_, action)| action.drains()).collect()
}

/// Names the services that stop for a while, and those that may start without their data.
pub fn warnings(plan: &Plan, services: &[Service]) -> Vec<Finding> {
    let drained = drained(plan);
    let moves =
        |service: &&Service| !service.global && service.running.keys().any(|node| drained.contains(node));
    let moving: Vec<&Service> = services.iter().filter(moves).collect();
    let finding = |which: fn(&Service) -> bool, what: &str, help: &str| {
        let names: Vec<_> = moving.iter().filter(|one| which(one)).map(|one| one.name.as_str()).collect();
        (!names.is_empty())
            .then(|| Finding::new(&[], format!("services that {what}: {}", names.join(", ")), help))
    };
    let stop = finding(
        // If a service has tasks on several nodes, the others continue.
        |service| service.running.len() == 1,
        "stop while their only node is drained",
        // A second task would avoid the gap, but two tasks of a database destroy its files.
        "choose a quiet hour",
    );
    let without_data = finding(
        |service| !service.volumes.is_empty() && !service.pinned,
        "keep data in volumes of one node and may start on another without them",
        "stop here and pin each to its volume: `skep volume move VOLUME NODE`, with the node that has it",
    );
    stop.into_iter().chain(without_data).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::swarm::SwarmAction;
    use crate::plan::{Action, Phase, PhaseName, Step};

    fn service(name: &str, nodes: &[&str]) -> Service {
        let running = nodes.iter().map(|node| ((*node).to_owned(), 1)).collect();
        Service { name: name.to_owned(), running, ..Service::default() }
    }

    #[test]
    fn who_stops_and_who_may_lose_its_data_is_named() {
        let action = Action::Swarm(SwarmAction::Drain { node_id: "a".to_owned() });
        let steps = vec![Step { node: "n1".into(), action }];
        let plan = Plan::new(vec![Phase { name: PhaseName::Engine, steps }]);
        let volumes = vec!["data".to_owned()];
        let services = [
            service("web", &["a", "b"]),
            service("db", &["a"]),
            Service { volumes: volumes.clone(), ..service("wiki", &["a", "b"]) },
            Service { volumes: volumes.clone(), pinned: true, ..service("mail", &["a"]) },
            Service { global: true, volumes, ..service("agent", &["a"]) },
            service("elsewhere", &["b"]),
        ];
        assert!(warnings(&plan, &services).iter().all(|finding| !finding.help().contains("scale")));
        let messages: Vec<String> =
            warnings(&plan, &services).into_iter().map(|finding| finding.message).collect();
        assert!(messages[0].ends_with(": db, mail") && messages[1].ends_with(": wiki"), "{messages:?}");
        assert_eq!(warnings(&Plan::new(Vec::new()), &services), []);
    }
}
