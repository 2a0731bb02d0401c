//! Whether clients can write to exported directories, and no other host can.

use std::path::{Path, PathBuf};

use skep_agent::facts::inspection::nfs::SERVED;
use skep_agent::facts::inspection::nfs::place::{Found, InspectedPath};
use skep_agent::resource::exports::options::{Effective, effective, is_on};
use skep_base::words::{list, shell_word};
use skep_inventory::model::Share;

use super::SKEP_UP;
use super::export::{self, Export, anonymous};
use crate::cluster::Finding;
use crate::rules::InspectedHost;

/// Finds exported directories that are missing, or that clients cannot write to.
pub fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let mut findings = [misplaced(subject), moved(subject), of_others(subject)].concat();
    findings.extend(well_placed(subject).flat_map(|share| shared(subject, share)));
    let exports = export::all(subject);
    let is_foreign = |export: &&Export| !subject.serves().any(|share| share.path == export.entry.path);
    let foreign = export::one_a_directory(exports.iter().filter(is_foreign));
    findings.extend(foreign.into_iter().filter_map(|export| foreign_directory(subject, export)));
    findings
}

/// Owner and mode of a directory.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Rights {
    mode: u32,
    uid: u32,
    gid: u32,
}

impl Rights {
    fn allow(self, uid: u32, gid: u32) -> bool {
        // Creating a file needs both the write and the execute bit.
        let needed = if uid == self.uid {
            0o300
        } else if gid == self.gid {
            0o030
        } else {
            0o003
        };
        uid == 0 || self.mode & needed == needed
    }

    /// Whether everybody may write, and the sticky bit is missing.
    fn are_unsafe(self) -> bool {
        self.mode & 0o1002 == 0o002
    }

    fn of(found: &Found) -> Option<Self> {
        match *found {
            Found::Directory { mode, uid, gid, .. } => Some(Self { mode, uid, gid }),
            _ => None,
        }
    }
}

impl std::fmt::Display for Rights {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}, mode {:04o}", self.uid, self.gid, self.mode)
    }
}

/// The owner and mode that `skep up` gives a directory. An existing directory keeps what the inventory does not name.
fn wanted_rights(subject: &InspectedHost<'_>, share: &Share) -> Rights {
    let named = Rights { mode: share.mode, uid: share.owner.uid, gid: share.owner.gid };
    let Some(there) = subject.nfs().place(&share.path).and_then(|place| Rights::of(&place.found)) else {
        return named;
    };
    let owner = if share.keeps_owner { there } else { named };
    let mode = if share.keeps_mode { there.mode } else { named.mode };
    Rights { mode, uid: owner.uid, gid: owner.gid }
}

/// Directories that must not be shared as a whole, because that would harm the system or logins.
const SYSTEM: [&str; 18] = [
    "/", "/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/root", "/run", "/sbin", "/sys",
    "/tmp", "/usr", "/var", "/var/lib", "/var/log", "/var/tmp",
];

/// Judges shares of directories that cannot be shared: the system's own, the home of a user who logs in, or a path
/// behind a link.
pub(super) fn misplaced(subject: &InspectedHost<'_>) -> Vec<Finding> {
    subject.serves().filter_map(|share| misplaced_share(subject, share)).collect()
}

/// Judges existing files that clients cannot change, because all clients write as one other user.
pub(super) fn of_others(subject: &InspectedHost<'_>) -> Vec<Finding> {
    well_placed(subject).filter_map(|share| files_of_others(subject, share)).collect()
}

/// The shares that are not refused. Advice about the owners of the others would break the system or its logins.
fn well_placed<'a>(subject: &'a InspectedHost<'_>) -> impl Iterator<Item = &'a Share> {
    subject.serves().filter(|share| misplaced_share(subject, share).is_none())
}

/// Whether the system, logins or other shares may depend on who owns the files below a directory.
fn needs_its_owners(subject: &InspectedHost<'_>, path: &Path) -> bool {
    const OF_PROGRAMS: [&str; 8] =
        ["/boot", "/etc", "/root", "/run", "/usr", "/var/lib", "/var/log", "/var/spool"];
    OF_PROGRAMS.iter().any(|own| path.starts_with(own))
        || path.ends_with(".ssh")
        || path == Path::new("/home")
        || subject.nfs().homes.keys().any(|home| home.starts_with(path))
        || subject.serves().any(|inner| inner.path != path && inner.path.starts_with(path))
}

fn files_of_others(subject: &InspectedHost<'_>, share: &Share) -> Option<Finding> {
    let options = effective(&share.options);
    let (uid, gid) = anonymous(&options);
    let place = subject.nfs().place(&share.path)?;
    let others: Vec<_> = place.owners.iter().filter(|(owner, _)| *owner != uid).collect();
    if others.is_empty() || uid == 0 || !is_on(&options, "all_squash") || !is_on(&options, "rw") {
        return None;
    }
    let path = share.path.display();
    let owners = list(&others.iter().map(|(uid, gid)| format!("{uid}:{gid}")).collect::<Vec<_>>());
    let message = format!(
        "files in {path} belong to {owners}, but all clients write as {uid}:{gid} and cannot change them"
    );
    let remedy = match needs_its_owners(subject, &share.path) {
        true => format!(
            "in {}: name a directory of its own, or the owner in `anonuid` and `anongid`",
            subject.at(share)
        ),
        false => {
            format!("chown -R {uid}:{gid} {}   # on {}", shell_word(&path.to_string()), subject.node.name)
        }
    };
    Some(Finding::warning(message).seen(path.to_string(), format!("files of {owners}")).remedy(remedy))
}

/// Judges directories that were moved while clients use them. The clients still write there, but no other client finds the
/// files.
pub(super) fn moved(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let exports = export::in_force(subject);
    let is_exported = |path: &Path| {
        let real =
            |export: &Export| subject.nfs().place(&export.entry.path).is_some_and(|place| place.real == path);
        exports.iter().any(|export| export.entry.path == path || real(export))
    };
    let moved = subject.nfs().served.iter().filter(|path| !exports.is_empty() && !is_exported(path));
    let judge = |path: &PathBuf| {
        Finding::error(format!(
            "clients use {}, a directory that was moved there after it was shared",
            path.display()
        ))
        .seen(SERVED, path.display().to_string())
        .remedy(format!(
            "move its files back to where they belong; then `exportfs -f` on {}, and `{SKEP_UP}`",
            subject.node.name
        ))
    };
    moved.map(judge).collect()
}

fn misplaced_share(subject: &InspectedHost<'_>, share: &Share) -> Option<Finding> {
    let (path, nfs, at) = (share.path.display(), subject.nfs(), subject.at(share));
    let real = nfs.place(&share.path).map_or(&share.path, |place| &place.real);
    let (message, instead) = if SYSTEM.iter().any(|own| real == Path::new(own)) {
        (format!("{path} is a system directory, which must not be shared as a whole"), "/srv/shared".into())
    } else if let Some(user) = nfs.homes.get(real) {
        let message = format!(
            "{path} is the home of {user}, with the SSH keys that can log in: share a directory below it"
        );
        (message, share.path.join("shared"))
    } else if *real != share.path {
        let message =
            format!("{path} is behind a link to {}, which NFS clients cannot follow", real.display());
        (message, real.clone())
    } else {
        return None;
    };
    let remedy = format!("in {at}: `path: {}`; then `{SKEP_UP}`", instead.display());
    Some(Finding::error(message).seen(at, format!("path: {path}")).remedy(remedy))
}

fn shared(subject: &InspectedHost<'_>, share: &Share) -> Vec<Finding> {
    let (options, path, at) = (effective(&share.options), share.path.display(), subject.at(share));
    let wanted = wanted_rights(subject, share);
    let place = subject.nfs().place(&share.path);
    let is = if place.and_then(|place| Rights::of(&place.found)) == Some(wanted) { "is" } else { "will be" };
    let written = format!("options: [{}], owner and mode {wanted}", share.options.join(", "));
    let found = flaws(&share.path, &options, wanted, is).map(|(finding, line)| {
        finding.seen(&at, &written).remedy(format!("in {at}: {line}; then `{SKEP_UP}`"))
    });
    let found = found.chain(place.and_then(|place| as_found(place, wanted, &options)));
    super::or_ok(found, || {
        Finding::ok(format!("{path} is {wanted}, as its clients need it")).seen(&at, &written)
    })
}

/// What is wrong with these rights of a shared directory, each with the line of the inventory that fixes it.
fn flaws(
    path: &Path,
    options: &Effective,
    rights: Rights,
    is: &str,
) -> impl Iterator<Item = (Finding, String)> + use<> {
    let (path, (uid, gid)) = (path.display(), anonymous(options));
    let why = format!("write as {uid}:{gid}, but the directory {is} {rights}");
    let other_user = "`owner: UID:GID` with the user that writes, or `options: [rw, sync, no_subtree_check, \
        all_squash, anonuid=1000, anongid=1000]`";
    let refused = match () {
        () if !is_on(options, "rw") || rights.allow(uid, gid) => None,
        () if is_on(options, "all_squash") => Some((
            Finding::error(format!("no client can write to {path}: all {why}")),
            format!("`owner: {uid}:{gid}`"),
        )),
        // If another user owns the directory, that user can write.
        () if !is_on(options, "root_squash") || rights.uid != 0 => None,
        () => Some((
            Finding::warning(format!("containers that run as root cannot write to {path}: they {why}")),
            other_user.to_owned(),
        )),
    };
    let open = format!("{path} {is} writable for everybody, without the sticky bit ({rights})");
    let sticky = format!("`mode: \"{:04o}\"`", rights.mode | 0o1000);
    refused.into_iter().chain(rights.are_unsafe().then(|| (Finding::warning(open), sticky)))
}

/// Judges the directory itself. Returns `None` if it is as the inventory wants it.
fn as_found(place: &InspectedPath, wanted: Rights, options: &Effective) -> Option<Finding> {
    let path = place.path.display();
    let Some(is) = Rights::of(&place.found) else {
        return match &place.found {
            Found::Absent => Some(Finding::note(format!("{path} does not exist yet")).remedy(SKEP_UP)),
            Found::Other => Some(
                Finding::error(format!("{path} should be shared, but is not a directory"))
                    .seen(place.real.display().to_string(), "is not a directory")
                    .remedy(format!("ls -l {path}; move it away, then `{SKEP_UP}`")),
            ),
            Found::Failed(cause) => Some(Finding::unknown(format!("{path} cannot be inspected: {cause}"))),
            // The check of file systems reports it.
            _ => None,
        };
    };
    if is == wanted {
        return None;
    }
    let flaw = flaws(&place.path, options, is, "is").next();
    let cause = flaw.map_or_else(|| format!("{path} is {is}, not {wanted}"), |(flaw, _)| flaw.message);
    Some(Finding::warning(cause).seen(place.real.display().to_string(), is.to_string()).remedy(SKEP_UP))
}

/// Judges an exported directory that is not in the inventory.
fn foreign_directory(subject: &InspectedHost<'_>, export: &Export) -> Option<Finding> {
    let place = subject.nfs().place(&export.entry.path)?;
    let path = place.path.display();
    let finding = match Rights::of(&place.found) {
        Some(rights) if rights.are_unsafe() && export.is("rw") => {
            Finding::warning(format!("{path} is writable for everybody, without the sticky bit ({rights})"))
                .seen(place.real.display().to_string(), rights.to_string())
                .remedy(format!("chmod +t {path}"))
        }
        None if place.found == Found::Absent => {
            Finding::warning(format!("{path} is exported, but does not exist")).remedy(format!(
                "mkdir -p {path}, or put `#` before the line {}; then `exportfs -ra`",
                export.place()
            ))
        }
        None if place.found == Found::Other => {
            Finding::warning(format!("{path} is exported, but is not a directory"))
                .remedy(format!("put `#` before the line {}; then `exportfs -ra`", export.place()))
        }
        _ => return None,
    };
    Some(export.seen(finding))
}
