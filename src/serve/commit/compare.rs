//! Compares the stacks of a commit with the swarm, as `skep stack diff` does.

use std::collections::BTreeMap;

use ring::hmac::Key;
use skep_docker::{SwarmSnapshot, of_stack};
use skep_event::Command;
use skep_exec::apply::stack::Resolve;
use skep_plan::cluster::Cause;
use skep_plan::plan::serve::{host_sums, project_key};
use skep_stack::convert::Stack;
use skep_stack::health::Condition;
use skep_stack::ledger::{Ledger, ServiceRecord, Standing, fingerprint};
use skep_stack::load::Project;
use skep_stack::plan::{Options, ServiceAction, ServicePlan, StackPlan};

use super::read::CommitFiles;

use crate::run::failure::Failure;
use crate::run::inputs::choices;
use crate::run::stack::deploy::Prepared;
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};
use crate::serve::reconcile::Reconciler;
use crate::serve::sources;

/// Begins a run about the stacks. The facts of the nodes say which of them has which volume.
pub(super) async fn workflow<'r>(reconciler: &Reconciler, run: Run<'r>, stack: &str) -> Workflow<'r> {
    let mut flow = Workflow::without_hosts(run);
    flow.fleet.hosts = reconciler.nodes.look().await;
    if !reconciler.installation.settings.policy.hosts {
        flow.access.limited = Some(reconciler.nodes.clone());
        let given = reconciler.installation.settings.host_sums.get(&project_key(stack));
        if given == host_sums(flow.run.inventory).get(&project_key(stack)) {
            flow.access.unlimited.extend(flow.run.inventory.compose_on(stack).cloned());
        }
    }
    flow
}

/// What would make a stack as the commit says. Only `serve.images` decides when a tag gets another image.
pub(super) async fn plan(
    reconciler: &Reconciler,
    CommitFiles { common, inventory, .. }: &CommitFiles,
    read: &(Project, Stack),
    observed: &SwarmSnapshot,
) -> Result<StackPlan, Failure> {
    let run = Run::quietly(common, inventory, choices(common, &Default::default()), Command::StackDiff)?;
    let flow = workflow(reconciler, run, &read.1.name).await;
    let options = Options { prune: true, ..Options::default() };
    let prepared = Prepared::make(
        flow.connections(),
        &reconciler.manager,
        observed,
        read,
        Resolve::Changed,
        &options,
        None,
    )
    .await;
    Ok(prepared?.shown)
}

/// Compares all stacks. A service that is as the commit says counts as deployed from then on, whoever has made it so.
pub(super) async fn records(
    reconciler: &Reconciler,
    files: &CommitFiles,
    key: &Key,
    commit: &str,
    waiting: &[String],
) -> Result<BTreeMap<String, BTreeMap<String, ServiceRecord>>, Failure> {
    let ledger = reconciler.ledger().await?;
    let observed = reconciler.manager.snapshot().await?;
    let mut all = BTreeMap::new();
    let mut sums = BTreeMap::new();
    let mut failed_images = BTreeMap::new();
    for read in &files.stacks {
        let stack = &read.1.name;
        let plan = match plan(reconciler, files, read, &observed).await {
            // Its node is off, or waits for `skep up`. That must not fail a commit which changes only other stacks.
            Err(failure)
                if failure.code == exit::UNREACHABLE && files.inventory.compose_on(stack).is_some() =>
            {
                StackPlan::of(stack)
            }
            plan => plan?,
        };
        let mut deployed = ledger.sources.get(stack).cloned().unwrap_or_default();
        let wanted = sources::of(key, read, &files.inventory);
        deployed.retain(|own, _| {
            let name = format!("{stack}_{own}");
            wanted.contains_key(own)
                || observed.service(&name).is_some()
                || plan.services.iter().any(|one| one.name == name)
        });
        let mut records = BTreeMap::new();
        for service in &plan.services {
            let Some(own) = service.name.strip_prefix(&format!("{stack}_")) else { continue };
            let is_due = deployed.get(own) != wanted.get(own);
            let standing = match () {
                () if keeps_image(service, &plan) => Standing::ChangedByHand,
                () if is_as_committed(service, &plan, deployed.get(own).is_some_and(String::is_empty)) => {
                    Standing::AsCommitted
                }
                () if ledger.is_paused(stack, own) => Standing::Paused,
                () if waiting.contains(&service.name) => Standing::Waiting,
                () if is_due => Standing::Failed,
                () => Standing::ChangedByHand,
            };
            if standing == Standing::AsCommitted {
                deployed.extend(wanted.get(own).map(|sum| (own.to_owned(), sum.clone())));
            }
            let spec = observed.service(&service.name).map(fingerprint);
            let earlier = ledger.record(&service.name).filter(|earlier| earlier.spec == spec);
            let failed_in = (standing == Standing::Failed).then(|| commit.to_owned());
            let failed_in = failed_in.or_else(|| earlier?.failed_in.clone());
            records.insert(service.name.clone(), ServiceRecord { standing, spec, failed_in });
        }
        failed_images.extend(missed_images(&read.1, &plan, &records));
        all.insert(stack.clone(), records);
        sums.insert(stack.clone(), deployed);
    }
    let note = |ledger: &mut Ledger| {
        ledger.stacks.extend(std::mem::take(&mut ledger.sources).into_keys().chain(all.keys().cloned()));
        ledger.stacks.retain(|stack| of_stack(&observed.services, stack).next().is_some());
        // A stack that comes back is new.
        ledger.sources.clone_from(&sums);
        ledger.failed_images.clone_from(&failed_images);
    };
    reconciler.note(note).await.map(|()| all)
}

/// The failed services that run another image than their files name, each with the latter.
fn missed_images(
    stack: &Stack,
    plan: &StackPlan,
    records: &BTreeMap<String, ServiceRecord>,
) -> Vec<(String, String)> {
    let is_missed = |name: &String| {
        let mut changes = plan.services.iter().filter(|one| one.name == *name).flat_map(|one| &one.changes);
        records.get(name).is_some_and(|record| record.standing == Standing::Failed)
            && changes.any(|change| change.key == "image")
    };
    stack
        .services
        .iter()
        .filter(|one| is_missed(&one.name))
        .map(|one| (one.name.clone(), one.spec().image().to_owned()))
        .collect()
}

/// A service whose deployment `has_begun` must run too. Otherwise its health is not a matter of the commit.
fn is_as_committed(service: &ServicePlan, plan: &StackPlan, has_begun: bool) -> bool {
    let mut unwell = plan.unsettled.iter().filter(|health| health.service == service.name);
    service.fate == ServiceAction::Unchanged
        && !unwell
            .any(|health| has_begun || (health.condition == Condition::Stopped && plan.project.is_none()))
}

/// Whether a service does not get the image of the commit, because a rollback has taken that back.
fn keeps_image(service: &ServicePlan, plan: &StackPlan) -> bool {
    let mut warnings = plan.warnings.iter().filter(|warning| warning.cause == Cause::TakenBack);
    warnings.any(|warning| warning.service.as_ref().is_some_and(|about| about.name == service.name))
}
