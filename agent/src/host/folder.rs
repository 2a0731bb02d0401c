//! Reads and writes in folders that other users can change.
//!
//! Such a user can replace any part of a path by a link, at any moment. So each part is opened from the folder above it
//! without following links, and owners and modes are set by file handle. `openat2` does the same in one call, but the
//! vendor kernels of many boards are too old for it.

use std::ffi::{OsStr, OsString};
use std::fs::{File, Metadata, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Component, Path};

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag, openat, readlinkat, renameat};
use nix::sys::stat::{Mode, mkdirat};
use nix::unistd::{UnlinkatFlags, fchownat, symlinkat, unlinkat};

use crate::host::platform::ONLY_METADATA;
use crate::host::{Host, kind_of};

/// How many links a path may lead through. The kernel has the same limit.
const MOST_LINKS: u32 = 40;

/// An open folder. It stays the same folder if its path changes.
#[derive(Debug)]
pub(crate) struct Folder(File);

/// What to do about folders of a path that do not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    /// Fail with [`ErrorKind::NotFound`].
    Fail,
    /// Create them with mode 0755.
    Create,
}

impl Host {
    /// Opens a folder. Follows only links that root has made in its own folders, such as `/lib`.
    ///
    /// Fails with [`ErrorKind::NotADirectory`] if anything else is in the way.
    pub(crate) fn folder(&self, path: &Path, missing: Missing) -> io::Result<Folder> {
        let top = Folder::open(&self.root)?;
        let root = top.0.metadata()?.uid();
        let (mut folder, mut rest, mut links) = (top, path.to_owned(), 0);
        loop {
            let mut parts = rest.components();
            let Some(part) = parts.next() else { return Ok(folder) };
            let mut after = parts.as_path().to_owned();
            if part == Component::RootDir {
                folder = Folder::open(&self.root)?;
            } else if links < MOST_LINKS && folder.has_link_of(root, part.as_os_str())? {
                links += 1;
                after = Path::new(&readlinkat(&folder.0, part.as_os_str())?).join(after);
            } else {
                folder = folder.child(part.as_os_str(), missing)?;
            }
            rest = after;
        }
    }
}

impl Folder {
    /// Opens a folder whose path only root can change.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        File::open(path).map(Self)
    }

    /// Whether `name` is a link that no other user than `owner` can have put here.
    fn has_link_of(&self, owner: u32, name: &OsStr) -> io::Result<bool> {
        let Some(link) = self.metadata(name)?.filter(Metadata::is_symlink) else { return Ok(false) };
        let folder = self.0.metadata()?;
        let is_closed = folder.mode() & 0o002 == 0 && (folder.mode() & 0o020 == 0 || folder.gid() == owner);
        Ok(link.uid() == owner && folder.uid() == owner && is_closed)
    }

    /// Opens a folder in this one. Fails with [`ErrorKind::NotADirectory`] if something else has the name.
    pub(crate) fn child(&self, name: &OsStr, missing: Missing) -> io::Result<Self> {
        match self.open_at(name, OFlag::O_DIRECTORY) {
            Ok(folder) => Ok(Self(folder)),
            Err(Errno::ENOENT) if missing == Missing::Create => {
                mkdirat(&self.0, name, Mode::from_bits_truncate(0o755))?;
                self.child(name, Missing::Fail)
            }
            Err(Errno::ENOTDIR | Errno::ELOOP) => {
                let kind = self.metadata(name)?.as_ref().map_or("gone", kind_of);
                Err(io::Error::new(ErrorKind::NotADirectory, format!("`{}` is {kind}", name.display())))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The metadata of what has this name, of the link itself if it is one. None if there is nothing.
    pub(crate) fn metadata(&self, name: &OsStr) -> io::Result<Option<Metadata>> {
        match openat(&self.0, name, ONLY_METADATA | OFlag::O_CLOEXEC, Mode::empty()).map(File::from) {
            Err(Errno::ENOENT) => Ok(None),
            there => there?.metadata().map(Some),
        }
    }

    /// The content of a plain file. None if there is nothing.
    pub(crate) fn read(&self, name: &OsStr) -> io::Result<Option<Vec<u8>>> {
        // Opening a pipe would wait for its other end.
        let mut file = match self.open_at(name, OFlag::O_NONBLOCK) {
            Err(Errno::ENOENT) => return Ok(None),
            file => file?,
        };
        if !file.metadata()?.is_file() {
            return Err(io::Error::other("is not a plain file"));
        }
        let mut content = Vec::new();
        file.read_to_end(&mut content).map(|_| Some(content))
    }

    /// Writes a file. At any moment, even after a power failure, the whole old file or the whole new one is there.
    pub(crate) fn write(&self, name: &OsStr, bytes: &[u8], mode: u32, uid: u32, gid: u32) -> io::Result<()> {
        let temporary = temporary_name(name);
        self.remove_file(&temporary)?;
        let written = || {
            let mut file = self.open_at(&temporary, OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL)?;
            file.write_all(bytes)?;
            set_rights(&file, mode, uid, gid)?;
            file.sync_all()?;
            renameat(&self.0, temporary.as_os_str(), &self.0, name)?;
            self.0.sync_all()
        };
        written().inspect_err(|_| drop(self.remove_file(&temporary)))
    }

    /// Makes a link, in the place of any file or link that has its name.
    pub(crate) fn link(&self, name: &OsStr, target: &Path, uid: u32, gid: u32) -> io::Result<()> {
        let temporary = temporary_name(name);
        self.remove_file(&temporary)?;
        symlinkat(target, &self.0, temporary.as_os_str())?;
        fchownat(
            &self.0,
            temporary.as_os_str(),
            Some(uid.into()),
            Some(gid.into()),
            AtFlags::AT_SYMLINK_NOFOLLOW,
        )?;
        renameat(&self.0, temporary.as_os_str(), &self.0, name)?;
        self.0.sync_all()
    }

    /// Sets the mode and the owner of this folder.
    pub(crate) fn set_rights(&self, mode: u32, uid: u32, gid: u32) -> io::Result<()> {
        set_rights(&self.0, mode, uid, gid)
    }

    /// Removes a file. Does nothing if there is none.
    pub(crate) fn remove_file(&self, name: &OsStr) -> io::Result<()> {
        match unlinkat(&self.0, name, UnlinkatFlags::NoRemoveDir) {
            Ok(()) => self.0.sync_all(),
            Err(Errno::ENOENT) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Gives a file or a link another name in this folder.
    pub(crate) fn rename(&self, old: &OsStr, new: &OsStr) -> io::Result<()> {
        renameat(&self.0, old, &self.0, new)?;
        self.0.sync_all()
    }

    /// Removes an empty folder.
    pub(crate) fn remove_folder(&self, name: &OsStr) -> io::Result<()> {
        Ok(unlinkat(&self.0, name, UnlinkatFlags::RemoveDir)?)
    }

    fn open_at(&self, name: &OsStr, flags: OFlag) -> nix::Result<File> {
        let flags = flags | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
        openat(&self.0, name, flags, Mode::S_IRUSR | Mode::S_IWUSR).map(File::from)
    }
}

/// The name is always the same, so that a file that a killed run left behind is replaced. The dot keeps exports.d, sysctl.d
/// and similar directories from reading the file.
fn temporary_name(name: &OsStr) -> OsString {
    OsString::from_iter([".".as_ref(), name, ".skep".as_ref()])
}

fn set_rights(file: &File, mode: u32, uid: u32, gid: u32) -> io::Result<()> {
    fchown(file, Some(uid), Some(gid))?;
    // After the owner, since a change of owner clears the set-id bits.
    file.set_permissions(Permissions::from_mode(mode))
}
