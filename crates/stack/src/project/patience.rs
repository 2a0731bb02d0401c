//! Decides how long a deployment waits. A slow start may be a migration, which must not be cut short.

use std::collections::BTreeMap;
use std::time::Duration;

/// How long a container may end again and again. A program often does so until its database runs.
const FAILING: Duration = Duration::from_secs(30);

/// How far a service is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pace {
    /// It is as it should be.
    Well,
    /// Compose has not started it.
    Waits,
    /// It runs, and is not healthy yet.
    Starts,
    /// It has ended, and the engine starts it again. Or it was not well before the deployment either.
    Struggles,
    /// It has ended for good.
    Ended,
}

/// A service at one moment.
#[derive(Debug, Clone)]
pub struct Start {
    /// Its key.
    pub key: String,
    /// How far it is.
    pub pace: Pace,
    /// How often the engine has started its containers again.
    pub restarts: u64,
    /// Whether it writes to a volume or a folder.
    pub has_data: bool,
}

/// What the earlier checks have seen.
#[derive(Debug, Default)]
pub struct Patience {
    /// When a service was last on its first start.
    last_excuse: Duration,
    /// The restarts that do not count against a service.
    excused: BTreeMap<String, u64>,
}

impl Patience {
    /// Whether to wait on, so long after the start.
    pub fn goes_on(&mut self, all: &[Start], elapsed: Duration) -> bool {
        if all.iter().any(|one| one.pace == Pace::Starts && one.restarts == 0) {
            self.last_excuse = elapsed;
        }
        let is_early = elapsed < self.last_excuse + FAILING;
        if is_early {
            self.excused = all.iter().map(|one| (one.key.clone(), one.restarts)).collect();
        }
        let is_lost = elapsed > FAILING && all.iter().any(|one| one.pace == Pace::Ended);
        if is_lost {
            return all.iter().any(|one| self.is_slow(one) && one.has_data);
        }
        all.iter().any(|one| self.is_slow(one) || (one.pace == Pace::Struggles && is_early))
    }

    /// Whether a service runs without restarts, and is not healthy yet.
    pub fn is_slow(&self, one: &Start) -> bool {
        one.pace == Pace::Starts && one.restarts <= self.excused.get(&one.key).copied().unwrap_or_default()
    }
}
