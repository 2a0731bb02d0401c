//! Ports in `mode: host` that an update has taken to another node, together with their task.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use skep_base::words::list;
use skep_docker::{Member, SwarmSnapshot};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;

/// None unless the service has left a node that it may still run on, and whose port no floating address hides.
pub fn warning(
    name: &str,
    before: &SwarmSnapshot,
    after: &SwarmSnapshot,
    floating: &BTreeSet<SocketAddrV4>,
) -> Option<Finding> {
    let (old, new) = (before.service(name)?, after.service(name)?);
    let floats = |number| floating.iter().any(|socket| u64::from(socket.port()) == number);
    let port = new.ports().find(|port| port.on_host && port.number > 0 && !floats(port.number))?;
    let had = BTreeSet::from_iter(before.runs_on(old).into_iter().map(Member::name));
    let has = BTreeSet::from_iter(after.runs_on(new).into_iter().map(Member::name));
    let allowed = BTreeSet::from_iter(eligible(new.spec(), &after.members).into_iter().map(Member::name));
    let (left, reached) = (&(&had - &has) & &allowed, &has - &had);
    if left.is_empty() || reached.is_empty() {
        return None;
    }
    let message = format!(
        "{name} has moved from {} to {}, and so has its port {} in `mode: host`",
        list(&Vec::from_iter(left)),
        list(&Vec::from_iter(reached)),
        port.number
    );
    let help =
        "for an address that stays, name one node in `deploy.placement.constraints`, or use `floating`";
    Some(Finding::warning(message).remedy(help))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn swarm(node: &str, mode: &str, constraints: &[&str]) -> SwarmSnapshot {
        let member = |name| json!({"ID": name, "Description": {"Hostname": name}, "Status": {"State": "ready"}, "Spec": {"Availability": "active"}});
        let ports = json!({"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080, "PublishMode": mode}]});
        let spec = json!({"Name": "web", "EndpointSpec": ports, "TaskTemplate": {"Placement": {"Constraints": constraints}}});
        let task = json!({"ServiceID": "web", "NodeID": node, "DesiredState": "running", "Status": {"State": "running"}});
        SwarmSnapshot {
            members: vec![member("n1").into(), member("n2").into()],
            services: vec![json!({"ID": "web", "Spec": spec, "Endpoint": ports}).into()],
            tasks: vec![task.into()],
            ..SwarmSnapshot::default()
        }
    }

    #[test]
    fn only_a_port_that_has_moved_by_chance_is_named() {
        let (before, none) = (swarm("n1", "host", &[]), BTreeSet::new());
        let message = |after, floating| warning("web", &before, &after, floating).map(|it| it.message);
        assert_eq!(
            message(swarm("n2", "host", &[]), &none).unwrap(),
            "web has moved from n1 to n2, and so has its port 8080 in `mode: host`"
        );
        assert_eq!(message(swarm("n1", "host", &[]), &none), None);
        assert_eq!(message(swarm("n2", "ingress", &[]), &none), None);
        assert_eq!(message(swarm("n2", "host", &["node.hostname == n2"]), &none), None);
        assert_eq!(message(swarm("n2", "host", &[]), &["10.0.0.9:8080".parse().unwrap()].into()), None);
    }
}
