//! The signals that containers have got. The engine notes each one as an order to stop, also a SIGHUP for a reload.

use std::fs::{self, File};
use std::io::Write;

use nix::sys::signal::Signal;

use super::note_of;

/// Has a file for each container that has got a signal, until runc deletes the container.
pub(super) const NOTES: &str = "/run/skep-signals";

/// `signal` is a number, as containerd gives it to runc.
pub(super) fn note(id: &str, signal: &str) -> Option<()> {
    if noted(id).lines().any(|known| known == signal) {
        return None;
    }
    fs::create_dir_all(NOTES).ok()?;
    let mut file = File::options().create(true).append(true).open(note_of(NOTES, id)?).ok()?;
    file.write_all(format!("{signal}\n").as_bytes()).ok()
}

/// One on each line.
pub(super) fn noted(id: &str) -> String {
    note_of(NOTES, id).and_then(|file| fs::read_to_string(file).ok()).unwrap_or_default()
}

/// Whether it is certain that none of these signals ends a container with this signal to stop.
pub(super) fn are_harmless(noted: &str, stop_signal: &str) -> bool {
    let Some(stop) = number(stop_signal) else { return false };
    let is_harmless = |signal: i32| signal != stop && signal != Signal::SIGKILL as i32;
    !noted.is_empty() && noted.lines().all(|signal| number(signal).is_some_and(is_harmless))
}

/// Reads `15`, `TERM` and `SIGTERM`.
fn number(signal: &str) -> Option<i32> {
    let name = signal.trim_start_matches("SIG");
    let named = Signal::iterator().find(|known| known.as_str().strip_prefix("SIG") == Some(name));
    named.map(|known| known as i32).or_else(|| signal.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_signals_other_than_the_one_to_stop_are_harmless() {
        for (noted, stop_signal, is_harmless) in [
            ("1\n", "SIGTERM", true),
            ("15\n", "SIGINT", true),
            ("1\n15\n", "SIGTERM", false),
            ("1\n", "HUP", false),
            ("3\n", "3", false),
            ("9\n", "SIGTERM", false),
            ("37\n", "SIGRTMIN+3", false),
            ("", "SIGTERM", false),
        ] {
            assert_eq!(are_harmless(noted, stop_signal), is_harmless, "{noted} {stop_signal}");
        }
    }
}
