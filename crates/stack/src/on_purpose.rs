//! Services that do not run because their owner has said so. That is not a problem, and nothing waits for them.

use skep_docker::{Member, Service, SwarmSnapshot};
use skep_plan::cluster::ClusterView;
use skep_plan::cluster::placement::eligible;

use crate::compose::Note;
use crate::health::{Condition, ServiceHealth};
use crate::project::health::has_stopped_port;

/// The words for a service after `skep stack stop`.
pub const STOPPED: &str = "stopped until `skep stack start`";

/// The key of the change in a plan that stops or starts a service.
pub const STATE: &str = "state";

/// The words for a service that needs a node which is off on purpose.
pub fn waits_for(node: &str) -> String {
    format!("waits for {node}, which is away")
}

/// The health of a service that rests for this reason.
pub fn resting(health: &ServiceHealth, reason: &str) -> ServiceHealth {
    ServiceHealth {
        condition: Condition::Finished,
        running: 0,
        wanted: 0,
        reason: reason.to_owned(),
        ..health.clone()
    }
}

/// Why a service should have no task. None if it should run.
pub fn reason(service: &Service, swarm: &SwarmSnapshot) -> Option<String> {
    if service.spec().is_stopped() {
        return Some(STOPPED.to_owned());
    }
    awaited_node(service, swarm).map(|member| waits_for(member.name()))
}

/// The first node of a service, if all its nodes are away.
pub fn awaited_node<'s>(service: &Service, swarm: &'s SwarmSnapshot) -> Option<&'s Member> {
    swarm.members.iter().find(|member| member.is_away())?;
    let places = eligible(service.spec(), &swarm.members);
    places.first().copied().filter(|_| places.iter().all(|member| member.is_away()))
}

/// None if the service should run.
pub(crate) fn health(service: &Service, swarm: &SwarmSnapshot) -> Option<ServiceHealth> {
    let reason = reason(service, swarm)?;
    let stopping = ServiceHealth {
        service: service.name().to_owned(),
        stack: service.labels().stack().map(str::to_owned),
        condition: Condition::Starting,
        running: swarm.occupied_by(service).len(),
        wanted: 0,
        reason: "its tasks are stopping".to_owned(),
    };
    Some(if stopping.running > 0 { stopping } else { resting(&stopping, &reason) })
}

/// Whether a port belongs to a service that rests, so that its floating address needs no node.
pub fn has_port(view: &ClusterView<'_>, swarm: &SwarmSnapshot, port: u16) -> bool {
    let number = u64::from(port);
    let mut publishers =
        swarm.services.iter().filter(|service| service.spec().ports().any(|own| own.number == number));
    publishers.any(|service| reason(service, swarm).is_some())
        || view.hosts.values().flat_map(Note::on_host).any(|note| has_stopped_port(&note, number))
}
