//! The placed files that a plan of hosts removes.

use std::path::{Path, PathBuf};

use skep_agent::resource::{Change, tree};
use skep_inventory::model::NodeName;
use skep_plan::plan::{Action, Plan, Step};

/// What a step removes of the files that came from the user's computer.
#[derive(Debug)]
pub(super) struct RemovedFiles {
    pub(super) node: NodeName,
    paths: Vec<PathBuf>,
    /// Whether a whole entry of `files` goes.
    is_whole: bool,
}

impl RemovedFiles {
    pub(super) fn of_plan(plan: &Plan) -> Vec<Self> {
        plan.steps().filter_map(|(_, step)| Self::of_step(step)).collect()
    }

    fn of_step(Step { node, action }: &Step) -> Option<Self> {
        let Action::Change(Change::Tree(change)) = action else { return None };
        let is_whole = change.remove_all || change.remove.contains(tree::WHOLE);
        let paths: Vec<_> = if is_whole {
            vec![change.path.clone()]
        } else {
            change.remove.iter().map(|name| tree::below(&change.path, name)).collect()
        };
        (!paths.is_empty()).then(|| Self { node: node.clone(), paths, is_whole })
    }

    /// One file less in a bound folder is a usual update. A service that binds `/` only watches its host.
    pub(super) fn affects(&self, bound: &Path) -> bool {
        let loses_all_files =
            |path: &Path| self.is_whole && path.starts_with(bound) && bound != Path::new("/");
        self.paths.iter().any(|path| bound.starts_with(path) || loses_all_files(path))
    }
}
