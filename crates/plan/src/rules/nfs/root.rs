//! The root of NFSv4. A server has one at most, and it hides all exports that are not below it.

use skep_inventory::sharing;

use super::export::{self, Export};
use crate::cluster::Finding;
use crate::rules::InspectedHost;

/// Finds exports that an `fsid=0` root hides.
pub fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    judge_exports(subject, &export::all(subject))
}

/// Finds exports that a root will hide after `skep up`.
pub(super) fn judge_planned(subject: &InspectedHost<'_>) -> Vec<Finding> {
    judge_exports(subject, &export::planned(subject))
}

fn judge_exports(subject: &InspectedHost<'_>, exports: &[Export]) -> Vec<Finding> {
    let mut roots: Vec<&Export> = exports.iter().filter(|export| export.is_root()).collect();
    roots.sort_by_key(|root| !root.wanted);
    match export::one_a_directory(roots)[..] {
        [] => vec![Finding::ok("no export has `fsid=0`: clients mount full paths")],
        [root] => super::or_ok(hidden(subject, exports, root), || only(subject, root)),
        [first, ref others @ ..] => others.iter().map(|other| two(first, other)).collect(),
    }
}

fn two(first: &Export, second: &Export) -> Finding {
    let (one, other) = (first.entry.path.display(), second.entry.path.display());
    let message =
        format!("both {one} and {other} have `fsid=0`, so NFSv4 clients may get one instead of the other");
    second.seen(first.seen(Finding::error(message))).remedy(without_fsid(second))
}

fn without_fsid(root: &Export) -> String {
    format!("remove `fsid=0` from {}; then `{}`", root.place(), root.then())
}

fn only(subject: &InspectedHost<'_>, root: &Export) -> Finding {
    let address = sharing::reached_at(subject.node);
    let path = root.entry.path.display();
    let message =
        format!("{path} is the root of NFSv4: clients mount `{address}:/`, or `{address}:{path}` with NFSv3");
    root.seen(Finding::ok(message))
}

/// Judges exports that the root hides: each mounted share separately, all others together.
fn hidden(subject: &InspectedHost<'_>, exports: &[Export], root: &Export) -> Vec<Finding> {
    let top = &root.entry.path;
    let hidden = export::one_a_directory(exports.iter().filter(|export| !export.entry.path.starts_with(top)));
    let is_mounted = |export: &&Export| {
        let mut shares = subject.serves();
        export.wanted && shares.any(|share| share.path == export.entry.path && share.mount.is_some())
    };
    let (mounted, others): (Vec<_>, Vec<_>) = hidden.into_iter().partition(is_mounted);
    let judge = |finding: fn(String) -> Finding, hidden: &[&Export]| {
        let paths: Vec<_> = hidden.iter().map(|export| export.entry.path.display().to_string()).collect();
        let verb = if paths.len() == 1 { "is" } else { "are" };
        let paths = paths.join(", ");
        let message =
            format!("{paths} {verb} hidden from NFSv4 clients by {}, which has `fsid=0`", top.display());
        let finding = hidden.iter().fold(finding(message), |finding, export| export.seen(finding));
        let help = if root.wanted {
            without_fsid(root)
        } else {
            format!("export a path below {} instead; its other clients need that root", top.display())
        };
        root.seen(finding).remedy(help)
    };
    let mut findings: Vec<_> = mounted.iter().map(|export| judge(Finding::error, &[export])).collect();
    findings.extend((!others.is_empty()).then(|| judge(Finding::warning, &others)));
    findings
}
