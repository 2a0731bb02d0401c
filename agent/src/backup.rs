//! `skep-agent backup`: copies the volumes of this node into its restic repository, and back.
//!
//! A copy of the agent stays on the node for this. systemd starts it for each [`Job`], so a job ends well even if the
//! controller is off or gets killed.

mod address;
mod at_rest;
pub mod before_update;
pub(crate) mod carry;
mod cause;
mod copy;
mod count;
pub mod damage;
mod disk;
pub(crate) mod engine;
mod exposed;
mod files;
pub mod folders;
mod freeze;
mod frequent;
mod head_start;
mod holder;
mod in_place;
mod installed;
mod job;
pub mod lost;
mod mapped;
mod names;
pub mod new_folders;
pub mod old_copies;
mod onward;
mod open;
pub mod owner;
mod pace;
pub mod peers;
pub mod places;
mod real_copy;
mod relay;
mod repair;
mod restic;
mod restic_output;
mod restore;
pub mod saved_projects;
mod settings;
mod shares;
pub mod stand_in;
pub mod standby;
mod state;
pub mod stored;
mod swap;
mod take_over;
mod target;
mod thinning;
mod unbound;
pub mod unreadable;
mod upkeep;
pub mod volume;
mod without_engine;

use std::process::ExitCode;

pub(crate) use files::files_below;
pub(crate) use freeze::frozen_ids;
pub use installed::Installed;
pub(crate) use installed::folders_with_files;
pub use job::{Job, Purpose, Source, Unrepairable};
pub use relay::fuzz_relay;
pub use settings::{Mode, Settings, Target};
pub use state::{Entry, Night, Presence, RealCopy, Snapshot, State};

pub use self::{cause::restic_fault, restic_output::restic_cause};
use crate::host::{Fault, Host};

/// Runs `skep-agent backup` with these arguments.
pub(crate) fn main(words: &[&str]) -> ExitCode {
    let host = &Host::real();
    let restic = |folder| restic::Restic::of(host, folder);
    let done = match words {
        ["run", id] => job::run(host, id),
        ["end", id] => job::end(host, id),
        ["open"] => {
            job::noted(host, "open", restic(places::NEW_SETTINGS).and_then(|restic| open::open(&restic)))
        }
        ["relay", program, arguments @ ..] => relay::run(program, arguments),
        ["holder", words @ ..] => holder::run(host, words),
        ["damaged"] => damage::run(host),
        ["remove-copy", name] => old_copies::remove(host, name),
        ["count"] => count::print(host),
        ["note"] => new_folders::run(host),
        ["recheck"] => lost::recheck(host),
        ["aside", volume] => job::noted(host, "aside", swap::set_aside(host, volume)),
        ["restic", repository, arguments @ ..] => {
            restic(places::SETTINGS).and_then(|restic| restic.hand_over(repository, arguments))
        }
        _ => Err(Fault::new("usage", "backup restic NODE ARGUMENTS")),
    };
    let Err(Fault { what, cause, help }) = done else { return ExitCode::SUCCESS };
    eprintln!("{what}: {cause}{}", help.map(|help| format!("; {help}")).unwrap_or_default());
    if matches!(words, ["relay", ..]) {
        std::thread::sleep(relay::TIME_TO_READ);
    }
    ExitCode::FAILURE
}

/// Runs one of the commands that the limited login of `skep serve` has.
pub(crate) fn limited(command: &str) -> std::io::Result<()> {
    let run = if command == standby::COMMAND { standby::print } else { before_update::run };
    run(&Host::real()).map_err(|fault| std::io::Error::other(fault.to_string()))
}

/// Seconds since 1970.
fn now() -> u64 {
    crate::host::unix_ms().unsigned_abs() / 1000
}
