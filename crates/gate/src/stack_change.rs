//! The forecast of a plan that makes, changes or removes services.

use std::path::Path;

use serde_json::Value;
use skep_docker::{EditSpec, Labels, Service, Spec};
use skep_stack::compare::compare_services;
use skep_stack::image_needs::{self, Need, Needs};
use skep_stack::local_files::data_of;
use skep_stack::placement::eligible;
use skep_stack::plan::{
    Images, Observed, Planned, ServiceAction, ServiceChange, ServicePlan, StackPlan, advice, network_names,
    of_stack,
};
use skep_stack::removals::{self, Removal};
use skep_stack::{pins, replaces};

use super::data::needs_its_files;
use super::forecast::{Disruption, Forecast, Nodes, names, places};
use super::switch::Switch;
use super::{GateInput, Subject, Tie, Verdict};

/// A plan of services.
#[derive(Debug, Clone, Default)]
pub struct StackChange {
    /// What changes.
    pub planned: Planned,
    /// The stacks that are removed as a whole, before anything else.
    pub removed_stacks: Vec<String>,
    /// What the registries have said about new images.
    pub images: Images,
    /// Whether nobody waits for the new tasks.
    pub detach: bool,
    /// Whether the tasks are meant to go to other nodes.
    pub spreads: bool,
    /// The containers that new services replace.
    pub switch: Switch,
    /// Whether the specifications come from the swarm, and not from compose files.
    pub is_without_files: bool,
}

impl StackChange {
    /// Gives running services other specifications, without their files.
    pub fn replace<'s>(next: impl IntoIterator<Item = (&'s Value, Value)>, swarm: &Observed) -> Self {
        let (mut planned, networks) = (Planned::default(), network_names(swarm));
        for (service, mut spec) in next {
            let now = Service(service).spec();
            // An earlier version may be from before the service was tied.
            let is_used = |volume: &String| data_of(&spec).any(|own| Path::new(&own).starts_with(volume));
            let ties = Vec::from_iter(
                pins::of(now.0).into_iter().filter(|it| needs_its_files(Spec(&spec)) && is_used(it)),
            );
            if pins::add(&mut spec, &ties) && compare_services(now.0, &spec, &networks).changes.is_empty() {
                let message =
                    format!("the last change of {} pinned it to its data, and that stays", now.name());
                planned.shown.warnings.push(advice(message, "for an earlier version, deploy its files"));
            }
            let difference = compare_services(now.0, &spec, &networks);
            let restarts =
                difference.restarts || now.template().restarts() != Spec(&spec).template().restarts();
            let (name, fate) = (now.name().to_owned(), ServiceAction::Updated);
            planned.shown.services.push(ServicePlan { name, fate, restarts, changes: difference.changes });
            planned.work.push(ServiceChange {
                spec,
                restarts,
                running: Some(service.clone()),
                ..ServiceChange::default()
            });
        }
        let stacks =
            planned.work.iter().flat_map(|work| &work.running).map(|service| Labels::of(service).stack());
        planned.shown.stack =
            stacks.reduce(|one, other| one.filter(|_| one == other)).flatten().unwrap_or("*").to_owned();
        Self { planned, is_without_files: true, ..Self::default() }
    }

    /// Replaces the tasks of services by new ones of the same kind.
    pub fn restart(services: &[&Value], swarm: &Observed) -> Self {
        let forced = |service| {
            let mut spec = Service(service).spec().0.clone();
            EditSpec(&mut spec).force_update();
            (service, spec)
        };
        Self::replace(services.iter().copied().map(forced), swarm)
    }

    /// Removes everything that has the label of a stack.
    pub fn remove(stack: &str, swarm: &Observed) -> Self {
        Self::remove_with(removals::whole_stack(stack, swarm), stack, swarm)
    }

    /// Removes a stack, except the configs and secrets that skep has not made.
    pub fn remove_own(stack: &str, swarm: &Observed) -> Self {
        Self::remove_with(removals::own_parts(stack, swarm), stack, swarm)
    }

    fn remove_with(removals: Vec<Removal>, stack: &str, swarm: &Observed) -> Self {
        let shown = StackPlan { removals, ..StackPlan::of(stack) };
        let mut change = Self { planned: Planned { shown, ..Planned::default() }, ..Self::default() };
        change.remove_first(stack, swarm);
        change
    }

    /// What the nodes need before an update, a spread, a rename or a switch stops anything.
    fn images_needed(
        &self,
        planned: &Planned,
        forecast: &Forecast,
        now: &Observed,
        after: &Observed,
    ) -> Needs {
        let mut needs = image_needs::needs(planned, after, &self.images, self.detach);
        let switches = |spec: &Spec<'_>| {
            !self.switch.containers.is_empty() && !spec.is_off() && replaces::of(*spec).next().is_some()
        };
        for spec in
            planned.work.iter().map(|work| Spec(&work.spec)).filter(|spec| self.spreads || switches(spec))
        {
            Need::of(spec, after).anywhere(after).add_to(&mut needs, spec);
        }
        for old in forecast.disruptions.iter().filter(|one| one.next.is_none() && !self.detach) {
            if let Some(new) = forecast.replacement(old).map(Spec) {
                Need::of(new, after).instead_of(now.service(&old.service), after).add_to(&mut needs, new);
            }
        }
        needs
    }

    pub(crate) fn remove_first(&mut self, stack: &str, swarm: &Observed) {
        let line = |service| {
            let name = Service(service).name().to_owned();
            ServicePlan { name, fate: ServiceAction::Removed, restarts: false, changes: Vec::new() }
        };
        self.planned.shown.services.splice(..0, of_stack(&swarm.services, stack).map(line));
        self.removed_stacks.push(stack.to_owned());
    }
}

impl Subject for StackChange {
    fn forecast(&self, GateInput { swarm, .. }: &GateInput<'_>, ties: &[Tie]) -> Forecast {
        let mut planned = self.planned.clone();
        planned.work.iter_mut().for_each(|work| Tie::pin(ties, &mut work.spec));
        let mut after = pins::with_labels(swarm, &planned.shown.labels);
        after.nodes = Tie::label(ties, after.nodes);
        let with_fate = |fate| {
            planned
                .shown
                .services
                .iter()
                .filter(move |it| it.fate == fate)
                .filter_map(|it| swarm.service(&it.name))
        };
        let removed = with_fate(ServiceAction::Removed).map(|service| {
            let one = Disruption::of(Service(service), swarm);
            Disruption { next: None, stops_on: one.runs_on.clone(), ends_on: Nodes::new(), ..one }
        });
        let forecast = Forecast {
            disruptions: removed.chain(planned.work.iter().map(|work| changed(work, &after))).collect(),
            arrivals: planned
                .shown
                .labels
                .iter()
                .map(|label| (label.node.as_str().into(), label.volume.clone()))
                .collect(),
            orphans: with_fate(ServiceAction::Left)
                .map(|service| Service(service).spec().0.clone())
                .collect(),
            members: after.nodes.clone(),
            is_without_files: self.is_without_files,
            revives: !self.switch.containers.is_empty() && planned.work.is_empty(),
            ..Forecast::default()
        };
        Forecast { new_images: self.images_needed(&planned, &forecast, swarm, &after), ..forecast }
    }

    fn record(&mut self, verdict: &Verdict) {
        self.planned.work.iter_mut().for_each(|work| Tie::pin(&verdict.ties, &mut work.spec));
        let shown = &mut self.planned.shown;
        shown
            .services
            .iter_mut()
            .for_each(|service| service.restarts |= verdict.moved.contains(&service.name));
        shown.interruptions.clone_from(&verdict.table);
        shown.warnings.extend(verdict.warnings.clone());
        shown.problems.extend(verdict.refusals.clone());
    }

    fn is_refused(&self) -> bool {
        !self.planned.shown.problems.is_empty()
    }
}

fn changed(work: &ServiceChange, swarm: &Observed) -> Disruption {
    let (next, starts_on) = (Spec(&work.spec), places(Spec(&work.spec), &swarm.nodes));
    let one = work
        .running
        .as_ref()
        .map_or_else(|| Disruption::new(next), |service| Disruption::of(Service(service), swarm));
    let shrinks = one.before.as_ref().is_some_and(|before| next.replicas() < Spec(before).replicas());
    let stops_on = match work.restarts || work.replace || shrinks {
        true => one.runs_on.clone(),
        false => &one.runs_on - &names(eligible(next.0, &swarm.nodes)),
    };
    let ends_on = &(&one.runs_on - &stops_on) | &starts_on;
    Disruption {
        next: Some(work.spec.clone()),
        waits: ends_on.is_empty(),
        stops_on,
        starts_on,
        ends_on,
        ..one
    }
}
