//! Finds services of which two tasks can write to the same files of a node. Most databases lose data then, without an
//! error.

use std::path::Path;

use skep_agent::backup::folders::is_of_the_host;
use skep_base::words::list;
use skep_docker::Spec;
use skep_inventory::model::Share;
use skep_plan::cluster::local_files::{written_paths, written_volumes};
use skep_plan::cluster::{Finding, Severity};

/// The label of a service whose program is made for several writers.
pub const ALLOWED: &str = "skep.several-writers";

/// Why two tasks can run on one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Overlap {
    Replicas,
    /// An update starts the new task before it stops the old one.
    StartFirst,
}

/// Two tasks of one service, and the files that both can write to.
#[derive(Debug)]
pub struct Writers<'s> {
    service: &'s str,
    overlap: Overlap,
    files: Vec<String>,
}

impl<'s> Writers<'s> {
    /// None if one task writes at a time. Shares are there for several writers, so they do not count.
    pub fn of(spec: &'s Spec, shares: &[Share]) -> Option<Self> {
        let paths = written_paths(spec)
            .filter(|path| !is_of_the_host(path.as_ref()) && !is_on_share(path.as_ref(), shares));
        let overlap = overlap(spec).filter(|_| spec.labels().get(ALLOWED) != Some("true"))?;
        // The new task of an update has the slot of the old one.
        let is_its_own = |name: &str| {
            name.contains(".Task.ID")
                || name.contains(".Task.Name")
                || (name.contains(".Task.Slot") && !spec.may_start_first())
        };
        let files = written_volumes(spec).chain(paths).filter(|name| !is_its_own(name));
        let files: Vec<_> = files.map(str::to_owned).collect();
        (!files.is_empty()).then(|| Self { service: spec.name(), overlap, files })
    }

    /// The volumes and paths that both tasks can write to.
    pub fn files(&self) -> &[String] {
        &self.files
    }

    /// Whether the second task only exists during an update.
    pub fn meet_only_in_updates(&self) -> bool {
        self.overlap == Overlap::StartFirst
    }

    /// The key of a service in a compose file that causes it.
    pub(crate) fn key(&self) -> &'static str {
        match self.overlap {
            Overlap::Replicas => "deploy.replicas",
            Overlap::StartFirst => "deploy.update_config.order",
        }
    }

    pub(crate) fn message(&self) -> String {
        let files: Vec<_> = self.files.iter().map(|name| format!("`{name}`")).collect();
        let when = match self.overlap {
            Overlap::Replicas => "",
            Overlap::StartFirst => "during an update with `start-first`, ",
        };
        format!("{when}two tasks can write to {} on one node, which destroys most databases", list(&files))
    }

    /// What to write into its compose file.
    pub(crate) fn help(&self) -> String {
        let line = match self.overlap {
            Overlap::Replicas => "replicas: 1",
            Overlap::StartFirst => "order: stop-first",
        };
        format!(
            "write `{line}` in its file, or `:ro` if it only reads; if its program is made for that, add `{ALLOWED}: \"true\"` to `deploy.labels`"
        )
    }

    /// The error of a plan that would start the second task.
    pub fn refused(&self) -> Finding {
        Finding::of_service(self.service, self.message(), self.help())
    }

    /// The warning about a service of the swarm. Its command restarts no task.
    pub fn running(&self) -> Finding {
        let command = match self.overlap {
            Overlap::Replicas => format!("docker service scale {}=1", self.service),
            Overlap::StartFirst => {
                format!(
                    "docker service update --update-order stop-first --rollback-order stop-first {}",
                    self.service
                )
            }
        };
        let copies = match self.overlap {
            Overlap::Replicas => {
                "; tasks on different nodes have written different copies, which `skep volume ls` lists"
            }
            Overlap::StartFirst => "",
        };
        Finding {
            remedy: vec![format!("on a manager, run `{command}`, and {}{copies}", self.help())],
            ..self.refused().counted_as(Severity::Warning)
        }
    }
}

/// Whether a path of a node is in a mounted share.
pub(crate) fn is_on_share(path: &Path, shares: &[Share]) -> bool {
    shares.iter().filter_map(|share| share.mount.as_ref()).any(|mount| path.starts_with(&mount.at))
}

fn overlap(spec: &Spec) -> Option<Overlap> {
    let is_alone =
        spec.tasks_per_node() == Some(1) || spec.ports().any(|port| port.on_host && port.is_fixed());
    match spec.tasks_at_once() {
        _ if is_alone => None,
        Some(0) => None,
        Some(2..) => Some(Overlap::Replicas),
        _ => spec.may_start_first().then_some(Overlap::StartFirst),
    }
}

#[cfg(test)]
mod tests {
    use skep_inventory::{Surroundings, read};

    use super::*;
    use crate::convert::convert;
    use crate::load::Project;

    #[test]
    fn two_tasks_on_one_node_are_found_unless_each_has_its_own_files() {
        use Overlap::{Replicas, StartFirst};
        let inventory = "nodes: {n1: {address: n1, role: manager}}\nshares: {s: {from: 'nas:/s', mount: {at: /mnt/shared}}}";
        let shares =
            read("c.yml".as_ref(), inventory, &Surroundings::of("c.yml".as_ref())).unwrap().inventory.shares;
        let first = "update_config: {order: start-first}";
        for (volume, deploy, expected) in [
            ("data:/db", "replicas: 2", Some(Replicas)),
            ("/srv/db:/db", "replicas: 3", Some(Replicas)),
            ("data:/db", first, Some(StartFirst)),
            ("data:/db", "mode: global, rollback_config: {order: start-first}", Some(StartFirst)),
            ("slot:/db", first, Some(StartFirst)),
            ("slot:/db", "replicas: 2", None),
            ("data:/db", "replicas: 1", None),
            ("data:/db", "mode: global", None),
            ("data:/db:ro", "replicas: 2", None),
            ("/db", "replicas: 2", None),
            ("/mnt/shared/a:/db", "replicas: 2", None),
            ("/var/run/docker.sock:/s", "replicas: 2", None),
            ("data:/db", "replicas: 2, placement: {max_replicas_per_node: 1}", None),
            ("data:/db", "replicas: 2, labels: {skep.several-writers: 'true'}", None),
        ] {
            let text = format!(
                "services: {{db: {{image: 'localhost/db:1', volumes: ['{volume}'], deploy: {{{deploy}}}}}}}\n\
                 volumes: {{data: , slot: {{name: 'db-{{{{.Task.Slot}}}}'}}}}"
            );
            let (stack, _) = convert(&Project::of_text(&text, Default::default()), "t");
            let found = Writers::of(Spec::of(&stack.services[0].spec), &shares);
            assert_eq!(found.map(|found| found.overlap), expected, "{text}");
        }
    }
}
