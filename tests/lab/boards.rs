//! Freshly flashed boards: their first login, their identity, and their boot settings.

mod boot;
mod clones;
mod first_boot;
pub(crate) mod first_hour;
mod first_login;
mod scan;

use crate::support::Test;

pub(crate) fn trials() -> Vec<Test> {
    [
        first_hour::trials(),
        first_boot::trials(),
        first_login::trials(),
        boot::trials(),
        clones::trials(),
        scan::trials(),
    ]
    .concat()
}
