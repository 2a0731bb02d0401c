//! Where backups keep their files on a node, and the names in a repository.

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
/// The folder with the [`STATE_FILE`] and the host key of an SFTP server.
pub const STATE: &str = "/var/lib/skep/backup";
/// The name of the file with the [`State`](super::State), on the node and in its repository.
pub const STATE_FILE: &str = "state.json";
/// restic's cache and temporary files. `/tmp` is in memory on boards.
pub const CACHE: &str = "/var/cache/skep-backup";
/// The folder with the files of running jobs. It is in memory, so a full disk cannot prevent a thaw.
pub const JOBS: &str = "/run/skep-backup";
/// The job that the timer starts. It needs no file.
pub const NIGHTLY: &str = "nightly";
/// The name of the encrypted backup of the swarm, in [`JOBS`] and in a repository.
pub const SWARM_FILE: &str = "swarm.age";

/// The tag of the snapshots with the state.
pub const STATE_TAG: &str = "state";
/// The tag of the snapshots with a backup of the swarm.
pub const SWARM_TAG: &str = "swarm";
/// This and an image are a tag: the image of a container that used the volume.
pub const IMAGE_TAG: &str = "image=";

/// The tag of the good snapshots of a volume.
pub fn volume_tag(volume: &str) -> String {
    format!("volume={volume}")
}
