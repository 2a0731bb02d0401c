//! What a plan does to the tasks of a swarm, whichever command has made it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_docker::{Node, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::plan::Step;
use skep_plan::plan::task_effect::Absence;
use skep_stack::image_needs::Needs;
use skep_stack::image_store::Store;
use skep_stack::placement::eligible;
use skep_stack::plan::Observed;
use skep_stack::twins::program;
use skep_volumes::left_behind::Departure;

use super::removed_files::RemovedFiles;

pub(super) type Nodes = BTreeSet<NodeName>;

/// The disruptions of a plan, and the swarm after it.
#[derive(Debug, Default)]
pub struct Forecast {
    pub(super) disruptions: Vec<Disruption>,
    /// The members afterwards.
    pub(super) members: Vec<Value>,
    /// Each step at which the tasks of a node stop.
    pub(super) stops: Vec<Stop>,
    /// The volumes and folders that become the real copies on a node.
    pub(super) arrivals: BTreeSet<(NodeName, String)>,
    /// The services that must run for the plan to succeed.
    pub(super) awaited: Vec<String>,
    /// The specifications of the services that keep running, although their files no longer have them.
    pub(super) orphans: Vec<Value>,
    /// Whether the containers that removed services have replaced run again.
    pub(super) revives: bool,
    /// Whether services restart or roll back. No deployment has checked their binds then.
    pub(super) is_without_files: bool,
    /// The images of the new specifications.
    pub(super) new_images: Needs,
    /// The engines that get another store, and so lose their images.
    pub(super) new_stores: BTreeMap<NodeName, Store>,
    /// Whether the next engines allocate no network with an IPv6 subnet.
    pub(super) loses_ipv6: bool,
    /// The placed files that nodes lose.
    pub(super) removed_files: Vec<RemovedFiles>,
}

/// A step at which tasks of a node stop.
#[derive(Debug)]
pub(super) struct Stop {
    pub(super) step: Step,
    pub(super) node: NodeName,
    pub(super) cause: Cause,
}

/// Why tasks stop or start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// Their node runs no tasks.
    Node(Absence),
    /// A node gets other labels, or another role.
    Constraint,
    /// Their data move or are replaced.
    Data,
    /// Their service is made, changed or removed.
    Specification,
}

/// A service whose tasks stop or start.
#[derive(Debug, Clone)]
pub(super) struct Disruption {
    pub(super) service: String,
    pub(super) cause: Cause,
    /// Its specification now. None if it is new.
    pub(super) before: Option<Value>,
    /// The specification of the successors. None if it is removed.
    pub(super) next: Option<Value>,
    /// Where its tasks run now.
    pub(super) runs_on: Nodes,
    /// Where tasks of it stop.
    pub(super) stops_on: Nodes,
    /// Where their successors may start.
    pub(super) starts_on: Nodes,
    /// Where its tasks may run afterwards. Empty if it stays down.
    pub(super) ends_on: Nodes,
    /// Whether it has no node at some time.
    pub(super) waits: bool,
}

impl Disruption {
    /// A service of the swarm to which nothing has happened yet.
    pub(super) fn of(service: Service<'_>, swarm: &Observed) -> Self {
        let (spec, runs_on) = (service.spec(), runs_on(service, swarm));
        Self { before: Some(spec.0.clone()), ends_on: runs_on.clone(), runs_on, ..Self::new(spec) }
    }

    pub(super) fn new(spec: Spec<'_>) -> Self {
        let (before, runs_on, stops_on, starts_on, ends_on, waits) = Default::default();
        let (service, next) = (spec.name().to_owned(), Some(spec.0.clone()));
        Self {
            service,
            cause: Cause::Specification,
            before,
            next,
            runs_on,
            stops_on,
            starts_on,
            ends_on,
            waits,
        }
    }
}

impl Forecast {
    /// The disruptions in which tasks stop.
    pub(super) fn losses(&self) -> impl Iterator<Item = &Disruption> {
        self.disruptions.iter().filter(|it| !it.stops_on.is_empty())
    }

    /// The specifications of the services that the plan makes.
    pub(super) fn new_services(&self) -> impl Iterator<Item = &Value> {
        self.disruptions.iter().filter(|it| it.before.is_none()).flat_map(|it| &it.next)
    }

    /// The new service that runs the program of a removed one, if that is certain.
    pub(super) fn replacement(&self, old: &Disruption) -> Option<&Value> {
        let before = old.before.as_ref()?;
        let mut alike: Vec<_> =
            self.new_services().filter(|spec| program(Spec(spec)) == program(Spec(before))).collect();
        if alike.len() > 1 {
            alike.retain(|spec| Spec(spec).name().rsplit('_').next() == old.service.rsplit('_').next());
        }
        alike.pop().filter(|_| alike.is_empty())
    }

    /// The services whose tasks stop, and the nodes on which they run now.
    pub fn stopping(&self) -> (Vec<&str>, BTreeSet<NodeName>) {
        let nodes = self.losses().flat_map(|it| &it.stops_on & &it.runs_on);
        (self.losses().map(|it| &*it.service).collect(), nodes.collect())
    }

    /// Whether the last member leaves.
    pub(super) fn ends_swarm(&self) -> bool {
        self.members.is_empty() && self.stops.iter().any(|stop| stop.cause == Cause::Node(Absence::ForGood))
    }

    /// The nodes whose volumes are out of use afterwards, while the swarm goes on.
    pub fn departures(&self) -> BTreeMap<NodeName, Departure> {
        if self.ends_swarm() {
            return BTreeMap::new();
        }
        let departure = |stop: &Stop| match stop.cause {
            Cause::Node(Absence::UntilActivated) => Some(Departure::Drain),
            Cause::Node(Absence::UntilStart) => Some(Departure::Shutdown),
            Cause::Node(Absence::Replaced) => Some(Departure::Replacement),
            Cause::Node(Absence::ForGood) => Some(Departure::Removal),
            Cause::Node(Absence::Step | Absence::Turn)
            | Cause::Constraint
            | Cause::Data
            | Cause::Specification => None,
        };
        self.stops.iter().filter_map(|stop| Some((stop.node.clone(), departure(stop)?))).collect()
    }
}

pub(super) fn names<'n>(members: impl IntoIterator<Item = &'n Value>) -> Nodes {
    members.into_iter().map(|member| Node(member).name().into()).collect()
}

/// The nodes on which tasks of a service run or are starting.
pub(super) fn runs_on(service: Service<'_>, swarm: &Observed) -> Nodes {
    let tasks = swarm.tasks_of(service.0).filter(|task| {
        let is_starting = skep_docker::Task(task).state() == "starting" && swarm.is_alive(task);
        skep_docker::Task(task).should_run() && (swarm.runs(task) || is_starting)
    });
    names(tasks.filter_map(|task| swarm.node_of(task)))
}

/// The nodes that can get a new task of a specification.
pub(super) fn places(spec: Spec<'_>, members: &[Value]) -> Nodes {
    names(eligible(spec.0, members).into_iter().filter(|member| Node(member).takes_tasks() && !spec.is_off()))
}
