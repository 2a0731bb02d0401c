//! Converts a project to the engine's specifications of services, networks, configs and secrets.
//!
//! Names and labels are those of `docker stack`, so Docker's command and similar tools see the stack and find no
//! difference.

mod container;
mod deploy;
mod files;
mod mounts;
mod networks;
mod ports;
mod read;
mod refused;
mod service;
mod templates;
mod traefik;
mod unsupported;

use serde_json::{Map, Value};

pub use files::{Content, FileObject};
pub use networks::Network;
pub use service::Service;

use super::load::Project;
use super::source::Problem;
use super::tree::{Entry, Node, Place};
use read::{Problems, Section};

/// The label that everything in a stack has. Its value is the name of the stack.
pub const NAMESPACE: &str = "com.docker.stack.namespace";

/// The label with the image of a service, as written in the compose file.
pub const IMAGE: &str = "com.docker.stack.image";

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
}

/// Converts a project to a stack. Also returns its problems, such as keys that have no effect in a swarm.
pub fn convert(project: &Project, name: &str) -> (Stack, Vec<Problem>) {
    const TOP: [&str; 8] =
        ["version", "name", "services", "networks", "volumes", "configs", "secrets", "models"];
    let mut problems = Vec::new();
    let top = Section::new(&project.root, &TOP, &mut problems);
    let mut stack = Stack { name: name.to_owned(), ..Stack::default() };
    let Some(services) = top.get("services") else {
        let help = "a compose file has its services under `services:`, each with an `image`";
        problems.push(Problem::refused(&project.root.place, "there are no services here", help));
        return (stack, problems);
    };
    let context = Context { project, top, stack: name };
    for entry in entries(services, &mut problems) {
        if let Some(service) = context.service(entry, &mut problems) {
            stack.services.push(service);
        }
    }
    stack.services.sort_by(|one, other| one.key.cmp(&other.key));
    stack.networks = context.networks(&stack, &mut problems);
    stack.configs = context.files("configs", &stack, &mut problems);
    stack.secrets = context.files("secrets", &stack, &mut problems);
    check_dependencies(&stack, &mut problems);
    refused::shared_ports(&stack.services, &mut problems);
    (stack, problems)
}

/// The data that the conversion needs.
struct Context<'p> {
    project: &'p Project,
    top: Section<'p>,
    stack: &'p str,
}

impl<'p> Context<'p> {
    fn scope(&self, key: &str) -> String {
        format!("{}_{key}", self.stack)
    }

    /// The user's own labels, with the label of the stack.
    fn labels(&self, own: Vec<(String, Option<String>)>) -> Value {
        let mut labels: Map<String, Value> =
            own.into_iter().map(|(name, value)| (name, value.unwrap_or_default().into())).collect();
        labels.insert(NAMESPACE.to_owned(), self.stack.into());
        labels.into()
    }

    /// The declaration of a network, volume, config or secret. None if the file does not declare it.
    fn declared(&self, section: &str, key: &str) -> Option<&'p Node> {
        self.top.get(section)?.get(key)
    }
}

/// The entries of a mapping. Adds a problem if the node is not a mapping.
fn entries<'n>(node: &'n Node, problems: &mut Problems) -> &'n [Entry] {
    match node.as_map() {
        Some(map) => &map.0,
        None => {
            problems.push(read::wrong(node, "a mapping", "write each name on a line of its own, indented"));
            &[]
        }
    }
}

fn check_dependencies(stack: &Stack, problems: &mut Problems) {
    for service in &stack.services {
        for (needed, place) in &service.after {
            if !stack.services.iter().any(|other| other.key == *needed) {
                let message = format!("`{}` depends on `{needed}`, which is not in the stack", service.key);
                problems.push(Problem::warning(place, message, "the service starts without waiting for it"));
            }
        }
    }
}

/// Reads `external: true` or `external: {name: NAME}`. None if the section is not external. The inner value is the
/// name.
fn external(section: Section<'_>, problems: &mut Problems) -> Option<Option<String>> {
    let node = section.get("external")?;
    if node.as_map().is_some() {
        return Some(Section::new(node, &["name"], problems).text("name", problems));
    }
    section.boolean("external", problems)?.then_some(None)
}

/// Checks that engines accept the name of a service, network, config or secret.
fn check_name(name: &str, what: &str, place: &Place, problems: &mut Problems) {
    let (longest, signs) = if ["config", "secret"].contains(&what) { (64, "-_.") } else { (63, "-_") };
    let is_sign = |c: char| signs.contains(c);
    if name.len() > longest {
        let message = format!("the {what} would be named `{name}`, which has {} characters", name.len());
        let help = format!("at most {longest} are possible; give the {what} or the stack a shorter name");
        problems.push(Problem::refused(place, message, help));
    } else if name.trim_matches(is_sign) != name
        || !name.chars().all(|c| c.is_ascii_alphanumeric() || is_sign(c))
    {
        let message = format!("the {what} would be named `{name}`, which engines refuse");
        let help = format!("use letters without accents and digits, with only `{signs}` between them");
        problems.push(Problem::refused(place, message, help));
    }
}

#[cfg(test)]
mod tests;
