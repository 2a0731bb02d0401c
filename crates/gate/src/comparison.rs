//! Compares what runs with what a plan has promised. This needs no model of the scheduler, only snapshots of the swarm.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_base::words::list;
use skep_docker::{Member, MemberState, Service, SwarmSnapshot, Task};
use skep_inventory::model::NodeName;
use skep_plan::cluster::overlay::{self, Path};
use skep_plan::cluster::{Finding, NextCommand};
use skep_stack::health::Assessment;
use skep_stack::recovery::{Recovery, has_lost_a_node, recovery, running_tasks};

use crate::promises::{Fate, Home, Promise, Promises};

/// How long new tasks must run before they count.
const STEADY: Duration = Duration::from_secs(1);
/// The most that a slow node gets instead.
const STEADY_IF_SLOW: Duration = Duration::from_secs(6);
/// How long the swarm may take to make a successor, or to give one up.
const BEFORE_A_CURE: Duration = Duration::from_secs(1);
/// How long a node whose engine has restarted may take to report the end of its tasks.
const REPORT: Duration = Duration::from_secs(15);
/// How long the scheduler may take to find a node.
const SCHEDULING: Duration = Duration::from_secs(10);
/// How long the managers may take to hear from a node. It reports its plugins every 20 s.
const NEWS: Duration = Duration::from_secs(45);
/// How long tasks may fail. A program often does so until its database runs.
const FAILING: Duration = Duration::from_secs(45);
/// How long a task may take to start. Its node may have to pull its image.
const STARTING: Duration = Duration::from_secs(600);

/// When a comparison is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moment {
    /// A later step makes a drained node available again, so tasks may wait for it.
    NodeIsAway,
    /// After the turn of a node, or at the end of the plan.
    AllAreBack,
}

/// What to do after a snapshot.
#[derive(Debug, Clone, PartialEq)]
pub enum Next {
    /// Take another one. These services are not as promised yet.
    Wait(Vec<String>),
    /// Cure this service, and take another one.
    Cure(Service, Cure),
    /// The comparison is over. Empty if all is as promised.
    Over(Vec<Difference>),
}

/// How skep starts a service that its own step has left down. No way loses anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cure {
    /// The swarm makes no successor, so it gets a forced update.
    ForcedUpdate,
    /// The same for a service that has no node now. Its new task waits for one.
    WaitingTask,
    /// The swarm may have an old password of the registry, so it gets a forced update with that of today.
    Login,
}

/// Something that is not as a plan has promised.
#[derive(Debug, Clone, PartialEq)]
pub struct Difference {
    /// The cause and the cure.
    pub finding: Finding,
    /// The service, if a later change of it may end the difference.
    service: Option<Service>,
    /// The node that the overlay networks have lost, if a restart of its engine may end the difference.
    cut_off: Option<NodeName>,
    /// The nodes at which all blocked paths end.
    pub suspects: Vec<NodeName>,
    /// Whether it is about the packets of overlay networks.
    pub is_of_overlay: bool,
    /// Whether a step has failed with it, so that the user has seen it.
    pub is_reported: bool,
}

impl From<Finding> for Difference {
    fn from(finding: Finding) -> Self {
        Self {
            finding,
            service: None,
            cut_off: None,
            suspects: Vec::new(),
            is_of_overlay: false,
            is_reported: false,
        }
    }
}

impl Difference {
    /// A finding about the paths through overlay networks.
    pub fn of_paths(finding: Finding) -> Self {
        Self { is_of_overlay: true, ..finding.into() }
    }

    /// The same after a step has failed with it.
    #[must_use]
    pub fn already_reported(self) -> Self {
        Self { is_reported: true, ..self }
    }

    /// Packets of overlay networks do not pass on these paths. None if there are none. The plan has `restarted` some engines.
    pub fn of_overlay(blocked: &BTreeSet<Path>, restarted: &BTreeSet<NodeName>) -> Option<Self> {
        let suspects = overlay::common_ends(blocked).into_iter().cloned().collect();
        Some(Self {
            suspects,
            cut_off: overlay::cut_off(blocked, restarted),
            ..Self::of_paths(overlay::blocked(blocked)?)
        })
    }

    /// The same if all these paths end at the only manager. It has no suspect, because only the restart of a worker helps.
    pub fn of_lost_manager(blocked: &BTreeSet<Path>, only_manager: &NodeName) -> Option<Self> {
        let (worker, finding) = overlay::manager_is_lost(blocked, only_manager)?;
        Some(Self { cut_off: Some(worker), ..Self::of_paths(finding) })
    }

    /// The node whose engine may need a restart.
    pub fn cut_off(&self) -> Option<&NodeName> {
        self.cut_off.as_ref()
    }

    /// Whether a later part of the run has removed the service, or has changed it so that it runs.
    pub fn has_ended(&self, swarm: &SwarmSnapshot) -> bool {
        let Some(then) = &self.service else { return false };
        let Some(now) = swarm.service(then.name()) else { return true };
        !running_tasks(now, swarm).is_empty() && Assessment::of(now, swarm).health.is_well()
    }
}

/// One comparison, over as many snapshots as the tasks need.
#[derive(Debug)]
pub struct Comparison<'a> {
    promises: &'a Promises,
    moment: Moment,
    /// The nodes whose engines have restarted.
    restarted: &'a BTreeSet<NodeName>,
    /// Since when each service has had a trouble, by its name.
    troubled: BTreeMap<&'a str, Duration>,
    cured: BTreeSet<&'a str>,
    /// The IDs of the new tasks, and since when they are the same.
    steady: (BTreeSet<String>, Duration),
    /// How long tasks were known to run when this comparison began, by their IDs.
    watched: BTreeMap<String, Duration>,
}

enum Standing {
    Kept,
    Open,
    Curable(Cure),
    Broken(Box<Difference>),
}

impl<'a> Comparison<'a> {
    /// A comparison that has seen no snapshot yet.
    pub fn new(promises: &'a Promises, moment: Moment, restarted: &'a BTreeSet<NodeName>) -> Self {
        Self {
            promises,
            moment,
            restarted,
            troubled: BTreeMap::new(),
            cured: BTreeSet::new(),
            steady: Default::default(),
            watched: BTreeMap::new(),
        }
    }

    /// The same for a run that has seen these tasks running, each this long ago.
    #[must_use]
    pub fn having_watched(self, watched: BTreeMap<String, Duration>) -> Self {
        Self { watched, ..self }
    }

    /// Judges a snapshot. `now` is the time since the comparison began.
    pub fn judge(&mut self, swarm: &SwarmSnapshot, now: Duration) -> Next {
        let mut open = Vec::new();
        let mut differences = Vec::new();
        let mut new_tasks = BTreeSet::new();
        for promise in &self.promises.0 {
            let Some(service) = as_it_is_now(promise, swarm) else { continue };
            match self.standing(promise, service, swarm, now) {
                Standing::Kept => new_tasks.extend(successors(promise, service, swarm)),
                Standing::Open => open.push(service.name().to_owned()),
                Standing::Curable(cure) => {
                    self.cured.insert(promise.service.name());
                    self.troubled.remove(service.name());
                    return Next::Cure(service.clone(), cure);
                }
                Standing::Broken(difference) => differences.push(*difference),
            }
        }
        let is_steady = self.is_steady(new_tasks, swarm, now) || now > STARTING;
        if open.is_empty() && (is_steady || !differences.is_empty()) {
            return Next::Over(differences);
        }
        Next::Wait(open)
    }

    fn is_steady(&mut self, new_tasks: BTreeSet<String>, swarm: &SwarmSnapshot, now: Duration) -> bool {
        if new_tasks != self.steady.0 {
            self.steady = (new_tasks, now);
        }
        let (tasks, since) = &self.steady;
        let has_run_long_enough = |task: &Task| {
            // A node that is slow to start a task is also slow to report that it has crashed.
            let start = Duration::try_from(task.since().duration_since(task.created())).unwrap_or_default();
            let has_run = self.watched.get(task.id()).map_or(now - *since, |before| *before + now);
            has_run >= start.clamp(STEADY, STEADY_IF_SLOW)
        };
        swarm.tasks.iter().filter(|task| tasks.contains(task.id())).all(has_run_long_enough)
    }

    fn standing(
        &mut self,
        promise: &'a Promise,
        service: &Service,
        swarm: &SwarmSnapshot,
        now: Duration,
    ) -> Standing {
        let name = promise.service.name();
        let was_stopped = |task: &Task| self.was_stopped(promise, task, swarm);
        let replicas = promise.replicas(&running_tasks(service, swarm), swarm);
        let recovery = recovery(service, swarm, replicas, was_stopped);
        if recovery == Recovery::Unreported && now < REPORT {
            return Standing::Open;
        }
        if matches!(recovery, Recovery::Runs | Recovery::Unreported) {
            self.troubled.remove(name);
            return match away_from_home(promise, service, swarm) {
                Some(difference) => Standing::Broken(Box::new(difference)),
                None => Standing::Kept,
            };
        }
        if self.may_be_down(promise, recovery) {
            return Standing::Kept;
        }
        if recovery == Recovery::Underway && now < STARTING {
            return Standing::Open;
        }
        let troubled_for = now.saturating_sub(*self.troubled.entry(name).or_insert(now));
        if let Some(cure) = self.cure(promise, recovery) {
            return if troubled_for >= BEFORE_A_CURE { Standing::Curable(cure) } else { Standing::Open };
        }
        if troubled_for < patience(recovery, service, swarm) {
            return Standing::Open;
        }
        let finding = is_down(promise, service, swarm, recovery);
        Standing::Broken(Box::new(Difference { service: Some(service.clone()), ..finding.into() }))
    }

    fn may_be_down(&self, promise: &Promise, recovery: Recovery) -> bool {
        // A service that waits must still have a task that starts when its node is back.
        if recovery == Recovery::Stalled && !self.cured.contains(promise.service.name()) {
            return false;
        }
        let waits_for_drained_node = recovery == Recovery::Unplaced && self.moment == Moment::NodeIsAway;
        promise.fate == Fate::Waits || waits_for_drained_node
    }

    /// Only a service in the table of the plan is cured, because the gate has made sure that its tasks may be replaced.
    fn cure(&self, promise: &Promise, recovery: Recovery) -> Option<Cure> {
        if !promise.may_be_restarted() || self.cured.contains(promise.service.name()) {
            return None;
        }
        match recovery {
            Recovery::Stalled if promise.fate == Fate::Waits => Some(Cure::WaitingTask),
            Recovery::Stalled => Some(Cure::ForcedUpdate),
            Recovery::LacksImage => Some(Cure::Login),
            _ => None,
        }
    }

    /// Whether a task ran before the plan, on an engine that has restarted since.
    fn was_stopped(&self, promise: &Promise, task: &Task, swarm: &SwarmSnapshot) -> bool {
        let has_restarted = |member: &Member| self.restarted.contains(&NodeName::from(member.name()));
        promise.tasks.iter().any(|old| old.id() == task.id())
            && swarm.member_of(task).is_some_and(has_restarted)
    }
}

/// None if the service is gone, or if something else than the plan has changed it: another run, or the loss of a node.
fn as_it_is_now<'s>(promise: &Promise, swarm: &'s SwarmSnapshot) -> Option<&'s Service> {
    let service = swarm.services.iter().find(|service| service.id() == promise.service.id())?;
    if promise.fate != Fate::Untouched {
        return Some(service);
    }
    let is_unchanged = service.spec().template().is_same(promise.service.spec().template());
    (is_unchanged && !has_lost_a_node(service, swarm)).then_some(service)
}

/// The IDs of the running tasks that the service did not have before.
fn successors(promise: &Promise, service: &Service, swarm: &SwarmSnapshot) -> Vec<String> {
    let mut tasks = running_tasks(service, swarm);
    tasks.retain(|task| promise.tasks.iter().all(|old| old.id() != task.id()));
    tasks.into_iter().map(|task| task.id().to_owned()).collect()
}

/// How long a trouble may last before it is a difference.
fn patience(recovery: Recovery, service: &Service, swarm: &SwarmSnapshot) -> Duration {
    match recovery {
        Recovery::Unplaced if scheduler_may_lack_news(service, swarm) => NEWS,
        Recovery::Unplaced | Recovery::Stalled => SCHEDULING,
        Recovery::Failing | Recovery::LacksImage => FAILING,
        Recovery::Runs | Recovery::Unreported | Recovery::Underway => Duration::ZERO,
    }
}

/// After an election, the scheduler takes no node until it has heard from it. After a restart of a plugin or its engine, it
/// misses that plugin for a while.
fn scheduler_may_lack_news(service: &Service, swarm: &SwarmSnapshot) -> bool {
    let is_unheard = |member: &Member| !matches!(member.state(), MemberState::Ready | MemberState::Down);
    swarm.members.iter().any(is_unheard) || swarm.tasks_of(service).any(Task::lacks_plugin)
}

fn is_down(promise: &Promise, service: &Service, swarm: &SwarmSnapshot, recovery: Recovery) -> Finding {
    let assessment = Assessment::of(service, swarm);
    let name = service.name();
    let before = if promise.fate == Fate::Starts { "it has a node again" } else { "it ran before this run" };
    if recovery == Recovery::Stalled && !assessment.health.needs_help() {
        let next = NextCommand::Restart(name.to_owned());
        let statement = format!("{before}, and its `restart_policy` starts no new task now");
        return Finding {
            next: Some(Box::new(next.clone())),
            ..Finding::of_service(name, statement, next.to_string())
        };
    }
    assessment.finding_with(format!("{before}, and now has {}", assessment.health.summary()))
}

fn away_from_home(promise: &Promise, service: &Service, swarm: &SwarmSnapshot) -> Option<Difference> {
    let home @ Home { member, data } = promise.home.as_ref()?;
    let other = swarm.runs_on(service).into_iter().find(|member| !home.is(member))?;
    let statement = format!(
        "it runs on {} now, without its files in {}, which are on {}",
        other.name(),
        list(&Vec::from_iter(data)),
        member.name()
    );
    let help = format!("deploy it with the constraint `node.labels.skep.node == {}`", member.name());
    Some(Finding::of_service(service.name(), statement, help).into())
}
