//! Why an engine does not start. After a power cut, that is usually one damaged file.

use std::io::Read as _;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::host::Host;
use crate::host::systemd::{self, fatal_line};

/// Why an engine does not start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The unit that fails: `docker` or `containerd`.
    pub unit: String,
    /// The line with which the program has ended.
    pub line: String,
    /// The damaged file. None if the cause is another one.
    pub damaged: Option<(Damaged, PathBuf)>,
}

/// What a damaged file holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Damaged {
    /// The addresses of this member, or those of the managers.
    Addresses,
    /// The networks of the engine.
    Networks,
    /// The tasks that the managers have given this member.
    Tasks,
    /// containerd's list of containers and images.
    Containerd,
}

impl Failure {
    /// For an engine that does not work, and has its data in `root`. None if it was only stopped.
    pub(in crate::facts) fn read(host: &Host, root: &Path) -> Option<Self> {
        let is_broken = |path: &PathBuf| {
            host.read(path)
                .ok()
                .flatten()
                .is_some_and(|bytes| serde_json::from_slice::<Value>(&bytes).is_err())
        };
        let lists = ["swarm/docker-state.json", "swarm/state.json"].map(|name| root.join(name));
        if let Some(path) = lists.into_iter().find(is_broken) {
            let (unit, line) = ("docker".to_owned(), "it is empty, or cut short".to_owned());
            return Some(Self { unit, line, damaged: Some((Damaged::Addresses, path)) });
        }
        let kinds = [Damaged::Containerd, Damaged::Networks, Damaged::Tasks];
        if let Some((damaged, path)) = kinds
            .map(|kind| kind.with_file(host, root))
            .into_iter()
            .find(|(_, path)| is_no_database(host, path))
            && (damaged == Damaged::Containerd || !was_only_stopped(host))
        {
            let unit = if damaged == Damaged::Containerd { "containerd" } else { "docker" };
            return Some(Self {
                unit: unit.to_owned(),
                line: "invalid database".to_owned(),
                damaged: Some((damaged, path)),
            });
        }
        // An engine only waits if containerd fails.
        ["containerd", "docker"].into_iter().find_map(|unit| Self::of_unit(host, unit, root))
    }

    fn of_unit(host: &Host, unit: &str, root: &Path) -> Option<Self> {
        let state = systemd::property(host, &format!("{unit}.service"), "ActiveState").ok()?;
        if state != "failed" && state != "activating" {
            return None;
        }
        let journal = host.command("journalctl").args(["-qb", "-o", "short-unix", "-n", "2000", "-u", unit]);
        let (seconds, failure) = Self::in_log(host, unit, &journal.run().ok()?.stdout, root)?;
        // A file that was written after the crash is a new one.
        let is_old = |path| host.metadata(path).ok().flatten().is_some_and(|file| file.mtime() <= seconds);
        failure.damaged.as_ref().is_none_or(|(_, path)| is_old(path)).then_some(failure)
    }

    /// The last crash since the unit has started well, with its time.
    fn in_log(host: &Host, unit: &str, log: &str, root: &Path) -> Option<(i64, Self)> {
        let lines = log.lines().filter_map(|line| Some((line.split('.').next()?, line.split_once(": ")?.1)));
        let (times, lines): (Vec<_>, Vec<_>) = lines.unzip();
        let at = fatal_line(&lines)?;
        // The first stack is that of the crash.
        let stack = lines[at..].split(|line| line.starts_with("goroutine ")).nth(1).unwrap_or_default();
        let calls = |name: &str| stack.iter().any(|line| line.contains(name));
        let damaged = match unit {
            _ if !calls("bbolt") && !calls("boltdb") => None,
            // The snapshotters have files of their own.
            "containerd" if !calls("/snapshots/") => Some(Damaged::Containerd),
            "docker" if calls("libnetwork") => Some(Damaged::Networks),
            "docker" if calls("swarmkit") => Some(Damaged::Tasks),
            _ => None,
        };
        let damaged = damaged.map(|kind| kind.with_file(host, root));
        let line = lines[at].split_once(" msg=").map_or(lines[at], |(_, message)| message.trim_matches('"'));
        Some((
            times[at].parse().ok()?,
            Self { unit: unit.to_owned(), line: crate::mask::masked(line), damaged },
        ))
    }
}

impl Damaged {
    fn with_file(self, host: &Host, root: &Path) -> (Self, PathBuf) {
        let file = match self {
            Self::Addresses => root.join("swarm/docker-state.json"),
            Self::Networks => root.join("network/files/local-kv.db"),
            Self::Tasks => root.join("swarm/worker/tasks.db"),
            Self::Containerd => containerd_file(host),
        };
        (self, file)
    }
}

/// A later engine may have files of another format. So an odd file of its own only counts if a start has not succeeded.
fn was_only_stopped(host: &Host) -> bool {
    systemd::property(host, "docker.service", "ActiveState").is_ok_and(|state| state == "inactive")
}

/// Whether a file of bbolt has lost both its headers. They are its first two pages, and a page has 4 to 64 KiB.
fn is_no_database(host: &Host, path: &Path) -> bool {
    const MARK: [u8; 4] = 0xed0c_daed_u32.to_le_bytes();
    let mut start = Vec::new();
    let read =
        host.open(path).ok().flatten().and_then(|file| file.take(1 << 17).read_to_end(&mut start).ok());
    read.is_some_and(|length| length > 0) && start.chunks(4096).all(|page| page.get(16..20) != Some(&MARK))
}

fn containerd_file(host: &Host) -> PathBuf {
    crate::host::engine_data::containerd_root(host).join("io.containerd.metadata.v1.bolt/meta.db")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stack_of_the_last_crash_names_the_file() {
        let read = |lines: &[&str]| {
            let log: String = lines.iter().map(|line| format!("17.5 n1 dockerd[9]: {line}\n")).collect();
            Failure::in_log(&Host::at("/nowhere"), "docker", &log, "/d".as_ref())
                .map(|(_, it)| (it.line, it.damaged))
        };
        let (panic, bolt) = ("panic: invalid freelist page", "go.etcd.io/bbolt.Open()");
        let crash = [panic, "goroutine 1 [running]:", bolt, "docker/libnetwork.New()"];
        let networks = Some((Damaged::Networks, "/d/network/files/local-kv.db".into()));
        assert_eq!(read(&crash), Some((panic.to_owned(), networks)));
        assert_eq!(read(&[&crash[..], &["Started docker.service - Docker"]].concat()), None);
        assert_eq!(
            read(&[panic, "goroutine 1", bolt, "goroutine 2", crash[3]]),
            Some((panic.to_owned(), None))
        );
        assert_eq!(read(&[r#"time="1" level=fatal msg="no room""#]), Some(("no room".to_owned(), None)));
    }
}
