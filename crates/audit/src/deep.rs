//! `skep audit --deep`: which user the agents write to the shares as, and what they report.

use std::collections::BTreeMap;
use std::path::PathBuf;

use skep_agent::resource::exports::options::{effective, is_on};
use skep_agent::wire::exercise::Exercised;
use skep_inventory::model::{NodeName, Share, ShareMount};

/// ID of a user that exists on no host, so that its files belong to no other user. Agents also write as this user if the
/// server maps all users to one (`all_squash`).
pub(super) const STRANGER: u32 = 64_999;

/// The result of writing to each share on each node, by mount point. An error says why this could not be tried.
pub type Deep = BTreeMap<(NodeName, PathBuf), Result<Vec<Exercised>, String>>;

/// The users as which to write to a share: none if it is read-only, and also [`STRANGER`] if its server maps all users
/// to one.
pub fn users(share: &Share, mount: &ShareMount) -> Vec<u32> {
    let export = effective(&share.options);
    let writes = is_on(&export, "rw") && !mount.options.iter().any(|option| option == "ro");
    match (writes, is_on(&export, "all_squash")) {
        (false, _) => vec![],
        (true, false) => vec![0],
        (true, true) => vec![0, STRANGER],
    }
}
