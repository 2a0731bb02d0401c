//! Keeps systemd-networkd and dhcpcd away from the interfaces of containers.
//!
//! The network configuration of some images, such as those of Armbian from 2024, applies to every interface. Then
//! systemd-networkd takes over the interfaces that Docker makes and removes their addresses, which cuts containers off.
//! Only a restart of Docker brings the addresses back.

mod dhcpcd;
mod matching;

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::Effect;
use super::daemon::engine;
use crate::host::{Fault, Host, processes, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder, TextChange};

/// skep's own file. Its name comes before those of other files, of which systemd-networkd takes the first that fits.
pub const FILE: &str = "/etc/systemd/network/05-skep-containers.network";

/// The names are exactly those that Docker gives, because a user's own bridge may be called `br-lan`.
const INTERFACES: &str = "docker0 docker_gwbridge br-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f] veth[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]";

fn own_text() -> String {
    let note = "# Written by skep. systemd-networkd leaves the interfaces of containers to Docker.";
    format!("{note}\n[Match]\nName={INTERFACES}\n\n[Link]\nUnmanaged=yes\n")
}

/// systemd-networkd and dhcpcd leave the interfaces of containers alone.
pub enum Networkd {}

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Observed {
    /// The file by which a running service takes over interfaces of containers. None if no service does.
    pub taken_by: Option<PathBuf>,
    /// The text of the file that skep changes: its own, or that of dhcpcd. None if the file does not exist.
    pub text: Option<String>,
    /// Whether an engine runs.
    pub running: bool,
}

/// A change of a file, which the service then reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The file by which the service takes over interfaces of containers.
    pub taken_by: PathBuf,
    /// The change of skep's own file, or of that of dhcpcd.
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

    fn observe_one((): &(), host: &Host) -> Result<Observed, Fault> {
        let running = processes::find(host).is_some();
        let taken_by = taken_by(host);
        let text = match taken_by.as_deref() {
            Some(file) if is_of_dhcpcd(file) => host.read_text(file)?,
            Some(_) => host.read_text(FILE)?,
            // An undo needs the file that skep has changed.
            None => host
                .read_text(FILE)?
                .or(host.read_text(dhcpcd::FILE)?.filter(|text| dhcpcd::has_own_lines(text))),
        };
        Ok(Observed { taken_by, text, running })
    }

    fn diff((): &(), observed: &Observed) -> Result<Option<Change>, Problem> {
        let change = |taken_by: &PathBuf| {
            let before = observed.text.as_deref();
            let file = if is_of_dhcpcd(taken_by) {
                TextChange::between(
                    taken_by,
                    before,
                    Some(&dhcpcd::with_own_lines(before.unwrap_or_default())),
                )?
            } else {
                TextChange::between(FILE, before, Some(&own_text()))?
            };
            Some(Change { taken_by: taken_by.clone(), file, restart: observed.running })
        };
        Ok(observed.taken_by.as_ref().and_then(change))
    }

    fn apply(change: &Change, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Change, Fault> {
        change.file.make(host)?;
        if is_of_dhcpcd(&change.taken_by) {
            host.run("dhcpcd", &["--rebind"])?.expect_success("dhcpcd --rebind")?;
        } else {
            host.run("networkctl", &["reload"])?.expect_success("networkctl reload")?;
        }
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
        let (service, file) = (service_of(&change.taken_by), change.taken_by.display());
        let has_own_lines = |text: &str| !is_of_dhcpcd(&change.taken_by) || dhcpcd::has_own_lines(text);
        let title = if change.file.after.as_deref().is_some_and(has_own_lines) {
            format!("keep {service} away from containers ({file} takes over their interfaces)")
        } else {
            format!("let {file} apply to the interfaces of containers again")
        };
        Description { title, text: Some(change.file.clone()), effect: Effect::restart_if(change.restart) }
    }
}

/// The file by which a running service takes over interfaces of containers. None if no service does.
pub(crate) fn taken_by(host: &Host) -> Option<PathBuf> {
    let by_networkd =
        systemd::has_processes(host, "systemd-networkd.service").then(|| matching::taken_by(host));
    by_networkd.flatten().or_else(|| dhcpcd::takes_containers(host).then(|| dhcpcd::FILE.into()))
}

/// The name of the service that reads a file of [`taken_by`].
pub(crate) fn service_of(file: &Path) -> &'static str {
    if is_of_dhcpcd(file) { "dhcpcd" } else { "systemd-networkd" }
}

fn is_of_dhcpcd(file: &Path) -> bool {
    file == Path::new(dhcpcd::FILE)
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
        let left = Observed { taken_by: None, text: Some(own_text()), running: false };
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

    #[test]
    fn dhcpcd_gets_a_line_and_an_undo_takes_it_out() {
        let runs = ("/sys/fs/cgroup/system.slice/dhcpcd.service/cgroup.procs", "1\n");
        let (_root, host) = host(&[runs, (dhcpcd::FILE, "hostname\n")]);
        let change = Networkd::diff(&(), &observe(&host)).unwrap().unwrap();
        assert!(Networkd::describe(&change).title.starts_with("keep dhcpcd away"));
        change.file.make(&host).unwrap();
        assert_eq!(Networkd::diff(&(), &observe(&host)).unwrap(), None);
        let undo = Networkd::undo(&change).unwrap();
        assert!(Networkd::describe(&undo).title.starts_with("let /etc/dhcpcd.conf apply"));
        assert_eq!(Networkd::rest(&undo, &observe(&host)), Remainder::of(Some(undo)));
    }
}
