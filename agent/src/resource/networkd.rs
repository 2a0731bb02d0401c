//! Keeps systemd-networkd away from the interfaces of containers.
//!
//! The network configuration of some images, such as those of Armbian from 2024, applies to every interface. Then
//! systemd-networkd takes over the interfaces that Docker makes and removes their addresses, which cuts containers off.
//! Only a restart of Docker brings the addresses back.

mod matching;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::Effect;
use super::daemon::engine;
use crate::host::{Fault, Host, processes, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// skep's own file. Its name comes before those of other files, of which systemd-networkd takes the first that fits.
pub const FILE: &str = "/etc/systemd/network/05-skep-containers.network";

/// The names are exactly those that Docker gives, because a user's own bridge may be called `br-lan`.
const TEXT: &str = "# Written by skep. systemd-networkd leaves the interfaces of containers to Docker.
[Match]
Name=docker0 docker_gwbridge br-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f] veth[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]

[Link]
Unmanaged=yes
";

/// systemd-networkd leaves the interfaces of containers alone.
#[derive(Debug)]
pub enum Networkd {}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Observed {
    /// The file by which systemd-networkd takes over interfaces of containers. None if it takes none, or does not run.
    pub taken_by: Option<PathBuf>,
    /// The text of skep's own file. None if the file does not exist.
    pub text: Option<String>,
    /// Whether an engine runs.
    pub running: bool,
}

/// A change of skep's own file, which systemd-networkd then reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The file by which systemd-networkd takes over interfaces of containers.
    pub taken_by: PathBuf,
    /// The change of skep's own file.
    pub file: TextChange,
    /// Whether the running engine is restarted.
    pub restart: bool,
}

impl Kind for Networkd {
    type Key = ();
    type Desired = ();
    type Observed = Observed;
    type Change = Change;
    type Receipt = Change;

    fn key((): &()) {}

    fn observe(keys: &[()], host: &Host) -> Result<Vec<Observed>, Fault> {
        let running = processes::find(host).is_some();
        let observed = Observed { taken_by: taken_by(host), text: host.read_text(FILE)?, running };
        Ok(vec![observed; keys.len()])
    }

    fn diff((): &(), observed: &Observed) -> Result<Option<Change>, Problem> {
        let change = |taken_by: &PathBuf| {
            let file = TextChange::between(FILE, observed.text.as_deref(), Some(TEXT))?;
            Some(Change { taken_by: taken_by.clone(), file, restart: observed.running })
        };
        Ok(observed.taken_by.as_ref().and_then(change))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        change.file.make(host)?;
        host.run("networkctl", &["reload"])?.expect_success("networkctl reload")?;
        if change.restart {
            progress(Progress::text("restarting docker"));
            engine::restart(host)?;
        }
        Ok(change.clone())
    }

    fn undo(receipt: &Change) -> Option<Change> {
        Some(Change { file: receipt.file.reversed(), ..receipt.clone() })
    }

    fn key_of(_: &Change) -> Option<()> {
        Some(())
    }

    fn rest(change: &Change, observed: &Observed) -> Remainder<Change> {
        let mut foreign = Vec::new();
        let file = change.file.rest(observed.text.as_deref(), &mut foreign);
        Remainder { change: file.map(|file| Change { file, ..change.clone() }), foreign }
    }

    fn describe(change: &Change) -> Description {
        let title = match change.file.after {
            Some(_) => format!(
                "keep systemd-networkd away from containers ({} takes over their interfaces)",
                change.taken_by.display()
            ),
            None => format!("let {} apply to the interfaces of containers again", change.taken_by.display()),
        };
        Description { title, text: Some(change.file.clone()), effect: Effect::restart_if(change.restart) }
    }
}

/// The file by which systemd-networkd takes over interfaces of containers. None if it takes none, or does not run.
pub(crate) fn taken_by(host: &Host) -> Option<PathBuf> {
    systemd::has_processes(host, "systemd-networkd.service").then(|| matching::taken_by(host)).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::tests::host;

    const RUNS: (&str, &str) = ("/sys/fs/cgroup/system.slice/systemd-networkd.service/cgroup.procs", "1\n");
    const ALL: (&str, &str) = ("/run/systemd/network/10-netplan-all.network", "[Match]\nName=*\n");

    fn observe(host: &Host) -> Observed {
        Networkd::observe(&[()], host).unwrap().remove(0)
    }

    #[test]
    fn skeps_own_file_ends_it() {
        let (_root, host) = host(&[RUNS, ALL]);
        let change = Networkd::diff(&(), &observe(&host)).unwrap().unwrap();
        assert!(Networkd::describe(&change).title.contains("10-netplan-all.network"));
        change.file.make(&host).unwrap();
        let left = Observed { taken_by: None, text: Some(TEXT.to_owned()), running: false };
        assert_eq!(observe(&host), left);
        assert_eq!(Networkd::diff(&(), &observe(&host)).unwrap(), None);
        let undo = Networkd::undo(&change).unwrap();
        assert_eq!(Networkd::rest(&undo, &observe(&host)), Remainder::of(Some(undo)));
    }

    #[test]
    fn nothing_is_written_where_networkd_does_not_run() {
        let (_root, host) = host(&[ALL]);
        assert_eq!(Networkd::diff(&(), &observe(&host)).unwrap(), None);
    }
}
