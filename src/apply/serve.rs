//! Installs and removes `skep serve` on nodes.

mod files;

use std::path::Path;

pub use files::{FileSources, Files, own_keys};

use super::Executor;
use super::script::Script;
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::NodeName;
use crate::plan::serve::{GENERATED, Installed, SETTINGS_FOLDER, ServeAction, git_server};

/// Where files wait until all have arrived. Only root can enter it.
const NEW: &str = "/var/lib/skep-serve-new";
/// The most that a script may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;

/// Reads what a node has of `skep serve`.
///
/// # Errors
/// Fails if the connection is lost.
pub async fn installed(session: &HostSession) -> Result<Installed, Fault> {
    let printed = session.output_of(include_str!("serve/look.sh"), MOST_PRINTED).await?;
    let mut installed = Installed::default();
    for line in String::from_utf8_lossy(&printed).lines() {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("file", file) => {
                installed.sums.extend(file.split_once(' ').map(|(name, sum)| (name.into(), sum.into())))
            }
            ("runs", _) => installed.runs = true,
            ("public", key) => installed.public_key = key.to_owned(),
            ("authorized", key) => installed.authorized.push(key.to_owned()),
            _ => {}
        }
    }
    Ok(installed)
}

impl Executor<'_> {
    pub(super) async fn serve(&self, node: &NodeName, action: &ServeAction) -> Result<(), Fault> {
        let script = async |name, text, values: &[(&str, &str)]| {
            let help = "`journalctl -u skep-serve` on the node shows more; then run `skep up` again";
            self.script(node, &Script { name, text, values, limit: 300, help }).await
        };
        match action {
            ServeAction::Install { files, keys_of, machine, programs } => {
                self.send_files(node, files, machine, programs.as_deref()).await?;
                if keys_of != node {
                    self.copy_keys(keys_of, node).await?;
                }
                let values = self.install_values();
                let values: Vec<_> = values.iter().map(|(name, value)| (*name, value.as_str())).collect();
                script("install serve", include_str!("serve/install.sh"), &values).await
            }
            ServeAction::Authorize { keys_of } => {
                let key = self.generated(keys_of, "key.pub").await?;
                let key = String::from_utf8_lossy(&key);
                script("authorize serve", include_str!("serve/authorize.sh"), &[("@KEY@", key.trim())]).await
            }
            ServeAction::Revoke => {
                script("revoke serve", include_str!("serve/authorize.sh"), &[("@KEY@", "")]).await
            }
            ServeAction::Remove => {
                script("remove serve", include_str!("serve/remove.sh"), &[("@NEW@", NEW)]).await
            }
        }
    }

    async fn send_files(
        &self,
        node: &NodeName,
        names: &[String],
        machine: &str,
        programs: Option<&Path>,
    ) -> Result<(), Fault> {
        let (session, inventory) = (self.serving_session(node)?, self.inventory);
        let Some(serve) = &inventory.serve else { return Ok(()) };
        let files =
            FileSources { inventory, serve, sessions: self.sessions, programs }.files(node, machine).await?;
        // An interrupted run may have left other files.
        session.output_of(&format!("rm -rf {NEW}"), MOST_PRINTED).await?;
        for (name, content) in files.iter().filter(|(name, _)| names.contains(name)) {
            session.send_file(&format!("{NEW}/{name}"), content.as_deref().unwrap_or_default()).await?;
        }
        Ok(())
    }

    async fn copy_keys(&self, from: &NodeName, to: &NodeName) -> Result<(), Fault> {
        for name in GENERATED {
            let content = self.generated(from, name).await?;
            self.serving_session(to)?.send_file(&format!("{NEW}/{name}"), &content).await?;
        }
        Ok(())
    }

    async fn generated(&self, node: &NodeName, name: &str) -> Result<Vec<u8>, Fault> {
        let read = self
            .serving_session(node)?
            .output_of(&format!("cat {SETTINGS_FOLDER}/{name}"), MOST_PRINTED)
            .await;
        read.map_err(|_| {
            Fault::new(node, "it has not made the keys of `skep serve` yet").help("run `skep up` again")
        })
    }

    fn install_values(&self) -> [(&'static str, String); 5] {
        let serve = self.inventory.serve.as_ref();
        let policy = serve.map(|serve| &serve.policy);
        let (host, port) = policy.and_then(git_server).unwrap_or_default();
        let unwanted = serve.into_iter().flat_map(own_keys).filter(|(_, path)| path.is_none());
        let pinned = policy.and_then(|policy| policy.repository.as_ref()?.host_key.clone());
        [
            ("@NEW@", NEW.to_owned()),
            ("@UNWANTED@", unwanted.map(|(name, _)| name).collect::<Vec<_>>().join(" ")),
            ("@GIT_HOST@", host.to_owned()),
            ("@GIT_PORT@", port.to_string()),
            ("@GIT_HOST_KEY@", pinned.unwrap_or_default()),
        ]
    }

    fn serving_session(&self, node: &NodeName) -> Result<&HostSession, Fault> {
        self.sessions.get(node).ok_or_else(|| Fault::new(node, "skep has no connection to it"))
    }
}
