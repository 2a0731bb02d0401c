//! Keeps this computer below the limit at which OpenSSH's server refuses it (`PerSourcePenalties`, from 9.8 on).
//!
//! The server charges seconds for each connection that ends without a login, however many keys and passwords were tried
//! in it. A login costs nothing, and cancels nothing. The sum shrinks by one second a second. Once it is above
//! [`LIMIT`], the server drops all connections from that address until the sum is zero. The figures here are the
//! server's defaults; see `srclimit.c` and `child_reap` in `sshd.c`.
//!
//! skep keeps the same sum, also between runs, and waits before a connection whose failure would exceed the limit.

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use skep_agent::host::{locked, unix_ms};
use tokio_util::io::InspectReader;

use crate::route::Stream;
use crate::target::Target;

/// The highest sum, in milliseconds, with which the server still accepts connections.
const LIMIT: i64 = 15_000;

/// The server charges a moment later than skep does, and `skep scan` costs a second.
const MARGIN: i64 = 1000;

/// The first version of OpenSSH with penalties.
const FIRST_VERSION: (u32, u32) = (9, 8);

/// How much of a server's first bytes is searched for its version. Other lines may come before it.
const LONGEST_GREETING: usize = 4096;

/// How a connection ends.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Ending {
    /// Nothing was offered, for example because the host's key is unknown.
    BeforeLogin,
    /// At least one key or password was offered.
    Refused,
    /// The server did not wait for the user's answer.
    TooLate,
    LoggedIn,
}

impl Ending {
    /// In milliseconds.
    fn cost(self) -> i64 {
        match self {
            Self::BeforeLogin => 1000,
            Self::Refused => 5000,
            Self::TooLate => 10_000,
            Self::LoggedIn => 0,
        }
    }
}

/// For each server, the time at which its sum is zero again, in milliseconds since 1970.
#[derive(Default)]
pub(crate) struct Penalties {
    ends: Mutex<HashMap<String, i64>>,
    /// Has the same for other runs, one file a server. If it cannot be written, only this run counts.
    folder: Option<PathBuf>,
}

impl Penalties {
    pub(crate) fn shared_in(folder: PathBuf) -> Self {
        Self { folder: Some(folder), ..Self::default() }
    }

    /// Waits until one more refused login stays below the limit.
    pub(crate) async fn admit(&self, target: &Target) -> Charge<'_> {
        let server = format!("{}_{}", target.host.replace('/', "_"), target.port);
        let pause = self.pause(&server, unix_ms());
        if !pause.is_zero() {
            tracing::debug!(
                node = target.node,
                "waiting {pause:?}, so that sshd does not block this computer"
            );
            tokio::time::sleep(pause).await;
        }
        Charge { penalties: self, server, applies: Arc::default(), ending: Ending::BeforeLogin }
    }

    fn pause(&self, server: &str, now: i64) -> Duration {
        let excess = self.sum(server, now) + Ending::Refused.cost() + MARGIN - LIMIT;
        Duration::from_millis(excess.try_into().unwrap_or(0))
    }

    fn sum(&self, server: &str, now: i64) -> i64 {
        // skep never runs up a higher sum. It means that the clock was set back.
        let possible = 1..=LIMIT + Ending::TooLate.cost();
        let left = |end: i64| Some(end.saturating_sub(now)).filter(|left| possible.contains(left));
        let stored = self.folder.as_ref().and_then(|folder| fs::read_to_string(folder.join(server)).ok());
        let stored = stored.and_then(|text| text.parse().ok());
        let own = locked(&self.ends).get(server).copied();
        own.into_iter().chain(stored).filter_map(left).max().unwrap_or(0)
    }

    fn add(&self, server: &str, ending: Ending, now: i64) {
        let end = now + self.sum(server, now) + ending.cost();
        locked(&self.ends).insert(server.to_owned(), end);
        if let Some(folder) = &self.folder {
            let _ = fs::create_dir_all(folder).and_then(|()| fs::write(folder.join(server), end.to_string()));
        }
    }
}

/// What one connection costs. It is added to the sum when this is dropped, so a cancelled login counts too.
pub(crate) struct Charge<'a> {
    penalties: &'a Penalties,
    server: String,
    /// Whether the server has greeted with a version that has penalties.
    applies: Arc<AtomicBool>,
    /// How the connection would end now.
    pub(crate) ending: Ending,
}

impl Charge<'_> {
    /// Reads the server's version as it passes. russh only shows it after the host's key is accepted.
    pub(crate) fn watch(&self, stream: Box<dyn Stream>) -> impl Stream + use<> {
        let (applies, mut greeting) = (Arc::clone(&self.applies), Some(Vec::new()));
        InspectReader::new(stream, move |bytes: &[u8]| {
            let Some(read) = &mut greeting else { return };
            read.extend_from_slice(bytes);
            let verdict = has_penalties(read);
            if verdict.is_some() || read.len() > LONGEST_GREETING {
                applies.store(verdict == Some(true), Ordering::Relaxed);
                greeting = None;
            }
        })
    }
}

impl Drop for Charge<'_> {
    fn drop(&mut self) {
        if self.ending.cost() > 0 && self.applies.load(Ordering::Relaxed) {
            self.penalties.add(&self.server, self.ending, unix_ms());
        }
    }
}

/// None until the line with the version is complete.
fn has_penalties(greeting: &[u8]) -> Option<bool> {
    let text = String::from_utf8_lossy(greeting);
    let line = text.split_inclusive('\n').find(|line| line.starts_with("SSH-") && line.ends_with('\n'))?;
    let version = || {
        let mut numbers = line.split_once("-OpenSSH_")?.1.split(|c: char| !c.is_ascii_digit());
        Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    };
    Some(version().is_some_and(|version| version >= FIRST_VERSION))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_800_000_000_000;

    #[test]
    fn only_newer_versions_of_openssh_have_penalties() {
        for (greeting, expected) in [
            ("SSH-2.0-OpenSSH_10.0p2 Debian-7\r\n", Some(true)),
            ("Welcome\r\nSSH-2.0-OpenSSH_9.8\r\n\0\0", Some(true)),
            ("SSH-2.0-OpenSSH_9.7p1\r\n", Some(false)),
            ("SSH-2.0-dropbear_2025.88\r\n", Some(false)),
            ("SSH-2.0-OpenSSH_1", None),
            ("Not allowed at this time\r\n", None),
        ] {
            assert_eq!(has_penalties(greeting.as_bytes()), expected, "{greeting}");
        }
    }

    #[test]
    fn runs_that_are_refused_one_after_the_other_never_reach_the_limit() {
        let folder = tempfile::tempdir().unwrap();
        // The server's own count, in whole seconds.
        let (mut now, mut expiry, mut pauses) = (NOW + 999, 0, Vec::new());
        for _ in 0..6 {
            let run = Penalties::shared_in(folder.path().join("penalties"));
            let pause = i64::try_from(run.pause("n1", now).as_millis()).unwrap();
            now += pause;
            run.add("n1", Ending::Refused, now);
            expiry = expiry.max(now / 1000) + 5;
            assert!(expiry - now / 1000 <= 15);
            assert_eq!(run.pause("n2", now), Duration::ZERO);
            pauses.push(pause);
        }
        assert_eq!(pauses, [0, 0, 1000, 5000, 5000, 5000]);
    }

    #[test]
    fn the_sum_shrinks_and_needs_neither_its_folder_nor_a_steady_clock() {
        let penalties = Penalties::shared_in("/dev/null/penalties".into());
        for ending in [Ending::BeforeLogin, Ending::TooLate] {
            penalties.add("n1", ending, NOW);
        }
        let sums = [0, 4000, 11_000, 60_000, -3_600_000].map(|later| penalties.sum("n1", NOW + later));
        assert_eq!(sums, [11_000, 7000, 0, 0, 0]);
    }
}
