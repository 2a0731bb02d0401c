//! The problems of services with their data: they wait for a volume, have two copies of it, or have no backup.

use std::collections::{BTreeMap, BTreeSet};

use super::LookInput;
use crate::backup::folders::rule_for;
use crate::cluster::{Finding, View};
use crate::docker::Service;
use crate::inventory::model::NodeName;
use crate::stack::local_files::{data_of, local_volumes};
use crate::stack::pins;
use crate::stack::plan::Observed;
use crate::stack::tasks::{name, node_name};
use crate::volumes::{copies, folders, help_for_waiting, ties};
use crate::watch::{Problem, ProblemKind, Subject};
use crate::words::typed_word;

/// The volumes that should exist once and do not, each with the nodes that have it.
#[doc(hidden)]
pub fn doubled<'o>(view: &View<'_>, observed: &'o Observed) -> BTreeMap<&'o str, Vec<NodeName>> {
    let specs = || observed.services.iter().map(|service| Service(service).spec().0);
    let (caches, names) =
        (ties::caches(specs(), view.inventory), specs().flat_map(local_volumes).collect::<BTreeSet<_>>());
    let holders = |volume: &str| {
        let usage = view.hosts.iter().filter_map(|(node, host)| Some((node, host.facts.usage.as_ref()?)));
        Vec::from_iter(
            usage
                .filter(|(_, usage)| usage.volumes.iter().any(|own| own == volume))
                .map(|(node, _)| node.clone()),
        )
    };
    let all = names.into_iter().map(|volume| (volume, holders(volume))).filter(|(_, nodes)| nodes.len() > 1);
    all.filter(|(volume, _)| copies::is_unique(volume, specs()) && caches.iter().all(|cache| cache != volume))
        .collect()
}

/// Adds these problems, and gives those of waiting services their cause.
pub(super) fn add(problems: &mut Vec<Problem>, input: &LookInput<'_>, observed: &Observed) {
    let (view, now) = (input.view, input.at.as_second().unsigned_abs());
    for problem in problems.iter_mut().filter(|problem| problem.kind == ProblemKind::NoTask) {
        let Subject::Service(service) = &problem.subject else { continue };
        let waits = observed
            .service(service)
            .and_then(|own| help_for_waiting(own, observed, |node, volume| has_backup(view, node, volume)));
        if let Some((cause, help)) = waits {
            (problem.finding.message, problem.finding.remedy) = (format!("{service}: {cause}"), vec![help]);
        }
    }
    let specs = || observed.services.iter().map(|service| Service(service).spec().0);
    let doubled = doubled(view, observed).into_iter();
    let doubled = doubled
        .filter_map(|(volume, nodes)| copies::warning(volume, &nodes, observed, &input.meter.measures, now));
    let caches = ties::caches(specs(), view.inventory);
    let loose = observed
        .services
        .iter()
        .filter(|_| view.inventory.backup.is_some())
        .filter_map(|service| loose(service, observed, &caches));
    let all = doubled.chain(loose).chain(folders::warning(specs(), view.inventory));
    problems.extend(all.map(|finding| Problem::new(ProblemKind::Differs, Subject::Swarm, finding)));
}

/// Of a node that does not answer, only the inventory says whether it has a backup.
fn has_backup(view: &View<'_>, node: &str, volume: &str) -> bool {
    if let Some(has) = view.hosts.get(&node.into()).and_then(|host| host.facts.backup.as_ref()) {
        return has.state.volumes.get(volume).is_some_and(|entry| entry.backup.is_some());
    }
    let rule = view.inventory.backup.as_ref().and_then(|backup| rule_for(&backup.volumes, volume));
    view.hosts.values().any(|host| host.facts.backup.is_some()) && rule.is_none_or(|rule| rule.is_copied())
}

/// A rollback and `docker stack deploy` take the constraint from a service.
fn loose(service: &serde_json::Value, observed: &Observed, caches: &[String]) -> Option<Finding> {
    let spec =
        Some(Service(service).spec().0).filter(|spec| pins::is_single(spec) && !pins::runs_anywhere(spec))?;
    let mut free =
        data_of(spec).filter(|volume| !pins::of(spec).contains(volume) && !caches.contains(volume));
    let (node, volume) = free.find_map(|volume| {
        Some((observed.nodes.iter().find(|node| pins::place(node, &volume).is_some())?, volume))
    })?;
    let message = format!(
        "the service {} has lost its tie to the data in {volume}, and may start without them",
        name(service)
    );
    Some(Finding::warning(message).remedy(format!(
        "run `skep volume use {} {}`",
        typed_word(&volume),
        node_name(node)
    )))
}
