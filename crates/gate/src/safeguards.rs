//! Each promise about running services. A safeguard reads the input, and adds work, a warning or a refusal to the verdict.

pub(crate) mod address;
mod anonymous;
mod binds;
mod bound_files;
mod compose_files;
mod data;
mod failing;
mod grace;
mod hardware;
pub(crate) mod image;
mod left_behind;
mod nodes;
mod old_containers;
mod place;
mod placed_files;
pub(crate) mod ports;
pub(crate) mod project_files;
pub(crate) mod project_folder;
pub(crate) mod project_secrets;
mod projects;
mod replaced_data;
pub(crate) mod risks;
mod slots;
mod start_first;
mod switch_back;
mod switch_forth;
mod unpinned;
mod unread;
mod without_tasks;
mod writer;

use crate::deployment::Draft;
use crate::{Forecast, GateInput, Origin, Verdict, switch};

/// The safeguards that judge compose files. They come first: if one refuses, no task stops.
pub(crate) const OF_FILES: [FileSafeguard; 11] = [
    FileSafeguard::Deployment(projects::refuse_twin),
    FileSafeguard::Deployment(compose_files::warn_of_data),
    FileSafeguard::Deployment(risks::of_stack),
    FileSafeguard::Deployment(compose_files::explain_waits),
    FileSafeguard::Deployment(compose_files::refuse_taken_devices),
    FileSafeguard::Deployment(bound_files::judge),
    FileSafeguard::Deployment(nodes::judge_hosts),
    FileSafeguard::Deployment(nodes::refuse_missing_plugins),
    FileSafeguard::Deployment(compose_files::add_notes),
    FileSafeguard::Deployment(switch_forth::judge),
    FileSafeguard::SwitchBack(switch_back::judge),
];

/// The safeguards that judge what any plan does to tasks. If one adds pins, the later ones see the forecast with them.
pub(crate) const OF_TASKS: [TaskSafeguard; 20] = [
    data::judge,
    replaced_data::judge,
    unpinned::judge,
    slots::judge,
    left_behind::judge,
    place::judge,
    start_first::judge,
    grace::judge,
    image::judge,
    anonymous::judge,
    old_containers::judge,
    writer::judge,
    hardware::judge,
    failing::judge,
    binds::judge,
    ports::judge,
    placed_files::judge,
    address::judge,
    without_tasks::judge,
    unread::judge,
];

pub(crate) type TaskSafeguard = fn(&GateInput<'_>, &Forecast, &mut Verdict);

/// A safeguard for the plans of one origin.
#[derive(Clone, Copy)]
pub(crate) enum FileSafeguard {
    Deployment(fn(&Draft<'_>, &mut Verdict)),
    SwitchBack(fn(&switch::Input<'_>, &mut Verdict)),
}

impl FileSafeguard {
    pub(crate) fn judge(self, origin: Origin<'_>, verdict: &mut Verdict) {
        match (self, origin) {
            (Self::Deployment(judge), Origin::Deployment(draft)) => judge(draft, verdict),
            (Self::SwitchBack(judge), Origin::SwitchBack(input)) => judge(input, verdict),
            _ => {}
        }
    }
}
