//! Deploys the stacks of an inventory. They begin in [turns](super::turn), and independent ones are waited for together.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use skep_docker::SwarmSnapshot;
use skep_event::part::Part;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use skep_stack::order::{self, Claims};
use skep_wait::Wait;
use tokio::sync::{RwLock, Semaphore, SetOnce};

use super::START_LIMIT;
use super::deploy::{DeployMode, Prepared, carry_out, takes_time};
use super::turn::{Queue, Turn};
use super::wanted::{intended, prepare};
use crate::run::failure::Failure;
use crate::run::workflow::{DO_THIS, Workflow};

/// How many projects of one node are deployed at a time. Each needs two of the ten channels that sshd allows.
const PROJECTS_AT_ONCE: usize = 2;

/// A stack, with its plan from before the first change.
pub(super) type FirstPlan<'a> = (&'a (Project, Stack), Result<Prepared<'a>, Failure>);

pub(super) struct Deployments<'a> {
    flow: &'a Workflow<'a>,
    manager: &'a Manager,
    stacks: Vec<Deployment<'a>>,
    queue: Queue,
    /// Whether a stack has begun, which outdates the first plans of the others.
    has_begun: Cell<bool>,
    places: BTreeMap<&'a NodeName, Semaphore>,
    /// Each project that is under way holds it. A question stops all work, and must not find their containers stopped.
    projects: RwLock<()>,
}

struct Deployment<'a> {
    read: &'a (Project, Stack),
    /// None from its turn on.
    first_plan: RefCell<Option<Result<Prepared<'a>, Failure>>>,
    /// None if it has nothing to do.
    claims: Option<Claims>,
    /// Whether it runs. It is set at its end.
    result: SetOnce<bool>,
}

impl Deployment<'_> {
    fn name(&self) -> &String {
        &self.read.1.name
    }

    fn is_tied_to(&self, other: &Self) -> bool {
        self.claims.as_ref().zip(other.claims.as_ref()).is_some_and(|(own, others)| own.meet(others))
    }

    fn has_work_left(&self) -> bool {
        self.claims.is_some() && !self.result.initialized()
    }
}

impl<'a> Deployments<'a> {
    pub(super) fn new(
        flow: &'a Workflow<'a>,
        manager: &'a Manager,
        swarm: &SwarmSnapshot,
        plans: Vec<FirstPlan<'a>>,
    ) -> Self {
        let inventory = flow.run.inventory;
        let deployment = |(read, plan): FirstPlan<'a>| {
            let was = inventory.stack(&read.1.name).and_then(|named| named.was.as_deref());
            let claims =
                (!plan.as_ref().is_ok_and(Prepared::is_idle)).then(|| Claims::of(&read.1, was, swarm));
            Deployment { read, claims, first_plan: Some(plan).into(), result: SetOnce::new() }
        };
        Self {
            flow,
            manager,
            stacks: plans.into_iter().map(deployment).collect(),
            queue: Queue::default(),
            has_begun: false.into(),
            places: inventory
                .nodes
                .iter()
                .map(|node| (&node.name, Semaphore::new(PROJECTS_AT_ONCE)))
                .collect(),
            projects: RwLock::default(),
        }
    }

    /// Returns whether all run. `later` plans what follows them, for the question.
    pub(super) async fn run(&self, later: &impl AsyncFn() -> Vec<Part>) -> bool {
        let one = async |place: usize| {
            let stack = &self.stacks[place];
            let done = self.deploy(stack, &self.stacks[..place], later).await;
            let runs = done.inspect_err(|failure| self.flow.run.print_failure(failure)).unwrap_or_default();
            stack.first_plan.take();
            let _ = stack.result.set(runs);
            runs
        };
        !join_all((0..self.stacks.len()).map(one)).await.contains(&false)
    }

    async fn deploy(
        &self,
        stack: &Deployment<'a>,
        earlier: &[Deployment<'a>],
        later: &impl AsyncFn() -> Vec<Part>,
    ) -> Result<bool, Failure> {
        let run = &self.flow.run;
        self.await_predecessors(stack, earlier).await?;
        let turn = Turn::new(&self.queue);
        let node = run.inventory.compose_on(stack.name()).filter(|_| stack.claims.is_some());
        loop {
            let place = match node.and_then(|node| self.places.get(node)) {
                Some(places) => places.acquire().await.ok(),
                None => None,
            };
            turn.take().await;
            if self.is_called_off() {
                return Ok(false);
            }
            let is_next = stack.claims.is_none() || !earlier.iter().any(Deployment::has_work_left);
            let plan = Box::pin(self.plan(stack)).await;
            if is_next || plan.as_ref().is_ok_and(|plan| !order::may_lack_others(&stack.read.1, &plan.shown))
            {
                return Box::pin(self.carry_out(stack, plan?, &turn, later)).await;
            }
            stack.first_plan.replace(Some(plan));
            turn.pass();
            drop(place);
            join_all(earlier.iter().map(|other| other.result.wait())).await;
        }
    }

    fn is_called_off(&self) -> bool {
        self.flow.run.stop.is_asked() || self.flow.run.common.is_declined()
    }

    /// Fails if one that it `needs` does.
    async fn await_predecessors(
        &self,
        stack: &Deployment<'a>,
        earlier: &[Deployment<'a>],
    ) -> Result<(), Failure> {
        let name = stack.name();
        let needs = self.flow.run.inventory.stack(name).map_or(&[][..], |named| &named.needs);
        for other in earlier.iter().filter(|other| needs.contains(other.name()) || stack.is_tied_to(other)) {
            let runs = *other.result.wait().await;
            if !runs && needs.contains(other.name()) && !self.is_called_off() {
                return Err(Failure::failed(format!(
                    "{name} is not deployed, because {} failed or was declined",
                    other.name()
                )));
            }
        }
        Ok(())
    }

    async fn plan(&self, stack: &Deployment<'a>) -> Result<Prepared<'a>, Failure> {
        let is_current = stack.claims.is_none() || !self.has_begun.get();
        if let Some(plan) = stack.first_plan.take().filter(|_| is_current) {
            return plan;
        }
        let mut wait = Wait::new("the nodes to start the tasks that they have", order::STARTING);
        let mut swarm = self.manager.snapshot().await?;
        while order::is_swamped(&swarm) && !self.is_called_off() && wait.goes_on().await {
            swarm = self.manager.snapshot().await?;
        }
        prepare(self.flow.connections(), self.manager, &swarm, stack.read).await
    }

    async fn carry_out(
        &self,
        stack: &Deployment<'a>,
        mut plan: Prepared<'a>,
        turn: &Turn,
        later: &impl AsyncFn() -> Vec<Part>,
    ) -> Result<bool, Failure> {
        let Self { flow, manager, .. } = *self;
        if takes_time(&plan.shown) && plan.shown.problems.is_empty() {
            if !self.prepare_question(&plan, later).await {
                return Ok(false);
            }
            self.has_begun.set(true);
            flow.access.early.forget();
            plan.runs_beside(self.beside(stack));
        }
        let _under_way = if plan.shown.project.is_some() { Some(self.projects.read().await) } else { None };
        carry_out(flow, manager, &plan, DeployMode { turn: Some(turn), ..DeployMode::alone(START_LIMIT) })
            .await
    }

    /// The stacks that may change while this one does, also by their earlier names.
    fn beside(&self, stack: &Deployment<'a>) -> BTreeSet<String> {
        let others = self.stacks.iter().filter(|other| other.name() != stack.name());
        let others = others.filter(|other| other.has_work_left() && !other.is_tied_to(stack));
        let named = others.filter_map(|other| self.flow.run.inventory.stack(other.name()));
        named.flat_map(|named| named.was.iter().chain([&named.name])).cloned().collect()
    }

    /// Lets the first question be about all that follows. Returns false if the user has said no to that.
    async fn prepare_question(&self, plan: &Prepared<'a>, later: &impl AsyncFn() -> Vec<Part>) -> bool {
        let common = self.flow.run.common;
        if common.would_ask(&plan.shown.clone().into()) {
            drop(self.projects.write().await);
        }
        let Some(dialogue) = common.open_dialogue() else { return true };
        let part = |stack: &Deployment<'a>| match stack.first_plan.borrow().as_ref()? {
            Ok(plan) => Some(plan.shown.clone().into()),
            Err(_) => Some(intended(self.flow.connections(), stack.read)),
        };
        let mut parts = Vec::from_iter(self.stacks.iter().filter_map(part));
        parts.extend(Box::pin(later()).await);
        if plan.shown.is_empty() && !parts.iter().any(Part::has_steps) {
            return true;
        }
        dialogue.foresee(parts);
        // The user should not wait for a crashing service before the question.
        !plan.shown.is_empty() || self.flow.confirm(DO_THIS)
    }
}
