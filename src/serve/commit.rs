//! Deploys the commit at the head of the branch.

mod hosts;
mod read;
mod stacks;

use std::fs;
use std::path::Path;

use ring::hmac::{HMAC_SHA256, Key};

use super::reconcile::Reconciler;
use super::sources::keyed_sum;
use super::{RUNTIME, git, installed, lease};
use crate::inventory::serve::GitRepository;
use crate::run::exit;
use crate::run::failure::Failure;
use crate::stack::ledger::{CommitRecord, Ledger};
use crate::words::shortened;

/// How often a commit is tried if the cause of its failure may pass.
const TRIES: u8 = 3;
/// The installed files on which the result of a commit depends.
const BASIS: [&str; 4] = ["settings.json", "age-key", "git-crypt-key", "config.json"];

/// What a commit has led to.
#[derive(Default)]
struct Findings {
    problems: Vec<String>,
    /// Whether another try may solve one of them.
    may_pass: bool,
    waiting: Vec<String>,
}

impl Findings {
    fn fail(&mut self, reconciler: &Reconciler, failure: &Failure) {
        failure.print(&reconciler.common.printer());
        self.problems.push(shortened(failure.text().trim(), 2000));
        self.may_pass |= failure.code != exit::USAGE;
    }
}

pub(super) async fn follow(reconciler: &Reconciler) -> Result<u8, Failure> {
    let Some(repository) = &reconciler.installation.settings.policy.repository else {
        // The ledger may still have a commit from an earlier repository.
        reconciler.note(|ledger| ledger.commit = None).await?;
        return Ok(exit::OK);
    };
    let (ledger, head) = (reconciler.ledger().await?, git::head(repository).await?);
    let key = fs::read(installed("key"))
        .map_err(|error| Failure::failed(format!("cannot read its key: {error}")))?;
    let key = Key::new(HMAC_SHA256, &key);
    if tries_left(reconciler, &ledger, &head, &basis(&key, &ledger)) == 0 {
        return Ok(exit::OK);
    }
    let tree = Path::new(RUNTIME).join("repository");
    let _ = fs::remove_dir_all(&tree);
    fs::create_dir(&tree)
        .map_err(|error| Failure::failed(format!("cannot make {}: {error}", tree.display())))?;
    let ended =
        lease::holding(&reconciler.installation.node, deploy(reconciler, repository, &key, &tree)).await;
    let _ = std::env::set_current_dir("/").and_then(|()| fs::remove_dir_all(&tree));
    ended
}

fn basis(key: &Key, ledger: &Ledger) -> String {
    let files = BASIS.map(|name| fs::read(installed(name)).unwrap_or_default());
    keyed_sum(key, files.into_iter().chain(ledger.paused.iter().map(|pattern| pattern.clone().into())))
}

fn tries_left(reconciler: &Reconciler, ledger: &Ledger, id: &str, basis: &str) -> u8 {
    match ledger.commit.as_ref().filter(|tried| tried.id == id && tried.basis == basis) {
        Some(tried) if !reconciler.scope.again || tried.problems.is_empty() => tried.tries_left,
        _ => TRIES,
    }
}

/// The branch is fetched with the lease, so an older commit never follows a newer one.
async fn deploy(
    reconciler: &Reconciler,
    repository: &GitRepository,
    key: &Key,
    tree: &Path,
) -> Result<u8, Failure> {
    let (id, subject) = git::check_out(repository, tree).await?;
    let ledger = reconciler.ledger().await?;
    let basis = basis(key, &ledger);
    let Some(tries_left) = tries_left(reconciler, &ledger, &id, &basis).checked_sub(1) else {
        return Ok(exit::OK);
    };
    reconciler.say(&format!("commit {id:.7}: {subject}"));
    let mut findings = Findings::default();
    match read::files(reconciler, repository, tree).await {
        Ok(files) => {
            let behind = hosts::bring_up(reconciler, &files, &ledger, &mut findings).await;
            stacks::Deployment {
                reconciler,
                files: &files,
                ledger: &ledger,
                key,
                commit: &id,
                behind: &behind,
            }
            .run(&mut findings)
            .await;
        }
        Err(failure) => findings.fail(reconciler, &failure),
    }
    let Findings { problems, may_pass, waiting } = findings;
    if !waiting.is_empty() {
        reconciler.say(&format!("waiting for `skep up`: {}", waiting.join(", ")));
    }
    let tries_left = if may_pass { tries_left } else { 0 };
    let code = if tries_left > 0 { exit::UNREACHABLE } else { exit::of(problems.is_empty()) };
    let record = CommitRecord { id, at: jiff::Timestamp::now(), basis, problems, tries_left, waiting };
    reconciler.note(|ledger| ledger.commit = Some(record.clone())).await?;
    Ok(code)
}
