//! Deploys the commit at the head of the branch.

mod compare;
mod held_events;
mod hosts;
mod read;
mod stacks;

use std::collections::BTreeSet;
use std::fs;

use ring::hmac::{HMAC_SHA256, Key};
use skep_base::words::shortened;
use skep_docker::{Member, SwarmSnapshot};
use skep_event::Command;
use skep_inventory::serve::GitRepository;
use skep_plan::plan::serve::GIVEN_FILES;
use skep_stack::ledger::{CommitRecord, Ledger, Standing};

pub(super) use self::read::use_own_logins;
pub(super) use self::stacks::note_failures;
use super::checkout::Checkout;
use super::reconcile::Reconciler;
use super::sources::keyed_sum;
use super::{git, installed, lease};
use crate::run::failure::Failure;
use crate::run::volume::before_update;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};

/// How often a commit is tried if the cause of its failure may pass.
const TRIES: u8 = 3;
/// The installed files on which the result of a commit depends.
const BASIS: [&str; 5] = [GIVEN_FILES, "settings.json", "age-key", "git-crypt-key", "config.json"];

/// What a commit has led to.
#[derive(Default)]
struct Findings {
    problems: Vec<String>,
    /// Whether another try may solve one of them.
    may_pass: bool,
    /// How many of them are updates that wait for a backup.
    awaits_backup: usize,
    waiting: Vec<String>,
    /// The changed projects whose node is down, and the stacks that need them.
    await_nodes: Vec<String>,
}

impl Findings {
    fn fail(&mut self, reconciler: &Reconciler, failure: &Failure) {
        failure.print(&reconciler.common.printer());
        self.problems.push(shortened(failure.text().trim(), 2000));
        self.may_pass |= failure.code != exit::USAGE;
        self.awaits_backup += usize::from(failure.code == before_update::WAITS);
    }
}

pub(super) async fn follow(reconciler: &Reconciler) -> Result<u8, Failure> {
    let Some(repository) = &reconciler.installation.settings.policy.repository else {
        // The ledger may still have a commit from an earlier repository.
        reconciler.note(|ledger| ledger.commit = None).await?;
        return Ok(exit::OK);
    };
    let ledger = reconciler.ledger().await?;
    let head = git::head(repository).await?;
    let key = key()?;
    let swarm = reconciler.manager.task_snapshot().await?;
    if tries_left(reconciler, &ledger, &swarm, &head, &basis(&key, &ledger)) == 0
        && !ledger.may_be_outdated(&swarm)
    {
        return say_differences(reconciler).await.map(|()| exit::OK);
    }
    let code = lease::holding(&reconciler.installation.node, deploy(reconciler, repository, &key)).await?;
    say_differences(reconciler).await.map(|()| code)
}

/// `skep serve diff`, on the manager.
pub(super) async fn show_diff(reconciler: &Reconciler) -> Result<u8, Failure> {
    let repository = reconciler.repository()?;
    let mut checkout = Checkout::open(repository, &format!("diff-{}", std::process::id())).await?;
    reconciler.common.printer().note(&format!("commit {:.7}: {}", checkout.id, checkout.subject));
    let files = read::files(reconciler, repository, &mut checkout, &reconciler.ledger().await?).await?;
    let mut code = exit::OK;
    let run = Run::about_services(&files.common, &files.inventory, Command::StackDiff, false)?;
    let flow = Workflow::without_hosts(run);
    for read in &files.stacks {
        let plan = compare::plan(reconciler, &files, read, &reconciler.manager.snapshot().await?).await?;
        code = code.max(if plan.is_empty() { exit::OK } else { exit::PENDING });
        flow.run.show_stack(&plan);
    }
    flow.end_on_swarm(exit::OK, None);
    Ok(code)
}

/// For `skep serve now`, prints what differs from the commit, also if an earlier poll has deployed it.
async fn say_differences(reconciler: &Reconciler) -> Result<(), Failure> {
    if reconciler.scope.again {
        let ledger = reconciler.ledger().await?;
        let swarm = reconciler.manager.task_snapshot().await?;
        ledger.commit.iter().for_each(|commit| say_waiting(reconciler, commit));
        let differences = ledger.differences(&swarm);
        differences.iter().for_each(|(service, standing)| reconciler.say(&format!("{service} {standing}")));
        let helps: BTreeSet<_> = differences.into_values().filter_map(Standing::help).collect();
        helps.into_iter().for_each(|help| reconciler.say(help));
    }
    Ok(())
}

fn say_waiting(reconciler: &Reconciler, CommitRecord { waiting, ahead, .. }: &CommitRecord) {
    if !ahead.is_empty() {
        reconciler.say(&format!("waiting for a push of the inventory: {}", ahead.join(", ")));
    } else if !waiting.is_empty() {
        reconciler.say(&format!("waiting for `skep up`: {}", waiting.join(", ")));
    }
}

fn key() -> Result<Key, Failure> {
    let key = fs::read(installed("key"))
        .map_err(|error| Failure::failed(format!("cannot read its key: {error}")))?;
    Ok(Key::new(HMAC_SHA256, &key))
}

fn basis(key: &Key, ledger: &Ledger) -> String {
    let files = BASIS.map(|name| fs::read(installed(name)).unwrap_or_default());
    keyed_sum(
        key,
        files.into_iter().chain([serde_json::json!([ledger.paused, ledger.untracked]).to_string().into()]),
    )
}

/// What stands among the waiting parts of a commit while a stack needs a node that is down or away.
fn return_of(member: &Member) -> String {
    format!("{} (when it is back)", member.name())
}

fn tries_left(reconciler: &Reconciler, ledger: &Ledger, swarm: &SwarmSnapshot, id: &str, basis: &str) -> u8 {
    let mut back =
        swarm.members.iter().filter(|member| !member.is_down() && !member.is_away()).map(return_of);
    match ledger.commit.as_ref().filter(|tried| tried.id == id && tried.basis == basis) {
        Some(tried) if back.any(|part| tried.waiting.contains(&part)) => TRIES,
        Some(tried) if !reconciler.scope.again || tried.problems.is_empty() => tried.tries_left,
        _ => TRIES,
    }
}

/// Deploys the commit unless that was tried, and compares it with the swarm. The branch is fetched with the lease, so an
/// older commit never follows a newer one.
async fn deploy(reconciler: &Reconciler, repository: &GitRepository, key: &Key) -> Result<u8, Failure> {
    let mut checkout = Checkout::open(repository, "repository").await?;
    let mut ledger = reconciler.ledger().await?;
    let id = checkout.id.clone();
    let basis = basis(key, &ledger);
    let tries = tries_left(reconciler, &ledger, &reconciler.manager.task_snapshot().await?, &id, &basis);
    if tries == 0 {
        let files = &read::files(reconciler, repository, &mut checkout, &ledger).await?;
        let waiting = ledger.commit.as_ref().map_or(&[][..], |commit| &commit.waiting);
        let compared = Some(compare::records(reconciler, files, key, &id, waiting).await?);
        let note = |ledger: &mut Ledger| {
            ledger.commit.iter_mut().for_each(|it| it.compared.clone_from(&compared));
            ledger.forget_compared();
        };
        reconciler.note(note).await?;
        let was_open = std::mem::replace(&mut ledger, reconciler.ledger().await?).has_open_services();
        // If the last of them runs now, one more try deploys nothing, and replaces the old result.
        if !was_open || ledger.has_open_services() {
            return Ok(exit::OK);
        }
    }
    reconciler.say(&format!("commit {id:.7}: {}", checkout.subject));
    let mut findings = Findings::default();
    let mut compared = None;
    match &read::files(reconciler, repository, &mut checkout, &ledger).await {
        Ok(files) => {
            let behind = &hosts::bring_up(reconciler, files, &ledger, &mut findings).await;
            stacks::Deployment { reconciler, files, ledger: &ledger, key, commit: &id, behind }
                .run(&mut findings)
                .await;
            match compare::records(reconciler, files, key, &id, &findings.waiting).await {
                Ok(records) => compared = Some(records),
                Err(failure) if findings.problems.is_empty() => findings.fail(reconciler, &failure),
                Err(_) => {}
            }
        }
        Err(failure) => findings.fail(reconciler, failure),
    }
    let Findings { problems, may_pass, awaits_backup, waiting, await_nodes } = findings;
    // With `hosts`, the parts that wait after a failure are those that this try could not bring.
    let has_failed_on_hosts = reconciler.installation.settings.policy.hosts && !problems.is_empty();
    let is_ahead = |part: &&String| {
        !has_failed_on_hosts
            && await_nodes.is_empty()
            && ledger.commit.as_ref().is_some_and(|last| {
                last.ahead.contains(part)
                    || (last.id == id && last.compared.is_some() && !last.waiting.contains(part))
            })
    };
    let ahead =
        Vec::from_iter(waiting.iter().filter(is_ahead).filter(|part| ledger.record(part).is_none()).cloned());
    // A stack that has failed in another way must not be deployed again and again.
    let only_waits = awaits_backup == problems.len();
    let tries_left = if may_pass { tries.saturating_sub(u8::from(!only_waits)) } else { 0 };
    let code = if tries_left > 0 { exit::UNREACHABLE } else { exit::of(problems.is_empty()) };
    let record = CommitRecord {
        id,
        at: jiff::Timestamp::now(),
        basis,
        problems,
        tries_left,
        waiting,
        ahead,
        compared,
    };
    if !reconciler.scope.again {
        say_waiting(reconciler, &record);
    }
    let note = |ledger: &mut Ledger| {
        ledger.commit = Some(record.clone());
        ledger.forget_compared();
    };
    reconciler.note(note).await?;
    Ok(code)
}
