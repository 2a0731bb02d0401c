//! What the copies of volumes mean for problems: a node without a standby, and the ways back after a loss or an update.

use std::collections::BTreeMap;

use jiff::Timestamp;
use skep_docker::{MemberState, Service, SwarmSnapshot};
use skep_plan::cluster::ClusterView;
use skep_stack::compose::Note;
use skep_stack::ledger::{Ledger, Standing};
use skep_stack::project::health::key_of;
use skep_volumes::sources::Sources;
use skep_volumes::standby::Standby;
use skep_volumes::{Catalog, take_over};

use super::LookInput;
use crate::{Problem, ProblemKind, Subject};

/// None if no node has backups.
fn catalog(view: &ClusterView<'_>, swarm: &SwarmSnapshot, at: Timestamp) -> Option<Catalog> {
    let has_backups = view.hosts.values().any(|host| host.facts.backup.is_some());
    has_backups.then(|| Catalog::new(&Sources::of_view(view, swarm.clone(), at.as_second().unsigned_abs())))
}

/// Who can take each service over whose data have `every`, in words.
pub fn standbys(view: &ClusterView<'_>, swarm: &SwarmSnapshot, at: Timestamp) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for standby in catalog(view, swarm, at).iter().flat_map(Standby::all) {
        all.extend(
            standby
                .services
                .iter()
                .map(|service| (service.name().to_owned(), standby.prospect().to_string())),
        );
    }
    all
}

pub(super) fn add(problems: &mut Vec<Problem>, input: &LookInput<'_>, swarm: &SwarmSnapshot) {
    use ProblemKind::{Crashes, DeployFailed, NoTask, NodeDown, RolledBack, UpdateFailed};
    let Some(catalog) = &catalog(input.view, swarm, input.at) else { return };
    let way_back =
        |name: &str| way_before_update(catalog, input.ledger, &stack_of(name, input.view, swarm)?, name);
    for problem in problems.iter_mut().filter(|problem| !problem.waits_for_data()) {
        let way = match (problem.kind, &problem.subject) {
            (NodeDown, Subject::Node(node))
                if !input.view.hosts.contains_key(node)
                    && input.health.member(node).is_none_or(|it| it.state != MemberState::Ready) =>
            {
                take_over::advice(catalog, node).or_else(|| {
                    Some(format!("if it is lost, `skep node lost {node}` gives its work to the others"))
                })
            }
            (DeployFailed | UpdateFailed | RolledBack | Crashes, Subject::Service(name)) => way_back(name),
            // A container of a project that keeps crashing counts as one that does not run.
            (NoTask, Subject::Service(name))
                if swarm.service(name).is_none() && problem.finding.nodes.is_empty() =>
            {
                way_back(name)
            }
            (DeployFailed, Subject::Swarm) => way_after_commit(catalog, input.ledger),
            _ => None,
        };
        // A plain rollback leaves the data as the new image has made them, and may just have failed for that reason.
        if way.is_some() && problem.kind == UpdateFailed {
            problem.finding.remedy.clear();
        }
        problem.finding.remedy.extend(way);
    }
    // Otherwise, the advice would be to activate a node.
    if super::stopped::is_whole(input.view) {
        return;
    }
    let warnings = Standby::all(catalog).into_iter().filter_map(|standby| standby.warning());
    problems.extend(warnings.map(|finding| Problem::new(ProblemKind::Differs, Subject::Swarm, finding)));
}

/// None if the service has run well with its new image, and fails after a later change. It would lose data for nothing.
fn way_before_update(catalog: &Catalog, ledger: &Ledger, stack: &str, name: &str) -> Option<String> {
    let saved = catalog.saved_for(name).pop()?;
    let is_cause = |service: &Service| {
        let image = service.spec().image();
        let has_gone_back = image == saved.image;
        let was_last_change = service.previous().is_some_and(|previous| previous.image() != image);
        has_gone_back || was_last_change || ledger.failed_images.get(name).is_some_and(|bad| bad == image)
    };
    if catalog.swarm.service(name).is_none_or(is_cause) {
        catalog.way_before_update(stack, name)
    } else {
        None
    }
}

/// A commit that is still tried has changed no image yet.
fn way_after_commit(catalog: &Catalog, ledger: &Ledger) -> Option<String> {
    let commit =
        ledger.commit.as_ref().filter(|commit| commit.tries_left == 0 && ledger.failure.is_none())?;
    commit.compared.iter().flatten().find_map(|(stack, services)| {
        let mut failed = services.iter().filter(|(_, record)| record.standing == Standing::Failed);
        failed.find_map(|(service, _)| way_before_update(catalog, ledger, stack, service))
    })
}

/// The stack or project of a service.
fn stack_of(service: &str, view: &ClusterView<'_>, swarm: &SwarmSnapshot) -> Option<String> {
    let of_swarm = swarm.service(service).and_then(|own| own.labels().stack()).map(str::to_owned);
    let mut projects = view.hosts.values().flat_map(Note::on_host);
    of_swarm.or_else(|| Some(projects.find(|note| key_of(note, service).is_some())?.name))
}
