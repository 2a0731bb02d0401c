//! What a container does. In an engine's list, only the text for people has its health, its age and its exit code.

/// A container that has run for fewer seconds may still end at once.
const YOUNG: u8 = 5;

/// What a container does, from good to bad.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Activity {
    /// It has run for a while, and no health check speaks against it. A backup may have frozen it.
    Runs,
    /// It has just started, or its health check has no result yet.
    Starts,
    /// It has ended with 0.
    Succeeded,
    /// It has ended with another code, or has never run.
    Stopped,
    /// Its health check fails.
    Unhealthy,
    /// It has ended, and the engine starts it again.
    Restarts,
}

impl Activity {
    /// Reads a text such as `Up 2 seconds (health: starting)`.
    pub fn of(status: &str) -> Self {
        match Vec::from_iter(status.split(' '))[..] {
            ["Restarting", ..] => Self::Restarts,
            ["Exited", "(0)", ..] => Self::Succeeded,
            ["Up", .., "(unhealthy)"] => Self::Unhealthy,
            ["Up", .., "starting)"] | ["Up", "Less", ..] => Self::Starts,
            ["Up", age, "second" | "seconds", ..] if age.parse().is_ok_and(|age: u8| age < YOUNG) => {
                Self::Starts
            }
            ["Up", ..] => Self::Runs,
            _ => Self::Stopped,
        }
    }

    /// Whether such a text says that the container has run for less than two minutes.
    pub fn is_recent(status: &str) -> bool {
        let words = Vec::from_iter(status.split(' '));
        matches!(
            words[..],
            ["Up", _, "second" | "seconds", ..] | ["Up", "Less", ..] | ["Up", "About", "a", ..]
        )
    }
}

#[cfg(test)]
mod tests {
    use super::Activity::{self, *};

    #[test]
    fn the_texts_of_an_engine_are_read() {
        for (status, activity) in [
            ("Up Less than a second", Starts),
            ("Up 4 seconds (healthy)", Starts),
            ("Up 5 seconds", Runs),
            ("Up 2 minutes (health: starting)", Starts),
            ("Up About an hour (unhealthy)", Unhealthy),
            ("Up 2 days (Paused)", Runs),
            ("Restarting (0) 3 seconds ago", Restarts),
            ("Exited (0) 2 hours ago", Succeeded),
            ("Exited (137) 1 second ago", Stopped),
            ("Created", Stopped),
            ("", Stopped),
        ] {
            assert_eq!(Activity::of(status), activity, "{status}");
        }
    }

    #[test]
    fn a_start_is_recent_for_two_minutes() {
        for status in ["Up Less than a second", "Up 1 second", "Up 59 seconds (healthy)", "Up About a minute"]
        {
            assert!(Activity::is_recent(status), "{status}");
        }
        for status in ["Up 2 minutes", "Up About an hour", "Exited (1) 3 seconds ago"] {
            assert!(!Activity::is_recent(status), "{status}");
        }
    }
}
