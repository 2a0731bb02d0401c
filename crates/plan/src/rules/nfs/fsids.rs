//! The `fsid` of exports. A client names a file by it, so with one for two paths, it gets the files of the other.

use skep_agent::resource::exports::options::{free_fsids, own_fsid};

use super::export::{self, Export};
use crate::cluster::Finding;
use crate::rules::InspectedHost;

/// One error for each export with the `fsid` of another path.
pub(super) fn twice(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let mut exports = export::planned(subject);
    // A share gives way to an export of the user, whose clients skep does not know.
    exports.sort_by_key(|export| export.wanted);
    let mut free = free_fsids(export::all(subject).into_iter().map(|export| export.options));
    let mut found = Vec::new();
    for second in export::one_a_directory(exports.iter().filter(|export| own_fsid(&export.options).is_some()))
    {
        let first = exports.iter().find(|first| own_fsid(&first.options) == own_fsid(&second.options));
        let Some(first) = first.filter(|first| first.entry.path != second.entry.path) else { continue };
        let (one, other, id) =
            (first.entry.path.display(), second.entry.path.display(), &second.options["fsid"]);
        let message =
            format!("both {one} and {other} have `fsid={id}`, so clients of one get the files of the other");
        let fix = second.fix(&format!("write `fsid={}`", free.next().unwrap_or_default()));
        found.push(second.seen(first.seen(Finding::error(message))).remedy(fix));
    }
    found
}

/// A number for an export without `fsid`. No other export of the server has it, or gets it as a proposal.
pub(super) fn proposal(subject: &InspectedHost<'_>, export: &Export) -> u32 {
    let all = export::all(subject);
    let without = export::one_a_directory(all.iter().filter(|other| !other.options.contains_key("fsid")));
    let place = without.iter().position(|other| other.entry.path == export.entry.path).unwrap_or_default();
    free_fsids(all.iter().map(|other| other.options.clone())).nth(place).unwrap_or_default()
}
