//! Whether containers use the mounted share, and not the directory below its mount point.

use std::path::Path;

use skep_agent::facts::inspection::nfs::bound::Bound;
use skep_agent::facts::inspection::nfs::docker::Failed;
use skep_agent::facts::inspection::nfs::kept::Kept;
use skep_agent::resource::exports::options;
use skep_inventory::model::Share;
use skep_inventory::sharing;

use super::SKEP_UP;
use super::export::anonymous;
use crate::cluster::Finding;
use crate::rules::InspectedHost;

/// Finds containers that do not see the share which they should.
pub fn judge(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let nfs = subject.nfs();
    let found = nfs.bound.iter().map(|bound| below(subject, bound)).chain(nfs.kept.iter().map(keeps));
    found.chain(nfs.failed.iter().filter_map(|failed| squashed(subject, failed))).collect()
}

fn below(subject: &InspectedHost<'_>, bound: &Bound) -> Finding {
    let Bound { point, from, at, pid, name, container } = bound;
    let mounted = subject.is_mounted(point);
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
    finding.remedies((!mounted).then_some(SKEP_UP)).remedy(match container {
        Some(id) => format!(
            "docker restart {id}   # hides what it has written to {}; `docker cp` saves that first",
            at.display()
        ),
        None => format!("restart the service of the process: `systemctl status {pid}` shows it"),
    })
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
pub fn restart(kept: &Kept) -> String {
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
    let (uid, gid) = anonymous(&options);
    let user = format!("{uid}:{gid}");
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
