//! Reconnects lost hosts: a session that is kept logs in again, with growing pauses, and takes its run lock again.
//!
//! Other modules only see that a request ended with `Gone`, and wait for [`HostSession::back`].

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_agent::host::{Fault, locked};
use skep_agent::wire::{Answer, Body, Claim, LockOwner};
use skep_base::duration::millis;
use skep_event::{Event, Sink};
use tokio::time::{Instant, sleep, timeout};

use super::failure::{Bootstrap, SessionError};
use super::link::Link;
use super::remote::Remote;
use super::run_lock::{busy, superseded};
use super::session::HostSession;

/// Pauses between tries. The first is short, since most interruptions are. Later ones double up to the longest.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);

/// How long an agent without work may take to answer.
pub(super) const PROBE: Duration = Duration::from_secs(15);

/// Logs in to the host again.
pub type LogIn = Arc<dyn Fn() -> BoxFuture<'static, Result<Arc<dyn Remote>, Refusal>> + Send + Sync>;

/// Why a login failed.
#[derive(Debug, Clone)]
pub struct Refusal {
    /// Why.
    pub fault: Fault,
    /// Whether trying again may help: nothing answers, or the host is still booting.
    pub passing: bool,
}

/// How to keep a session connected.
#[derive(Clone)]
pub struct Keep {
    /// The owner of the run lock.
    pub owner: LockOwner,
    /// How long to try to reach a lost host.
    pub patience: Duration,
    /// Called for each loss, try and return.
    pub sink: Sink,
}

/// The state of a session's connection.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum LinkState {
    /// Connected, or the loss is not noticed yet.
    Up,
    /// Lost, and skep is trying to connect again.
    Away,
    /// Lost for good, or taken over by another run.
    Lost(Fault),
}

impl HostSession {
    /// Sets how to log in again.
    #[must_use]
    pub fn reopened_by(self, log_in: LogIn) -> Self {
        let _ = self.shared.log_in.set(log_in);
        self
    }

    /// Records the keys `new` for the host on this computer and removes the keys `old`. Each is in the format of a
    /// `.pub` file. A local connection has no record.
    ///
    /// # Errors
    /// Fails if the keys cannot be recorded.
    pub async fn replace_host_keys(&self, new: Vec<String>, old: Vec<String>) -> Result<(), Fault> {
        let Some(target) = self.shared.target.get() else { return Ok(()) };
        skep_ssh::replace_host_keys(target, new, old).await.map_err(|error| error.fault())
    }

    /// Logs in again at once, to replace a connection that was lost.
    ///
    /// # Errors
    /// Why that failed.
    pub async fn reopen(&self) -> Result<(), Fault> {
        self.connect().await.map_err(|refusal| refusal.fault)
    }

    /// From now on, restores a lost connection together with its run lock. Only for a session that holds the run lock.
    pub fn keep(&self, Keep { owner, patience, sink }: Keep) {
        self.keep_with(Some(owner), patience, sink);
    }

    /// The same for a session without a run lock.
    pub fn keep_unlocked(&self, patience: Duration, sink: Sink) {
        self.keep_with(None, patience, sink);
    }

    fn keep_with(&self, owner: Option<LockOwner>, patience: Duration, sink: Sink) {
        // The task's own handle has no keeper, so the task does not keep itself alive.
        let session = Self::of(Arc::clone(&self.shared));
        let kept = tokio::spawn(keep_up(session, owner, patience, sink));
        if let Some(before) = locked(&self.keeper).replace(kept) {
            before.abort();
        }
    }

    /// Gives the connection up, for example because the host was switched off.
    pub fn give_up(&self, cause: &str) {
        self.stop_keeping();
        self.shared.link().cut(cause);
    }

    /// From now on, does not restore a lost connection.
    pub fn stop_keeping(&self) {
        if let Some(keeper) = locked(&self.keeper).take() {
            keeper.abort();
        }
    }

    /// Waits until the host is connected again, under the same run lock.
    ///
    /// # Errors
    /// Fails if the connection does not come back, or if another run has taken over. Does not wait if the session is
    /// not kept.
    pub async fn back(&self) -> Result<(), Fault> {
        let kept = locked(&self.keeper).is_some();
        let mut standing = self.shared.standing.subscribe();
        let decided = |standing: &LinkState| match standing {
            LinkState::Up => !kept || self.shared.link().end().is_none(),
            LinkState::Away => false,
            LinkState::Lost(_) => true,
        };
        if let Ok(LinkState::Lost(fault)) = standing.wait_for(decided).await.as_deref() {
            return Err(fault.clone());
        }
        let link = self.shared.link();
        link.end().map_or(Ok(()), |_| Err(self.gone(&link).into()))
    }

    /// Whether the connection is lost and skep is trying to restore it.
    pub fn is_away(&self) -> bool {
        let standing = self.shared.standing.borrow().clone();
        match standing {
            LinkState::Up => self.shared.link().end().is_some() && locked(&self.keeper).is_some(),
            LinkState::Away => true,
            LinkState::Lost(_) => false,
        }
    }

    /// Whether the last connection has ended.
    pub fn is_gone(&self) -> bool {
        self.shared.link().end().is_some()
    }

    /// Checks whether the agent still answers. If it does not, gives up the connection, so that a new one is tried.
    /// Only while the agent has nothing else to do.
    pub async fn probe(&self) {
        let link = self.shared.link();
        if timeout(PROBE, self.request(Body::Time, |_| ())).await.is_err() {
            link.cut(&format!("no answer within {} s", PROBE.as_secs()));
        }
    }

    /// Whether the agent answers in time. Only while the agent has nothing else to do.
    pub async fn answers_within(&self, limit: Duration) -> bool {
        matches!(timeout(limit, self.request(Body::Time, |_| ())).await, Ok(Ok(_)))
    }

    /// Identifies the current connection, for [`lost_since`](Self::lost_since).
    pub fn mark(&self) -> Mark {
        Mark(self.shared.link())
    }

    /// Whether the connection that `mark` identifies is lost.
    pub fn lost_since(&self, mark: &Mark) -> bool {
        mark.0.end().is_some()
    }

    /// The result of a step that was running when the connection was lost.
    ///
    /// # Errors
    /// See [`SessionError`].
    pub async fn outcome(&self, run: &str, step: u64) -> Result<skep_agent::wire::Outcome, SessionError> {
        match self.request(Body::Outcome { run: run.to_owned(), step }, |_| ()).await? {
            Answer::Outcome(outcome) => Ok(outcome),
            other => Err(self.unexpected(other)),
        }
    }
}

/// Identifies one of the connections that a session has had.
pub struct Mark(Arc<Link>);

async fn keep_up(session: HostSession, owner: Option<LockOwner>, patience: Duration, sink: Sink) {
    let shared = &session.shared;
    let tell = |cause: String| sink(Event::Retrying { node: shared.node.clone(), cause });
    loop {
        let cause = shared.link().ended().await;
        let lost = Instant::now();
        shared.standing.send_replace(LinkState::Away);
        tell(cause);
        match reconnect(&session, owner.as_ref(), patience, &tell).await {
            Ok(()) => {
                sink(Event::Connected { node: shared.node.clone(), ms: millis(lost.elapsed()) });
                shared.standing.send_replace(LinkState::Up);
            }
            Err(fault) => {
                shared.standing.send_replace(LinkState::Lost(fault));
                return;
            }
        }
    }
}

/// Tries until there is a connection under the run lock again.
async fn reconnect(
    session: &HostSession,
    owner: Option<&LockOwner>,
    patience: Duration,
    tell: &(dyn Fn(String) + Sync),
) -> Result<(), Fault> {
    let mut deadline = Instant::now() + patience;
    let mut pause = FIRST_PAUSE;
    loop {
        let refusal = match session.connect().await {
            Ok(()) => {
                let Some(owner) = owner else { return Ok(()) };
                // If the agent is still finishing its step, this waits as long as the step takes.
                match session.take_lock(owner, Claim::Again, tell).await {
                    Ok(_) => return Ok(()),
                    Err(SessionError::Held(other)) if other.same_run(owner) => {
                        return Err(busy(session.node(), &other));
                    }
                    Err(SessionError::Held(other) | SessionError::Passed(other)) => {
                        return Err(superseded(session.node(), &other));
                    }
                    Err(error) => {
                        deadline = Instant::now() + patience;
                        Refusal { passing: matches!(error, SessionError::Gone { .. }), fault: error.into() }
                    }
                }
            }
            Err(refusal) => refusal,
        };
        if !refusal.passing {
            return Err(refusal.fault);
        }
        if Instant::now() + pause > deadline {
            return Err(not_back(refusal.fault, patience));
        }
        tell(refusal.fault.cause);
        sleep(pause).await;
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

fn not_back(last: Fault, patience: Duration) -> Fault {
    let seconds = patience.as_secs();
    let cause = format!("the connection was lost, and did not come back within {seconds} s: {}", last.cause);
    Fault::new(last.what, cause).help("bring the host back, then run `skep up` again to continue")
}

impl HostSession {
    /// Logs in and starts an agent, to replace the connection before.
    async fn connect(&self) -> Result<(), Refusal> {
        let before = self.shared.link();
        let gone = || Refusal { fault: self.gone(&before).into(), passing: false };
        let remote = self.shared.log_in.get().ok_or_else(gone)?().await?;
        let link = Link::open(before.launcher.over(remote), &mut |_, _| ()).await;
        self.shared.replace(link.map_err(|error| Refusal {
            fault: error.fault(self.node()),
            // A refused password is not sent again and again, since some logins are locked after a few failures.
            passing: !matches!(error, Bootstrap::Denied(_)),
        })?);
        Ok(())
    }
}
