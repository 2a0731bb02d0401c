//! The problems of services with their data: they wait for a volume, have two copies of it, or have no backup.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::LookInput;
use crate::cluster::{Finding, View};
use crate::docker::Service;
use crate::inventory::model::NodeName;
use crate::stack::local_files::{data_of, local_volumes, written_folders};
use crate::stack::pins;
use crate::stack::plan::Observed;
use crate::stack::tasks::{name, node_name};
use crate::volumes::{Catalog, copies, folders, help_for_waiting, ties};
use crate::watch::{Problem, ProblemKind, Subject};
use crate::words::typed_word;

/// The volumes that should exist once and do not, each with the nodes that have it.
#[doc(hidden)]
pub fn doubled(view: &View<'_>, observed: &Observed) -> BTreeMap<String, Vec<NodeName>> {
    let specs = || observed.services.iter().map(|service| Service(service).spec().0);
    let names = specs().flat_map(|spec| local_volumes(spec).map(str::to_owned).chain(written_folders(spec)));
    let (caches, names) = (ties::caches(specs(), view.inventory), BTreeSet::from_iter(names));
    let holders = |volume: &str| {
        let usage = view.hosts.iter().filter_map(|(node, host)| Some((node, host.facts.usage.as_ref()?)));
        Vec::from_iter(
            usage
                .filter(|(_, usage)| usage.volumes.iter().any(|own| own == volume))
                .map(|(node, _)| node.clone()),
        )
    };
    let all = names
        .into_iter()
        .map(|volume| (volume.clone(), holders(&volume)))
        .filter(|(_, nodes)| nodes.len() > 1);
    all.filter(|(volume, _)| copies::is_unique(volume, specs()) && caches.iter().all(|cache| cache != volume))
        .collect()
}

/// Adds these problems, and gives those of waiting services their cause.
pub(super) fn add(problems: &mut Vec<Problem>, input: &LookInput<'_>, observed: &Observed) {
    let (view, now) = (input.view, input.at.as_second().unsigned_abs());
    let catalog = LazyCell::new(|| Catalog { swarm: observed.clone(), ..Catalog::of_view(view, 0, now) });
    for problem in
        problems.iter_mut().filter(|it| matches!(it.kind, ProblemKind::NoTask | ProblemKind::Crashes))
    {
        let Subject::Service(service) = &problem.subject else { continue };
        let is_idle = |own: &&Value| !observed.tasks_of(own).any(|task| observed.runs(task));
        let waits = observed.service(service).filter(is_idle).and_then(|own| help_for_waiting(own, &catalog));
        if let Some((cause, help)) = waits {
            (problem.finding.message, problem.finding.remedy) = (format!("{service}: {cause}"), vec![help]);
        }
    }
    let specs = || observed.services.iter().map(|service| Service(service).spec().0);
    let doubled = doubled(view, observed).into_iter();
    let doubled = doubled
        .filter_map(|(volume, nodes)| copies::warning(&volume, &nodes, observed, &input.meter.measures, now));
    let caches = ties::caches(specs(), view.inventory);
    let loose = observed
        .services
        .iter()
        .filter(|_| view.inventory.backup.is_some())
        .filter_map(|service| loose(service, observed, &caches));
    let all = doubled.chain(loose).chain(folders::warning(specs(), view.inventory));
    problems.extend(all.map(|finding| Problem::new(ProblemKind::Differs, Subject::Swarm, finding)));
}

/// A rollback and `docker stack deploy` take the constraint from a service.
fn loose(service: &Value, observed: &Observed, caches: &[String]) -> Option<Finding> {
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
