//! The agent on one host: sends requests and returns answers.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use secrecy::SecretString;
use skep_agent::facts::Facts;
use skep_agent::facts::inspection::{Wanted, nfs};
use skep_agent::host::{Fault, locked, unix_ms};
use skep_agent::resource::{Key, Observed, Progress};
use skep_agent::wire::{Answer, Body};
use skep_inventory::model::NodeName;
use skep_ssh::Target;
use skep_wait::stop;
use tokio::io::Join;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::agents::Agents;
use super::bootstrap::{self, OnPush};
use super::denied::{DenialReason, Denied};
use super::elevation::{self, Elevation};
use super::failure::{Bootstrap, SessionError};
use super::fresh::FirstContact;
use super::link::Link;
use super::password::Passwords;
use super::reconnect::{LinkState, LogIn};
use super::remote::{Channel, Input, Output, Remote};
use super::script::{self, Program, Start};

/// A stream of bytes to a socket on a host.
pub type Relay = Join<Output, Input>;

/// How agents are started on a host.
#[derive(Clone)]
pub struct Privilege {
    /// How the login becomes root.
    pub elevation: Elevation,
    /// The passwords for sudo, if it asks.
    pub passwords: Passwords,
    /// Where agents may be kept on the host, the best place first: [`super::PLACES`]. No path may need quotes.
    pub places: Vec<String>,
}

/// The state of a host.
#[derive(Debug, Clone, PartialEq)]
pub struct Survey {
    /// Facts about the host.
    pub facts: Facts,
    /// The state of each thing that was asked about.
    pub observed: BTreeMap<Key, Result<Observed, Fault>>,
    /// How far its clock is ahead of this computer's, in milliseconds.
    pub clock_offset_ms: i64,
    /// How wrong that may be, in milliseconds: half the time that the question took.
    pub clock_uncertainty_ms: i64,
}

/// An agent that runs on a host. Several tasks may send requests at once. They are answered in order.
///
/// If the connection is lost, requests end with [`SessionError::Gone`]. A session that is [kept](HostSession::keep)
/// connects again by itself, and [`HostSession::back`] waits for that.
pub struct HostSession {
    pub(super) shared: Arc<SessionState>,
    pub(super) keeper: Mutex<Option<JoinHandle<()>>>,
    /// Whether this handle has taken the run lock, and has to release it.
    pub(super) has_lock: AtomicBool,
}

/// What a session shares with the task that keeps it up.
pub(super) struct SessionState {
    pub(super) node: NodeName,
    link: Mutex<Arc<Link>>,
    /// How to log in again.
    pub(super) log_in: OnceLock<LogIn>,
    /// The host as SSH knows it.
    pub(super) target: OnceLock<Target>,
    pub(super) standing: watch::Sender<LinkState>,
    next_step: AtomicU64,
    /// Why the image's password could not be replaced.
    pub(super) password_fault: OnceLock<Fault>,
    /// How skep first logged in.
    pub(super) first_contact: OnceLock<FirstContact>,
}

/// Starts agents on one host.
pub(super) struct Launcher {
    pub(super) remote: Arc<dyn Remote>,
    agents: Arc<Agents>,
    privilege: Privilege,
}

impl HostSession {
    /// Starts the agent, and installs it first if it is missing.
    ///
    /// # Errors
    /// See [`Bootstrap`].
    pub async fn open(
        node: NodeName,
        remote: Arc<dyn Remote>,
        agents: Arc<Agents>,
        privilege: Privilege,
        on_push: &mut (dyn FnMut(u64, u64) + Send),
    ) -> Result<Self, Bootstrap> {
        let launcher = Launcher { remote, agents, privilege };
        let link = Link::open(launcher, on_push).await?;
        let shared = SessionState {
            node,
            link: Mutex::new(Arc::new(link)),
            log_in: OnceLock::new(),
            target: OnceLock::new(),
            standing: watch::Sender::new(LinkState::Up),
            next_step: AtomicU64::new(1),
            password_fault: OnceLock::new(),
            first_contact: OnceLock::new(),
        };
        Ok(Self::of(Arc::new(shared)))
    }

    pub(super) fn of(shared: Arc<SessionState>) -> Self {
        Self { shared, keeper: Mutex::default(), has_lock: false.into() }
    }

    /// The name of the node.
    pub fn node(&self) -> &NodeName {
        &self.shared.node
    }

    /// Why the image's password could not be replaced. None if there was no problem.
    pub fn password_fault(&self) -> Option<&Fault> {
        self.shared.password_fault.get()
    }

    /// A number for a step. Each call returns a new one.
    pub fn next_step(&self) -> u64 {
        self.shared.next_step.fetch_add(1, Ordering::Relaxed)
    }

    /// Sends a request and waits for the final answer. The request is sent completely even if this is cancelled.
    ///
    /// # Errors
    /// [`SessionError::Gone`]. If the agent could not do it, the answer is an [`Answer::Fault`].
    pub async fn request(
        &self,
        body: Body,
        mut on_progress: impl FnMut(Progress),
    ) -> Result<Answer, SessionError> {
        let (kind, begun) = (body.kind(), Instant::now());
        let link = self.shared.link();
        let unsent = |error| Fault::new(self.node(), format!("the request cannot be sent: {error}"));
        let sent = link.send(body).map_err(|error| SessionError::Fault(Box::new(unsent(error))))?;
        let mut answers = sent.ok_or_else(|| self.gone(&link))?;
        while let Some(answer) = answers.recv().await {
            let Answer::Progress(progress) = answer else {
                tracing::debug!(node = %self.node(), ms = begun.elapsed().as_millis(), "agent: {kind}");
                return Ok(answer);
            };
            on_progress(progress);
        }
        Err(self.gone(&link)).inspect_err(|error| tracing::debug!("agent: {kind}: {error}"))
    }

    pub(super) fn gone(&self, link: &Link) -> SessionError {
        let cause = link.end().unwrap_or_else(|| "skep has ended it".to_owned());
        SessionError::Gone { node: self.node().to_string(), cause }
    }

    /// Asks for facts about the host, and for the state of the things in `keys`.
    ///
    /// # Errors
    /// See [`SessionError`].
    pub async fn survey(&self, keys: Vec<Key>) -> Result<Survey, SessionError> {
        self.ask(Body::Survey { keys, inspect: None, shares: None, usage: false }).await
    }

    /// Like [`survey`](Self::survey), with what the host uses.
    ///
    /// # Errors
    /// See [`SessionError`].
    pub async fn survey_usage(&self, keys: Vec<Key>) -> Result<Survey, SessionError> {
        self.ask(Body::Survey { keys, inspect: None, shares: None, usage: true }).await
    }

    /// Like [`survey`](Self::survey), with what plans need to know about a host's shares.
    ///
    /// # Errors
    /// See [`SessionError`].
    pub async fn survey_shares(&self, keys: Vec<Key>, shares: nfs::Wanted) -> Result<Survey, SessionError> {
        self.ask(Body::Survey { keys, inspect: None, shares: Some(shares), usage: false }).await
    }

    /// Like [`survey`](Self::survey), with what only an audit needs to know.
    ///
    /// # Errors
    /// See [`SessionError`].
    pub async fn inspect(&self, keys: Vec<Key>, wanted: Wanted) -> Result<Survey, SessionError> {
        self.ask(Body::Survey { keys, inspect: Some(wanted), shares: None, usage: false }).await
    }

    async fn ask(&self, body: Body) -> Result<Survey, SessionError> {
        // The clock is asked first and separately, since a survey takes too long for a comparison of clocks.
        let (clock, survey) = tokio::select! {
            both = join(self.compare_clocks(), self.request(body, |_| ())) => both,
            never = stop::slow_answer() => match never {},
        };
        let (clock_offset_ms, clock_uncertainty_ms) = clock?;
        match survey? {
            Answer::Survey { facts, observed } => Ok(Survey {
                facts: *facts,
                observed: observed.into_iter().collect(),
                clock_offset_ms,
                clock_uncertainty_ms,
            }),
            other => Err(self.unexpected(other)),
        }
    }

    /// How far the host's clock is ahead, and how wrong that may be.
    async fn compare_clocks(&self) -> Result<(i64, i64), SessionError> {
        let (sent, asked) = (unix_ms(), Instant::now());
        match self.request(Body::Time, |_| ()).await? {
            Answer::Time { unix_ms } => Ok(offset(sent, asked.elapsed(), unix_ms)),
            other => Err(self.unexpected(other)),
        }
    }

    /// Connects to a Unix socket on the host with the agent's rights. The result can be called repeatedly, and uses the
    /// connection that exists at that time.
    pub fn dialer(
        &self,
        socket: &str,
    ) -> impl Fn() -> BoxFuture<'static, io::Result<Relay>> + Send + Sync + use<> {
        let (shared, socket) = (Arc::clone(&self.shared), socket.to_owned());
        move || Arc::clone(&shared).dial(socket.clone()).boxed()
    }

    /// Whether sudo on this host accepted the password of `user`.
    pub(super) fn sudo_wants(&self, user: &str) -> bool {
        self.shared.link().launcher.privilege.passwords.took(user)
    }

    /// Notes the new password of `user`.
    pub(super) fn password_changed(&self, user: &str, new: &SecretString) {
        self.shared.link().launcher.privilege.passwords.changed(user, new);
    }

    /// Ends the agent, which releases the run lock. Later requests fail with [`SessionError::Gone`].
    pub async fn close(&self) {
        self.stop_keeping();
        self.shared.link().close().await;
    }

    /// The error for an answer that does not fit the request. Never includes the answer, since a survey contains files
    /// of the host.
    pub fn unexpected(&self, answer: Answer) -> SessionError {
        match answer {
            Answer::Fault(fault) => SessionError::Fault(Box::new(fault)),
            Answer::LockHeld(owner) => SessionError::Held(Box::new(owner)),
            Answer::LockPassed(owner) => SessionError::Passed(Box::new(owner)),
            _ => SessionError::Unexpected { node: self.node().to_string() },
        }
    }
}

impl SessionState {
    /// The current connection, or the last one.
    pub(super) fn link(&self) -> Arc<Link> {
        Arc::clone(&locked(&self.link))
    }

    /// Replaces a connection that is lost.
    pub(super) fn replace(&self, link: Link) {
        *locked(&self.link) = Arc::new(link);
    }

    async fn dial(self: Arc<Self>, socket: String) -> io::Result<Relay> {
        if !script::is_plain(&socket) {
            let cause = format!("{socket:?} is not the path of a socket");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, cause));
        }
        let failed = |cause: String| io::Error::other(format!("{}: {socket}: {cause}", self.node));
        let link = self.link();
        if let Some(cause) = link.end() {
            return Err(failed(cause));
        }
        let started = link.launcher.start(Program::Agent(&format!("dial {socket}")), &mut |_, _| ()).await;
        let channel = started.map_err(|error| failed(error.to_string()))?;
        Ok(tokio::io::join(channel.output, channel.input))
    }
}

impl Launcher {
    /// Starts an agent. sudo may only ask for a password if it needs one, since that takes another command.
    pub(super) async fn start(
        &self,
        program: Program<'_>,
        on_push: OnPush<'_>,
    ) -> Result<Channel, Bootstrap> {
        let name = if let Program::Agent(words) = program { words.split(' ').next() } else { None };
        tracing::debug!("channel: {}", name.unwrap_or("a script"));
        let Privilege { elevation, places, passwords } = &self.privilege;
        let (agents, password) = (&*self.agents, passwords.expected());
        let mut start = Start { agents, places, program, elevation: *elevation, password };
        let (mut tries, mut late) = (passwords.tries(), false);
        loop {
            let denied =
                match bootstrap::start(&*self.remote, &start, &passwords.user, &mut tries, on_push).await {
                    Err(Bootstrap::Denied(denied)) => denied,
                    done => return done,
                };
            match denied.reason {
                DenialReason::NoPassword if !start.password => self.not_forbidden().await?,
                // sudo gave up before the user did.
                DenialReason::WrongPassword(_) if tries.may_go_on() => {}
                DenialReason::LatePassword if !late && tries.may_go_on() => {
                    late = true;
                    tries.untried();
                }
                _ => return Err(denied.into()),
            }
            start.password = true;
        }
    }

    /// Checks that the login may run the script with sudo at all, so that the user is not asked for a password that does not
    /// help. sudo asks for a password before it says that a login may not do this, but says so at once if the login may
    /// do other things without a password.
    async fn not_forbidden(&self) -> Result<(), Bootstrap> {
        let status = bootstrap::end(self.remote.exec(elevation::MAY_RUN).await?).await?;
        match status.code == Some(elevation::MAY_NOT) {
            true => Err(Denied::restricted(&self.privilege.passwords.user).into()),
            false => Ok(()),
        }
    }

    /// The same over another connection.
    pub(super) fn over(&self, remote: Arc<dyn Remote>) -> Self {
        Self { remote, agents: Arc::clone(&self.agents), privilege: self.privilege.clone() }
    }
}

/// How far a clock is ahead, and how wrong that may be. The clock said `theirs` in answer to a question that was sent
/// at `sent`. The error is half the time that this `took`, plus what was cut off when three times were rounded.
fn offset(sent: i64, took: Duration, theirs: i64) -> (i64, i64) {
    let took = i64::try_from(took.as_millis()).unwrap_or(i64::MAX);
    (theirs - sent - took / 2, took / 2 + 2)
}

impl std::fmt::Debug for HostSession {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HostSession").field("node", self.node()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_offsets() {
        for (sent, took, theirs, expected) in [
            (1000, 0, 1000, (0, 2)),
            (1000, 40, 1020, (0, 22)),
            (1000, 40, 61_020, (60_000, 22)),
            (61_000, 40, 1020, (-60_000, 22)),
            // Asked at 1000.9, answered at 1003.9, back at 1003.99.
            (1000, 3, 1003, (2, 3)),
        ] {
            assert_eq!(offset(sent, Duration::from_millis(took), theirs), expected);
        }
    }
}
