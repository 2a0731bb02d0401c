//! The run lock of a host, from the controller's side: takes it, waits for it, and explains why it is not available.

use std::sync::atomic::Ordering;
use std::time::Duration;

use skep_agent::host::Fault;
use skep_agent::wire::{Answer, Body, Claim, LockOwner};
use skep_base::words::rough_time;
use skep_inventory::model::NodeName;
use skep_wait::Wait;

use super::failure::SessionError;
use super::session::HostSession;

/// How long the step that a run left behind may take, such as an installation on a board with a slow card.
const FINISHING: Duration = Duration::from_mins(45);

/// The pause between two checks whether that step has ended.
const PAUSE: Duration = Duration::from_millis(500);

/// How the run lock was obtained.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Locked {
    /// Without waiting.
    AtOnce,
    /// After waiting for another run, which may have changed the host.
    AfterWaiting,
}

impl HostSession {
    /// Takes the host's run lock. If the run that holds it is gone and its agent is only finishing the current step,
    /// waits for that, and calls `on_wait` once.
    ///
    /// # Errors
    /// [`SessionError::Held`] if another run is active, or if the step does not end.
    pub async fn take_lock(
        &self,
        owner: &LockOwner,
        claim: Claim,
        on_wait: &(dyn Fn(String) + Sync),
    ) -> Result<Locked, SessionError> {
        let mut wait = Wait::new("the step of another run", FINISHING).every(PAUSE);
        let mut locked = Locked::AtOnce;
        loop {
            let ask = Body::Lock { owner: owner.clone(), claim };
            match self.request(ask, |_| ()).await? {
                Answer::Locked => {
                    // After a lost connection, the lock stays that of the handle which has taken it first.
                    self.has_lock.fetch_or(claim != Claim::Again, Ordering::Relaxed);
                    return Ok(locked);
                }
                Answer::LockHeld(other) if other.finishing => {
                    if locked == Locked::AtOnce {
                        on_wait(waiting(&other, claim));
                    }
                    locked = Locked::AfterWaiting;
                    if !wait.goes_on().await {
                        return Err(self.unexpected(Answer::LockHeld(other)));
                    }
                }
                other => return Err(self.unexpected(other)),
            }
        }
    }
}

/// Describes what skep is waiting for.
fn waiting(owner: &LockOwner, claim: Claim) -> String {
    let left = match claim {
        Claim::Again => "waiting for the agent there to finish its step".to_owned(),
        Claim::Free | Claim::Silent => format!("waiting for the last step of `{}`", owner.reason),
    };
    match step(owner) {
        Some(step) => format!("{left}: {step}"),
        None => left,
    }
}

fn step(owner: &LockOwner) -> Option<&str> {
    owner.holder.as_ref()?.step.as_deref()
}

/// The fault if another run is active on a node, and what to do about it.
pub fn busy(node: &NodeName, owner: &LockOwner) -> Fault {
    let LockOwner { who, host, reason, since, .. } = owner;
    let since = since.parse().map_or(since.clone(), |time: jiff::Timestamp| format!("{time:.0}"));
    let at_work = format!("`{reason}` of {who}@{host} has been at work there since {since}");
    if owner.finishing {
        let step = step(owner).unwrap_or("its current step");
        let pid = owner.holder.as_ref().map_or(0, |agent| agent.pid);
        let cause = format!("{at_work}; that run is gone, but its last step does not end: {step}");
        return Fault::new(node, cause).help(format!(
            "check there what the step waits for (`pstree -ap {pid}`) and end that; skep never interrupts \
             a step"
        ));
    }
    match owner.silent() {
        Some(silent) => Fault::new(node, format!("{at_work}, last heard of {} ago", rough_time(silent))).help(
            "if that run hangs or its computer sleeps, add `--take-over`: its current step is finished first",
        ),
        None => Fault::new(node, at_work)
            .help("wait until that run has ended: its lock ends with it, even if it is killed"),
    }
}

/// The fault if another run took over while this one had lost its connection to a node.
pub(super) fn superseded(node: &NodeName, other: &LockOwner) -> Fault {
    let LockOwner { who, host, reason, since, .. } = other;
    let cause =
        format!("`{reason}` of {who}@{host} took over there at {since}, so this run leaves the node alone");
    Fault::new(node, cause).help("once that run has ended, `skep plan` shows what is left to do")
}

#[cfg(test)]
mod tests {
    use skep_agent::wire::Holder;
    use skep_base::words::rough_time;

    use super::*;

    fn owner(silent: u64, finishing: bool) -> LockOwner {
        LockOwner {
            who: "maya".to_owned(),
            host: "desk".to_owned(),
            reason: "skep up".to_owned(),
            since: "14:02".to_owned(),
            run: "r".to_owned(),
            finishing,
            holder: Some(Holder { pid: 812, heard: 0, silent, step: Some("install docker.io".to_owned()) }),
        }
    }

    #[test]
    fn refusals_tell_whether_the_owner_lives() {
        for (owner, cause, help) in [
            (
                owner(119, false),
                "n1: `skep up` of maya@desk has been at work there since 14:02",
                "wait until that run has ended",
            ),
            (
                owner(120, false),
                "n1: `skep up` of maya@desk has been at work there since 14:02, last heard of 2 min ago",
                "--take-over",
            ),
            (
                owner(0, true),
                "n1: `skep up` of maya@desk has been at work there since 14:02; that run is gone, but its last \
                 step does not end: install docker.io",
                "pstree -ap 812",
            ),
        ] {
            let fault = busy(&"n1".into(), &owner);
            assert_eq!(fault.to_string(), cause);
            assert!(fault.help.as_deref().is_some_and(|told| told.contains(help)), "{fault:?}");
        }
    }

    #[test]
    fn times_are_told_in_the_largest_unit() {
        let told = [0, 119, 120, 7199, 7200, 172_799, 172_800, 864_000].map(rough_time);
        assert_eq!(told, ["0 s", "119 s", "2 min", "119 min", "2 h", "47 h", "2 days", "10 days"]);
    }
}
