//! The forecast of a plan of hosts: plays its steps on a copy of the swarm, as the scheduler would see them.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_agent::backup::folders::{label_key, labelled_volume};
use skep_docker::{Node, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::volume_labels::Place;
use skep_plan::cluster::{Host, NODE_LABEL};
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::task_effect::{Absence, TaskEffect};
use skep_plan::plan::{Action, Plan, Step, next_engine};
use skep_stack::image_store::Store;
use skep_stack::pins;
use skep_stack::placement::eligible;

use super::forecast::{Cause, Disruption, Forecast, Nodes, Stop, names, places};
use super::removed_files::RemovedFiles;
use super::{GateInput, Subject, Tie, Verdict};

impl Subject for Plan {
    fn forecast(&self, input: &GateInput<'_>, ties: &[Tie]) -> Forecast {
        let members = Tie::label(ties, input.swarm.nodes.clone());
        let services = input.swarm.services.iter().filter_map(|service| {
            let (mut one, spec) = (Disruption::of(Service(service), input.swarm), Service(service).spec());
            Tie::pin(ties, one.next.as_mut()?);
            // A service that has a place and does not run has another trouble.
            let is_pending = one.runs_on.is_empty() && !spec.is_job() && places(spec, &members).is_empty();
            (is_pending || !one.runs_on.is_empty()).then_some((one, is_pending))
        });
        let id = |host: &Host| Some(host.engine()?.swarm.node_id.clone());
        let ids = input.hosts.iter().filter_map(|(name, host)| Some((name.clone(), id(host)?))).collect();
        let mut scheduler = Scheduler {
            services: services.collect(),
            ids,
            forecast: Forecast { members, ..Forecast::default() },
        };
        self.steps().for_each(|(_, step)| scheduler.play(step));
        let all = scheduler.services.into_iter().map(|(one, _)| one);
        let new_store = |(node, host): (&NodeName, _)| {
            let is_containerd = next_engine::changes_to_containerd(self, node, host)?;
            Some((node.clone(), if is_containerd { Store::Containerd } else { Store::Classic }))
        };
        Forecast {
            disruptions: all.filter(|it| !it.stops_on.is_empty() || !it.starts_on.is_empty()).collect(),
            new_stores: input.hosts.iter().filter_map(new_store).collect(),
            loses_ipv6: next_engine::breaks_ipv6_subnets(input.hosts, self),
            removed_files: RemovedFiles::of_plan(self),
            ..scheduler.forecast
        }
    }

    fn record(&mut self, verdict: &Verdict) {
        self.interruptions.clone_from(&verdict.table);
        self.warn(verdict.warnings.clone());
        self.refusals.extend(verdict.refusals.clone());
        // A node that joins again has only the labels of these steps.
        for phase in self.phases.iter_mut().filter(|_| !verdict.ties.is_empty()) {
            let mut steps = Vec::from(phase.steps.clone());
            for Step { node, action } in &mut steps {
                let (node, labels, place) = match action {
                    Action::Swarm(SwarmAction::Label { node_id: None, labels, .. }) => {
                        (node, labels, Place::Here)
                    }
                    Action::Swarm(SwarmAction::KeepLabels { name, labels }) if !labels.is_empty() => {
                        (name, labels, Place::Lost)
                    }
                    _ => continue,
                };
                let volumes =
                    verdict.ties.iter().filter(|tie| tie.node == *node).flat_map(|tie| &tie.volumes);
                labels.extend(volumes.map(|volume| (label_key(volume), place.to_string())));
            }
            phase.steps = steps.into();
        }
    }

    fn is_refused(&self) -> bool {
        !self.refusals.is_empty()
    }
}

struct Scheduler {
    /// Each with whether one of its tasks has no node.
    services: Vec<(Disruption, bool)>,
    /// The members that the hosts are. The swarm knows a renamed node by its old name until it is labelled.
    ids: BTreeMap<NodeName, String>,
    forecast: Forecast,
}

impl Scheduler {
    fn play(&mut self, step: &Step) {
        let is_known = |id: &String| self.forecast.members.iter().any(|member| Node(member).id() == id);
        let own = self.ids.get(&step.node).cloned().filter(is_known);
        let is_own =
            |member: Node<'_>| own.as_ref().map_or(member.name() == step.node.0, |id| member.id() == id);
        match step.action.on_tasks() {
            TaskEffect::None => {}
            TaskEffect::Drains(id, absence) => self.vacate(step, &|member| member.id() == id, absence),
            TaskEffect::DrainsAll(absence) => self.vacate(step, &|_| true, absence),
            TaskEffect::StopsEngine(absence) => {
                self.vacate(step, &|it| is_own(it) && !it.is_drained(), absence)
            }
            TaskEffect::Resumes(ids) => {
                self.members(&|it| ids.iter().any(|id| id == it.id()))
                    .for_each(|it| Node::set_availability(it, "active"));
                self.schedule(Cause::Node(Absence::Turn));
            }
            TaskEffect::Joins(role) => {
                let members = &mut self.forecast.members;
                members.extend(
                    members.first().map(|other| Node(other).newcomer(&step.node.0, &role.to_string())),
                );
                self.schedule(Cause::Constraint);
            }
            TaskEffect::SetsRole(id, role) => {
                self.members(&|member| member.id() == id)
                    .for_each(|member| Node::set_role(member, &role.to_string()));
                self.enforce(step, Cause::Constraint);
            }
            TaskEffect::Labels(id, labels) => {
                if let Some((id, Some(name))) = id.zip(labels.get(NODE_LABEL)) {
                    self.rename(id, name);
                }
                for member in self.members(&|member| id.map_or(is_own(member), |id| member.id() == id)) {
                    for (key, value) in &labels {
                        match value {
                            Some(value) => Node::set_label(member, key, value),
                            None => Node::remove_label(member, key),
                        }
                    }
                }
                let is_data = labels.keys().all(|key| labelled_volume(key).is_some());
                self.enforce(step, if is_data { Cause::Data } else { Cause::Constraint });
            }
            TaskEffect::Pins(service, volumes) => {
                let own = self.services.iter_mut().filter(|(one, _)| one.service == service);
                own.flat_map(|(one, _)| &mut one.next).for_each(|spec| _ = pins::add(spec, volumes));
                self.enforce(step, Cause::Data);
            }
            TaskEffect::BringsData(volume) => {
                _ = self.forecast.arrivals.insert((step.node.clone(), volume.to_owned()))
            }
            TaskEffect::Awaits(services) => self.forecast.awaited.extend_from_slice(services),
        }
    }

    fn members<'s>(&'s mut self, which: &'s dyn Fn(Node<'_>) -> bool) -> impl Iterator<Item = &'s mut Value> {
        self.forecast.members.iter_mut().filter(|member| which(Node(member)))
    }

    /// Tasks stay on a node that gets another name.
    fn rename(&mut self, id: &str, new: &str) {
        let Some(old) = names(self.forecast.members.iter().filter(|it| Node(it).id() == id)).pop_first()
        else {
            return;
        };
        for (one, _) in &mut self.services {
            for nodes in [&mut one.runs_on, &mut one.stops_on, &mut one.starts_on, &mut one.ends_on] {
                if nodes.remove(&old) {
                    nodes.insert(new.into());
                }
            }
        }
    }

    fn vacate(&mut self, step: &Step, which: &dyn Fn(Node<'_>) -> bool, absence: Absence) {
        let (before, cause) = (self.forecast.members.clone(), Cause::Node(absence));
        self.note(step, names(before.iter().filter(|member| which(Node(member)))), cause);
        match absence {
            Absence::Replaced | Absence::ForGood => {
                self.forecast.members.retain(|member| !which(Node(member)))
            }
            _ => self.members(which).for_each(|member| Node::set_availability(member, "drain")),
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
        self.note(step, nodes, cause);
    }

    fn note(&mut self, step: &Step, nodes: Nodes, cause: Cause) {
        self.forecast.stops.extend(nodes.into_iter().map(|node| Stop { step: step.clone(), node, cause }));
    }

    /// Ends the tasks that cannot stay, and places those without a node. Returns the nodes on which tasks end.
    fn schedule(&mut self, cause: Cause) -> Nodes {
        let (members, mut all) = (&self.forecast.members, Nodes::new());
        for (one, is_pending) in &mut self.services {
            let Some(spec) = &one.next else { continue };
            let allowed =
                names(eligible(spec, members).into_iter().filter(|member| !Node(member).is_drained()));
            let lost = &one.ends_on - &allowed;
            if !lost.is_empty() || one.runs_on.is_empty() && *is_pending {
                (one.cause, *is_pending) = (cause, true);
            }
            one.ends_on = &one.ends_on & &allowed;
            let mut free = places(Spec(spec), members);
            if Spec(spec).is_global() {
                free = &free - &one.ends_on;
            }
            if *is_pending && !free.is_empty() {
                *is_pending = Spec(spec).is_global();
                one.starts_on.extend(free.clone());
                one.ends_on.extend(free);
            }
            one.waits |= one.ends_on.is_empty();
            one.stops_on.extend(lost.clone());
            all.extend(lost);
        }
        all
    }
}
