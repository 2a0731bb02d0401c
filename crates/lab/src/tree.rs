//! Removes trees of files, but never the files of another file system that is mounted in one.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use skep_base::words::typed_word;

use super::error::{LabError, at};

/// Removes a file or a tree, if there is one. Fails without a change if something is mounted there.
pub(super) fn remove(path: &Path) -> Result<(), LabError> {
    require_no_mounts(path)?;
    let result = match path.symlink_metadata() {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    };
    at(result, "remove", path)
}

/// Fails if something is mounted at or below this folder. Accepts a symbolic link, whose removal keeps the target.
pub(super) fn require_no_mounts(folder: &Path) -> Result<(), LabError> {
    if !folder.symlink_metadata().is_ok_and(|found| found.is_dir()) {
        return Ok(());
    }
    let real = at(folder.canonicalize(), "find", folder)?;
    // Device numbers would not show a bind mount from the same disk.
    let table = Path::new("/proc/thread-self/mounts");
    let points = mount_points(&at(fs::read(table), "read", table)?);
    // Later mounts cover earlier ones, so they must be unmounted first.
    let inside = points.iter().rev().filter(|point| point.starts_with(&real));
    let words = Vec::from_iter(inside.map(|point| typed_word(&point.to_string_lossy())));
    if words.is_empty() {
        return Ok(());
    }
    let cause = format!(
        "a file system is mounted in it, and would lose its files: run `umount {}`, and try again",
        words.join(" ")
    );
    at(Err(io::Error::other(cause)), "remove", folder)
}

/// The second field of each line in a table of mounts (fstab(5)).
fn mount_points(table: &[u8]) -> Vec<PathBuf> {
    let lines = table.split(|byte| *byte == b'\n');
    lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(1)).map(unescape).collect()
}

/// Decodes a path in which the kernel wrote blanks and backslashes as octal numbers, such as `\040`.
fn unescape(field: &[u8]) -> PathBuf {
    let mut path = Vec::new();
    let mut rest = field;
    loop {
        let (byte, tail) = match rest {
            [b'\\', a @ b'0'..=b'3', b @ b'0'..=b'7', c @ b'0'..=b'7', tail @ ..] => {
                ((a - b'0') * 64 + (b - b'0') * 8 + (c - b'0'), tail)
            }
            [byte, tail @ ..] => (*byte, tail),
            [] => return OsString::from_vec(path).into(),
        };
        path.push(byte);
        rest = tail;
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::super::testing::{bind, with_private_mounts};
    use super::*;

    #[test]
    fn mount_points_are_decoded() {
        let table = b"proc /proc proc rw 0 0\n/dev/sda /a\\040b\\134040 ext4 rw 0 0\n";
        assert_eq!(mount_points(table), [Path::new("/proc"), Path::new("/a b\\040")]);
    }

    #[test]
    fn only_a_mount_in_the_tree_itself_stops_its_removal() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        for name in ["data", "tree", "tree2"] {
            fs::create_dir(path(name)).unwrap();
        }
        fs::write(path("data/photo"), "").unwrap();
        symlink(dir.path(), path("alias")).unwrap();
        symlink(path("tree2"), path("link")).unwrap();
        with_private_mounts(|| {
            bind(&path("data"), &path("tree2"));
            remove(&path("tree2")).unwrap_err();
            remove(&path("alias/tree2")).unwrap_err();
            remove(&path("tree")).unwrap();
            remove(&path("link")).unwrap();
            assert!(!path("tree").exists() && !path("link").exists());
        });
        assert!(path("data/photo").exists());
    }
}
