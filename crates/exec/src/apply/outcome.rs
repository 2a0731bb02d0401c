//! Compares what runs with what a plan of hosts has promised: after each drain, after the turn of each node, and at its end.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock};

use skep_agent::facts::SwarmState;
use skep_agent::host::Fault;
use skep_agent::resource::{Change, Progress};
use skep_base::words::list;
use skep_docker::Member;
use skep_gate::{Comparison, Difference, Expectations, Moment, Promises};
use skep_inventory::model::NodeName;
use skep_plan::cluster::overlay::{self, Path};
use skep_plan::plan::swarm::SwarmAction;
use skep_plan::plan::task_effect::{Absence, TaskEffect};
use skep_plan::plan::{Action, Step};
use skep_stack::compose::Note;

use super::overlay::{AFTER_A_JOIN, AFTER_A_RESTART};
use super::routing::may_change_network;
use super::sightings::Sightings;
use super::stack::compare::{Comparer, unknown};
use super::{Executor, any_failed, locked};
use crate::overlay::try_paths;

/// What an executor knows for its comparisons.
#[derive(Default)]
pub(super) struct Baseline {
    /// Empty until the swarm has been read.
    promises: OnceLock<Promises>,
    /// The services of Compose projects that have to run.
    projects: Vec<(NodeName, Note)>,
    /// The nodes whose engines have restarted.
    restarted: Mutex<BTreeSet<NodeName>>,
    /// The nodes whose packets have to be tried, because they have joined or restarted since the last comparison.
    untried: Mutex<BTreeSet<NodeName>>,
    /// The nodes whose routes and bridges may have changed since the last comparison.
    rerouted: Mutex<BTreeSet<NodeName>>,
    /// Whether the plan has ended a shutdown, so that all engines may have just started.
    has_resumed: AtomicBool,
    /// The paths on which no packets passed before the plan.
    blocked_before: Mutex<BTreeSet<Path>>,
    /// Set while the workers do not look for their only manager. This stops no plan, because the next restart of a worker ends it.
    lost_manager: Mutex<Option<Difference>>,
    /// What the last try of the overlay networks has found.
    last_try: Mutex<Option<Difference>>,
    pub(super) sightings: Sightings,
}

impl Baseline {
    pub(super) fn new(promises: Option<Promises>, projects: Vec<(NodeName, Note)>) -> Self {
        Self { projects, promises: promises.map(OnceLock::from).unwrap_or_default(), ..Self::default() }
    }

    /// Notes a step that is done.
    pub(super) fn note(&self, Step { node, action }: &Step) {
        if restarts_engine(action) {
            locked(&self.restarted).insert(node.clone());
            *locked(&self.lost_manager) = None;
        }
        if may_change_network(action) {
            locked(&self.rerouted).insert(node.clone());
        }
        // New managers follow `docker swarm init --force-new-cluster`, which cuts its node off.
        let is_new = |action: &SwarmAction| action.makes_a_member() || action.adds_manager();
        if restarts_engine(action) || action.of_swarm().is_some_and(is_new) {
            locked(&self.untried).insert(node.clone());
        }
        if matches!(action, Action::Swarm(SwarmAction::ResumeTasks { .. })) {
            self.has_resumed.store(true, Ordering::Relaxed);
            locked(&self.untried).insert(node.clone());
        }
        // A purged node has left the swarm, and a question would send the agent there again.
        if matches!(action, Action::Change(Change::Footprint(_))) {
            locked(&self.restarted).remove(node);
            locked(&self.untried).remove(node);
            locked(&self.rerouted).remove(node);
        }
    }

    /// Those of `nodes` whose engines have just started.
    fn with_new_engine(&self, nodes: &BTreeSet<NodeName>) -> BTreeSet<NodeName> {
        if self.has_resumed.load(Ordering::Relaxed) {
            nodes.clone()
        } else {
            nodes & &locked(&self.restarted)
        }
    }

    /// After the last restart, the paths that were blocked before must work too.
    fn expect_all_paths(&self) {
        let blocked = std::mem::take(&mut *locked(&self.blocked_before));
        let ends: BTreeSet<_> = blocked.iter().flat_map(Path::ends).cloned().collect();
        let restarted = &ends & &locked(&self.restarted);
        locked(&self.untried).extend(restarted);
    }
}

fn restarts_engine(action: &Action) -> bool {
    action.on_tasks() == TaskEffect::StopsEngine(Absence::Step)
}

fn names<'m>(members: impl Iterator<Item = &'m Member>) -> BTreeSet<NodeName> {
    members.filter_map(|member| Some(member.inventory_name()?.into())).collect()
}

fn first_as_fault(differences: &[Difference]) -> Result<(), Fault> {
    let Some(Difference { finding, .. }) = differences.first() else { return Ok(()) };
    Err(match &finding.service {
        Some(service) => Fault::new(&service.name, &service.statement).help(finding.help()),
        None => Fault::new("swarm", &finding.message).help(finding.help()),
    })
}

impl Executor<'_> {
    /// A path that is blocked already must not keep a plan from restarting engines.
    pub(super) async fn try_paths_before(&self) {
        let restarts = self.plan.steps().filter(|(_, step)| restarts_engine(&step.action));
        let nodes: BTreeSet<_> = restarts.map(|(_, step)| step.node.clone()).collect();
        if !nodes.is_empty() && self.baseline.promises.get().is_some() {
            let members = self.sessions.keys().cloned().collect();
            let senders = self.in_the_swarm(nodes).await;
            let tried = try_paths(self.sessions, &senders, &members).await;
            *locked(&self.baseline.blocked_before) = tried.blocked;
        }
    }

    /// No node is drained without a comparison, also if the swarm could not be read before the plan.
    pub(super) async fn note_services(&self, node: &NodeName) -> Result<(), Fault> {
        if self.baseline.promises.get().is_none() {
            let swarm = self.on_manager(node, async |manager| Ok(manager.task_snapshot().await?)).await?;
            let _ = self.baseline.promises.set(Expectations::default().promises(&swarm));
        }
        Ok(())
    }

    /// Fails the step of a node at the first difference.
    pub(super) async fn compare_in_turn(&self, node: &NodeName, moment: Moment) -> Result<(), Fault> {
        first_as_fault(&Box::pin(self.compare(node, moment)).await)
    }

    /// Ends the turn of a drained node. Now and then, an engine that has restarted stays out of the overlay networks until it
    /// restarts again. The plan has shown a drain and a restart of this node, so it gets one more of each.
    pub(super) async fn end_turn(&self, node: &NodeName, node_id: &str) -> Result<(), Fault> {
        self.undrain(node, node_id).await?;
        let differences = Box::pin(self.compare(node, Moment::AllAreBack)).await;
        let is_cut_off = differences.iter().any(|difference| difference.suspects.contains(node));
        if !is_cut_off || !locked(&self.baseline.restarted).contains(node) || self.stop.is_asked() {
            return first_as_fault(&differences);
        }
        self.resumed(
            self.session(node)?,
            "no packets of overlay networks pass; restarting its engine once more",
        );
        self.drain(node, node_id).await?;
        self.restart_member(node, node_id).await?;
        locked(&self.baseline.untried).insert(node.clone());
        self.undrain(node, node_id).await?;
        self.compare_in_turn(node, Moment::AllAreBack).await
    }

    /// A step that has failed says more than its effects do, and after a shutdown nothing answers.
    pub(super) async fn compare_at_end(&self) -> Vec<Difference> {
        let switches_off = self.plan.steps().any(|(_, step)| step.action == Action::PowerOff);
        let is_unfinished = locked(&self.accounts).values().any(|account| account.stopped);
        if switches_off || is_unfinished || any_failed(&locked(&self.accounts)) {
            return Vec::from_iter(locked(&self.baseline.last_try).take().map(Difference::already_reported));
        }
        let Some((_, last)) = self.plan.steps().last() else { return Vec::new() };
        self.baseline.expect_all_paths();
        let mut differences = Box::pin(self.compare(&last.node, Moment::AllAreBack)).await;
        differences.extend(locked(&self.baseline.lost_manager).take());
        if differences.is_empty() && self.stop.is_asked() {
            return vec![unknown("the run was stopped")];
        }
        differences
    }

    async fn compare(&self, node: &NodeName, moment: Moment) -> Vec<Difference> {
        let mut differences = self.compare_services(node, moment).await;
        if moment == Moment::AllAreBack {
            let rerouted = std::mem::take(&mut *locked(&self.baseline.rerouted));
            differences.extend(Box::pin(self.compare_routing(&rerouted)).await);
            let of_paths = self.compare_paths(node).await;
            locked(&self.baseline.last_try).clone_from(&of_paths);
            differences.extend(of_paths);
            for (own, note) in &self.baseline.projects {
                differences
                    .extend(Box::pin(self.await_project(own, note)).await.into_iter().map(Difference::from));
            }
        }
        differences
    }

    async fn compare_services(&self, node: &NodeName, moment: Moment) -> Vec<Difference> {
        let Some(promises) = self.baseline.promises.get().filter(|promises| !promises.is_empty()) else {
            return Vec::new();
        };
        let restarted = locked(&self.baseline.restarted).clone();
        let on_wait =
            |open: &[String]| self.reporter(node)(Progress::text(format!("waiting for {}", list(open))));
        let comparer = Comparer {
            sink: self.sink,
            stop: self.stop,
            sightings: &self.baseline.sightings,
            on_wait: &on_wait,
        };
        let find_manager = async || self.stack_manager(node, true).await.ok();
        comparer.run(Comparison::new(promises, moment, &restarted), find_manager).await
    }

    async fn compare_paths(&self, node: &NodeName) -> Option<Difference> {
        let changed = std::mem::take(&mut *locked(&self.baseline.untried));
        if changed.is_empty() || self.sessions.len() < 2 || !self.swarm.is_known().await {
            return None;
        }
        let changed = self.in_the_swarm(changed).await;
        if changed.is_empty() {
            return None;
        }
        let members = match Box::pin(self.members(node)).await {
            Ok(members) => members,
            // Without a leader before the plan, a later plan may bring one.
            Err(_) if self.baseline.promises.get().is_none() => return None,
            Err(fault) => return Some(Difference::of_paths(overlay::untried(&fault.cause))),
        };
        let up = names(members.iter().filter(|member| !member.is_down()));
        let mut senders = &changed & &up;
        // A worker that is still starting has no address to send to, so it is only awaited as a sender.
        if self.baseline.has_resumed.load(Ordering::Relaxed) {
            senders.extend(self.in_states(up.clone(), &[SwarmState::Active, SwarmState::Pending]).await);
        }
        if senders.is_empty() {
            return None;
        }
        let known = locked(&self.baseline.blocked_before).clone();
        let restarted = self.baseline.with_new_engine(&senders);
        let has_restarted = !restarted.is_empty();
        if has_restarted {
            self.reporter(node)(Progress::text("waiting until overlay networks carry packets again"));
        }
        let limit = if has_restarted { AFTER_A_RESTART } else { AFTER_A_JOIN };
        let blocked = self.await_paths(&senders, &up, &known, limit).await;
        let managers = Vec::from_iter(names(members.iter().filter(|member| member.is_manager())));
        if let [only] = &managers[..]
            && senders.contains(only)
            && let Some(difference) = Difference::of_lost_manager(&blocked, only)
        {
            *locked(&self.baseline.lost_manager) = Some(difference);
            return None;
        }
        Difference::of_overlay(&blocked, &restarted)
    }

    pub(super) async fn members(&self, node: &NodeName) -> Result<Vec<Member>, Fault> {
        self.on_manager(node, async |manager| Ok(manager.api().members().await?)).await
    }
}
