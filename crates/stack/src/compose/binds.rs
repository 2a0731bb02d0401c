//! Turns the relative binds and build contexts of a stack into paths of its node.

use std::path::{Path, PathBuf};

use skep_agent::project::compose_file::{OVERRIDES, USUAL};
use skep_inventory::Diagnostic;
use skep_inventory::model::{Placed, Stack};
use skep_inventory::yaml::{Value, Yaml};
use skep_plan::plan::placed::on_nodes;

use crate::load::Project;
use crate::scalar;
use crate::source::{clean, path_on_node};

/// The folder of this computer that stands for the stack's `folder`.
pub fn local_folder(stack: &Stack) -> PathBuf {
    let first = stack.files.first().and_then(|file| std::path::absolute(file).ok());
    clean(&first.unwrap_or_default().with_file_name(""))
}

/// A path that `files` places becomes the placed one. All others start from the stack's `folder`, if it has one.
pub fn bind_on_node(project: &mut Project, stack: &Stack, files: &[Placed]) {
    let Some(folder) = &stack.folder else { return };
    let mut root = std::mem::take(&mut project.root);
    let mut mapper = Mapper { project, folder, here: local_folder(stack), files };
    for service in root.get_mut("services").into_iter().flat_map(Yaml::entries_mut) {
        bound_paths(&mut service.value).into_iter().for_each(|source| mapper.bind(source));
        service.value.get_mut("build").into_iter().for_each(|build| mapper.build(build));
    }
    for volume in root.get_mut("volumes").into_iter().flat_map(Yaml::entries_mut) {
        device(&mut volume.value).into_iter().for_each(|source| mapper.bind(source));
    }
    project.problems.extend(unnamed_override(stack, &root));
    project.root = root;
}

struct Mapper<'a> {
    project: &'a mut Project,
    /// The stack's folder on the node, and on this computer.
    folder: &'a Path,
    here: PathBuf,
    files: &'a [Placed],
}

impl Mapper<'_> {
    fn bind(&mut self, source: &mut Yaml) {
        // A commit must not lack a file that the user has.
        let local = self.map(source).filter(|local| local.starts_with(&self.here) && *local != self.here);
        self.project.sources.asked.extend(local);
    }

    fn build(&mut self, build: &mut Yaml) {
        let recipe = build.get("dockerfile_inline").is_none().then_some(("dockerfile", "Dockerfile"));
        for (key, usual) in [("context", ".")].into_iter().chain(recipe) {
            if build.get(key).is_none() {
                build.set(key, Yaml::text(usual, &build.place));
            }
        }
        let context = scalar::text(build.nearest("context")).unwrap_or_default();
        // The Dockerfile may be outside the context, or be ignored there.
        if let Some(name) = build.get("dockerfile").and_then(scalar::text)
            && !context.contains(':')
        {
            self.map(&mut Yaml::text(
                Path::new(&context).join(name).to_string_lossy(),
                build.nearest("context"),
            ));
        }
        for entry in build.entries_mut() {
            let contexts = match entry.key.as_str() {
                "context" => vec![&mut entry.value],
                "additional_contexts" => {
                    entry.value.entries_mut().iter_mut().map(|more| &mut more.value).collect()
                }
                _ => continue,
            };
            // With a colon, it is the address of a repository or an image.
            for context in
                contexts.into_iter().filter(|it| scalar::text(it).is_some_and(|it| !it.contains(':')))
            {
                self.map(context);
            }
        }
    }

    /// Returns the path of this computer, if it is one beside the compose file.
    fn map(&mut self, source: &mut Yaml) -> Option<PathBuf> {
        let written = scalar::text(source).unwrap_or_default();
        let local = self.project.path(source);
        let (on_node, beside) = if let Some((placed, _)) = on_nodes(self.files, &local) {
            (placed, None)
        } else if let Some(rest) = written.strip_prefix('~') {
            (self.home().join(rest.trim_start_matches('/')), None)
        } else if written.starts_with('/') {
            (local.clone(), local.strip_prefix(self.folder).ok().map(|rest| clean(&self.here.join(rest))))
        } else {
            (path_on_node(&local, &self.here, self.folder, ".."), Some(local))
        };
        source.value = Value::Text(clean(&on_node).display().to_string());
        self.project.sources.beside.insert(clean(&on_node), beside.clone()?);
        beside
    }

    /// The home of the user who would run Compose in the stack's folder.
    fn home(&self) -> &Path {
        let mut homes = self.folder.ancestors().filter(|path| path.parent() == Some("/home".as_ref()));
        homes.next().unwrap_or("/root".as_ref())
    }
}

fn bound_paths(service: &mut Yaml) -> Vec<&mut Yaml> {
    let Some(Yaml { value: Value::List(mounts), .. }) = service.get_mut("volumes") else { return Vec::new() };
    let is_bind = |mount: &&mut Yaml| mount.get("type").and_then(scalar::text).as_deref() == Some("bind");
    mounts.iter_mut().filter(is_bind).filter_map(|mount| mount.get_mut("source")).collect()
}

/// The relative path that a volume binds.
fn device(volume: &mut Yaml) -> Option<&mut Yaml> {
    let options = volume.get_mut("driver_opts")?;
    scalar::text(options.get("o")?)?.split(',').find(|option| *option == "bind")?;
    options.get_mut("device").filter(|device| scalar::text(device).is_some_and(|path| !path.starts_with('/')))
}

/// Compose would read such a file by itself.
fn unnamed_override(stack: &Stack, root: &Yaml) -> Option<Diagnostic> {
    let first = stack.files.first().filter(|first| USUAL.iter().any(|name| first.ends_with(name)))?;
    let is_unnamed = |name: &&str| {
        first.with_file_name(name).exists() && !stack.files.iter().any(|file| file.ends_with(name))
    };
    let name = OVERRIDES.into_iter().find(is_unnamed)?;
    let help = format!("if the node should have it, add it to `stacks.{}.files`", stack.name);
    Some(Diagnostic::warning(
        root.entry("services")?,
        format!("skep does not read {name} beside this file"),
        help,
    ))
}
