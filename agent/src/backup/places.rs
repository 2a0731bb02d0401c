//! Where backups keep their files on a node, and the names in a repository.

/// The snapshot that was fetched last for each volume, as a JSON object. An interrupted restore goes on with that one.
pub const FETCHED: &str = "/var/lib/skep/backup/fetched.json";
/// The copy of the agent.
pub const PROGRAM: &str = "/usr/local/lib/skep/skep-backup";
/// The folder with `settings.json`, `password` and `credentials`. Only root can enter it.
pub const SETTINGS: &str = "/etc/skep/backup";
/// Where new settings wait until they have opened the repository. It is in memory.
pub const NEW_SETTINGS: &str = "/run/skep-backup-new";
/// The unit of all jobs.
pub const SERVICE: &str = "/etc/systemd/system/skep-backup@.service";
/// The timer of the nightly job.
pub const TIMER: &str = "/etc/systemd/system/skep-backup.timer";
/// The timer that tries a failed night again.
pub const AGAIN_TIMER: &str = "/etc/systemd/system/skep-backup-again.timer";
/// The timer of the volumes with `every`.
pub const FREQUENT_TIMER: &str = "/etc/systemd/system/skep-backup-frequent.timer";
/// The folder with the [`STATE_FILE`] and the host key of an SFTP server.
pub const STATE: &str = "/var/lib/skep/backup";
/// The name of the file with the [`State`](super::State), on the node and in its repository.
pub const STATE_FILE: &str = "state.json";
/// restic's cache and temporary files. `/tmp` is in memory on boards.
pub const CACHE: &str = "/var/cache/skep-backup";
/// The folder with the files of running jobs. It is in memory, so a full disk cannot prevent a thaw.
pub const JOBS: &str = "/run/skep-backup";
/// This and the number of a target are a file with a line about what the last test has read.
pub const LAST_CHECK: &str = "/run/skep-backup/checked-";
/// The job that the timer starts. It needs no file.
pub const NIGHTLY: &str = "nightly";
/// The job that repeats what has failed in the last night. It needs no file either.
pub(super) const AGAIN: &str = "again";
/// The job of the [`FREQUENT_TIMER`].
pub(super) const FREQUENT: &str = "frequent";
/// The name of the encrypted backup of the swarm, in [`JOBS`] and in a repository.
pub const SWARM_FILE: &str = "swarm.age";

/// The tag of the snapshots with the state.
pub const STATE_TAG: &str = "state";
/// The tag that these get on a stand-in when another holder has a newer state.
pub(super) const OLD_STATE_TAG: &str = "old-state";
/// The tag of the snapshots with a backup of the swarm.
pub const SWARM_TAG: &str = "swarm";
/// The tag of the snapshots from before an update. `keep` does not apply to them.
pub(super) const UPDATE_TAG: &str = "before-update";
/// This and a time in seconds are a tag of the snapshots that several volumes have got at one moment.
pub const FREEZE_TAG: &str = "freeze=";
/// This and an image are a tag: the image of a container that used the volume.
pub const IMAGE_TAG: &str = "image=";

/// This and the ID in [`MACHINE_FILE`] are a tag of each snapshot.
pub(super) const MACHINE_TAG: &str = "machine=";
/// The file in [`STATE`] with the ID of this installation. A new card gets a new one, whatever its name and address are.
pub(super) const MACHINE_FILE: &str = "machine";
/// This and [a number](super::Entry::generation) are a tag of each snapshot of a volume.
pub const GENERATION_TAG: &str = "generation=";
/// This and the [ID of the folder](super::Entry::copy) are one too.
pub(super) const COPY_TAG: &str = "copy=";

/// The tag of the good snapshots of a volume. restic would divide the path of a folder at a comma.
pub fn volume_tag(volume: &str) -> String {
    format!("volume={}", volume.replace('%', "%25").replace(',', "%2C"))
}

/// How jobs name the repository of a node: `n2` at the first target, `n2@2` at the second. `target` counts from 0.
pub fn repository_name(node: &str, target: usize) -> String {
    if target == 0 { node.to_owned() } else { format!("{node}@{}", target + 1) }
}

/// The node and the target of a [`repository_name`].
pub fn repository_parts(name: &str) -> (&str, usize) {
    let parts = name
        .split_once('@')
        .and_then(|(node, number)| Some((node, number.parse::<usize>().ok()?.checked_sub(1)?)));
    parts.unwrap_or((name, 0))
}

/// The name of the file with the login to a target.
pub fn credentials_file(target: usize) -> String {
    repository_name("credentials", target)
}

/// The path of the file with the state for a target.
pub fn state_file(target: usize) -> String {
    if target == 0 { format!("{STATE}/{STATE_FILE}") } else { format!("{STATE}/{}/{STATE_FILE}", target + 1) }
}
