//! Reaches `skep serve` from the user's computer, over SSH.

use std::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use skep_agent::host::Fault;
use skep_exec::apply::serve::NEW_SECRET;
use skep_exec::fleet::HostSession;
use skep_inventory::model::NodeName;
use skep_inventory::serve::ServePolicy;
use skep_plan::plan::serve::NOTIFY_FILE;
use skep_plan::plan::serve::{SETTINGS_FOLDER, with_places};
use skep_view::notify::Delivery;
use skep_wait::Wait;

use super::daemon::{LAST_LOOKS, LastLooks};
use super::journal::{self, JournalLine};
use super::watcher::TESTED;
use super::{RUNTIME, STATE};
use crate::run::nodes::manager;
use crate::run::{Run, exit};

/// The most that a node may print, in bytes.
const MOST_PRINTED: u64 = 4 << 20;

/// Sessions with the nodes of `serve.on`, in that order.
pub(crate) async fn connect(
    run: &Run<'_>,
    policy: &ServePolicy,
) -> Vec<(NodeName, Result<HostSession, Fault>)> {
    let nodes = policy.on.iter().filter_map(|name| run.inventory.node(name));
    join_all(nodes.map(async |node| (node.name.clone(), manager::session(run, node).await))).await
}

/// The process on one node.
#[derive(Debug, Serialize)]
pub(crate) struct Instance {
    pub(crate) runs: bool,
    #[serde(flatten)]
    pub(crate) last: LastLooks,
}

pub(crate) async fn instance(session: &HostSession) -> Result<Instance, Fault> {
    let script = format!("systemctl is-active skep-serve; cat {RUNTIME}/{LAST_LOOKS} 2>/dev/null; true");
    let printed = String::from_utf8_lossy(&session.output_of(&script, MOST_PRINTED).await?).into_owned();
    let (state, last) = printed.split_once('\n').unwrap_or_default();
    Ok(Instance { runs: state == "active", last: serde_json::from_str(last).unwrap_or_default() })
}

pub(crate) async fn log(session: &HostSession) -> Result<Vec<JournalLine>, Fault> {
    let script = format!("cat {STATE}/{} 2>/dev/null; true", journal::FILE);
    Ok(journal::lines(&session.output_of(&script, MOST_PRINTED).await?).collect())
}

/// Asks for a look that also tries again what has failed. Returns when that has ended.
pub(crate) async fn look_now(session: &HostSession) -> Result<LastLooks, Fault> {
    let before = instance(session).await?;
    let stopped = || stopped(session);
    session.output_of(&signal("USR1"), MOST_PRINTED).await.map_err(|_| stopped())?;
    let mut wait = Wait::new("the poll to end", Duration::from_hours(6)).shown_by_caller();
    while wait.goes_on().await {
        let now = instance(session).await?;
        if !now.runs || (now.last.any.is_none() && before.last.any.is_some()) {
            return Err(stopped());
        }
        if now.last.asked.is_some() && now.last.asked != before.last.asked {
            return Ok(now.last);
        }
    }
    Err(Fault::new(session.node(), "its poll has not ended within six hours").help("see `skep serve log`"))
}

/// Asks a [`Question`](super::reconcile::Question) as the user of the unit. Returns the exit code and the output.
pub(crate) async fn ask(session: &HostSession, arguments: &str, seconds: u32) -> Result<(u8, String), Fault> {
    let script = with_places(&format!(
        "cd @RUNTIME@ || exit 1; timeout {seconds} env -i PATH=\"$PATH\" $(systemctl show -P Environment skep-serve) \
         setpriv --reuid=skep-serve --regid=skep-serve --groups=docker --no-new-privs \
         @PROGRAMS@/skep serve answer {arguments} </dev/null 2>&1; printf '\\n%s' $?"
    ));
    let printed = session.output_of(&script, MOST_PRINTED).await.map_err(|_| stopped(session))?;
    let printed = String::from_utf8_lossy(&printed);
    match printed.rsplit_once('\n').unwrap_or_default() {
        (_, "124") => {
            Err(Fault::new(session.node(), format!("`skep serve` has not answered within {seconds} s")))
        }
        (text, _) if text.contains("Usage:") => {
            Err(Fault::new(session.node(), "its `skep serve` is older than this skep").help("run `skep up`"))
        }
        (text, code) => Ok((code.parse().unwrap_or(exit::FAILED), text.trim().to_owned())),
    }
}

/// Lets the process itself send test messages, so that they take the way of real ones.
pub(crate) async fn test_messages(session: &HostSession) -> Result<Vec<Delivery>, Fault> {
    let script = format!(
        "[ -f {SETTINGS_FOLDER}/{NOTIFY_FILE} ] || exit 0; set -e; rm -f {RUNTIME}/{TESTED}; {} || exit 1
         for try in $(seq 400); do cat {RUNTIME}/{TESTED} 2>/dev/null && exit; sleep 0.3; done; exit 1",
        signal("USR2")
    );
    let printed = session.output_of(&script, MOST_PRINTED).await.map_err(|_| stopped(session))?;
    serde_json::from_slice(&printed).map_err(|_| {
        Fault::new(session.node(), "`skep serve` does not have the targets yet").help("run `skep up`")
    })
}

/// The script that sends a signal to the process, once that can take it.
fn signal(name: &str) -> String {
    format!(
        "test -f {RUNTIME}/listens && kill -{name} \"$(systemctl show -P MainPID skep-serve | grep -vx 0)\""
    )
}

fn stopped(session: &HostSession) -> Fault {
    Fault::new(session.node(), "`skep serve` does not run there").help("`skep up` starts it")
}

/// Makes a new secret for webhooks on the first node, and gives it to the others. The one before it stays valid.
pub(crate) async fn rotate(sessions: &[&HostSession]) -> Result<(), Fault> {
    let file = format!("{SETTINGS_FOLDER}/secret");
    let script = format!("set -e; {NEW_SECRET}; head -n1 {file}");
    let Some(first) = sessions.first() else { return Ok(()) };
    let secrets = first.output_of(&script, MOST_PRINTED).await?;
    let replace = format!(
        "set -e; cd {SETTINGS_FOLDER}; chgrp skep-serve .secret; chmod 640 .secret; sync -d .secret; mv .secret secret"
    );
    for session in sessions {
        session.send_file(&format!("{SETTINGS_FOLDER}/.secret"), &secrets).await?;
        session.output_of(&replace, MOST_PRINTED).await?;
    }
    Ok(())
}
