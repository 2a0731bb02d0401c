//! Checks that skep makes after a change. One that has failed stays due until it passes.
//!
//! The swarm has a label for each, so that the status and the next run know it on any computer.

use serde::{Deserialize, Serialize};

use crate::cluster::{ClusterView, Finding, NextCommand};

const VERSION: u32 = 1;

/// A check that is too slow for each run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// The members reach each other's ports.
    Ports,
    /// Packets of overlay networks pass.
    Overlay,
    /// `skep serve` can log in to each node.
    Logins,
    /// The user's computer reaches the page.
    Page,
    /// The clients of the shares can write to them.
    Shares,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    findings: Vec<Finding>,
}

impl Check {
    const ALL: [Self; 5] = [Self::Ports, Self::Overlay, Self::Logins, Self::Page, Self::Shares];

    /// The key of its label.
    pub fn label(self) -> &'static str {
        match self {
            Self::Ports => "skep.due.ports",
            Self::Overlay => "skep.due.overlay",
            Self::Logins => "skep.due.logins",
            Self::Page => "skep.due.page",
            Self::Shares => "skep.due.shares",
        }
    }

    /// The value of its label. None if it is not due.
    pub fn stored<'v>(self, view: &'v ClusterView<'_>) -> Option<&'v String> {
        view.membership().ours.as_ref()?.cluster.labels.get(self.label())
    }

    /// Whether it has failed, and has not passed since.
    pub fn is_due(self, view: &ClusterView<'_>) -> bool {
        self.stored(view).is_some()
    }

    /// What it has found at its last try.
    pub fn last_findings(self, view: &ClusterView<'_>) -> Vec<Finding> {
        let Some(text) = self.stored(view) else { return Vec::new() };
        match serde_json::from_str(text) {
            Ok(Stored { version: VERSION, findings }) => findings,
            _ => vec![Finding::error(format!("this skep cannot read the label {}", self.label()))],
        }
    }

    /// The [`Self::last_findings`], in words that say that they are from an earlier run.
    pub fn past_findings(self, view: &ClusterView<'_>) -> impl Iterator<Item = Finding> + use<> {
        let as_past = |finding: Finding| Finding {
            message: format!("at skep's last try, {}", finding.message),
            ..finding
        };
        self.last_findings(view).into_iter().map(as_past)
    }
}

/// The value of the label after a try. None if the check has passed.
pub fn label_value(findings: &[Finding]) -> Option<String> {
    let stored = Stored { version: VERSION, findings: findings.to_vec() };
    (!findings.is_empty()).then(|| serde_json::json!(stored).to_string())
}

/// An error for each failure that no later try has ended.
pub fn findings(view: &ClusterView<'_>) -> Vec<Finding> {
    let all = Check::ALL.into_iter().flat_map(|check| check.past_findings(view));
    all.map(|finding| finding.then_run(NextCommand::up("tries it again"))).collect()
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role;

    use super::*;
    use crate::world::World;

    const SAMPLE: &str = include_str!("../../../../tests/fixtures/due-1.json");

    fn with_label(text: &str) -> World {
        let world = World::new("home").manager("n1").swarm("s", Some("home"), &[("n1", Role::Manager)]);
        world.options(|cluster| drop(cluster.labels.insert(Check::Page.label().to_owned(), text.to_owned())))
    }

    #[test]
    fn the_first_version_is_read_and_written() {
        let found = Check::Page.last_findings(&with_label(SAMPLE).view());
        assert_eq!(found, [Finding::of(&"n1".into(), "the page of n1 does not answer", "open its port")]);
        assert_eq!(Check::Page.last_findings(&with_label(&label_value(&found).unwrap()).view()), found);
        assert_eq!(label_value(&[]), None);
    }

    #[test]
    fn a_label_that_cannot_be_read_is_still_due() {
        assert_eq!(findings(&with_label(r#"{"version": 2, "findings": []}"#).view()).len(), 1);
    }
}
