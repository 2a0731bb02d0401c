//! Finds containers that started before a share was mounted. They keep using the directory below the mount point.
//!
//! A container that binds a directory sees what was there when the container started. Its own mount table shows which
//! directory of which file system this is.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
// The ID of a container has the form of the name of an anonymous volume.
use skep_docker::is_anonymous as is_id;

use crate::facts::read::{mount_table, names_in, value};
use crate::host::mounts::{Row, covering};
use crate::host::{Host, text};

/// A container that uses the directory below a mount point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bound {
    /// The mount point on the host.
    pub point: PathBuf,
    /// The bound directory, as a path on the host.
    pub from: PathBuf,
    /// The path in the container.
    pub at: PathBuf,
    /// One of its processes.
    pub pid: u32,
    /// That process's name.
    pub name: String,
    /// The first digits of the container's ID. None if it is not one of Docker's.
    pub container: Option<String>,
}

/// Searches all mount namespaces except the host's own.
pub(super) fn read(host: &Host, points: &[PathBuf], table: &[Row]) -> Vec<Bound> {
    let below: Vec<_> = points.iter().filter_map(|point| Some((point, below(point, table)?))).collect();
    if below.is_empty() {
        return Vec::new();
    }
    let mut bound = Vec::new();
    let mut namespaces = namespaces(host);
    if let Ok(own) = fs::read_link(host.path("/proc/self/ns/mnt")) {
        namespaces.remove(&own);
    }
    for pid in namespaces.into_values().filter_map(|pids| pids.into_iter().min()) {
        for row in mount_table(host, &pid.to_string()) {
            let found = below.iter().find_map(|(point, (device, directory))| {
                let rest = row.root.strip_prefix(directory).ok().filter(|_| row.device == *device)?;
                Some(((*point).clone(), joined(point, rest)))
            });
            let Some((point, from)) = found else { continue };
            let name = value(host, &format!("/proc/{pid}/comm"));
            let container = container(&text(host, &format!("/proc/{pid}/cgroup")));
            bound.push(Bound { point, from, at: row.at, pid, name, container });
        }
    }
    bound
}

/// The directory below a mount point: its device, and its path in that device's file system.
fn below(point: &Path, table: &[Row]) -> Option<(String, PathBuf)> {
    let under: Vec<Row> = table.iter().filter(|row| row.at != point).cloned().collect();
    let row = covering(&under, point)?;
    Some((row.device.clone(), joined(&row.root, point.strip_prefix(&row.at).ok()?)))
}

/// Joins two paths. Adds no slash at the end if `rest` is empty.
pub(super) fn joined(path: &Path, rest: &Path) -> PathBuf {
    if rest.as_os_str().is_empty() { path.to_owned() } else { path.join(rest) }
}

/// The processes of each mount namespace.
pub(super) fn namespaces(host: &Host) -> BTreeMap<PathBuf, Vec<u32>> {
    let mut found: BTreeMap<PathBuf, Vec<u32>> = BTreeMap::new();
    for pid in names_in(host, "/proc").iter().filter_map(|name| name.parse::<u32>().ok()) {
        if let Ok(namespace) = fs::read_link(host.path(format!("/proc/{pid}/ns/mnt"))) {
            found.entry(namespace).or_default().push(pid);
        }
    }
    found
}

/// The container's ID in a cgroup: `…/docker-<ID>.scope` with the systemd driver, `/docker/<ID>` without it.
pub(super) fn container(cgroup: &str) -> Option<String> {
    cgroup
        .split(['/', '\n'])
        .map(|part| part.strip_circumfix("docker-", ".scope").unwrap_or(part))
        .find(|word| is_id(word))
        .map(|id| id[..12].to_owned())
}

#[cfg(test)]
mod tests {
    use crate::host::mounts::rows;
    use std::os::unix::fs::symlink;

    use super::*;

    const ID: &str = "3f4e8a9b0c1d2e3f4a5b6c7d8e9f00112233445566778899aabbccddeeff0011";

    #[test]
    fn containers_are_known_by_their_control_group() {
        for (cgroup, id) in [
            (format!("0::/system.slice/docker-{ID}.scope\n"), Some("3f4e8a9b0c1d")),
            (format!("12:cpu:/docker/{ID}\n0::/docker/{ID}\n"), Some("3f4e8a9b0c1d")),
            ("0::/system.slice/ssh.service\n".to_owned(), None),
            (String::new(), None),
        ] {
            assert_eq!(container(&cgroup).as_deref(), id, "{cgroup}");
        }
    }

    #[test]
    fn what_lies_below_a_mount_point_is_known_by_its_device() {
        let table: Vec<Row> = rows(
            "22 1 8:1 /@root / rw - btrfs /dev/sda1 rw\n\
             30 22 8:2 / /mnt rw - ext4 /dev/sdb1 rw\n\
             40 30 0:50 / /mnt/shared rw - nfs4 10.0.0.1:/x rw\n",
        )
        .collect();
        let below = |point| {
            below(Path::new(point), &table).map(|(device, path)| (device, path.display().to_string()))
        };
        assert_eq!(below("/mnt/shared"), Some(("8:2".to_owned(), "/shared".to_owned())));
        assert_eq!(below("/data"), Some(("8:1".to_owned(), "/@root/data".to_owned())));
        assert_eq!(below("/mnt"), Some(("8:1".to_owned(), "/@root/mnt".to_owned())));
    }

    #[test]
    fn a_container_that_came_before_the_mount_is_found() {
        let root = tempfile::tempdir().unwrap();
        let own = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n40 22 0:50 / /mnt/shared rw - nfs4 10.0.0.1:/x rw\n";
        let early =
            "70 1 0:60 / / rw - overlay overlay rw\n71 70 8:1 /mnt/shared/web /data rw - ext4 /dev/sda1 rw\n";
        let late = "80 1 0:61 / / rw - overlay overlay rw\n81 80 0:50 / /data rw - nfs4 10.0.0.1:/x rw\n";
        for (pid, namespace, table) in [
            ("self", "mnt:[1]", own),
            ("1", "mnt:[1]", own),
            ("90", "mnt:[2]", early),
            ("91", "mnt:[2]", early),
            ("95", "mnt:[3]", late),
        ] {
            let folder = root.path().join("proc").join(pid);
            fs::create_dir_all(folder.join("ns")).unwrap();
            symlink(namespace, folder.join("ns/mnt")).unwrap();
            fs::write(folder.join("mountinfo"), table).unwrap();
            fs::write(folder.join("comm"), "nginx\n").unwrap();
            fs::write(folder.join("cgroup"), format!("0::/system.slice/docker-{ID}.scope\n")).unwrap();
        }
        let table: Vec<Row> = rows(own).collect();
        let found = read(&Host::at(root.path()), &["/mnt/shared".into()], &table);
        let [bound] = &found[..] else { panic!("{found:?}") };
        assert_eq!(
            (bound.pid, bound.name.as_str(), bound.container.as_deref()),
            (90, "nginx", Some("3f4e8a9b0c1d"))
        );
        assert_eq!(
            (bound.from.as_path(), bound.at.as_path()),
            (Path::new("/mnt/shared/web"), Path::new("/data"))
        );
        assert!(read(&Host::at(root.path()), &["/mnt/else".into()], &table).is_empty());
    }
}
