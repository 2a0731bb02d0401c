//! Creates folders in shares, on their servers.

use std::path::{Path, PathBuf};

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
    new=
    [ -e "./${1##*/}" ] || { mkdir "./${1##*/}"; new=$(stat -c '%u:%g %a' .); }
    cd -P "./${1##*/}"
    [ "$(env pwd -P)" = "$1" ] || { echo "$1 is behind a link" >&2; exit 1; }
    [ -z "$new" ] || { chown "${new% *}" .; chmod "${new#* }" .; }
}
"#;

/// The most that the script may print, in bytes.
const MOST_PRINTED: u64 = 64 << 10;

/// Creates folders in shares. Each gets the owner and mode of the folder that it is in.
pub(crate) async fn make(connections: Connections<'_>, folders: &[Folder]) -> Result<(), Failure> {
    let make = async |session: &HostSession| {
        let own = folders.iter().filter(|folder| folder.node == *session.node());
        session.output_of(&script(own.map(|folder| folder.path.as_path())), MOST_PRINTED).await
    };
    for (node, made) in
        connections.on_nodes(|node| folders.iter().any(|folder| folder.node == *node), make).await
    {
        made.map_err(|fault| Failure::failed(format!("cannot create a folder on {node}: {fault}")))?;
    }
    Ok(())
}

fn script<'p>(paths: impl Iterator<Item = &'p Path>) -> String {
    let call = |path: &Path| {
        let plain: PathBuf = path.components().collect();
        format!("make {}\n", shell_word(&plain.to_string_lossy()))
    };
    paths.map(call).fold(MAKE.to_owned(), |script, call| script + &call)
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
            let script = script([share.join(name).as_path()].into_iter());
            Command::new("sh").args(["-c", &script]).output().unwrap().status.success()
        };
        assert!(make("web/-a b/") && make("web/-a b"));
        assert_eq!(fs::metadata(share.join("web/-a b")).unwrap().permissions().mode() & 0o777, 0o770);
        symlink("web", share.join("link")).unwrap();
        assert!(!make("link") && !make("link/new") && !share.join("web/new").exists());
    }
}
