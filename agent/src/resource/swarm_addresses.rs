//! The addresses in the files of a swarm's member: its own, and those of the managers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_docker::member_file::{known_managers, readdressed, with_host};

use super::Effect;
use super::daemon::engine;
use crate::host::{Fault, Host, systemd, text};
use crate::raft::Readdresser;
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// The addresses in the files of a member. A second change with the same addresses only restarts the engine.
pub enum SwarmAddresses {}

/// The addresses that the files should have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addresses {
    /// The folder with the state of the swarm.
    pub folder: PathBuf,
    /// The address that the member advertises.
    pub own: IpAddr,
    /// The addresses of the managers, by node ID.
    pub managers: BTreeMap<String, IpAddr>,
    /// The key file, without a lock, that opens the log of a manager. None if the log stays as it is.
    pub key_file: Option<PathBuf>,
}

/// A slow card may need minutes for a large state.
const COPY_LIMIT: Duration = Duration::from_secs(900);

const OLD_ADDRESSES: &str = "give the managers their old addresses again; `skep status` then says what to do";

impl Kind for SwarmAddresses {
    type Key = ();
    type Desired = Addresses;
    type Observed = ();
    type Change = Addresses;
    type Receipt = ();

    fn key(_: &Addresses) {}

    fn observe_one((): &(), _: &Host) -> Result<(), Fault> {
        Ok(())
    }

    fn diff(desired: &Addresses, (): &()) -> Result<Option<Addresses>, Problem> {
        Ok(Some(desired.clone()))
    }

    fn apply(change: &Addresses, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
        progress(Progress::text("stopping docker"));
        systemd::turn(host, "stop", "docker.socket")?;
        systemd::turn(host, "stop", engine::UNIT)?;
        let changed = change.replace_folder(host);
        progress(Progress::text("starting docker"));
        changed.and(engine::restart(host))
    }

    fn key_of(_: &Addresses) -> Option<()> {
        None
    }

    fn rest(change: &Addresses, (): &()) -> Remainder<Addresses> {
        Remainder::of(Some(change.clone()))
    }

    fn describe(change: &Addresses) -> Description {
        let title = format!("write the addresses of the swarm to {}", change.folder.display());
        Description { effect: Effect::RestartsEngine, ..Description::line(title) }
    }
}

impl Addresses {
    /// Changes a copy, and exchanges the two folders in one step. So a power cut leaves the old state or the new one.
    fn replace_folder(&self, host: &Host) -> Result<(), Fault> {
        let [new, old] = ["skep-new", "skep-old"].map(|end| self.folder.with_extension(end));
        let fault = |error: io::Error| Fault::new(self.folder.display(), error);
        let run = |program: &str, flags: &[&str], paths: &[&Path]| {
            let paths = paths.iter().map(|path| host.path(path).to_string_lossy().into_owned());
            let output = host.command(program).args(flags).args(paths).limit(COPY_LIMIT).run()?;
            output.expect_success("copying the state of the swarm").map(drop)
        };
        let remove = |folder: &Path| run("rm", &["-rf", "--"], &[folder]);
        remove(&new)?;
        let prepared = run("cp", &["-a", "--sparse=always", "--"], &[&self.folder, &new])
            .and_then(|()| self.change_log(host, &new))
            .and_then(|()| self.change_lists(host, &new))
            .and_then(|()| run("sync", &["-f", "--"], &[&new]));
        prepared.inspect_err(|_| drop(remove(&new)))?;
        keep_earlier(&host.path(&old)).map_err(fault)?;
        put_in_place(&host.path(&new), &host.path(&self.folder), &host.path(&old), exchange).map_err(fault)
    }

    fn change_log(&self, host: &Host, copy: &Path) -> Result<(), Fault> {
        let Some(key_file) = &self.key_file else { return Ok(()) };
        let mut readdresser = Readdresser::new(&text(host, &key_file.to_string_lossy()), &self.managers);
        for (folder, end) in [("raft/snap-v3-encrypted", ".snap"), ("raft/wal-v3-encrypted", ".wal")] {
            let mut names = host.names(&copy.join(folder).to_string_lossy())?;
            names.retain(|name| name.ends_with(end));
            names.sort_unstable();
            if end == ".wal" && names.is_empty() {
                let cause = "has no log; the swarm keeps its old addresses";
                return Err(Fault::new(self.folder.join(folder).display(), cause).help(OLD_ADDRESSES));
            }
            for name in &names {
                let path = copy.join(folder).join(name);
                let old = host.read(&path)?.unwrap_or_default();
                let new = if end == ".wal" { readdresser.segment(&old) } else { readdresser.snapshot(&old) };
                // An earlier snapshot may have a key that is gone.
                let is_replaced = end == ".snap" && Some(name) != names.last();
                let new = new.or(is_replaced.then_some(old)).ok_or_else(|| {
                    let cause = "is damaged, or its key does not fit; the swarm keeps its old addresses";
                    Fault::new(self.folder.join(folder).join(name).display(), cause).help(OLD_ADDRESSES)
                })?;
                host.write_private(&path, &new)?;
            }
        }
        Ok(())
    }

    fn change_lists(&self, host: &Host, copy: &Path) -> Result<(), Fault> {
        let [list, own] = ["state.json", "docker-state.json"].map(|name| copy.join(name));
        let mut managers = known_managers(&text(host, &list.to_string_lossy()));
        for (id, ip) in &self.managers {
            let address = managers.entry(id.clone()).or_default();
            *address = with_host(address, *ip);
        }
        let peers = managers.iter().map(|(id, address)| json!({ "node_id": id, "addr": address }));
        host.write_private(&list, Value::from_iter(peers).to_string().as_bytes())?;
        let settings = readdressed(&text(host, &own.to_string_lossy()), self.own);
        host.write_private(&own, settings.as_bytes())
    }
}

/// Gives the state from an earlier change the next free number. It may be the only one that skep has not rewritten.
fn keep_earlier(old: &Path) -> io::Result<()> {
    if !old.exists() {
        return Ok(());
    }
    let numbered = |number: u32| old.with_extension(format!("skep-old.{number}"));
    let mut number = 1;
    while numbered(number).exists() {
        number += 1;
    }
    fs::rename(old, numbered(number))
}

fn exchange(one: &Path, other: &Path) -> Result<(), Errno> {
    renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)
}

/// Renames `folder` to `old`, and `new` to `folder`. The original is never at `new`, which the next run removes.
fn put_in_place(
    new: &Path,
    folder: &Path,
    old: &Path,
    exchange: fn(&Path, &Path) -> Result<(), Errno>,
) -> io::Result<()> {
    fs::rename(new, old)?;
    let Err(error) = exchange(old, folder) else { return Ok(()) };
    fs::rename(old, new)?;
    if ![Errno::INVAL, Errno::NOSYS, Errno::NOTSUP].contains(&error) {
        return Err(error.into());
    }
    // ZFS before 2.2 cannot exchange folders.
    fs::rename(folder, old)?;
    fs::rename(new, folder).inspect_err(|_| drop(fs::rename(old, folder)))
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(root: &Path, last: u8, key_file: Option<PathBuf>) -> Addresses {
        let own = IpAddr::from([10, 0, 0, last]);
        Addresses { folder: root.join("swarm"), own, managers: [("a".to_owned(), own)].into(), key_file }
    }

    fn state() -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("swarm")).unwrap();
        fs::write(root.path().join("swarm/state.json"), r#"[{"node_id":"a","addr":"10.0.0.1:2377"}]"#)
            .unwrap();
        root
    }

    fn has(root: &Path, folder: &str, address: &str) -> bool {
        fs::read_to_string(root.join(folder).join("state.json")).unwrap().contains(address)
    }

    #[test]
    fn the_original_state_outlasts_further_changes() {
        let root = state();
        for last in 2..=4 {
            addresses(root.path(), last, None).replace_folder(&Host::at("/")).unwrap();
        }
        let folders = ["swarm.skep-old.1", "swarm.skep-old.2", "swarm.skep-old", "swarm"];
        for (folder, last) in folders.into_iter().zip(1..) {
            assert!(has(root.path(), folder, &format!("10.0.0.{last}:2377")), "{folder}");
        }
    }

    #[test]
    fn a_manager_without_a_log_is_not_changed() {
        let root = state();
        let change = addresses(root.path(), 2, Some(root.path().join("key")));
        assert!(change.replace_folder(&Host::at("/")).unwrap_err().cause.contains("has no log"));
        assert!(has(root.path(), "swarm", "10.0.0.1"));
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_system_that_cannot_exchange_folders_gets_two_renames() {
        let root = state();
        let [new, folder, old] = ["new", "swarm", "old"].map(|name| root.path().join(name));
        fs::create_dir(&new).unwrap();
        fs::write(new.join("state.json"), "changed").unwrap();
        assert!(put_in_place(&new, &folder, &old, |_, _| Err(Errno::IO)).is_err());
        assert!(has(root.path(), "swarm", "10.0.0.1"));
        put_in_place(&new, &folder, &old, |_, _| Err(Errno::INVAL)).unwrap();
        assert!(has(root.path(), "swarm", "changed") && has(root.path(), "old", "10.0.0.1"));
    }
}
