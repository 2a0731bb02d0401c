//! The problems of services, and of their deployment by `skep serve`.

use jiff::{SignedDuration, Timestamp};
use skep_docker::{Service, SwarmSnapshot};
use skep_inventory::model::NodeName;
use skep_plan::cluster::membership::NodeStanding;
use skep_plan::cluster::{Cause, ClusterView, DataRisk, Finding, NextCommand, Severity};
use skep_plan::plan::serve::UNIT;
use skep_stack::compose::ProjectHealth;
use skep_stack::health::{Condition, ServiceHealth};
use skep_stack::ledger::{ImageState, Ledger, Standing};
use skep_stack::risks::Risk;
use skep_stack::stopped_update;
use skep_stack::troubles::Troubles;
use skep_stack::writers::Writers;

use crate::{Problem, ProblemKind, Subject};

/// How long tasks may start before they are missed.
const START: SignedDuration = SignedDuration::from_mins(1);
/// How long a rollback is a problem. The swarm keeps that state until the next update.
const ROLLBACK: SignedDuration = SignedDuration::from_hours(1);
/// How long a registry may fail to name the newest image. Its rate limit passes by itself.
const UNCHECKED: SignedDuration = SignedDuration::from_hours(1);
/// How often a replica must fail in ten minutes to be a problem.
const FAILURES: usize = 3;

pub(super) fn problems(troubles: &Troubles, now: Timestamp) -> Vec<Problem> {
    let assessment = &troubles.assessment;
    let health = &assessment.health;
    let problem =
        |(kind, finding): (_, Finding)| Problem::new(kind, Subject::Service(health.service.clone()), finding);
    if assessment.is_scheduled() {
        return Vec::from_iter(
            assessment.finding().map(|finding| problem((ProblemKind::JobFailed, finding))),
        );
    }
    let warning = |statement: String| assessment.finding_with(statement).counted_as(Severity::Warning);
    let is_late = health.running < health.wanted && now.duration_since(troubles.changed) > START;
    let state = assessment.finding().or_else(|| is_late.then(|| warning(health.summary())));
    let rolled_back = troubles.rolled_back.as_ref().filter(|(at, _)| now.duration_since(*at) < ROLLBACK);
    let failures = troubles.failures.as_ref().filter(|(number, _)| *number >= FAILURES);
    let lost = troubles.lost_nodes.iter().map(|name| NodeName::from(name.as_str()));
    let found = [
        state.map(|finding| (kind(health), finding.about(lost))),
        rolled_back
            .map(|(_, why)| (ProblemKind::RolledBack, warning(format!("its update was rolled back: {why}")))),
        failures.map(|(number, why)| {
            (ProblemKind::Crashes, warning(format!("a task has failed {number} times in ten minutes: {why}")))
        }),
    ];
    found.into_iter().flatten().map(problem).collect()
}

pub(super) fn writers(service: &Service, view: &ClusterView<'_>) -> Option<Problem> {
    let finding = Writers::of(service.spec(), &view.inventory.shares)?.running();
    Some(Problem::new(ProblemKind::Differs, Subject::Service(service.name().to_owned()), finding))
}

/// The risks of the services that exist. The swarm itself shows two writers.
pub(super) fn risks(risks: &[Risk], swarm: &SwarmSnapshot, of_projects: &[ProjectHealth]) -> Vec<Problem> {
    let problem = |risk: &Risk| {
        let name = risk.services.first()?;
        let is_in_swarm =
            swarm.service(name).is_some() && risk.finding.cause != Cause::Data(DataRisk::TwoWriters);
        let is_in_project = of_projects.iter().any(|one| one.health.service == *name);
        let finding = risk.finding.clone().counted_as(Severity::Warning);
        (is_in_swarm || is_in_project)
            .then(|| Problem::new(ProblemKind::Differs, Subject::Service(name.clone()), finding))
    };
    risks.iter().filter_map(problem).collect()
}

fn kind(health: &ServiceHealth) -> ProblemKind {
    match health.running {
        _ if health.condition == Condition::Stopped => ProblemKind::UpdateFailed,
        0 => ProblemKind::NoTask,
        _ => ProblemKind::FewTasks,
    }
}

pub(super) fn of_serve(
    view: &ClusterView<'_>,
    swarm: &SwarmSnapshot,
    ledger: &Ledger,
    now: Timestamp,
) -> Vec<Problem> {
    const AGAIN: &str = "`skep serve log` shows more; `skep serve now` tries again";
    let first_line = |text: &str| text.lines().next().unwrap_or_default().to_owned();
    let on = view.inventory.serve.iter().flat_map(|serve| &serve.policy.on);
    let is_stopped = |node: &&NodeName| {
        view.hosts.get(*node).and_then(|host| host.unit(UNIT)).is_some_and(|unit| unit.active != "active")
    };
    // A host that is in no swarm has an error of its own, whose help comes first.
    let has_joined = |node: &&NodeName| *view.membership().standing(node) != NodeStanding::Outside;
    let stopped = on.filter(has_joined).filter(is_stopped).map(|node| {
        let finding =
            Finding::of(node, format!("`skep serve` does not run on {node}"), "`skep up` starts it")
                .cured_by(NextCommand::up("starts it"));
        (Subject::Node(node.clone()), finding)
    });
    let commit = ledger.commit.as_ref().filter(|commit| commit.tries_left == 0).and_then(|commit| {
        Some(format!("commit {:.7} has failed: {}", commit.id, first_line(commit.problems.first()?)))
    });
    let look = ledger.failure.as_ref().map(|why| {
        let help = why.split_once("\n  help: ").map(|(_, help)| format!("{help}; then `skep serve now`"));
        let message = format!("`skep serve` cannot look for updates: {}", first_line(why));
        Finding::new(&[], message, help.unwrap_or(AGAIN.to_owned()))
    });
    let unchecked = ledger.unchecked.as_ref().filter(|(since, _)| now.duration_since(*since) > UNCHECKED);
    let unchecked = unchecked.map(|(_, why)| format!("`skep serve` {}", first_line(why)));
    let help = if commit.is_some() && !ledger.rejected.is_empty() { Ledger::AFTER_ROLLBACK } else { AGAIN };
    let whole = look
        .or(commit.or(unchecked).map(|message| Finding::new(&[], message, help)))
        .map(|it| (Subject::Swarm, it));
    let images = ledger.images.iter().filter_map(|(service, record)| {
        let ImageState::Failed(why) = &record.state else { return None };
        let message = format!("{service}: {} has a newer image, but {}", record.image, first_line(why));
        let help = swarm.service(service).and_then(|own| stopped_update::help(own, record));
        Some((
            Subject::Service(service.clone()),
            Finding::new(&[], message, help.as_deref().unwrap_or(AGAIN)),
        ))
    });
    let all = stopped.chain(whole).chain(images);
    all.map(|(subject, finding)| Problem::new(ProblemKind::DeployFailed, subject, finding)).collect()
}

/// Adds what differs from the last commit. Takes out the rollbacks that a later commit has accepted.
pub(super) fn compare_with_commit(problems: &mut Vec<Problem>, ledger: &Ledger, swarm: &SwarmSnapshot) {
    let Some(commit) = &ledger.commit else { return };
    let differences = ledger.differences(swarm);
    let is_accepted = |service: &str| {
        ledger.record(service).is_some_and(|record| record.standing == Standing::AsCommitted)
            && !differences.contains_key(service)
            && swarm.service(service).is_some_and(|own| own.updated() < commit.at)
    };
    problems.retain(|problem| {
        !matches!(&problem.subject, Subject::Service(own) if problem.kind == ProblemKind::RolledBack && is_accepted(own))
    });
    let waiting = commit.waiting_parts().filter(|(part, _)| !differences.contains_key(part));
    let all: Vec<_> = waiting.chain(differences.clone()).collect();
    let by_hand = if ledger.rejected.is_empty() { Standing::APPLY_AGAIN } else { Ledger::AFTER_ROLLBACK };
    let kinds = [
        (
            Standing::Waiting,
            ProblemKind::NotAsCommitted,
            "run `git pull` and `skep up`; if you have changed the inventory since that commit, push it",
        ),
        (Standing::Ahead, ProblemKind::NotAsCommitted, "commit the inventory, and push it"),
        (Standing::ChangedByHand, ProblemKind::NotAsCommitted, by_hand),
        (Standing::ChangedBySkep, ProblemKind::NotAsCommitted, Standing::PUSH),
        (Standing::NotCompared, ProblemKind::Differs, Standing::COMPARE),
        (Standing::Paused, ProblemKind::Differs, "`skep serve resume` deploys it"),
        (
            Standing::Left,
            ProblemKind::Differs,
            "`skep stack rm STACK` removes it; if it has replaced containers, `skep stack switch-back STACK` goes back to them",
        ),
    ];
    for kind in [ProblemKind::NotAsCommitted, ProblemKind::Differs] {
        let has = |standing: Standing| all.iter().filter(move |(_, own)| *own == standing);
        let kinds = kinds.iter().filter(|(standing, own, _)| *own == kind && has(*standing).next().is_some());
        let parts = kinds.clone().flat_map(|(standing, ..)| has(*standing));
        let parts: Vec<_> = parts.map(|(part, standing)| format!("{part} {standing}")).collect();
        let finding = Finding::warning(format!("commit {:.7}: {}", commit.id, parts.join("; ")));
        let finding = kinds.fold(finding, |finding, (.., help)| finding.remedy(*help));
        problems.extend((!parts.is_empty()).then(|| Problem::new(kind, Subject::Swarm, finding)));
    }
}
