//! Decides when the next test starts. Tests wait for timers much of the time, but not all equally, and other programs may
//! need the processors too. So a fixed number would leave them idle at one time, and exceed time limits at another.

use std::fs;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// How long the processors are watched before a decision.
const LOOK: Duration = Duration::from_secs(2);
/// The processors have room for another test if they were idle for this part of that time.
const ROOM: f64 = 0.05;

/// Starts a test if few are running, or if the processors have room.
pub(super) struct Admission {
    always: usize,
    running: AtomicUsize,
    turn: Mutex<()>,
}

impl Admission {
    /// So many tests run whatever the load is.
    pub(super) fn new(always: usize) -> Self {
        Self { always, running: AtomicUsize::new(0), turn: Mutex::default() }
    }

    /// Waits for room, and runs the test.
    pub(super) fn run(&self, test: impl FnOnce()) {
        let turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        while self.running.load(Ordering::Relaxed) >= self.always {
            if idle_part() >= ROOM {
                break;
            }
        }
        self.running.fetch_add(1, Ordering::Relaxed);
        let _running = Running(&self.running);
        drop(turn);
        test();
    }
}

/// Ends the count of a test, also of one that fails.
struct Running<'a>(&'a AtomicUsize);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Watches the processors, and returns which part of the time they were idle. Waiting for a disk counts as work.
fn idle_part() -> f64 {
    let (idle_before, all_before) = ticks();
    thread::sleep(LOOK);
    let (idle, all) = ticks();
    (idle - idle_before) / (all - all_before)
}

/// The idle time of all processors since the boot, and their whole time; see proc_stat(5).
fn ticks() -> (f64, f64) {
    let text = fs::read_to_string("/proc/stat").expect("Linux has /proc/stat");
    let times: Vec<f64> =
        text.split_whitespace().skip(1).take(8).map(|time| time.parse().expect("a number")).collect();
    (times[3], times.iter().sum())
}
