//! Finds out from the journals which names a swarm had, and which nodes were members when skep last changed it.

use std::collections::BTreeSet;
use std::path::Path;

use skep_inventory::model::NodeName;
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::undo::{PastAction, PastRun};

use super::history::{Record, list};

/// The nodes that were members of the swarm with this name after the last run from this computer. Journals that cannot
/// be read are skipped.
pub fn past_members(state: &Path, swarm: &str) -> BTreeSet<NodeName> {
    let mut members = BTreeSet::new();
    for run in runs_of(state, swarm).0.iter().rev() {
        follow(&mut members, run);
    }
    members
}

/// The name of a swarm, and those that it had before runs from this computer renamed it.
pub fn former_names(state: &Path, swarm: &str) -> BTreeSet<String> {
    runs_of(state, swarm).1
}

/// The runs for a swarm, the newest first, and its names.
fn runs_of(state: &Path, swarm: &str) -> (Vec<PastRun>, BTreeSet<String>) {
    let (mut runs, mut names) = (Vec::new(), BTreeSet::from([swarm.to_owned()]));
    for id in list(state).unwrap_or_default() {
        let Ok(record) = Record::read(state, &id) else { continue };
        let run = record.past_run();
        if names.contains(&run.cluster) {
            names.extend(run.list.iter().filter_map(|step| match &step.what {
                PastAction::Swarm(SwarmAction::Rename { from, .. }, _) => Some(from.clone()),
                _ => None,
            }));
            runs.push(run);
        }
    }
    (runs, names)
}

/// Repeats what a run did to the members.
fn follow(members: &mut BTreeSet<NodeName>, run: &PastRun) {
    for step in &run.list {
        let PastAction::Swarm(action, _) = &step.what else { continue };
        match action {
            SwarmAction::Leave { .. } | SwarmAction::Dissolve { .. } | SwarmAction::End { .. } => {
                members.remove(&step.node);
            }
            SwarmAction::Remove { name, .. } => drop(members.remove(&NodeName(name.clone()))),
            SwarmAction::Release { .. } => members.clear(),
            // These concern an old record or an old swarm. Only members do any other step.
            SwarmAction::Forget { .. } | SwarmAction::SetAside { .. } => {}
            _ => drop(members.insert(step.node.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::model::Role;
    use skep_plan::plan::PhaseName;
    use skep_plan::plan::undo::PastStep;

    use super::*;

    #[test]
    fn members_are_those_that_joined_and_did_not_leave() {
        let step = |node: &str, action| PastStep {
            node: node.into(),
            phase: PhaseName::Swarm,
            what: PastAction::Swarm(action, None),
        };
        let join = || SwarmAction::Join { role: Role::Worker, advertise: [10, 0, 0, 2].into() };
        let remove = SwarmAction::Remove {
            node_id: "id".to_owned(),
            name: "n3".to_owned(),
            labels: Default::default(),
        };
        let leave = SwarmAction::Leave { node_id: "id".to_owned(), role: Role::Worker };
        let list = vec![
            step("n2", join()),
            step("n3", join()),
            step("n4", join()),
            step("n1", remove),
            step("n4", leave),
        ];
        let mut members = BTreeSet::from(["n1".into()]);
        follow(&mut members, &PastRun { list, ..PastRun::default() });
        assert_eq!(members, BTreeSet::from(["n1".into(), "n2".into()]));
    }
}
