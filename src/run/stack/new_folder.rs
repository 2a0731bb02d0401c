//! Writes the folder of an imported stack in one step, and never over other files.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use skep_base::atomic;
use skep_import::stack::File;

use crate::run::failure::Failure;

/// A folder that goes again when this is dropped, unless it is kept or was there before.
#[must_use]
pub(super) struct NewFolder {
    /// The folder, and the new ones above it.
    created: Vec<PathBuf>,
}

impl NewFolder {
    pub(super) fn keep(mut self) {
        self.created.clear();
    }
}

impl Drop for NewFolder {
    fn drop(&mut self) {
        let Some((folder, above)) = self.created.split_first() else { return };
        let _ = fs::remove_dir_all(folder);
        let _ = above.iter().try_for_each(fs::remove_dir);
    }
}

/// The names that are links, each with its target. The files at these names are not written.
type Links = BTreeMap<PathBuf, PathBuf>;

/// A folder that has these files already is from a run that ended before it changed the inventory.
pub(super) fn write(
    folder: &Path,
    files: &BTreeMap<String, File>,
    links: &Links,
) -> Result<NewFolder, Failure> {
    if files.iter().all(|(path, file)| fs::read(folder.join(path)).is_ok_and(|there| there == file.content)) {
        return Ok(NewFolder { created: Vec::new() });
    }
    let above = folder.ancestors().skip(1).take_while(|path| !path.exists());
    let created = [folder].into_iter().chain(above).map(Path::to_owned).collect();
    create(folder, files, links).map_err(|error| match error.kind() {
        io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::AlreadyExists | io::ErrorKind::NotADirectory => {
            Failure::refused(format!("{} exists, and skep overwrites no file", folder.display()))
                .help("if it is from an earlier import that you do not need, remove it; or choose another folder with `--into FOLDER`")
        }
        _ => Failure::failed(format!("cannot write {}: {error}", folder.display())),
    })?;
    Ok(NewFolder { created })
}

fn create(folder: &Path, files: &BTreeMap<String, File>, links: &Links) -> io::Result<()> {
    let folder = std::path::absolute(folder)?;
    let parent = folder.parent().unwrap_or(&folder);
    fs::create_dir_all(parent)?;
    let unfinished = tempfile::Builder::new().prefix(atomic::UNFINISHED).tempdir_in(parent)?;
    // In this order, `.gitignore` is there before the first secret.
    for is_private in [false, true] {
        let own =
            files.iter().filter(|(path, _)| !links.keys().any(|link| Path::new(path).starts_with(link)));
        for (path, file) in own.filter(|(_, file)| file.is_private == is_private) {
            let path = unfinished.path().join(path);
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            atomic::write(&path, &file.content, file.mode.unwrap_or(if is_private { 0o600 } else { 0o644 }))?;
        }
    }
    for (name, target) in links {
        std::os::unix::fs::symlink(target, unfinished.path().join(name))?;
    }
    fs::set_permissions(unfinished.path(), fs::Permissions::from_mode(0o755))?;
    // This replaces only an empty folder.
    fs::rename(unfinished.path(), &folder)?;
    fs::File::open(parent)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::exit;

    #[test]
    fn a_folder_is_written_once_and_never_over_other_files() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("stacks/web");
        let files = |text: &str| {
            [("a/key".to_owned(), File { content: text.into(), is_private: true, mode: None })].into()
        };
        assert!(write(&folder, &files("dropped"), &Links::new()).is_ok());
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 0);
        assert!(write(&folder, &files("one"), &Links::new()).map(NewFolder::keep).is_ok());
        assert!(write(&folder, &files("one"), &Links::new()).is_ok());
        assert!(
            write(&folder, &files("two"), &Links::new()).is_err_and(|failure| failure.code == exit::REFUSED)
        );
        assert_eq!(fs::read(folder.join("a/key")).unwrap(), b"one");
        assert_eq!(folder.join("a/key").metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(home.path().join("stacks")).unwrap().count(), 1);
    }
}
