//! The problems of services with their data: they wait for a volume, have two copies or two writers of it, or have no backup.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use skep_base::words::typed_word;
use skep_docker::{Service, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::local_files::{data_of, is_on_server, moves_between, own_data};
use skep_plan::cluster::{Cause, ClusterView, Finding, failing};
use skep_plan::plan::layout::Layout;
use skep_stack::risks::anonymous;
use skep_stack::{pins, replaces, twins};
use skep_volumes::failing::way_out;
use skep_volumes::sources::Sources;
use skep_volumes::{Catalog, copies, folders, help_for_waiting, new_pins};

use super::LookInput;
use crate::{Problem, ProblemKind, Subject};

/// The volumes that should exist once and do not, each with the nodes that have it.
pub fn doubled(view: &ClusterView<'_>, observed: &SwarmSnapshot) -> BTreeMap<String, Vec<NodeName>> {
    let specs = || observed.specs();
    let names = specs().flat_map(own_data);
    let caches = new_pins::caches(specs(), view.inventory);
    let names = BTreeSet::from_iter(names);
    let nodes_with = |volume: &str| {
        // A disk that takes no files cannot set its copy aside.
        let sound = view.hosts.iter().filter(|(_, host)| !failing::stops_writes(host));
        let usage = sound.filter_map(|(node, host)| Some((node, host.facts.usage.as_ref()?)));
        Vec::from_iter(
            usage
                .filter(|(_, usage)| usage.volumes.iter().any(|own| own == volume))
                .map(|(node, _)| node.clone()),
        )
    };
    let all = names
        .into_iter()
        .map(|volume| (volume.clone(), nodes_with(&volume)))
        .filter(|(_, nodes)| nodes.len() > 1);
    all.filter(|(volume, _)| copies::is_unique(volume, specs()) && caches.iter().all(|cache| cache != volume))
        .collect()
}

/// Adds these problems, and gives those of waiting services their cause.
pub(super) fn add(problems: &mut Vec<Problem>, input: &LookInput<'_>, observed: &SwarmSnapshot) {
    let view = input.view;
    let now = input.at.as_second().unsigned_abs();
    let catalog = LazyCell::new(|| Catalog::new(&Sources::of_view(view, observed.clone(), now)));
    let boards = view.hosts.iter().filter(|(_, host)| failing::of(host).is_some());
    for exact in boards.filter_map(|(node, _)| way_out(&catalog, view, node)) {
        for problem in problems.iter_mut().filter(|it| it.finding.message == exact.message) {
            *problem = Problem::new(problem.kind, problem.subject.clone(), exact.clone());
        }
    }
    for problem in problems.iter_mut().filter(|it| {
        matches!(
            it.kind,
            ProblemKind::NoTask
                | ProblemKind::Crashes
                | ProblemKind::UpdateFailed
                | ProblemKind::DeployFailed
        )
    }) {
        let Subject::Service(service) = &problem.subject else { continue };
        let is_idle = |own: &&Service| !observed.tasks_of(own).any(|task| observed.runs(task));
        let waits = observed.service(service).filter(is_idle).and_then(|own| help_for_waiting(own, &catalog));
        if let Some((statement, help)) = waits {
            let Finding { nodes, severity, .. } = problem.finding.clone();
            let finding = Finding::of_service(service, statement, help).caused_by(Cause::WaitsForData);
            problem.finding = finding.about(nodes).counted_as(severity);
        }
    }
    let specs = || observed.specs();
    let doubled = doubled(view, observed).into_iter();
    let doubled = doubled
        .filter_map(|(volume, nodes)| copies::warning(&volume, &nodes, observed, &input.meter.measures, now));
    let layout = Layout::of(view.inventory);
    let loose = observed.services.iter().filter_map(|service| loose(service, observed, view, &layout));
    for (spec, nodes) in replaces::in_place(observed) {
        let read = nodes.iter().filter_map(|node| Some((node, view.hosts.get(node)?.facts.usage.as_ref()?)));
        let rivals = read.flat_map(|(node, usage)| {
            replaces::rivals(spec, node, usage.standalone.iter().map(String::as_str))
        });
        let subject = || Subject::Service(spec.name().to_owned());
        problems.extend(rivals.map(|finding| Problem::new(ProblemKind::TwoWriters, subject(), finding)));
    }
    for service in observed.services.iter() {
        let subject = Subject::Service(service.name().to_owned());
        problems.extend(
            twins::running(service, observed).map(|it| Problem::new(ProblemKind::TwoWriters, subject, it)),
        );
    }
    let usages = view.hosts.values().filter_map(|host| host.facts.usage.as_ref());
    let mut unnamed = Vec::from_iter(usages.flat_map(|usage| &usage.anonymous));
    unnamed.sort_by_key(|volume| (&volume.service, &volume.target));
    unnamed.dedup_by_key(|volume| (&volume.service, &volume.target));
    let unnamed = unnamed
        .into_iter()
        .filter_map(|volume| anonymous::warning(volume, observed.service(&volume.service)?.spec()));
    let all = doubled.chain(loose).chain(unnamed).chain(folders::warning(specs(), view.inventory));
    problems.extend(all.map(|finding| Problem::new(ProblemKind::Differs, Subject::Swarm, finding)));
}

/// Only a deployment pins a service. A rollback and `docker stack deploy` take the constraint from it.
fn loose(
    service: &Service,
    observed: &SwarmSnapshot,
    view: &ClusterView<'_>,
    layout: &Layout,
) -> Option<Finding> {
    let spec = service.spec();
    if !pins::needs_its_files(spec) || spec.runs_at_each_update() {
        return None;
    }
    let has_label = |volume: String| Some((pins::labelled(&observed.members, &volume).pop()?, volume));
    let mut free =
        data_of(spec).filter(|volume| !pins::of(spec).contains(volume) && layout.stays_behind(volume));
    let (node, volume) = free.find_map(has_label).or_else(|| {
        moves_between(spec, &observed.members).first()?;
        let volume = layout.local_data(spec).into_iter().find(|name| !is_on_server(name, view.hosts))?;
        Some((observed.runs_on(service).pop()?, volume))
    })?;
    let message = format!(
        "the service {} is not pinned to the data in {volume}, and may start without them",
        service.name()
    );
    Some(Finding::warning(message).remedy(format!(
        "run `skep volume use {} {}`",
        typed_word(&volume),
        node.name()
    )))
}
