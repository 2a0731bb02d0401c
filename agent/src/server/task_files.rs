//! `skep-agent task-files SERVICE…`: reports what the running tasks of these services have stored on this node.
//!
//! The limited login of `skep serve` may run it too. So it takes no path, and reports no file but those that the tasks bind.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_docker::Container;

use super::Streams;
use super::measure::{self, Contents, if_there, is_local, mount_table};
use crate::backup::folders::folder_name;
use crate::backup::volume::{Volume, VolumeKind};
use crate::facts::hardware::Hardware;
use crate::facts::usage::Anonymous;
use crate::host::http::{self, SOCKET};
use crate::host::mounts::Row;
use crate::host::{Fault, Host};

/// The first word of the command.
pub const COMMAND: &str = "task-files";
const LIMIT: Duration = Duration::from_secs(25);
/// A larger volume is only counted in part.
const MOST_FILES: u64 = 100_000;

/// The answer of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskFiles {
    /// The named volumes, and the folders that the tasks write to, which have files on this node itself or cannot be read.
    pub filled: Vec<String>,
    /// The anonymous volumes of the tasks.
    pub anonymous: Vec<Anonymous>,
    /// The names of the containers that run and are not tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standalone: Vec<String>,
    /// Whether a new task waits until its predecessor has ended.
    #[serde(default)]
    pub has_one_writer: bool,
    /// The paths that the tasks bind, and that are gone. A running task keeps them, but its successor cannot start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_binds: Vec<PathBuf>,
    /// The disks and devices of the node. None from an older agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hardware: Option<Hardware>,
    /// The anonymous volumes that cannot be read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread: Vec<Fault>,
}

pub(super) fn run(services: &[&str]) -> io::Result<()> {
    let mut streams = Streams::greet()?;
    streams.output.write_all(&serde_json::to_vec(&read(services)?)?)
}

fn read(services: &[&str]) -> io::Result<TaskFiles> {
    let get = |path: &str| http::get(Path::new(SOCKET), path, LIMIT).map_err(io::Error::other);
    let containers = get("/containers/json")?;
    let volumes = Volume::all(&get("/volumes")?, &containers);
    let table = mount_table()?;
    let named = volumes.iter().filter(|volume| volume.kind == VolumeKind::Local);
    let mut paths: Vec<_> = named.map(|volume| (volume.name.clone(), volume.path.clone())).collect();
    let mut anonymous = Vec::new();
    let mut unread = Vec::new();
    let mut lost_binds = Vec::new();
    for container in Container::all(&containers) {
        let Some(service) = container.service().filter(|service| services.contains(service)) else {
            continue;
        };
        let bound = container.mounts().filter(|mount| mount.is_bind()).filter_map(|mount| mount.source());
        lost_binds.extend(bound.map(PathBuf::from).filter(|path| is_gone(path, &table)));
        for mount in container.mounts().filter(|mount| mount.is_writable()) {
            let volume = volumes.iter().find(|volume| Some(&*volume.name) == mount.volume());
            let folder = volume.map_or_else(|| folder_name(mount.source()?), |volume| volume.binds.clone());
            paths.extend(folder.map(|folder| (folder.clone(), folder.into())));
            if let Some(Volume { name, path, kind: VolumeKind::Anonymous, .. }) = volume {
                let Contents { files, bytes, .. } = match count(path, MOST_FILES, &table) {
                    Ok(contents) => contents,
                    Err(error) => {
                        unread.push(Fault::new(format!("an anonymous volume of {service}"), error));
                        continue;
                    }
                };
                let target = mount.destination().unwrap_or_default().to_owned();
                anonymous.push(Anonymous {
                    service: service.to_owned(),
                    name: name.clone(),
                    target,
                    files,
                    bytes,
                });
            }
        }
    }
    paths.retain(|(_, path)| !count(path, 1, &table).is_ok_and(|found| found.files == 0));
    let standalone = Container::all(&containers).filter(|it| it.service().is_none());
    let standalone = standalone.map(|it| it.name().to_owned()).collect();
    let filled = paths.into_iter().map(|(name, _)| name).collect();
    Ok(TaskFiles {
        filled,
        anonymous,
        standalone,
        has_one_writer: crate::devices::has_one_writer(),
        lost_binds,
        unread,
        hardware: Some(Hardware::read(&Host::real())),
    })
}

/// Whether a path does not exist. That is not known on a file server, because its mount may hang.
fn is_gone(path: &Path, table: &[Row]) -> bool {
    is_local(path, table) && path.try_exists().is_ok_and(|exists| !exists)
}

/// The files that the node itself has at a path. It does not enter the mounts of file servers, which may hang.
fn count(path: &Path, most: u64, table: &[Row]) -> io::Result<Contents> {
    if is_local(path, table)
        && let Some(real) = if_there(fs::canonicalize(path))?
        && is_local(&real, table)
    {
        return measure::count(real, most, &|path| is_local(path, table));
    }
    Ok(Contents::default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::mounts;

    fn count(path: &Path, most: u64, table: &[Row]) -> (u64, u64) {
        let found = super::count(path, most, table).unwrap();
        (found.files, found.bytes)
    }

    #[test]
    fn only_files_of_the_node_itself_count() {
        let (root, _) = crate::host::tests::host(&[("/db/a/rows", "123"), ("/db/nas/film", "45")]);
        let root = root.path().canonicalize().unwrap();
        std::os::unix::fs::symlink("db/nas", root.join("link")).unwrap();
        let table: Vec<_> =
            mounts::rows(&format!("1 1 0:9 / {}/db/nas rw - nfs4 nas:/ rw", root.display())).collect();
        assert_eq!(
            ["db", "db/nas", "link", "none"].map(|path| count(&root.join(path), 9, &table)),
            [(1, 3), (0, 0), (0, 0), (0, 0)]
        );
        assert_eq!(count(&root.join("db"), 9, &[]), (2, 5));
    }
}
