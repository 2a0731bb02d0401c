//! Converts a project to the engine's specifications of services, networks, configs and secrets.
//!
//! Names and labels are those of `docker stack`, so Docker's command and similar tools see the stack and find no
//! difference.

mod container;
mod deploy;
mod files;
#[cfg(test)]
mod key_table;
mod mounts;
mod networks;
mod ports;
mod read;
mod refused;
mod schedule;
mod security;
mod service;
mod templates;
mod traefik;
mod unsupported;

use std::collections::BTreeSet;

use serde_json::Value;
use skep_docker::{ConfigKind, NAMESPACE};
use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, Location};

pub use files::{Content, FileObject};
pub use networks::Network;
pub use service::Service;
pub use templates::literal;

use super::load::Project;
use super::risks::Risk;
use read::{Problems, Section};

/// A stack as its files describe it.
#[derive(Debug, Clone, Default)]
pub struct Stack {
    /// Its name.
    pub name: String,
    /// Its services, by name.
    pub services: Vec<Service>,
    /// The networks that its services use.
    pub networks: Vec<Network>,
    /// The configs that its services use.
    pub configs: Vec<FileObject>,
    /// The secrets that its services use.
    pub secrets: Vec<FileObject>,
    /// The configs and secrets that the files call `external`, also unused ones, by [`ConfigKind::key`].
    pub external_files: BTreeSet<String>,
    /// What its deployment must not bring about. [`crate::risks::add`] finds it.
    pub risks: Vec<Risk>,
}

/// Converts a project to a stack. Also returns its problems, such as keys that have no effect in a swarm.
pub fn convert(project: &Project, name: &str) -> (Stack, Vec<Diagnostic>) {
    let problems = Problems::default();
    let top = Section { node: &project.root, problems: &problems }.open(&project.root, &TOP);
    let stack = Context { project, top, stack: name }.stack();
    (stack, problems.into_inner())
}

/// The keys at the top of a file.
const TOP: [&str; 8] = ["version", "name", "services", "networks", "volumes", "configs", "secrets", "models"];

/// The data that the conversion needs.
struct Context<'p> {
    project: &'p Project,
    top: Section<'p>,
    stack: &'p str,
}

impl<'p> Context<'p> {
    fn stack(&self) -> Stack {
        let mut stack = Stack { name: self.stack.to_owned(), ..Stack::default() };
        if self.top.get("services").is_none() {
            let help = "a compose file has its services under `services:`, each with an `image`";
            self.top.refuse(self.top.node, "there are no services here", help);
            return stack;
        }
        stack.services =
            self.top.entries("services").iter().filter_map(|entry| self.service(entry)).collect();
        stack.services.sort_by(|one, other| one.key.cmp(&other.key));
        stack.networks = self.networks(&stack);
        stack.configs = self.files(ConfigKind::Config, &stack);
        stack.secrets = self.files(ConfigKind::Secret, &stack);
        stack.external_files =
            ConfigKind::ALL.into_iter().flat_map(|kind| self.external_files(kind)).collect();
        self.check_dependencies(&stack);
        refused::shared_ports(&stack.services, self.top);
        stack
    }

    fn scope(&self, key: &str) -> String {
        format!("{}_{key}", self.stack)
    }

    /// The `labels` of a section, with the label of the stack.
    fn labels(&self, section: Section<'_>) -> Value {
        let mut labels = section.options("labels");
        labels[NAMESPACE] = self.stack.into();
        labels
    }

    /// The declaration of a network, volume, config or secret. None if the file does not declare it.
    fn declared(&self, section: &str, key: &str) -> Option<&'p Yaml> {
        self.top.get(section)?.get(key)
    }

    /// The name in the swarm of a network, volume, config or secret, and whether it is external. The key `external` is
    /// a boolean or `{name: NAME}`.
    fn name(&self, key: &str, declared: Section<'_>) -> (String, bool) {
        let named = declared.text("name");
        let external = match declared.get("external").and_then(Yaml::as_map) {
            Some(_) => Some(declared.part("external", &["name"]).text("name")),
            None => (declared.boolean("external") == Some(true)).then_some(None),
        };
        match external {
            Some(name) => (named.or(name).unwrap_or_else(|| key.to_owned()), true),
            None => (named.unwrap_or_else(|| self.scope(key)), false),
        }
    }

    /// The same name, without reporting problems again.
    fn known_name(&self, key: &str, node: &Yaml) -> String {
        self.name(key, Section { node, problems: &Problems::default() }).0
    }

    fn check_dependencies(&self, stack: &Stack) {
        for service in &stack.services {
            for (needed, place) in &service.after {
                if !stack.services.iter().any(|other| other.key == *needed) {
                    let message =
                        format!("`{}` depends on `{needed}`, which is not in the stack", service.key);
                    self.top.warn(place, message, "the service starts without waiting for it");
                }
            }
        }
    }

    /// Checks that engines accept the name of a service, network, config or secret.
    fn check_name(&self, name: &str, what: &str, place: &Location) {
        let (longest, signs) = if ["config", "secret"].contains(&what) { (64, "-_.") } else { (63, "-_") };
        let is_sign = |c: char| signs.contains(c);
        if name.len() > longest {
            let message = format!("the {what} would be named `{name}`, which has {} characters", name.len());
            let help = format!("at most {longest} are possible; give the {what} or the stack a shorter name");
            self.top.refuse(place, message, help);
        } else if name.trim_matches(is_sign) != name
            || !name.chars().all(|c| c.is_ascii_alphanumeric() || is_sign(c))
        {
            let message = format!("the {what} would be named `{name}`, which engines refuse");
            let help = format!("use letters without accents and digits, with only `{signs}` between them");
            self.top.refuse(place, message, help);
        }
    }
}

#[cfg(test)]
mod tests;
