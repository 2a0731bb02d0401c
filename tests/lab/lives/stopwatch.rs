//! Where the time of a life's steps goes.

use std::fmt;
use std::time::Duration;

#[derive(Default)]
pub(super) struct Stopwatch {
    pub(super) steps: u32,
    pub(super) whole: Duration,
    /// The commands of the steps.
    pub(super) changing: Duration,
    /// The status and the plans that the rules ask for.
    pub(super) reading: Duration,
    /// Until the swarm has noticed a fault, or has started and stopped its tasks.
    pub(super) waiting: Duration,
}

impl fmt::Display for Stopwatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { steps, whole, changing, reading, waiting } = *self;
        let rest = whole.saturating_sub(changing + reading + waiting);
        let [whole, changing, reading, waiting, rest] =
            [whole, changing, reading, waiting, rest].map(|time| time.as_secs_f32() / steps.max(1) as f32);
        write!(
            f,
            "{steps} steps of {whole:.1} s: {changing:.1} s in commands, {reading:.1} s in status and plans, \
             {waiting:.1} s waiting for the swarm, {rest:.1} s for boards and rules"
        )
    }
}
