//! Lets Armbian's own service enlarge the root file system to the whole SD card.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_wait::Wait;

use crate::host::root_disk::SmallRoot;
use crate::host::{Fault, Host, systemd};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// It disables itself when the file system has its size.
pub const UNIT: &str = "armbian-resize-filesystem.service";

/// The service creates this file if the file system can only grow after another boot.
pub const NEEDS_REBOOT: &str = "/run/resize2fs-reboot";

/// With this file, the service leaves the resize to the end of the wizard.
const DEFERRED: &str = "/root/.defer_rootfs_resize";

/// With this file, the owner forbids the resize.
const FORBIDDEN: &str = "/root/.no_rootfs_resize";

/// An encrypted image gets its own key first, and starts the service afterwards.
const REKEYING: &str = "/run/armbian-luks-rekey.running";

/// The targets that start the service: since Armbian 26.11, and before.
const TARGETS: [&str; 2] = ["multi-user.target", "basic.target"];

/// The service gives up after six minutes.
const LIMIT: Duration = Duration::from_mins(7);

/// A root file system that has its full size. It cannot be undone.
pub enum Resize {}

/// What is left of the resize.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Pending {
    /// The service has put it off, or has failed.
    Start,
    /// The service is at work.
    End,
    /// The service continues after a reboot.
    Reboot,
}

impl Pending {
    /// Returns None if nothing is left. On all other boards than new ones, this only looks for some files.
    pub(crate) fn read(host: &Host) -> Option<Self> {
        let exists = |path: &str| host.path(path).exists();
        let is_wanted_by =
            |target| host.path(format!("{}/{target}.wants/{UNIT}", systemd::UNITS)).is_symlink();
        let is_enabled = TARGETS.into_iter().any(is_wanted_by);
        // If systemd does not answer, the sizes decide.
        let state = is_enabled.then(|| systemd::property(host, UNIT, "ActiveState").unwrap_or_default());
        if is_enabled && (exists(REKEYING) || state.as_deref() == Some("activating")) {
            return Some(Self::End);
        }
        if exists(FORBIDDEN) {
            return None;
        }
        if exists(NEEDS_REBOOT) {
            return Some(Self::Reboot);
        }
        let has_failed = state.is_some_and(|state| state == "failed" || SmallRoot::read(host).is_some());
        (exists(DEFERRED) || has_failed).then_some(Self::Start)
    }
}

/// Does all of the resize that needs no reboot.
pub(crate) fn grow(host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
    let wait = Wait::new("the root file system to grow", LIMIT);
    if matches!(Pending::read(host), Some(Pending::Start | Pending::End)) {
        progress(Progress::text(wait.to_string()));
    }
    while Pending::read(host) == Some(Pending::End) {
        if !wait.goes_on_blocking() {
            return Err(failed(format!("has not finished within {} s", LIMIT.as_secs())));
        }
    }
    if Pending::read(host) == Some(Pending::Start) {
        host.remove_file(DEFERRED)?;
        let output = host.run_within(LIMIT, "systemctl", &["restart", UNIT])?;
        if !output.success() {
            return Err(failed(output.last_words()));
        }
    }
    Ok(())
}

fn failed(cause: impl ToString) -> Fault {
    Fault::new(UNIT, cause).help(format!(
        "`journalctl -u {UNIT}` on the host has the cause; to go on with a small file system, run \
         `touch {FORBIDDEN}` there"
    ))
}

impl Kind for Resize {
    type Key = ();
    type Desired = ();
    type Observed = Option<Pending>;
    type Change = ();
    type Receipt = ();

    fn key((): &()) {}

    fn observe_one((): &(), host: &Host) -> Result<Option<Pending>, Fault> {
        Ok(Pending::read(host))
    }

    fn diff((): &(), observed: &Option<Pending>) -> Result<Option<()>, Problem> {
        Ok(observed.map(drop))
    }

    fn apply((): &(), host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<(), Fault> {
        grow(host, progress)?;
        match Pending::read(host) {
            None => Ok(()),
            Some(Pending::Reboot) => Err(Fault::new("the root file system", "it grows only after a reboot")
                .help(format!(
                    "run `skep up --reboot`; if a reboot has not helped, `touch {FORBIDDEN}` on the host"
                ))),
            Some(Pending::Start | Pending::End) => Err(failed("has left the root file system small")),
        }
    }

    fn key_of((): &()) -> Option<()> {
        Some(())
    }

    fn rest((): &(), observed: &Option<Pending>) -> Remainder<()> {
        Remainder::of(observed.map(drop))
    }

    fn describe((): &()) -> Description {
        Description::line("enlarge the root file system to the whole SD card")
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::host::tests::{host, program};
    use crate::host::text;

    /// A board whose service is enabled. `restart` is what a restart of the service does.
    fn board(files: &[&str], restart: &str) -> (tempfile::TempDir, Host) {
        let folders = ["run/systemd/system/.keep", "etc/systemd/system/multi-user.target.wants/.keep"];
        let (root, host) = host(&Vec::from_iter(files.iter().chain(&folders).map(|path| (*path, ""))));
        symlink("/nowhere", host.path(format!("/etc/systemd/system/multi-user.target.wants/{UNIT}")))
            .unwrap();
        // With the file `busy`, the service is at work for one more check.
        let show = "if rm busy 2>/dev/null; then echo ActiveState=activating; elif [ -e failed ]; then echo ActiveState=failed; \
 else echo ActiveState=active; fi";
        program(
            &host,
            "systemctl",
            &format!("if [ $1 = show ]; then {show}; else echo $1 >>calls; {restart}; fi"),
        );
        (root, host)
    }

    #[test]
    fn armbians_files_say_what_is_left() {
        for (files, pending) in [
            (&[][..], None),
            (&[DEFERRED], Some(Pending::Start)),
            (&[DEFERRED, FORBIDDEN], None),
            (&[NEEDS_REBOOT], Some(Pending::Reboot)),
            (&[NEEDS_REBOOT, "busy"], Some(Pending::End)),
            (&["failed"], Some(Pending::Start)),
            (&["failed", FORBIDDEN], None),
            (&[REKEYING], Some(Pending::End)),
        ] {
            assert_eq!(Pending::read(&board(files, ":").1), pending, "{files:?}");
        }
    }

    #[test]
    fn the_step_ends_well_only_with_the_full_size() {
        for (files, restart, calls, help) in [
            (&["busy"][..], ":", "", None),
            (&[DEFERRED, "busy"], "test ! -e root/.defer_rootfs_resize", "restart\n", None),
            (&[DEFERRED], "touch run/resize2fs-reboot", "restart\n", Some("skep up --reboot")),
            (&[DEFERRED], "false", "restart\n", Some("journalctl")),
        ] {
            let (_root, host) = board(files, restart);
            let result = Resize::apply(&(), &host, &mut |_| ());
            assert_eq!(text(&host, "/calls"), calls, "{restart}");
            assert_eq!(result.is_ok(), help.is_none(), "{result:?}");
            assert!(format!("{result:?}").contains(help.unwrap_or_default()), "{result:?}");
        }
    }
}
