//! Finds the services of a project that need new containers.

use std::collections::BTreeMap;

use skep_docker::Container;
use skep_stack::compare::Change;
use skep_stack::compose::{Note, ProjectService};
use skep_stack::health::Condition;
use skep_stack::project::images;

use super::{Deployment, NewerImages, next_follower};

impl Deployment<'_> {
    /// The services that need new containers, with the reasons.
    pub(super) fn outdated(&self) -> BTreeMap<String, Vec<Change>> {
        let own = self
            .wanted
            .services()
            .filter_map(|service| Some((service.key.to_owned(), self.reasons(service)?)));
        let mut outdated = BTreeMap::from_iter(own);
        // A container that starts again has another network than before.
        let mut restarted = Vec::from_iter(outdated.keys().cloned());
        restarted.extend(
            self.wanted
                .services()
                .filter(|service| self.has_left_guests(*service))
                .map(|it| it.key.to_owned()),
        );
        while let Some(follower) = next_follower(&self.wanted, &restarted) {
            restarted.push(follower.key.to_owned());
            outdated.insert(follower.key.to_owned(), reason("it depends on a container that starts again"));
        }
        outdated
    }

    /// Whether its containers are from a deployment that has not come to its end.
    pub(super) fn is_unproven(&self, service: ProjectService<'_>) -> bool {
        let Some(last) = &self.on_node.last else { return false };
        let image = last.memory.image_ids.get(service.key);
        let is_proven = |one: &Container| {
            last.service(service.key).is_some_and(|last| last.describes(one))
                && image.is_none_or(|id| id == one.image_id())
        };
        !self.on_node.of_service(service).into_iter().all(is_proven)
    }

    fn has_left_guests(&self, service: ProjectService<'_>) -> bool {
        let has_guest = |own: &Container| {
            self.on_node.containers.iter().any(|one| one.is_alive() && one.has_network_of(own))
        };
        self.on_node.of_service(service).into_iter().any(|own| !own.is_alive() && has_guest(own))
    }

    /// None if the containers of a service can stay.
    fn reasons(&self, service: ProjectService<'_>) -> Option<Vec<Change>> {
        let containers = self.on_node.of_service(service);
        if self.on_node.replaced_by(service).is_some() {
            return Some(reason("Compose cannot adopt a container that it has not made"));
        }

        let last = self.on_node.last.as_ref().and_then(|last| last.service(service.key));
        let changes = last.map(|last| service.changes(last)).unwrap_or_default();
        if containers.is_empty() {
            let is_done = changes.is_empty() && self.has_finished(service);
            return (service.replicas() > 0 && !is_done).then(Vec::new);
        }
        if self.discards_edit() {
            return Some([changes, reason("its compose file was edited on the node")].concat());
        }
        let is_current = |one: &&Container| {
            service.describes(one) || (changes.is_empty() && last.is_some_and(|last| last.describes(one)))
        };
        if !containers.iter().all(is_current) {
            return Some(if changes.is_empty() {
                reason("it was started from other files, or by another Compose")
            } else {
                changes
            });
        }
        if containers.len() != service.replicas() {
            return Some(reason("it has another number of containers"));
        }
        if containers.iter().any(|one| self.has_lost_its_network(one)) {
            return Some(reason("the container whose network it uses has restarted"));
        }
        let is_chosen =
            self.newer == NewerImages::Take || self.wanted.memory.image_ids.contains_key(service.key);
        if is_chosen { Some(vec![self.other_image(service)?]) } else { None }
    }

    /// The change if new containers would get another image of the node under the same name.
    pub(super) fn other_image(&self, service: ProjectService<'_>) -> Option<Change> {
        let all = &self.on_node.images;
        let next = images::remembered(service, all)
            .or_else(|| all.iter().find(|image| image.is(service.image())))?;
        let old = self.on_node.of_service(service).into_iter().find(|one| one.image_id() != next.id)?;
        let [before, after] = [old.image_id(), &next.id].map(|id| {
            Some(format!("{} ({:.12})", service.written_image(), id.trim_start_matches("sha256:")))
        });
        Some(Change { key: "image".to_owned(), before, after })
    }

    fn has_finished(&self, service: ProjectService<'_>) -> bool {
        let mut all =
            self.on_node.last.iter().flat_map(|last| Note::of(last).judge(self.node, &self.on_node.states));
        all.any(|one| one.key == service.key && one.health.condition == Condition::Finished)
    }

    fn has_lost_its_network(&self, container: &Container) -> bool {
        let is_cut_off =
            self.on_node.states.iter().any(|state| state.id == container.id() && state.is_cut_off);
        let has_owner = self.on_node.containers.iter().any(|other| container.has_network_of(other));
        (is_cut_off && container.is_alive()) || (container.network_owner().is_some() && !has_owner)
    }
}

fn reason(text: &str) -> Vec<Change> {
    vec![Change { key: text.to_owned(), before: None, after: None }]
}
