//! What a plan promises: each service that runs before it runs afterwards too, unless its table says otherwise.

use std::collections::{BTreeMap, BTreeSet};

use skep_docker::{Member, Service, SwarmSnapshot, Task};
use skep_plan::plan::layout::Layout;
use skep_stack::pins;
use skep_stack::recovery::running_tasks;

/// What a plan says about the tasks of a service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Fate {
    /// None of them stops.
    #[default]
    Untouched,
    /// All that stop get a successor.
    Replaced,
    /// Some get no successor.
    Fewer,
    /// None runs until a node or some data are back.
    Waits,
    /// It gets a node for one more task.
    Starts,
    /// The plan changes or removes the service itself, and watches that.
    NotCompared,
}

/// What the gate expects of a plan.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Expectations {
    /// By the name of the service. All others stay untouched.
    pub(crate) fates: BTreeMap<String, Fate>,
    /// The services that may get another node.
    pub(crate) may_move: BTreeSet<String>,
    /// The stacks that other plans change and compare at the same time.
    pub(crate) other_stacks: BTreeSet<String>,
    pub(crate) layout: Layout,
}

/// The services that have to run after a plan.
#[derive(Debug, Clone, Default)]
pub struct Promises(pub(crate) Vec<Promise>);

/// A service that ran before the plan, or that the plan starts.
#[derive(Debug, Clone)]
pub(crate) struct Promise {
    pub(crate) service: Service,
    pub(crate) fate: Fate,
    /// Its running tasks.
    pub(crate) tasks: Vec<Task>,
    /// None if it has no files on its node, or may leave them.
    pub(crate) home: Option<Home>,
}

/// The node on which a service has to stay.
#[derive(Debug, Clone)]
pub(crate) struct Home {
    pub(crate) member: Member,
    /// The volumes and folders that it has there. Not empty.
    pub(crate) data: BTreeSet<String>,
}

impl Expectations {
    /// `before` is the swarm right before the first step.
    pub fn promises(&self, before: &SwarmSnapshot) -> Promises {
        Promises(before.services.iter().filter_map(|service| self.promise(service, before)).collect())
    }

    fn promise(&self, service: &Service, swarm: &SwarmSnapshot) -> Option<Promise> {
        let fate = self.fates.get(service.name()).copied().unwrap_or_default();
        let is_of_other_plan = service.labels().stack().is_some_and(|it| self.other_stacks.contains(it));
        if fate == Fate::NotCompared || is_of_other_plan || service.spec().is_job() {
            return None;
        }
        let tasks: Vec<Task> = running_tasks(service, swarm).into_iter().cloned().collect();
        let is_wanted = service.spec().is_global() || swarm.tasks_of(service).any(Task::should_run);
        if fate == Fate::Starts && is_wanted {
            return Some(Promise { service: service.clone(), fate, tasks, home: None });
        }
        let home = self.home(service, swarm.member_of(tasks.first()?)?);
        Some(Promise { service: service.clone(), fate, tasks, home })
    }

    fn home(&self, service: &Service, member: &Member) -> Option<Home> {
        if !pins::needs_its_files(service.spec()) || self.may_move.contains(service.name()) {
            return None;
        }
        let data = self.layout.local_data(service.spec());
        (!data.is_empty()).then(|| Home { member: member.clone(), data })
    }
}

impl Promises {
    /// Whether there is nothing to compare.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Promise {
    /// How many replicas have to run, if these tasks do.
    pub(crate) fn replicas(&self, running: &[&Task], swarm: &SwarmSnapshot) -> usize {
        let is_on_new_node = |task: &&&Task| self.tasks.iter().all(|old| old.node_id() != task.node_id());
        match self.fate {
            Fate::Fewer => 1,
            Fate::Starts => self.tasks.len() + 1,
            // A task on a node that has come back does not replace a task on another node. Nor does a node
            // on which the service has failed before have to replace a drained one.
            Fate::Replaced if self.service.spec().is_global() => {
                let is_drained = |task: &&Task| swarm.member_of(task).is_some_and(Member::is_drained);
                self.tasks.iter().filter(|task| !is_drained(task)).count()
                    + running.iter().filter(is_on_new_node).count()
            }
            _ => self.tasks.len(),
        }
    }

    /// Whether a forced update stops no task that the plan has not named.
    pub(crate) fn may_be_restarted(&self) -> bool {
        match self.fate {
            Fate::Replaced | Fate::Fewer | Fate::Waits => true,
            Fate::Starts => self.tasks.is_empty(),
            Fate::Untouched | Fate::NotCompared => false,
        }
    }
}

impl Home {
    /// A node that joins again gets a new ID, and one that is renamed keeps its ID.
    pub(crate) fn is(&self, member: &Member) -> bool {
        member.id() == self.member.id() || member.name() == self.member.name()
    }
}
