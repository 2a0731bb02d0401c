//! What a commit wants of the hosts.

use std::collections::BTreeSet;

use skep_plan::plan::serve::{ONLY_BY_UP, host_sums};
use skep_stack::ledger::Ledger;

use super::Findings;
use super::read::CommitFiles;
use crate::run::driver::{self, Goal, Request};
use crate::run::failure::Failure;
use crate::run::inputs::choices;
use crate::run::{exit, stack};
use crate::serve::reconcile::Reconciler;

/// Changes the hosts if that is allowed. Returns the parts of the inventory that they still lack.
pub(super) async fn bring_up(
    reconciler: &Reconciler,
    files: &CommitFiles,
    ledger: &Ledger,
    findings: &mut Findings,
) -> BTreeSet<String> {
    let (settings, wanted) = (&reconciler.installation.settings, host_sums(&files.inventory));
    // If the settings have all sums, the hosts have only been changed by the user since.
    let is_by_up = |part: &String| ONLY_BY_UP.contains(&part.as_str());
    let mut given = if !settings.host_sums.keys().all(is_by_up) {
        settings.host_sums.clone()
    } else {
        ledger.host_sums.clone()
    };
    if settings.policy.changes_hosts(&files.inventory) {
        match change(reconciler, files).await {
            Ok(()) => given.clone_from(&wanted),
            // A node that is off lacks nothing of this commit.
            Err(failure)
                if failure.code == exit::UNREACHABLE
                    && wanted
                        .keys()
                        .chain(given.keys())
                        .all(|part| is_by_up(part) || given.get(part) == wanted.get(part)) => {}
            Err(failure) => findings.fail(reconciler, &failure),
        }
    } else if settings.policy.hosts {
        reconciler.say(
            "the hosts stay as they are, because the inventory has hooks and `serve.commands` is not set",
        );
    }
    given.retain(|part, _| !is_by_up(part));
    given.extend(settings.host_sums.clone().into_iter().filter(|(part, _)| is_by_up(part)));
    let parts = wanted.keys().chain(given.keys());
    let behind: BTreeSet<_> = parts.filter(|part| wanted.get(*part) != given.get(*part)).cloned().collect();
    findings.waiting.extend(behind.iter().cloned());
    behind
}

async fn change(
    reconciler: &Reconciler,
    CommitFiles { common, inventory, stacks, .. }: &CommitFiles,
) -> Result<(), Failure> {
    let mut choices = choices(common, &Default::default());
    choices.has_slow_writer = Some(stack::has_slow_writer(stacks));
    match driver::run(common, Request::of(&inventory.without_stacks(), choices), Goal::Apply).await? {
        exit::OK => {
            let mut sums = host_sums(inventory);
            sums.retain(|part, _| !ONLY_BY_UP.contains(&part.as_str()));
            reconciler.note(|ledger| ledger.host_sums.clone_from(&sums)).await
        }
        exit::UNREACHABLE => Err(Failure::new(
            exit::UNREACHABLE,
            "not all hosts are as the commit wants them, because some do not answer",
        )),
        _ => Err(Failure::failed("not all hosts are as the commit wants them")),
    }
}
