//! Finds the lines of compose files that would lose data, give them two writers, or expose what the files keep private.
//!
//! There is one rule for all of them, whoever deploys: see [`Risk::is_refused`]. `skep stack check` knows no swarm, so it
//! refuses each one.

pub mod anonymous;
pub mod databases;
mod exposure;
#[cfg(test)]
mod tests;
mod variables;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use skep_docker::Spec;
use skep_inventory::model::{Inventory, Share};
use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, Location};
use skep_plan::cluster::{Cause, DataRisk, Finding};
use skep_plan::plan::layout::Layout;

use crate::convert::{Service, Stack};
use crate::load::Project;
use crate::pins;
use crate::sync::beside::relative_binds;
use crate::writers::Writers;

/// The label with the paths in a container at which a new task may find nothing, between commas.
pub const MAY_BE_EMPTY: &str = "skep.may-be-empty";

/// Something that a deployment must not bring about.
#[derive(Debug, Clone)]
pub struct Risk {
    /// The services whose deployment would do that, by their names in the swarm.
    pub services: Vec<String>,
    /// What would happen, and the line that prevents it.
    pub finding: Finding,
}

impl Risk {
    /// The risk of one service.
    pub fn of(service: &str, finding: Finding) -> Self {
        Self { services: vec![service.to_owned()], finding }
    }

    /// Whether a plan is refused for it. What runs unchanged keeps running, and its risk is reported.
    pub fn is_refused(&self, is_created_or_changed: impl Fn(&str) -> bool) -> bool {
        self.services.iter().any(|service| is_created_or_changed(service))
    }
}

/// What runs a stack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Runtime {
    /// The swarm.
    Swarm,
    /// Compose, on one node.
    Compose,
}

type Rule = fn(&WrittenService<'_>) -> Vec<Diagnostic>;

const OF_ALL: &[(Rule, Cause)] = &[
    (variables::unset, Cause::Other),
    (variables::blank_in_name, Cause::Other),
    (two_writers, Cause::Data(DataRisk::TwoWriters)),
    (databases::on_share, Cause::Other),
    (databases::second_server, Cause::Other),
];

/// Compose does what these lines say, and keeps anonymous volumes.
const OF_SWARM: &[(Rule, Cause)] = &[
    (exposure::private_ports, Cause::Other),
    (exposure::network_mode, Cause::Other),
    (exposure::sandbox, Cause::Other),
    (databases::without_volume, Cause::Other),
];

/// A service with what the rules need to judge it.
struct WrittenService<'a> {
    project: &'a Project,
    service: &'a Service,
    /// All services of its stack.
    services: &'a [Service],
    yaml: &'a Yaml,
    runtime: Runtime,
    layout: &'a Layout,
    shares: &'a [Share],
    /// Whether `skep serve` reads its files from git.
    is_served: bool,
    /// The paths of this computer of which each node gets a copy.
    sent: &'a BTreeSet<PathBuf>,
}

impl WrittenService<'_> {
    fn spec(&self) -> &Spec {
        self.service.spec()
    }

    /// The place of a key such as `deploy.replicas`, or of the nearest one above it.
    fn place(&self, keys: &str) -> &Location {
        &self.yaml.nearest(keys).place
    }
}

/// Gives the stack its risks, and the project an error for each. They replace the warnings about the same places.
pub fn add(project: &mut Project, stack: &mut Stack, runtime: Runtime, inventory: Option<&Inventory>) {
    let layout = &inventory.map(Layout::of).unwrap_or_default();
    let shares = inventory.map_or(&[][..], |inventory| &inventory.shares);
    let is_served =
        inventory.and_then(|inventory| inventory.serve.as_ref()?.policy.repository.as_ref()).is_some();
    let (sent, of_runtime) = match runtime {
        Runtime::Swarm => (&relative_binds(project), OF_SWARM),
        Runtime::Compose => (&BTreeSet::new(), &[][..]),
    };
    let mut errors = Vec::new();
    let services = &stack.services;
    for service in services {
        let Some(yaml) = project.root.nearest("services").get(&service.key) else { continue };
        let written =
            WrittenService { project, service, services, yaml, runtime, layout, shares, is_served, sent };
        for (rule, cause) in OF_ALL.iter().chain(of_runtime) {
            for error in rule(&written) {
                let finding = finding(&service.name, &project.sources.diagnostic(&error)).caused_by(*cause);
                stack.risks.push(Risk::of(&service.name, finding));
                errors.push(error);
            }
        }
    }
    let place = |one: &Diagnostic| (one.source, one.span.start, one.span.end);
    errors.sort_by_key(place);
    errors.dedup();
    let places = BTreeSet::from_iter(errors.iter().map(place));
    project.problems.retain(|problem| problem.is_error() || !places.contains(&place(problem)));
    project.risks = errors;
}

fn finding(service: &str, Diagnostic { file, line, message, help, .. }: &Diagnostic) -> Finding {
    let file = file.file_name().unwrap_or_default().display();
    Finding::of_service(service, format!("{message} ({file}:{line})"), help.as_deref().unwrap_or_default())
}

fn two_writers(written: &WrittenService<'_>) -> Vec<Diagnostic> {
    let Some(writers) = Writers::of(written.spec(), written.shares) else { return Vec::new() };
    // Compose always stops the old container first.
    let is_harmless = written.runtime == Runtime::Compose && writers.meet_only_in_updates();
    let has_data =
        |name: &String| written.layout.stays_behind(name) && !written.sent.contains(Path::new(name));
    if is_harmless || pins::runs_anywhere(written.spec()) || !writers.files().iter().any(has_data) {
        return Vec::new();
    }
    vec![Diagnostic::error(written.place(writers.key()), writers.message(), writers.help())]
}

/// Whether the value of the label [`MAY_BE_EMPTY`] names a path.
pub fn is_listed(label: Option<&str>, path: &str) -> bool {
    label.unwrap_or_default().split(',').any(|listed| Path::new(listed.trim()) == Path::new(path))
}

/// Whether the user lets a new task of a service start with nothing at a path.
pub fn may_be_empty(spec: &Spec, path: &str) -> bool {
    pins::runs_anywhere(spec) || is_listed(spec.labels().get(MAY_BE_EMPTY), path)
}

/// The line that says so. `label` is the value that the service has already.
pub fn line_to_accept(label: Option<&str>, path: &str) -> String {
    let paths = label.map_or(path.to_owned(), |listed| format!("{listed},{path}"));
    format!("write `{MAY_BE_EMPTY}: {paths}` under its `deploy.labels`")
}

/// The lines that give a path of a service a volume of its own, with the key of that volume.
pub fn lines_for_volume(service_key: &str, path: &str) -> (String, String) {
    let folder = path.rsplit('/').next().unwrap_or_default();
    let key = format!("{service_key}-{folder}").replace(|sign: char| !sign.is_ascii_alphanumeric(), "-");
    (format!("add `- {key}:{path}` to its `volumes`, and `{key}: {{}}` to those at the top of the file"), key)
}
