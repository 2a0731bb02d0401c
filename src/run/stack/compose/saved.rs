//! Reads from the backups which versions the projects of lost nodes had.

use std::collections::BTreeMap;

use skep_agent::backup::saved_projects::Question;
use skep_inventory::model::NodeName;
use skep_stack::compose::Document;
use skep_stack::project::local;
use skep_stack::project::saved::SavedVersion;
use skep_stack::sync::local::{LocalFiles, Source};

use crate::run::checkout;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::stack::Stacks;
use crate::run::volume::catalog;

/// The versions, by the names of their projects.
pub(crate) type SavedVersions = BTreeMap<String, SavedVersion>;

/// The newest version of each project that `is_wanted`, in the backups of these nodes at one target. `stacks` have the files that
/// are too large for it. Sends no request if none is wanted.
pub(crate) async fn read(
    connections: Connections<'_>,
    nodes: &[&NodeName],
    target: usize,
    stacks: &Stacks,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<SavedVersions, Failure> {
    let run = connections.run;
    let mut all = SavedVersions::new();
    let has_work =
        run.inventory.stacks.iter().any(|stack| stack.compose_on.is_some() && is_wanted(&stack.name));
    let Some(reader) = catalog::reader(connections).filter(|_| has_work) else { return Ok(all) };
    let of_user = |document: &Document| {
        let Some(project) = stacks.project(document.name()) else {
            return LocalFiles { source: Source::User((0, 0)), ..LocalFiles::default() };
        };
        let mut files = local::read(project, document, run.inventory, Source::user_of(project));
        checkout::mark(run, &mut files);
        files
    };
    for node in nodes {
        let saved = reader.call(&Question { node: node.0.clone(), target }).await.flatten();
        let saved = saved.map_err(|fault| {
            Failure::failed(format!("cannot read what the projects of {node} have run: {fault}"))
                .help("run the same command again")
        })?;
        for (name, project) in saved.all.iter().filter(|(name, _)| is_wanted(name)) {
            if all.get(name).is_none_or(|known| known.time < saved.time) {
                all.extend(
                    SavedVersion::of(project, saved.time, of_user).map(|version| (name.clone(), version)),
                );
            }
        }
    }
    Ok(all)
}
