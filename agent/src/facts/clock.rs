//! The host's clock.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::host::{Host, unix_ms};
use crate::resource::clock::Moment;

/// The host's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock {
    /// Milliseconds since 1970, when the agent reads it.
    pub unix_ms: i64,
    /// Milliseconds since the host booted, at the same moment. 0 if that is not known.
    pub boot_ms: i64,
    /// Whether the clock is synchronised. systemd-timesyncd shows this with a file. For other services, only an audit
    /// asks the kernel (with adjtimex, which has an error flag).
    pub synchronised: bool,
}

impl Clock {
    /// Reads the clock. If `ask_kernel` is set, the kernel is asked whether the clock is synchronised. That takes
    /// longer than all other facts together, because systemd starts a service for each question. A container has no
    /// clock of its own, so it is not asked.
    pub fn read(host: &Host, ask_kernel: bool) -> Self {
        let boot_ms = Moment::now().map_or(0, |now| now.boot_ms);
        let marked = host.path("/run/systemd/timesync/synchronized").exists();
        let asked = || ask_kernel && !in_a_container(host) && says_yes(&ntp_synchronised(host));
        Self { synchronised: marked || asked(), unix_ms: unix_ms(), boot_ms }
    }
}

/// Whether systemd found itself in a container when it started.
fn in_a_container(host: &Host) -> bool {
    host.path("/run/systemd/container").exists()
}

/// Asks the kernel whether the clock is synchronised, for services other than systemd-timesyncd. systemd-timesyncd
/// leaves a file, which costs nothing to see. The answer comes from systemd-timedated and is the error flag of
/// adjtimex(2).
fn ntp_synchronised(host: &Host) -> String {
    let arguments = ["show", "--property=NTPSynchronized", "--value"];
    host.run_within(Duration::from_secs(3), "timedatectl", &arguments)
        .map(|answer| answer.stdout)
        .unwrap_or_default()
}

fn says_yes(answer: &str) -> bool {
    answer.trim() == "yes"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_yes_is_one() {
        assert!(says_yes("yes\n"));
        for other in ["no\n", "", "n/a"] {
            assert!(!says_yes(other), "{other:?}");
        }
    }

    #[test]
    fn a_container_is_not_asked_for_a_clock_of_its_own() {
        let (_root, host) = crate::host::tests::host(&[]);
        crate::host::tests::install(&host, "timedatectl", "#!/bin/sh\necho yes\n");
        let synchronised = |ask_kernel| Clock::read(&host, ask_kernel).synchronised;
        assert_eq!((synchronised(true), synchronised(false)), (true, false));
        host.write_system_file("/run/systemd/container", "systemd-nspawn\n").unwrap();
        assert!(!synchronised(true));
    }

    #[test]
    fn the_mark_of_timesyncd_is_believed() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mark = root.path().join("run/systemd/timesync");
        std::fs::create_dir_all(&mark).expect("a directory");
        std::fs::write(mark.join("synchronized"), "").expect("a file");
        let clock = Clock::read(&Host::at(root.path()), false);
        assert!(clock.synchronised);
        // 2020-01-01: no computer that runs this test is older.
        assert!(clock.unix_ms > 1_577_836_800_000);
    }
}
