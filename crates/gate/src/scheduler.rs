//! A model of the swarm's scheduler: plays the steps of a plan of hosts on a copy of the swarm.

use std::collections::BTreeMap;

use skep_agent::backup::folders::labelled_volume;
use skep_docker::{Availability, Member, MemberRole, NODE_LABEL, Spec};
use skep_inventory::model::{NodeName, Role};
use skep_plan::cluster::Host;
use skep_plan::cluster::placement::{may_run_on, may_start_on};
use skep_plan::plan::Step;
use skep_plan::plan::task_effect::{Absence, TaskEffect};
use skep_stack::pins::{self, Pin};

use crate::GateInput;
use crate::forecast::{Cause, Disruption, Forecast, Nodes, Stop, names, places};
use crate::occupancy::Occupancy;

/// Chooses members.
type Which<'a> = &'a dyn Fn(&Member) -> bool;

pub(crate) struct Scheduler<'a> {
    services: Vec<Scheduled<'a>>,
    occupancy: Occupancy<'a>,
    /// The IDs of the members that the hosts are. The swarm knows a renamed node by its old name until it is labelled.
    ids: BTreeMap<NodeName, String>,
    forecast: Forecast,
}

struct Scheduled<'a> {
    one: Disruption,
    /// Its specification in the swarm.
    spec: &'a Spec,
    /// How many of its tasks have lost their node, and have found no other one.
    homeless: usize,
    /// Whether one of its tasks has no node.
    is_pending: bool,
}

impl<'a> Scheduler<'a> {
    /// The swarm before the first step, with these pins.
    pub(crate) fn new(input: &GateInput<'a>, pins: &[Pin]) -> Self {
        let mut members = input.swarm.members.clone();
        Pin::label_members(pins, &mut members);
        let mut services = Vec::new();
        for service in &input.swarm.services {
            let spec = service.spec();
            let mut one = Disruption::of(service, input.swarm);
            if let Some(next) = &mut one.next {
                Pin::constrain(pins, next);
            }
            // A service that has a place and does not run has another trouble, and is left out.
            let is_pending = one.runs_on.is_empty() && !spec.is_job() && places(spec, &members).is_empty();
            if is_pending || !one.runs_on.is_empty() {
                services.push(Scheduled { one, spec, homeless: 0, is_pending });
            }
        }
        let id =
            |(name, host): (&NodeName, &Host)| Some((name.clone(), host.engine()?.swarm.node_id.clone()));
        let ids = input.hosts.iter().filter_map(id).collect();
        Self {
            services,
            occupancy: Occupancy::of(input.swarm),
            ids,
            forecast: Forecast { members, ..Forecast::default() },
        }
    }

    pub(crate) fn finish(self) -> Forecast {
        let all = self.services.into_iter().map(|scheduled| scheduled.one);
        let disruptions = all.filter(|one| !one.stops_on.is_empty() || !one.starts_on.is_empty()).collect();
        Forecast { disruptions, ..self.forecast }
    }

    pub(crate) fn play(&mut self, step: &Step) {
        let is_known = |id: &String| self.forecast.members.iter().any(|member| member.id() == id);
        let own_id = self.ids.get(&step.node).cloned().filter(is_known);
        let is_own = |member: &Member| match &own_id {
            Some(id) => member.id() == id,
            None => member.name() == step.node.0,
        };
        match step.action.on_tasks() {
            TaskEffect::None => {}
            TaskEffect::Drains(id, absence) => self.vacate(step, &|member| member.id() == id, absence),
            TaskEffect::DrainsAll(absence) => self.vacate(step, &|_| true, absence),
            TaskEffect::StopsEngine(absence) => {
                self.vacate(step, &|it| is_own(it) && !it.is_drained(), absence)
            }
            TaskEffect::Activates(id) => {
                self.set_availability(&|member| member.id() == id, Availability::Active);
                self.schedule(Cause::Node(Absence::Turn));
                self.forecast.activates = true;
            }
            TaskEffect::Resumes(ids) => {
                self.set_availability(&|member| ids.iter().any(|id| id == member.id()), Availability::Active);
                self.schedule(Cause::Node(Absence::Turn));
            }
            TaskEffect::Joins(role) => {
                let members = &mut self.forecast.members;
                members.extend(members.first().map(|other| other.newcomer(&step.node.0, member_role(role))));
                self.schedule(Cause::Constraint);
            }
            TaskEffect::SetsRole(id, role) => {
                for member in self.members(&|member| member.id() == id) {
                    member.set_role(member_role(role));
                }
                self.enforce(step, Cause::Constraint);
            }
            TaskEffect::Labels(Some(id), labels) => {
                if let Some(Some(name)) = labels.get(NODE_LABEL) {
                    self.rename(id, name);
                }
                self.label(step, &|member| member.id() == id, &labels);
            }
            TaskEffect::Labels(None, labels) => self.label(step, &is_own, &labels),
            TaskEffect::Pins(service, volumes) => {
                let own = self.services.iter_mut().filter(|scheduled| scheduled.one.service == service);
                for spec in own.flat_map(|scheduled| &mut scheduled.one.next) {
                    pins::add(spec, volumes);
                }
                self.enforce(step, Cause::Data);
            }
            TaskEffect::BringsData(volume) => {
                self.forecast.arrivals.insert((step.node.clone(), volume.to_owned()));
            }
            TaskEffect::Awaits(services) => self.forecast.awaited.extend_from_slice(services),
        }
    }

    fn members<'s>(&'s mut self, which: Which<'s>) -> impl Iterator<Item = &'s mut Member> {
        self.forecast.members.iter_mut().filter(|member| which(member))
    }

    fn set_availability(&mut self, which: Which<'_>, availability: Availability) {
        for member in self.members(which) {
            member.set_availability(availability);
        }
    }

    fn label(&mut self, step: &Step, which: Which<'_>, labels: &BTreeMap<String, Option<&str>>) {
        for member in self.members(which) {
            for (key, value) in labels {
                match value {
                    Some(value) => member.set_label(key, value),
                    None => member.remove_label(key),
                }
            }
        }
        let is_about_data = labels.keys().all(|key| labelled_volume(key).is_some());
        self.enforce(step, if is_about_data { Cause::Data } else { Cause::Constraint });
    }

    /// Tasks stay on a node that gets another name.
    fn rename(&mut self, id: &str, new: &str) {
        let Some(member) = self.forecast.members.iter().find(|member| member.id() == id) else { return };
        let old = NodeName::from(member.name());
        self.occupancy.rename(&old, new);
        for Scheduled { one, .. } in &mut self.services {
            for nodes in [&mut one.runs_on, &mut one.stops_on, &mut one.starts_on, &mut one.ends_on] {
                if nodes.remove(&old) {
                    nodes.insert(new.into());
                }
            }
        }
    }

    /// The members run no tasks for some time, or for good.
    fn vacate(&mut self, step: &Step, which: Which<'_>, absence: Absence) {
        let before = self.forecast.members.clone();
        let cause = Cause::Node(absence);
        self.note_stops(step, names(before.iter().filter(|member| which(member))), cause);
        if matches!(absence, Absence::Replaced | Absence::ForGood) {
            self.forecast.members.retain(|member| !which(member));
        } else {
            self.set_availability(which, Availability::Drain);
        }
        self.schedule(cause);
        if absence == Absence::Step {
            self.forecast.members = before;
            self.schedule(cause);
        }
    }

    /// The swarm ends the tasks whose node no longer meets their constraints.
    fn enforce(&mut self, step: &Step, cause: Cause) {
        let nodes = self.schedule(cause);
        self.note_stops(step, nodes, cause);
    }

    fn note_stops(&mut self, step: &Step, nodes: Nodes, cause: Cause) {
        self.forecast.stops.extend(nodes.into_iter().map(|node| Stop { step: step.clone(), node, cause }));
    }

    /// Returns the nodes on which tasks end.
    fn schedule(&mut self, cause: Cause) -> Nodes {
        let members = &self.forecast.members;
        self.services
            .iter_mut()
            .flat_map(|service| service.schedule(members, &mut self.occupancy, cause))
            .collect()
    }
}

impl<'a> Scheduled<'a> {
    /// Ends the tasks that cannot stay, and places those without a node. Returns the nodes on which tasks end.
    fn schedule(&mut self, members: &[Member], occupancy: &mut Occupancy<'a>, cause: Cause) -> Nodes {
        let one = &mut self.one;
        let Some(spec) = &one.next else { return Nodes::new() };
        let lost = &one.ends_on - &names(may_run_on(spec, members));
        let waits_since_before_the_plan = one.runs_on.is_empty() && self.is_pending;
        if !lost.is_empty() || waits_since_before_the_plan {
            one.cause = cause;
            self.is_pending = true;
        }
        one.ends_on = &one.ends_on - &lost;
        self.homeless += occupancy.evict(&one.service, &lost);
        if self.is_pending {
            self.place_tasks(members, occupancy);
        }
        let one = &mut self.one;
        one.is_ever_without_node |= one.ends_on.is_empty();
        one.stops_on.extend(lost.clone());
        lost
    }

    fn place_tasks(&mut self, members: &[Member], occupancy: &mut Occupancy<'a>) {
        let one = &mut self.one;
        let Some(next) = one.next.as_ref().filter(|next| !next.is_off()) else { return };
        let fitting = may_start_on(next, members);
        let mut free = fitting.clone();
        if next.is_global() {
            // It stays pending, because it also takes each node that comes later.
            free.retain(|member| !one.ends_on.contains(&member.name().into()));
        } else {
            free.retain(|member| occupancy.lacks_room(self.spec, member).is_none());
            while self.homeless > 0 && occupancy.place(self.spec, &free) {
                self.homeless -= 1;
            }
            self.is_pending = free.is_empty() || self.homeless > 0;
            let reason = fitting.iter().find_map(|member| occupancy.lacks_room(self.spec, member));
            one.no_room = if self.homeless > 0 { reason } else { None };
        }
        let free = names(free);
        one.starts_on.extend(free.clone());
        one.ends_on.extend(free);
    }
}

fn member_role(role: Role) -> MemberRole {
    match role {
        Role::Manager => MemberRole::Manager,
        Role::Worker => MemberRole::Worker,
    }
}
