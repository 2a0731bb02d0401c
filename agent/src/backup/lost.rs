//! Finds out whether the target still has what the nodes have stored there. It may have got another disk.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::places::{SETTINGS, repository_name};
use super::restic::Restic;
use super::stored::AT_ONCE;
use super::{State, job};
use crate::call::Call;
use crate::host::{Fault, Host, at_once};

/// Which repositories the controller wants to check.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Question {
    /// The number of the target, from 0.
    pub target: usize,
    /// The nodes of the repositories.
    pub nodes: Vec<String>,
}

/// The IDs of the snapshots in the repository of each node. A repository that does not exist has none.
pub type Held = BTreeMap<String, Result<Vec<String>, Fault>>;

impl Call for Question {
    const COMMAND: &str = "backup held";
    type Answer = Held;

    fn answer(self, host: &Host) -> Result<Held, Fault> {
        let restic = Restic::of(host, SETTINGS)?.at(self.target);
        let ids = |node: &String| {
            let snapshots = restic.glance(&repository_name(node, self.target))?;
            Ok(snapshots.into_iter().flatten().map(|snapshot| snapshot.id).collect())
        };
        let mut held = Held::new();
        for nodes in self.nodes.chunks(AT_ONCE) {
            held.extend(nodes.iter().cloned().zip(at_once(nodes, ids)));
        }
        Ok(held)
    }
}

/// `skep-agent backup recheck`: notes which repositories of this node are gone, so that `backup open` makes them again.
pub(super) fn recheck(host: &Host) -> Result<(), Fault> {
    let _lock = job::lock(host, &|text| println!("{text}"))?;
    let first = Restic::of(host, SETTINGS)?;
    for target in 0..=first.settings.further.len() {
        let restic = first.at(target);
        // A target that cannot be read may still have the repository.
        if let Some(state) = State::read(host, target)?
            && restic.exists(&restic.own()) == Ok(false)
        {
            State { is_lost: true, ..state }.write(host)?;
        }
    }
    Ok(())
}
