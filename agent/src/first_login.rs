//! The agent's part of a first login: it ends the first boot of an Armbian image, and replaces known passwords.
//!
//! Each function checks what is done already and does the rest, so a run that was killed at any point can continue.

mod owners_script;
pub mod passwords;
mod presets;
mod wizard;

use serde::{Deserialize, Serialize};

pub use presets::KEPT as KEPT_PRESETS;

use crate::host::{Fault, Host};
use crate::resource::{Progress, resize};

/// What a first login still waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Awaited {
    /// Armbian's wizard works through complete presets.
    Wizard,
    /// The owner's script, which skep has started in place of the wizard.
    OwnersScript,
}

/// Takes Armbian's first boot as far as it can go now. Returns None once it is over, and on any other system.
pub(crate) fn advance(host: &Host, progress: &mut dyn FnMut(Progress)) -> Result<Option<Awaited>, Fault> {
    if !wizard::exists(host) {
        return Ok(None);
    }
    presets::keep(host)?;
    if owners_script::runs(host)? {
        return Ok(Some(Awaited::OwnersScript));
    }
    if wizard::finishes_alone(host)? {
        return Ok(Some(Awaited::Wizard));
    }
    wizard::end(host)?;
    // The script may install packages. A failure must not keep the passwords valid; the plan tries again and reports it.
    let _ = resize::grow(host, progress);
    Ok(owners_script::start_if_due(host)?.then_some(Awaited::OwnersScript))
}

#[cfg(test)]
mod tests;
