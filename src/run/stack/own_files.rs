//! Copies the files of a Compose project from its node, and checks that they describe what runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use skep_base::words::shell_word;
use skep_exec::fleet::HostSession;
use skep_import::stack::Imported;
use skep_import::stack::own_files::{Origin, SWARM_FILE, below};
use skep_import::stack::project::Project;
use skep_inventory::Inventory;
use skep_stack::convert::Stack;
use skep_stack::load;
use skep_stack::plan::Images;

use super::options::Sources;
use super::project;
use crate::run::connections::Connections;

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
    let scratch = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o700))
        .tempdir()
        .map_err(|error| error.to_string())?;
    let here = Copies { inventory: connections.run.inventory, stack, folder: scratch.path(), origin };
    let (mut files, mut tried) = (BTreeMap::new(), BTreeSet::new());
    let mut asked = BTreeSet::from_iter(origin.compose_files.iter().cloned().chain([".env".to_owned()]));
    // A file names others, so they are known only one after another.
    let own = loop {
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
            below(here.folder, path).ok_or("they read a file outside their folder, or with an unusual name")
        };
        asked = own.files(&converted).map(inside).collect::<Result<_, _>>()?;
        if asked.len() > MOST_FILES {
            return Err(format!("they read more than {MOST_FILES} files"));
        }
        if asked.is_subset(&tried) {
            break own;
        }
    };
    let imported = found.with_own_files((stack, registries), origin, files, &own.root)?;
    here.save(SWARM_FILE, imported.files[SWARM_FILE].content.clone())?;
    let (merged, converted) = here.read(&imported.compose_files)?;
    let error = merged.problems.iter().find(|problem| problem.is_error());
    let error = error.map(|problem| {
        problem.message.replace(&*here.folder.to_string_lossy(), &origin.folder.to_string_lossy())
    });
    error.or_else(|| found.difference(registries, &converted, &merged.root)).map_or(Ok(imported), Err)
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

    fn read(&self, files: &[String]) -> Result<(load::Project, Stack), String> {
        let paths =
            |files: &[String]| -> Vec<PathBuf> { files.iter().map(|file| self.folder.join(file)).collect() };
        let sources = Sources {
            compose_file: paths(files),
            env_file: paths(&self.origin.env_files),
            ..Sources::default()
        };
        let inventory = Some(self.inventory);
        let request =
            project::request(inventory, Some(self.stack), &sources).map_err(|failure| failure.text())?;
        Ok(project::converted(&request, inventory))
    }
}
