//! Safeguards of a project's folder: no change of the node is lost, and no service starts without its files.

use std::path::{Path, PathBuf};

use skep_agent::backup::folders::{is_folder, rule_for};
use skep_agent::project::compose_file::{ComposeFile, SET_ASIDE};
use skep_agent::sync::folder::FolderState;
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;
use skep_plan::checks::partly_shared::{PartlyShared, help_with_mount, mounted_elsewhere};
use skep_plan::cluster::{DataRisk, Finding};
use skep_stack::compose::{self, ProjectService, Storage};
use skep_stack::plan::advice;
use skep_stack::project::parts;
use skep_stack::project::share_volumes::mount_of;
use skep_stack::sync::findings::{Report, UP, some_of};
use skep_volumes::ADD_BACKUP;

use crate::Verdict;
use crate::project::{ProjectChange, ProjectInput};

pub(crate) const OF_FOLDERS: [fn(&ProjectChange, &ProjectInput<'_>, &mut Verdict); 7] = [
    suits_compose,
    overwrites_nothing,
    keeps_compose_files,
    names_lost_edits,
    names_unsent,
    has_bound_files,
    has_backups,
];

fn suits_compose(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    if let Some(objection) = &input.objection {
        let message =
            format!("Compose on {} refuses the files of {}: {objection}", change.node, change.shown.stack);
        verdict.refusals.push(advice(message, "correct them"));
    }
}

fn overwrites_nothing(change: &ProjectChange, _: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some((rollout, home)) = change.rollout().and_then(|it| Some((it, it.wanted.home()?))) else { return };
    let report = Report { to: &home.destination(), plans: vec![(&change.node, &rollout.files)], command: UP };
    verdict.refusals.extend(report.conflicts());
    verdict.warnings.extend(report.losses());
    verdict.warnings.extend(report.differences());
    verdict.warnings.extend(report.surprises(&rollout.local));
}

fn keeps_compose_files(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some((rollout, home)) = change.rollout().and_then(|it| Some((it, it.wanted.home()?))) else { return };
    let node = &change.node;
    match &input.on_node.compose_file {
        ComposeFile::Users(paths) if rollout.publishes => {
            let own = some_of(paths.iter().map(PathBuf::as_path));
            let message = format!(
                "on {node}, skep writes {}, and keeps {own} with the ending {SET_ASIDE}",
                home.compose_file.display()
            );
            verdict.warnings.push(advice(message, "if a script or a unit names an old file, change it"));
        }
        ComposeFile::Edited(path) if !rollout.publishes => {
            let help = format!(
                "copy what you need of it into your files; then run `skep up --overwrite {}`",
                typed_word(&path.to_string_lossy())
            );
            let finding = advice(
                format!("{} was edited on {node}, so what runs may differ from your files", path.display()),
                help,
            );
            let needs_it = !rollout.changed.is_empty() || !rollout.removed.is_empty();
            if needs_it { &mut verdict.refusals } else { &mut verdict.warnings }.push(finding);
        }
        _ => {}
    }
}

/// Only the data that a service writes keep it from starting after the loss of its node.
fn names_lost_edits(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some(rollout) = change.rollout().filter(|it| it.data.is_none() && input.on_node.is_new_home) else {
        return;
    };
    let Some(old) = compose::members(&change.shown.stack, input.swarm).pop() else { return };
    let read = Vec::from_iter(
        rollout
            .files
            .record
            .roots
            .iter()
            .map(PathBuf::as_path)
            .filter(|path| !is_written(change, &path.to_string_lossy())),
    );
    if !read.is_empty() {
        let message =
            format!("what was changed only on {} does not come along: {}", old.name(), some_of(read));
        let help = "if there is such a change, `skep volume ls` shows the backups, and `skep volume get` fetches a file to your computer";
        verdict.warnings.push(advice(message, help).risking(DataRisk::StayBehind));
    }
}

fn names_unsent(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some((rollout, home)) = change.rollout().and_then(|it| Some((it, it.wanted.home()?))) else { return };
    let used = Vec::from_iter(rollout.wanted.services().flat_map(parts::roots));
    let contexts = Vec::from_iter(rollout.wanted.services().flat_map(parts::contexts));
    let earlier = input.on_node.earlier().into_iter().flat_map(|last| last.services());
    let used_before = Vec::from_iter(earlier.flat_map(parts::contexts));
    for (path, why) in rollout.local.unsent.iter().filter(|(path, _)| used.contains(path)) {
        let message = format!("skep does not send your files for {}, because {why}", path.display());
        let FolderState { found, record, .. } = &input.on_node.folder;
        // skep makes the folders that lead to the project. That is enough for a bind, but a new build needs files.
        let is_new_context = contexts.contains(path) && !used_before.contains(path);
        let is_there = match home.folder().strip_prefix(path) {
            Ok(_) if !is_new_context => true,
            Ok(below) if below != Path::new("") => false,
            _ => found.contains_key(path),
        };
        // If skep has sent them before, the user relies on it to send each edit.
        let is_usable = is_there && !record.roots.contains(path);
        let help = format!("correct that; or copy them to {} yourself, and move yours away", change.node);
        if is_usable { &mut verdict.warnings } else { &mut verdict.refusals }.push(advice(message, help));
    }
}

/// An engine makes an empty folder in the place of a path that does not exist.
fn has_bound_files(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some(rollout) = change.rollout() else { return };
    let node = &change.node;
    for service in change.starting() {
        let absent = service
            .storage()
            .filter(|one| is_folder(&one.name) && !input.on_node.storage.contains(&one.name));
        for Storage { name, is_writable, .. } in absent {
            let is_explained = rollout.places(&name) || rollout.local.unsent.contains_key(Path::new(&name));
            let is_needed = !is_writable && !is_written(change, &name) && !is_explained;
            let help = if let Some((owner, disk)) = input.layout.missing_disk(&name, &node.0) {
                format!("it belongs on the disk {} of {owner}", disk.display())
            } else if let Some(help) = help_with_share(&name, node, input) {
                help
            } else if is_needed && rollout.files.record.roots.contains(Path::new(&name)) {
                "put it beside the compose file, or restore it from a backup".to_owned()
            } else if is_needed {
                format!("copy it to {node}, restore it from a backup, or place it with `files`")
            } else {
                continue;
            };
            let statement = format!("it binds {name}, which {node} lacks");
            verdict.refusals.push(Finding::of_service(&service.name(), statement, help));
        }
    }
}

/// Compose would make a local folder in the place of a share that other nodes have. Returns None otherwise.
fn help_with_share(folder: &str, node: &NodeName, input: &ProjectInput<'_>) -> Option<String> {
    if let Some(share) = mounted_elsewhere(folder.as_ref(), node, input.hardware.get(node)?, input.inventory)
    {
        return Some(help_with_mount(&node.0, &share.name));
    }
    // `skep up` mounts it before it deploys.
    if mount_of(folder.as_ref(), node, input.inventory).is_some() {
        return None;
    }
    let inventory = Some(input.inventory);
    let share = PartlyShared::find(folder.as_ref(), &input.hardware, inventory)?.lacked_by(node)?;
    Some(format!("{}: {}", share.statement(), share.help(inventory)))
}

fn is_written(change: &ProjectChange, folder: &str) -> bool {
    let mut all = change.starting().into_iter().flat_map(ProjectService::storage);
    all.any(|one| one.is_writable && Path::new(folder).starts_with(&one.name))
}

/// Without any `backup`, only the deployment that brings a folder says so.
fn has_backups(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some((rollout, home)) = change.rollout().and_then(|it| Some((it, it.wanted.home()?))) else { return };
    let lacks_one = |name: &String| match &input.layout.caches {
        Some(rules) => rule_for(rules, name).is_none(),
        None => input.on_node.note.as_ref().is_none_or(|note| !note.storage.contains(name)),
    };
    let written = rollout.wanted.services().flat_map(ProjectService::storage).filter(|one| one.is_writable);
    let mut folders =
        Vec::from_iter(written.map(|one| one.name).filter(|name| is_folder(name) && lacks_one(name)));
    // Shares have backups of their own.
    let is_exported =
        |name: &str| input.inventory.shares.iter().any(|share| Path::new(name).starts_with(&share.path));
    folders.retain(|name| input.layout.stays_behind(name) && !is_exported(name));
    folders.sort();
    folders.dedup();
    let Some(first) = folders.first().map(Path::new) else { return };
    let rule = if first.starts_with(home.folder()) { home.folder() } else { first }.display();
    let help = if input.layout.has_backups() {
        format!(
            "under `backup.volumes`, write `{rule}: freeze` to copy a folder, or `{rule}: skip`; then run `skep up`"
        )
    } else {
        ADD_BACKUP.to_owned()
    };
    let message =
        format!("services write to folders without a backup: {}", some_of(folders.iter().map(Path::new)));
    verdict.warnings.push(Finding::warning(message).remedy(help).risking(DataRisk::NoBackup));
}
