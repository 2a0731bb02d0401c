//! What a plan removes in addition to services: networks, configs, secrets and images.
//!
//! The label of a stack does not show who has made a config or secret, because `docker stack deploy` and users set it too.
//! Only skep sets [`VERSION_OF`].

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use skep_agent::server::old_images::OldImages;
use skep_docker::{Config, ConfigKind, Network, Service, Spec, SwarmSnapshot, Task, VERSION_OF, of_stack};

use super::convert::Stack;
use super::image::without_digest;
use super::plan::{Planned, Versions};
use super::replaced_images;

/// Something that a plan removes, and that is not a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// What it is.
    pub kind: RemovalKind,
    /// Its name in the swarm. An image has no digest here.
    pub name: String,
    /// Its ID. Empty for an image.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
}

/// What a [`Removal`] is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RemovalKind {
    /// A network of the swarm.
    Network,
    /// A config.
    Config,
    /// A secret.
    Secret,
    /// The old versions of an image, on all nodes.
    Image,
}

impl Removal {
    fn of_file(kind: ConfigKind, file: &Config) -> Self {
        let kind = match kind {
            ConfigKind::Config => RemovalKind::Config,
            ConfigKind::Secret => RemovalKind::Secret,
        };
        Self { kind, name: file.name().to_owned(), id: file.id().to_owned() }
    }

    fn of_network(network: &Network) -> Self {
        Self { kind: RemovalKind::Network, name: network.name().to_owned(), id: network.id().to_owned() }
    }

    /// Whether it is a config or secret.
    pub fn file_kind(&self) -> Option<ConfigKind> {
        match self.kind {
            RemovalKind::Config => Some(ConfigKind::Config),
            RemovalKind::Secret => Some(ConfigKind::Secret),
            RemovalKind::Network | RemovalKind::Image => None,
        }
    }

    /// Whether the files of a stack name it, also as `external`, or it has the content that they want.
    pub fn is_wanted_by(&self, stack: &Stack, versions: &Versions) -> bool {
        let Some(kind) = self.file_kind() else {
            return stack.networks.iter().any(|network| network.name == self.name);
        };
        let is_current = versions.values().any(|version| version.id.as_ref() == Some(&self.id));
        is_current || stack.external_files.contains(&kind.key(&self.name))
    }
}

/// All configs, secrets and networks with the label of a stack.
pub fn whole_stack(stack: &str, swarm: &SwarmSnapshot) -> Vec<Removal> {
    let files = labelled_files(stack, swarm).map(|(kind, file)| Removal::of_file(kind, file));
    files.chain(networks(stack, swarm)).collect()
}

/// The networks of a stack, and those of its configs and secrets that skep has made.
pub fn own_parts(stack: &str, swarm: &SwarmSnapshot) -> Vec<Removal> {
    let files = own_files(stack, swarm).map(|(kind, file)| Removal::of_file(kind, file));
    files.chain(networks(stack, swarm)).collect()
}

/// The configs and secrets that skep has made for a stack, and that no service, rollback or task needs.
pub fn unused_versions(stack: &str, swarm: &SwarmSnapshot) -> Vec<Removal> {
    let tasks = swarm.tasks.iter().filter(|task| !task.has_ended());
    let specs = swarm.services.iter().flat_map(|one| [Some(one.spec()), one.previous()]);
    let templates: Vec<_> = tasks.map(Task::template).chain(specs.flatten().map(Spec::template)).collect();
    // The specifications of a plan have names, but no IDs yet.
    let is_used = |kind, file: &Config| {
        templates.iter().flat_map(|template| template.uses(kind)).any(|(name, _)| name == file.name())
    };
    let unused = own_files(stack, swarm).filter(|(kind, file)| !is_used(*kind, file));
    unused.map(|(kind, file)| Removal::of_file(kind, file)).collect()
}

/// The versions of configs and secrets that are left over once the services of a plan run.
pub fn old_versions(
    stack: &Stack,
    versions: &Versions,
    planned: &Planned,
    swarm: &SwarmSnapshot,
) -> Vec<Removal> {
    let mut unused = unused_versions(&stack.name, &afterwards(planned, swarm));
    unused.retain(|version| !version.is_wanted_by(stack, versions));
    unused
}

/// The images that have versions left over once the services of a plan run.
pub fn old_images(planned: &Planned, swarm: &SwarmSnapshot) -> Vec<Removal> {
    let updated: Vec<_> = planned.work.iter().map(|work| work.name()).collect();
    let old = replaced_images::find(&updated, swarm, &afterwards(planned, swarm));
    let is_replaced = |image: &&str| OldImages::digits(image).is_some_and(|it| old.replaced.contains(it));
    let replaced = replaced_images::earlier(&updated, swarm).into_iter().filter(is_replaced);
    let names: BTreeSet<_> = replaced.map(without_digest).collect();
    names.into_iter().map(|name| Removal { kind: RemovalKind::Image, name, id: String::new() }).collect()
}

/// The swarm after a plan, without the tasks that the plan ends.
fn afterwards(planned: &Planned, swarm: &SwarmSnapshot) -> SwarmSnapshot {
    let changed = planned.work.iter().flat_map(|work| &work.running);
    let ended: Vec<&Service> = changed.chain(&planned.remove).collect();
    let mut after = swarm.clone();
    after.tasks.retain(|task| !ended.iter().any(|service| service.has(task)));
    after.services.retain(|service| !ended.iter().any(|other| other.name() == service.name()));
    for work in &planned.work {
        let previous = if work.replace { None } else { work.running.as_ref() };
        after.services.push(Service::with_specs(&work.spec, previous.map(|it| it.spec())));
    }
    after
}

fn networks(stack: &str, swarm: &SwarmSnapshot) -> impl Iterator<Item = Removal> {
    of_stack(&swarm.networks, stack).map(Removal::of_network)
}

fn labelled_files<'s>(
    stack: &str,
    swarm: &'s SwarmSnapshot,
) -> impl Iterator<Item = (ConfigKind, &'s Config)> {
    let configs = of_stack(&swarm.configs, stack).map(|file| (ConfigKind::Config, file));
    let secrets = of_stack(&swarm.secrets, stack).map(|file| (ConfigKind::Secret, file));
    configs.chain(secrets)
}

fn own_files<'s>(stack: &str, swarm: &'s SwarmSnapshot) -> impl Iterator<Item = (ConfigKind, &'s Config)> {
    labelled_files(stack, swarm).filter(|(_, file)| file.labels().get(VERSION_OF).is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;
    use skep_docker::NAMESPACE;

    use super::*;
    use crate::plan::{ServiceChange, Version};

    fn own(name: &str) -> Value {
        json!({"ID": format!("id-{name}"), "Spec": {"Name": name, "Labels": {NAMESPACE: "web", VERSION_OF: "key"}}})
    }

    fn foreign(name: &str) -> Value {
        json!({"ID": format!("id-{name}"), "Spec": {"Name": name, "Labels": {NAMESPACE: "web"}}})
    }

    /// The service has the secret `vNUMBER`, and that version of its image.
    fn spec(number: u8) -> Value {
        let image = format!("app:1@sha256:{}", number.to_string().repeat(64));
        let container = json!({"Image": image, "Secrets": [{"SecretName": format!("v{number}")}]});
        json!({"Name": "web_app", "TaskTemplate": {"ContainerSpec": container}})
    }

    fn swarm() -> SwarmSnapshot {
        SwarmSnapshot {
            services: vec![json!({"ID": "app", "Spec": spec(2), "PreviousSpec": spec(1)}).into()],
            secrets: vec![
                own("v1").into(),
                own("v2").into(),
                own("spare").into(),
                own("outside").into(),
                foreign("by-hand").into(),
            ],
            networks: vec![json!({"Id": "id-net", "Name": "net", "Labels": {NAMESPACE: "web"}}).into()],
            ..SwarmSnapshot::default()
        }
    }

    fn update(swarm: &SwarmSnapshot) -> Planned {
        let running = swarm.services.first().cloned();
        let work = ServiceChange { spec: spec(3).into(), running, ..ServiceChange::default() };
        Planned { work: vec![work], ..Planned::default() }
    }

    fn names(removals: Vec<Removal>) -> Vec<String> {
        removals.into_iter().map(|removal| removal.name).collect()
    }

    #[test]
    fn a_deployment_removes_only_own_versions_that_nothing_wants() {
        let swarm = swarm();
        let external_files = ["secrets/outside".to_owned()].into();
        let stack = Stack { name: "web".to_owned(), external_files, ..Stack::default() };
        let spare = Version { name: "spare".to_owned(), id: Some("id-spare".to_owned()), text: None };
        let versions = Versions::from([("secrets/spare".to_owned(), spare)]);
        assert_eq!(names(old_versions(&stack, &versions, &update(&swarm), &swarm)), ["v1"]);
        assert_eq!(old_versions(&stack, &versions, &Planned::default(), &swarm), []);
    }

    #[test]
    fn only_the_removal_of_a_whole_stack_takes_what_others_have_made() {
        assert_eq!(names(own_parts("web", &swarm())), ["v1", "v2", "spare", "outside", "net"]);
        assert_eq!(names(whole_stack("web", &swarm())), ["v1", "v2", "spare", "outside", "by-hand", "net"]);
    }

    #[test]
    fn an_image_is_named_if_an_update_leaves_a_version_over() {
        let mut swarm = swarm();
        assert_eq!(names(old_images(&update(&swarm), &swarm)), ["app:1"]);
        swarm.services[0].edit(|json| json["PreviousSpec"] = spec(2));
        assert_eq!(old_images(&update(&swarm), &swarm), []);
    }
}
