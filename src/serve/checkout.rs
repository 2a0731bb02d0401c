//! Writes the files of a commit into memory as they are needed. `/run` is small, and containers cannot start if it is full.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use nix::fcntl::{Flock, FlockArg};
use skep_base::atomic;
use skep_base::words::small_size;
use skep_inventory::serve::GitRepository;
use skep_wait::Wait;

use super::{RUNTIME, git};
use crate::run::failure::Failure;

/// The first bytes of a file that git-crypt encrypted, and of one whose content is in Git LFS.
const GIT_CRYPT: &[u8] = b"\0GITCRYPT\0";
const LFS: &[u8] = b"version https://git-lfs.github.com/spec/";
/// Each file takes whole pages of memory.
const PAGE: u64 = 4096;
/// As many links as the kernel follows.
const MOST_LINKS: usize = 40;

#[derive(Clone, Copy, PartialEq)]
enum Entry {
    /// With its size.
    File(u64),
    Link,
    Submodule,
}

/// The head of the branch, in a folder that is removed with it.
pub(super) struct Checkout {
    pub(super) id: String,
    pub(super) subject: String,
    pub(super) tree: PathBuf,
    /// The files that are not written yet, and all links and submodules.
    entries: BTreeMap<PathBuf, Entry>,
    /// The bytes that it has taken, and those that were free before.
    used: u64,
    free: u64,
    /// `skep serve diff` uses the same copy of the repository.
    lock: Option<Flock<File>>,
}

impl Checkout {
    /// Fetches the branch. `name` is that of the folder, which has only the links at first.
    pub(super) async fn open(repository: &GitRepository, name: &str) -> Result<Self, Failure> {
        let (lock, tree) = (Some(lock().await?), Path::new(RUNTIME).join(name));
        remove(&tree);
        fs::create_dir(&tree).map_err(|error| cannot(&tree, &error))?;
        let disk = nix::sys::statvfs::statvfs(RUNTIME).map_err(|error| cannot(&tree, &error.into()))?;
        let free = u128::from(disk.blocks_available()) * u128::from(disk.fragment_size());
        let (id, subject) = git::fetch(repository).await?;
        let entries = entries(&git::list_files(&tree).await?);
        let links = entries.iter().filter(|(_, entry)| **entry == Entry::Link).map(|(path, _)| path.clone());
        git::write_files(&tree, &Vec::from_iter(links)).await?;
        Ok(Self { id, subject, tree, entries, used: 0, free: free.try_into().unwrap_or(u64::MAX), lock })
    }

    /// Writes these files and folders, if the commit has them. Returns whether any was new.
    pub(super) async fn take(&mut self, paths: impl IntoIterator<Item = &Path>) -> Result<bool, Failure> {
        let (mut open, mut seen) = (Vec::from_iter(paths.into_iter().map(Path::to_owned)), BTreeSet::new());
        let mut files = BTreeMap::new();
        while let Some(path) = open.pop() {
            let Some(path) = self.resolve(&path).filter(|path| seen.insert(path.clone())) else { continue };
            let above = path.ancestors().filter_map(|folder| self.entries.get_key_value(folder));
            let below = self.entries.range(path.clone()..).take_while(|(own, _)| own.starts_with(&path));
            for (own, entry) in above.filter(|_| !self.tree.join(&path).is_file()).chain(below) {
                match entry {
                    Entry::File(bytes) => drop(files.insert(own.clone(), *bytes)),
                    Entry::Link => open.push(self.tree.join(own)),
                    Entry::Submodule => return Err(not_fetched(own, "a submodule")),
                }
            }
        }
        self.write(&files).await?;
        match files.keys().find(|path| begins_with(&self.tree.join(path), LFS)) {
            Some(pointer) => Err(not_fetched(pointer, "a pointer of Git LFS")),
            None => Ok(!files.is_empty()),
        }
    }

    /// Writes all other files, because a command may read any of them.
    pub(super) async fn take_rest(&mut self) -> Result<(), Failure> {
        let files = self.entries.iter().filter_map(|(path, entry)| match entry {
            Entry::File(bytes) => Some((path.clone(), *bytes)),
            _ => None,
        });
        self.write(&files.collect()).await
    }

    /// Adds a file, unless the commit has it.
    pub(super) fn add(&self, path: &Path, content: &[u8]) -> Result<(), Failure> {
        let Some(path) = self.resolve(path).filter(|path| !self.entries.contains_key(path)) else {
            return Ok(());
        };
        let path = self.tree.join(path);
        let written =
            fs::create_dir_all(path.with_file_name("")).and_then(|()| atomic::write(&path, content, 0o600));
        written.map_err(|error| cannot(&path, &error))
    }

    /// No more files are needed.
    pub(super) fn complete(&mut self) {
        self.lock = None;
    }

    async fn write(&mut self, files: &BTreeMap<PathBuf, u64>) -> Result<(), Failure> {
        self.used += files.values().map(|bytes| bytes.next_multiple_of(PAGE)).sum::<u64>();
        if let Some((path, bytes)) =
            files.iter().max_by_key(|(_, bytes)| **bytes).filter(|_| self.used > self.free / 2)
        {
            let (used, free, bytes) = (small_size(self.used), small_size(self.free), small_size(*bytes));
            let message = format!(
                "the inventory and its stacks need {used} of the commit, but skep takes only half of the {free} that are \
                 free in /run; the largest file is {} with {bytes}",
                path.display()
            );
            return Err(Failure::usage(message).help("put large files on a share or into an image"));
        }
        git::write_files(&self.tree, &Vec::from_iter(files.keys().cloned())).await?;
        for name in files.keys() {
            let path = self.tree.join(name);
            if begins_with(&path, GIT_CRYPT) {
                let plain = git::smudge(&path, name).await?;
                atomic::write(&path, plain, 0o600).map_err(|error| cannot(&path, &error))?;
            }
            self.entries.remove(name);
        }
        Ok(())
    }

    /// The path in the repository, without links. None if it leads out of it. A relative path starts at its top.
    pub(super) fn resolve(&self, path: &Path) -> Option<PathBuf> {
        let parts =
            |path: &Path| Vec::from_iter(path.components().map(|part| PathBuf::from(part.as_os_str())));
        let (mut rest, mut links) = (VecDeque::from(parts(path)), 0..MOST_LINKS);
        let mut real = self.tree.clone();
        while let Some(part) = rest.pop_front() {
            match part.components().next()? {
                Component::CurDir => {}
                Component::ParentDir => drop(real.pop()),
                _ => real.push(part),
            }
            if let Ok(target) = fs::read_link(&real) {
                links.next()?;
                real.pop();
                parts(&target).into_iter().rev().for_each(|part| rest.push_front(part));
            }
        }
        real.strip_prefix(&self.tree).ok().map(Path::to_owned)
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        let _ = std::env::set_current_dir("/");
        remove(&self.tree);
    }
}

fn remove(tree: &Path) {
    let _ = fs::remove_dir_all(tree);
    for ending in ["index", "index.lock"] {
        let _ = fs::remove_file(tree.with_extension(ending));
    }
}

async fn lock() -> Result<Flock<File>, Failure> {
    let path = Path::new(RUNTIME).join("repository.lock");
    let mut wait = Wait::new("another fetch of the repository", Duration::from_secs(3600));
    loop {
        let file = File::create(&path).map_err(|error| cannot(&path, &error))?;
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return Ok(lock),
            Err(_) if wait.goes_on().await => {}
            Err(_) => {
                return Err(Failure::failed("another fetch of the repository has not ended within an hour"));
            }
        }
    }
}

/// Reads lines such as `100644 blob ID    12<tab>PATH`.
fn entries(listed: &[u8]) -> BTreeMap<PathBuf, Entry> {
    let entry = |line: &[u8]| {
        let tab = line.iter().position(|byte| *byte == b'\t')?;
        let mut words = std::str::from_utf8(&line[..tab]).ok()?.split_whitespace();
        let entry = match words.next()? {
            "120000" => Entry::Link,
            "160000" => Entry::Submodule,
            _ => Entry::File(words.last()?.parse().ok()?),
        };
        Some((PathBuf::from(OsStr::from_bytes(&line[tab + 1..])), entry))
    };
    listed.split(|byte| *byte == 0).filter_map(entry).collect()
}

fn begins_with(path: &Path, start: &[u8]) -> bool {
    let mut own = vec![0; start.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut own)).is_ok() && own == start
}

fn not_fetched(path: &Path, what: &str) -> Failure {
    Failure::usage(format!("{} is {what}, and `skep serve` does not fetch its content", path.display()))
        .help("commit the files themselves")
}

fn cannot(path: &Path, error: &io::Error) -> Failure {
    Failure::failed(format!("cannot write {}: {error}", path.display()))
}
