//! Sends the files of a project to its node, and notes its versions there.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use skep_agent::facts::projects::NOTE;
use skep_agent::host::Fault;
use skep_agent::project::Request;
use skep_agent::project::store::CURRENT;
use skep_agent::sync::store::content_name;
use skep_stack::compose::{Document, Note};
use skep_stack::project::parts;

use super::Compose;

impl Compose<'_> {
    /// Writes files into its store, in this order.
    pub(super) async fn save(
        &self,
        files: impl IntoIterator<Item = (impl Into<String>, impl AsRef<[u8]>)>,
    ) -> Result<(), Fault> {
        let files =
            Vec::from_iter(files.into_iter().map(|(name, content)| (name.into(), STANDARD.encode(content))));
        if files.is_empty() {
            return Ok(());
        }
        self.ask(&Request::Save(self.name.to_owned(), files)).await
    }

    /// Saves a version under this name, with its configs and secrets.
    pub(crate) async fn save_version(&self, name: &str, document: &Document) -> Result<(), Fault> {
        let stored = |(path, content): (&String, &Vec<u8>)| {
            Some((parts::stored_name(self.name, path)?.to_owned(), content.clone()))
        };
        let mut files = Vec::from_iter(document.files().iter().filter_map(stored));
        let networks =
            String::from_iter(document.external("networks").iter().map(|name| format!("{name}\n")));
        files.push((format!("{name}.networks"), networks.into()));
        files.push((name.to_owned(), document.text().into()));
        if name == CURRENT {
            files.push((NOTE.to_owned(), Note::of(document).text().into()));
        }
        self.save(files).await
    }

    /// Ends a deployment. The store keeps what the containers bind, and what a rollback needs.
    pub(super) async fn finish(&self, current: &Document, previous: Option<&Document>) -> Result<(), Fault> {
        let mut kept =
            BTreeSet::from_iter(previous.into_iter().chain([current]).flat_map(parts::stored_names));
        for (path, version) in previous.iter().flat_map(|previous| &previous.memory.files.files) {
            if current.memory.files.files.get(path) != Some(version) {
                kept.insert(content_name(&version.sha256));
            }
        }
        for container in self.containers().await? {
            let bound = container.mounts().filter_map(|mount| parts::stored_name(self.name, mount.source()?));
            kept.extend(bound.map(str::to_owned));
        }
        self.ask(&Request::Finish(self.name.to_owned(), kept)).await
    }
}
