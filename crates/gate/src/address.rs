//! Safeguard: a floating address leaves a node before its service does, and does not lose its last node unnoticed.

use std::net::Ipv4Addr;

use serde_json::Value;
use skep_docker::{Node, Port, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::plan::Step;
use skep_plan::plan::layout::Address;
use skep_plan::plan::task_effect::Absence;
use skep_stack::plan::advice;

use super::forecast::{Cause, Forecast, Nodes, Stop, names, runs_on};
use super::{GateInput, Verdict};

/// An address that leaves a node during a step, if its service answers on another one.
#[derive(Debug, Clone, PartialEq)]
pub struct HandOver {
    /// The step.
    pub step: Step,
    /// The address.
    pub address: Ipv4Addr,
    /// The node whose tasks stop.
    pub from: NodeName,
    /// The others that may hold it.
    pub to: Vec<NodeName>,
}

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    if forecast.stops.iter().any(|stop| stop.cause == Cause::Node(Absence::UntilStart)) {
        return;
    }
    for address in &input.layout.addresses {
        let ip = *address.socket.ip();
        // With the routing mesh, a node answers also without a task.
        let servers = || {
            forecast.losses().filter(|it| {
                it.before.iter().any(|spec| port(Spec(spec), address).is_some_and(|it| it.on_host))
            })
        };
        for Stop { step, node, cause } in forecast.stops.iter().filter(|stop| address.on.contains(&stop.node))
        {
            let to: Vec<_> = address.on.iter().filter(|other| *other != node).cloned().collect();
            let stops_answering =
                matches!(cause, Cause::Node(_)) || servers().any(|it| it.stops_on.contains(node));
            if stops_answering && !to.is_empty() && *cause != Cause::Node(Absence::Replaced) {
                verdict.hand_overs.push(HandOver { step: step.clone(), address: ip, from: node.clone(), to });
            }
        }
        let has_spare = |nodes: &Nodes| address.on.iter().filter(|node| nodes.contains(node)).count() > 1;
        if servers().any(|it| it.cause == Cause::Specification && it.next.is_some() && has_spare(&it.runs_on))
        {
            // A node that is down would only make the deployment wait.
            let on = address
                .on
                .iter()
                .filter(|node| servers().any(|it| it.runs_on.contains(node)))
                .cloned()
                .collect();
            verdict.guarded.push(Address { on, ..address.clone() });
        }
        if loses_last_node(input, forecast, address) {
            let port = format!("{}/{}", address.socket.port(), address.protocol);
            let message = format!(
                "the address {ip} goes away: afterwards, none of its nodes answers at the port {port}"
            );
            let help = "first let a service publish that port on another node of its `on`, or take the address out of `floating`";
            verdict.warnings.push(advice(message, help));
        }
    }
}

fn port<'s>(spec: Spec<'s>, address: &Address) -> Option<Port<'s>> {
    spec.ports()
        .find(|port| port.number == u64::from(address.socket.port()) && port.protocol == address.protocol)
}

fn loses_last_node(GateInput { swarm, .. }: &GateInput<'_>, forecast: &Forecast, address: &Address) -> bool {
    let has_candidate = |nodes: &Nodes| address.on.iter().any(|node| nodes.contains(node));
    let serves = |spec: &Value, tasks: &Nodes, members: &[Value]| {
        let in_mesh =
            || !tasks.is_empty() && has_candidate(&names(members.iter().filter(|it| !Node(it).is_down())));
        port(Spec(spec), address)
            .is_some_and(|port| if port.on_host { has_candidate(tasks) } else { in_mesh() })
    };
    let publishers: Vec<_> =
        swarm.services.iter().map(Service).filter(|it| port(Spec(it.spec().0), address).is_some()).collect();
    if publishers.is_empty() {
        // A task in the host's network may listen there.
        let runs_tasks =
            |members: &[Value]| has_candidate(&names(members.iter().filter(|it| Node(it).takes_tasks())));
        return runs_tasks(&swarm.nodes) && !runs_tasks(&forecast.members);
    }
    let mut untouched =
        publishers.iter().filter(|it| forecast.disruptions.iter().all(|one| one.service != it.name()));
    publishers.iter().any(|it| serves(it.spec().0, &runs_on(*it, swarm), &swarm.nodes))
        && !untouched.any(|it| serves(it.spec().0, &runs_on(*it, swarm), &forecast.members))
        && !forecast
            .disruptions
            .iter()
            .any(|it| it.next.iter().any(|next| serves(next, &it.ends_on, &forecast.members)))
}
