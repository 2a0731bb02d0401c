//! The one compose file that a node gets for a project. It has no variables, and names only paths of the node.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Value, json};
use skep_agent::facts::projects::FOLDER;
use skep_agent::mask::is_secret_name;
use skep_agent::resource::file::sha256;
use skep_docker::{COMPOSE_HASH, ConfigKind, Container, items, text};
use skep_inventory::model::Placed;
use skep_plan::plan::placed::on_nodes;

use super::for_compose;
use super::service::{ProjectService, VERSION_LABEL};
use crate::load::{Project, seccomp_file};
use crate::placed;
use crate::project::Memory;

/// The key of skep's own part, which Compose ignores.
pub(crate) const OWN: &str = "x-skep";
const VERSION: u64 = 1;

/// A project as Compose reads it on its node.
#[derive(Clone)]
pub struct Document {
    pub(crate) json: Value,
    /// The configs and secrets that were read, by their paths on the node.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    /// What skep knows about it beyond its compose file.
    pub memory: Memory,
}

/// Leaves out all but the name, because it has secrets.
impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Document").field("name", &self.name()).finish_non_exhaustive()
    }
}

impl Document {
    /// That of the user's files, still without the content of configs and secrets.
    pub fn of(project: &Project, placed: &[Placed]) -> Self {
        let mut json = for_compose::json(project);
        json[OWN] = json!({"version": VERSION});
        values_mut(&mut json, "services").for_each(|service| label_placed(service, placed));
        for network in values_mut(&mut json, "networks") {
            retain(network, |_, value| *value != json!({}));
        }
        let mut document = Self { json, files: BTreeMap::new(), memory: Memory::default() };
        document.order_guests();
        document.add_seccomp_profiles(project);
        document
    }

    /// Reads the file of a node. None if it is damaged, or from a newer skep.
    pub fn read(text: &[u8]) -> Option<Self> {
        let mut json: Value = serde_json::from_slice(text).ok()?;
        let memory = json.get_mut(OWN)?.as_object_mut()?.remove("memory");
        let memory = serde_json::from_str(memory.as_ref().and_then(Value::as_str).unwrap_or("{}")).ok()?;
        (json[OWN]["version"] == VERSION).then(|| Self { json, files: BTreeMap::new(), memory })
    }

    /// The text of that file.
    pub fn text(&self) -> String {
        let mut json = self.json.clone();
        if self.memory != Memory::default() {
            // Compose looks for variables in all texts, and a path may have a dollar sign.
            json[OWN]["memory"] = json!(self.memory).to_string().replace('$', "\\u0024").into();
        }
        format!("{json:#}\n")
    }

    /// The name of the project.
    pub fn name(&self) -> &str {
        text(&self.json["name"])
    }

    /// Its services.
    pub fn services(&self) -> impl Iterator<Item = ProjectService<'_>> {
        entries(&self.json["services"]).map(|(key, json)| ProjectService { key, json, document: self })
    }

    /// One of them.
    pub fn service(&self, key: &str) -> Option<ProjectService<'_>> {
        self.services().find(|service| service.key == key)
    }

    /// The configs and secrets, by their paths on the node.
    pub fn files(&self) -> &BTreeMap<String, Vec<u8>> {
        &self.files
    }

    /// Gives a config or secret its content, if a service uses it.
    pub fn set_content(&mut self, kind: ConfigKind, name: &str, content: &[u8]) {
        let declared = entries(&self.json[kind.section()]).find(|(_, object)| object["name"] == name);
        let Some(key) = declared.map(|(key, _)| key.to_owned()) else { return };
        self.json[kind.section()][key] = json!({"file": self.add_file(content)});
    }

    /// Takes out all other services.
    pub fn retain_services(&mut self, keeps: impl Fn(&str) -> bool) {
        retain(&mut self.json["services"], |key, _| keeps(key));
    }

    /// Labels each service with its sum. So its containers show from what they were made, also after a run was killed.
    pub fn label_versions(&mut self) {
        for (key, sum) in
            Vec::from_iter(self.services().map(|service| (service.key.to_owned(), service.sum())))
        {
            self.json["services"][key]["labels"][VERSION_LABEL] = sum.into();
        }
    }

    /// Notes the containers that are as this file says, whatever their labels are.
    pub fn adopt(&mut self, containers: &[&Container]) {
        let mut ids = Vec::from_iter(containers.iter().map(|container| mark(container)));
        ids.sort_unstable();
        ids.dedup();
        self.json[OWN]["adopted"] = ids.into();
    }

    /// Whether skep has made or adopted a container of the project.
    pub fn owns(&self, container: &Container) -> bool {
        container.labels().get(VERSION_LABEL).is_some() || self.has_adopted(container)
    }

    pub(crate) fn has_adopted(&self, container: &Container) -> bool {
        items(&self.json[OWN]["adopted"]).any(|id| id == container.id() || id == mark(container))
    }

    /// The names of the networks or volumes that must exist already.
    pub fn external(&self, section: &str) -> Vec<&str> {
        let external = entries(&self.json[section]).filter(|(_, object)| object["external"] == true);
        external.map(|(_, object)| text(&object["name"])).collect()
    }

    /// The names of its own networks or volumes that had other settings before. An engine cannot change those.
    pub fn redefined(&self, section: &str, before: &Self) -> Vec<&str> {
        let is_own = |object: &&Value| object["external"] != true;
        let differs = |new: &&Value| {
            let mut old = entries(&before.json[section]).map(|(_, old)| old).filter(is_own);
            old.any(|old| old["name"] == new["name"] && old != *new)
        };
        let own = entries(&self.json[section]).map(|(_, new)| new).filter(is_own);
        own.filter(differs).map(|object| text(&object["name"])).collect()
    }

    /// The texts that no message may repeat.
    pub fn secrets(&self) -> Vec<String> {
        let files =
            entries(&self.json["secrets"]).filter_map(|(_, secret)| self.files.get(text(&secret["file"])));
        let variables = self.services().flat_map(|service| entries(&service.json["environment"]));
        let variables = variables.filter(|(name, _)| is_secret_name(name)).map(|(_, value)| unescaped(value));
        files.map(|content| String::from_utf8_lossy(content).into_owned()).chain(variables).collect()
    }

    /// A file has the name of its content, so the last version of the project keeps its own files.
    fn add_file(&mut self, content: &[u8]) -> String {
        let path = format!("{FOLDER}/{}/files/{}", self.name(), sha256(content));
        self.files.insert(path.clone(), content.to_vec());
        path
    }

    /// Compose does not know that `network_mode: container:NAME` may name another service.
    fn order_guests(&mut self) {
        for service in self.clone().services() {
            if let Some(host) = service.named_host().filter(|host| service.json["depends_on"][host].is_null())
            {
                self.json["services"][service.key]["depends_on"][host] =
                    json!({"condition": "service_started"});
            }
        }
    }

    fn add_seccomp_profiles(&mut self, project: &Project) {
        for service in project.root.nearest("services").entries() {
            let Some(options) = service.value.get("security_opt") else { continue };
            for (place, option) in options.items().iter().enumerate() {
                let profile =
                    seccomp_file(option).and_then(|file| project.seccomp_profiles.get(&project.path(&file)));
                if let Some(profile) = profile
                    && project.is_active(&service.value)
                {
                    let option = format!("seccomp:{}", self.add_file(profile.as_bytes()));
                    self.json["services"][&service.key]["security_opt"][place] = option.into();
                }
            }
        }
    }
}

/// The name that Compose gives to the image of a service without `image`.
pub(crate) fn built_name(project: &str, key: &str) -> String {
    format!("{project}-{key}")
}

/// Compose's sum also fits a container that the user has made again from the same files.
fn mark(container: &Container) -> &str {
    container.labels().get(COMPOSE_HASH).unwrap_or(container.id())
}

/// A service that binds placed files changes together with them.
fn label_placed(service: &mut Value, placed: &[Placed]) {
    let binds = items(&service["volumes"]).filter(|mount| mount["type"] == "bind");
    let versions =
        Vec::from_iter(binds.filter_map(|bind| on_nodes(placed, unescaped(&bind["source"]).as_ref())?.1));
    if !versions.is_empty() {
        service["labels"][placed::LABEL] = versions.join("-").into();
    }
}

pub(crate) fn entries(map: &Value) -> impl Iterator<Item = (&str, &Value)> {
    map.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

/// A text or a number as the container gets it.
pub(crate) fn unescaped(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), |text| text.replace("$$", "$"))
}

fn values_mut<'j>(json: &'j mut Value, section: &str) -> impl Iterator<Item = &'j mut Value> {
    json.get_mut(section).and_then(Value::as_object_mut).into_iter().flat_map(|map| map.values_mut())
}

pub(crate) fn retain(map: &mut Value, keeps: impl Fn(&str, &Value) -> bool) {
    if let Some(map) = map.as_object_mut() {
        map.retain(|key, value| keeps(key, value));
    }
}
