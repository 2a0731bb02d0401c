//! Prints how old the data are that new machines have got. Their plan cannot, because it comes before they open their
//! repositories.

use skep_agent::backup::places::state_file;
use skep_agent::backup::{Entry, Presence, State};
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_backups::age;
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, Plan};

use crate::run::nodes::connections::Connections;

/// The most that a state may have, in bytes.
const MOST_PRINTED: u64 = 64 << 20;

/// Prints a line for each volume that this executed plan has restored on a new machine.
pub(in crate::run) async fn print_restored(connections: Connections<'_>, plan: &Plan) {
    let restores = |node: &NodeName| {
        let mut own = plan.steps().filter(|(_, step)| step.node == *node);
        own.any(|(_, step)| matches!(step.action, Action::Backup(BackupAction::RestoreAwaited { .. })))
    };
    let read = async |session: &HostSession| {
        State::parse(&session.output_of(&format!("cat {}", state_file(0)), MOST_PRINTED).await?)
    };
    let now = jiff::Timestamp::now().as_second().unsigned_abs();
    for (node, state) in connections.answers("the age of the restored data", restores, read).await {
        for (name, entry) in state.volumes.iter().filter(|(_, entry)| is_from_backup(entry)) {
            if let Some(last) = &entry.backup {
                connections.run.note(&format!("{node} has {name} from a backup that is {}", age(last, now)));
            }
        }
    }
}

/// The folder on a disk that was carried over keeps its ID, and may be newer than its backup.
fn is_from_backup(entry: &Entry) -> bool {
    entry.presence == Presence::Restored && entry.copy.is_none()
}
