//! Whether the shares are mounted as the inventory wants them.

use super::super::{Check, CheckInput, Family};
use super::SKEP_UP;
use crate::cluster::Finding;
use crate::facts::inspection::nfs::is_nfs;
use crate::facts::inspection::nfs::place::Found;
use crate::host::mounts::Row;
use crate::inventory::model::{Share, ShareMount};
use crate::inventory::sharing;
use crate::resource::mount::{is_source, unit_name};
use crate::rules::InspectedHost;

pub(in crate::audit) const MOUNTS: Check = Check {
    id: "nfs-mounts",
    family: Family::Nfs,
    title: "shares are mounted",
    explanation: "The check reads /proc/self/mountinfo, so a dead server does not block it, and compares \
        each mount with the inventory: source, mount point, version and options. A share that is not \
        mounted, or is mounted from another source or with other options, is a warning if `skep up` can fix \
        it. It is an error if `skep up` cannot, because something else is mounted there, or because the \
        mount would hide files at the mount point. There are three more warnings. `soft` mounts return \
        errors to programs that write while the server is away, and some of them lose data. On an automount, \
        containers fail with \"Too many levels of symbolic links\". A line of /etc/fstab for the same mount \
        point conflicts with skep's unit. Other NFS mounts of the node are a note if they use version 3. \
        Docker's local volumes use it if they have no `vers=`, and the options of a volume never change \
        after it was created.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    case.each(judge)
}

fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let mounts = subject.mounting().flat_map(|(share, mount)| mounted(subject, share, mount));
    mounts.chain(version_3(subject)).collect()
}

fn mounted(subject: &InspectedHost<'_>, share: &Share, mount: &ShareMount) -> Vec<Finding> {
    let at = mount.at.display();
    let rows: Vec<&Row> = subject.nfs().mounts.iter().filter(|row| row.at == mount.at).collect();
    let mut found: Vec<_> = conflicts(subject, share, mount, &rows);
    match rows.iter().rev().find(|row| row.info.fstype != "autofs") {
        None => found.extend(missing(subject, share, mount, &rows)),
        Some(top) => found.extend(as_mounted(subject, share, mount, top, &rows)),
    }
    if found.is_empty() && rows.is_empty() {
        return found;
    }
    super::or_ok(found, || {
        let source = sharing::source(subject.inventory, share, mount);
        seen(Finding::ok(format!("{source} is mounted at {at}")), &rows)
    })
}

/// Adds the lines of the mount table as evidence.
fn seen(finding: Finding, rows: &[&Row]) -> Finding {
    if rows.is_empty() {
        return finding.seen("/proc/self/mountinfo", "nothing is mounted there");
    }
    rows.iter().fold(finding, |finding, row| {
        let info = &row.info;
        let line = format!("{} {} {} {}", info.source, row.at.display(), info.fstype, info.options.join(","));
        finding.seen("/proc/self/mountinfo", line)
    })
}

/// Judges a share that is not mounted.
fn missing(subject: &InspectedHost<'_>, share: &Share, mount: &ShareMount, rows: &[&Row]) -> Option<Finding> {
    let (nfs, at) = (subject.nfs(), mount.at.display());
    let place = nfs.place(&mount.at);
    match place.map(|place| &place.found) {
        Some(Found::Directory { filled: true, .. }) => {
            let finding = Finding::error(format!(
                "{at} contains files that the mount would hide, so `{SKEP_UP}` does not mount the share"
            ));
            let remedy = format!(
                "on {}: `mv {at} {at}.before`; then on this computer: `{SKEP_UP}`",
                subject.node.name
            );
            return Some(
                finding.seen(at.to_string(), "not empty").remedy(format!("ls -A {at}")).remedy(remedy),
            );
        }
        Some(Found::Other) => {
            return Some(
                Finding::error(format!("{at} should be a mount point, but is not a directory"))
                    .seen(at.to_string(), "is not a directory")
                    .remedy(format!("ls -l {at}")),
            );
        }
        Some(Found::Failed(cause)) => {
            return Some(Finding::unknown(format!("{at} cannot be inspected: {cause}")));
        }
        _ => {}
    }
    if subject.kernel_cannot_mount() {
        return None;
    }
    if !nfs.client {
        return Some(
            Finding::note("the programs that mount NFS (nfs-common) are not installed yet").remedy(SKEP_UP),
        );
    }
    let source = sharing::source(subject.inventory, share, mount);
    let set_up = subject.mount(mount).is_some_and(|observed| observed.text.is_some());
    Some(match set_up {
        false => Finding::note(format!("{source} is not mounted at {at} yet")).remedy(SKEP_UP),
        true => seen(
            Finding::warning(format!(
                "{source} is not mounted at {at}: files that are written there stay on this node"
            )),
            rows,
        )
        .remedy(SKEP_UP)
        .remedy(format!("systemctl status {}", unit_name(&mount.at))),
    })
}

/// Judges what is mounted at the mount point.
fn as_mounted(
    subject: &InspectedHost<'_>,
    share: &Share,
    mount: &ShareMount,
    top: &Row,
    rows: &[&Row],
) -> Vec<Finding> {
    let (at, info) = (mount.at.display(), &top.info);
    let source = sharing::source(subject.inventory, share, mount);
    let observed = subject.mount(mount);
    let set_up = observed.is_some_and(|observed| observed.text.is_some());
    if !is_nfs(&info.fstype) || !is_source(&info.source, &source) {
        let below = rows.iter().any(|row| is_source(&row.info.source, &source));
        let how = if below { "over" } else { "instead of" };
        let message = format!("{} ({}) is mounted at {at} {how} {source}", info.source, info.fstype);
        // If skep has written the mount unit, `skep up` mounts the share again.
        return vec![match set_up {
            true => seen(Finding::warning(message), rows).remedy(SKEP_UP),
            false => seen(Finding::error(message), rows).remedy(format!("umount {at}; then `{SKEP_UP}`")),
        }];
    }
    let has = |option: &str| info.options.iter().any(|other| other == option);
    let mut found = Vec::new();
    if observed.is_some_and(|observed| observed.stale) {
        found.push(
            Finding::warning(format!(
                "{source} at {at} is stale: the server no longer has the directory that was mounted"
            ))
            .remedy(SKEP_UP),
        );
    }
    for option in sharing::required(mount).iter().filter(|option| !has(option)) {
        let is = info
            .options
            .iter()
            .find(|other| other.starts_with("vers="))
            .map_or("another version", String::as_str);
        found.push(Finding::warning(format!("{at} is mounted with {is}, not {option}")).remedy(SKEP_UP));
    }
    let twice = rows.iter().filter(|row| is_nfs(&row.info.fstype)).count();
    if twice > 1 {
        found.push(
            Finding::warning(format!("{at} has {twice} NFS mounts on top of each other"))
                .remedy(format!("umount {at}")),
        );
    }
    found.extend(options(subject, share, mount, &has));
    if observed.is_some_and(|observed| observed.text.is_some() && !observed.enabled) {
        found.push(
            Finding::warning(format!("{at} is mounted, but will not be at the next boot")).remedy(SKEP_UP),
        );
    }
    found.into_iter().map(|finding| seen(finding, rows)).collect()
}

/// Judges options that can lose data.
fn options(
    subject: &InspectedHost<'_>,
    share: &Share,
    mount: &ShareMount,
    has: &dyn Fn(&str) -> bool,
) -> Vec<Finding> {
    let (at, place) = (mount.at.display(), subject.at(share));
    let asked = |option: &str| mount.options.iter().any(|other| other == option);
    let helps = |option: &str| match asked(option) {
        true => format!("in {place}: remove `{option}` from the mount's options; then `{SKEP_UP}`"),
        false => SKEP_UP.to_owned(),
    };
    let mut found = Vec::new();
    let writes = share.options.iter().any(|option| option == "rw");
    if has("soft") && writes && !has("ro") {
        let message = format!(
            "{at} is a `soft` mount: writes fail while the server is away, and programs may lose data"
        );
        found.push(Finding::warning(message).remedy(helps("soft")));
    }
    if has("ro") && writes && !asked("ro") {
        found.push(
            Finding::warning(format!("{at} is mounted read-only"))
                .remedy(format!("mount -o remount,rw {at}")),
        );
    }
    if has("nolock") || has("local_lock=all") {
        let message = format!(
            "{at} is mounted with `nolock`: locks work only on this node, so programs on two nodes can \
             overwrite each other's data"
        );
        found.push(Finding::warning(message).remedy(helps("nolock")));
    }
    found
}

/// Judges other definitions for the same mount point: automounts and lines of /etc/fstab.
fn conflicts(subject: &InspectedHost<'_>, share: &Share, mount: &ShareMount, rows: &[&Row]) -> Vec<Finding> {
    let at = mount.at.display();
    let mut found = Vec::new();
    let declared: Vec<_> = subject.nfs().declared.iter().filter(|declared| declared.at == mount.at).collect();
    let is_automount = |options: &[String]| options.iter().any(|option| option == "x-systemd.automount");
    let automount =
        declared.iter().find(|declared| declared.fstype == "autofs" || is_automount(&declared.options));
    if automount.is_some() || rows.iter().any(|row| row.info.fstype == "autofs") {
        let message = format!(
            "{at} is an automount, on which containers fail with \"Too many levels of symbolic links\""
        );
        let unit = unit_name(&mount.at).replace(".mount", ".automount");
        let finding = match automount {
            Some(by) => Finding::warning(message)
                .seen(by.by.as_str(), format!("{} {}", by.fstype, by.options.join(","))),
            None => seen(Finding::warning(message), rows),
        };
        found.push(finding.remedy(format!("systemctl disable --now {unit}; then `{SKEP_UP}`")));
    }
    for line in declared.iter().filter(|declared| declared.by.starts_with("/etc/fstab:")) {
        let number = line.by.trim_start_matches("/etc/fstab:");
        let message = format!(
            "{} also mounts {} at {at}, in addition to the unit of the share `{}`",
            line.by, line.source, share.name
        );
        found.push(
            Finding::warning(message)
                .seen(
                    line.by.as_str(),
                    format!("{} {at} {} {}", line.source, line.fstype, line.options.join(",")),
                )
                .remedy(format!("sed -i '{number}d' /etc/fstab && systemctl daemon-reload")),
        );
    }
    found
}

/// Notes mounts with NFS version 3 that are not in the inventory. Usually that version was not chosen on purpose.
fn version_3(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let is_share = |row: &Row| subject.mounting().any(|(_, mount)| mount.at == row.at);
    let older = subject.nfs().mounts.iter().filter(|row| {
        is_nfs(&row.info.fstype) && row.info.options.iter().any(|option| option == "vers=3") && !is_share(row)
    });
    older
        .map(|row| {
            let finding = Finding::note(format!(
                "{} is mounted at {} with NFS version 3",
                row.info.source,
                row.at.display()
            ));
            seen(finding, &[row])
                .remedy("for a Docker volume: add `vers=4.2` to its `o=`, and create it again on each node")
        })
        .collect()
}
