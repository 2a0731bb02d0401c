//! Finds the Compose projects and single containers of a node, and writes a stack that replaces one.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_docker::compare::without_defaults;
use skep_docker::{COMPOSE_PROJECT, IMAGE, Labels, NODE_LABEL, Spec, SwarmSnapshot, text};
use skep_inventory::model::{Inventory, NodeName};
use skep_stack::image::Image;
use skep_stack::plan::Images;
use skep_stack::replaces::{self, Replaced};

use super::container::Inspected;
use super::project_networks::TRAEFIK_NETWORK;
use super::values::{items, words};
use super::{Imported, Writer};
use crate::document::Part;

const STARTED: &str = "service_started";
const HEALTHY: &str = "service_healthy";

/// What the engine of a node has besides tasks.
#[derive(Debug, Clone)]
pub struct Engine {
    /// Its node.
    pub node: NodeName,
    /// The answer to `/info`.
    pub info: Value,
    /// All details of each container.
    pub containers: Vec<Value>,
    /// All details of their images, by ID.
    pub images: BTreeMap<String, Value>,
    /// The files that containers have changed outside their volumes, by the containers' names.
    pub changes: BTreeMap<String, Value>,
    /// The answer to `/networks`.
    pub networks: Vec<Value>,
    /// The answer to `/volumes`.
    pub volumes: Value,
}

/// A Compose project or a single container, of which something runs.
pub struct Project<'a> {
    /// The name of the project or the container.
    pub name: &'a str,
    /// Its engine.
    pub engine: &'a Engine,
    pub(super) inventory: &'a Inventory,
    /// The containers of each service. Those that run come first.
    pub(super) services: BTreeMap<String, Vec<Inspected<'a>>>,
}

impl Engine {
    /// Its projects and single containers, by name.
    pub fn projects<'a>(&'a self, inventory: &'a Inventory) -> Vec<Project<'a>> {
        let mut all: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
        for container in self.inspected().filter(|one| one.label("com.docker.compose.oneoff") != Some("True"))
        {
            let project = container.place_in_compose();
            let (name, service) = project.unwrap_or((container.name(), container.name()));
            let services = all.entry((name, project.is_none())).or_default();
            services.entry(plain_name(service)).or_default().push(container);
        }
        let project = |((name, _), mut services): ((&'a str, bool), BTreeMap<_, Vec<Inspected<'a>>>)| {
            services.values_mut().for_each(|own| own.sort_by_key(|one| (!one.runs(), one.name())));
            Project { name, engine: self, inventory, services }
        };
        all.into_iter().map(project).filter(|project| project.all().any(Inspected::runs)).collect()
    }

    pub(super) fn inspected(&self) -> impl Iterator<Item = Inspected<'_>> {
        self.containers.iter().map(|container| Inspected {
            container,
            image: self.images.get(text(&container["Image"])).unwrap_or(&Value::Null),
        })
    }
}

/// The name with only the signs that a stack or a service may have.
pub fn plain_name(name: &str) -> String {
    let plain = name.replace(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_', "-");
    Some(plain.trim_matches(['-', '_'])).filter(|rest| !rest.is_empty()).unwrap_or("app").to_owned()
}

impl<'a> Project<'a> {
    /// The names of its services.
    pub fn service_names(&self) -> Vec<&str> {
        self.services.keys().map(String::as_str).collect()
    }

    /// The names of its containers.
    pub fn container_names(&self) -> impl Iterator<Item = &'a str> {
        self.all().map(Inspected::name)
    }

    /// The names of its images.
    pub fn images(&self) -> Vec<&'a str> {
        self.each().map(|(_, first)| first.image_name()).collect()
    }

    /// Writes a stack from the containers. `registries` says what the names of their images stand for today.
    pub fn import(&self, stack: &str, registries: &Images) -> Imported {
        let swarm = SwarmSnapshot::default();
        let mut writer = Writer::new(stack, &swarm);
        let key_of = |network: &str| self.network_key(network);
        let services = self.each().map(|(key, first)| {
            let more = [
                ("networks", self.attachments(key, &key_of)),
                ("devices", first.devices()),
                ("depends_on", self.dependencies(first)),
            ];
            let mut spec = self.specification(stack, key, registries);
            if let Some(network) = self.network_for_traefik(stack, first, &key_of) {
                spec["TaskTemplate"]["ContainerSpec"]["Labels"][TRAEFIK_NETWORK] = network.into();
            }
            (key, writer.of_container(key, &spec).with(more))
        });
        let services = Part::map(Vec::from_iter(services));
        writer.imported.warnings = self.warnings(stack);
        writer.imported.warnings.extend(self.copied_secrets());
        writer.finish(services, Part::map(self.declarations(stack, &key_of)))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = Inspected<'a>> {
        self.services.values().flatten().copied()
    }

    /// Each service with the container that stands for it.
    pub(super) fn each(&self) -> impl Iterator<Item = (&str, Inspected<'a>)> {
        self.services.iter().map(|(key, containers)| (key.as_str(), containers[0]))
    }

    /// The service without its networks and devices. Its names lead straight to its containers, as they did before, and
    /// that also works on kernels without IP_VS.
    pub(super) fn specification(&self, stack: &str, key: &str, registries: &Images) -> Value {
        let (containers, first) = (&self.services[key], self.services[key][0]);
        let policy = |one: &Inspected<'_>| {
            if first.runs() && !one.runs() { replaces::STOPPED.to_owned() } else { one.restart_policy() }
        };
        let policies = Vec::from_iter(containers.iter().map(|one| (one.name(), policy(one))));
        let label = replaces::label(policies.iter().map(|(name, restart)| Replaced { name, restart }));
        let image = same_image(first, registries);
        let mut task = first.task(&image, self.engine, self.inventory);
        task["ContainerSpec"]["Mounts"] = first.mounts(|name| self.volume_options(stack, name)).into();
        task["Placement"] =
            json!({"Constraints": [format!("node.labels.{NODE_LABEL} == {}", self.engine.node)]});
        json!({
            "Name": format!("{stack}_{key}"),
            "Labels": {IMAGE: image, replaces::LABEL: label},
            "Mode": {"Replicated": {"Replicas": containers.iter().filter(|one| one.runs()).count()}},
            "EndpointSpec": {"Mode": "dnsrr", "Ports": first.ports()},
            "TaskTemplate": task,
        })
    }

    /// A volume belongs to the stack if the project has made it, or if a node could make it again from its options.
    fn volume_options(&self, stack: &str, name: &str) -> Value {
        let found = items(&self.engine.volumes["Volumes"]).find(|volume| volume["Name"] == name);
        let volume = found.unwrap_or(&Value::Null);
        let mut options = json!({});
        if Labels::of(volume).get(COMPOSE_PROJECT) == Some(self.name) {
            options["Labels"] = json!({skep_docker::NAMESPACE: stack});
        }
        let has_options = volume["Options"].as_object().is_some_and(|all| !all.is_empty());
        if has_options || volume["Driver"].as_str().is_some_and(|driver| driver != "local") {
            options["DriverConfig"] = json!({"Name": volume["Driver"], "Options": volume["Options"]});
        }
        options
    }

    pub(super) fn dependencies(&self, container: Inspected<'_>) -> Part {
        let mut all = self.noted_dependencies(container);
        all.extend(self.awaited_health(container));
        if all.values().all(|condition| *condition == STARTED) {
            return Part::list(all.keys().map(|key| Part::text(key)));
        }
        conditions(all)
    }

    /// In a swarm, the name of a service with a health check resolves only once it is healthy.
    pub(super) fn awaited_health(&self, container: Inspected<'_>) -> BTreeMap<String, &'static str> {
        let has_check =
            |key: &String| self.services[key][0].runs() && self.services[key][0].health_check().is_some();
        let noted = self.noted_dependencies(container).into_iter();
        noted
            .filter(|(key, condition)| *condition == STARTED && has_check(key))
            .map(|(key, _)| (key, HEALTHY))
            .collect()
    }

    /// Compose notes them as `db:service_healthy:false,cache:service_started:false`.
    fn noted_dependencies<'c>(&self, container: Inspected<'c>) -> BTreeMap<String, &'c str> {
        let one = |item: &'c str| {
            let mut words = item.split(':');
            let key = plain_name(words.next()?);
            self.services.contains_key(&key).then(|| (key, words.next().unwrap_or(STARTED)))
        };
        let noted = container.label("com.docker.compose.depends_on").unwrap_or_default();
        noted.split_terminator(',').filter_map(one).collect()
    }
}

/// The long form of `depends_on`.
pub(super) fn conditions(all: BTreeMap<String, &str>) -> Part {
    Part::map(all.into_iter().map(|(key, when)| (key, Part::map([("condition", Part::text(when))]))))
}

impl Writer<'_> {
    pub(super) fn of_container(&mut self, key: &str, spec: &Value) -> Part {
        self.service(
            key,
            Spec::of(spec),
            without_defaults(Spec::of(spec), &BTreeMap::new(), &[], str::to_owned).json(),
        )
    }
}

/// The name of the image. It gets a digest if it stands for another image by now: a new version may convert its files, and
/// the old container could not read them.
fn same_image(container: Inspected<'_>, registries: &Images) -> String {
    let (name, wanted) = (container.image_name(), Image::read(container.image_name()));
    let own = words(&container.image["RepoDigests"])
        .map(Image::read)
        .filter(|it| it.repository() == wanted.repository());
    let digests = Vec::from_iter(own.filter_map(|it| it.digest));
    let is_current = match registries.get(name) {
        Some(Ok(found)) => digests.contains(&found.digest),
        _ => words(&container.image["RepoTags"]).any(|tag| Image::read(tag).familiar() == wanted.familiar()),
    };
    match digests.first() {
        Some(digest) if !is_current && wanted.digest.is_none() => format!("{name}@{digest}"),
        _ => name.to_owned(),
    }
}

#[cfg(test)]
mod tests;
