//! Reads the state of units from systemd's own folders. Running `systemctl` would take longer than everything else.

use crate::facts::read::names_in;
use crate::host::Host;

/// The folders of the services' cgroups, by cgroup version.
const SLICES: &[&str] = &[
    "/sys/fs/cgroup/system.slice",
    "/sys/fs/cgroup/systemd/system.slice",
    "/sys/fs/cgroup/unified/system.slice",
];

/// The folders with units, and with the links that start them. The first folder has priority (systemd.unit(5)).
pub(in crate::facts) const FOLDERS: &[&str] =
    &["/etc/systemd/system", "/run/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

/// Whether a service has processes. systemd removes its cgroup when the last process has ended.
pub(in crate::facts) fn runs(host: &Host, unit: &str) -> bool {
    SLICES.iter().any(|slice| host.path(slice).join(unit).is_dir())
}

/// Whether the unit exists.
pub(in crate::facts) fn is_there(host: &Host, unit: &str) -> bool {
    FOLDERS.iter().any(|folder| host.path(folder).join(unit).exists())
}

/// The units that are started together with this one, sorted by name.
pub(in crate::facts) fn wanted_by(host: &Host, unit: &str) -> Vec<String> {
    let mut units: Vec<_> =
        FOLDERS.iter().flat_map(|folder| names_in(host, &format!("{folder}/{unit}.wants"))).collect();
    units.sort_unstable();
    units.dedup();
    units
}
