//! Stores the [versions of the projects](SavedProjects) together with the state, and reads those of a lost node.

use serde::{Deserialize, Serialize};

use super::owner::Tagged;
use super::places::{MACHINE_TAG, OLD_STATE_TAG, SETTINGS, STATE_FILE, STATE_TAG};
use super::restic::Restic;
use super::{State, now};
use crate::call::Call;
use crate::host::{Fault, Host};
use crate::sync::saved_projects::SavedProjects;

/// Whose projects the controller wants.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Question {
    /// The node.
    pub node: String,
    /// The number of the target, from 0.
    pub target: usize,
}

/// Empty if the node had no project, or if an older skep has made its backups.
pub type Answer = Result<SavedProjects, Fault>;

/// The key beside those of the state. The state on the node does not have it, because facts have no secrets.
#[derive(Deserialize)]
struct Stored {
    projects: SavedProjects,
}

/// The text of a state for its repository.
pub(super) fn with_state(host: &Host, state: &State) -> String {
    let mut json = serde_json::json!(state);
    let projects = SavedProjects::read(host, now());
    if !projects.all.is_empty() {
        json["projects"] = serde_json::json!(projects);
    }
    json.to_string()
}

impl Call for Question {
    const COMMAND: &str = "backup projects";
    type Answer = Answer;

    fn answer(self, host: &Host) -> Result<Answer, Fault> {
        Ok(newest(&Restic::of(host, SETTINGS)?.at(self.target).as_node(&self.node)))
    }
}

fn newest(restic: &Restic<'_>) -> Answer {
    let at_holder = in_repository(restic);
    let known = at_holder.iter().flatten().map(|saved| saved.time).next();
    let at_stand_ins =
        restic.stand_ins_that_are_on().into_iter().filter_map(|other| in_repository(&other).ok()?);
    match at_stand_ins.filter(|saved| Some(saved.time) > known).max_by_key(|saved| saved.time) {
        Some(later) => Ok(later),
        None => at_holder.map(Option::unwrap_or_default),
    }
}

/// None if it has no state.
fn in_repository(restic: &Restic<'_>) -> Result<Option<SavedProjects>, Fault> {
    let snapshots = restic.glance(&restic.own())?.unwrap_or_default();
    let states = last_states(&snapshots);
    for state in &states {
        let text = restic.read(&restic.own(), &["dump", &state.id, STATE_FILE])?;
        let saved = serde_json::from_slice(text.as_bytes()).ok().map(|stored: Stored| stored.projects);
        if let Some(saved) = saved.filter(SavedProjects::is_known) {
            return Ok(Some(saved));
        }
    }
    Ok((!states.is_empty()).then(SavedProjects::default))
}

/// The newest state, and the newest one of another machine. A new machine stores its state before it gets the projects.
fn last_states(snapshots: &[Tagged]) -> Vec<&Tagged> {
    let mut states = snapshots.iter().rev().filter(|one| one.has(STATE_TAG) || one.has(OLD_STATE_TAG));
    let Some(newest) = states.next() else { return Vec::new() };
    let earlier = states.find(|one| one.value(MACHINE_TAG) != newest.value(MACHINE_TAG));
    [newest].into_iter().chain(earlier).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_state_of_the_earlier_machine_comes_second() {
        let snapshot = |(id, kind, machine): (&str, &str, &str)| Tagged {
            id: id.to_owned(),
            tags: vec![kind.to_owned(), format!("{MACHINE_TAG}{machine}")],
        };
        let all = [
            ("a", STATE_TAG, "old"),
            ("b", STATE_TAG, "old"),
            ("c", "volume", "old"),
            ("d", STATE_TAG, "new"),
            ("e", STATE_TAG, "new"),
        ]
        .map(snapshot);
        let ids = |all| Vec::from_iter(last_states(all).into_iter().map(|one| one.id.as_str()));
        assert_eq!(ids(&all), ["e", "b"]);
        assert_eq!(ids(&all[..3]), ["b"]);
    }
}
