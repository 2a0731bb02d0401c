//! The data of Compose projects. No label stops their containers, so skep does that itself.

use std::path::Path;

use skep_agent::backup::folders::is_folder;
use skep_base::words::typed_word;
use skep_docker::is_anonymous;
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::cluster::{Cause, DataRisk, Finding};
use skep_plan::plan::Step;
use skep_plan::plan::backup::BackupAction;
use skep_stack::compose::{self, Note};
use skep_stack::health::Condition;
use skep_stack::workloads::{Project, Workload};

use super::{Catalog, step};

impl Catalog {
    /// The projects of a node that mount one of these volumes.
    pub(super) fn projects_with(&self, node: &NodeName, volumes: &[String]) -> Vec<Project<'_>> {
        let mut all = self.workloads();
        all.retain(|one| one.home() == Some(node) && volumes.iter().any(|volume| one.uses(volume)));
        all.into_iter().filter_map(Workload::into_project).collect()
    }

    /// Whether a container belongs to one of those.
    pub(super) fn is_in_project(&self, node: &NodeName, volumes: &[String], container: &str) -> bool {
        self.projects_with(node, volumes).iter().flat_map(Project::containers).any(|one| one.id == container)
    }

    /// The steps that stop those, and the steps that start them again.
    pub(super) fn around_projects(&self, node: &NodeName, volumes: &[String]) -> (Vec<Step>, Vec<Step>) {
        let steps = |project: &Project<'_>| {
            let note = &project.note;
            let all = project.health().into_iter().flatten();
            let services =
                all.filter(|one| one.health.condition != Condition::Finished).map(|one| one.key).collect();
            let stop = BackupAction::StopProject { project: note.name.clone() };
            let start = BackupAction::StartProject { project: note.name.clone(), services };
            (step(node, stop), step(node, start))
        };
        self.projects_with(node, volumes).iter().map(steps).unzip()
    }

    /// The paths that the projects of a node bind, and that are replaced if this `part` of a folder is restored.
    pub(super) fn replaced_with(&self, node: &NodeName, folder: &str, part: &str) -> Vec<String> {
        let left_out =
            self.entry(node, folder).and_then(|entry| entry.left_out.as_deref()).unwrap_or_default();
        let is_replaced = |path: &Path| {
            path.strip_prefix(folder).is_ok_and(|inner| {
                inner.starts_with(part) && !left_out.iter().any(|other| inner.starts_with(other))
            })
        };
        let projects = self.projects_with(node, &[folder.to_owned()]);
        projects
            .into_iter()
            .flat_map(|project| project.note.storage)
            .filter(|path| is_replaced(path.as_ref()))
            .collect()
    }

    /// Fails if a node would lose data that its project needs.
    pub(super) fn refuse_project(&self, node: &NodeName, volumes: &[String]) -> Result<(), Finding> {
        let Some(Project { note: Note { name, .. }, .. }) = self.projects_with(node, volumes).pop() else {
            return Ok(());
        };
        let message = format!("the project {name} uses {} on {node}", volumes[0]);
        let help = format!(
            "to move it with its data, change its `compose_on`, and run `skep up`; `skep stack rm {name}` only stops it"
        );
        Err(Finding::of(node, message, help))
    }

    /// Why a project must not start on a node with what that has of a volume or folder. None if no other data are known.
    pub fn missed_by_project(&self, project: &str, node: &NodeName, volume: &str) -> Option<Finding> {
        let is_chosen = self.has_label(node, volume, Place::Here);
        let exists = self.volume(node, volume).is_some();
        if is_chosen && exists {
            return None;
        }
        let is_awaited = self.is_awaited(node, volume);
        let real = self.valid_on(volume).into_iter().find(|other| other != node);
        // What `files` has placed on a new node are not the data.
        let has_run_elsewhere =
            compose::members(project, &self.swarm).iter().any(|member| member.name() != node.0)
                || self.newest_backup(volume).is_some_and(|(of, _)| of != node);
        let is_only_placed = has_run_elsewhere && !self.layout.stays_behind(volume);
        if real.is_none() && exists && self.has_files(node, volume) && !is_awaited && !is_only_placed {
            return None;
        }
        let word = typed_word(volume);
        let refusal = |place: String, help: String| {
            let message =
                format!("{project} would start on {node} without the data of {volume}, which {place}");
            Finding::of(node, message, help).risking(DataRisk::StayBehind)
        };
        let mut others = self
            .nodes_with(volume)
            .into_iter()
            .filter(|other| *other != node && self.has_files(other, volume));
        if let Some(other) = others.find(|other| real.as_ref().is_none_or(|real| real == *other)) {
            let help = format!("{}; then run `skep up`", self.way_to_move(project, node, volume));
            return Some(refusal(format!("are on {other}"), help));
        }
        if let Some((of, _)) = self.newest_backup(volume)
            && (of != node || !exists || is_awaited)
        {
            // A rescue shows this too, and there `skep up` would deploy the user's edits.
            let missed = refusal(
                format!("are in the backups of {of}"),
                format!("first run `skep volume restore {word} --on {node}`"),
            );
            // A plan that sets up the backups of a new machine restores them too.
            return Some(if self.ready.contains(node) {
                missed
            } else {
                missed.caused_by(Cause::WaitsForData)
            });
        }
        let former =
            compose::members(project, &self.swarm).into_iter().map(|member| NodeName::from(member.name()));
        let silent = former.chain(real).find(|other| !self.volumes.contains_key(other))?;
        let way = format!(
            "switch {silent} on; if its data are lost for good, run `skep node rm {silent}`; then run `skep up`"
        );
        Some(refusal(format!("may be on {silent}"), way))
    }

    /// What a move needs comes before the project stops.
    fn way_to_move(&self, project: &str, node: &NodeName, volume: &str) -> String {
        let stop = format!("stop it with `skep stack rm {project}`");
        if self.is_unwanted || is_anonymous(volume) {
            return format!("{stop}, and copy the files to the same place on {node}");
        }
        if is_folder(volume) && !self.is_copied(volume) {
            return format!(
                "skep moves folders through their backups, so first write `{volume}: freeze` under `backup.volumes`"
            );
        }
        format!("{stop}, and run `skep volume move {} {node}`", typed_word(volume))
    }
}
