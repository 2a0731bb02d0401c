//! What one node is doing.

use std::time::Duration;

use skep_agent::resource::Progress;

use crate::report::text::{bytes, clean};

/// What one node is doing.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum State {
    Waiting,
    Working { since: Duration, phase: String, title: String, progress: Option<Progress> },
    Done,
    Failed { phase: String, cause: String },
}

impl State {
    pub(super) fn working(since: Duration, phase: impl ToString, title: &str) -> Self {
        Self::Working { since, phase: phase.to_string(), title: clean(title), progress: None }
    }

    pub(super) fn connecting(since: Duration, title: &str) -> Self {
        Self::working(since, "connect", title)
    }

    /// Whether the state shows a step or a failure. News about the connection must not replace it then.
    pub(super) fn tells_more(&self) -> bool {
        match self {
            Self::Working { phase, .. } => phase != "connect",
            Self::Failed { .. } => true,
            Self::Waiting | Self::Done => false,
        }
    }

    /// The same state with this progress, if the node is working.
    pub(super) fn with(&self, shown: Progress) -> Self {
        let mut state = self.clone();
        if let Self::Working { progress, .. } = &mut state {
            *progress = Some(shown);
        }
        state
    }

    pub(super) fn failed(phase: impl ToString, cause: &str) -> Self {
        Self::Failed { phase: phase.to_string(), cause: clean(cause) }
    }

    /// When the current work began, or `now` if there is none.
    pub(super) fn since(&self, now: Duration) -> Duration {
        match self {
            Self::Working { since, .. } => *since,
            _ => now,
        }
    }
}

/// The progress of a transfer, in bytes.
pub(super) fn transferred(done: u64, total: u64) -> Progress {
    Progress { text: format!("{} of {}", bytes(done), bytes(total)), done, total }
}
