//! Does the steps of a node that keeps the backups of others.

use std::path::Path;

use skep_agent::backup::peers::{KEYS_FILE, MOST_RESERVED, Peer, SSHD_FILE, USER};
use skep_agent::backup::places::JOBS;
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
        let known_hosts = format!("{JOBS}/last-holder");
        let values = [
            ("@NAME@", of),
            ("@FOLDER@", &folder.to_string_lossy()),
            ("@IS_OWN@", &(from.name == node.0).to_string()),
            ("@OPTIONS@", &from.ssh_options(&known_hosts)),
            ("@KNOWN_HOSTS@", &known_hosts),
            ("@KEY@", &from.key),
            ("@LOGIN@", &format!("{USER}@[{}]", from.address)),
        ];
        self.holder_script(node, include_str!("adopt.sh"), &values).await
    }

    async fn holder_script(&self, node: &NodeName, text: &str, values: &[(&str, &str)]) -> Result<(), Fault> {
        let reserved = (MOST_RESERVED >> 10).to_string();
        let shared =
            [("@USER@", USER), ("@SSHD@", SSHD_FILE), ("@KEYS@", KEYS_FILE), ("@MOST_RESERVED@", &reserved)];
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
