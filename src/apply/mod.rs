//! Executes a plan: phase after phase, nodes in parallel, each node's steps in order.
//!
//! If a step fails, its node does nothing more, and the other nodes continue. If a connection is lost, skep waits for
//! it.
//!
//! skep stores no state to resume from. The next run looks at the hosts and the swarm again, and plans what is left.

mod clones;
mod history;
mod journal;
mod leave;
mod local;
mod past_members;
mod place;
mod port;
mod power_off;
mod reboot;
mod recover;
mod rejoin;
mod restart_engine;
mod script;
pub mod stack;
mod state_files;
mod stop;
mod swarm;
#[cfg(test)]
mod tests;
mod through;
mod turns;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tracing::Instrument;

pub use history::{Ending, FindRunError, Record, find, list};
pub use journal::{Journal, JournalError, LOG, state_dir};
pub use leave::{encrypted_networks, holdings, services};
pub use past_members::{former_names, past_members};
pub use state_files::{ARCHIVE, NODE_KEY, fetch_state, remove_state_copies};
pub use stop::Stop;
pub use swarm::label_swarm;
pub use swarm::unlock::{unlock, unlock_key};
use turns::{Exclusion, engine_comes_back, exclusion, turns};

use crate::event::{Event, Sink};
use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::{Inventory, NodeName, When};
use crate::plan::swarm::{SwarmAction, SwarmReceipt};
use crate::plan::{Action, Phase, PhaseName, Plan, Step};
use crate::resource::{Change, Receipt, boot};

/// The agents of all nodes that answered.
pub type Sessions = BTreeMap<NodeName, HostSession>;

/// What a run did on one node.
#[derive(Debug, Clone, Default)]
pub struct Account {
    /// How many steps were done.
    pub changed: usize,
    /// Time spent in steps.
    pub time: Duration,
    /// The fault that ended work on this node, if there was one.
    pub fault: Option<Fault>,
    /// Whether steps were left undone because the user asked to stop.
    pub stopped: bool,
}

/// What a run did on each node that had steps.
pub type Accounts = BTreeMap<NodeName, Account>;

/// Whether a step failed on any node.
pub fn any_failed(accounts: &Accounts) -> bool {
    accounts.values().any(|account| account.fault.is_some())
}

/// Adds the accounts of a further plan in the same run.
pub fn add(accounts: &mut Accounts, further: Accounts) {
    for (node, Account { changed, time, fault, stopped }) in further {
        let account = accounts.entry(node).or_default();
        account.changed += changed;
        account.time += time;
        account.fault = fault.or(account.fault.take());
        account.stopped |= stopped;
    }
}

/// What [`execute`] needs in addition to the plan.
pub struct ExecuteOptions<'a> {
    /// The agents.
    pub sessions: &'a Sessions,
    /// The ID of the swarm. None before the swarm exists.
    pub swarm: Option<String>,
    /// The managers of that swarm that are in the inventory.
    pub managers: BTreeSet<NodeName>,
    /// The inventory, with the files that nodes get from this computer.
    pub inventory: &'a Inventory,
    /// The ID of the run that holds the run locks.
    pub run: &'a str,
    /// How many nodes are worked on at once.
    pub forks: usize,
    /// Where events go.
    pub sink: &'a Sink,
    /// Says whether the user asked to stop.
    pub stop: &'a Stop,
}

/// Executes a plan.
pub async fn execute(plan: &Plan, means: ExecuteOptions<'_>) -> Accounts {
    let ExecuteOptions { sessions, swarm, managers, inventory, run, forks, sink, stop } = means;
    let executor = Executor {
        sessions,
        inventory,
        run: run.to_owned(),
        sink,
        stop,
        forks: Semaphore::new(forks),
        accounts: Mutex::default(),
        held_back: Mutex::default(),
        swarm: swarm::SwarmExecutor::new(sessions, swarm, managers),
    };
    for phase in &plan.phases {
        sink(Event::PhaseStarted { phase: phase.name });
        let begun = Instant::now();
        executor.phase(phase).await;
        sink(Event::PhaseDone { phase: phase.name, ms: millis(begun.elapsed()) });
    }
    executor.accounts.into_inner().unwrap_or_else(PoisonError::into_inner)
}

struct Executor<'a> {
    sessions: &'a Sessions,
    inventory: &'a Inventory,
    run: String,
    sink: &'a Sink,
    stop: &'a Stop,
    forks: Semaphore,
    accounts: Mutex<Accounts>,
    /// The sorts of steps that are no longer done on any node, each with the reason.
    held_back: Mutex<Vec<(Exclusion, Fault)>>,
    swarm: swarm::SwarmExecutor<'a>,
}

/// What an undo needs to know about a step.
struct Done {
    receipt: Option<Receipt>,
    swarm: Option<SwarmReceipt>,
}

/// A step with its index in its phase.
type Placed<'a> = (usize, &'a Step);

impl Executor<'_> {
    async fn phase(&self, phase: &Phase) {
        let placed: Vec<Placed<'_>> = phase.steps.iter().enumerate().collect();
        for turn in turns(&placed) {
            let mut by_node: BTreeMap<&NodeName, Vec<Placed<'_>>> = BTreeMap::new();
            for step in turn {
                by_node.entry(&step.1.node).or_default().push(step);
            }
            join_all(by_node.into_values().map(|steps| self.node(phase.name, steps))).await;
        }
    }

    /// Does one node's steps of a phase, until one fails or the user asks to stop.
    async fn node(&self, phase: PhaseName, steps: Vec<Placed<'_>>) {
        let _turn = self.forks.acquire().await;
        for (place, step) in steps {
            if self.account(&step.node, |account| account.fault.is_some()) {
                return;
            }
            if self.is_hook_after_failure(step) {
                return;
            }
            if self.stop.is_asked() {
                self.account(&step.node, |account| account.stopped = true);
                return;
            }
            self.step(phase, place, step).await;
        }
    }

    async fn step(&self, phase: PhaseName, place: usize, step: &Step) {
        let node = step.node.clone();
        let title = step.action.describe().title;
        (self.sink)(Event::StepStarted { node: node.clone(), phase, step: place, title: title.clone() });
        let begun = Instant::now();
        let result = match self.held_back(step) {
            Some(fault) => Err(fault),
            None => {
                let span = tracing::debug_span!("step", node = %node, title);
                self.act(step).instrument(span).await
            }
        };
        let time = begun.elapsed();
        self.account(&node, |account| account.time += time);
        match result {
            Ok(Done { receipt, swarm }) => {
                self.account(&node, |account| account.changed += 1);
                (self.sink)(Event::StepDone { node, phase, step: place, ms: millis(time), receipt, swarm });
            }
            Err(fault) => {
                self.hold_back_others(step);
                if matches!(step.action, Action::Change(_) | Action::Volumes(_))
                    && exclusion(step) == Exclusion::Restart
                {
                    self.swarm.give_tasks_back(&node).await;
                }
                self.account(&node, |account| account.fault = Some(fault.clone()));
                (self.sink)(Event::StepFailed { node, phase, step: place, fault });
            }
        }
    }

    async fn act(&self, step: &Step) -> Result<Done, Fault> {
        match &step.action {
            Action::Change(Change::Reboot(change)) => {
                let receipt = self.reboot(&step.node, change).await?;
                Ok(Done { receipt: Some(receipt), swarm: None })
            }
            Action::Change(change) if exclusion(step) == Exclusion::Restart && engine_comes_back(change) => {
                let member = self.swarm.before_restart(&step.node).await;
                let receipt = self.change(&step.node, change).await?;
                let back = async |again| self.swarm.await_back(&step.node, member.as_deref(), again).await;
                self.through(&step.node, back).await?;
                Ok(Done { receipt, swarm: None })
            }
            Action::Change(Change::Tree(change)) => {
                Ok(Done { receipt: self.place(&step.node, change).await?, swarm: None })
            }
            Action::Change(change) => {
                Ok(Done { receipt: self.change(&step.node, change).await?, swarm: None })
            }
            Action::Swarm(action) => {
                Ok(Done { receipt: None, swarm: self.change_swarm(&step.node, action).await? })
            }
            Action::Volumes(action) => {
                self.volumes(&step.node, action).await?;
                Ok(Done { receipt: None, swarm: None })
            }
            Action::Local(hook) => {
                let (sink, node) = (Sink::clone(self.sink), step.node.clone());
                let report = move |progress| sink(Event::StepProgress { node: node.clone(), progress });
                local::run(hook, report).await?;
                Ok(Done { receipt: None, swarm: None })
            }
            Action::PowerOff => {
                self.power_off(&step.node).await?;
                Ok(Done { receipt: None, swarm: None })
            }
            Action::Repair(repair) => {
                self.repair(&step.node, repair).await?;
                Ok(Done { receipt: None, swarm: None })
            }
            // `skep up` does first logins before it executes a plan, because a host has no agent before.
            Action::FirstLogin(_) => {
                Err(Fault::new(&step.node, "its first login is not done").help("run `skep up` again"))
            }
        }
    }

    /// Whether a step is an `after` hook on this computer, although a step has failed. Such a hook does not run.
    fn is_hook_after_failure(&self, step: &Step) -> bool {
        let Action::Local(hook) = &step.action else { return false };
        let accounts = self.accounts.lock().unwrap_or_else(PoisonError::into_inner);
        hook.id.when == When::After.to_string() && any_failed(&accounts)
    }

    /// Why a step is not tried. None if it can be tried.
    fn held_back(&self, step: &Step) -> Option<Fault> {
        let held_back = self.held_back.lock().unwrap_or_else(PoisonError::into_inner);
        let holds = |of: Exclusion| of == Exclusion::ControllerHook || of == exclusion(step);
        held_back.iter().find(|(of, _)| holds(*of)).map(|(_, fault)| fault.clone())
    }

    /// Decides which steps of other nodes are not tried after a step has failed.
    fn hold_back_others(&self, failed: &Step) {
        let (node, mut sort) = (&failed.node, exclusion(failed));
        if sort == Exclusion::Restart {
            // The swarm may lack this node now. Until that is known, no node joins, leaves or makes a swarm.
            self.hold_back(
                &[Exclusion::Managers, Exclusion::Swarm],
                format!("{node} is not back in the swarm"),
                node,
            );
        }
        let (cause, culprit) = match (&failed.action, sort) {
            (Action::Change(Change::Reboot(_)), _) => (
                format!("{node} did not come back from its reboot, so this node keeps running"),
                node.to_string(),
            ),
            // The node is back, but the reboot did not help. It would not help the next node either.
            (Action::Change(Change::Boot(boot::Change::Check { .. })), _) => {
                sort = Exclusion::Restart;
                (format!("the reboot of {node} did not help, so this node keeps running"), node.to_string())
            }
            (Action::Swarm(SwarmAction::Init { .. }), _) => {
                self.hold_back(&[Exclusion::Managers], format!("{node} did not make the swarm"), node);
                (format!("{node} did not make the swarm"), node.to_string())
            }
            (_, Exclusion::Managers) => (
                format!("the change of {node}'s role failed, so the managers stay as they are"),
                node.to_string(),
            ),
            (Action::Swarm(SwarmAction::Drain { .. }), _) => {
                (format!("{node} could not be drained, so this node keeps running"), node.to_string())
            }
            (Action::Volumes(_), _) => (
                format!("{node}'s volumes could not be changed, so this node keeps its own"),
                node.to_string(),
            ),
            (Action::Swarm(SwarmAction::Undrain { .. }), _) => (
                format!("{node} did not come back into the swarm, so this node keeps running"),
                node.to_string(),
            ),
            (Action::Local(hook), _) => {
                (format!("the hook {} on this computer failed", hook.id.name), "the hook".to_owned())
            }
            (Action::Change(change), Exclusion::Restart) if engine_comes_back(change) => (
                format!("{node} did not come back from its restart, so this node keeps running"),
                node.to_string(),
            ),
            _ => return,
        };
        self.hold_back(&[sort], cause, culprit);
    }

    fn hold_back(&self, sorts: &[Exclusion], cause: String, culprit: impl std::fmt::Display) {
        let fault = Fault::new("not tried", cause)
            .help(format!("repair {culprit} first, then run the same command again"));
        let mut held_back = self.held_back.lock().unwrap_or_else(PoisonError::into_inner);
        held_back.extend(sorts.iter().map(|sort| (*sort, fault.clone())));
    }

    fn account<T>(&self, node: &NodeName, with: impl FnOnce(&mut Account) -> T) -> T {
        let mut accounts = self.accounts.lock().unwrap_or_else(PoisonError::into_inner);
        with(accounts.entry(node.clone()).or_default())
    }
}

/// A duration in whole milliseconds.
pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
