//! What rules and checks build their findings from.

use std::collections::BTreeMap;

use skep_agent::host::Fault;
use skep_agent::resource::Problem;

use crate::cluster::Finding;

/// The remedy for what `skep up` will do.
pub const SKEP_UP: &str = "skep up";

impl Finding {
    /// Adds what was read at each of these places.
    pub fn seen_all(self, all: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Self {
        all.into_iter().fold(self, |finding, (place, text)| finding.seen(place.to_string(), text.to_string()))
    }

    /// Adds each of these lines or commands.
    pub fn remedies(self, remedies: impl IntoIterator<Item = impl Into<String>>) -> Self {
        remedies.into_iter().fold(self, Self::remedy)
    }

    /// The error for a change that a plan cannot make, in the plan's words.
    pub fn refused(problem: Problem) -> Self {
        Self::error(problem.message).remedy(problem.help)
    }

    /// The finding about something that could not be read.
    pub(crate) fn unread(fault: &Fault) -> Self {
        Self::unknown(format!("{} cannot be read", fault.what))
            .seen(&fault.what, &fault.cause)
            .remedies(&fault.help)
    }
}

/// The findings, or `ok` if there are none.
pub fn or_ok(findings: impl IntoIterator<Item = Finding>, ok: impl FnOnce() -> Finding) -> Vec<Finding> {
    let findings: Vec<_> = findings.into_iter().collect();
    if findings.is_empty() { vec![ok()] } else { findings }
}

/// The remedy that is one command on the host.
pub fn on_host(command: &str) -> String {
    format!("run `{command}` on the host")
}

/// The values that have the same key, each in their order.
pub fn grouped<K: Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, Vec<V>> {
    let mut groups: BTreeMap<K, Vec<V>> = BTreeMap::new();
    pairs.into_iter().for_each(|(key, value)| groups.entry(key).or_default().push(value));
    groups
}

/// `a, b, c`, or `none` if there are no items.
pub fn joined_or(items: impl IntoIterator<Item = impl ToString>, none: &str) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    if items.is_empty() { none.to_owned() } else { items.join(", ") }
}
