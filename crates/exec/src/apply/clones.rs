//! Gives a host that was set up from a copied card its own machine-id, host name, SSH host keys and engine.
//!
//! This computer trusts the new host keys before the host uses them, and drops the old ones afterwards. In between it
//! trusts both. So the next run can continue if this one is killed at any moment.

use skep_agent::host::Fault;
use skep_agent::resource::{Key, Observed, file};
use skep_inventory::model::NodeName;
use skep_plan::plan::{KEYS, NEW_MACHINE_ID, Repair};

use super::Executor;
use super::recover::observe;
use super::script::Script;
use crate::fleet::{HostSession, SessionError};

const MACHINE_ID: &str = include_str!("clones/machine-id.sh");
const MAKE_KEYS: &str = include_str!("clones/make-keys.sh");
const USE_KEYS: &str = include_str!("clones/use-keys.sh");
const ENGINE: &str = include_str!("clones/engine.sh");

/// The time limit of a script, in seconds. A slow board needs a minute to make RSA keys.
const LIMIT: u64 = 600;

impl Executor<'_> {
    pub(super) async fn repair(&self, node: &NodeName, repair: &Repair) -> Result<(), Fault> {
        match repair {
            Repair::MachineId { fingerprint } => {
                let values = [("@FINGERPRINT@", fingerprint.as_str()), ("@MARK@", NEW_MACHINE_ID)];
                self.script(node, &script("machine-id", MACHINE_ID, &values)).await
            }
            Repair::Hostname(change) => self.change(node, change).await.map(drop),
            Repair::DamagedFile { path, unit } => self.set_damaged_aside(node, path, unit).await,
            Repair::HostKeys => self.host_keys(node).await,
            Repair::Engine { root, member } => {
                let member = member.as_ref().map_or("", |member| &member.id);
                let values = [("@ROOT@", root.as_str()), ("@MEMBER@", member)];
                self.script(node, &script("engine", ENGINE, &values)).await
            }
        }
    }

    async fn host_keys(&self, node: &NodeName) -> Result<(), Fault> {
        let session = self.session(node)?;
        let keys = [("@KEYS@", KEYS)];
        self.script(node, &script("make-keys", MAKE_KEYS, &keys)).await?;
        let (old, new) = (lines(session, "old").await?, lines(session, "new").await?);
        session.replace_host_keys(new.clone(), Vec::new()).await?;
        self.script(node, &script("use-keys", USE_KEYS, &keys)).await?;
        session.replace_host_keys(new, old).await?;
        self.script(node, &script("end-keys", "rm -rf @KEYS@; sync\n", &keys)).await
    }
}

/// Reads one of the lists of keys (`old`, `new`) that the script `make-keys` leaves on the host.
async fn lines(session: &HostSession, name: &str) -> Result<Vec<String>, Fault> {
    match observe(session, Key::File(format!("{KEYS}/{name}").into())).await? {
        Some(Observed::File(file::Observed::File(file::FileState { text: Some(text), .. }))) => {
            Ok(text.lines().map(str::to_owned).collect())
        }
        _ => Err(SessionError::Unexpected { node: session.node().to_string() }.into()),
    }
}

fn script<'a>(name: &'a str, text: &'a str, values: &'a [(&'a str, &'a str)]) -> Script<'a> {
    let help = "fix this on the host, then run `skep up --repair-clones` again to continue";
    Script { name, text, values, limit: LIMIT, help }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::process::Command;

    use skep_base::words::shell_word;

    use super::*;

    /// Runs the script `engine` with all its paths and commands below `dir`.
    fn engine(dir: &Path, member: &str) {
        for name in ["systemctl", "docker"] {
            // The folder may have it from an earlier run.
            let _ = std::os::unix::fs::symlink("/usr/bin/true", dir.join(name));
        }
        let text = ENGINE
            .replace("@ROOT@", &shell_word(dir.to_str().unwrap()))
            .replace("@MEMBER@", &shell_word(member))
            .replace("/etc/docker", dir.to_str().unwrap());
        let path = format!("{}:/usr/bin:/bin", dir.display());
        let status = Command::new("/bin/sh").args(["-c", &text]).env("PATH", path).status().unwrap();
        assert!(status.success());
    }

    #[test]
    fn no_copied_membership_outlives_a_power_cut_and_a_swarm_that_is_no_copy_stays() {
        for (member, swarm_stays) in [("", true), ("id-n2", false)] {
            let dir = tempfile::tempdir().unwrap();
            for part in ["swarm", "swarm.skep"] {
                fs::create_dir(dir.path().join(part)).unwrap();
                fs::write(dir.path().join(part).join("swarm-node.key"), "x").unwrap();
            }
            fs::write(dir.path().join("engine-id"), "x").unwrap();
            engine(dir.path(), member);
            assert!(!dir.path().join("swarm.skep").exists(), "{member}");
            assert!(!dir.path().join("engine-id").exists(), "{member}");
            assert_eq!(dir.path().join("swarm").exists(), swarm_stays, "{member}");
        }
    }
}
