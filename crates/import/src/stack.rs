//! Turns the services of a running stack into a compose file: the inverse of [`skep_stack::convert`].
//!
//! It starts from the form in which plans compare specifications, so no default of the engine is written.

mod as_it_is;
mod container;
mod deploy;
mod fields;
mod files;
mod keys;
mod losses;
mod mounts;
mod neighbours;
mod networks;
mod obstacles;
pub mod own_files;
mod ports;
pub mod project;
mod project_networks;
mod secrets;
mod service;
mod values;
mod variables;

use std::collections::BTreeMap;
use std::path::PathBuf;

use skep_base::words::list;
use skep_docker::compare::without_defaults;
use skep_docker::{SwarmSnapshot, of_stack};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::compare::{COMMIT, RESUMED};
use skep_stack::pins;
use skep_stack::plan::{advice, network_names};

use crate::document::Part;
use keys::Section;
use variables::Variables;

/// The name of the compose file in the folder of a stack.
pub const COMPOSE_FILE: &str = "compose.yml";

/// The folder for a stack.
#[derive(Default)]
pub struct Imported {
    /// Its files, by their paths in it.
    pub files: BTreeMap<String, File>,
    /// The compose files among them, in their order.
    pub compose_files: Vec<String>,
    /// The files with variables, unless that is `.env`.
    pub env_files: Vec<String>,
    /// The node on which Compose keeps running it. None if the swarm runs it.
    pub compose_on: Option<NodeName>,
    /// The folder there from which its relative binds start.
    pub folder: Option<PathBuf>,
    /// The stacks that make its external networks.
    pub needs: Vec<String>,
    /// What the user should know about them.
    pub warnings: Vec<Finding>,
}

/// A file to write.
pub struct File {
    /// Its content.
    pub content: Vec<u8>,
    /// Whether it has secrets, so that only the user may read it, and git must ignore it.
    pub is_private: bool,
    /// The mode that it has on the node, if a container uses it as it is.
    pub mode: Option<u32>,
}

/// Writes the files of a stack.
///
/// # Errors
/// If a compose file cannot name one of its services.
pub fn import(stack: &str, swarm: &SwarmSnapshot) -> Result<Imported, Box<Finding>> {
    let mut writer = Writer::new(stack, swarm);
    let mut running: Vec<_> = of_stack(&swarm.services, stack).map(|service| service.spec()).collect();
    running.sort_by_key(|spec| spec.name());
    let (names, mut services) = (network_names(swarm), Vec::new());
    for spec in running {
        let key = writer.own_key(spec.name()).ok_or_else(|| misnamed(spec.name(), stack))?;
        // A deployment pins the service to its volumes again, wherever they are then.

        let usual = without_defaults(
            &pins::unpinned(spec),
            &names,
            &[COMMIT, RESUMED, skep_docker::JOB_TASKS],
            str::to_owned,
        );
        services.push((key, writer.service(key, spec, usual.json())));
    }
    Ok(writer.finish(Part::map(services), Part::Absent))
}

fn misnamed(service: &str, stack: &str) -> Finding {
    let message =
        format!("{service} has the label of the stack {stack}, but its name does not begin with `{stack}_`");
    let help = format!(
        "take it out of the stack, on a manager: `docker service update --label-rm {} {service}`",
        skep_docker::NAMESPACE
    );
    advice(message, help)
}

/// Collects what the services of a stack refer to.
struct Writer<'a> {
    stack: &'a str,
    swarm: &'a SwarmSnapshot,
    variables: Variables,
    networks: Section,
    volumes: Section,
    configs: Section,
    secrets: Section,
    imported: Imported,
}

impl<'a> Writer<'a> {
    fn new(stack: &'a str, swarm: &'a SwarmSnapshot) -> Self {
        let [networks, volumes, configs, secrets] = [(); 4].map(|()| Section::of(stack));
        let (variables, imported) = Default::default();
        Self { stack, swarm, variables, networks, volumes, configs, secrets, imported }
    }

    /// The rest of a name after the name of the stack.
    fn own_key<'n>(&self, name: &'n str) -> Option<&'n str> {
        name.strip_prefix(self.stack)?.strip_prefix('_').filter(|key| !key.is_empty())
    }

    /// `networks` are those of containers. Services have declared theirs already.
    fn finish(mut self, services: Part, networks: Part) -> Imported {
        self.warn_of_secrets();
        let Self { volumes, configs, secrets, variables, mut imported, .. } = self;
        let networks = if networks.is_present() {
            networks
        } else {
            self.networks.without_empty(networks::DEFAULT).written()
        };
        let document = Part::map([
            ("services", services),
            ("networks", networks),
            ("volumes", volumes.written()),
            ("configs", configs.written()),
            ("secrets", secrets.written()),
        ]);
        imported.add(COMPOSE_FILE, document.to_yaml().into(), false);
        imported.compose_files.push(COMPOSE_FILE.to_owned());
        if let Some(text) = variables.file() {
            imported.add(variables::FILE, text.into(), true);
        }
        imported.with_ignore_file()
    }
}

impl Imported {
    fn add(&mut self, path: &str, content: Vec<u8>, is_private: bool) {
        self.files.insert(path.to_owned(), File { content, is_private, mode: None });
    }

    fn with_ignore_file(mut self) -> Self {
        let private: Vec<_> =
            self.files.iter().filter(|(_, file)| file.is_private).map(|(path, _)| path).collect();
        if !private.is_empty() {
            let verb = if private.len() == 1 { "has" } else { "have" };
            let message = format!("{} {verb} values that look secret, so git ignores them", list(&private));
            self.warnings.push(advice(message, "keep a copy: the stack cannot be deployed without them"));
            let lines: String = private.iter().map(|path| format!("/{path}\n")).collect();
            self.add(".gitignore", lines.into(), false);
        }
        self
    }
}

#[cfg(test)]
mod tests;
