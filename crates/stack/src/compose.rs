//! Projects: the stacks that Docker Compose runs on one node.
//!
//! skep merges their files into one [`Document`], and decides which containers are made again. Compose's own sum of a service
//! changes with paths and with its version, so Compose would restart what has not changed.

mod binds;
mod document;
mod note;
mod service;
#[cfg(test)]
mod tests;

use skep_docker::{Member, SwarmSnapshot};
use skep_inventory::Diagnostic;

use crate::convert::{Stack, convert};
use crate::load::Project;

pub use binds::{bind_on_node, local_folder};
pub use document::Document;
pub use note::{Note, ProjectHealth};
pub use service::{ProjectService, Storage, VERSION_LABEL};

/// This and the name of a project are the key of a label of its member. The value has the keys of its services, between commas.
/// So the swarm knows what is lost with a node.
pub const LABEL: &str = "skep.project.";

/// The key of a project's label.
pub fn label_key(project: &str) -> String {
    format!("{LABEL}{project}")
}

/// The members that have the label of a project.
pub fn members<'s>(project: &str, swarm: &'s SwarmSnapshot) -> Vec<&'s Member> {
    swarm.members.iter().filter(|member| member.labels().get(&label_key(project)).is_some()).collect()
}

/// Keeps only the problems that Compose has too. Of the stack, only names, images, mounts, configs and secrets count.
pub fn check(project: &mut Project) -> Stack {
    let (stack, problems) = convert(project, &project.name);
    project.problems.extend(problems.into_iter().filter(Diagnostic::is_error));
    project.problems.retain(|problem| !problem.of_swarm);
    for job in stack.services.iter().filter(|service| service.spec().is_scheduled()) {
        let message = format!("`{}` has a schedule, but skep runs jobs only in the swarm", job.key);
        project.problems.push(Diagnostic::error(&job.place, message, "move it to a stack of the swarm"));
    }
    for service in project.root.nearest("services").entries() {
        if service.value.get("image").is_none()
            && service.value.get("build").is_some()
            && project.is_active(&service.value)
        {
            let message = format!("`{}` has no `image`, and skep builds none", service.key);
            project.problems.push(Diagnostic::error(
                service,
                message,
                "build it, name it in `image`, and run `skep image push`",
            ));
        }
    }
    stack
}
