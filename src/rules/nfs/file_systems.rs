//! Whether exported directories lie on a file system that NFS can export, and on the intended disc.

use std::path::Path;

use super::SKEP_UP;
use super::export::{self, Export};
use crate::cluster::Finding;
use crate::facts::inspection::nfs::declared::Declared;
use crate::facts::inspection::nfs::is_nfs;
use crate::facts::inspection::nfs::place::{Found, InspectedPath};
use crate::host::mounts::Row;
use crate::rules::InspectedHost;

pub(crate) fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let exports = export::all(subject);
    let mut directories: Vec<&Export> = exports.iter().collect();
    export::keep_one_a_directory(&mut directories);
    directories.into_iter().flat_map(|export| judge_export(subject, export)).collect()
}

/// Judges the shares whose file system cannot be exported, or loses files.
pub(super) fn unfit(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let wanted = export::all(subject).into_iter().filter(|export| export.wanted);
    let judge = |export: Export| {
        let place = subject.nfs().place(&export.entry.path)?;
        let on = place.on.as_ref()?;
        kind(subject, &export, place, on).map(|finding| seen(finding, place, on))
    };
    wanted.filter_map(judge).collect()
}

fn judge_export(subject: &InspectedHost<'_>, export: &Export) -> Vec<Finding> {
    let path = export.entry.path.display();
    let Some(place) = subject.nfs().place(&export.entry.path) else { return Vec::new() };
    let Some(on) = &place.on else {
        return vec![Finding::unknown(format!("the file system of {path} is unknown"))];
    };
    let found = [disc(subject, export, place, on), kind(subject, export, place, on)];
    let found = found.into_iter().flatten().map(|finding| seen(finding, place, on)).collect();
    super::or_ok(found, || {
        seen(Finding::ok(format!("{path} lies on {} ({})", on.info.fstype, on.info.source)), place, on)
    })
}

fn seen(finding: Finding, place: &InspectedPath, on: &Row) -> Finding {
    let info = &on.info;
    finding.seen(
        "/proc/self/mountinfo",
        format!(
            "{}: {} {} at {} ({})",
            place.real.display(),
            info.fstype,
            info.source,
            on.at.display(),
            info.options.join(",")
        ),
    )
}

/// What is wrong with the kind of file system.
fn kind(subject: &InspectedHost<'_>, export: &Export, place: &InspectedPath, on: &Row) -> Option<Finding> {
    let (path, at, then, info) = (export.entry.path.display(), export.place(), export.then(), &on.info);
    let has_id = export.options.contains_key("fsid");
    let elsewhere = format!("in {at}: name a directory on a disc; then `{then}`");
    let with_id = format!("in {at}: add `fsid=1` (or another free number) to the options; then `{then}`");
    let fstype = info.fstype.as_str();
    match fstype {
        "overlay" if !info.options.iter().any(|option| option == "nfs_export=on") => Some(
            Finding::error(format!("{path} lies on overlayfs, which cannot be exported without `nfs_export=on`"))
                .remedy(if on.at == Path::new("/") { real_root(subject) } else { elsewhere }),
        ),
        "tmpfs" | "ramfs" | "devtmpfs" if !has_id => Some(
            Finding::error(format!("{path} lies in memory ({fstype}), which cannot be exported without `fsid=`, and is gone at each boot"))
                .remedy(elsewhere),
        ),
        "tmpfs" | "ramfs" | "devtmpfs" => Some(volatile(export, fstype).remedy(elsewhere)),
        _ if info.source.starts_with("/dev/zram") => Some(volatile(export, "zram").remedy(elsewhere)),
        _ if place.found == Found::Remote || is_nfs(fstype) || fstype.starts_with("fuse") => {
            let what = if is_nfs(fstype) {
                "another server".to_owned()
            } else {
                format!("a program or another computer ({fstype})")
            };
            let message = format!("{path} lies on a file system of {what}");
            Some(match has_id {
                true => Finding::warning(format!("{message}, which may be unavailable")).remedy(elsewhere),
                false => Finding::error(format!("{message}, which cannot be exported without `fsid=`")).remedy(elsewhere).remedy(with_id),
            })
        }
        "vfat" | "msdos" | "exfat" | "ntfs" | "ntfs3" => Some(
            Finding::warning(format!("{path} lies on {fstype}, which stores no owners"))
                .remedy(format!(
                    "copy it to a disc with ext4; `mkfs.ext4` would delete everything on {}",
                    info.source
                )),
        ),
        _ if export.is("rw") && is_read_only(on) => Some(
            Finding::warning(format!(
                "{path} is exported for writing, but its file system is mounted read-only"
            ))
                .remedy(format!("mount -o remount,rw {}", on.at.display()))
                .remedy("dmesg | tail"),
        ),
        _ => None,
    }
}

fn is_read_only(on: &Row) -> bool {
    on.info.options.iter().any(|option| option == "ro")
}

fn volatile(export: &Export, what: &str) -> Finding {
    let path = export.entry.path.display();
    Finding::warning(format!(
        "{path} lies in memory ({what}): it is gone at each boot, and clients then see stale handles"
    ))
}

/// How to remove the overlay over the root file system.
fn real_root(subject: &InspectedHost<'_>) -> String {
    let system = &subject.facts().system;
    match (&system.armbian_board, system.variant.as_deref()) {
        (Some(_), _) => {
            "run `overlayroot-chroot`, write `overlayroot=\"\"` to /etc/overlayroot.conf there; then `reboot`"
        }
        (None, Some("Raspberry Pi OS")) => "raspi-config nonint disable_overlayfs && reboot",
        _ => "share a directory on a separate disc: the root file system is an overlay that loses changes",
    }
    .to_owned()
}

/// Judges whether the intended disc is mounted, and whether the export requires it.
fn disc(subject: &InspectedHost<'_>, export: &Export, place: &InspectedPath, on: &Row) -> Option<Finding> {
    let declared = subject
        .nfs()
        .declared
        .iter()
        .filter(|declared| is_disc(declared) && place.real.starts_with(&declared.at));
    let declared = declared.max_by_key(|declared| declared.at.components().count())?;
    let (path, at, by) = (export.entry.path.display(), declared.at.display(), &declared.by);
    let guarded = export.options.get("mountpoint");
    let finding = if !on.at.starts_with(&declared.at) {
        let finding = match guarded {
            None => Finding::error(format!(
                "{path} belongs on the disc of {at} ({by}), which is not mounted: clients write to the disc \
                 below it"
            )),
            Some(_) => {
                Finding::warning(format!("the disc of {at} ({by}) is not mounted, so {path} is not exported"))
            }
        };
        finding.remedy(format!("mount {at} && exportfs -ra"))
    } else if guarded.is_none() && may_be_missing(declared) {
        let option =
            if place.real == declared.at { "mountpoint".to_owned() } else { format!("mountpoint={at}") };
        let then = if export.wanted { SKEP_UP } else { "exportfs -ra" };
        Finding::warning(format!("{path} is exported even if the disc of {at} ({by}) is missing at boot"))
            .remedy(format!("in {}: add `{option}` to the options; then `{then}`", export.place()))
    } else {
        return None;
    };
    Some(finding.seen(
        by.as_str(),
        format!("{} {at} {} {}", declared.source, declared.fstype, declared.options.join(",")),
    ))
}

fn is_disc(declared: &Declared) -> bool {
    declared.at != Path::new("/")
        && !is_nfs(&declared.fstype)
        && !matches!(declared.fstype.as_str(), "swap" | "autofs")
}

fn may_be_missing(declared: &Declared) -> bool {
    declared
        .options
        .iter()
        .any(|option| matches!(option.as_str(), "nofail" | "noauto" | "x-systemd.automount"))
}
