//! The tasks of one service, grouped by the replica that they belong to.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::SignedDuration;
use skep_docker::{Member, Service, SwarmSnapshot, Task, TaskState, UpdateState};
use skep_plan::cluster::placement::may_start_on;

use super::servers::was_cut_short;

/// Tasks that fail sooner than this after their start count as one series.
const SHORT_LIFE: SignedDuration = SignedDuration::from_secs(120);

/// With such a delay before each restart, a task that ends is meant to run periodically.
pub(super) const PERIODIC: Duration = Duration::from_secs(30);

/// Within this time after a change, the scheduler has tried again to place a task.
pub(super) const NEXT_TRY: Duration = Duration::from_secs(3);

const NO_PORT: &str = "port already in use";

/// The scheduler's reasons that end when another task stops.
const NO_ROOM: [&str; 3] = [NO_PORT, "insufficient resources", "max replicas per node"];

/// What a replica does with the newest specification, and the task that shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Replica {
    /// It has ended, and gets no new task, or only after a long delay.
    GivenUp,
    /// Its tasks fail again and again.
    Crashes,
    /// The scheduler finds no node, or a network has no addresses.
    Unplaced,
    Starts,
    Runs,
    Finished,
}

/// The one judge of whether a service runs. Deploys, drains, moves of volumes and the status all ask here.
pub(super) struct Replicas<'a> {
    pub(super) service: &'a Service,
    pub(super) swarm: &'a SwarmSnapshot,
    /// All tasks, the oldest first.
    pub(super) tasks: Vec<&'a Task>,
    /// Those that count, by slot or node.
    pub(super) slots: BTreeMap<String, Vec<&'a Task>>,
    pub(super) wanted: usize,
}

impl<'a> Replicas<'a> {
    pub(super) fn of(service: &'a Service, swarm: &'a SwarmSnapshot) -> Self {
        let mut tasks: Vec<_> = swarm.tasks_of(service).collect();
        tasks.sort_by_cached_key(|task| task.created());
        let spec = service.spec();
        let nodes = may_start_on(spec, &swarm.members);
        let mut slots: BTreeMap<String, Vec<&Task>> = BTreeMap::new();
        for &task in tasks.iter().filter(|task| service.is_newest_run(task)) {
            let slot = if spec.is_global() {
                nodes.iter().find(|node| task.is_on(node)).map(|node| node.id().to_owned())
            } else {
                Some(task.slot().unwrap_or_default().to_string())
            };
            if let Some(slot) = slot {
                slots.entry(slot).or_default().push(task);
            }
        }
        let wanted = match spec.is_global() {
            // A node that came after the job does not always run it.
            true if spec.is_job() && !slots.is_empty() => slots.len(),
            true => nodes.len(),
            false => spec.tasks_in_all().unwrap_or(1) as usize,
        };
        Self { service, swarm, tasks, slots, wanted }
    }

    /// Whether a task was made after the last update began.
    pub(super) fn is_of_update(&self, task: &Task) -> bool {
        self.service.update_began().is_none_or(|began| task.created() >= began)
    }

    /// Whether a task has the newest specification.
    pub(super) fn is_current(&self, task: &Task) -> bool {
        let spec = self.service.spec();
        if let Some(current) = &self.swarm.current {
            return current.contains(task.id());
        }
        // A task does not show its ports.
        let has_old_ports = self.service.update() == UpdateState::Paused
            && !self.is_of_update(task)
            && self.service.previous().is_some_and(|previous| !spec.has_endpoint_of(previous));
        !has_old_ports && task.template().is_same(spec.template())
    }

    /// The state of each replica that has the newest specification, the worst first.
    pub(super) fn states(&self) -> Vec<(Replica, &'a Task)> {
        let mut states: Vec<_> = self.slots.values().filter_map(|tasks| self.replica(tasks)).collect();
        // A swarm keeps the history of replicas that are no longer wanted.
        if states.iter().filter(|(state, _)| *state != Replica::GivenUp).count() >= self.wanted {
            states.retain(|(state, _)| *state != Replica::GivenUp);
        }
        states.sort_by_key(|(state, _)| *state);
        states
    }

    /// How many replicas run or have finished with the newest specification.
    pub(super) fn up_to_date(&self) -> usize {
        self.count(|tasks| self.is_up_to_date(tasks))
    }

    /// How many replicas run or have finished, with any specification.
    pub(super) fn running(&self) -> usize {
        self.count(|tasks| self.is_up_to_date(tasks) || tasks.iter().any(|task| self.is_old(task)))
    }

    fn count(&self, counts: impl Fn(&[&'a Task]) -> bool) -> usize {
        self.slots.values().filter(|tasks| counts(tasks)).count().min(self.wanted)
    }

    fn is_up_to_date(&self, tasks: &[&'a Task]) -> bool {
        self.replica(tasks).is_some_and(|(state, _)| state >= Replica::Runs)
    }

    pub(super) fn replica(&self, tasks: &[&'a Task]) -> Option<(Replica, &'a Task)> {
        let Some(at) = tasks.iter().rposition(|task| task.should_run() && self.is_current(task)) else {
            let last = tasks.last().copied().filter(|last| self.is_over(last) && self.is_current(last))?;
            // For a moment, a failed task has no successor. One that is rejected has none until its restart's delay is over.
            let goes_on = matches!(last.desired_state(), TaskState::Ready | TaskState::Running)
                && self.has_failed(last)
                && self.crashes(tasks);
            return if goes_on { Some((Replica::Crashes, last)) } else { self.ended(last) };
        };
        let (task, before) = (tasks[at], tasks[..at].last().copied());
        let has_just_stopped = |old: &Task| {
            old.state() == TaskState::Shutdown && self.age(old).is_some_and(|age| age < NEXT_TRY)
        };
        let says = |words| task.error_has(words);
        let awaits_room = || {
            (says(NO_PORT) && before.is_some_and(has_just_stopped))
                || (NO_ROOM.into_iter().any(says) && self.swarm.has_stopping_tasks())
        };
        let before = before.filter(|before| self.is_current(before));
        if (task.is_unplaced() && !awaits_room()) || self.lacks_network(task).is_some() {
            return Some((Replica::Unplaced, task));
        }
        if self.crashes(&tasks[..=at]) {
            return Some((Replica::Crashes, before?));
        }
        if self.swarm.runs(task) {
            return Some((Replica::Runs, task));
        }
        if self.is_periodic() && before.is_some_and(|before| self.has_succeeded(before)) {
            return Some((Replica::Finished, task));
        }
        if let Some(state) = self.during_long_delay(task, &tasks[..at]) {
            return Some(state);
        }
        Some((Replica::Starts, before.filter(|before| self.has_failed(before)).unwrap_or(task)))
    }

    /// The state of a replica whose next task waits for a long delay, after something else than its program has ended a task.
    fn during_long_delay(&self, next: &'a Task, earlier: &[&'a Task]) -> Option<(Replica, &'a Task)> {
        let last = *earlier.last()?;
        let has_waited = !self.swarm.is_alive(last) && self.age(last).is_some_and(|age| age >= NEXT_TRY);
        if !(self.is_periodic() && next.is_delayed() && self.is_current(last) && has_waited) {
            return None;
        }
        // A drain or a lost node also replaces a task that only waits.
        let last_run = earlier.iter().rfind(|task| {
            !matches!(task.state(), TaskState::Shutdown | TaskState::Ready) && self.is_current(task)
        });
        if last_run.is_some_and(|task| self.has_succeeded(task)) {
            return Some((Replica::Finished, next));
        }
        self.was_stopped_from_outside(last).then_some((Replica::GivenUp, last))
    }

    /// The swarm makes the successor of a task when it tells that task to stop, or never. Only jobs get theirs later.
    fn is_over(&self, task: &Task) -> bool {
        task.has_ended() || (task.desired_state() == TaskState::Shutdown && !self.service.spec().is_job())
    }

    fn ended(&self, last: &'a Task) -> Option<(Replica, &'a Task)> {
        let is_limited = self.service.spec().template().has_limited_restarts()
            || (self.may_end() && last.state() == TaskState::Complete);
        if self.has_succeeded(last) {
            Some((Replica::Finished, last))
        } else {
            (is_limited && last.desired_state() == TaskState::Shutdown).then_some((Replica::GivenUp, last))
        }
    }

    /// Whether the two tasks before the last one failed, and the last one has not yet run for longer than they did.
    fn crashes(&self, tasks: &[&Task]) -> bool {
        let &[.., first, second, last] = tasks else { return false };
        let life = |task: &Task, next: &Task| next.created().duration_since(task.created());
        let longest = life(first, second).max(life(second, last));
        let is_suspect = !second.has_ended_with_engine() && second.state() != TaskState::Rejected;
        let is_unproven = is_suspect
            && longest < SHORT_LIFE
            && self.age(last).is_some_and(|age| age < longest.unsigned_abs());
        [first, second].into_iter().all(|task| self.has_failed(task) && self.is_current(task))
            && (last.state() != TaskState::Running || is_unproven)
    }

    /// How long a task has had its state. None if the clocks differ too much to know.
    pub(super) fn age(&self, task: &Task) -> Option<Duration> {
        self.swarm.at.duration_since(task.since()).try_into().ok()
    }

    pub(super) fn is_periodic(&self) -> bool {
        self.service.spec().template().restart_delay() >= Some(PERIODIC)
    }

    /// Whether a task that ends without an error gets no successor.
    pub(super) fn may_end(&self) -> bool {
        self.service.spec().is_job() || !self.service.spec().template().restarts_after_success()
    }

    fn has_succeeded(&self, task: &Task) -> bool {
        if task.state() != TaskState::Complete {
            return false;
        }
        if self.service.spec().is_job() {
            return true;
        }
        let is_meant_to_end = self.may_end() || self.is_periodic();
        is_meant_to_end
            && !task.template().has_health_check()
            && !was_cut_short(task, self.service, self.swarm)
    }

    /// Whether a task has ended through a drain, a reboot or the loss of its node, and not through its own program.
    /// The program of a rejected task has never run.
    pub(super) fn was_stopped_from_outside(&self, task: &Task) -> bool {
        match task.state() {
            TaskState::Complete => was_cut_short(task, self.service, self.swarm),
            TaskState::Failed => task.has_ended_with_engine() || task.was_killed(),
            _ => true,
        }
    }

    /// The only node on which tasks have failed, while one with the same specification runs on another node.
    pub(super) fn only_failing_node(&self) -> Option<&'a str> {
        let node_of = |task: &&Task| self.swarm.member_of(task).map(Member::name);
        let current = self.tasks.iter().copied().filter(|task| self.is_current(task));
        let failed = current.clone().filter(|task| self.has_failed(task) && !task.has_ended_with_engine());
        let mut failing: BTreeSet<_> = failed.filter_map(|task| node_of(&task)).collect();
        let node = failing.pop_first()?;
        let runs_elsewhere =
            current.filter(|task| self.swarm.runs(task)).any(|task| node_of(&task) != Some(node));
        (failing.is_empty() && runs_elsewhere).then_some(node)
    }

    pub(super) fn has_failed(&self, task: &Task) -> bool {
        matches!(task.state(), TaskState::Failed | TaskState::Rejected | TaskState::Complete)
            && !self.has_succeeded(task)
            && !task.is_evicted()
            && !task.failed_in_clean_up()
    }

    /// Why a task gets no addresses. None unless one of its networks has none.
    pub(super) fn lacks_network(&self, task: &Task) -> Option<String> {
        task.is_unallocated().then(|| super::networks::unallocated_of(self.service.spec(), self.swarm))?
    }

    /// How many tasks of an earlier specification run.
    pub(super) fn old(&self) -> usize {
        self.slots.values().flatten().filter(|task| self.is_old(task)).count()
    }

    fn is_old(&self, task: &Task) -> bool {
        self.swarm.runs(task) && !self.is_current(task)
    }

    /// The nodes whose loss explains why tasks are missing. It does not explain a program that ends by itself.
    pub(super) fn nodes_to_blame(&self) -> Vec<&'a str> {
        let crashes = |(state, task): &(Replica, &Task)| {
            *state <= Replica::Crashes && task.state() != TaskState::Rejected
        };
        if self.states().first().is_some_and(crashes) { Vec::new() } else { self.lost_nodes(|_| true) }
    }

    /// The nodes that went down with some of the tasks.
    pub(super) fn lost_nodes(&self, counts: impl Fn(&Task) -> bool) -> Vec<&'a str> {
        let tasks = self.tasks.iter().filter(|task| !task.has_ended() && counts(task));
        let nodes = tasks.filter_map(|task| self.swarm.member_of(task)).filter(|node| node.is_down());
        nodes.map(Member::name).collect::<BTreeSet<_>>().into_iter().collect()
    }
}
