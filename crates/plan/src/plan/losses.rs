//! Which steps take something away. The user has to see those before a question.

use skep_agent::resource::{Change, Effect};

use super::Action;
use super::backup::BackupAction;
use super::serve::ServeAction;
use super::swarm::SwarmAction;
use super::volumes::VolumeAction;

impl Action {
    /// Whether it interrupts the containers of its node, or removes something. The gate knows which tasks stop.
    pub fn takes_something_away(&self) -> bool {
        self.effect() != Effect::None || self.removes()
    }

    fn removes(&self) -> bool {
        match self {
            Self::Change(change) => removes_from_host(change),
            Self::Swarm(action) => removes_from_swarm(action),
            Self::Backup(action) => removes_data(action),
            Self::Volumes(action) => {
                matches!(action, VolumeAction::Forget { .. } | VolumeAction::RemovePlugin { .. })
            }
            Self::Serve(action) => !matches!(
                action,
                ServeAction::Install { .. } | ServeAction::Authorize { .. } | ServeAction::SendAgent { .. }
            ),
            Self::Repair(_) | Self::PowerOff => true,
            Self::Local(_) | Self::FirstLogin(_) => false,
        }
    }
}

fn removes_from_host(change: &Change) -> bool {
    match change {
        Change::Packages(packages) => !packages.remove.is_empty(),
        Change::Tree(tree) => tree.remove_all || !tree.remove.is_empty(),
        Change::File(file) => file.after.is_none(),
        Change::Directory(directory) => directory.after.is_none(),
        Change::Member(group) => !group.remove.is_empty(),
        Change::Footprint(_) => true,
        other => other.describe().text.is_some_and(|text| text.after.is_none()),
    }
}

/// The dead record of a node that joins again is no loss, because the node gets its labels.
fn removes_from_swarm(action: &SwarmAction) -> bool {
    use SwarmAction::{Demote, Dissolve, End, Label, Leave, Release, Remove, SetAside};
    match action {
        Label { remove, .. } => !remove.is_empty(),
        Demote { .. } | Dissolve { .. } | End { .. } | Leave { .. } => true,
        Release { .. } | Remove { .. } | SetAside { .. } => true,
        _ => false,
    }
}

fn removes_data(action: &BackupAction) -> bool {
    use BackupAction::{Remove, RemoveCopy, Repair, SetAside, StartEmpty, Swap};
    matches!(
        action,
        Remove
            | RemoveCopy { .. }
            | Repair { .. }
            | SetAside { .. }
            | StartEmpty { .. }
            | Swap { replaces: true, .. }
    )
}
