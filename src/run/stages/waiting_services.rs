//! The stage that names the services which cannot start. A new node may lack their data, and a lost one may have been their only place.

use skep_docker::{Service, SwarmSnapshot};
use skep_plan::cluster::Finding;
use skep_stack::health::Assessment;
use skep_stack::{pins, placement};
use skep_volumes::listing;

use super::{Agenda, Outcome};
use crate::run::volume::catalog::{self, History};
use crate::run::workflow::Workflow;

/// A rescue fails if a service of a lost node stays down or lacks its data. The loss still ends, because the same command would change nothing.
pub(super) async fn apply(flow: &mut Workflow<'_>, agenda: &Agenda) -> Outcome {
    let policy = &flow.run.policy;
    if !policy.gives_nodes_up() && flow.fleet.joined.is_empty() {
        return Outcome::Done;
    }
    let findings = [agenda.passed_over.clone(), read(flow).await].concat();
    for finding in findings {
        if policy.gives_nodes_up() && finding.nodes.iter().all(|node| policy.given_up.contains(node)) {
            flow.differences.push(finding.into());
        } else {
            flow.run.note(&format!("{}; {}", finding.message, finding.help()));
        }
    }
    Outcome::Done
}

async fn read(flow: &Workflow<'_>) -> Vec<Finding> {
    let Some(swarm) = flow.connections().tasks_to_check("whether services wait for data").await else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    if swarm.services.iter().any(is_pinned) {
        findings = listing::missed(&catalog::read(flow.connections(), History::OfNodesThatAnswer).await);
    }
    if flow.run.policy.gives_nodes_up() {
        findings.extend(without_node(&swarm));
    }
    findings
}

fn is_pinned(service: &Service) -> bool {
    !pins::of(service.spec()).is_empty()
}

/// The services that no member fits. The catalog explains those with pins.
fn without_node(swarm: &SwarmSnapshot) -> Vec<Finding> {
    let is_wanted = |service: &&Service| Assessment::of(service, swarm).health.wanted > 0;
    let finding = |service: &Service| {
        let (cause, _) = placement::why_none(service.spec(), &swarm.members)?;
        let help = "give a node that label or device, or change the constraints of the service";
        Some(Finding::of_service(service.name(), cause, help))
    };
    swarm
        .services
        .iter()
        .filter(|service| !is_pinned(service))
        .filter(is_wanted)
        .filter_map(finding)
        .collect()
}
