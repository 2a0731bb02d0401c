//! Plans how to make a swarm match the files of a stack. The plan depends only on the given data.

mod shown;
mod specification;

use std::collections::BTreeMap;

use skep_agent::resource::TextChange;
use skep_docker::{Port, Spec, SwarmSnapshot, of_stack};
use skep_plan::cluster::Finding;
use skep_plan::cluster::placement::eligible;

use serde_json::Value;
pub use shown::{Folder, NewFile, NewImage, ProjectPlan, ServiceAction, ServicePlan, StackPlan};
pub use specification::running_with_image;
use specification::specification;

use super::compare::{Change, Difference, compare_services};
use super::convert::{Service, Stack};
use super::health::{Assessment, Condition};
use super::risks::Risk;

use super::{check, features, jobs, pins, slow_stop, style};

/// What a registry reports about an image.
#[derive(Debug, Clone, PartialEq)]
pub struct Resolved {
    /// The current digest of the image.
    pub digest: String,
    /// The platforms of the image, in the engine's format.
    pub platforms: Vec<Value>,
    /// Where nodes can get the image.
    pub source: ImageSource,
}

/// Where nodes can get an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImageSource {
    /// From its registry.
    Registry,
    /// Only from this computer.
    Controller,
    /// Only from this computer, and only under a [local name](super::image::Image::local).
    Local,
}

/// The answers of the registries, by the names of the images. An error says why an answer is missing.
pub type Images = BTreeMap<String, Result<Resolved, String>>;

/// The version of a config or secret that has the wanted content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Version {
    /// Its name in the swarm.
    pub name: String,
    /// Its ID, if it exists already.
    pub id: Option<String>,
    /// The old and the new text, for configs only.
    pub text: Option<TextChange>,
}

/// Versions of configs and secrets by their names in the files.
pub type Versions = BTreeMap<String, Version>;

/// The options that the user chose.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Remove services that the files do not name.
    pub prune: bool,
    /// Deploy only these services. If empty, deploy all.
    pub only: Vec<String>,
    /// Services that stay as they are, whatever the files say, by their names in the swarm.
    pub kept: Vec<String>,
    /// Services may start later, for example when a file server is on again.
    pub detach: bool,
    /// The volumes and folders that services do not follow.
    pub caches: Vec<String>,
}

impl Options {
    /// Whether the deployment is about this service.
    pub fn includes(&self, service: &Service) -> bool {
        (self.only.is_empty() || self.only.contains(&service.key)) && !self.kept.contains(&service.name)
    }
}

/// Creates an error or warning for the plan, with a message and a way to fix it.
pub fn advice(message: impl Into<String>, help: impl Into<String>) -> Finding {
    Finding::new(&[], message, help)
}

/// A service to create or change.
#[derive(Debug, Clone, Default)]
pub struct ServiceChange {
    /// Its name in the files.
    pub key: String,
    /// The new specification. Its configs and secrets have no IDs yet.
    pub spec: Spec,
    /// The service as the swarm has it, if it exists.
    pub running: Option<skep_docker::Service>,
    /// Whether the change replaces tasks.
    pub restarts: bool,
    /// The services that have to give up ports for this one.
    pub takes_ports_of: Vec<String>,
    /// Whether the running service is removed first.
    pub replace: bool,
    /// Whether the service is new, or differs in more than its pins.
    pub is_edited: bool,
    /// The image as written in the file. The nodes may have to log in to its registry.
    pub image: String,
}

impl ServiceChange {
    /// Its name in the swarm.
    pub fn name(&self) -> &str {
        self.spec.name()
    }

    /// Whether it publishes a port that another service has, in any mode.
    pub fn needs_a_port_of(&self, other: &skep_docker::Service) -> bool {
        self.spec.ports().any(|port| Port { on_host: false, ..port }.conflicts_with(other.spec()))
    }
}

/// A plan with the data that the deployment needs.
#[derive(Debug, Clone, Default)]
pub struct Planned {
    /// The plan as users see it.
    pub shown: StackPlan,
    /// Services to create and change. Each comes after the services that it depends on.
    pub work: Vec<ServiceChange>,
    /// Services to remove.
    pub remove: Vec<skep_docker::Service>,
    /// Services to wait for, although they do not change.
    pub unsettled: Vec<skep_docker::Service>,
    /// The risks of the services that it is about.
    pub risks: Vec<Risk>,
}

/// Makes the plan.
pub fn plan(
    stack: &Stack,
    observed: &SwarmSnapshot,
    images: &Images,
    versions: &Versions,
    options: &Options,
) -> Planned {
    let files = versions.iter().filter_map(new_file).collect();
    let mut shown = StackPlan { files, ..StackPlan::of(&stack.name) };
    check::networks(stack, observed, &mut shown);
    check::names(stack, observed, &mut shown);
    let mut planned = Planned { shown, ..Planned::default() };
    for service in in_order(&stack.services).into_iter().filter(|service| options.includes(service)) {
        let running = observed.service(&service.name);
        planned
            .risks
            .extend(stack.risks.iter().filter(|risk| risk.services.contains(&service.name)).cloned());
        let with_image = running_with_image(service, stack, observed);
        let mut spec =
            specification(service, running, with_image, images, versions, &mut planned.shown.warnings);
        pins::follow(&mut spec, running, &observed.members, &options.caches);
        slow_stop::label_long_grace(&mut spec);
        features::fit(&mut spec, running.map(|running| running.spec()), &observed.members, &mut planned);
        if running.is_some_and(|running| running.spec().is_stopped()) {
            spec = spec.stopped();
        }
        let key = service.key.clone();
        let image = service.image.clone();
        planned.add(
            ServiceChange { key, spec, image, running: running.cloned(), ..ServiceChange::default() },
            observed,
        );
    }
    let mut created = in_order(&stack.services);
    created.retain(|service| options.includes(service) && observed.service(&service.name).is_none());
    planned.shown.warnings.extend(style::advice(&created));
    planned.remove = services_not_in_files(stack, observed, options, &mut planned.shown);
    jobs::add_next_runs(&mut planned.shown, planned.work.iter().map(|work| &work.spec), observed.at);
    check::ports(observed, &mut planned);
    planned
}

impl Planned {
    /// Compares a wanted service with the swarm, and adds what follows.
    fn add(&mut self, mut work: ServiceChange, observed: &SwarmSnapshot) {
        let mut shown = ServicePlan {
            name: work.name().to_owned(),
            fate: ServiceAction::Created,
            restarts: false,
            changes: Vec::new(),
        };
        work.is_edited = true;
        if let Some(running) = &work.running {
            let networks = &network_names(observed);
            let Difference { mut changes, mut restarts, replaces } =
                compare_services(running.spec(), &work.spec, networks);
            work.is_edited = !changes.is_empty()
                && !compare_services(&pins::unpinned(running.spec()), &pins::unpinned(&work.spec), networks)
                    .changes
                    .is_empty();
            // A pin would run such a job again, so the job gets it with its next run.
            if work.spec.runs_at_each_update() && !work.is_edited {
                changes.clear();
            }
            let assessment = Assessment::of(running, observed);
            if assessment.is_abandoned() && !restarts && !replaces {
                work.spec.keep_tasks(running.spec());
                work.spec.force_update();
                let state = Some("given up by the swarm".to_owned());
                changes.push(Change {
                    key: "tasks".to_owned(),
                    before: state,
                    after: Some("started again".to_owned()),
                });
                restarts = true;
            }
            let health = assessment.health;
            if changes.is_empty() {
                self.shown.services.push(ServicePlan { fate: ServiceAction::Unchanged, ..shown });
                if !health.is_well() && !work.spec.is_scheduled() {
                    self.shown.unsettled.push(health);
                    self.unsettled.push(running.clone());
                }
                return;
            }
            if !restarts && !replaces {
                work.spec.keep_tasks(running.spec());
            }
            let allowed = eligible(&work.spec, &observed.members);
            let mut used = observed.runs_on(running).into_iter();
            // Each update runs a job again, and resumes an update that was stopped.
            work.restarts = restarts
                || work.spec.is_job()
                || health.condition == Condition::Stopped
                || used.any(|node| !allowed.contains(&node));
            work.replace = replaces;
            let fate = if replaces { ServiceAction::Replaced } else { ServiceAction::Updated };
            shown = ServicePlan { fate, restarts: work.restarts, changes, ..shown };
        }
        self.shown.services.push(shown);
        check::scheduling(&work, observed, &mut self.shown);
        self.shown.warnings.extend(taken_back(&work, observed));
        self.shown.warnings.extend(jobs::unscheduled(&work));
        self.work.push(work);
    }
}

/// Warns if a service gets the image from which it was rolled back. The swarm only remembers that in its old tasks.
fn taken_back(work: &ServiceChange, observed: &SwarmSnapshot) -> Option<Finding> {
    let running = work.running.as_ref()?;
    let image = work.spec.image();
    let has_run = observed.tasks_of(running).any(|task| task.template().image() == image);
    let is_back = running.rollback().is_some();
    let statement = "it gets the image again from which it was rolled back";
    (has_run && is_back && image.contains('@') && running.spec().image() != image).then(|| {
        Finding::of_service(
            work.name(),
            statement,
            "if that image is broken, write the tag or the digest of a good one into the file",
        )
    })
}

fn new_file((key, version): (&String, &Version)) -> Option<NewFile> {
    let kind = key.split_once('/').map_or("config", |(kind, _)| kind).trim_end_matches('s').to_owned();
    version.id.is_none().then(|| NewFile { kind, name: version.name.clone(), text: version.text.clone() })
}

/// The names of networks by their IDs.
pub fn network_names(observed: &SwarmSnapshot) -> BTreeMap<String, String> {
    observed.networks.iter().map(|one| (one.id().to_owned(), one.name().to_owned())).collect()
}

/// Sorts the services, so that each comes after those that it depends on. In a circle of dependencies, one is ignored.
fn in_order(services: &[Service]) -> Vec<&Service> {
    fn visit<'s>(
        service: &'s Service,
        all: &'s [Service],
        seen: &mut Vec<&'s str>,
        ordered: &mut Vec<&'s Service>,
    ) {
        if seen.contains(&service.key.as_str()) {
            return;
        }
        seen.push(&service.key);
        for (needed, _) in &service.after {
            if let Some(needed) = all.iter().find(|other| other.key == *needed) {
                visit(needed, all, seen, ordered);
            }
        }
        ordered.push(service);
    }
    let mut seen = Vec::new();
    let mut ordered = Vec::new();
    services.iter().for_each(|service| visit(service, services, &mut seen, &mut ordered));
    ordered
}

/// Adds the running services that the files do not name to the plan. Returns those to remove.
fn services_not_in_files(
    stack: &Stack,
    observed: &SwarmSnapshot,
    options: &Options,
    shown: &mut StackPlan,
) -> Vec<skep_docker::Service> {
    let mut remove = Vec::new();
    for running in of_stack(&observed.services, &stack.name) {
        let name = running.name();
        if stack.services.iter().any(|service| service.name == name) {
            continue;
        }
        let prune = options.prune && options.only.is_empty() && !options.kept.iter().any(|kept| kept == name);
        let fate = if prune { ServiceAction::Removed } else { ServiceAction::Left };
        shown.services.push(ServicePlan {
            name: name.to_owned(),
            fate,
            restarts: false,
            changes: Vec::new(),
        });
        if prune {
            remove.push(running.clone());
        }
    }
    remove
}

#[cfg(test)]
mod tests;
