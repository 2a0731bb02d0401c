//! Turns the relative binds of a stack into paths of its node.

use std::path::{Path, PathBuf};

use skep_inventory::Diagnostic;
use skep_inventory::model::{Placed, Stack};
use skep_inventory::yaml::{Value, Yaml};
use skep_plan::plan::placed::on_nodes;

use crate::load::Project;
use crate::scalar;
use crate::source::clean;

/// The folder of this computer that stands for the stack's `folder`.
pub fn local_folder(stack: &Stack) -> PathBuf {
    let first = stack.files.first().and_then(|file| std::path::absolute(file).ok());
    clean(&first.unwrap_or_default().with_file_name(""))
}

/// A path that `files` places becomes the placed one. All others start from the stack's `folder`, if it has one.
pub fn bind_on_node(project: &mut Project, stack: &Stack, files: &[Placed]) {
    let Some(folder) = &stack.folder else { return };
    let here = local_folder(stack);
    let mut root = std::mem::take(&mut project.root);
    for source in bound_paths(&mut root) {
        let written = scalar::text(source).unwrap_or_default();
        let local = project.path(source);
        let on_node = if let Some((placed, _)) = on_nodes(files, &local) {
            placed
        } else if written.starts_with('/') {
            local
        } else if written.starts_with('~') {
            let message = "`~` would be your folder on this computer";
            project.problems.push(Diagnostic::error(&*source, message, "write the whole path on the node"));
            continue;
        } else {
            // A plan has to know whether the user has such a file, also in a commit.
            if local.starts_with(&here) && local != here {
                project.sources.asked.insert(local.clone());
            }
            folder.join(relative(&local, &here))
        };
        source.value = Value::Text(clean(&on_node).display().to_string());
    }
    project.root = root;
}

fn bound_paths(root: &mut Yaml) -> Vec<&mut Yaml> {
    let mut paths = Vec::new();
    for service in root.get_mut("services").into_iter().flat_map(Yaml::entries_mut) {
        let Some(Yaml { value: Value::List(mounts), .. }) = service.value.get_mut("volumes") else {
            continue;
        };
        let is_bind = |mount: &&mut Yaml| mount.get("type").and_then(scalar::text).as_deref() == Some("bind");
        paths.extend(mounts.iter_mut().filter(is_bind).filter_map(|mount| mount.get_mut("source")));
    }
    paths
}

fn relative(path: &Path, folder: &Path) -> PathBuf {
    let shared = path.iter().zip(folder).take_while(|(one, other)| one == other).count();
    let way_up = "../".repeat(folder.iter().count() - shared);
    Path::new(&way_up).join(PathBuf::from_iter(path.iter().skip(shared)))
}
