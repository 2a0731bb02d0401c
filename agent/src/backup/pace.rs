//! When a volume with `every` is copied next. The notes for that are in memory, so an idle volume causes no write.

use std::fs;

use serde::{Deserialize, Serialize};

use super::places::JOBS;
use crate::host::Host;
use crate::resource::file::sha256;

/// A freeze must be followed by so many times its length without one.
const REST: u64 = 100;
/// That holds on average over so many seconds, so that one slow copy delays no other.
const AVERAGED: u64 = 3600;

/// How the frequent copies of a volume go. Times are seconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pace {
    /// The volume.
    pub volume: String,
    /// When its last turn began.
    pub tried: u64,
    /// The last time at which its newest copy had all its changes. 0 if it has no copy.
    pub current: u64,
    /// The time from which its freezes so far are no more than 1 % of the time.
    pub rested: u64,
    /// Its last freeze, in milliseconds.
    pub frozen: u64,
    /// The room that its files need.
    pub bytes: u64,
    /// The containers that wrote to it at its last turn.
    pub writers: String,
}

impl Pace {
    pub(super) fn read(host: &Host, volume: &str) -> Self {
        let noted = serde_json::from_slice(&fs::read(host.path(file(volume))).unwrap_or_default());
        Self { volume: volume.to_owned(), ..noted.unwrap_or_default() }
    }

    /// Without the note, the volume only has its next turn too early.
    pub(super) fn write(&self, host: &Host) {
        let _ =
            host.write_private(file(&self.volume).as_ref(), &serde_json::to_vec(self).unwrap_or_default());
    }

    /// Whether it has a turn now. New `writers` follow a deployment.
    pub(super) fn is_due(&self, every: u64, writers: &str, now: u64) -> bool {
        let clock_went_back = now < self.tried;
        let is_deployed = !writers.is_empty() && writers != self.writers;
        clock_went_back
            || (self.rested <= now + AVERAGED && (is_deployed || now / every != self.tried / every))
    }

    pub(super) fn add_freeze(&mut self, milliseconds: u64, now: u64) {
        self.frozen = milliseconds;
        self.rested = self.rested.clamp(now, now + AVERAGED) + milliseconds * REST / 1000;
    }

    /// The seconds between two copies: `every`, unless the freezes are too long for that.
    pub fn interval(&self, every: u64) -> u64 {
        if self.rested > self.tried + AVERAGED { every.max(self.frozen * REST / 1000) } else { every }
    }
}

fn file(volume: &str) -> String {
    format!("{JOBS}/{:.16}.pace", sha256(volume.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: u64 = 1_800_000_000;

    /// The number of copies in a day with a timer of one minute, and the interval at its end.
    fn day(every: u64, freeze: impl Fn(u64) -> u64) -> (u64, u64) {
        let mut pace = Pace::default();
        let mut copies = 0;
        for now in (START..START + 86_400).step_by(60) {
            if pace.is_due(every, "", now) {
                pace.tried = now;
                pace.add_freeze(freeze(copies), now);
                copies += 1;
            }
        }
        (copies, pace.interval(every))
    }

    #[test]
    fn freezes_take_a_hundredth_of_the_time() {
        assert_eq!(day(60, |_| 500), (1440, 60));
        assert_eq!(day(900, |_| 5000), (96, 900));
        assert_eq!(day(60, |_| 5000), (180, 500));
        assert_eq!(day(60, |copy| if copy == 9 { 20_000 } else { 300 }), (1440, 60));
    }

    #[test]
    fn new_containers_and_a_clock_that_went_back_give_a_turn_at_once() {
        let pace = Pace { tried: START, rested: START, writers: "a".to_owned(), ..Pace::default() };
        assert_eq!(["a", "", "b"].map(|writers| pace.is_due(900, writers, START + 60)), [false, false, true]);
        assert!(pace.is_due(900, "a", START - 86_400));
    }
}
