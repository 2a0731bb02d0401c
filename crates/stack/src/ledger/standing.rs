//! How each service compares with the last commit.
//!
//! Only `skep serve` has the files of the commit. With each result it records a sum of the service that it has compared,
//! so every reader of the swarm can see whether the result still holds.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_agent::resource::file::sha256;
use skep_docker::{Service, Spec, SwarmSnapshot, of_stack};

use super::Ledger;
use crate::compare::{COMMIT, usual};
use crate::health::Assessment;
use crate::image::without_digest;
use crate::pins;

/// How a service, or a part of the inventory, stands to the last commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// Nothing differs.
    AsCommitted,
    /// It needs something that only `skep up` does on the hosts.
    Waiting,
    /// The hosts have a newer version of this part of the inventory than the commit. No service has this standing.
    Ahead,
    /// Its deployment has failed.
    Failed,
    /// `skep serve pause` holds it back.
    Paused,
    /// It was as in the commit, and has changed since.
    ChangedByHand,
    /// Its stack has left the inventory.
    Left,
    /// skep has changed it since the last comparison. This follows from [`Ledger::sent`], and is never stored.
    NotCompared,
    /// A command of skep has made it differ from the commit. This is never stored either.
    ChangedBySkep,
}

/// The last result for a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceRecord {
    /// As of that deployment.
    pub standing: Standing,
    /// The [`fingerprint`] of what was compared. None if the swarm did not have the service.
    pub spec: Option<String>,
    /// The commit whose deployment has failed, until the service changes again. The swarm forgets it in a rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_in: Option<String>,
}

impl Standing {
    /// What helps against [`Self::ChangedByHand`].
    pub const APPLY_AGAIN: &str =
        "`skep serve diff` shows the differences; `skep serve now --all` applies the commit again";

    /// What helps against [`Self::ChangedBySkep`].
    pub const PUSH: &str =
        "`skep serve diff` shows the differences; commit and push the files that should run";

    /// What helps against [`Self::NotCompared`].
    pub const COMPARE: &str = "`skep serve now` does not wait for the next poll";

    /// The help for a difference that no other line explains.
    pub fn help(self) -> Option<&'static str> {
        match self {
            Self::ChangedByHand => Some(Self::APPLY_AGAIN),
            Self::ChangedBySkep => Some(Self::PUSH),
            Self::NotCompared => Some(Self::COMPARE),
            Self::AsCommitted | Self::Waiting | Self::Ahead | Self::Failed | Self::Paused | Self::Left => {
                None
            }
        }
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AsCommitted => "is as in the commit",
            Self::Waiting => "will change with the next `skep up`",
            Self::Ahead => "changed in an inventory that is not pushed yet",
            Self::Failed => "has failed",
            Self::Paused => "is paused",
            Self::ChangedByHand => "was changed by hand",
            Self::Left => "still runs, but its stack has left the inventory",
            Self::NotCompared => "was changed by skep since the last poll",
            Self::ChangedBySkep => "was changed by a command of skep, and differs from the commit",
        })
    }
}

impl ServiceRecord {
    /// Whether this is still the service that was compared. The sums of an earlier skep include the pins.
    fn holds_for(&self, service: Option<&Service>) -> bool {
        self.spec == service.map(fingerprint) || self.spec == service.map(|service| sum(service.spec()))
    }
}

/// A sum of a service. A restart, a pin or a newer image of its tag does not change it.
pub fn fingerprint(service: &Service) -> String {
    sum(&pins::unpinned(&service.spec().started()))
}

fn sum(running: &Spec) -> String {
    let names_digest = running.written_image().is_some_and(|image| image.contains('@'));
    let image = if names_digest { running.image().to_owned() } else { without_digest(running.image()) };
    let mut spec = running.clone();
    spec.set_image(&image, Value::Null);
    spec.keep_forced_updates(&Spec::default());
    sha256(usual(&spec, &BTreeMap::new()).json().to_string().as_bytes())[..16].to_owned()
}

impl super::CommitRecord {
    /// The parts of the inventory in which the hosts differ from the commit, and who is behind.
    pub fn waiting_parts(&self) -> impl Iterator<Item = (&str, Standing)> {
        let standing = |part| if self.ahead.contains(part) { Standing::Ahead } else { Standing::Waiting };
        self.waiting.iter().map(move |part| (part.as_str(), standing(part)))
    }
}

impl Ledger {
    /// The last result for a service.
    pub fn record(&self, service: &str) -> Option<&ServiceRecord> {
        self.commit.as_ref()?.compared.as_ref()?.values().find_map(|services| services.get(service))
    }

    /// The services that were changed, made or removed since they were compared.
    pub fn changed_since<'a>(&'a self, swarm: &'a SwarmSnapshot) -> impl Iterator<Item = &'a str> {
        let stacks = self.commit.iter().flat_map(|commit| &commit.compared).flatten();
        stacks.flat_map(move |(stack, services)| {
            let changed = services.iter().filter(|(own, record)| !record.holds_for(swarm.service(own)));
            let new = of_stack(&swarm.services, stack)
                .map(Service::name)
                .filter(|own| !services.contains_key(*own));
            changed.map(|(own, _)| own.as_str()).chain(new)
        })
    }

    /// Notes what skep has made of a service, if its stack is one of the last commit.
    pub fn note_sent(&mut self, service: &Service, fingerprint: Option<String>) {
        let mut stacks = self.commit.iter().flat_map(|commit| &commit.compared).flat_map(BTreeMap::keys);
        if stacks.any(|stack| service.labels().stack() == Some(stack)) {
            self.sent.insert(service.name().to_owned(), fingerprint);
        }
    }

    /// Drops the notes of [`Self::sent`] that the last comparison has made needless.
    pub fn forget_compared(&mut self) {
        let mut sent = std::mem::take(&mut self.sent);
        sent.retain(|service, sum| {
            self.record(service)
                .is_some_and(|record| record.standing != Standing::AsCommitted || record.spec != *sum)
        });
        self.sent = sent;
    }

    fn records(&self) -> impl Iterator<Item = (&String, &ServiceRecord)> {
        self.commit.iter().flat_map(|commit| &commit.compared).flat_map(BTreeMap::values).flatten()
    }

    /// Whether a service of the last commit has failed, or waits.
    pub fn has_open_services(&self) -> bool {
        self.records().any(|(_, record)| matches!(record.standing, Standing::Failed | Standing::Waiting))
    }

    /// Whether a service has changed since it was compared, or has failed and runs by now, as after its node is back.
    pub fn may_be_outdated(&self, swarm: &SwarmSnapshot) -> bool {
        let has_recovered = |service: &Service| {
            let label = service.spec().labels().get(COMMIT);
            let updated = service.updated();
            self.commit.as_ref().is_some_and(|commit| label == Some(&commit.id) || updated > commit.at)
                && Assessment::of(service, swarm).health.is_well()
        };
        let failed = self.records().filter(|(_, record)| record.standing == Standing::Failed);
        self.changed_since(swarm).next().is_some()
            || failed.filter_map(|(own, _)| swarm.service(own)).any(has_recovered)
    }

    /// The services that are not as the last commit says, and `hosts` after an undo. Empty during a deployment.
    pub fn differences<'a>(&'a self, swarm: &'a SwarmSnapshot) -> BTreeMap<&'a str, Standing> {
        let compared = self.commit.as_ref().and_then(|commit| commit.compared.as_ref());
        let Some(compared) = compared.filter(|_| self.lease.is_none()) else { return BTreeMap::new() };
        let is_by_skep =
            |service: &str| self.sent.get(service) == Some(&swarm.service(service).map(fingerprint));
        let recorded = compared.values().flatten().map(|(service, record)| match record.standing {
            Standing::ChangedByHand if is_by_skep(service) => (service.as_str(), Standing::ChangedBySkep),
            standing => (service.as_str(), standing),
        });
        let changed = self.changed_since(swarm).map(|service| {
            (service, if is_by_skep(service) { Standing::NotCompared } else { Standing::ChangedByHand })
        });
        let left = self.stacks.iter().filter(|stack| !compared.contains_key(*stack));
        let left =
            left.flat_map(|stack| of_stack(&swarm.services, stack)).map(|one| (one.name(), Standing::Left));
        let mut all = BTreeMap::new();
        all.extend(recorded.chain(changed).chain(left));
        if self.undone {
            all.insert("hosts", Standing::Waiting);
        }
        all.retain(|_, standing| *standing != Standing::AsCommitted);
        all
    }

    /// What has become of the last commit, and whether it is what runs.
    pub fn outcome(&self, swarm: &SwarmSnapshot) -> Option<(&'static str, bool)> {
        let commit = self.commit.as_ref()?;
        if !commit.problems.is_empty() {
            return Some(("has failed", false));
        }
        let mut standings: Vec<_> = self.differences(swarm).into_values().collect();
        standings.retain(|standing| *standing != Standing::Left);
        if !commit.waiting.is_empty() || standings.iter().any(|standing| *standing != Standing::NotCompared) {
            return Some(("differs from what runs", false));
        }
        if !standings.is_empty() {
            return Some(("may differ from what runs", false));
        }
        Some(("is deployed", true))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_docker::NAMESPACE;

    use super::*;
    use crate::ledger::CommitRecord;

    fn service(name: &str, image: &str, restarts: u8) -> Value {
        let task = json!({"ContainerSpec": {"Image": image}, "ForceUpdate": restarts});
        json!({"Spec": {"Name": name, "Labels": {NAMESPACE: name.split('_').next()}, "TaskTemplate": task}})
    }

    #[test]
    fn a_result_holds_only_for_the_service_that_was_compared() {
        let record = |name: &str| {
            let spec = Some(fingerprint(&service(name, "app:1@sha256:1", 0).into()));
            (name.to_owned(), ServiceRecord { standing: Standing::AsCommitted, spec, failed_in: None })
        };
        let compared = Some([("web".to_owned(), ["web_a", "web_b", "web_c"].map(record).into())].into());
        let (id, at, basis, problems, waiting) = Default::default();
        let commit =
            Some(CommitRecord { id, at, basis, problems, ahead: vec![], tries_left: 0, waiting, compared });
        let ledger = Ledger { commit, stacks: ["web", "old"].map(String::from).into(), ..Ledger::default() };
        let services = vec![
            service("web_a", "app:1@sha256:2", 3),
            service("web_b", "app:2@sha256:1", 0),
            service("web_d", "app:1", 0),
            service("old_a", "app:1", 0),
            service("own_a", "app:1", 0),
        ];
        let (swarm, by_hand) = (
            SwarmSnapshot { services: skep_docker::read_all(services), ..SwarmSnapshot::default() },
            Standing::ChangedByHand,
        );
        assert_eq!(
            Vec::from_iter(ledger.differences(&swarm)),
            [("old_a", Standing::Left), ("web_b", by_hand), ("web_c", by_hand), ("web_d", by_hand)]
        );
        assert_eq!(ledger.outcome(&swarm), Some(("differs from what runs", false)));
    }

    /// A ledger that has compared `web_a` with this result.
    fn compared(standing: &str, sum: &str) -> Ledger {
        let compared = json!({"web": {"web_a": {"standing": standing, "spec": sum}}});
        let at = "2026-01-01T00:00:00Z";
        let commit = json!({"id": "", "at": at, "basis": "", "problems": [], "tries_left": 0, "waiting": [], "compared": compared});
        serde_json::from_value(json!({"commit": commit})).unwrap()
    }

    fn standing(ledger: &Ledger, service: &Service) -> Option<Standing> {
        let swarm = SwarmSnapshot { services: vec![service.clone()], ..SwarmSnapshot::default() };
        ledger.differences(&swarm).into_values().next()
    }

    #[test]
    fn a_pin_is_not_a_change_with_old_or_new_sums() {
        let free = Service::from(service("web_a", "app:1", 0));
        let mut spec = free.spec().clone();
        pins::add(&mut spec, &["web_data".to_owned()]);
        let pinned = Service::with_specs(&spec, None);
        assert_ne!(sum(&spec), fingerprint(&pinned));
        for sum in [fingerprint(&free), sum(free.spec()), sum(&spec)] {
            assert_eq!(standing(&compared("as_committed", &sum), &pinned), None);
        }
    }

    #[test]
    fn what_skep_has_sent_is_not_a_change_by_hand() {
        let [committed, sent, by_hand] =
            ["app:1", "app:2", "app:3"].map(|image| Service::from(service("web_a", image, 0)));
        for (result, of, expected) in [
            ("as_committed", &committed, Some(Standing::NotCompared)),
            ("changed_by_hand", &sent, Some(Standing::ChangedBySkep)),
            ("as_committed", &sent, None),
        ] {
            let mut ledger = compared(result, &fingerprint(of));
            ledger.note_sent(&sent, Some(fingerprint(&sent)));
            ledger.forget_compared();
            assert_eq!(ledger.sent.is_empty(), expected.is_none());
            assert_eq!(standing(&ledger, &sent), expected);
            assert_eq!(standing(&ledger, &by_hand), Some(Standing::ChangedByHand));
        }
    }
}
