//! DietPi gives its published password to a second account, which may use sudo. Its owner may never log in with it.

use crate::host::Host;

pub(super) const USER: &str = "dietpi";

/// Whether that account still has the password, which is its name. A comparison is slow, so other systems get none.
pub(super) fn is_open(host: &Host) -> bool {
    const COMPARE: &str =
        "$name = shift; $hash = (getpwnam $name)[1] or exit 1; exit(crypt($name, $hash) ne $hash)";
    host.path("/boot/dietpi").exists()
        && host.run("perl", &["-e", COMPARE, USER]).is_ok_and(|output| output.success())
}
