//! The plan of a stack as users see it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_agent::resource::TextChange;
use skep_base::words::list;
use skep_inventory::model::NodeName;
use skep_inventory::yaml::joined;
use skep_plan::cluster::{Cause, Finding};

use crate::compare::Change;
use crate::convert::{Service, Stack};
use crate::health::{Condition, ServiceHealth};
use crate::pins;
use crate::plugins::Plugin;
use crate::removals::Removal;

/// The plan as users see it, also in JSON.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct StackPlan {
    /// The stack.
    pub stack: String,
    /// None unless Docker Compose runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<Box<ProjectPlan>>,
    /// Networks to create.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<String>,
    /// Configs and secrets to create.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<NewFile>,
    /// Folders to create on the servers of shares.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub folders: Vec<Folder>,
    /// Volume plugins to install.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plugins: Vec<Plugin>,
    /// Labels of volumes to give to nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<pins::NewLabel>,
    /// Images that nodes get before a service changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<NewImage>,
    /// The services of the stack, with and without changes.
    pub services: Vec<ServicePlan>,
    /// The networks, configs, secrets and images to remove.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removals: Vec<Removal>,
    /// Services without changes whose tasks are not as they should be. A deploy waits for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsettled: Vec<ServiceHealth>,
    /// What happens to the services whose tasks stop. The gate adds it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interruptions: Vec<skep_plan::plan::task_effect::Interruption>,
    /// Warnings, which do not prevent the deployment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Finding>,
    /// Errors that prevent the deployment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<Finding>,
}

/// What only the plan of a Compose project has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProjectPlan {
    /// Its node.
    pub node: NodeName,
    /// Whether the node gets its files, or loses them.
    pub changes_files: bool,
    /// The containers that stop, by service.
    pub containers: BTreeMap<String, Vec<String>>,
    /// The volumes and folders that start empty.
    pub new_storage: BTreeSet<String>,
    /// The other nodes that lose its containers.
    pub leaves: Vec<NodeName>,
}

/// An image to give to nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewImage {
    /// Its name in the services.
    pub image: String,
    /// The nodes.
    pub nodes: Vec<NodeName>,
    /// Whether they get it from this computer, and not from its registry.
    pub shared: bool,
}

/// A folder to create in a share.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Folder {
    /// The server of the share.
    pub node: NodeName,
    /// The path there.
    pub path: PathBuf,
}

/// A config or secret to create.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewFile {
    /// `config` or `secret`; `file` or `deleted file` for the user's files that services bind.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// The change of its text, for configs only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<TextChange>,
}

/// What the plan does with a service.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ServicePlan {
    /// Its name in the swarm.
    pub name: String,
    /// What happens to it.
    pub fate: ServiceAction,
    /// Whether its tasks are replaced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restarts: bool,
    /// What changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
}

/// What happens to a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceAction {
    /// The service already matches the files.
    Unchanged,
    /// The service is created.
    Created,
    /// The service is changed.
    Updated,
    /// The service is removed and created again, because engines cannot change the mode of a service.
    Replaced,
    /// The service is removed, because the files do not name it.
    Removed,
    /// The service stays, although the files do not name it.
    Left,
}

impl StackPlan {
    /// An empty plan.
    pub fn of(stack: &str) -> Self {
        Self { stack: stack.to_owned(), ..Self::default() }
    }

    /// What is known of the plan for a swarm that does not exist yet.
    pub fn in_new_swarm(stack: &Stack) -> Self {
        let created = |service: &Service| ServicePlan {
            name: service.name.clone(),
            fate: ServiceAction::Created,
            restarts: false,
            changes: Vec::new(),
        };
        Self { services: stack.services.iter().map(created).collect(), ..Self::of(&stack.name) }
    }

    /// Makes one finding of those that differ only in their service.
    pub fn join_findings(&mut self) {
        for findings in [&mut self.warnings, &mut self.problems] {
            *findings = joined_by_statement(std::mem::take(findings));
        }
    }

    /// Whether there is nothing to send.
    pub fn is_empty(&self) -> bool {
        let rests =
            |service: &ServicePlan| matches!(service.fate, ServiceAction::Unchanged | ServiceAction::Left);
        self.networks.is_empty()
            && self.project.as_ref().is_none_or(|project| !project.changes_files && project.leaves.is_empty())
            && self.files.is_empty()
            && self.labels.is_empty()
            && self.images.is_empty()
            && self.removals.is_empty()
            && self.services.iter().all(rests)
            && self.unsettled.iter().all(|health| health.condition != Condition::Stopped)
    }
}

/// `web_app and web_db: no node meets …` for two findings with that statement.
fn joined_by_statement(findings: Vec<Finding>) -> Vec<Finding> {
    let with_name = |finding: Finding| {
        let names = Vec::from_iter(finding.service.iter().map(|service| service.name.clone()));
        (names, finding)
    };
    let statement = |(_, finding): &(Vec<String>, Finding)| {
        // The help of the first would get only that service its image.
        if finding.cause == Cause::TakenBack {
            return None;
        }
        Some(finding.service.as_ref().map_or(&finding.message, |service| &service.statement).clone())
    };
    let groups = joined(findings.into_iter().map(with_name), statement, |all, one| all.0.extend(one.0));
    let finding_of_all = |(mut names, first): (Vec<String>, Finding)| {
        names.dedup();
        match &first.service {
            Some(service) => {
                Finding::of_subject(&list(&names), &service.statement, first.help()).caused_by(first.cause)
            }
            None => first,
        }
    };
    groups.into_iter().map(finding_of_all).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_service_that_keeps_its_image_has_its_own_help() {
        let of =
            |name| Finding::of_service(name, "it keeps its image", format!("add `--retry-image {name}`"));
        let kept = ["web_app", "web_db"].map(|name| of(name).caused_by(Cause::TakenBack));
        let helps = Vec::from_iter(joined_by_statement(kept.to_vec()).iter().map(Finding::help));
        assert_eq!(helps, ["add `--retry-image web_app`", "add `--retry-image web_db`"]);
        assert_eq!(joined_by_statement(vec![of("web_app"), of("web_db")]).len(), 1);
    }
}
