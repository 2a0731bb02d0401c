//! Deploys the stacks of an inventory for the user, by one [schedule](super::schedule) and with one question.

use std::cell::{Cell, RefCell};

use skep_docker::SwarmSnapshot;
use skep_event::part::Part;
use skep_exec::apply::stack::Manager;
use skep_stack::convert::Stack;
use skep_stack::load::Project;
use tokio::sync::RwLock;

use super::deploy::{Prepared, carry_out, takes_time};
use super::schedule::{Schedule, Slot, calm_swarm};
use super::wanted::{intended, prepare};
use crate::run::failure::Failure;
use crate::run::workflow::{DO_THIS, Workflow};

/// A stack, with its plan from before the first change.
pub(super) type FirstPlan<'a> = (&'a (Project, Stack), Result<Prepared<'a>, Failure>);

pub(super) struct Deployments<'a> {
    flow: &'a Workflow<'a>,
    manager: &'a Manager,
    stacks: Vec<Deployment<'a>>,
    schedule: Schedule<'a>,
    /// Whether a stack has begun, which outdates the first plans of the others.
    has_begun: Cell<bool>,
    /// Each project that is under way holds it. A question stops all work, and must not find their containers stopped.
    projects: RwLock<()>,
}

struct Deployment<'a> {
    read: &'a (Project, Stack),
    /// None from its turn on.
    first_plan: RefCell<Option<Result<Prepared<'a>, Failure>>>,
}

impl<'a> Deployments<'a> {
    pub(super) fn new(
        flow: &'a Workflow<'a>,
        manager: &'a Manager,
        swarm: &SwarmSnapshot,
        plans: Vec<FirstPlan<'a>>,
    ) -> Self {
        let stacks = plans.iter().map(|(read, _)| &read.1);
        let has_work = |place: usize| !plans[place].1.as_ref().is_ok_and(Prepared::is_idle);
        let schedule = Schedule::new(flow.run.inventory, swarm, stacks, has_work);
        let deployment = |(read, plan): FirstPlan<'a>| Deployment { read, first_plan: Some(plan).into() };
        let stacks = plans.into_iter().map(deployment).collect();
        Self { flow, manager, stacks, schedule, has_begun: false.into(), projects: RwLock::default() }
    }

    /// Returns whether all run. `later` plans what follows them, for the question.
    pub(super) async fn run(&self, later: &impl AsyncFn() -> Vec<Part>) -> bool {
        let one = async |slot: &Slot<'_>| {
            let done = self.deploy(slot, later).await.map_err(|failure| slot.named(failure));
            self.stacks[slot.place].first_plan.take();
            done.inspect_err(|failure| self.flow.run.print_failure(failure)).unwrap_or_default()
        };
        self.schedule.run(one).await
    }

    async fn deploy(&self, slot: &Slot<'_>, later: &impl AsyncFn() -> Vec<Part>) -> Result<bool, Failure> {
        let stack = &self.stacks[slot.place];
        if let Some(needed) = slot.await_predecessors().await
            && !self.is_called_off()
        {
            let name = &stack.read.1.name;
            return Err(Failure::failed(format!("{name} is not deployed, because {needed} failed")));
        }
        loop {
            slot.take_turn().await;
            if self.is_called_off() {
                return Ok(false);
            }
            let is_next = slot.is_next();
            let plan = Box::pin(self.plan(slot)).await;
            if is_next || !slot.may_lack_others(&plan) {
                return Box::pin(self.carry_out(slot, plan?, later)).await;
            }
            stack.first_plan.replace(Some(plan));
            slot.stand_back().await;
        }
    }

    fn is_called_off(&self) -> bool {
        self.flow.run.stop.is_asked() || self.flow.run.common.is_declined()
    }

    async fn plan(&self, slot: &Slot<'_>) -> Result<Prepared<'a>, Failure> {
        let stack = &self.stacks[slot.place];
        let is_current = !slot.has_work() || !self.has_begun.get();
        if let Some(plan) = stack.first_plan.take().filter(|_| is_current) {
            return plan;
        }
        let swarm = calm_swarm(self.manager, || self.is_called_off()).await?;
        prepare(self.flow.connections(), self.manager, &swarm, stack.read).await
    }

    async fn carry_out(
        &self,
        slot: &Slot<'_>,
        mut plan: Prepared<'a>,
        later: &impl AsyncFn() -> Vec<Part>,
    ) -> Result<bool, Failure> {
        let Self { flow, manager, .. } = *self;
        if takes_time(&plan.shown) && plan.shown.problems.is_empty() {
            if !self.prepare_question(&plan, later).await {
                return Ok(false);
            }
            self.has_begun.set(true);
            flow.access.early.forget();
            plan.runs_beside(slot.beside());
        }
        let _under_way = if plan.shown.project.is_some() { Some(self.projects.read().await) } else { None };
        carry_out(flow, manager, &plan, slot.mode()).await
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
