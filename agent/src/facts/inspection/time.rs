//! What keeps the host's clock right.

use serde::{Deserialize, Serialize};

use super::units;
use crate::facts::read::{those, value};
use crate::host::Host;

/// The units of services that set the clock over the network.
pub const SERVICES: &[&str] = &[
    "systemd-timesyncd.service",
    "chrony.service",
    "chronyd.service",
    "ntpsec.service",
    "ntp.service",
    "ntpd.service",
    "openntpd.service",
];

/// What keeps the host's clock right.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Time {
    /// Which of the [`SERVICES`] are running.
    pub running: Vec<String>,
    /// Which of the [`SERVICES`] are installed.
    pub installed: Vec<String>,
    /// The type of container, if the host is one. A container uses the clock of its computer. Empty for other hosts.
    pub container: String,
    /// Whether the host has a clock that runs while the host is off.
    pub rtc: bool,
    /// Whether the last known time is saved in a file instead.
    pub saved: bool,
}

impl Time {
    /// Reads what keeps the clock right. What cannot be read is empty or false.
    pub fn read(host: &Host) -> Self {
        Self {
            running: those(SERVICES.iter().copied(), |unit| units::runs(host, unit)),
            installed: those(SERVICES.iter().copied(), |unit| units::is_there(host, unit)),
            container: value(host, "/run/systemd/container"),
            rtc: host.path("/sys/class/rtc/rtc0").exists(),
            saved: host.path("/etc/fake-hwclock.data").exists(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_told_by_their_groups_of_processes() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let host = Host::at(root.path());
        assert_eq!(Time::read(&host), Time::default());
        for folder in
            ["sys/fs/cgroup/system.slice/chrony.service", "usr/lib/systemd/system", "sys/class/rtc/rtc0"]
        {
            std::fs::create_dir_all(root.path().join(folder)).expect("a folder");
        }
        for unit in ["chrony.service", "systemd-timesyncd.service"] {
            std::fs::write(root.path().join("usr/lib/systemd/system").join(unit), "").expect("a file");
        }
        let time = Time::read(&host);
        assert_eq!(time.running, ["chrony.service"]);
        assert_eq!(time.installed, ["systemd-timesyncd.service", "chrony.service"]);
        assert!(time.rtc && !time.saved && time.container.is_empty());
    }
}
