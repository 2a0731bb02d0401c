//! Binds of files that the inventory places on the nodes.

use std::collections::BTreeSet;
use std::path::Path;

use skep_agent::resource::tree;
use skep_docker::{Spec, SwarmSnapshot, Task};
use skep_inventory::model::{NodeName, Placed};
use skep_plan::cluster::local_files::uses;
use skep_plan::plan::placed::on_nodes;

use super::convert::Stack;
use super::sync::{Bind, is_below};

/// The label of a container whose value changes with the files that it binds.
pub(crate) const LABEL: &str = "skep.files";

/// Replaces paths on this computer by the paths that these files have on the nodes.
pub fn bind_placed(stack: &mut Stack, files: &[Placed]) {
    for service in &mut stack.services {
        bind(service.spec_mut(), files);
    }
}

fn bind(spec: &mut Spec, files: &[Placed]) {
    let mut versions = Vec::new();
    spec.replace_bound_paths(|local| {
        let (path, version) = on_nodes(files, local.as_ref())?;
        versions.extend(version);
        Some(path.display().to_string())
    });
    if !versions.is_empty() {
        spec.set_container_label(LABEL, &versions.join("-"));
    }
}

/// The IDs of the running tasks that bind a file which a change has replaced on their node.
pub fn stale_tasks(node: &NodeName, change: &tree::Change, swarm: &SwarmSnapshot) -> BTreeSet<String> {
    tasks_with(node, swarm, |spec| Bind::all_of(spec).any(|bind| changes_content(change, &bind.path)))
}

/// The IDs of the running tasks that read a path in a folder which a restore replaces on their node.
///
/// The restore itself stops the services that bind the whole folder, and leaves each writable path in its place.
pub fn readers_of(node: &NodeName, folder: &str, swarm: &SwarmSnapshot) -> BTreeSet<String> {
    let is_inside = |path: &Path| path.starts_with(folder) && path != Path::new(folder);
    let binds = swarm.specs().flat_map(Bind::all_of);
    let written = Vec::from_iter(binds.filter(|it| it.is_writable && is_inside(&it.path)).map(|it| it.path));
    let is_replaced = |bind: Bind| is_inside(&bind.path) && !is_below(&bind.path, &written);
    tasks_with(node, swarm, |spec| !uses(spec, folder) && Bind::all_of(spec).any(is_replaced))
}

fn tasks_with(node: &NodeName, swarm: &SwarmSnapshot, binds_it: impl Fn(&Spec) -> bool) -> BTreeSet<String> {
    let runs_there = |task: &&Task| {
        swarm.runs(task) && swarm.member_of(task).is_some_and(|member| member.name() == node.0)
    };
    let services =
        swarm.services.iter().filter(|service| !service.spec().is_job() && binds_it(service.spec()));
    services
        .flat_map(|service| swarm.tasks_of(service))
        .filter(runs_there)
        .map(|task| task.id().to_owned())
        .collect()
}

/// False if the bound path itself goes: its task could not start again, and the plan warns of that.
fn changes_content(change: &tree::Change, bound: &Path) -> bool {
    let path = |name: &String| tree::below(&change.path, name);
    if !bound.starts_with(&change.path) || change.remove.iter().any(|name| path(name) == bound) {
        return false;
    }
    change.put.keys().chain(&change.remove).any(|name| path(name).starts_with(bound))
}

/// Which files the nodes have after a run.
#[derive(Debug, Clone, Copy)]
pub enum OnNodes<'a> {
    /// All have these files of this computer, so the next deployment need not restart anything.
    Current(&'a [Placed]),
    /// Some may have other ones, so it has to.
    Other,
}

/// The specification that restarts a service.
pub fn restarted(running: &Spec, on_nodes: OnNodes<'_>) -> Spec {
    let mut spec = running.clone();
    if running.template().container_labels().get(LABEL).is_some() {
        match on_nodes {
            OnNodes::Current(files) => bind(&mut spec, files),
            OnNodes::Other => spec.set_container_label(LABEL, "other"),
        }
    }
    spec.force_update();
    spec
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bind_with_a_changed_file_is_stale() {
        let item = tree::TreeItem { sha256: "1".to_owned(), mode: 0o644, uid: 0, gid: 0 };
        let change = tree::Change {
            path: "/srv/site".into(),
            put: [("conf/main".to_owned(), item)].into(),
            remove: ["img/logo".to_owned()].into(),
            ..tree::Change::default()
        };
        for bound in ["/srv/site", "/srv/site/conf", "/srv/site/conf/main", "/srv/site/img/"] {
            assert!(changes_content(&change, bound.as_ref()), "{bound}");
        }
        for bound in ["/", "/srv/sites", "/srv/site/conf/other", "/srv/site/img/logo"] {
            assert!(!changes_content(&change, bound.as_ref()), "{bound}");
        }
    }
}
