//! Safeguard: a floating address leaves a node before its service does, and does not lose its last node unnoticed.

use std::net::Ipv4Addr;

use skep_docker::{Member, Port, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::plan::Step;
use skep_plan::plan::layout::Address;
use skep_plan::plan::task_effect::Absence;
use skep_stack::plan::advice;

use crate::forecast::{Cause, Disruption, Forecast, Nodes, Stop, names};
use crate::{GateInput, Verdict};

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
    // After a shutdown, no node is meant to answer.
    if forecast.stops.iter().any(|stop| stop.cause == Cause::Node(Absence::UntilStart)) {
        return;
    }
    for address in &input.layout.addresses {
        verdict
            .hand_overs
            .extend(forecast.stops.iter().filter_map(|stop| hand_over(forecast, address, stop)));
        verdict.guarded.extend(guard(forecast, address));
        if loses_last_node(input, forecast, address) {
            let message = format!(
                "the address {} goes away: afterwards, none of its nodes answers at the port {}/{}",
                address.socket.ip(),
                address.socket.port(),
                address.protocol
            );
            let help = "first let a service publish that port on another node of its `on`, or take the address out of `floating`";
            verdict.warnings.push(advice(message, help));
        }
    }
}

/// In a plan of hosts, skep knows the step at which a node stops answering, and moves the address before it.
fn hand_over(forecast: &Forecast, address: &Address, stop: &Stop) -> Option<HandOver> {
    let Stop { step, node, cause } = stop;
    let stops_answering = match cause {
        // The machine is gone already.
        Cause::Node(Absence::Replaced) => false,
        Cause::Node(_) => true,
        _ => servers(forecast, address).any(|server| server.stops_on.contains(node)),
    };
    let to: Vec<_> = address.on.iter().filter(|other| *other != node).cloned().collect();
    if !stops_answering || !address.on.contains(node) || to.is_empty() {
        return None;
    }
    Some(HandOver { step: step.clone(), address: *address.socket.ip(), from: node.clone(), to })
}

/// In an update, the swarm chooses when a task stops. So the carriers watch their service closely, if another one can take over.
fn guard(forecast: &Forecast, address: &Address) -> Option<Address> {
    let is_updated_in_turn = |server: &Disruption| {
        let carriers = address.on.iter().filter(|node| server.runs_on.contains(node)).count();
        server.cause == Cause::Specification && server.next.is_some() && carriers > 1
    };
    if !servers(forecast, address).any(is_updated_in_turn) {
        return None;
    }
    // A node that is down would only make the deployment wait.
    let has_task = |node: &&NodeName| servers(forecast, address).any(|server| server.runs_on.contains(node));
    Some(Address { on: address.on.iter().filter(has_task).cloned().collect(), ..address.clone() })
}

/// The services that lose a task, and have the port of an address in host mode. With the routing mesh, a node answers also
/// without a task.
fn servers<'f>(forecast: &'f Forecast, address: &'f Address) -> impl Iterator<Item = &'f Disruption> {
    let has_host_port = |spec: &Spec| port(spec, address).is_some_and(|port| port.on_host);
    forecast.with_stopping_tasks().filter(move |one| one.before.as_ref().is_some_and(has_host_port))
}

/// Whether a node of the address answers at its port now, and none does after the plan.
fn loses_last_node(GateInput { swarm, .. }: &GateInput<'_>, forecast: &Forecast, address: &Address) -> bool {
    let publishers: Vec<_> = swarm.services.iter().filter(|it| port(it.spec(), address).is_some()).collect();
    if publishers.is_empty() {
        // A task in the host's network may listen there.
        let runs_tasks =
            |members: &[Member]| has_carrier(address, &names(members.iter().filter(|it| it.takes_tasks())));
        return runs_tasks(&swarm.members) && !runs_tasks(&forecast.members);
    }
    let answers_among = |service: &Service, members| {
        answers(address, service.spec(), &names(swarm.runs_on(service)), members)
    };
    let answers_now = publishers.iter().any(|service| answers_among(service, &swarm.members));
    let mut untouched = publishers.iter().filter(|service| !forecast.disrupts(service.name()));
    let untouched_answers = untouched.any(|service| answers_among(service, &forecast.members));
    let changed_answers = forecast.disruptions.iter().any(|one| {
        one.next.as_ref().is_some_and(|next| answers(address, next, &one.ends_on, &forecast.members))
    });
    answers_now && !untouched_answers && !changed_answers
}

/// Whether a service with tasks on these nodes answers at a node that may hold the address.
fn answers(address: &Address, spec: &Spec, tasks: &Nodes, members: &[Member]) -> bool {
    match port(spec, address) {
        None => false,
        Some(port) if port.on_host => has_carrier(address, tasks),
        Some(_) => {
            !tasks.is_empty() && has_carrier(address, &names(members.iter().filter(|it| !it.is_down())))
        }
    }
}

fn has_carrier(address: &Address, nodes: &Nodes) -> bool {
    address.on.iter().any(|node| nodes.contains(node))
}

fn port<'s>(spec: &'s Spec, address: &Address) -> Option<Port<'s>> {
    spec.ports()
        .find(|port| port.number == u64::from(address.socket.port()) && port.protocol == address.protocol)
}
