//! Whether the NFS server runs, starts at boot, and serves the versions that the shares are mounted with.

use super::super::{Check, CheckInput, Family};
use super::SKEP_UP;
use crate::cluster::Finding;
use crate::facts::inspection::nfs::{THREADS, VERSIONS};
use crate::inventory::sharing;
use crate::resource::{Key, Observed, unit};
use crate::rules::InspectedHost;
use crate::words::count;

const UNIT: &str = "nfs-server.service";

pub(in crate::audit) const SERVER: Check = Check {
    id: "nfs-server",
    family: Family::Nfs,
    title: "NFS server",
    explanation: "Each server of a share needs Debian's nfs-kernel-server. It must run, be enabled at boot, \
        and serve the NFS version that the share is mounted with (4.2 unless `mount.options` says \
        otherwise). The check reads the state of nfs-server.service from systemd, and the threads and \
        versions from the kernel in /proc/fs/nfsd. The state alone proves little: the unit is `active` even \
        if `exportfs` failed. A server that is not installed yet is a note. One that does not run or is not \
        enabled is a warning, because `skep up` fixes both. A masked unit and a missing version are errors, \
        because `skep up` cannot fix them. Versions are switched on in /etc/nfs.conf below [nfsd]. If the \
        kernel lacks NFSD, only the checks of the kernel report it.",
    examine,
};

fn examine(case: &CheckInput<'_>) -> Vec<Finding> {
    case.each(judge)
}

fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    if subject.serves().next().is_none() || subject.kernel_cannot_serve() {
        return Vec::new();
    }
    match subject.exports() {
        Err(unknown) => return vec![unknown],
        Ok(exports) if !exports.tools => {
            return vec![Finding::note("the NFS server is not installed yet").remedy(SKEP_UP)];
        }
        Ok(_) => {}
    }
    let unit = match subject.host.observed.get(&Key::Unit(UNIT.to_owned())) {
        Some(Ok(Observed::Unit(unit))) => unit,
        Some(Err(fault)) => return vec![super::unseen(fault)],
        _ => return vec![Finding::unknown(format!("the state of {UNIT} is unknown"))],
    };
    if unit.load == "masked" && !unit.masked_by_package {
        let masked = Finding::error(format!("{UNIT} is masked, so nothing can start it"));
        return vec![seen(masked, unit).remedy(format!("systemctl unmask {UNIT}"))];
    }
    let mut found = Vec::new();
    let threads = subject.nfs().threads.unwrap_or_default();
    if unit.active != "active" {
        let stopped = Finding::warning(format!("the NFS server does not run: {UNIT} is {}", unit.active));
        found.push(seen(stopped, unit).remedy(SKEP_UP).remedy(format!("journalctl -b -u {UNIT}")));
    } else if threads == 0 {
        let idle = Finding::warning(format!("{UNIT} is active, but no kernel thread serves NFS"));
        found.push(idle.seen(THREADS, threads.to_string()).remedy(format!("systemctl restart {UNIT}")));
    } else {
        found.extend(versions(subject));
    }
    if unit.enabled != "enabled" {
        let at_boot =
            Finding::warning(format!("the NFS server does not start at boot: {UNIT} is {}", unit.enabled));
        found.push(seen(at_boot, unit).remedy(SKEP_UP));
    }
    super::or_ok(found, || {
        let versions = subject.nfs().versions.as_deref().unwrap_or_default();
        let served: Vec<_> = versions.split(' ').filter_map(|version| version.strip_prefix('+')).collect();
        Finding::ok(format!("it serves NFS {} with {}", served.join(", "), count(threads as usize, "thread")))
            .seen(VERSIONS, versions)
    })
}

fn seen(finding: Finding, unit: &unit::Observed) -> Finding {
    let said = format!("LoadState={} UnitFileState={} ActiveState={}", unit.load, unit.enabled, unit.active);
    finding.seen(format!("systemctl show {UNIT}"), said)
}

/// Judges shares that are mounted with a version that the server does not serve.
fn versions(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let Some(served) = subject.nfs().versions.as_deref() else {
        return vec![Finding::unknown(format!("{VERSIONS} cannot be read"))];
    };
    let serves = |version: &str| {
        let major = version.split('.').next().unwrap_or(version);
        [major, version]
            .iter()
            .all(|version| served.split(' ').any(|word| word.strip_prefix('+') == Some(*version)))
    };
    let mounted =
        subject.serves().filter_map(|share| Some((share, sharing::wanted_version(share.mount.as_ref()?))));
    let missing = mounted.filter(|(_, version)| !serves(version));
    missing
        .map(|(share, version)| {
            let name = &share.name;
            Finding::error(format!(
                "the share `{name}` is mounted with NFS {version}, which the server does not serve"
            ))
            .seen(VERSIONS, served)
            .remedy(format!(
                "in /etc/nfs.conf, below [nfsd]: `vers{version}=y`; then `systemctl restart {UNIT}`"
            ))
        })
        .collect()
}
