//! Compares the user's checkout with the repository that `skep serve` follows.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use skep_base::words::{list, typed_word};
use skep_exec::apply::ledger;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::Inventory;
use skep_plan::cluster::{Cause, Finding, Severity};
use skep_plan::plan::serve;
use skep_stack::convert::{Content, Stack};
use skep_stack::load::Project;
use skep_stack::source::clean;
use skep_watch::next_step::{Checkout, NextStep};

use crate::run::Run;
use crate::run::checkout::{Tracked, folder, git, is_checkout};
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::options::Caller;
use crate::run::workflow::Workflow;

/// Whether the user runs skep on a stack that `skep serve` deploys.
pub(super) fn is_served(run: &Run<'_>, stack: &str) -> bool {
    run.common.caller == Caller::User
        && run.inventory.serve.as_ref().is_some_and(|serve| serve.policy.repository.is_some())
        && run.inventory.stacks.iter().any(|named| named.name == stack)
}

/// The refusal of a checkout that lacks the last commit of `skep serve`. It would take that commit back.
pub(super) async fn behind(run: &Run<'_>, manager: &Manager) -> Option<Finding> {
    if !is_checkout(run) {
        return None;
    }
    let id = match ledger::read(manager.api()).await {
        Ok(ledger) => ledger.commit?.id,
        Err(error) => {
            let message =
                format!("skep cannot check that your checkout has the last commit of `skep serve`: {error}");
            return Some(Finding::new(&[], message, "run `git pull`, and use `--trust-inventory`"));
        }
    };
    let message =
        format!("your checkout lacks the commit {id:.7}, which `skep serve` has taken from the repository");
    let help = "run `git pull`; to go on with your files, use `--trust-inventory`";
    (!has_had(run.inventory, &id)).then(|| Finding::new(&[], message, help))
}

/// How the checkout stands to the repository. `deployed` is the last commit of `skep serve`. Asks no git server.
pub(crate) fn checkout(run: &Run<'_>, deployed: Option<&str>) -> Checkout {
    let follows = run.inventory.serve.as_ref().is_some_and(|serve| serve.policy.repository.is_some());
    if !follows || !is_checkout(run) {
        return Checkout::None;
    }
    let prints = |arguments: &[&str]| git(run.inventory, arguments).is_some_and(|output| !output.is_empty());
    if prints(&["--no-optional-locks", "status", "--porcelain", "--untracked-files=no"]) {
        return Checkout::Uncommitted;
    }
    if deployed.is_some_and(|id| !has_had(run.inventory, id)) {
        return Checkout::Behind;
    }
    let mut unpushed = vec!["rev-list", "-1", "HEAD", "--not", "--remotes", "--end-of-options"];
    unpushed.extend(deployed);
    if prints(&unpushed) {
        return Checkout::Ahead;
    }
    let is_newer =
        deployed.is_some_and(|id| prints(&["rev-list", "-1", "HEAD", "--not", "--end-of-options", id]));
    if is_newer { Checkout::NotPolled } else { Checkout::Pushed }
}

/// The command that commits the user's changes. `git commit -a` alone leaves out a new compose file.
pub(crate) fn commit_command(run: &Run<'_>) -> String {
    let files = run.inventory.stacks.iter().flat_map(|stack| &stack.files);
    let is_new = |file: &&PathBuf| {
        let path = std::path::absolute(file).unwrap_or_default();
        git(run.inventory, &["ls-files", "--others", "--exclude-standard", "--", &path.to_string_lossy()])
            .is_some_and(|listed| !listed.is_empty())
    };
    let new = String::from_iter(files.filter(is_new).map(|file| typed_word(&file.to_string_lossy()) + " "));
    if new.is_empty() {
        NextStep::Commit.to_string()
    } else {
        format!("git add {new}&& {}", NextStep::Commit)
    }
}

/// Whether the checkout has a commit, or its branch has had it. `git pull` does not undo an amend or a rebase.
fn has_had(inventory: &Inventory, id: &str) -> bool {
    let text = |arguments: &[&str]| String::from_utf8(git(inventory, arguments)?).ok();
    let is_in = |tips: &str| {
        let tips = Vec::from_iter(tips.lines().map(|tip| format!("^{tip}")));
        let mut arguments = vec!["rev-list", "-1", "--end-of-options", id];
        arguments.extend(tips.iter().map(String::as_str));
        text(&arguments).is_some_and(|left| left.is_empty())
    };
    let earlier = || text(&["rev-list", "--walk-reflogs", "-200", text(&["symbolic-ref", "HEAD"])?.trim()]);
    is_in("HEAD") || earlier().is_some_and(|tips| is_in(&tips))
}

/// Shows that refusal in a run that has read its hosts.
pub(crate) async fn refuse_old_checkout(flow: &mut Workflow<'_>) {
    let is_served = flow.fleet.hosts.values().any(serve::is_on) && !flow.run.choices.trust_inventory;
    if !is_served {
        return;
    }
    let Some(manager) = flow.manager() else { return };
    if let Some(refusal) = behind(&flow.run, &manager).await {
        flow.refuse(refusal);
    }
}

/// Lets `skep serve` know that an undo has changed the hosts, or that a whole `skep up` has followed.
pub(crate) async fn note_hosts(connections: Connections<'_>) {
    let run = connections.run;
    if run.inventory.serve.is_none() {
        return;
    }
    let Some(manager) = connections.manager() else { return };
    let undone = run.policy.places_earlier_files;
    let _ = ledger::change(manager.api(), |ledger| ledger.undone = undone && ledger.commit.is_some()).await;
}

/// The files of the checkout that a stack reads and git does not track, by their paths from the inventory's folder.
/// None if `skep serve` does not deploy the stack from this checkout.
pub(super) fn untracked(run: &Run<'_>, (project, stack): &(Project, Stack)) -> Option<BTreeSet<PathBuf>> {
    let folder = folder(run.inventory)?;
    if !is_served(run, &stack.name) {
        return None;
    }
    let tracked = Tracked::of(run)?;
    let is_untracked = |path: &PathBuf| path.is_file() && tracked.lacks(path);
    let files = project.files(stack).filter_map(|path| Some(clean(&std::path::absolute(path).ok()?)));
    Some(files.filter(is_untracked).filter_map(|path| relative(&path, &folder)).collect())
}

pub(super) fn relative(path: &Path, folder: &Path) -> Option<PathBuf> {
    let mut above = folder.ancestors().enumerate();
    above
        .find_map(|(steps, above)| Some(Path::new(&"../".repeat(steps)).join(path.strip_prefix(above).ok()?)))
}

/// The warning about those of these files that the manager does not get.
pub(super) fn about_untracked(run: &Run<'_>, read: &(Project, Stack)) -> Option<Finding> {
    let given = &run.inventory.serve.as_ref()?.files;
    let files = untracked(run, read)?.into_iter().filter(|path| given.iter().all(|own| clean(own) != *path));
    let names: Vec<_> = files.map(|path| path.display().to_string()).collect();
    let message = format!("git does not track {}, so `skep serve` cannot deploy this stack", list(&names));
    let help =
        format!("commit what is not secret; write the rest under `serve`: `files: [{}]`", names.join(", "));
    (!names.is_empty()).then(|| Finding::warning(message).remedy(help))
}

/// Fails if a config or secret of a stack comes from a command.
pub(crate) fn refuse_commands(stack: &Stack) -> Result<(), Failure> {
    let mut objects = stack.configs.iter().chain(&stack.secrets);
    let Some(object) = objects.find(|object| matches!(object.content, Some(Content::Command(_)))) else {
        return Ok(());
    };
    Err(Failure::usage(format!(
        "`{}` comes from a command, and `skep serve` must not run commands of the repository",
        object.name
    ))
    .help("to allow that, set `serve.commands: true` and run `skep up`"))
}

/// The warning for a plan that changes a stack of `skep serve`. None if the repository has these files.
pub(super) fn about_change(connections: Connections<'_>, stack: &str) -> Option<Finding> {
    let run = connections.run;
    let is_pushed = || *connections.access.is_pushed.get_or_init(|| checkout(run, None) == Checkout::Pushed);
    if !is_served(run, stack) || is_pushed() {
        return None;
    }
    let statement = "`skep serve` reports a difference until it gets a commit with these files";
    let finding =
        Finding::of_subject(stack, statement, "commit and push your changes, unless you have done that");
    Some(finding.counted_as(Severity::Warning).caused_by(Cause::Reminder))
}
