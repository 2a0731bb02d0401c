//! Copies, replaces and sets aside the files in which an engine keeps the state of its swarm.

use std::net::IpAddr;
use std::path::Path;

use super::Executor;
use super::script::Script;
use super::swarm::{StepError, SwarmExecutor, stuck};
use crate::engine::{OPTIONS_KEPT, forced_request};
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::NodeName;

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

impl Executor<'_> {
    /// Copies the state of a manager into [`ARCHIVE`], and waits until the manager is back.
    pub(super) async fn save_state(&self, node: &NodeName, root: &Path) -> Result<(), Fault> {
        let member = self.swarm.before_restart(node).await;
        self.stop_for(node, "copy the swarm", SAVE, &[("@ROOT@", root), ("@ARCHIVE@", ARCHIVE.as_ref())])
            .await?;
        self.through(node, async |again| self.swarm.await_back(node, member.as_deref(), again).await).await
    }

    /// Makes an old manager forget its swarm. Its state stays beside the old place.
    pub(super) async fn set_aside(&self, node: &NodeName, root: &Path) -> Result<(), Fault> {
        self.stop_for(node, "set the old swarm aside", SET_ASIDE, &[("@ROOT@", root)]).await
    }

    /// Starts a swarm with this node as its only manager.
    pub(super) async fn revive(
        &self,
        node: &NodeName,
        files: &StateFiles<'_>,
        advertise: IpAddr,
    ) -> Result<(), Fault> {
        let archive = if files.from_backup { ARCHIVE } else { "" };
        let key = if files.locked { NODE_KEY } else { "" };
        let request = forced_request(advertise);
        let values = [
            ("@ROOT@", files.root),
            ("@ARCHIVE@", archive.as_ref()),
            ("@KEY@", key.as_ref()),
            ("@REQUEST@", request.as_ref()),
            ("@KEPT@", OPTIONS_KEPT.as_ref()),
        ];
        self.stop_for(node, "start the swarm again", REVIVE, &values).await?;
        self.through(node, async |_| self.swarm.lead_alone(node, advertise).await).await
    }

    /// Runs a script that stops the engine and starts it again, then waits for the engine.
    async fn stop_for(
        &self,
        node: &NodeName,
        name: &str,
        text: &str,
        values: &[(&str, &Path)],
    ) -> Result<(), Fault> {
        let values: Vec<(&str, std::borrow::Cow<'_, str>)> =
            values.iter().map(|(name, value)| (*name, value.to_string_lossy())).collect();
        let values: Vec<(&str, &str)> = values.iter().map(|(name, value)| (*name, value.as_ref())).collect();
        let help = "look at `journalctl -u docker -e` there, then run the same command again";
        // A slow card may need minutes for a large state.
        self.script(node, &Script { name, text, values: &values, limit: 900, help }).await?;
        self.swarm.await_engine(node).await;
        Ok(())
    }
}

impl SwarmExecutor<'_> {
    /// Makes sure that a node leads the swarm as its only manager. This may be done already, if the connection was lost
    /// after it.
    pub(super) async fn lead_alone(&self, node: &NodeName, advertise: IpAddr) -> Result<(), StepError> {
        let own = self.engine(node).await?;
        let led = async {
            if own.manages().await?.is_none() {
                own.recover(advertise).await?;
            }
            own.manages().await
        };
        *self.ours.lock().await = led.await.map_err(|error| stuck(node, error))?;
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

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::process::Command;

    use super::super::script::filled;
    use super::*;

    /// Runs a script in a folder of its own. The engine's commands do nothing there.
    fn run(script: &str, root: &Path, archive: &str) {
        for name in ["systemctl", "docker", "perl"] {
            let path = root.join(name);
            fs::write(&path, "#!/bin/sh\n").unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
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
    }
}
