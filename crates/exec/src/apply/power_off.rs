//! Switches hosts off.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_inventory::model::NodeName;
use skep_wait::Wait;

use super::Executor;
use super::script::Script;

/// The engine stops first, so that services can end properly. Then the last data go to the servers of shares, which are
/// still on. The host goes off only after the agent has answered.
const SCRIPT: &str = "systemctl stop docker.socket docker.service 2>/dev/null
umount -a -t nfs,nfs4 2>/dev/null
systemd-run --quiet --on-active=1 --timer-property=AccuracySec=100ms systemctl poweroff";

/// How long the engine may take to stop its containers, in seconds.
const STOPPING: u64 = 300;

/// How long a host may still answer afterwards.
const GOING: Duration = Duration::from_secs(120);

/// How long one answer may take. Hosts go off without closing their connections.
const ANSWER: Duration = Duration::from_secs(3);

impl Executor<'_> {
    /// Switches a host off, and waits until it no longer answers.
    pub(super) async fn power_off(&self, node: &NodeName) -> Result<(), Fault> {
        let help = "switch it off by hand";
        let script = Script { name: "power off", text: SCRIPT, values: &[], limit: STOPPING, help };
        self.script(node, &script).await?;
        let Some(session) = self.sessions.get(node) else { return Ok(()) };
        session.stop_keeping();
        let mut wait = Wait::new(format!("{node} to go off"), GOING);
        while session.answers_within(ANSWER).await {
            if !wait.goes_on().await {
                return Err(Fault::new(node, format!("it is still on after {} s", GOING.as_secs()))
                    .help(format!("look at `systemctl list-jobs` on {node}")));
            }
        }
        session.give_up("it was switched off");
        Ok(())
    }
}
