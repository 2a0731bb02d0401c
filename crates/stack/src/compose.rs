//! Projects: the stacks that Docker Compose runs on one node.
//!
//! skep merges their files into one [`Document`], and decides which containers are made again. Compose's own sum of a service
//! changes with paths and with its version, so Compose would restart what has not changed.

mod binds;
pub(crate) mod document;
mod for_compose;
mod note;
mod service;
#[cfg(test)]
mod tests;

use skep_docker::{Member, SwarmSnapshot};
use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, Severity};

use crate::convert::{Stack, convert};
use crate::load::Project;

pub use binds::{bind_on_node, local_folder};
pub use document::Document;
pub use note::{Note, ProjectHealth};
pub use service::{ProjectService, Storage, VERSION_LABEL};

/// This and the name of a project are the key of a label of its member. The value has the keys of its services, between commas.
/// So the swarm knows what is lost with a node.
pub const LABEL: &str = skep_docker::PROJECT_ON_NODE;

/// The key of a project's label.
pub fn label_key(project: &str) -> String {
    format!("{LABEL}{project}")
}

/// The members that have the label of a project.
pub fn members<'s>(project: &str, swarm: &'s SwarmSnapshot) -> Vec<&'s Member> {
    swarm.members.iter().filter(|member| member.labels().get(&label_key(project)).is_some()).collect()
}

/// Keeps only the errors that skep must judge itself. Of the stack, only names, images, mounts, configs and secrets count.
pub fn check(project: &mut Project) -> Stack {
    name_built_images(project);
    let (stack, mut doubts) = convert(project, &project.name);
    doubts.retain(|doubt| doubt.is_error() && !doubt.of_swarm);
    // Compose knows more keys and values than skep, so the plan asks it.
    if !stack.services.is_empty() {
        doubts.iter_mut().for_each(|doubt| doubt.severity = Severity::Warning);
    }
    project.problems.retain(|problem| !problem.of_swarm);
    project.problems.extend(doubts);
    for job in stack.services.iter().filter(|service| service.spec().is_scheduled()) {
        let message = format!("`{}` has a schedule, but skep runs jobs only in the swarm", job.key);
        project.problems.push(Diagnostic::error(&job.place, message, "move it to a stack of the swarm"));
    }
    stack
}

fn name_built_images(project: &mut Project) {
    for service in project.root.get_mut("services").into_iter().flat_map(Yaml::entries_mut) {
        if service.value.get("image").is_none() && service.value.get("build").is_some() {
            service
                .value
                .set("image", Yaml::text(document::built_name(&project.name, &service.key), &service.place));
        }
    }
}
