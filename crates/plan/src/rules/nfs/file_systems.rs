//! Whether exported directories lie on a file system that NFS can export, and on the intended disc.

use std::path::Path;

use skep_agent::facts::inspection::nfs::declared::Declared;
use skep_agent::facts::inspection::nfs::is_nfs;
use skep_agent::facts::inspection::nfs::place::{Found, InspectedPath};
use skep_agent::host::mounts::Row;

use super::export::{self, Export};
use super::fsids;
use crate::cluster::Finding;
use crate::rules::InspectedHost;

/// Finds exports on file systems that NFS cannot serve well.
pub fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let exports = export::all(subject);
    let each = export::one_a_directory(&exports).into_iter().flat_map(|export| judge_export(subject, export));
    each.chain(fsids::twice(subject)).collect()
}

/// Judges the shares whose file system cannot be exported, or loses files.
pub(super) fn unfit(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let wanted = export::all(subject).into_iter().filter(|export| export.wanted);
    let judge = |export: Export| {
        let place = subject.nfs().place(&export.entry.path)?;
        let on = place.on.as_ref()?;
        kind(subject, &export, place, on).map(|finding| seen(finding, place, on))
    };
    wanted.filter_map(judge).chain(fsids::twice(subject)).collect()
}

fn judge_export(subject: &InspectedHost<'_>, export: &Export) -> Vec<Finding> {
    let path = export.entry.path.display();
    let Some(place) = subject.nfs().place(&export.entry.path) else { return Vec::new() };
    let Some(on) = &place.on else {
        return vec![Finding::unknown(format!("the file system of {path} is unknown"))];
    };
    let found = [disc(subject, export, place, on), kind(subject, export, place, on)];
    let found = found.into_iter().flatten().map(|finding| seen(finding, place, on));
    super::or_ok(found, || {
        seen(Finding::ok(format!("{path} lies on {} ({})", on.info.fstype, on.info.source)), place, on)
    })
}

fn seen(finding: Finding, place: &InspectedPath, Row { at, info, .. }: &Row) -> Finding {
    let (real, at, options) = (place.real.display(), at.display(), info.options.join(","));
    finding
        .seen("/proc/self/mountinfo", format!("{real}: {} {} at {at} ({options})", info.fstype, info.source))
}

/// What is wrong with the kind of file system.
fn kind(subject: &InspectedHost<'_>, export: &Export, place: &InspectedPath, on: &Row) -> Option<Finding> {
    let (path, info) = (export.entry.path.display(), &on.info);
    let has = |option: &str| info.options.iter().any(|other| other == option);
    let (has_id, fstype) = (export.options.contains_key("fsid"), info.fstype.as_str());
    let elsewhere = export.fix("name a directory on a disc");
    let volatile = |what: &str| {
        Finding::warning(format!(
            "{path} lies in memory ({what}): it is gone at each boot, and clients then see stale handles"
        ))
    };
    let is_far = place.found == Found::Remote || is_nfs(fstype) || fstype.starts_with("fuse");
    let far = match is_nfs(fstype) {
        true => format!("{path} lies on a file system of another server"),
        false => format!("{path} lies on a file system of a program or another computer ({fstype})"),
    };
    Some(match fstype {
        "overlay" if !has("nfs_export=on") => Finding::error(format!(
            "{path} lies on overlayfs, which cannot be exported without `nfs_export=on`"
        ))
        .remedy(if on.at == Path::new("/") { real_root(subject) } else { &elsewhere }),
        "tmpfs" | "ramfs" | "devtmpfs" if !has_id => {
            let why = "which cannot be exported without `fsid=`, and is gone at each boot";
            Finding::error(format!("{path} lies in memory ({fstype}), {why}")).remedy(elsewhere)
        }
        "tmpfs" | "ramfs" | "devtmpfs" => volatile(fstype).remedy(elsewhere),
        _ if info.source.starts_with("/dev/zram") => volatile("zram").remedy(elsewhere),
        _ if is_far && has_id => {
            Finding::warning(format!("{far}, which may be unavailable")).remedy(elsewhere)
        }
        _ if is_far => Finding::error(format!("{far}, which cannot be exported without `fsid=`")).remedies([
            elsewhere,
            export.fix(&format!("add `fsid={}` to the options", fsids::proposal(subject, export))),
        ]),
        "vfat" | "msdos" | "exfat" | "ntfs" | "ntfs3" => {
            let copy = format!(
                "copy it to a disc with ext4; `mkfs.ext4` would delete everything on {}",
                info.source
            );
            Finding::warning(format!("{path} lies on {fstype}, which stores no owners")).remedy(copy)
        }
        _ if export.is("rw") && has("ro") => Finding::warning(format!(
            "{path} is exported for writing, but its file system is mounted read-only"
        ))
        .remedies([&format!("mount -o remount,rw {}", on.at.display()), "dmesg | tail"]),
        _ => return None,
    })
}

/// How to remove the overlay over the root file system.
fn real_root(subject: &InspectedHost<'_>) -> &'static str {
    let system = &subject.facts().system;
    match (&system.armbian_board, system.variant.as_deref()) {
        (Some(_), _) => {
            "run `overlayroot-chroot`, write `overlayroot=\"\"` to /etc/overlayroot.conf there; then `reboot`"
        }
        (None, Some("Raspberry Pi OS")) => "raspi-config nonint disable_overlayfs && reboot",
        _ => "share a directory on a separate disc: the root file system is an overlay that loses changes",
    }
}

/// Judges whether the intended disc is mounted, and whether the export requires it.
fn disc(subject: &InspectedHost<'_>, export: &Export, place: &InspectedPath, on: &Row) -> Option<Finding> {
    let discs = subject.nfs().declared.iter().filter(|declared| is_disc(declared));
    let declared = discs.filter(|declared| place.real.starts_with(&declared.at));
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

        Finding::warning(format!("{path} is exported even if the disc of {at} ({by}) is missing at boot"))
            .remedy(export.fix(&format!("add `{option}` to the options")))
    } else {
        return None;
    };
    Some(finding.seen(by, declared.to_string()))
}

fn is_disc(declared: &Declared) -> bool {
    declared.at != Path::new("/")
        && !is_nfs(&declared.fstype)
        && !matches!(declared.fstype.as_str(), "swap" | "autofs")
}

fn may_be_missing(declared: &Declared) -> bool {
    ["nofail", "noauto", "x-systemd.automount"].into_iter().any(|option| declared.has(option))
}
