//! Creates folders in shares.

use std::path::{Path, PathBuf};

use skep_agent::host::Fault;
use skep_base::words::shell_word;
use skep_exec::fleet::HostSession;
use skep_stack::plan::Folder;

use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;

/// Shell function that creates a folder. Users of a share can replace any part of the path by a link, at any moment. So
/// it enters each part, checks where it is, and then changes only its working directory.
const MAKE: &str = r#"set -e
make() {
    [ "$1" ] || { cd /; return; }
    make "${1%/*}"
    # A client may remember that the folder was missing.
    stat --cached=never . >/dev/null 2>&1 || true
    new=
    [ -e "./${1##*/}" ] || { mkdir "./${1##*/}"; new=$(stat -c '%u:%g %a' .); }
    cd -P "./${1##*/}"
    [ "$(env pwd -P)" = "$1" ] || { echo "$1 is behind a link" >&2; exit 1; }
    [ -z "$new" ] || adopt "${new% *}" "${new#* }"
}
"#;

/// Shell function that gives a new folder the owner and the mode of the folder above it.
const ADOPT: &str = r#"adopt() { chown "$1" .; chmod "$2" .; }
"#;

/// Through a mount, the server chooses the owner.
const ADOPT_NOTHING: &str = "adopt() { :; }\n";

/// The most that the script may print, in bytes.
const MOST_PRINTED: u64 = 64 << 10;

/// Creates folders in shares, on their servers. Each gets the owner and mode of the folder that it is in.
pub(crate) async fn make(connections: Connections<'_>, folders: &[Folder]) -> Result<(), Failure> {
    let make = async |session: &HostSession| {
        let own = folders.iter().filter(|folder| folder.node == *session.node());
        session.output_of(&script(ADOPT, own.map(|folder| folder.path.as_path())), MOST_PRINTED).await
    };
    for (node, made) in
        connections.on_nodes(|node| folders.iter().any(|folder| folder.node == *node), make).await
    {
        made.map_err(|fault| Failure::failed(format!("cannot create a folder on {node}: {fault}")))?;
    }
    Ok(())
}

/// Creates a folder in the share that a node has mounted `at`.
pub(crate) async fn make_through_mount(session: &HostSession, at: &Path, folder: &Path) -> Result<(), Fault> {
    session.output_of(&script_for_mount(at, folder), MOST_PRINTED).await.map(drop)
}

/// A mount whose server is off never answers, so the script has a time limit.
fn script_for_mount(at: &Path, folder: &Path) -> String {
    let at = shell_word(&at.to_string_lossy());
    let make = script(ADOPT_NOTHING, [folder].into_iter());
    let all = format!("mountpoint -q -- {at} || {{ echo 'the share is not mounted' >&2; exit 1; }}\n{make}");
    format!("timeout -k 2 60 sh -c {}", shell_word(&all))
}

fn script<'p>(adopt: &str, paths: impl Iterator<Item = &'p Path>) -> String {
    let call = |path: &Path| {
        let plain: PathBuf = path.components().collect();
        format!("make {}\n", shell_word(&plain.to_string_lossy()))
    };
    paths.map(call).fold(format!("{MAKE}{adopt}"), |script, call| script + &call)
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::process::Command;

    use super::*;

    #[test]
    fn folders_are_like_the_one_above_and_never_behind_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let share = folder.path().canonicalize().unwrap();
        fs::set_permissions(&share, fs::Permissions::from_mode(0o770)).unwrap();
        let make = |name: &str| {
            let script = script(ADOPT, [share.join(name).as_path()].into_iter());
            Command::new("sh").args(["-c", &script]).output().unwrap().status.success()
        };
        assert!(make("web/-a b/") && make("web/-a b"));
        assert_eq!(fs::metadata(share.join("web/-a b")).unwrap().permissions().mode() & 0o777, 0o770);
        symlink("web", share.join("link")).unwrap();
        assert!(!make("link") && !make("link/new") && !share.join("web/new").exists());
    }

    #[test]
    fn no_folder_is_made_without_the_mount_or_behind_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let share = folder.path().canonicalize().unwrap();
        let make = |at: &Path, name: &str| {
            let script = script_for_mount(at, &share.join(name));
            Command::new("sh").args(["-c", &script]).output().unwrap().status.success()
        };
        assert!(!make(&share, "web") && !share.join("web").exists());
        assert!(make("/".as_ref(), "web/it's") && share.join("web/it's").is_dir());
        symlink("web", share.join("link")).unwrap();
        assert!(!make("/".as_ref(), "link/new") && !share.join("web/new").exists());
    }
}
