//! Finds containers that keep what the host no longer has: a mount, or a file that was replaced. Their files are
//! outdated or out of reach.

use std::collections::BTreeSet;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use skep_docker::ContainerFile;

use super::super::path::{End, follow};
use super::{docker, is_nfs};
use crate::facts::read::mount_table;
use crate::host::Host;
use crate::host::mounts::{Row, covering};

/// How the kernel marks a bound file or directory that was deleted or replaced.
const DELETED: &[u8] = b"//deleted";

/// A container that keeps an old mount, or the old version of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    /// The first digits of its ID.
    pub id: String,
    /// The name of its service, or else its own.
    pub name: String,
    /// Whether it belongs to a service of the swarm.
    pub service: bool,
    /// The source of the old mount: `192.168.2.1:/srv`.
    pub source: String,
    /// The directory or file of the host that the container binds.
    pub from: PathBuf,
    /// Whether the host has nothing at this path now.
    pub gone: bool,
}

/// Searches the running containers for mounts of other computers that the host no longer has. Below `points`, it also
/// finds all other outdated mounts. The second list is of files and directories that were replaced or deleted.
pub(super) fn read(
    host: &Host,
    table: &[Row],
    roots: &BTreeSet<PathBuf>,
    points: &[PathBuf],
) -> (Vec<Kept>, Vec<Kept>) {
    let (mut kept, mut replaced) = (Vec::new(), Vec::new());
    for (id, folder) in docker::folders(host, table, roots, "containers") {
        let it = docker::json(host, &folder.join("config.v2.json"));
        let it = ContainerFile(&it);
        let Some(pid) = it.pid() else { continue };
        let bound = it.mounts().filter(|mount| mount.is_bind());
        let bound: Vec<_> = bound.filter_map(|mount| mount.destination().zip(mount.source())).collect();
        if bound.is_empty() {
            continue;
        }
        let own = mount_table(host, &pid.to_string());
        for (at, from) in bound {
            let from = Path::new(from);
            let Some(row) = own.iter().rfind(|row| row.at == Path::new(at)) else { continue };
            let found = match row.root.as_os_str().as_bytes().ends_with(DELETED) {
                _ if is_old(row, from, table, points) => &mut kept,
                true => &mut replaced,
                false => continue,
            };
            let (name, service) = docker::name(it);
            let source = match is_nfs(&row.info.fstype) {
                true => row.info.source.clone(),
                false => row.root.display().to_string(),
            };
            let gone = follow(host, table, from).1 == End::Absent;
            let id = id.chars().take(12).collect();
            found.push(Kept { id, name, service, source, from: from.into(), gone });
        }
    }
    (kept, replaced)
}

/// Whether a container has something other than the host now has in this place. The directory below a mount point does
/// not count: see [`bound`](super::bound).
fn is_old(row: &Row, from: &Path, table: &[Row], points: &[PathBuf]) -> bool {
    if is_nfs(&row.info.fstype) {
        // Two exports of one file system have the same device.
        let has_it =
            |now: &Row| now.device == row.device && Path::new(&row.info.source).starts_with(&now.info.source);
        return !table.iter().any(has_it);
    }
    let now = covering(table, from);
    points.iter().any(|point| from.starts_with(point))
        && !row.root.ends_with(from.trim_prefix("/"))
        && now.is_some_and(|now| now.device != row.device)
}

#[cfg(test)]
mod tests {
    use crate::host::mounts::rows;
    use std::fs;

    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_the_host_no_longer_has_is_old() {
        let root = tempfile::tempdir().expect("a folder");
        let host = Host::at(root.path());
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            fs::write(path, text).expect("written");
        };
        let id = |digit: &str| digit.repeat(64);
        let container = |digit: &str, pid: u64, running: bool| {
            let config = json!({
                "Name": "/one",
                "State": { "Running": running, "Pid": pid },
                "Config": { "Labels": { "com.docker.swarm.service.name": "web_app" } },
                "MountPoints": { "/data": { "Type": "bind", "Source": "/mnt/shared/web", "Destination": "/data" } },
            });
            write(&format!("var/lib/docker/containers/{}/config.v2.json", id(digit)), &config.to_string());
        };
        let mounted =
            |device: &str, source: &str, at: &str| format!("50 22 {device} / {at} rw - nfs4 {source} rw\n");
        container("a", 10, true);
        write("proc/10/mountinfo", &mounted("0:50", "192.168.2.1:/srv", "/data"));
        container("b", 11, true);
        write("proc/11/mountinfo", &mounted("0:61", "192.168.2.2:/srv/web", "/data"));
        // The share has got another folder on the same disk.
        container("g", 15, true);
        write("proc/15/mountinfo", &mounted("0:61", "192.168.2.2:/srv-old", "/data"));
        // Mounted by the container itself.
        container("c", 12, true);
        write("proc/12/mountinfo", &mounted("0:70", "192.168.2.1:/srv", "/own"));
        container("d", 10, false);
        // This host was the server of the share.
        container("e", 13, true);
        write("proc/13/mountinfo", "50 22 8:1 /srv/web /data rw - ext4 /dev/sda1 rw\n");
        // The directory below the mount point.
        container("f", 14, true);
        write("proc/14/mountinfo", "50 22 8:1 /mnt/shared/web /data rw - ext4 /dev/sda1 rw\n");
        let table: Vec<Row> = rows(
            "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n61 22 0:61 / /mnt/shared rw - nfs4 192.168.2.2:/srv rw\n",
        )
        .collect();
        let roots = docker::roots(&host, &table);
        let old = |digit: &str, source: &str| Kept {
            id: digit.repeat(12),
            name: "web_app".to_owned(),
            service: true,
            source: source.to_owned(),
            from: "/mnt/shared/web".into(),
            gone: true,
        };
        let points = ["/mnt/shared".into()];
        assert_eq!(
            read(&host, &table, &roots, &points).0,
            [old("a", "192.168.2.1:/srv"), old("e", "/srv/web"), old("g", "192.168.2.2:/srv-old")]
        );
        assert_eq!(
            read(&host, &table, &roots, &[]),
            (vec![old("a", "192.168.2.1:/srv"), old("g", "192.168.2.2:/srv-old")], vec![])
        );
    }

    #[test]
    fn a_bound_file_that_was_replaced_or_deleted_is_found() {
        let bind = |path: &str| json!({ "Type": "bind", "Source": path, "Destination": path });
        let points =
            ["/srv/new", "/srv/gone", "/srv/same", "/srv/deleted"].map(|path| (path.to_owned(), bind(path)));
        let config = json!({
            "Name": "/web",
            "State": { "Running": true, "Pid": 10 },
            "MountPoints": serde_json::Map::from_iter(points),
        });
        let table = "50 22 8:1 /srv/new//deleted /srv/new rw - ext4 /dev/sda1 rw\n\
                     51 22 8:1 /srv/gone//deleted /srv/gone rw - ext4 /dev/sda1 rw\n\
                     52 22 8:1 /srv/same /srv/same rw - ext4 /dev/sda1 rw\n\
                     53 22 8:1 /srv/deleted /srv/deleted rw - ext4 /dev/sda1 rw\n";
        let file = format!("var/lib/docker/containers/{}/config.v2.json", "a".repeat(64));
        let (_root, host) = crate::host::tests::host(&[
            (&file, &config.to_string()),
            ("proc/10/mountinfo", table),
            ("srv/new", "new"),
            ("srv/same", "same"),
        ]);
        let (kept, replaced) = read(&host, &[], &docker::roots(&host, &[]), &[]);
        let told: Vec<_> = replaced.iter().map(|one| (one.from.display().to_string(), one.gone)).collect();
        assert_eq!(told, [("/srv/gone".to_owned(), true), ("/srv/new".to_owned(), false)]);
        assert_eq!(kept, []);
    }
}
