//! Continues a step after its connection was lost. skep asks the agent how the step ended, or looks at the host. It
//! never guesses.

use skep_agent::host::Fault;
use skep_agent::resource::{Change, Key, Observed, Receipt};
use skep_agent::wire::{Answer, Body, Outcome};
use skep_event::Event;
use skep_inventory::model::NodeName;

use super::Executor;
use crate::download::AptTunnel;
use crate::fleet::{HostSession, SessionError};

/// How often skep tries one step. If the connection is lost at the same step each time, the host has another problem.
pub(super) const TRIES: usize = 3;

/// What to do about a step whose connection was lost.
enum Recovery {
    /// Nothing: the step is done. Its receipt may be lost.
    Done(Option<Box<Receipt>>),
    /// Repeat the step.
    Repeat,
    /// The agent has ended it with this fault.
    Failed(Fault),
}

impl Executor<'_> {
    /// Lets the agent make a change. If the connection is lost, waits for it and continues the step.
    pub(super) async fn change(&self, node: &NodeName, change: &Change) -> Result<Option<Receipt>, Fault> {
        let session = self.session(node)?;
        session.back().await?;
        for _ in 0..TRIES {
            let (step, mark) = (session.next_step(), session.mark());
            let tunnel = match self.downloads.for_step(session, change).await {
                Err(_) if session.lost_since(&mark) => {
                    self.back(session).await?;
                    continue;
                }
                tunnel => tunnel?,
            };
            let is_shared = tunnel.is_some();
            match self.send(session, change, step, tunnel).await {
                Ok(Answer::Applied(receipt)) => return Ok(Some(receipt)),
                Ok(other) => return Err(session.unexpected(other).into()),
                Err(SessionError::Gone { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            match self.recover(session, change, step).await? {
                Recovery::Done(receipt) => return Ok(receipt.map(|receipt| *receipt)),
                Recovery::Repeat => {}
                // The downloads came over the connection that was lost.
                Recovery::Failed(_) if is_shared => {
                    self.resumed(
                        session,
                        "connected again; the download was interrupted, so the step is repeated",
                    );
                }
                Recovery::Failed(fault) => return Err(fault),
            }
        }
        Err(lost_each_time(node))
    }

    /// Sends a step. The tunnel for its downloads is open until the answer.
    async fn send(
        &self,
        session: &HostSession,
        change: &Change,
        step: u64,
        tunnel: Option<AptTunnel>,
    ) -> Result<Answer, SessionError> {
        let body =
            Body::apply_with(change.clone(), step, tunnel.as_ref().map(|tunnel| tunnel.detour.clone()));
        let mut answer = session.request(body, self.reporter(session.node())).await;
        if let Some(tunnel) = tunnel {
            if let Ok(Answer::Fault(fault)) = &mut answer {
                tunnel.explain_fault(fault);
            }
            tunnel.close().await;
        }
        answer
    }

    /// Finds out what became of the current step after its connection was lost.
    async fn recover(&self, session: &HostSession, change: &Change, step: u64) -> Result<Recovery, Fault> {
        for _ in 0..TRIES {
            let back = self.back(session).await;
            match self.recovery(session, change, step, &back).await {
                Ok(recovery) => return Ok(recovery),
                Err(SessionError::Gone { .. }) if back.is_ok() => {}
                Err(error) => return Err(back.err().unwrap_or_else(|| error.into())),
            }
        }
        Err(lost_each_time(session.node()))
    }

    async fn recovery(
        &self,
        session: &HostSession,
        change: &Change,
        step: u64,
        back: &Result<(), Fault>,
    ) -> Result<Recovery, SessionError> {
        // The agent is asked even if another run has taken over, because it may have finished the step before that.
        match session.outcome(&self.run, step).await? {
            Outcome::Done(receipt) => {
                self.resumed(session, "connected again; the agent has finished the step meanwhile");
                return Ok(Recovery::Done(Some(Box::new(receipt))));
            }
            Outcome::Failed(fault) if back.is_ok() => return Ok(Recovery::Failed(fault)),
            Outcome::Failed(fault) => return Err(SessionError::Fault(Box::new(fault))),
            Outcome::Unknown => {}
        }
        if let Err(fault) = back {
            return Err(SessionError::Fault(Box::new(fault.clone())));
        }
        self.look(session, change).await
    }

    /// Looks at the changed resource itself, because the agent does not know how the step ended.
    async fn look(&self, session: &HostSession, change: &Change) -> Result<Recovery, SessionError> {
        let stuck = |why: &str| {
            let cause = format!("the connection was lost during `{}`, and {why}", change.describe().title);
            let help = "check it on the host, then run the same command again";
            SessionError::Fault(Box::new(Fault::new(session.node(), cause).help(help)))
        };
        // The host makes sure that a run never starts a hook twice.
        if matches!(change, Change::Hook(_)) {
            self.resumed(session, "connected again; asking the host how the hook ended");
            return Ok(Recovery::Repeat);
        }
        let left = match change.key() {
            // Such a change leaves nothing to look at, and is safe to repeat.
            None => true,
            Some(key) => {
                let unknown = || stuck("skep does not know how far it got");
                let rest = change.rest(&observe(session, key).await?.ok_or_else(unknown)?);
                if !rest.foreign.is_empty() {
                    return Err(stuck(&format!("somebody else made changes: {}", rest.foreign.join("; "))));
                }
                rest.change.is_some()
            }
        };
        if !left {
            let how = "connected again; the step is done, but what it replaced is not recorded";
            self.resumed(session, how);
            return Ok(Recovery::Done(None));
        }
        // The whole planned change is repeated, not only the rest of it, because its receipt must say what was there
        // before.
        self.resumed(session, "connected again; the step was interrupted, so it is repeated");
        Ok(Recovery::Repeat)
    }

    /// Waits for a lost connection, unless the user asks to stop.
    pub(super) async fn back(&self, session: &HostSession) -> Result<(), Fault> {
        tokio::select! {
            back = session.back() => back,
            () = self.stop.asked() => Err(Fault::new(session.node(), "stopped while the connection was lost")
                .help("the agent there finishes its current step; run the same command again to continue")),
        }
    }

    pub(super) fn resumed(&self, session: &HostSession, how: &str) {
        (self.sink)(Event::Resumed { node: session.node().clone(), how: how.to_owned() });
    }

    pub(super) fn session(&self, node: &NodeName) -> Result<&HostSession, Fault> {
        self.sessions.get(node).ok_or_else(|| Fault::new(node, "no connection"))
    }
}

/// Reads the state of one resource. None if the agent does not report it.
pub(super) async fn observe(session: &HostSession, key: Key) -> Result<Option<Observed>, SessionError> {
    let observed = session.survey(vec![key.clone()]).await?.observed.remove(&key);
    observed.transpose().map_err(|fault| SessionError::Fault(Box::new(fault)))
}

fn lost_each_time(node: &NodeName) -> Fault {
    Fault::new(node, format!("the connection was lost {TRIES} times during this step"))
        .help("see why on the host (`journalctl -b -1 -e`: power, memory, SD card), then run `skep up` again")
}

#[cfg(test)]
mod tests;
