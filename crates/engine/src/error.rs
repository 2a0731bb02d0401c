//! Why an engine did not do what skep asked. The messages never contain secrets.

use std::time::Duration;

use skep_plan::cluster::quorum::{Managers, quorum};

/// How the secrets of swarms start: join tokens and unlock keys.
const SECRETS: &[&str] = &["SWMTKN-", "SWMKEY-"];

/// How the error of a manager starts that cannot listen on its port.
const PORT_TAKEN: &str = "failed to listen on remote API address";

/// Why an engine did not do what skep asked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The connection to the engine broke, or could not be opened.
    #[error("the engine could not be asked to {doing}: {cause}")]
    Relay {
        /// What the engine was asked to do.
        doing: &'static str,
        /// The error of the system.
        cause: String,
    },
    /// The engine refused.
    #[error("the engine refused to {doing}: {message}")]
    Refused {
        /// What the engine was asked to do.
        doing: &'static str,
        /// HTTP status.
        status: u16,
        /// The error message of the engine.
        message: String,
    },
    /// The engine did not finish in time. It may still be working on the request.
    #[error("the engine did not {doing} within {} s", after.as_secs())]
    Timeout {
        /// What the engine was asked to do.
        doing: &'static str,
        /// How long skep waited.
        after: Duration,
    },
    /// skep cannot use the engine's answer.
    #[error("the engine was asked to {doing}, but its answer cannot be used: {cause}")]
    Answer {
        /// What the engine was asked to do.
        doing: &'static str,
        /// What is wrong with the answer.
        cause: String,
    },
    /// A join ended without making the node a member.
    #[error("the node did not join{}{cause}", if cause.is_empty() { "" } else { ": " })]
    NotJoined {
        /// The error message of the engine. May be empty.
        cause: String,
    },
    /// A demotion would leave too few managers that answer.
    #[error("it was not demoted: {} of {} managers answer, {} are needed, and one less would be too few",
        managers.reachable, managers.total, quorum(managers.total))]
    Quorum {
        /// The managers as they are.
        managers: Managers,
    },
    /// There would be too few managers while this one is away.
    #[error("it was not drained: {} of {} managers answer, and {} other managers are needed",
        managers.reachable, managers.total, quorum(managers.total))]
    Indispensable {
        /// The managers as they are.
        managers: Managers,
    },
}

impl Error {
    /// What to do about it, if that is known.
    pub fn help(&self) -> Option<&'static str> {
        let (Self::Refused { message: words, .. } | Self::NotJoined { cause: words }) = self else {
            return None;
        };
        // The engine's messages have no fixed format. An unknown message gets no help.
        let known = [
            (
                "does not have a leader",
                "bring back managers that are off until more than half of them answer",
            ),
            ("needs to be unlocked", "run `skep swarm unlock`"),
            ("invalid key", "look for the right unlock key: an older one may still be needed"),
            ("certificates have expired", "`skep status` shows how the node gets a new certificate"),
            ("already part of a swarm", "run `skep plan` to see which swarm it is in"),
            ("not a swarm manager", "run `skep status` to see who manages the swarm"),
            ("not yet valid", "set the clocks right: `timedatectl` on both nodes"),
            ("could not be found", "run `skep plan` again: the node's record is gone"),
            ("invalid join token", "run `skep up` again: the token was changed meanwhile"),
            (PORT_TAKEN, "`ss -ltnp` on the node shows what uses 2377/tcp; if it is dockerd, restart docker"),
            ("connection refused", "check that the managers' port 2377/tcp can be reached from the node"),
            ("deadline exceeded", "check that the managers' port 2377/tcp can be reached from the node"),
        ];
        known.iter().find(|(part, _)| words.contains(part)).map(|(_, help)| *help)
    }

    pub(super) fn relay(doing: &'static str, error: &dyn std::error::Error) -> Self {
        Self::Relay { doing, cause: redact(&chain(error)) }
    }

    pub(super) fn answer(doing: &'static str, cause: &str) -> Self {
        Self::Answer { doing, cause: redact(cause) }
    }

    /// Whether a join may continue in the background, although the request ended with this error.
    pub(super) fn leaves_join_open(&self) -> bool {
        self.says("Timeout was reached before node joined") || self.is_relay()
    }

    /// Whether the node could not become a manager, because something listens on the managers' port.
    pub fn port_is_taken(&self) -> bool {
        let (Self::Refused { message: words, .. } | Self::NotJoined { cause: words }) = self else {
            return false;
        };
        words.contains(PORT_TAKEN) && words.contains("address already in use")
    }

    /// Whether the connection to the engine failed. Then skep does not know what the engine did.
    pub fn is_relay(&self) -> bool {
        matches!(self, Self::Relay { .. } | Self::Timeout { .. })
    }

    /// Whether the same request may succeed in a moment. Somebody else changed the same object in between, or the
    /// managers are still choosing a leader, removing a demoted manager or noticing that a node is off.
    ///
    /// A manager that does not lead passes requests on to the leader. If the leader goes away, the error is one of
    /// gRPC's codes for a broken connection or a request without an answer.
    pub(super) fn is_unsettled(&self) -> bool {
        let passing = [
            "code = Unavailable",
            "code = Canceled",
            "code = DeadlineExceeded",
            "update out of sequence",
            "does not have a leader",
            "no elected cluster leader",
            // From a leader that lost its role while it worked on the request.
            "node lost leader status",
            "node is stopped",
            "must be demoted",
            "is not down",
            // The leader has not heard from the others yet. skep has already refused changes that would really lose the
            // quorum.
            "result in a loss of quorum",
        ];
        passing.iter().any(|part| self.says(part))
    }

    /// Whether somebody else has made or changed the same object first.
    pub fn is_overtaken(&self) -> bool {
        matches!(self, Self::Refused { status: 409, .. }) || self.says("out of sequence")
    }

    /// Whether a later look may succeed.
    pub(super) fn may_pass(&self) -> bool {
        self.is_relay() || self.is_unsettled()
    }

    /// Whether the engine keeps a record because it belongs to a manager.
    pub(super) fn wants_a_worker(&self) -> bool {
        self.says("must be demoted")
    }

    /// Whether a demoted node has not noticed its demotion yet.
    pub(super) fn is_still_manager(&self) -> bool {
        self.says("participating as a manager")
    }

    pub(super) fn is_no_manager(&self) -> bool {
        self.says("not a swarm manager")
    }

    pub(super) fn is_unknown(&self) -> bool {
        matches!(self, Self::Refused { status: 404, .. })
    }

    fn says(&self, part: &str) -> bool {
        matches!(self, Self::Refused { message, .. } if message.contains(part))
    }
}

/// An error with all its causes. hyper puts the error of the system in the last one.
fn chain(error: &dyn std::error::Error) -> String {
    let mut words = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_words = cause.to_string();
        if !words.contains(&cause_words) {
            words = format!("{words}: {cause_words}");
        }
        source = cause.source();
    }
    words
}

/// The text without join tokens and unlock keys.
pub(super) fn redact(text: &str) -> String {
    let mut kept = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((place, start)) = SECRETS.iter().filter_map(|start| Some((rest.find(start)?, start))).min()
    {
        kept.push_str(&rest[..place]);
        kept.push_str(start);
        kept.push('…');
        let secret = &rest[place..];
        let end = secret.find(|c: char| !(c.is_ascii_alphanumeric() || "-+/=_".contains(c)));
        rest = &secret[end.unwrap_or(secret.len())..];
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn secrets_are_cut_out() {
        let table = [
            ("", ""),
            ("nothing here", "nothing here"),
            ("bad token SWMTKN-1-3pu6hszjas19x-8vxv8rssmk743ojn: no", "bad token SWMTKN-…: no"),
            ("\"SWMTKN-1-a-b\",\"SWMTKN-1-c-d\"", "\"SWMTKN-…\",\"SWMTKN-…\""),
            ("key SWMKEY-1-7c37Cc8654o6p38HnroywCi19pllOnGtbdZEgtKxZu8", "key SWMKEY-…"),
            ("SWMKEY-1-x+/= and SWMTKN-", "SWMKEY-… and SWMTKN-…"),
        ];
        for (text, expected) in table {
            assert_eq!(redact(text), expected);
        }
    }

    proptest! {
        #[test]
        fn no_token_survives(before in ".*", after in "[^A-Za-z0-9+/=_-].*|", token in "[a-z0-9]{20,50}-[a-z0-9]{25}") {
            let body = serde_json::json!({ "message": format!("{before}SWMTKN-1-{token}{after}") }).to_string();
            let error = crate::api::refusal("join", hyper::StatusCode::BAD_REQUEST, body.as_bytes());
            let told = format!("{error} {error:?}");
            prop_assert!(!told.contains(&token), "{}", told);
        }

        #[test]
        fn other_text_stays(text in "[^S]*") {
            prop_assert_eq!(redact(&text), text);
        }
    }

    #[test]
    fn help_is_known_for_what_engines_say() {
        let refused =
            |message: &str| Error::Refused { doing: "join", status: 503, message: message.to_owned() };
        let table = [
            (
                "rpc error: The swarm does not have a leader. It's possible that too few managers are online.",
                "bring back",
            ),
            ("manager stopped: failed to listen on remote API address: listen tcp 0.0.0.0:2377", "ss -ltnp"),
            ("x509: certificate has expired or is not yet valid", "timedatectl"),
            ("Swarm is encrypted and needs to be unlocked before it can be used.", "skep swarm unlock"),
        ];
        for (message, help) in table {
            assert!(refused(message).help().is_some_and(|told| told.contains(help)), "{message}");
        }
        assert_eq!(refused("something new").help(), None);
    }
}
