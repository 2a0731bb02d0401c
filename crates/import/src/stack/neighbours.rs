//! The other containers of a node that need those of a project. A stopped one counts too, because it may start again.

use skep_base::words::{list, typed_word};
use skep_docker::text;
use skep_plan::cluster::Finding;
use skep_stack::plan::advice;

use super::container::Inspected;
use super::project::Project;
use super::project_networks::BRIDGE;
use super::values::words;

/// The fields that can name another container, and what they take from it.
const NAMESPACES: [(&str, &str); 3] =
    [("NetworkMode", "the network"), ("PidMode", "the processes"), ("IpcMode", "the shared memory")];

impl<'a> Project<'a> {
    /// What other containers would lose if this project became a stack.
    pub(super) fn harmed_neighbours(&self) -> Vec<Finding> {
        let mut found =
            Vec::from_iter(self.local_networks().into_iter().filter_map(|name| self.shared_bridge(name)));
        for neighbour in self.neighbours() {
            found.extend(self.all().filter_map(|own| dependence(neighbour, own)));
        }
        found
    }

    /// What `docker compose run` has left belongs to the project.
    fn neighbours(&self) -> impl Iterator<Item = Inspected<'a>> {
        self.engine.inspected().filter(|one| {
            let is_leftover =
                !one.runs() && one.place_in_compose().is_some_and(|(project, _)| project == self.name);
            !is_leftover && self.container_names().all(|own| own != one.name())
        })
    }

    fn shared_bridge(&self, name: &str) -> Option<Finding> {
        let others =
            Vec::from_iter(self.neighbours().filter(|one| one.networks().any(|(own, _)| own == name)));
        if others.is_empty() || self.network(name)["Driver"] != BRIDGE {
            return None;
        }
        let mut help = format!(
            "on a manager, run `docker network create -d overlay --attachable {}`; start all these containers in that network \
             instead, and import it again",
            typed_word(&format!("{name}-overlay"))
        );
        if !others.iter().any(|one| one.runs()) {
            help += "; or remove the stopped containers, if you do not need them";
        }
        let others = list(&Vec::from_iter(others.into_iter().map(title)));
        Some(advice(format!("it shares the network {name} with {others}, which services cannot join"), help))
    }
}

fn dependence(neighbour: Inspected<'_>, own: Inspected<'_>) -> Option<Finding> {
    let names_it = |field: &str| {
        let named = text(&neighbour.host()[field]).strip_prefix("container:");
        named.is_some_and(|named| named == own.name() || text(&own.container["Id"]).starts_with(named))
    };
    let is_linked =
        words(&neighbour.host()["Links"]).any(|link| link.starts_with(&format!("/{}:", own.name())));
    let what =
        if is_linked { "the address" } else { NAMESPACES.iter().find(|(field, _)| names_it(field))?.1 };
    Some(advice(
        format!("{} uses {what} of {}, which a task cannot give it", title(neighbour), own.name()),
        format!("leave both as they are for as long as you need {}", neighbour.name()),
    ))
}

fn title(container: Inspected<'_>) -> String {
    if container.runs() { container.name().to_owned() } else { format!("{} (stopped)", container.name()) }
}
