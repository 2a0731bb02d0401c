//! Copies, replaces and sets aside the files in which an engine keeps the state of its swarm.

use std::net::IpAddr;
use std::path::Path;

use skep_agent::host::Fault;
use skep_engine::OPTIONS_KEPT;
use skep_inventory::model::NodeName;

use super::Executor;
use super::script::Script;
use crate::fleet::HostSession;

/// Where the archive of the state is on a host until skep has fetched it, or after skep has sent it.
pub const ARCHIVE: &str = "/var/lib/skep/swarm.tar.gz";

/// Where the unlocked key file of a manager is on a host, after skep has sent it. This is in memory.
pub const NODE_KEY: &str = "/run/skep-swarm-node.key";

/// What a swarm starts from.
pub(super) struct StateFiles<'a> {
    /// The data directory of the engine.
    pub(super) root: &'a Path,
    /// Whether the state is in [`ARCHIVE`]. Otherwise, it is the manager's own.
    pub(super) from_backup: bool,
    /// Whether [`NODE_KEY`] replaces the locked key file.
    pub(super) locked: bool,
}

const SAVE: &str = concat!(include_str!("state_files/engine.sh"), include_str!("state_files/save.sh"));
const SET_ASIDE: &str =
    concat!(include_str!("state_files/engine.sh"), include_str!("state_files/set-aside.sh"));
const REVIVE: &str = concat!(include_str!("state_files/engine.sh"), include_str!("state_files/revive.sh"));
const DAMAGED: &str = concat!(include_str!("state_files/engine.sh"), include_str!("state_files/damaged.sh"));

impl Executor<'_> {
    /// Copies the state of a manager into [`ARCHIVE`], and waits until the manager is back.
    pub(super) async fn save_state(&self, node: &NodeName, root: &Path) -> Result<(), Fault> {
        let member = self.swarm.before_restart(node).await;
        let values = [("@ROOT@", &*root.to_string_lossy()), ("@ARCHIVE@", ARCHIVE)];
        self.stop_for(node, "copy the swarm", SAVE, &values).await?;
        self.await_member(node, member.as_deref()).await
    }

    /// Makes an old manager forget its swarm. Its state stays beside the old place.
    pub(super) async fn set_aside(&self, node: &NodeName, root: &Path) -> Result<(), Fault> {
        self.stop_for(node, "set the old swarm aside", SET_ASIDE, &[("@ROOT@", &root.to_string_lossy())])
            .await
    }

    /// Sets a damaged file of this unit aside, and starts the engine.
    pub(super) async fn set_damaged_aside(
        &self,
        node: &NodeName,
        file: &Path,
        unit: &str,
    ) -> Result<(), Fault> {
        let values = [("@UNIT@", unit), ("@FILE@", &*file.to_string_lossy())];
        self.stop_for(node, "set the damaged file aside", DAMAGED, &values).await
    }

    /// Starts a swarm with this node as its only manager.
    pub(super) async fn revive(
        &self,
        node: &NodeName,
        StateFiles { root, from_backup, locked }: StateFiles<'_>,
        advertise: IpAddr,
    ) -> Result<(), Fault> {
        let values = [
            ("@ROOT@", &*root.to_string_lossy()),
            ("@ARCHIVE@", if from_backup { ARCHIVE } else { "" }),
            ("@KEY@", if locked { NODE_KEY } else { "" }),
            ("@REQUEST@", &self.swarm.readings.binding(node, advertise).forced_request()),
            ("@KEPT@", OPTIONS_KEPT),
        ];
        self.stop_for(node, "start the swarm again", REVIVE, &values).await?;
        self.on_node(node, async |at| at.lead_alone(advertise).await).await
    }

    /// Runs a script that stops the engine and starts it again, then waits for the engine.
    async fn stop_for(
        &self,
        node: &NodeName,
        name: &str,
        text: &str,
        values: &[(&str, &str)],
    ) -> Result<(), Fault> {
        let help = "look at `journalctl -u docker -e` there, then run the same command again";
        // A slow card may need minutes for a large state.
        self.script(node, &Script { name, text, values, limit: 900, help }).await?;
        self.swarm.await_engine(node).await;
        Ok(())
    }
}

/// Removes [`ARCHIVE`] and [`NODE_KEY`] from a host, if it can be reached. Both hold secrets of the swarm.
pub async fn remove_state_copies(session: &HostSession) {
    // An older skep left the key beside the archive.
    let _ = session.output_of(&format!("rm -f {ARCHIVE}* {NODE_KEY}* /var/lib/skep/swarm-node.key"), 0).await;
}

/// Fetches the state that a run has copied.
///
/// # Errors
/// Fails if the connection is lost, or if the state is larger than `most` bytes.
pub async fn fetch_state(session: &HostSession, most: u64) -> Result<Vec<u8>, Fault> {
    session.output_of(&format!("cat {ARCHIVE}"), most).await
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::super::script::filled;
    use super::*;

    /// Runs a script in a folder of its own. The engine's commands do nothing there.
    fn run(script: &str, root: &Path, archive: &str) {
        for name in ["systemctl", "docker", "perl"] {
            // The folder may have it from an earlier run.
            let _ = std::os::unix::fs::symlink("/usr/bin/true", root.join(name));
        }
        let values =
            [("@ROOT@", root.to_str().unwrap()), ("@ARCHIVE@", archive), ("@KEY@", ""), ("@REQUEST@", "{}")];
        let text = filled(script, &values).replace("mkdir -p /var/lib/skep", "");
        let path = format!("{}:/usr/bin:/bin", root.display());
        assert!(Command::new("sh").args(["-c", &text]).env("PATH", path).status().unwrap().success());
    }

    #[test]
    fn the_old_state_is_kept_beside_the_new_one() {
        let folder = tempfile::tempdir().unwrap();
        // No character of a path can end its word.
        let root = folder.path().join("it's here");
        fs::create_dir_all(root.join("swarm/worker")).unwrap();
        fs::write(root.join("swarm/raft"), "old").unwrap();
        let archive = root.join("archive");
        let archive = archive.to_str().unwrap();
        run(SAVE, &root, archive);
        fs::write(root.join("swarm/raft"), "new").unwrap();
        run(REVIVE, &root, archive);
        let read = |path: &str| fs::read_to_string(root.join(path)).unwrap();
        assert_eq!((read("swarm/raft"), read("swarm.skep-old/raft")), ("old".to_owned(), "new".to_owned()));
        assert!(!root.join("swarm/worker").exists() && !Path::new(archive).exists());
        for _ in 0..2 {
            run(SET_ASIDE, &root, "");
            assert!(!root.join("swarm").exists());
            assert_eq!(read("swarm.skep-old/raft"), "old");
        }
        fs::rename(root.join("swarm.skep-old"), root.join("swarm")).unwrap();
        run(REVIVE, &root, "");
        assert_eq!(read("swarm/raft"), read("swarm.skep-old/raft"));
        assert_eq!(read("swarm.skep-old.1/raft"), "new", "the state from before the restore is still there");
    }
}
