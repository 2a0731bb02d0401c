//! What all commands that change hosts do: connect, read, plan, ask, apply, sum up.

use crate::apply::{self, Accounts, ExecuteOptions};
use crate::cluster::{Finding, View, membership};
use crate::engine::{Engine, Error};
use crate::event::{Command, Event};
use crate::host::Fault;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::Plan;
use crate::plan::swarm::interruption;
use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::inputs::{choices, known_nodes};
use crate::run::options::Common;
use crate::run::{Observation, Run, ask, exit, volume};
use crate::volumes::left_behind::Departure;

/// The usual question before a plan is executed.
pub(crate) const DO_THIS: &str = "Do this?";

/// A run that has read its hosts, and makes and executes one or more plans.
pub(crate) struct Workflow<'a> {
    pub(crate) run: Run<'a>,
    pub(crate) observation: Observation,
    pub(crate) accounts: Accounts,
    /// What is not as planned after the changes.
    pub(crate) findings: Vec<Finding>,
    /// The exit code. None while it follows from the steps and the findings.
    pub(crate) code: Option<u8>,
}

impl<'a> Workflow<'a> {
    /// Connects to all hosts and reads them. With `lock`, takes their run locks.
    pub(crate) async fn open(run: Run<'a>, lock: bool) -> Result<Self, Failure> {
        let observation = run.observe(lock).await?;
        let code = observation.busy.then_some(exit::REFUSED);
        Ok(Self { run, observation, accounts: Accounts::new(), findings: Vec::new(), code })
    }

    /// Opens a change that does not follow from the inventory. `nodes` are those that the user named.
    pub(crate) async fn begin(
        common: &'a Common,
        inventory: &'a Inventory,
        command: Command,
        nodes: &[NodeName],
    ) -> Result<Self, Failure> {
        known_nodes(inventory, nodes, |unknown| format!("the inventory has no node {unknown}"))?;
        let run = Run::begin(common, inventory, choices(common, &Default::default()), command, true)?;
        Self::open(Run { words: nodes.iter().map(ToString::to_string).collect(), ..run }, true).await
    }

    pub(crate) fn view(&self) -> View<'_> {
        self.run.view(&self.observation)
    }

    pub(crate) async fn look_again(&mut self) {
        self.run.look_again(&mut self.observation).await;
    }

    /// Sends a request to the manager that answers for the swarm. None if there is none.
    pub(crate) async fn ask_manager<T>(
        &self,
        request: impl AsyncFnOnce(&Engine) -> Result<T, Error>,
    ) -> Result<Option<T>, Fault> {
        let Some(manager) = self.view().manager() else { return Ok(None) };
        apply::ask_engine(&self.observation.sessions, &manager, request).await.map(Some)
    }

    /// Adds warnings that name the services that a plan interrupts, and the volumes that stay behind. Asks for the
    /// services only if it drains a node.
    pub(crate) async fn name_interrupted(&self, mut plan: Plan) -> Plan {
        if !interruption::drained(&plan).is_empty()
            && let Ok(Some(services)) = self.ask_manager(Engine::services).await
        {
            plan.warn(interruption::warnings(&plan, &services));
        }
        if let Some((nodes, departure)) = self.departure().filter(|_| !plan.is_empty()) {
            plan.warn(Box::pin(volume::left_behind(self, &nodes, departure)).await);
        }
        plan
    }

    /// The nodes whose volumes this command takes out of use.
    fn departure(&self) -> Option<(Vec<NodeName>, Departure)> {
        let named = || self.run.words.iter().map(|word| NodeName::from(&**word)).collect();
        let chosen = || self.view().chosen().map(|node| node.name.clone()).collect();
        Some(match self.run.command {
            Command::NodeDrain => (named(), Departure::Drain),
            Command::NodeRm | Command::SwarmLeave => (named(), Departure::Removal),
            Command::NodeReplace => (chosen(), Departure::Replacement),
            Command::Shutdown => (chosen(), Departure::Shutdown),
            _ => return None,
        })
    }

    /// Shows a plan. If it is refused, so is the run.
    pub(crate) fn show(&mut self, plan: &Plan) {
        (self.run.sink)(Event::Planned { plan: plan.clone() });
        if !plan.refusals.is_empty() {
            self.code = Some(exit::REFUSED);
        }
    }

    /// Shows a plan and asks. Returns whether it may be executed.
    pub(crate) fn agree(&mut self, question: &str, plan: &Plan) -> bool {
        self.show(plan);
        let declined =
            if self.accounts.is_empty() { "nothing was changed" } else { "nothing more was changed" };
        let may = || {
            !self.run.stop.is_asked() && (plan.is_empty() || ask::go_ahead_or(&self.run, question, declined))
        };
        self.code = self.code.or_else(|| (!may()).then_some(exit::FAILED));
        self.code.is_none()
    }

    /// Makes a plan if all is well so far, shows it and asks. Returns the plan if it may be executed.
    pub(crate) async fn propose(
        &mut self,
        question: &str,
        plan: impl FnOnce(&View<'_>) -> Plan,
    ) -> Option<Plan> {
        let plan = self.is_well().then(|| plan(&self.view()))?;
        let plan = self.name_interrupted(plan).await;
        self.agree(question, &plan).then_some(plan)
    }

    /// Proposes a plan and executes it. Returns whether everything was done, in earlier plans too.
    pub(crate) async fn make(&mut self, question: &str, plan: impl FnOnce(&View<'_>) -> Plan) -> bool {
        if let Some(plan) = self.propose(question, plan).await {
            self.execute(&plan).await;
        }
        self.is_well()
    }

    /// Executes a plan. Returns whether none of its steps failed.
    pub(crate) async fn execute(&mut self, plan: &Plan) -> bool {
        let (run, view) = (&self.run, self.view());
        let options = ExecuteOptions {
            sessions: &self.observation.sessions,
            swarm: membership::ours(&view),
            managers: membership::managers(&view),
            inventory: run.inventory,
            run: run.id(),
            forks: usize::from(run.common.forks),
            sink: &run.sink,
            stop: &run.stop,
            downloads: &run.downloads,
        };
        let accounts = apply::execute(plan, options).await;
        let went_well = !apply::any_failed(&accounts);
        apply::add(&mut self.accounts, accounts);
        went_well
    }

    /// Whether everything was done so far.
    pub(crate) fn is_well(&self) -> bool {
        self.code.is_none() && !apply::any_failed(&self.accounts) && !self.run.stop.is_asked()
    }

    /// Whether a step of this node has failed.
    pub(crate) fn has_failed(&self, node: &NodeName) -> bool {
        self.accounts.get(node).is_some_and(|account| account.fault.is_some())
    }

    /// Sends the summary, and returns the exit code.
    pub(crate) fn finish(&self) -> u8 {
        let Self { run, observation, accounts, findings, code } = self;
        run.finish(&End { unreachable: &observation.unreachable, accounts, findings, code: *code })
    }

    /// Ends the run, and returns the exit code. It does not matter if other nodes are off.
    pub(crate) async fn end(mut self) -> u8 {
        self.code = self.code.or(self.is_well().then_some(exit::OK));
        self.end_for_all().await
    }

    /// Ends a run that is about all nodes. If some were not reached, the exit code says so.
    pub(crate) async fn end_for_all(self) -> u8 {
        let code = self.finish();
        self.run.leave(&self.observation.sessions).await;
        code
    }
}

/// Runs a command that has one plan and nothing else.
pub(crate) async fn one_plan(
    common: &Common,
    inventory: &Inventory,
    command: Command,
    nodes: &[NodeName],
    plan: impl FnOnce(&View<'_>) -> Plan,
) -> Result<u8, Failure> {
    let mut flow = Workflow::begin(common, inventory, command, nodes).await?;
    flow.make(DO_THIS, plan).await;
    Ok(flow.end().await)
}
