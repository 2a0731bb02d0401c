//! Checks paths. Paths on this computer may be relative to the inventory's folder. Paths on nodes must be absolute.

use std::path::{Component, Path, PathBuf};

use super::Checker;
use crate::load::HOME;
use crate::located_value::Spot;

/// A variable of the shell in a path, apart from the home at its beginning.
fn variable_in(path: &Path) -> Option<String> {
    let rest = HOME.iter().find_map(|home| path.strip_prefix(home).ok()).unwrap_or(path).to_str()?;
    let start = rest
        .match_indices('$')
        .map(|(at, _)| at)
        .find(|at| rest[at + 1..].starts_with(|c: char| c.is_ascii_alphabetic() || c == '_' || c == '{'))?;
    let end = rest[start..].find(|c: char| !(c.is_ascii_alphanumeric() || "$_{}".contains(c)));
    Some(rest[start..end.map_or(rest.len(), |end| start + end)].to_owned())
}

/// If a share covered one of these directories, the node would stop working.
const SYSTEM: [&str; 16] = [
    "/bin",
    "/boot",
    "/dev",
    "/etc",
    "/home",
    "/lib",
    "/lib64",
    "/proc",
    "/root",
    "/run",
    "/sbin",
    "/sys",
    "/tmp",
    "/usr",
    "/var",
    "/var/lib/docker",
];

impl Checker<'_> {
    /// A file on this computer. `~/` and `$HOME/` are the user's home. Other relative paths start at the inventory's
    /// folder.
    pub(super) fn local_path(&mut self, path: &Spot<PathBuf>) -> PathBuf {
        let Some(expanded) = self.surroundings.expand(path) else {
            let home = path.iter().next().unwrap_or_default();
            let message = format!("`{}` in `{}` cannot be resolved", home.display(), path.display());
            self.error(
                path,
                message,
                "only your own `~/` works, and only if HOME is set; write the full path",
            );
            return path.value.clone();
        };
        let text = path.to_string_lossy();
        if text.contains(char::is_control) {
            let message = format!("the path `{}` contains a control character", text.escape_debug());
            self.error(
                path,
                message,
                "in double quotes, `\\` begins an escape such as `\\n`; use single quotes",
            );
        }
        if let Some(variable) = variable_in(path) {
            let message = format!("skep does not replace `{variable}` in a path");
            self.warn(path, message, "write the full path; only `~/` and `$HOME/` at its beginning work");
        }
        expanded
    }

    pub(super) fn local_paths<'p>(
        &mut self,
        paths: impl IntoIterator<Item = &'p Spot<PathBuf>>,
    ) -> Vec<PathBuf> {
        paths.into_iter().map(|path| self.local_path(path)).collect()
    }

    /// A directory on a node, without doubled or trailing slashes.
    pub(super) fn node_path(&mut self, path: &Spot<String>, what: &str) -> PathBuf {
        let written = Path::new(&path.value);
        let trouble = match () {
            () if !path.starts_with('/') => Some("is not absolute"),
            () if written.components().any(|part| part == Component::ParentDir) => Some("contains `..`"),
            () => path.contains(char::is_control).then_some("contains a control character"),
        };
        if let Some(trouble) = trouble {
            let message = format!("the {what} `{}` {trouble}", path.escape_debug());
            self.error(path, message, "write the full path, beginning with `/`");
        }
        written.components().collect()
    }

    /// A mount point. It must not cover a directory that the node needs.
    pub(super) fn mount_point(&mut self, path: &Spot<String>) -> PathBuf {
        let point = self.node_path(path, "mount point");
        let covers = point == Path::new("/") || SYSTEM.iter().any(|system| point == Path::new(system));
        let kernel = ["/proc", "/sys", "/dev"].iter().any(|root| point.starts_with(root));
        if path.starts_with('/') && (covers || kernel) {
            let message = format!("mounting at `{}` would cover a part of the system", path.value);
            self.error(path, message, "choose a separate directory, for example `/mnt/shared`");
        }
        point
    }
}
