//! Safeguard: a stack or a project is refused for the [`Risk`]s of the services that it creates or changes.

use std::collections::BTreeSet;

use skep_docker::Network;
use skep_plan::cluster::local_files::uses;
use skep_plan::cluster::{Finding, Severity};
use skep_stack::plan::ServiceChange;
use skep_stack::reach;
use skep_stack::risks::Risk;

use crate::Verdict;
use crate::deployment::Draft;
use crate::project::{ProjectChange, ProjectInput};

/// Those that only the swarm or its nodes show.
const OF_DRAFT: [fn(&Draft<'_>) -> Vec<Risk>; 3] = [undecided_data, open_networks, unreachable_services];

pub(super) fn of_stack(draft: &Draft<'_>, verdict: &mut Verdict) {
    let planned = &draft.change.planned;
    let is_edited = |name: &str| planned.work.iter().any(|work| work.is_edited && work.name() == name);
    let found = Vec::from_iter(OF_DRAFT.iter().flat_map(|find| find(draft)));
    sort(planned.risks.iter().chain(&found), is_edited, verdict);
}

pub(crate) fn of_project(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some((rollout, risks)) = change.rollout().zip(input.risks) else { return };
    let is_made = |name: &str| rollout.made.iter().any(|key| name == format!("{}_{key}", change.shown.stack));
    sort(risks, is_made, verdict);
}

fn sort<'r>(
    risks: impl IntoIterator<Item = &'r Risk>,
    is_edited: impl Fn(&str) -> bool,
    verdict: &mut Verdict,
) {
    for risk in risks {
        if risk.is_refused(&is_edited) {
            verdict.refusals.push(risk.finding.clone().counted_as(Severity::Error));
        } else {
            verdict.warnings.push(risk.finding.clone().counted_as(Severity::Warning));
        }
    }
}

/// The volumes that get no pin, because skep cannot tell which copy is the real one.
fn undecided_data(Draft { deployment, .. }: &Draft<'_>) -> Vec<Risk> {
    let risk = |(volume, finding): &(String, Finding)| {
        let users = deployment.stack.services.iter().filter(|service| uses(service.spec(), volume));
        Risk { services: users.map(|service| service.name.clone()).collect(), finding: finding.clone() }
    };
    deployment.facts.pins.undecided.iter().map(risk).collect()
}

/// An engine cannot change a network, so an existing one may be more open than the files say.
fn open_networks(Draft { deployment, swarm, change }: &Draft<'_>) -> Vec<Risk> {
    let mut risks = Vec::new();
    for wanted in deployment.stack.networks.iter().filter_map(|network| network.wanted()) {
        let name = wanted.name();
        let Some(there) = swarm.networks.iter().find(|there| there.name() == name) else { continue };
        let Some(setting) = missing_protection(&wanted, there) else { continue };
        let joins = |work: &&ServiceChange| work.spec.template().networks().any(|own| own == name);
        let services =
            Vec::from_iter(change.planned.work.iter().filter(joins).map(|it| it.name().to_owned()));
        // Without such a service, the plan only warns that the options differ.
        if !services.is_empty() {
            let message = format!("the network `{name}` exists already, and is not {setting}");
            let finding =
                Finding::new(&[], message, "engines cannot change a network: give it another `name`");
            risks.push(Risk { services, finding });
        }
    }
    risks
}

fn missing_protection(wanted: &Network, there: &Network) -> Option<&'static str> {
    if wanted.is_internal() && !there.is_internal() {
        return Some("internal");
    }
    (wanted.is_encrypted() && !there.is_encrypted()).then_some("encrypted")
}

fn unreachable_services(Draft { deployment, swarm, .. }: &Draft<'_>) -> Vec<Risk> {
    let facts = &deployment.facts;
    let asked = facts.hosts.iter().filter(|(_, answer)| answer.lacks_ip_vs).map(|(node, _)| node);
    let without_ip_vs: BTreeSet<_> = asked.chain(&facts.without_ip_vs).cloned().collect();
    if without_ip_vs.is_empty() {
        return Vec::new();
    }
    reach::links(deployment.stack, &facts.settings)
        .iter()
        .filter_map(|link| link.risk(&swarm.members, &without_ip_vs))
        .collect()
}
