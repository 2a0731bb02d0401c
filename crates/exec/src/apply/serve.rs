//! Installs and removes `skep serve` on nodes.

mod files;
mod program;

use std::collections::BTreeMap;

use skep_agent::host::Fault;
use skep_inventory::model::NodeName;
use skep_plan::plan::serve::{
    AGENT, Content, GENERATED, HOST_KEYS, Installed, KnownNode, NEW_FOLDER, NODES_FILE, PLACES,
    SETTINGS_FOLDER, ServeAction, git_server, login_stays,
};
use skep_plan::plan::serve::{KEY_REFUSED, LOGIN_KEY};

pub use files::FileSources;
pub use program::{Glibc, Programs};

use super::Executor;
use super::script::{Script, filled};
use crate::fleet::HostSession;

/// The most that a script may print, in bytes.
const MOST_PRINTED: u64 = 1 << 20;
/// A command that prints a new secret for webhooks.
pub const NEW_SECRET: &str = r"printf whsec_; od -An -N24 -tx1 /dev/urandom | tr -d ' \n'; echo";
const AUTHORIZE: &str = concat!(include_str!("serve/own_lines.sh"), include_str!("serve/authorize.sh"));
const MAKE_LOGIN_KEY: &str = include_str!("serve/login_key.sh");

/// Reads what a node has of `skep serve`.
///
/// # Errors
/// Fails if the connection is lost.
pub async fn installed(session: &HostSession) -> Result<Installed, Fault> {
    let script = script_text(
        concat!(include_str!("serve/own_lines.sh"), include_str!("serve/look.sh")),
        &[("@NODES@", NODES_FILE), ("@KEY_REFUSED@", KEY_REFUSED)],
    );
    let printed = session.output_of(&script, MOST_PRINTED).await?;
    let mut installed = Installed::default();
    for line in String::from_utf8_lossy(&printed).lines() {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("file", file) => {
                installed.sums.extend(file.split_once(' ').map(|(name, sum)| (name.into(), sum.into())))
            }
            ("complete", _) => installed.is_complete = true,
            ("interrupted", _) => installed.is_interrupted = true,
            ("runs", _) => installed.runs = true,
            ("public", key) => installed.public_key = key.to_owned(),
            ("login", key) => installed.login_key = Some(key.to_owned()),
            ("refused", _) => installed.key_is_refused = true,
            ("nodes", nodes) => installed.nodes = serde_json::from_str(nodes).unwrap_or_default(),
            ("authorized", line) => installed.authorized.push(line.to_owned()),
            ("note", _) => installed.has_login_note = true,
            ("agent", sum) => installed.agent = Some(sum.to_owned()),
            ("host", key) => installed.host_keys += &format!("* {key}\n"),
            _ => {}
        }
    }
    Ok(installed)
}

/// A script with the places of `skep serve` and these values, quoted for a shell.
fn script_text(text: &str, values: &[(&str, &str)]) -> String {
    filled(text, &[&PLACES, values].concat())
}

impl Executor<'_> {
    pub(super) async fn serve(&self, node: &NodeName, action: &ServeAction) -> Result<(), Fault> {
        match action {
            ServeAction::Install { removed, keys_of, sent, .. } => {
                self.send_files(node, sent).await?;
                if keys_of != node {
                    self.copy_keys(keys_of, node).await?;
                }
                self.install(node, removed).await
            }
            ServeAction::Authorize { keys_of, rights } => {
                let key = self.generated(keys_of, LOGIN_KEY[1]).await?;
                let line = rights.line(String::from_utf8_lossy(&key).trim());
                self.serve_script(node, "authorize serve", AUTHORIZE, &[("@LINE@", &line)]).await
            }
            ServeAction::SendAgent { agent } => self.send_agent(node, agent).await,
            ServeAction::RemoveAgent => {
                self.serve_script(node, "remove the agent of serve", "rm -f @AGENT@", &[]).await
            }
            ServeAction::Revoke => {
                self.serve_script(node, "revoke serve", AUTHORIZE, &[("@LINE@", "")]).await
            }
            ServeAction::RevokeAt { host } => self.revoke_at(node, host).await,
            ServeAction::Remove => {
                self.serve_script(node, "remove serve", include_str!("serve/remove.sh"), &[]).await
            }
        }
    }

    async fn serve_script(
        &self,
        node: &NodeName,
        name: &str,
        text: &str,
        values: &[(&str, &str)],
    ) -> Result<(), Fault> {
        let help = "`journalctl -u skep-serve` on the node may show more; then run `skep up` again";
        let values = &[&PLACES, values].concat();
        self.script(node, &Script { name, text, values, limit: 300, help }).await
    }

    async fn send_files(&self, node: &NodeName, files: &BTreeMap<String, Content>) -> Result<(), Fault> {
        let session = self.serving_session(node)?;
        // An interrupted run may have left other files.
        session.output_of(&format!("rm -rf {NEW_FOLDER}"), MOST_PRINTED).await?;
        for (name, content) in files {
            session.send_file(&format!("{NEW_FOLDER}/{name}"), content.load()?).await?;
        }
        Ok(())
    }

    async fn copy_keys(&self, from: &NodeName, to: &NodeName) -> Result<(), Fault> {
        for name in GENERATED.into_iter().chain(LOGIN_KEY) {
            let content = self.generated(from, name).await?;
            self.serving_session(to)?.send_file(&format!("{NEW_FOLDER}/{name}"), &content).await?;
        }
        Ok(())
    }

    /// Reads a key or the secret. An installation of an older skep gets its login key first.
    async fn generated(&self, node: &NodeName, name: &str) -> Result<Vec<u8>, Fault> {
        let script = format!("{}cat {SETTINGS_FOLDER}/{name}", script_text(MAKE_LOGIN_KEY, &[]));
        let read = self.serving_session(node)?.output_of(&script, MOST_PRINTED).await;
        read.map_err(|_| {
            Fault::new(node, "it has not made the keys of `skep serve` yet").help("run `skep up` again")
        })
    }

    async fn install(&self, node: &NodeName, removed: &[String]) -> Result<(), Fault> {
        let policy = self.inventory.serve.as_ref().map(|serve| &serve.policy);
        let (host, port) = policy.and_then(git_server).unwrap_or_default();
        let pinned = policy.and_then(|policy| policy.repository.as_ref()?.host_key.as_deref());
        let values = [
            ("@NEW_SECRET@", NEW_SECRET),
            ("@MAKE_LOGIN_KEY@", &script_text(MAKE_LOGIN_KEY, &[])),
            ("@UNWANTED@", &removed.join(" ")),
            ("@GIT_HOST@", host),
            ("@GIT_PORT@", &port.to_string()),
            ("@GIT_HOST_KEY@", pinned.unwrap_or_default()),
        ];
        self.serve_script(node, "install serve", include_str!("serve/install.sh"), &values).await
    }

    async fn send_agent(&self, node: &NodeName, agent: &Content) -> Result<(), Fault> {
        let session = self.serving_session(node)?;
        // The user `skep-serve` must be able to enter this folder too.
        session.output_of(&format!("umask 022; mkdir -p $(dirname {AGENT})"), MOST_PRINTED).await?;
        session.send_file(&format!("{AGENT}.sent"), agent.load()?).await?;
        let text = "chmod 700 @AGENT@.sent && sync -d @AGENT@.sent && mv @AGENT@.sent @AGENT@";
        self.serve_script(node, "install the agent of serve", text, &[]).await
    }

    async fn revoke_at(&self, node: &NodeName, host: &KnownNode) -> Result<(), Fault> {
        let values = [
            ("@HOST_KEYS@", &*format!("{HOST_KEYS}{}", host.name)),
            ("@ADDRESS@", &host.address),
            ("@PORT@", &host.port.to_string()),
            ("@SCRIPT@", &script_text(AUTHORIZE, &[("@LINE@", "")])),
        ];
        let script = script_text(include_str!("serve/revoke_at.sh"), &values);
        let revoked = self.serving_session(node)?.output_of(&script, MOST_PRINTED).await;
        revoked.map(drop).map_err(|fault| {
            let help = format!("{}. The next `skep up` goes on without it", login_stays(host).help());
            Fault::new(format!("the login to {} at {}", host.name, host.address), fault.cause).help(help)
        })
    }

    fn serving_session(&self, node: &NodeName) -> Result<&HostSession, Fault> {
        self.sessions.get(node).ok_or_else(|| Fault::new(node, "skep has no connection to it"))
    }
}
