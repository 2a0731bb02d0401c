//! Does the steps of a node that keeps the backups of others.

use std::path::Path;

use skep_agent::backup::peers::{KEYS_FILE, Peer, SSHD_FILE, USER};
use skep_agent::host::Fault;
use skep_inventory::model::NodeName;

use super::{LIMIT, job_number};
use crate::apply::Executor;
use crate::apply::script::Script;

impl Executor<'_> {
    pub(super) async fn hold(
        &self,
        node: &NodeName,
        folder: &Path,
        [sshd, keys]: &[String; 2],
    ) -> Result<(), Fault> {
        let values = [("@FOLDER@", &*folder.to_string_lossy()), ("@SSHD_TEXT@", sshd), ("@KEYS_TEXT@", keys)];
        self.holder_script(node, include_str!("hold.sh"), &values).await
    }

    pub(super) async fn end_holding(&self, node: &NodeName) -> Result<(), Fault> {
        self.holder_script(node, include_str!("end-holding.sh"), &[]).await
    }

    pub(super) async fn adopt(
        &self,
        node: &NodeName,
        of: &str,
        from: &Peer,
        folder: &Path,
    ) -> Result<(), Fault> {
        let text = if from.name == node.0 {
            "/proc/$PPID/exe backup holder reopen @FOLDER@ @NAME@"
        } else {
            "/proc/$PPID/exe backup holder adopt @FOLDER@ @NAME@ @FROM@"
        };
        let from = serde_json::json!(from).to_string();
        self.holder_script(
            node,
            text,
            &[("@NAME@", of), ("@FOLDER@", &folder.to_string_lossy()), ("@FROM@", &from)],
        )
        .await
    }

    async fn holder_script(&self, node: &NodeName, text: &str, values: &[(&str, &str)]) -> Result<(), Fault> {
        let shared = [("@USER@", USER), ("@SSHD@", SSHD_FILE), ("@KEYS@", KEYS_FILE)];
        let script = Script {
            name: &format!("job {}", job_number()),
            text: &[include_str!("holder.sh"), text].concat(),
            values: &[&shared, values].concat(),
            limit: LIMIT,
            help: "no backup is lost; fix the cause, or change `backup.holders` or `backup.folder`, and run the same command again",
        };
        self.script(node, &script).await
    }
}
