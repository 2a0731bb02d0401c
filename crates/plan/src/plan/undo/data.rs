//! An undo does not touch the data in volumes, because services have written to them since. It names the way back.

use skep_base::words::{list, typed_word};
use skep_inventory::model::NodeName;

use crate::cluster::Finding;
use crate::plan::backup::BackupAction;

/// One warning for each move, restore or choice among these steps.
pub(super) fn warnings(steps: &[(NodeName, BackupAction)]) -> Vec<Finding> {
    let (mut moved, mut warnings) = (Vec::new(), Vec::new());
    for (node, action) in steps {
        let old = |volume| {
            format!(
                "the files that were in {volume} stay in an old copy on {node}; `skep volume ls` lists those of volumes"
            )
        };
        let (message, help) = match action {
            BackupAction::Swap { volume, .. } => match source_of_move(steps, volume) {
                Some(from) => {
                    moved.push((volume, from, node));
                    continue;
                }
                None => (format!("the restore of {volume} on {node} stays"), old(volume)),
            },
            BackupAction::SetAside { volume } => {
                (format!("the copy of {volume} on {node} stays out of use"), old(volume))
            }
            BackupAction::StartEmpty { volume, .. } => (
                format!("the new start of {volume} on {node} stays"),
                format!("`skep volume ls {}` lists its backups", typed_word(volume)),
            ),
            BackupAction::FetchPart { volume, .. } => (
                format!("the files that were put into {volume} on {node} stay"),
                "those that were there are beside them".to_owned(),
            ),
            _ => continue,
        };
        warnings.push(Finding::of(node, message, help));
    }
    if let Some((first, from, to)) = moved.first() {
        let message = format!(
            "the run has moved {} from {from} to {to}",
            list(&Vec::from_iter(moved.iter().map(|it| it.0)))
        );
        warnings.push(Finding::of(
            to,
            message,
            format!("move it back: `skep volume move {} {from}`", typed_word(first)),
        ));
    } else if let Some((node, action)) = steps.iter().rfind(|(_, it)| {
        warnings.is_empty() && matches!(it, BackupAction::Label { .. } | BackupAction::Pin { .. })
    }) {
        warnings.push(Finding::of(
            node,
            format!("`{}` stays", action.title()),
            "`skep volume use` and `skep volume move` change it",
        ));
    }
    warnings
}

fn source_of_move<'s>(steps: &'s [(NodeName, BackupAction)], moved: &str) -> Option<&'s NodeName> {
    steps.iter().find_map(|(_, action)| match action {
        BackupAction::Fetch { volume, of, snapshot: None } if volume == moved => Some(of),
        _ => None,
    })
}
