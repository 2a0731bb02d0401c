//! DietPi gives its published password to a second account, which may use sudo. Its owner may never log in with it.

use crate::host::Host;
use crate::host::accounts::Hash;

pub(super) const USER: &str = "dietpi";

/// Whether that account still has the password, which is its name. A comparison is slow, so other systems get none.
pub(super) fn is_open(host: &Host) -> bool {
    if !host.path("/boot/dietpi").exists() {
        return false;
    }
    let Ok(Some(hash)) = Hash::of(host, USER) else { return false };
    hash.is_of_any(host, &[USER.as_bytes()]) == Ok(true)
}
