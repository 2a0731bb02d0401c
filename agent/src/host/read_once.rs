//! One look at a host: data that several readers need are read once, by the first of them.

use std::sync::{Arc, Mutex, OnceLock};

use crate::host::dpkg::Status;
use crate::host::processes::Processes;
use crate::host::systemd::Bus;
use crate::host::{Fault, Host};

/// What was read in one look.
#[derive(Debug, Default)]
pub(crate) struct ReadOnce {
    /// dpkg's record.
    pub(crate) packages: OnceLock<Result<Arc<Status>, Fault>>,
    /// The running processes.
    pub(crate) processes: OnceLock<Arc<Processes>>,
    /// The connection to systemd.
    pub(crate) systemd: Mutex<Option<Bus>>,
}

impl Host {
    /// The same host for a single look. Shared data stay as the first reader saw them, so a look is not for code that
    /// changes the host.
    #[must_use]
    pub fn look(&self) -> Self {
        Self { look: Some(Arc::default()), ..self.clone() }
    }

    /// What was read in this look. None if this host is not for a single look.
    pub(crate) fn in_this_look(&self) -> Option<&ReadOnce> {
        self.look.as_deref()
    }
}
