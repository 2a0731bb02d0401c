//! Armbian's wizard for the first login, which the image starts on the host's consoles.
//!
//! With presets in its marker file, the wizard works alone. It sets passwords, creates a user, may replace root's keys
//! and install packages. skep waits for its end: a wizard that is killed half-way leaves half a user or half a package,
//! and the owner wants what the presets say. Afterwards [`replace`](super::replace) replaces the presets' passwords.
//!
//! A wizard that asks a question waits for a person. skep ends it, and runs the owner's script in its place.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_event::Sink;
use skep_inventory::model::NodeName;
use skep_ssh::{ExecError, Session, Target};
use skep_wait::Wait;

use super::{command, keys, settle, tell};

/// How long the wizard may work. It may run a script of the owner that installs packages.
const WIZARD_LIMIT: Duration = Duration::from_secs(900);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(1);

const LOOK: &str = include_str!("wizard.pl");

fn perl(user: &str) -> &'static str {
    if user == "root" { "perl -" } else { "sudo -n perl -" }
}

/// Copies the presets before the wizard removes them. If that fails, each later check tries again.
pub(super) async fn keep_presets(session: &Session, user: &str) {
    let only_keep = format!("{} keep", perl(user));
    let _ = command::run(session, "the copy of Armbian's presets", &only_keep, LOOK.as_bytes()).await;
}

/// Whether the wizard works. If not, this ends it for good.
async fn works(session: &Session, user: &str) -> Result<bool, ExecError> {
    let output = command::run(session, "the check of Armbian's wizard", perl(user), LOOK.as_bytes()).await?;
    // If sudo wants a password, this says nothing. A check that a shutdown has ended knows nothing.
    Ok(output.stdout.starts_with(b"works") || output.status.code.is_none())
}

/// Waits until the wizard has worked through its presets. Meanwhile the connection may be lost. Presets can replace
/// root's keys, so this keeps installing `keys`.
pub(in crate::fleet) async fn outlast(
    mut session: Session,
    target: &Target,
    ssh: &skep_ssh::Options,
    sink: &Sink,
    keys: &[String],
) -> Result<Session, Fault> {
    let node = NodeName(target.node.clone());
    let mut wait = Wait::new("the wizard to end", WIZARD_LIMIT).every(PAUSE).shown_by_caller();
    loop {
        let overdue = wait.left().is_zero();
        let works = works(&session, &target.user).await;
        if !keys.is_empty() && matches!(works, Ok(true)) {
            // The next check notices a lost connection.
            let _ = keys::install(&session, &node, keys).await;
        }
        match works {
            Ok(false) => return Ok(session),
            Ok(true) if wait.goes_on().await => tell(sink, &node, "waiting for Armbian's first-login wizard"),
            Ok(true) => {
                let limit = WIZARD_LIMIT.as_secs();
                let cause = format!("Armbian's first-login wizard has not finished within {limit} s");
                return Err(Fault::new(&node, cause).help(
                    "look at its console and at `journalctl -u skep-provisioning`, then run `skep up` again",
                ));
            }
            Err(ExecError::Lost(_)) if !overdue => session = settle::connect(target, ssh).await?,
            Err(error) => return Err(Fault::new(&node, error)),
        }
    }
}
