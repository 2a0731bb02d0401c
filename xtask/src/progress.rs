//! How far the build of the controller is, and how long it will still take.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::failure::{Failure, Result};

/// The work for skep's large crates, in seconds on the PC of docs/benchmarks.md. Each uses one processor.
const LARGE: [(&str, f64); 5] = [
    ("skep_agent", 45.0),
    ("skep_inventory", 35.0),
    ("skep_plan", 30.0),
    ("skep_exec", 50.0),
    ("skep", 65.0),
];
/// The same for all other crates together, which use all processors.
const OTHERS: f64 = 430.0;
const NUMBER_OF_OTHERS: f64 = 370.0;

const BETWEEN_LINES: Duration = Duration::from_secs(30);

fn processors() -> f64 {
    thread::available_parallelism().map_or(1.0, |count| count.get() as f64)
}

/// What can be said before the speed of this computer is known. Each controller for `serve` is a whole build more.
pub(crate) fn first_estimate(for_serve: usize) -> String {
    let minutes = (Estimate::new(processors()).left * (1 + for_serve) as f64 / 60.0).ceil();
    format!(
        "the first build takes about {minutes} minutes on a PC with this many processors, and longer on a board"
    )
}

/// The work is in seconds on that PC, and the times are seconds since the start.
struct Estimate {
    processors: f64,
    left: f64,
    /// Without what an earlier build has done.
    done: f64,
    last_crate: f64,
}

impl Estimate {
    fn new(processors: f64) -> Self {
        let left = OTHERS / processors + LARGE.iter().map(|(_, work)| work).sum::<f64>();
        Self { processors, left, done: 0.0, last_crate: 0.0 }
    }

    fn count(&mut self, name: &str, was_fresh: bool, now: f64) {
        let large = LARGE.iter().find(|(large, _)| *large == name);
        let work = large.map_or(OTHERS / NUMBER_OF_OTHERS / self.processors, |(_, work)| *work);
        self.left -= work;
        if !was_fresh {
            (self.done, self.last_crate) = (self.done + work, now);
        }
    }

    fn line(&self, now: f64) -> String {
        // The first few crates say little about the speed.
        let slowness = (self.last_crate + 30.0) / (self.done + 30.0);
        let left = (self.left * slowness - (now - self.last_crate)).max(30.0);
        format!("{:3.0} %, about {} min left", (100.0 * now / (now + left)).floor(), (left / 60.0).ceil())
    }
}

/// Runs cargo, and prints a line twice a minute. `what` is its name in errors.
pub(crate) fn follow(mut cargo: Command, what: &str) -> Result<()> {
    cargo.arg("--message-format=json-render-diagnostics").env("CARGO_TERM_QUIET", "true");
    let mut child = cargo.stdout(Stdio::piped()).spawn().map_err(Failure::io(what))?;
    let lines =
        BufReader::new(child.stdout.take().expect("it is a pipe")).lines().map_while(|line| line.ok());
    let (sender, messages) = mpsc::channel();
    thread::spawn(move || lines.into_iter().try_for_each(|line| sender.send(line)));
    let (started, mut estimate, mut next) = (Instant::now(), Estimate::new(processors()), BETWEEN_LINES);
    loop {
        let received = messages.recv_timeout(next.saturating_sub(started.elapsed()));
        let now = started.elapsed().as_secs_f64();
        match received {
            Ok(line) => {
                let message: Value = serde_json::from_str(&line).unwrap_or_default();
                if message["reason"] == "compiler-artifact" {
                    estimate.count(
                        message["target"]["name"].as_str().unwrap_or_default(),
                        message["fresh"] == true,
                        now,
                    );
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                eprintln!("{}", estimate.line(now));
                next += BETWEEN_LINES;
            }
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    let status = child.wait().map_err(Failure::io(what))?;
    if status.success() { Ok(()) } else { Err(Failure::Program { what: what.to_owned(), status }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minutes(line: &str) -> f64 {
        line.split(' ').rev().nth(2).unwrap().parse().unwrap()
    }

    #[test]
    fn a_slow_computer_gets_a_longer_estimate_and_a_second_build_a_shorter_one() {
        let after_the_dependencies = |seconds, were_fresh| {
            let mut estimate = Estimate::new(2.0);
            (0..NUMBER_OF_OTHERS as usize).for_each(|_| estimate.count("serde", were_fresh, seconds));
            minutes(&estimate.line(seconds))
        };
        let (usual, large) = (OTHERS / 2.0, LARGE.iter().map(|(_, work)| work / 60.0).sum::<f64>());
        assert_eq!(after_the_dependencies(usual, false), large.ceil());
        assert!(after_the_dependencies(4.0 * usual, false) > 3.0 * large);
        assert!(after_the_dependencies(1.0, true) < minutes(&Estimate::new(2.0).line(1.0)));
    }

    #[test]
    fn a_build_that_takes_longer_than_expected_is_not_called_done() {
        assert_eq!(Estimate::new(2.0).line(9000.0), " 99 %, about 1 min left");
    }
}
