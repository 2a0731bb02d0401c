//! Reboots a host exactly once. The kernel's ID of the boot shows whether that has happened.

use serde::{Deserialize, Serialize};

use super::Effect;
use crate::host::{Fault, Host};
use crate::resource::{Description, Kind, Problem, Progress, Remainder};

/// The kernel's ID of the current boot. It is random, and changes with each boot.
pub(super) const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// A reboot. The caller waits for the host and then observes it again.
pub enum Reboot {}

/// A reboot that a host needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Desired {
    /// The boot that should end.
    pub boot_id: String,
    /// The reason: `so that its kernel has the memory controller of cgroups`.
    pub what_for: String,
    /// Whether the host's engine runs, and should run again afterwards.
    pub engine: bool,
}

/// The current boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// The kernel's ID of the boot.
    pub boot_id: String,
}

impl Kind for Reboot {
    type Key = ();
    type Desired = Desired;
    type Observed = Observed;
    type Change = Desired;
    type Receipt = Desired;

    fn key(_: &Desired) {}

    fn observe_one((): &(), host: &Host) -> Result<Observed, Fault> {
        Ok(Observed { boot_id: boot_id(host)? })
    }

    fn diff(desired: &Desired, observed: &Observed) -> Result<Option<Desired>, Problem> {
        Ok((desired.boot_id == observed.boot_id).then(|| desired.clone()))
    }

    fn apply(change: &Desired, host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Desired, Fault> {
        // Otherwise somebody else has rebooted the host, or the answer to a first attempt was lost.
        if boot_id(host)? == change.boot_id {
            progress(Progress::text("rebooting"));
            let output = host.run("systemctl", &["reboot", "--no-wall"])?;
            output.expect_success("reboot").map_err(|fault| {
                fault.help(
                    "see what blocks the reboot: `systemd-inhibit --list` on the host; \
                            then run the same command again",
                )
            })?;
        }
        Ok(change.clone())
    }

    fn key_of(_: &Desired) -> Option<()> {
        Some(())
    }

    fn rest(change: &Desired, observed: &Observed) -> Remainder<Desired> {
        Remainder::of((change.boot_id == observed.boot_id).then(|| change.clone()))
    }

    fn describe(change: &Desired) -> Description {
        Description { effect: Effect::Reboots, ..Description::line(format!("reboot, {}", change.what_for)) }
    }
}

/// The kernel's ID of the current boot.
pub(super) fn boot_id(host: &Host) -> Result<String, Fault> {
    let id = host.read_text(BOOT_ID)?.unwrap_or_default().trim().to_owned();
    if id.is_empty() { Err(Fault::new(BOOT_ID, "does not contain the ID of this boot")) } else { Ok(id) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reboot_is_known_by_its_id_and_asked_for_once() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        assert!(Reboot::observe(&[()], &host).is_err(), "a missing ID does not count as another boot");
        host.write_system_file(BOOT_ID, "b\n").unwrap();
        let wanted = Desired { boot_id: "a".to_owned(), what_for: "for fun".to_owned(), engine: false };
        let observed = Reboot::observe(&[()], &host).unwrap().remove(0);
        assert_eq!(Reboot::diff(&wanted, &observed), Ok(None));
        assert_eq!(Reboot::rest(&wanted, &observed), Remainder::of(None));
        // There is no systemctl below this root: it is not asked.
        assert_eq!(Reboot::apply(&wanted, &host, &mut |_| ()), Ok(wanted.clone()));
        let due = Desired { boot_id: "b".to_owned(), ..wanted };
        assert_eq!(Reboot::diff(&due, &observed), Ok(Some(due.clone())));
        assert!(Reboot::apply(&due, &host, &mut |_| ()).is_err());
        assert_eq!(Reboot::undo(&due), None);
    }
}
