//! Places files of the user's computer on hosts.

use std::path::PathBuf;

use skep_agent::host::Fault;
use skep_agent::resource::{Change, Receipt, tree};
use skep_inventory::model::NodeName;
use skep_plan::plan::placed::archive;

use super::Executor;

impl Executor<'_> {
    /// Sends the new files in one archive, then lets the agent put each in its place.
    pub(super) async fn place(
        &self,
        node: &NodeName,
        change: &tree::Change,
    ) -> Result<Option<Receipt>, Fault> {
        let session = self.session(node)?;
        let source = match change.source.as_os_str().is_empty() {
            true => PathBuf::from(format!("/var/lib/skep/{}-{}.tar.gz", self.run, session.next_step())),
            // An undo takes the files that are still on the host.
            false => change.source.clone(),
        };
        let change = tree::Change { source, ..change.clone() };
        if !change.put.is_empty() && change.source.extension().is_some_and(|end| end == "gz") {
            let content = archive(self.inventory, node, &change);
            let content = content.map_err(|error| {
                Fault::new(change.path.display(), error)
                    .help("run the same command again: it makes a new plan")
            })?;
            session.back().await?;
            session.send_file(&change.source.to_string_lossy(), &content).await?;
        }
        self.change(node, &Change::Tree(change)).await
    }
}
