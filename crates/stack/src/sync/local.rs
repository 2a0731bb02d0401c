//! Reads the user's side of a comparison from this computer.

pub mod dockerignore;
mod secret_files;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use skep_agent::project::compose_file::{OVERRIDES, USUAL};
use skep_agent::resource::file::sha256;
use skep_agent::resource::tree::below;
use skep_agent::sync::Asked;
use skep_agent::sync::record::{Owner, Record, Version};
use skep_inventory::model::{Inventory, Node, Placed};
use skep_inventory::yaml::Yaml;
use skep_plan::plan::placed_contents::{item, rendered};

use self::secret_files::SecretFiles;
pub use self::secret_files::secret_paths;
pub(crate) use self::walk::RULES;
use self::walk::{Walk, Walked};
use super::is_below;
use crate::load::Project;
use crate::source::clean;

/// Whose files they are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Source {
    /// The user's, who has this owner's compose file.
    User(Owner),
    /// Those of a commit. Git knows no owner, and of a mode only whether it is that of a program.
    Commit,
    /// Those of a version that the node has had.
    #[default]
    Node,
}

/// The user's side of a destination. All paths are those of the node.
#[derive(Debug, Clone, Default)]
pub struct LocalFiles {
    /// What is there.
    pub record: Record,
    /// Where each file is on this computer.
    pub paths: BTreeMap<PathBuf, PathBuf>,
    /// Why nothing is sent of some bound paths.
    pub unsent: BTreeMap<PathBuf, String>,
    /// The paths in contexts that no build reads.
    pub ignored: BTreeSet<PathBuf>,
    /// The real paths of the bound paths and contexts that are outside the repository.
    pub outside: BTreeMap<PathBuf, PathBuf>,
    /// The files of variables and secrets that are sent only because a bound folder or a context has them.
    pub private: BTreeSet<PathBuf>,
    /// The paths whose modes the inventory's `files` names.
    pub chosen_modes: BTreeSet<PathBuf>,
    /// The contents that no file of this computer has, such as the results of templates.
    pub contents: BTreeMap<PathBuf, Vec<u8>>,
    /// The ID of the user's git checkout, if they are in one.
    pub checkout: Option<String>,
    /// Whose they are.
    pub source: Source,
}

/// A file or folder of this computer that a service binds, or builds from.
pub(crate) struct Root {
    pub(crate) on_node: PathBuf,
    pub(crate) local: PathBuf,
    /// The `.dockerignore` of each build that reads it. Empty if a container binds it.
    pub(crate) rule_files: Vec<PathBuf>,
}

impl Source {
    /// That of the user who has written this project.
    pub fn user_of(project: &Project) -> Self {
        let first = project.sources.named.first().and_then(|file| file.metadata().ok());
        Self::User(first.map_or((0, 0), |file| (file.uid(), file.gid())))
    }

    /// The mode of a file, and its owner if the user has given it to somebody else.
    pub fn rights(self, file: &Metadata) -> (u32, Option<Owner>) {
        let is_chosen = matches!(self, Self::User((uid, _)) if uid != file.uid());
        let mode = file.mode() & 0o777;
        // Computers differ in whether a new file is writable for the user's own group.
        let is_shared = is_chosen || mode & 0o002 != 0;
        (if is_shared { mode } else { mode & 0o755 }, is_chosen.then(|| (file.uid(), file.gid())))
    }

    pub(crate) fn owner(self) -> Option<Owner> {
        if let Self::User(owner) = self { Some(owner) } else { None }
    }
}

impl LocalFiles {
    /// Reads these files and folders, which the services of a project use.
    pub(crate) fn read(roots: &[Root], project: &Project, inventory: &Inventory, source: Source) -> Self {
        let mut files = Self { source, ..Self::default() };
        if roots.is_empty() {
            return files;
        }
        let here = &project.sources.folder;
        let for_compose = USUAL.iter().chain(&OVERRIDES).chain(&[".env"]).map(|name| here.join(name));
        let named = project.sources.named.iter();
        let left_out = &Vec::from_iter(for_compose.chain(named.map(|file| absolute(file))));
        let secrets = &SecretFiles::of(inventory);
        let own_folders = [repository(here), repository(&absolute(&inventory.path).with_file_name(""))];
        for Root { on_node, local, rule_files } in roots {
            if has_inventory(local, inventory) {
                files.unsent.insert(on_node.clone(), "your inventory is in it".to_owned());
                continue;
            }
            match (Walk { top: local, left_out, rule_files, secrets, source }).run() {
                Ok(walked) => files.add(on_node, walked),
                Err(why) => drop(files.unsent.insert(on_node.clone(), why)),
            }
            let real = real(local);
            if !own_folders.iter().any(|own| real.starts_with(own)) {
                files.outside.insert(on_node.clone(), real);
            }
        }
        let private = private_files(project);
        let is_root = |path: &PathBuf| roots.iter().any(|root| root.on_node == *path);
        let by_the_way =
            files.paths.iter().filter(|(path, local)| private.contains(*local) && !is_root(path));
        files.private = by_the_way.map(|(path, _)| path.clone()).collect();
        files
    }

    /// What an entry of `files` has for a node.
    pub fn of_placed(placed: &Placed, node: &Node, inventory: &Inventory, source: Source) -> Self {
        let mut files = Self { source, ..Self::default() };
        files.add_placed(placed, node, inventory, &[placed.to.clone()].into());
        files
    }

    /// The part at these paths and in them.
    pub fn only(&self, roots: &BTreeSet<PathBuf>) -> Self {
        let mut part = self.clone();
        part.record.files.retain(|path, _| is_below(path, roots));
        part.record.roots.clone_from(roots);
        part.unsent.clear();
        part
    }

    /// Takes back what the user has changed since the `last` deployment, and returns those paths. A template that only gives
    /// another result is not a change of the user's.
    pub fn without_edits(&mut self, last: &Record) -> BTreeSet<PathBuf> {
        let source = |record: &Record, path: &PathBuf| {
            record.files.get(path).map(|version| version.template.clone().unwrap_or(version.sha256.clone()))
        };
        let known =
            self.record.files.keys().chain(last.files.keys()).filter(|path| is_below(path, &last.roots));
        let edited = BTreeSet::from_iter(
            known.filter(|path| source(&self.record, path) != source(last, path)).cloned(),
        );
        for path in &edited {
            self.record.files.remove(path);
            self.record.files.extend(last.files.get(path).map(|version| (path.clone(), version.clone())));
        }
        edited
    }

    /// The content of a file, by its path on the node. None if only the node has it.
    pub fn content(&self, path: &Path) -> Option<std::io::Result<Vec<u8>>> {
        self.contents.get(path).cloned().map(Ok).or_else(|| self.paths.get(path).map(std::fs::read))
    }

    /// The recorded files that this computer lacks and that count as tracked by git, by the paths that they would have here.
    pub fn missing(&self, last: &Record) -> BTreeMap<PathBuf, PathBuf> {
        let here = |path: &PathBuf| {
            let (above, local) = path.ancestors().find_map(|above| Some((above, self.paths.get(above)?)))?;
            (above != path).then(|| (local.join(path.trim_prefix(above)), path.clone()))
        };
        let unmarked = last.files.iter().filter(|(_, last)| !last.is_untracked && last.checkout.is_none());
        unmarked
            .map(|(path, _)| path)
            .filter(|path| is_below(path, &self.record.roots))
            .filter_map(here)
            .collect()
    }

    /// Notes what only the git checkout with this ID has. `is_untracked` takes a path of this computer.
    pub fn note_checkout(&mut self, id: &str, is_untracked: impl Fn(&Path) -> bool) {
        self.checkout = Some(id.to_owned());
        for (path, version) in &mut self.record.files {
            // A bound folder itself is never deleted, and `skep serve` may make it although no commit has it.
            let is_bound_folder = version.is_folder() && self.record.roots.contains(path);
            version.is_untracked =
                !is_bound_folder && self.paths.get(path).is_some_and(|local| is_untracked(local));
            if version.is_untracked || (version.is_beyond_git() && !self.chosen_modes.contains(path)) {
                version.checkout = Some(id.to_owned());
            }
        }
    }

    fn add(&mut self, root: &Path, Walked { found, ignored }: Walked) {
        self.record.roots.insert(root.to_owned());
        self.ignored.extend(ignored.iter().map(|name| below(root, name)));
        for (name, local, version) in found {
            self.paths.insert(below(root, &name), local);
            self.record.files.insert(below(root, &name), version);
        }
    }

    /// Adds what an entry of `files` has at those of these paths that are in it.
    pub(crate) fn add_placed(
        &mut self,
        placed: &Placed,
        node: &Node,
        inventory: &Inventory,
        used: &BTreeSet<PathBuf>,
    ) {
        let roots = Vec::from_iter(used.iter().filter(|root| root.starts_with(&placed.to)).cloned());
        for file in &placed.files {
            let path = below(&placed.to, &file.name);
            if !is_below(&path, &roots) {
                continue;
            }
            let item = item(placed, file);
            let owner = Some((item.uid, item.gid));
            let mut version = Version { sha256: item.sha256, mode: item.mode, owner, ..Version::default() };
            if let Some(text) = rendered(inventory, node, placed, file) {
                version.template = Some(std::mem::replace(&mut version.sha256, sha256(text.as_bytes())));
                version.bytes = text.len() as u64;
                self.contents.insert(path.clone(), text.into_bytes());
            } else if !file.folder {
                version.bytes = file.path.metadata().map_or(0, |file| file.len());
            }
            self.chosen_modes.extend(placed.mode.map(|_| path.clone()));
            self.paths.insert(path.clone(), absolute(&file.path));
            self.record.files.insert(path, version);
        }
        self.record.roots.extend(roots);
    }

    /// What the node is asked about, each with its size here.
    pub fn question(&self) -> Asked {
        let roots = self.record.roots.iter().chain(self.unsent.keys()).map(|root| (root.clone(), 0));
        roots.chain(self.record.files.iter().map(|(path, version)| (path.clone(), version.bytes))).collect()
    }
}

/// The files that have the variables and the secrets of a project.
fn private_files(project: &Project) -> BTreeSet<PathBuf> {
    let secrets = project.root.get("secrets").into_iter().flat_map(Yaml::entries);
    let secrets = secrets.filter_map(|secret| Some(project.path(secret.value.get("file")?)));
    secrets.chain(project.sources.of_variables.iter().cloned()).map(|path| absolute(&path)).collect()
}

/// The top of the git checkout that has a folder, or else the folder itself.
fn repository(folder: &Path) -> PathBuf {
    let folder = real(folder);
    folder.ancestors().find(|top| top.join(".git").exists()).unwrap_or(&folder).to_owned()
}

/// Such a folder has keys and passwords.
pub(crate) fn has_inventory(local: &Path, inventory: &Inventory) -> bool {
    absolute(&inventory.path).starts_with(local) || real(&inventory.path).starts_with(real(local))
}

fn real(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| absolute(path))
}

fn absolute(path: &Path) -> PathBuf {
    clean(&std::path::absolute(path).unwrap_or_default())
}
