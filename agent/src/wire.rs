//! The protocol between the controller and the agent.
//!
//! The agent begins with one line, [`hello`]. Then each side sends [`frame`]s of JSON. The agent answers requests in
//! order. Each request gets exactly one final answer; only [`Answer::Progress`] may come before it.
//!
//! If you change a message, raise [`PROTOCOL`], unless old readers understand the new message and new readers the old
//! one. The samples in `tests/fixtures/wire` prove the second part.

pub mod exercise;
pub mod frame;
pub mod reach;

use serde::{Deserialize, Serialize};

use crate::facts::Facts;
use crate::facts::inspection::{Wanted, nfs};
use crate::first_login::{Awaited, passwords};
use crate::host::{Detour, Fault};
use crate::resource::{Change, Key, Observed, Progress, Receipt};

/// Version of this protocol.
pub const PROTOCOL: u32 = 4;

/// First word of the agent's first line.
const HELLO: &str = "skep-agent";

/// The agent's first line, without the line end.
pub fn hello() -> String {
    format!("{HELLO} {PROTOCOL} {}", env!("CARGO_PKG_VERSION"))
}

/// Returns the protocol and the version from an agent's first line. None if the line is something else.
pub fn parse_hello(line: &str) -> Option<(u32, &str)> {
    let (protocol, version) = line.trim_end().strip_prefix(HELLO)?.strip_prefix(' ')?.split_once(' ')?;
    Some((protocol.parse().ok()?, version))
}

/// A message from the controller to the agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Request {
    /// A number that each answer repeats.
    pub id: u64,
    /// What the agent should do.
    pub body: Body,
}

/// What the agent should do.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Body {
    /// Read the host's clock. The agent answers at once, so that the clocks can be compared.
    Time,
    /// Read the host's facts and the state of these resources.
    Survey {
        /// The resources.
        keys: Vec<Key>,
        /// What an audit also wants to know. None if the run is not an audit.
        inspect: Option<Wanted>,
        /// What a plan also wants to know about its shares. None if it has no shares.
        shares: Option<nfs::Wanted>,
        /// Whether a status also wants to know what the host uses.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        usage: bool,
    },
    /// Take the host's run lock.
    Lock {
        /// The run that takes the lock.
        owner: LockOwner,
        /// What to do if another run holds the lock.
        claim: Claim,
    },
    /// Make a change. Needs the run lock.
    Apply {
        /// The change.
        change: Change,
        /// The run's number for this step. With it, the run can ask for the [`Outcome`] over another connection.
        step: u64,
        /// What the step does. Other runs show this if they find the run lock held.
        title: String,
        /// How apt can download through the controller. None if the host downloads by itself.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        detour: Option<Box<Detour>>,
    },
    /// Report the outcome of a step, to a controller that lost its connection during the step.
    Outcome {
        /// The ID of its run.
        run: String,
        /// The step.
        step: u64,
    },
    /// Release the run lock.
    Unlock,
    /// Listen for what other hosts send, for at most a minute.
    Listen {
        /// Marks the datagrams to listen for.
        token: u64,
        /// The ports that other hosts connect to.
        tcp: Vec<u16>,
        /// Ports for which [`Body::Heard`] reports the process that uses them.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        whose: Vec<u16>,
    },
    /// Send to other hosts.
    Probe(reach::Probe),
    /// Report what has arrived since [`Body::Listen`].
    Heard,
    /// Test a mounted share by using it.
    Exercise(exercise::Exercise),
    /// Take Armbian's first boot as far as it can go now. It is a part of a first login, and needs no run lock.
    AdvanceFirstBoot,
    /// Replace known passwords, in a first login.
    ReplacePasswords(Box<passwords::Replacement>),
}

impl Body {
    /// The kind of request, for the debug log.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Time => "time",
            Self::Survey { .. } => "survey",
            Self::Lock { .. } => "take the run lock",
            Self::Apply { .. } => "apply",
            Self::Outcome { .. } => "outcome",
            Self::Unlock => "release the run lock",
            Self::Listen { .. } => "listen",
            Self::Probe(_) => "probe",
            Self::Heard => "heard",
            Self::Exercise(_) => "use a share",
            Self::AdvanceFirstBoot => "advance the first boot",
            Self::ReplacePasswords(_) => "replace passwords",
        }
    }

    /// The request to make `change` as the step with this number. It contains the step's title, so that the agent need
    /// not have the texts for it.
    pub fn apply(change: Change, step: u64) -> Self {
        Self::apply_with(change, step, None)
    }

    /// Like [`Body::apply`], for a step that may download through the controller.
    pub fn apply_with(change: Change, step: u64, detour: Option<Detour>) -> Self {
        Self::Apply { title: change.describe().title, change, step, detour: detour.map(Box::new) }
    }
}

/// Who holds a host's run lock, and what for.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LockOwner {
    /// User on the controller.
    pub who: String,
    /// The controller's hostname.
    pub host: String,
    /// The command: `skep up`.
    pub reason: String,
    /// Since when, as RFC 3339.
    pub since: String,
    /// ID of the run, for its journal.
    pub run: String,
    /// Whether the run itself is gone, and its agent only finishes the current step.
    #[serde(default)]
    pub finishing: bool,
    /// The agent that holds the lock. None in a request, and if the holder is not an agent of skep.
    pub holder: Option<Holder>,
}

/// An agent that holds a host's run lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// Its process.
    pub pid: u32,
    /// When it last heard from its controller, in seconds since the host booted. Not by the clock, because a first boot
    /// may set that.
    pub heard: u64,
    /// How many seconds the controller had been silent when the lock was read.
    pub silent: u64,
    /// The current step.
    pub step: Option<String>,
}

/// What to do if a host's run lock is held, or if another run has held it in the meantime.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Claim {
    /// Leave the lock to its holder.
    #[default]
    Free,
    /// Take the lock back after a lost connection. If an agent still holds it for this run, that agent has to release
    /// it. If another run has held the lock since, it is not taken.
    Again,
    /// Take the lock if the holder's controller has been silent for [`SILENCE_S`]: the holder has to release it.
    Silent,
}

/// After this many seconds of silence, a controller is asleep, cut off or gone. Others are heard every few seconds.
pub const SILENCE_S: u64 = 120;

impl LockOwner {
    /// Whether both are the same run.
    pub fn same_run(&self, other: &Self) -> bool {
        (&self.who, &self.host, &self.run) == (&other.who, &other.host, &other.run)
    }

    /// How many seconds the controller has been silent. None if that is not known, or shorter than [`SILENCE_S`].
    pub fn silent(&self) -> Option<u64> {
        self.holder.as_ref().map(|holder| holder.silent).filter(|silent| *silent >= SILENCE_S)
    }
}

/// The outcome of a step.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It was done.
    Done(Receipt),
    /// It could not be done.
    Failed(Fault),
    /// Not known: the host was rebooted, or its agent was killed during the step.
    Unknown,
}

/// A message from the agent to the controller.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Reply {
    /// The ID of the request.
    pub id: u64,
    /// The answer to the request.
    pub body: Answer,
}

/// The agent's answer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// To [`Body::Time`].
    Time {
        /// The host's clock, in milliseconds since 1970.
        unix_ms: i64,
    },
    /// To [`Body::Survey`].
    Survey {
        /// What the host is.
        facts: Box<Facts>,
        /// The state of each resource, in the order of the request.
        observed: Vec<(Key, Result<Observed, Fault>)>,
    },
    /// To [`Body::Lock`]: the run has the lock.
    Locked,
    /// To [`Body::Lock`]: this other run has the lock.
    LockHeld(LockOwner),
    /// To [`Body::Lock`] with [`Claim::Again`]: the lock is free, but this other run has held it since.
    LockPassed(LockOwner),
    /// To [`Body::Outcome`].
    Outcome(Outcome),
    /// To [`Body::Apply`]: it is done.
    Applied(Receipt),
    /// To any request: the agent could not do it.
    Fault(Fault),
    /// To [`Body::Apply`] and [`Body::AdvanceFirstBoot`]: their progress. The only answer that is not final.
    Progress(Progress),
    /// To [`Body::Unlock`], also if the lock was not held.
    Unlocked,
    /// To [`Body::Listen`]: the agent notes everything that arrives from now on.
    Listening,
    /// To [`Body::Probe`]: one result per peer, in the order of the request.
    Probed(Vec<reach::Sent>),
    /// To [`Body::Heard`].
    Heard(reach::Heard),
    /// To [`Body::Exercise`]: one result per user, in the order of the request.
    Exercised(Vec<exercise::Exercised>),
    /// To [`Body::AdvanceFirstBoot`]. None if the first boot is over.
    FirstBoot(Option<Awaited>),
    /// To [`Body::ReplacePasswords`].
    Passwords(passwords::Outcome),
}

impl Answer {
    /// Whether this is the last answer to its request.
    pub fn is_final(&self) -> bool {
        !matches!(self, Self::Progress(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hello_lines() {
        assert_eq!(parse_hello(&hello()), Some((PROTOCOL, env!("CARGO_PKG_VERSION"))));
        assert_eq!(parse_hello("skep-agent 7 1.2.3-rc.1\r\n"), Some((7, "1.2.3-rc.1")));
        for other in [
            "",
            "skep-agent",
            "skep-agent 1",
            "skep-agents 1 2",
            "skep-agent x 1",
            "Welcome to skep-agent 1 2",
        ] {
            assert_eq!(parse_hello(other), None, "{other:?}");
        }
    }
}
