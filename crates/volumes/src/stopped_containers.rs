//! An engine removes no volume that a stopped container has. So such containers go with an old copy, and the plan names them.

use skep_agent::backup::folders::is_folder;
use skep_base::words::list;
use skep_plan::cluster::Finding;
use skep_plan::plan::backup::BackupAction::{RemoveCopy, SetAside};
use skep_plan::plan::{Action, Plan, Step};

use super::Catalog;

/// One warning for each step that removes containers which are not tasks.
pub(super) fn warnings(catalog: &Catalog, plan: &Plan) -> Vec<Finding> {
    plan.steps().filter_map(|(_, step)| warning(catalog, step)).collect()
}

fn warning(catalog: &Catalog, Step { node, action }: &Step) -> Option<Finding> {
    let Action::Backup(RemoveCopy { volume } | SetAside { volume }) = action else { return None };
    if is_folder(volume) {
        return None;
    }
    let users = catalog.volume(node, volume)?.users.iter();
    let stopped = users.filter(|user| user.service.is_none() && !user.is_alive);
    let stopped = Vec::from_iter(stopped.map(|user| format!("{:.12} ({})", user.id, user.image)));
    if stopped.is_empty() {
        return None;
    }
    let message = format!("these stopped containers are removed with {volume} on {node}: {}", list(&stopped));
    Some(Finding::warning_of(
        node,
        message,
        "if you need their settings, save them first with `docker inspect`",
    ))
}
