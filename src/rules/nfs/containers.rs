//! Whether containers use the mounted share, and not the directory below its mount point.

use std::path::Path;

use super::SKEP_UP;
use crate::cluster::Finding;
use crate::facts::inspection::nfs::bound::Bound;
use crate::facts::inspection::nfs::docker::Failed;
use crate::facts::inspection::nfs::is_nfs;
use crate::facts::inspection::nfs::kept::Kept;
use crate::inventory::model::Share;
use crate::inventory::sharing;
use crate::resource::exports::options;
use crate::resource::mount::unit_name;
use crate::resource::{Key, Observed, dropin};
use crate::rules::InspectedHost;

/// The unit that must wait.
const DOCKER: &str = "docker.service";
/// The drop-in that makes it wait.
const DROPIN: &str = "10-skep-mounts.conf";

pub(crate) fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let set_up = |at| subject.nfs().mounts.iter().any(|row| row.at == at && is_nfs(&row.info.fstype));
    let mounts: Vec<_> = subject.mounting().map(|(_, mount)| mount).collect();
    let ready: Vec<_> = mounts
        .iter()
        .filter(|mount| {
            set_up(mount.at.clone()) || subject.mount(mount).is_some_and(|observed| observed.text.is_some())
        })
        .collect();
    let mut found: Vec<_> = subject.nfs().bound.iter().map(|bound| below(subject, bound)).collect();
    found.extend(subject.nfs().kept.iter().map(keeps));
    found.extend(subject.nfs().failed.iter().filter_map(|failed| squashed(subject, failed)));
    if ready.is_empty() && found.is_empty() {
        return Vec::new();
    }
    let units: Vec<_> = ready.iter().map(|mount| unit_name(&mount.at)).collect();
    found.extend(order(subject, &units));
    super::or_ok(found, || {
        Finding::ok("no container started before its share, and Docker waits for shares at boot")
    })
}

fn below(subject: &InspectedHost<'_>, bound: &Bound) -> Finding {
    let Bound { point, from, at, pid, name, container } = bound;
    let mounted = subject.nfs().mounts.iter().any(|row| row.at == *point && is_nfs(&row.info.fstype));
    let who = match container {
        Some(id) => format!("the container {id} ({name})"),
        None => format!("the process {pid} ({name})"),
    };
    let from = from.display();
    let message = match mounted {
        true => format!(
            "{who} started before {} was mounted, and uses the directory below it as {}",
            point.display(),
            at.display()
        ),
        false => format!(
            "{who} uses {from} as {}, but no share is mounted there: its data stay on this node",
            at.display()
        ),
    };
    let finding = Finding::error(message)
        .seen(format!("/proc/{pid}/mountinfo"), format!("{from} of the host's own disc at {}", at.display()));
    let finding = if mounted { finding } else { finding.remedy(SKEP_UP) };
    match container {
        Some(id) => finding.remedy(format!("docker restart {id}")),
        None => {
            finding.remedy(format!("restart the service of the process: `systemctl status {pid}` shows it"))
        }
    }
}

fn keeps(kept: &Kept) -> Finding {
    let Kept { id, name, source, from, .. } = kept;
    let finding = Finding::error(format!(
        "`{name}` keeps the old mount of {source} for {}, and does not see the current files",
        from.display()
    ));
    let finding = finding.seen(format!("the mounts of container {id}"), source.as_str());
    finding.remedy(restart(kept))
}

/// The command that replaces or restarts a container.
pub(crate) fn restart(kept: &Kept) -> String {
    match kept.service {
        true => format!("docker service update --force {}   # on a manager", kept.name),
        false => format!("docker restart {}", kept.id),
    }
}

/// Judges a container that may have failed because the owner of a file on its share cannot be changed.
fn squashed(subject: &InspectedHost<'_>, failed: &Failed) -> Option<Finding> {
    let Failed { id, name, from, code, again } = failed;
    let (share, at) = share_of(subject, from)?;
    let options = options::effective(&share.options);
    if !options::is_on(&options, "all_squash") {
        return None;
    }
    let message = |what: &str| {
        format!(
            "`{name}` {what}: its image may try to change file owners, which is impossible in {at} \
             (`all_squash`)"
        )
    };
    let finding = match again {
        true => Finding::warning(message("restarts again and again")),
        false => Finding::note(message("ended with an error")),
    };
    let id_of = |key| options.get(key).map_or("65534", String::as_str);
    let user = format!("{}:{}", id_of("anonuid"), id_of("anongid"));
    let seen =
        finding.seen(format!("docker inspect {id}"), format!("exit code {code}; uses {}", from.display()));
    Some(seen.remedy(format!("docker logs {id} 2>&1 | grep -i -e chown -e 'not permitted'")).remedy(format!(
        "if the log confirms it, run the container as the user of the share (`--user {user}`, in a stack \
         `user: \"{user}\"`), or give it a local volume"
    )))
}

/// The share that a container uses, and how to name its place: by its mount point, or by the volume on it.
fn share_of<'a>(subject: &InspectedHost<'a>, from: &Path) -> Option<(&'a Share, String)> {
    if let Some((share, mount)) = subject.mounting().find(|(_, mount)| from.starts_with(&mount.at)) {
        return Some((share, mount.at.display().to_string()));
    }
    let volume = subject.nfs().volumes.iter().find(|volume| from.starts_with(volume.data()))?;
    let (share, _) = sharing::of_volume(&volume.device, &volume.options, subject.inventory)?;
    Some((share, format!("the volume `{}`", volume.name)))
}

/// Whether Docker waits for the mounts at boot.
fn order(subject: &InspectedHost<'_>, units: &[String]) -> Option<Finding> {
    if !subject.facts().engine.is_installed() || units.is_empty() {
        return None;
    }
    let key = Key::Dropin(dropin::Key { unit: DOCKER.to_owned(), name: DROPIN.to_owned() });
    let place = format!("/etc/systemd/system/{DOCKER}.d/{DROPIN}");
    let text = match subject.host.observed.get(&key) {
        Some(Ok(Observed::Dropin(observed))) => observed.text.as_deref().unwrap_or_default(),
        Some(Err(fault)) => return Some(super::unseen(fault)),
        _ => return None,
    };
    let unit = units
        .iter()
        .find(|unit| !text.split_whitespace().any(|word| word.trim_start_matches("Wants=") == *unit))?;
    let said = if text.is_empty() { "does not exist" } else { text };
    Some(
        Finding::warning(format!(
            "Docker does not wait for {unit} at boot: containers may start before it is mounted"
        ))
        .seen(place, said)
        .remedy(SKEP_UP),
    )
}
