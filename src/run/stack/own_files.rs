//! Copies the files of a Compose project from its node, and checks that they describe what runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use skep_agent::project::Home;
use skep_agent::project::compose_file::USUAL;
use skep_base::words::shell_word;
use skep_exec::apply::project::folder::small_files;
use skep_exec::fleet::HostSession;
use skep_import::stack::Imported;
use skep_import::stack::own_files::{Origin, SWARM_FILE, below};
use skep_import::stack::project::Project;
use skep_inventory::Inventory;
use skep_stack::convert::Stack;
use skep_stack::load;
use skep_stack::plan::{Images, advice};
use skep_stack::project::local;
use skep_stack::sync::some_of;
use tempfile::TempDir;

use super::options::Sources;
use super::{compose, project};
use crate::run::nodes::connections::Connections;

/// The largest file, in bytes.
const MOST_BYTES: u64 = 4 << 20;

/// More files than any project reads.
const MOST_FILES: usize = 200;

/// The error says why the files cannot be used.
pub(super) async fn import(
    connections: Connections<'_>,
    found: &Project<'_>,
    origin: &Origin,
    (stack, registries): (&str, &Images),
) -> Result<Imported, String> {
    let scratch = scratch()?;
    let here =
        Copies { inventory: connections.run.inventory, stack, folder: scratch.path(), origin, profile: None };
    let (files, own) = copy(connections, found, &here).await?;
    let imported = found.with_own_files((stack, registries), origin, files, &own.root)?;
    here.save(SWARM_FILE, imported.files[SWARM_FILE].content.clone())?;
    let (merged, converted) = here.read(&imported.compose_files)?;
    let error = merged.problems.iter().find(|problem| problem.is_error());
    let error = error.map(|problem| here.as_on_node(&problem.message));
    error.or_else(|| found.difference(registries, &converted, &merged.root)).map_or(Ok(imported), Err)
}

/// The same for a project that stays with Compose. Its plan shows whether the files describe what runs.
pub(super) async fn as_they_are(
    connections: Connections<'_>,
    found: &Project<'_>,
    origin: &Origin,
) -> Result<Imported, String> {
    let mut imported = below_top(connections, found, origin, &origin.folder).await;
    // Its files may name others such as `../common.env`.
    for top in std::iter::successors(origin.above(), Origin::above).take(2) {
        if let Err(why) = imported {
            imported = below_top(connections, found, &top, &origin.folder).await.map_err(|_| why);
        }
    }
    imported
}

/// Copies what is below the folder of `origin`. The project's own `folder` is that one, or is in it.
async fn below_top(
    connections: Connections<'_>,
    found: &Project<'_>,
    origin: &Origin,
    folder: &Path,
) -> Result<Imported, String> {
    let scratch = scratch()?;
    let here = Copies {
        inventory: connections.run.inventory,
        stack: found.name,
        folder: scratch.path(),
        origin,
        profile: None,
    };
    let (files, _) = copy(connections, found, &Copies { profile: Some("*"), ..here }).await?;
    let mut request = here.request(&origin.compose_files)?;
    request.environment.insert("PWD".to_owned(), folder.display().to_string());
    let own = load::load(&request);
    if let Some(problem) = own.problems.iter().find(|problem| problem.is_error() && !problem.of_swarm) {
        return Err(here.as_on_node(&problem.message));
    }
    let read = local::only_read(own.clone(), request.files, folder);
    let (bound, left) = fetch_bound(connections, found, &read, &origin.folder).await;
    let at_home = Origin { folder: folder.to_owned(), ..origin.clone() };
    let mut imported = found.with_files_as_they_are(&at_home, files, bound, &own.root);
    if !left.is_empty() {
        let message = format!("only {} has {}, which the project reads", found.engine.node, some_of(left));
        let help = format!(
            "a rule such as `{}: freeze` under `backup.volumes` copies all in that folder",
            folder.display()
        );
        imported.warnings.push(advice(message, help));
    }
    Ok(imported)
}

/// The files at these paths with their modes, by their names below `top`. The second value are the paths that stay on the node.
async fn fetch_bound<'r>(
    connections: Connections<'_>,
    found: &Project<'_>,
    roots: &'r [PathBuf],
    top: &Path,
) -> (BTreeMap<String, (u32, Vec<u8>)>, Vec<&'r Path>) {
    let home = Home { project: found.name.to_owned(), compose_file: top.join(USUAL[0]) };
    let mut all = BTreeMap::new();
    let mut left = Vec::new();
    for root in roots {
        let fetch = async |session: &HostSession| small_files(session, &home, root).await;
        let Ok(Some(files)) = compose::on_node(connections, &found.engine.node, fetch).await else {
            left.push(root.as_path());
            continue;
        };
        let files = files.into_iter().filter(|(path, _)| !path.ends_with(".gitignore"));
        match files.map(|(path, file)| Some((below(top, &path)?, file))).collect::<Option<Vec<_>>>() {
            Some(named) => all.extend(named),
            None => left.push(root),
        }
    }
    (all, left)
}

fn scratch() -> Result<TempDir, String> {
    tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o700))
        .tempdir()
        .map_err(|error| error.to_string())
}

/// Fetches all files that the project reads, and merges them.
async fn copy(
    connections: Connections<'_>,
    found: &Project<'_>,
    here: &Copies<'_>,
) -> Result<(BTreeMap<String, Vec<u8>>, load::Project), String> {
    let origin = here.origin;
    let mut files = BTreeMap::new();
    let mut tried = BTreeSet::new();
    let variables = origin
        .compose_files
        .first()
        .map(|first| Path::new(first).with_file_name(".env").display().to_string());
    let mut asked = BTreeSet::from_iter(origin.compose_files.iter().cloned().chain(variables));
    // A file names others, so they are known only one after another.
    loop {
        for path in &asked - &tried {
            match fetch(connections, found, &origin.folder.join(&path)).await {
                Some(content) => drop(files.insert(path.clone(), here.save(&path, content)?)),
                None if origin.compose_files.contains(&path) => {
                    return Err(format!(
                        "{} has no {}",
                        found.engine.node,
                        origin.folder.join(path).display()
                    ));
                }
                None => {}
            }
            tried.insert(path);
        }
        let (own, converted) = here.read(&origin.compose_files)?;
        let inside = |path: &Path| {
            let name = path.file_name().unwrap_or_default().display();
            below(here.folder, path).ok_or_else(|| {
                format!("they read {name}, which is outside their folder, or has an unusual name")
            })
        };
        asked = own.files(&converted).map(inside).collect::<Result<_, _>>()?;
        if asked.len() > MOST_FILES {
            return Err(format!("they read more than {MOST_FILES} files"));
        }
        if asked.is_subset(&tried) {
            return Ok((files, own));
        }
    }
}

/// None if it is not a file that can be read.
async fn fetch(connections: Connections<'_>, found: &Project<'_>, path: &Path) -> Option<Vec<u8>> {
    let script = format!("test -f {0} && cat {0}", shell_word(path.to_str().filter(|_| path.is_absolute())?));
    let read = async |session: &HostSession| session.output_of(&script, MOST_BYTES).await;
    Box::pin(connections.on_nodes(|node| *node == found.engine.node, read)).await.pop()?.1.ok()
}

/// The files in a temporary folder that only the user can read.
struct Copies<'a> {
    inventory: &'a Inventory,
    stack: &'a str,
    folder: &'a Path,
    origin: &'a Origin,
    profile: Option<&'a str>,
}

impl Copies<'_> {
    fn save(&self, path: &str, content: Vec<u8>) -> Result<Vec<u8>, String> {
        let path = self.folder.join(path);
        let written = path
            .parent()
            .map_or(Ok(()), std::fs::create_dir_all)
            .and_then(|()| std::fs::write(&path, &content));
        written.map(|()| content).map_err(|error| error.to_string())
    }

    /// A message with the paths that the files have on their node.
    fn as_on_node(&self, message: &str) -> String {
        message.replace(&*self.folder.to_string_lossy(), &self.origin.folder.to_string_lossy())
    }

    fn read(&self, files: &[String]) -> Result<(load::Project, Stack), String> {
        Ok(project::converted(&self.request(files)?, Some(self.inventory)))
    }

    fn request(&self, files: &[String]) -> Result<load::Request, String> {
        let paths =
            |files: &[String]| -> Vec<PathBuf> { files.iter().map(|file| self.folder.join(file)).collect() };
        let sources = Sources {
            compose_file: paths(files),
            env_file: paths(&self.origin.env_files),
            profile: Vec::from_iter(self.profile.map(str::to_owned)),
        };
        project::request(Some(self.inventory), Some(self.stack), &sources).map_err(|failure| failure.text())
    }
}
