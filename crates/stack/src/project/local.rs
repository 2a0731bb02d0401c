//! Reads the files beside the user's compose file that the project binds, or builds from.

pub mod dockerignore;
mod secret_files;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use skep_agent::project::compose_file::{OVERRIDES, USUAL};
use skep_agent::project::folder::{Owner, Record, Version};
use skep_agent::resource::tree::below;
use skep_inventory::model::{Inventory, Placed, Stack};
use skep_inventory::yaml::Yaml;

use self::secret_files::SecretFiles;
use self::walk::{RULES, Walk, Walked};
use super::parts::{self, is_below};
use crate::compose::{Document, bind_on_node, local_folder};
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

/// The user's side of a project's folder. All paths are those of the node.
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
    /// The paths whose owners and modes come from the inventory's `files`.
    pub placed: BTreeSet<PathBuf>,
    /// The ID of the user's git checkout, if they are in one.
    pub checkout: Option<String>,
    /// Whose they are.
    pub source: Source,
}

impl Source {
    /// That of the user who has written the files of this stack.
    pub fn user_of(stack: &Stack) -> Self {
        let first = stack.files.first().and_then(|file| file.metadata().ok());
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

    pub(super) fn owner(self) -> Option<Owner> {
        if let Self::User(owner) = self { Some(owner) } else { None }
    }
}

impl LocalFiles {
    /// Reads all that the services of `document` use.
    pub fn read(project: &Project, document: &Document, inventory: &Inventory, source: Source) -> Self {
        let mut files = Self { source, ..Self::default() };
        let Some(stack) = inventory.stack(&project.name) else { return files };
        let binds = Vec::from_iter(document.services().flat_map(parts::binds));
        let used = BTreeSet::from_iter(document.services().flat_map(parts::roots));
        let here = local_folder(stack);
        let for_compose = USUAL.iter().chain(&OVERRIDES).chain(&[".env"]).map(|name| here.join(name));
        let left_out = Vec::from_iter(for_compose.chain(stack.files.iter().map(|file| absolute(file))));
        let secrets = &SecretFiles::of(inventory);
        let own_folders = [repository(&here), repository(&absolute(&inventory.path).with_file_name(""))];
        for (root, local) in project.sources.beside.iter().filter(|(root, _)| used.contains(*root)) {
            if has_inventory(local, inventory) {
                files.unsent.insert(root.clone(), "your inventory is in it".to_owned());
                continue;
            }
            let is_bound = binds.iter().any(|bind| bind.path == *root);
            let rule_files = &if is_bound { Vec::new() } else { rule_files(root, local, project, document) };
            match (Walk { top: local, left_out: &left_out, rule_files, secrets, source }).run() {
                Ok(walked) => files.add(root, walked),
                Err(why) => drop(files.unsent.insert(root.clone(), why)),
            }
            let real = real(local);
            if !own_folders.iter().any(|own| real.starts_with(own)) {
                files.outside.insert(root.clone(), real);
            }
        }
        let private = private_files(project);
        let by_the_way =
            files.paths.iter().filter(|(path, local)| private.contains(*local) && !used.contains(*path));
        files.private = by_the_way.map(|(path, _)| path.clone()).collect();
        for bind in binds.iter().filter(|bind| bind.is_volume && files.record.roots.contains(&bind.path)) {
            files
                .record
                .files
                .entry(bind.path.clone())
                .or_insert(Version { mode: 0o755, ..Version::default() });
        }
        let is_plain = |placed: &&Placed| !placed.template && !placed.credentials;
        for placed in placed_for(stack, inventory).filter(is_plain) {
            files.add_placed(placed, &used);
        }
        files.record.files.remove(&compose_file(stack, inventory));
        files
    }

    /// Notes what only the git checkout with this ID has. `is_untracked` takes a path of this computer.
    pub fn note_checkout(&mut self, id: &str, is_untracked: impl Fn(&Path) -> bool) {
        self.checkout = Some(id.to_owned());
        for (path, version) in &mut self.record.files {
            // A bound folder itself is never deleted, and `skep serve` may make it although no commit has it.
            let is_bound_folder = version.is_folder() && self.record.roots.contains(path);
            version.is_untracked =
                !is_bound_folder && self.paths.get(path).is_some_and(|local| is_untracked(local));
            if version.is_untracked || (version.is_beyond_git() && !self.placed.contains(path)) {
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

    /// So an edit of those reaches the containers too.
    fn add_placed(&mut self, placed: &Placed, used: &BTreeSet<PathBuf>) {
        let roots = Vec::from_iter(used.iter().filter(|root| root.starts_with(&placed.to)).cloned());
        for file in placed.files.iter().filter(|file| is_below(&below(&placed.to, &file.name), &roots)) {
            let mut version = Version { sha256: file.sha256.clone(), mode: file.mode, ..Version::default() };
            version.owner = Some(placed.owner.map_or((0, 0), |owner| (owner.uid, owner.gid)));
            if let Some(mode) = placed.mode {
                version.mode = if file.folder { 0o755 } else { mode };
            }
            if !file.folder {
                version.bytes = file.path.metadata().map_or(0, |file| file.len());
            }
            self.placed.insert(below(&placed.to, &file.name));
            self.paths.insert(below(&placed.to, &file.name), file.path.clone());
            self.record.files.insert(below(&placed.to, &file.name), version);
        }
        self.record.roots.extend(roots);
    }

    /// What the node is asked about, each with its size here.
    pub fn question(&self) -> BTreeMap<PathBuf, u64> {
        let roots = self.record.roots.iter().chain(self.unsent.keys()).map(|root| (root.clone(), 0));
        roots.chain(self.record.files.iter().map(|(path, version)| (path.clone(), version.bytes))).collect()
    }
}

/// The paths of this computer that [`LocalFiles::read`] may read.
pub fn paths<'p>(project: &'p Project, inventory: &Inventory) -> Vec<&'p Path> {
    if inventory.compose_on(&project.name).is_none() {
        return Vec::new();
    }
    let all = project.sources.beside.values();
    all.map(PathBuf::as_path).filter(|local| !has_inventory(local, inventory)).collect()
}

/// The paths beside these compose files that the project only reads, if its folder on the node is this one.
pub fn only_read(mut project: Project, files: Vec<PathBuf>, folder: &Path) -> Vec<PathBuf> {
    let name = project.name.clone();
    let folder = Some(folder.to_owned());
    let stack =
        Stack { name, files, folder, env_files: Vec::new(), needs: Vec::new(), was: None, compose_on: None };
    bind_on_node(&mut project, &stack, &[]);
    let document = Document::of(&project, &[]);
    let written = Vec::from_iter(document.services().flat_map(parts::binds).filter(|bind| bind.is_writable));
    let has_data = |path: &PathBuf| {
        written.iter().any(|bind| path.starts_with(&bind.path) || bind.path.starts_with(path))
    };
    project.sources.beside.into_keys().filter(|path| !has_data(path)).collect()
}

/// The compose file in the folder of a project. It has the project's name in its own if the usual one is taken.
pub fn compose_file(stack: &Stack, inventory: &Inventory) -> PathBuf {
    let folder = stack.folder.clone().unwrap_or_default();
    let is_neighbour = |other: &Stack| {
        other.name != stack.name && other.compose_on == stack.compose_on && other.folder == stack.folder
    };
    let places_one = |placed: &Placed| {
        let mut paths = placed.files.iter().map(|file| below(&placed.to, &file.name));
        paths.any(|path| USUAL.iter().chain(&OVERRIDES).any(|name| path == folder.join(name)))
    };
    if inventory.stacks.iter().any(is_neighbour) || placed_for(stack, inventory).any(places_one) {
        return folder.join(format!("compose.{}.yaml", stack.name));
    }
    folder.join(USUAL[0])
}

fn placed_for<'i>(stack: &'i Stack, inventory: &'i Inventory) -> impl Iterator<Item = &'i Placed> {
    inventory
        .files
        .iter()
        .filter(|placed| stack.compose_on.as_ref().is_some_and(|node| placed.on.contains(node)))
}

/// The `.dockerignore` of each build that reads `root`, which is `local` on this computer.
fn rule_files(root: &Path, local: &Path, project: &Project, document: &Document) -> Vec<PathBuf> {
    let of_build = |paths: Vec<PathBuf>| {
        let own = match &paths[..] {
            [context, recipe, ..] if context == root => project.sources.beside.get(recipe),
            _ => None,
        };
        let own = own.map(|recipe| PathBuf::from(format!("{}{RULES}", recipe.display())));
        own.filter(|own| own.exists()).unwrap_or_else(|| local.join(RULES))
    };
    let builds = document.services().map(parts::contexts);
    builds.filter(|paths| paths.iter().any(|path| path == root)).map(of_build).collect()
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
fn has_inventory(local: &Path, inventory: &Inventory) -> bool {
    absolute(&inventory.path).starts_with(local) || real(&inventory.path).starts_with(real(local))
}

fn real(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| absolute(path))
}

fn absolute(path: &Path) -> PathBuf {
    clean(&std::path::absolute(path).unwrap_or_default())
}
