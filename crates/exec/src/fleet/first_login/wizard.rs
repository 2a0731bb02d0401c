//! Waits for the end of Armbian's wizard for the first login. The agent decides whether the wizard finishes alone, and
//! ends it otherwise. Afterwards [`replace`](super::replace) replaces the presets' passwords.

use std::sync::Arc;
use std::time::Duration;

use skep_agent::first_login::{Awaited, KEPT_PRESETS};
use skep_agent::host::Fault;
use skep_agent::resource::Progress;
use skep_agent::resource::wizard::MARKER;
use skep_agent::wire::{Answer, Body};
use skep_event::Event;
use skep_ssh::{Session, Target};
use skep_wait::{Wait, stop};

use super::{command, keys, settle, tell};
use crate::fleet::connect::AgentOpener;
use crate::fleet::session::HostSession;

/// How long the wizard may work. It may run a script of the owner that installs packages.
const WIZARD_LIMIT: Duration = Duration::from_secs(900);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(1);

/// Copies the presets at once, because the wizard may remove them before the agent runs. Only root can read them. The next
/// command notices a lost connection.
pub(super) async fn keep_presets(session: &Session) -> Result<(), String> {
    let copy = format!("[ $(id -u) != 0 ] || install -D -m 600 {MARKER} {KEPT_PRESETS} || [ ! -e {MARKER} ]");
    match command::run(session, "the copy of the presets", &copy).await {
        Ok(output) if output.status.code.is_some_and(|code| code != 0) => {
            Err(format!("cannot copy Armbian's presets to {KEPT_PRESETS}"))
        }
        _ => Ok(()),
    }
}

/// Waits until the wizard has worked through its presets. Meanwhile the connection may be lost. Presets can replace
/// root's keys, so this keeps installing `keys`.
pub(in crate::fleet) async fn outlast(
    mut session: Arc<Session>,
    target: &Target,
    ssh: &skep_ssh::Options,
    opener: &AgentOpener<'_>,
    keys: &[String],
) -> Result<Arc<Session>, Fault> {
    let _waiting = stop::waiting();
    let mut wait = Wait::new("Armbian's first-login wizard", WIZARD_LIMIT).every(PAUSE).shown_by_caller();
    loop {
        let result = on_one_connection(&session, &target.user, opener, keys, &mut wait).await;
        if result.is_ok() || wait.left().is_zero() || !command::is_lost(&session).await {
            return result.map(|()| session);
        }
        session = settle::connect(target, ssh).await?;
    }
}

async fn on_one_connection(
    session: &Arc<Session>,
    user: &str,
    opener: &AgentOpener<'_>,
    keys: &[String],
    wait: &mut Wait,
) -> Result<(), Fault> {
    let node = &opener.node.name;
    let agent = opener.open(Arc::clone(session) as _, user).await.map_err(|error| error.fault(node))?;
    while let Some(awaited) = advance(&agent, opener).await? {
        if !keys.is_empty() {
            // The next check notices a lost connection.
            let _ = keys::install(&**session, node, keys).await;
        }
        let (what, help) = words(awaited);
        wait.set_condition(what);
        tell(opener.sink, node, &wait.to_string());
        if !wait.goes_on().await {
            let cause = format!("{what} has not finished within {} s", WIZARD_LIMIT.as_secs());
            return Err(Fault::new(node, cause).help(help));
        }
    }
    agent.close().await;
    Ok(())
}

async fn advance(agent: &HostSession, opener: &AgentOpener<'_>) -> Result<Option<Awaited>, Fault> {
    let sink = opener.sink;
    let report = |progress: Progress| sink(Event::StepProgress { node: agent.node().clone(), progress });
    // The agent may wait for the resize of a large SD card.
    let answer = tokio::time::timeout(WIZARD_LIMIT, agent.request(Body::AdvanceFirstBoot, report)).await;
    match answer.map_err(|_| Fault::new(agent.node(), "the check of Armbian's wizard has not ended"))?? {
        Answer::FirstBoot(awaited) => Ok(awaited),
        other => Err(agent.unexpected(other).into()),
    }
}

/// The name of what is awaited, and the help if it does not end.
fn words(awaited: Awaited) -> (&'static str, &'static str) {
    match awaited {
        Awaited::Wizard => (
            "Armbian's first-login wizard",
            "look at the host's console; if the wizard waits for an answer, end it with `pkill -f \
             armbian-firstlogin` there; then run `skep up` again",
        ),
        Awaited::OwnersScript => (
            "/root/provisioning.sh",
            "look at `journalctl -u skep-provisioning` on the host; when the script is done, or after `systemctl \
             stop skep-provisioning`, run `skep up` again",
        ),
    }
}
