//! Finds databases that processes use over the network. Such databases may be damaged, because locks are unreliable
//! there.
//!
//! Only the names of open files are read, from the links in `/proc/PID/fd`. The files themselves are never touched.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::{bound, docker, is_nfs};
use crate::facts::read::{mount_table, value};
use crate::host::mounts::{Row, covering};
use crate::host::{Host, processes, text};

/// What SQLite appends to a database's name for the files beside it.
const BESIDE: [&str; 3] = ["-wal", "-shm", "-journal"];

/// How names of databases in a single file end.
const ENDS: [&str; 4] = [".db", ".db3", ".sqlite", ".sqlite3"];

/// A database that a process uses over the network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Database {
    /// Its path, as the process sees it.
    pub path: PathBuf,
    /// The same file on its server: `192.168.2.1:/srv/web/app.db`.
    pub source: String,
    /// The process.
    pub pid: u32,
    /// The name of the service, or else of the container or the process.
    pub name: String,
}

/// Searches the processes whose mount namespace has a network file system. Each program is listed once per database.
pub(super) fn read(host: &Host, table: &[Row], roots: &BTreeSet<PathBuf>) -> Vec<Database> {
    let mut found: Vec<Database> = Vec::new();
    for mut pids in bound::namespaces(host).into_values() {
        pids.sort_unstable();
        let own = mount_table(host, &pids[0].to_string());
        if !own.iter().any(is_far) {
            continue;
        }
        for pid in pids {
            for (path, source) in opened(host, pid, &own) {
                let name = name(host, table, roots, pid);
                if found.iter().all(|known| known.source != source || known.name != name) {
                    found.push(Database { path, source, pid, name });
                }
            }
        }
    }
    found
}

/// The databases that a process has open over the network.
fn opened(host: &Host, pid: u32, table: &[Row]) -> BTreeSet<(PathBuf, String)> {
    let database = |open: PathBuf| {
        let path = database(open.to_str()?)?;
        let row = covering(table, &path).filter(|row| is_far(row))?;
        let below = bound::joined(&row.root, path.strip_prefix(&row.at).ok()?);
        let source = row.info.source.trim_end_matches('/').to_owned() + below.to_str()?;
        Some((path, source))
    };
    processes::open_files(host, pid).filter_map(database).collect()
}

/// The database that an open file belongs to, by its name.
fn database(open: &str) -> Option<PathBuf> {
    let main = BESIDE.iter().find_map(|end| open.strip_suffix(end));
    let is_one = main.is_some() || ENDS.iter().any(|end| open.ends_with(end));
    is_one.then(|| Path::new(main.unwrap_or(open)).to_owned())
}

fn is_far(row: &Row) -> bool {
    is_nfs(&row.info.fstype) || matches!(row.info.fstype.as_str(), "cifs" | "smb3")
}

fn name(host: &Host, table: &[Row], roots: &BTreeSet<PathBuf>, pid: u32) -> String {
    let container = bound::container(&text(host, &format!("/proc/{pid}/cgroup")));
    let name = container.and_then(|id| docker::name_of(host, table, roots, &id));
    name.unwrap_or_else(|| value(host, &format!("/proc/{pid}/comm")))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::host::tests::host;

    #[test]
    fn databases_are_known_by_their_names() {
        for (open, known) in [
            ("/data/app.db", Some("/data/app.db")),
            ("/data/app.db-wal", Some("/data/app.db")),
            ("/data/app-journal", Some("/data/app")),
            ("/data/db.sqlite3", Some("/data/db.sqlite3")),
            ("/data/app.db (deleted)", None),
            ("/data/video.mp4", None),
            ("socket:[123]", None),
        ] {
            assert_eq!(database(open), known.map(PathBuf::from), "{open}");
        }
    }

    #[test]
    fn only_open_databases_on_network_file_systems_are_found() {
        let id = "3f4e8a9b0c1d2e3f4a5b6c7d8e9f00112233445566778899aabbccddeeff0011";
        let far = "70 1 0:60 / / rw - overlay overlay rw\n\
                   71 70 0:50 /web /data rw - nfs4 10.0.0.1:/srv rw\n72 70 8:1 /x /near rw - ext4 /dev/sda1 rw\n";
        let (root, host) = host(&[
            ("proc/8/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"),
            ("proc/90/mountinfo", far),
            ("proc/90/cgroup", &format!("0::/system.slice/docker-{id}.scope\n")),
            ("proc/91/comm", "backup\n"),
            (&format!("var/lib/docker/containers/{id}/config.v2.json"), r#"{"Name": "/wiki"}"#),
        ]);
        let proc = root.path().join("proc");
        for (pid, namespace, open) in [
            ("8", 1, &["/data/app.db"][..]),
            ("90", 2, &["/data/app.db", "/data/app.db-wal", "/near/app.db", "/data/log"]),
            ("91", 2, &["/data/app.db-shm"]),
        ] {
            fs::create_dir_all(proc.join(pid).join("ns")).expect("a folder");
            fs::create_dir_all(proc.join(pid).join("fd")).expect("a folder");
            symlink(format!("mnt:[{namespace}]"), proc.join(pid).join("ns/mnt")).expect("a link");
            for (number, path) in open.iter().enumerate() {
                symlink(path, proc.join(pid).join("fd").join(number.to_string())).expect("a link");
            }
        }
        let database = |pid, name: &str| Database {
            path: "/data/app.db".into(),
            source: "10.0.0.1:/srv/web/app.db".to_owned(),
            pid,
            name: name.to_owned(),
        };
        let found = read(&host, &[], &docker::roots(&host, &[]));
        assert_eq!(found, [database(90, "wiki"), database(91, "backup")]);
    }
}
