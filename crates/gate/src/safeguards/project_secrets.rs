//! Safeguards that name the private files which the services or the builds of a project can read.

use std::collections::BTreeSet;
use std::path::PathBuf;

use skep_agent::backup::folders::is_folder;
use skep_agent::project::compose_file::ComposeFile;
use skep_base::words::list;
use skep_docker::Container;
use skep_inventory::model::Stack;
use skep_stack::plan::advice;
use skep_stack::project::parts;

use crate::Verdict;
use crate::project::{ProjectChange, ProjectInput};

pub(crate) const OF_SECRETS: [fn(&ProjectChange, &ProjectInput<'_>, &mut Verdict); 2] =
    [keeps_projects_apart, names_exposed_variables];

/// On the node, `..` of a project's folder is the folder of all projects. One that runs so already only gets a warning.
fn keeps_projects_apart(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let Some((rollout, home)) = change.rollout().and_then(|it| Some((it, it.wanted.home()?))) else { return };
    let used = BTreeSet::from_iter(change.starting().into_iter().flat_map(parts::roots));
    let is_relative = |path: &&PathBuf| {
        rollout.files.record.roots.contains(*path) || rollout.local.unsent.contains_key(*path)
    };
    let mut above = used
        .iter()
        .filter(is_relative)
        .filter(|path| home.folder().starts_with(path) && home.folder() != *path);
    let Some(top) = above.next() else { return };
    let is_inside = |other: &&Stack| {
        other.name != home.project
            && other.compose_on.as_ref() == Some(&change.node)
            && other.folder.as_ref().is_some_and(|folder| folder.starts_with(top))
    };
    let others = Vec::from_iter(input.inventory.stacks.iter().filter(is_inside).map(|other| &other.name));
    if others.is_empty() {
        return;
    }
    let message = format!(
        "on {}, a `..` in the files of {} is {}, which has the files of {}",
        change.node,
        home.project,
        top.display(),
        list(&others)
    );
    let help = "give this project a `folder` that is as many levels deeper; if it should have those files, write the absolute path";
    let has_run = input
        .on_node
        .earlier()
        .is_some_and(|last| last.services().flat_map(parts::roots).any(|path| path == *top));
    if has_run { &mut verdict.warnings } else { &mut verdict.refusals }.push(advice(message, help));
}

/// An earlier skep has written the compose file into the folder itself.
fn names_exposed_variables(change: &ProjectChange, input: &ProjectInput<'_>, verdict: &mut Verdict) {
    let ComposeFile::InFolder { is_in_git } = input.on_node.compose_file else { return };
    let Some((rollout, home)) = change.rollout().and_then(|it| Some((it, it.wanted.home()?))) else { return };
    let file = &home.compose_file;
    let binds_it = |container: &&Container| {
        container
            .mounts()
            .filter_map(|mount| mount.source())
            .any(|source| is_folder(source) && file.starts_with(source))
    };
    let containers = input.on_node.containers.iter().filter(binds_it);
    let mut readers = Vec::from_iter(containers.map(|container| container.name().to_owned()));
    let builds =
        rollout.wanted.services().filter(|service| parts::is_below(file, &parts::contexts(*service)));
    readers.extend(builds.map(|service| format!("the build of {}", service.name())));
    readers.extend(is_in_git.then(|| "git".to_owned()));
    if !readers.is_empty() {
        let message = format!(
            "{} on {} has had the values of all variables, where {} could read them; this plan takes them out of that folder",
            file.display(),
            change.node,
            list(&readers)
        );
        let help = "change the passwords of this project if they may have been served, built into an image or committed; an image has them until its next build";
        verdict.warnings.push(advice(message, help));
    }
}
