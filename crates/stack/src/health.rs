//! Whether a service runs as its specification says. Deploys, `stack ls` and `status` all ask here.

mod cause;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_base::words::count;
use skep_docker::{Member, Service, SwarmSnapshot, Task, TaskState, UpdateState};
use skep_plan::cluster::placement::{eligible, may_start_on};
use skep_plan::cluster::{AVAILABILITY_LABEL, Finding, NextCommand};

use super::jobs::Job;
use super::pins;
use super::placement::{Unfit, unfit};
use super::replicas::{NEXT_TRY, Replica, Replicas};
pub(crate) use cause::{Cause, Progress, went_down};
use cause::{MissingPath, NoPlace, Stop, TaskFailure};

/// How long a task must run before it counts, unless a deploy follows `update_config.monitor`.
pub(super) const MONITOR: Duration = Duration::from_secs(5);

/// How a service is, from good to bad.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// Its tasks have ended successfully.
    Finished,
    /// All its tasks run, with the newest specification.
    Running,
    /// The swarm is working on it.
    Starting,
    /// Its update does not go on by itself.
    Stopped,
    /// Tasks fail, or get no node.
    Failed,
}

/// The words of an [`Assessment`], for tables and JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceHealth {
    /// Its name in the swarm.
    pub service: String,
    /// Its stack, if it belongs to one.
    pub stack: Option<String>,
    /// How it is.
    pub condition: Condition,
    /// How many of its replicas run or have finished. During an update, those of the old version count too.
    pub running: usize,
    /// How many should.
    pub wanted: usize,
    /// Why it is not well. Empty if it is, unless only some of its replicas have finished.
    pub reason: String,
}

impl ServiceHealth {
    /// Whether nothing is left to wait for.
    pub fn is_well(&self) -> bool {
        self.condition <= Condition::Running
    }

    /// Whether it does not get well by itself.
    pub fn needs_help(&self) -> bool {
        self.condition >= Condition::Stopped
    }

    /// Whether it is a job between two runs. Its reason has its last result and its next time.
    pub fn rests(&self) -> bool {
        self.wanted == 0
            && !self.reason.is_empty()
            && matches!(self.condition, Condition::Finished | Condition::Failed)
    }

    /// `2/3 running: non-zero exit (1)`, or `finished, 1 task`.
    pub fn summary(&self) -> String {
        match self.condition {
            _ if self.rests() => self.reason.clone(),
            Condition::Finished => format!("finished, {}", count(self.wanted, "task")),
            Condition::Running if !self.reason.is_empty() => self.reason.clone(),
            Condition::Running => format!("{}/{} running", self.running, self.wanted),
            _ => format!("{}/{} running: {}", self.running, self.wanted, self.reason),
        }
    }

    /// Where to look if the cause has no command of its own.
    pub(crate) fn general_help(&self) -> String {
        let service = &self.service;
        match &self.stack {
            None => format!("`skep stack logs {service}` may show why"),
            Some(stack) if self.condition == Condition::Stopped => {
                format!("deploy {stack} again, or go back: `skep stack rollback {service}`")
            }
            Some(stack) => format!("see `skep stack ps {stack}` and `skep stack logs {service}`"),
        }
    }
}

/// The help if a task binds a path that its node lacks.
pub(crate) const CREATE_THE_PATH: &str = "copy or create that path on the node of the task";
pub(crate) const TRIES_AGAIN: &str = "the swarm tries again by itself";

/// How a service is at one moment, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assessment {
    /// Its numbers, and the words for its cause.
    pub health: ServiceHealth,
    cause: Cause,
}

impl Assessment {
    /// That of a service.
    pub fn of(service: &Service, swarm: &SwarmSnapshot) -> Self {
        Replicas::of(service, swarm).assess()
    }

    /// Those of all services, by name.
    pub fn of_all(swarm: &SwarmSnapshot) -> Vec<Self> {
        let mut all: Vec<_> = swarm.services.iter().map(|service| Self::of(service, swarm)).collect();
        all.sort_by(|one, other| one.health.service.cmp(&other.health.service));
        all
    }

    /// Whether the swarm has given up a task that something else than its program has ended. A forced update starts it.
    pub fn is_abandoned(&self) -> bool {
        matches!(self.cause, Cause::Abandoned(_))
    }

    /// Whether its tasks or its last update have failed. False if it only lacks a node or a network.
    pub fn has_failed_itself(&self) -> bool {
        matches!(self.cause, Cause::Fails(_) | Cause::UpdateStopped { .. })
    }

    /// Whether a deployment may help with a new login, because a node cannot get the image. It must not resume a stopped update.
    pub fn may_need_login(&self) -> bool {
        self.cause.lacks_image() && self.health.stack.is_some() && self.health.condition != Condition::Stopped
    }

    /// Whether it is a job with a schedule. No command waits for its runs.
    pub fn is_scheduled(&self) -> bool {
        matches!(self.cause, Cause::Scheduled(_))
    }

    /// What to report. None unless somebody has to act.
    pub fn finding(&self) -> Option<Finding> {
        if let Cause::Scheduled(finding) = &self.cause {
            return finding.as_deref().cloned();
        }
        self.health.needs_help().then(|| self.finding_with(self.health.summary()))
    }

    /// An error about the service with this statement, and with the help that follows from its cause.
    pub fn finding_with(&self, statement: String) -> Finding {
        let next = self.next_command();
        let help = next.as_ref().map_or_else(|| self.help_without_command(), NextCommand::to_string);
        Finding { next: next.map(Box::new), ..Finding::of_service(&self.health.service, statement, help) }
    }

    fn help_without_command(&self) -> String {
        if let Cause::Unplaced { why: Some(NoPlace::Down(node)), .. } = &self.cause {
            return format!("it starts by itself when {node} is back");
        }
        if self.may_need_login() {
            let help =
                "if the login of its registry has changed, `skep up` or a deployment sends the new one";
            return format!("{help}; otherwise, {}", self.health.general_help());
        }
        if matches!(self.cause, Cause::UpdateStopped { stop: Stop::RollbackPaused, .. })
            && self.cause.missing_path().is_none()
        {
            return "the version that it has gone back to fails; deploy its file with the last version that has worked"
                .to_owned();
        }
        let cure = match self.cause.missing_path() {
            Some(MissingPath::Device) => "connect that device to the node of the task",
            Some(MissingPath::FileOrFolder) => CREATE_THE_PATH,
            None => return self.health.general_help(),
        };
        if self.health.condition == Condition::Stopped {
            // The swarm starts the failed task again, but does not go on with the update.
            return format!("{cure}; then {}", self.health.general_help());
        }
        if self.is_abandoned() {
            return format!("{cure}; then {}", NextCommand::Restart(self.health.service.clone()));
        }
        format!("{cure}; {TRIES_AGAIN}")
    }

    fn next_command(&self) -> Option<NextCommand> {
        match &self.cause {
            Cause::Abandoned(_) if self.cause.missing_path().is_some() || self.may_need_login() => None,
            Cause::Forgotten | Cause::Abandoned(_) => Some(NextCommand::Restart(self.health.service.clone())),
            Cause::Unplaced { why: Some(NoPlace::ShutDown), .. } => Some(NextCommand::Start),
            Cause::Unplaced { why: Some(NoPlace::Idle(node)), .. } => {
                Some(NextCommand::Activate(node.clone()))
            }
            _ => None,
        }
    }
}

/// Whether `skep shutdown` has stopped all services.
pub fn is_shut_down(swarm: &SwarmSnapshot) -> bool {
    let was_noted = |member: &Member| member.labels().get(AVAILABILITY_LABEL).is_some();
    swarm.members.iter().all(Member::is_drained) && swarm.members.iter().any(was_noted)
}

impl Replicas<'_> {
    pub(super) fn assess(&self) -> Assessment {
        if let Some(health) = crate::on_purpose::health(self.service, self.swarm) {
            return Assessment { health, cause: Cause::Finished };
        }
        if let Some(job) = Job::of(self.service, self.swarm) {
            return Assessment { health: job.health(), cause: Cause::Scheduled(job.finding().map(Box::new)) };
        }
        let cause = self.stopped_update().unwrap_or_else(|| self.cause_in_tasks());
        let health = ServiceHealth {
            service: self.service.name().to_owned(),
            stack: self.service.labels().stack().map(str::to_owned),
            condition: cause.condition(),
            running: self.running(),
            wanted: self.wanted,
            reason: self.reason(&cause),
        };
        Assessment { health, cause }
    }

    /// The words for a cause, with what else explains it.
    fn reason(&self, cause: &Cause) -> String {
        let is_well = cause.condition() <= Condition::Running;
        let only_waits = matches!(
            cause,
            Cause::Starts(Progress::EndOfUpdate) | Cause::Unplaced { why: Some(NoPlace::Down(_)), .. }
        );
        if is_well || only_waits || self.stop().is_some() {
            return cause.to_string();
        }
        let mut nodes = went_down(&self.nodes_to_blame());
        if let (Cause::Fails(_), Some(node)) = (cause, self.only_failing_node()) {
            nodes += &format!("; it fails only on {node}");
        }
        if cause.condition() == Condition::Failed && self.old() > 0 {
            return format!("the new version fails: {cause}{nodes}");
        }
        format!("{cause}{nodes}")
    }

    /// None unless the update has stopped before all replicas had the new version.
    fn stopped_update(&self) -> Option<Cause> {
        let stop = self.stop()?;
        let old = self.old();
        let running = self.running();
        if old == 0 && running >= self.wanted {
            return None;
        }
        // The failure that has stopped the update may be long ago. If a task has no node now, that comes first.
        let task = match self.states().first() {
            Some((Replica::Unplaced, task)) => Some(*task),
            _ => self.failed_in_update(),
        };
        Some(Cause::UpdateStopped { stop, old, running, failure: task.map(TaskFailure::of) })
    }

    /// Why the update does not go on. It waits for each new task to start or fail, and a node that is down reports neither.
    fn stop(&self) -> Option<Stop> {
        match self.service.update() {
            UpdateState::Paused => return Some(Stop::Paused),
            UpdateState::RollbackPaused => return Some(Stop::RollbackPaused),
            _ => {}
        }
        let is_awaited =
            |task: &Task| self.is_updating() && self.is_of_update(task) && task.state() != TaskState::Running;
        let nodes: Vec<_> = self.lost_nodes(is_awaited).into_iter().map(str::to_owned).collect();
        (!nodes.is_empty()).then_some(Stop::NodesDown(nodes))
    }

    /// What follows from the worst replica.
    fn cause_in_tasks(&self) -> Cause {
        let states = self.states();
        let is_young = |(state, task): &(Replica, &Task)| {
            *state == Replica::Runs && self.age(task).is_some_and(|age| age < MONITOR)
        };
        let finished = states.iter().filter(|(state, _)| *state == Replica::Finished).count();
        let running = states.len() - finished;
        let cause = match states.first() {
            Some((Replica::Unplaced, task)) => self.why_unplaced(task),
            Some((Replica::GivenUp, task))
                if !self.service.spec().is_job() && self.was_stopped_from_outside(task) =>
            {
                let has_words =
                    matches!(task.state(), TaskState::Complete | TaskState::Failed | TaskState::Rejected)
                        && !task.is_evicted();
                Cause::Abandoned(has_words.then(|| TaskFailure::of(task)))
            }
            Some((Replica::GivenUp | Replica::Crashes, task)) => Cause::Fails(TaskFailure::of(task)),
            Some((Replica::Starts, task)) if task.has_ended() => Cause::Restarts(TaskFailure::of(task)),
            _ if self.old() > 0 => Cause::Starts(Progress::OldTasks),
            Some((Replica::Starts, task)) => Cause::Starts(Progress::Task(task.state())),
            _ if states.len() < self.wanted => Cause::Starts(Progress::NoTasks),
            Some((Replica::Finished, _)) if self.wanted > 0 => Cause::Finished,
            Some(_) if self.service.spec().is_job() => Cause::Starts(Progress::Job),
            _ if states.iter().any(is_young) => Cause::Starts(Progress::YoungTasks),
            _ if running < self.wanted => Cause::PartlyFinished { running, finished },
            _ => Cause::Runs,
        };
        let update_goes_on = self.is_updating() && self.stop().is_none();
        if cause.condition() <= Condition::Running && update_goes_on {
            return Cause::Starts(Progress::EndOfUpdate);
        }
        cause
    }

    pub(super) fn why_unplaced(&self, task: &Task) -> Cause {
        let has_place = !may_start_on(self.service.spec(), &self.swarm.members).is_empty();
        if has_place && self.is_forgotten(task) {
            return Cause::Forgotten;
        }
        if let Some(why) = self.lacks_network(task) {
            return Cause::NoNetwork(why);
        }
        let why = if has_place { None } else { self.why_no_place() };
        Cause::Unplaced { failure: TaskFailure::of(task), why }
    }

    /// Whether the scheduler's last reason counts more nodes as unavailable than there are. It never tries a waiting task
    /// again once its service has changed in a way that keeps the tasks (moby/moby#53722).
    fn is_forgotten(&self, task: &Task) -> bool {
        let before = task.error().and_then(|error| Some(error.split_once(" not available for new tasks")?.0));
        let counted = before.and_then(|text| text.rsplit([' ', '(']).nth(1)?.parse::<usize>().ok());
        let idle = self.swarm.members.iter().filter(|member| !member.takes_tasks()).count();
        counted.is_some_and(|counted| counted > idle) && self.age(task).is_some_and(|age| age >= NEXT_TRY)
    }

    /// Why no member can get a task. None if something else says so.
    pub(super) fn why_no_place(&self) -> Option<NoPlace> {
        let spec = self.service.spec();
        let fitting = eligible(spec, &self.swarm.members);
        if is_shut_down(self.swarm) {
            return Some(NoPlace::ShutDown);
        }
        if let Some(idle) = fitting.iter().find(|member| !member.is_down()) {
            return Some(NoPlace::Idle(idle.name().to_owned()));
        }
        if let Some(down) = fitting.first() {
            return Some(NoPlace::Down(down.name().to_owned()));
        }
        match unfit(&pins::unpinned(spec), &self.swarm.members) {
            Some(Unfit::Constraint(text)) => Some(NoPlace::Constraint(text)),
            Some(Unfit::Combination) => None,
            None => (!pins::of(spec).is_empty()).then_some(NoPlace::Data),
        }
    }

    pub(super) fn is_updating(&self) -> bool {
        self.service.update().is_underway()
    }

    /// The last task that has failed since the update began.
    pub(super) fn failed_in_update(&self) -> Option<&Task> {
        self.tasks.iter().copied().rfind(|task| self.has_failed(task) && self.is_of_update(task))
    }
}
