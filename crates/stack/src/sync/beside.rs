//! Finds the files beside the compose file of a swarm's stack that the nodes get.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use skep_agent::sync::Destination;
use skep_docker::{Spec, SwarmSnapshot};
use skep_inventory::model::Inventory;
use skep_inventory::yaml::{Value, Yaml};
use skep_plan::cluster::Finding;

use super::Bind;
use super::local::{LocalFiles, Root, Source};
use crate::convert::Stack;
use crate::load::Project;
use crate::plan::advice;
use crate::scalar;
use crate::source::path_on_node;
use crate::writers::is_on_share;

/// Stands for `..` in a stack's folder, so that no path leaves it.
const PARENT: &str = ".parent";

/// The relative binds of a stack.
pub struct Beside {
    /// The stack's folder on the nodes.
    pub to: Destination,
    /// The files that are sent.
    pub local: LocalFiles,
    /// Why the other relative binds keep the path of this computer.
    pub unsent: BTreeMap<PathBuf, Finding>,
    /// The paths on the nodes, by the paths of this computer.
    paths: BTreeMap<PathBuf, PathBuf>,
}

/// The paths of this computer that the services of a project bind by a relative path.
pub fn relative_binds(project: &Project) -> BTreeSet<PathBuf> {
    let mut all = BTreeSet::new();
    for service in project.root.get("services").into_iter().flat_map(Yaml::entries) {
        let Some(Yaml { value: Value::List(mounts), .. }) = service.value.get("volumes") else { continue };
        let binds =
            mounts.iter().filter(|it| it.get("type").and_then(scalar::text).as_deref() == Some("bind"));
        let is_relative = |source: &&Yaml| scalar::text(source).is_some_and(|it| !it.starts_with(['/', '~']));
        all.extend(
            binds.filter_map(|bind| bind.get("source")).filter(is_relative).map(|it| project.path(it)),
        );
    }
    all
}

impl Beside {
    /// Reads the files. `swarm` has the services as they run now.
    pub fn read(
        (project, stack): &(Project, Stack),
        inventory: &Inventory,
        swarm: &SwarmSnapshot,
        source: Source,
    ) -> Self {
        // As volumes do, the files keep the first name of their stack.
        let first_name = inventory.stack(&stack.name).and_then(|named| named.was.as_ref());
        let to = Destination::Stack(first_name.unwrap_or(&stack.name).clone());
        let binds = Vec::from_iter(stack.services.iter().flat_map(|service| Bind::all_of(service.spec())));
        let running =
            Vec::from_iter(stack.services.iter().filter_map(|service| swarm.service(&service.name)));
        let runs_with =
            |path: &Path| running.iter().flat_map(|it| Bind::all_of(it.spec())).any(|it| it.path == path);
        let mut unsent = BTreeMap::new();
        let mut roots = Vec::new();
        for local in relative_binds(project) {
            let on_node = path_on_node(&local, &project.sources.folder, &to.path(), PARENT);
            let is_placed = binds.iter().all(|bind| bind.path != local);
            // The nodes have this very path, for example because skep runs on one of them.
            let is_on_nodes =
                runs_with(&local) || is_on_share(&local, &inventory.shares) || is_socket_or_device(&local);
            if is_placed || is_on_nodes {
                continue;
            }
            let is_written = binds.iter().any(|bind| bind.is_writable && local.starts_with(&bind.path));
            if local.is_dir() && is_written {
                unsent.insert(local, is_data());
            } else if local.exists() || runs_with(&on_node) {
                roots.push(Root { on_node, local, rule_files: Vec::new() });
            } else {
                unsent.insert(local, advice("this computer does not have it either", HELP_IF_MISSING));
            }
        }
        let files = LocalFiles::read(&roots, project, inventory, source);
        let mut paths = BTreeMap::new();
        for Root { on_node, local, .. } in roots {
            match files.unsent.get(&on_node) {
                Some(why) => drop(unsent.insert(local, cannot_be_sent(why))),
                None => drop(paths.insert(local, on_node)),
            }
        }
        Self { to, local: files, unsent, paths }
    }

    /// Lets a service bind the files that are sent.
    pub fn bind(&self, spec: &mut Spec) {
        spec.replace_bound_paths(|local| Some(self.paths.get(Path::new(local))?.display().to_string()));
    }
}

const HELP_IF_MISSING: &str = "put that file beside the compose file; data belong in a volume or a share";

fn is_data() -> Finding {
    advice(
        "a folder that a service can write to has data, so skep does not send it",
        "add `:ro` if the service only reads it; else use a volume, a share, the absolute path of a node, or `compose_on` in the inventory",
    )
}

fn cannot_be_sent(why: &str) -> Finding {
    advice(format!("skep does not send it, because {why}"), "bind less of it, or put it on a share")
}

fn is_socket_or_device(path: &Path) -> bool {
    path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir())
}

/// A path in a stack's folder as its compose file names it. Any other path stays as it is.
pub(super) fn as_written(path: &Path) -> PathBuf {
    let Some(to) = Destination::of_stack_file(path) else { return path.to_owned() };
    let rest = path.iter().skip(to.path().iter().count());
    let rest = PathBuf::from_iter(rest.map(|part| if part == PARENT { "..".as_ref() } else { part }));
    if rest.starts_with("..") { rest } else { Path::new(".").join(rest) }
}
